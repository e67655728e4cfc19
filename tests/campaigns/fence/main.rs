//! The fencing suite. It runs real controllers, agents, gateways and a data store in network
//! namespaces, and checks which writes the store accepted. Run it as root with
//! `tests/campaign fence [ROUNDS] [FIRST]`, `fence-points` or `fence-times [ROUNDS]`.
//!
//! Each round is a separate process with its own mount and PID namespaces, so everything that it
//! started ends with it. The exit code is 0 without findings (violations), 1 with findings, 2 for a
//! usage error, and 3 if this machine cannot run the suite.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_in_result,
    clippy::float_arithmetic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the suite watches real processes on a real clock and prints what it finds"
)]

mod campaign;
mod cuts;
mod files;
mod http;
mod judge;
mod lifecycle;
mod nft;
mod parts;
mod points;
mod round;
mod times;
mod trouble;
mod world;

use std::path::Path;
use std::process::ExitCode;

use biplane_harness::preload::faketime;
use biplane_harness::round::{Isolation, report, result_of};

/// The program under test.
pub(crate) const BIPLANE: &str = env!("CARGO_BIN_EXE_biplane");
/// The subcommand with which the suite re-executes itself for one round. Its arguments are the part
/// of the suite, a number and a directory.
const ROUND: &str = "one-round";

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    if let Some(code) = parts::play(&words) {
        return code;
    }
    if let [ROUND, part, number, dir] = words[..] {
        return one(part, number.parse().expect("the suite writes numbers"), Path::new(dir));
    }
    let Some((&part, numbers)) = words.split_first() else { return usage() };
    let numbers: Result<Vec<u64>, _> = numbers.iter().map(|word| word.parse()).collect();
    let (rounds, first) = match (part, numbers.as_deref()) {
        ("campaign", Ok([])) => (200, 0),
        ("points", Ok([])) => (1, 0),
        ("times", Ok([])) => (10, 0),
        ("campaign" | "points" | "times", Ok([rounds])) => (*rounds, 0),
        ("campaign", Ok([rounds, first])) => (*rounds, *first),
        _ => return usage(),
    };
    if let Err(why) = can_run() {
        eprintln!("NOT RUN: {why}");
        return ExitCode::from(3);
    }
    let well = match part {
        "campaign" => campaign::run(first, rounds.max(1)),
        "points" => points::run(rounds.max(1)),
        _ => times::run(rounds.max(1)),
    };
    if well { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn usage() -> ExitCode {
    eprintln!(
        "usage: tests/campaign fence [ROUNDS] [FIRST] | fence-points [STEP] | fence-times [ROUNDS]"
    );
    ExitCode::from(2)
}

/// Runs one round. This process is already inside the round's namespaces.
fn one(part: &str, number: u64, dir: &Path) -> ExitCode {
    report(match part {
        "campaign" => round::run(number, dir),
        "points" => points::one(number, dir),
        _ => times::one(number, dir),
    })
}

/// Runs a round in a child process with its own mount and PID namespaces, and returns its result.
/// Keeps the round's files if it failed or had findings.
pub(crate) fn run_isolated(part: &str, number: u64) -> Result<serde_json::Value, String> {
    let name = format!("biplane-fence-{}-{part}-{number}", std::process::id());
    let dir = std::env::temp_dir().join(name);
    let mut round = Isolation::PROCESSES.command(&[ROUND, part, &number.to_string()], &dir)?;
    let result = result_of(&mut round);
    let found = |value: &serde_json::Value| value["findings"].as_array().is_none_or(Vec::is_empty);
    if result.as_ref().is_ok_and(found) && std::env::var_os("BIPLANE_KEEP").is_none() {
        // Ignore errors: the leftover files are small.
        let _ = std::fs::remove_dir_all(&dir);
    } else {
        println!("  kept: {}", dir.display());
    }
    result
}

/// Checks that this machine has the privileges and tools that the suite needs.
fn can_run() -> Result<(), String> {
    Isolation::PROCESSES.can_run(&[("ss", "iproute2"), ("cc", "gcc")])?;
    faketime().map(drop)
}
