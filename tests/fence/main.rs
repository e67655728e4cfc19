//! The suite of the fence: real controllers, agents, gateways and a store in network namespaces; what the store took is judged.
//! `tests/campaign fence [ROUNDS] [FIRST]`, `fence-points`, `fence-times [ROUNDS]`; it needs root.
//!
//! Each round is a process of its own, with mounts and process ids of its own: all that it started ends with it. Ends with 0 if
//! nothing was found, 1 on any finding, 2 for wrong words, 3 where it cannot run.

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
/// The word by which the suite calls itself for one round: the part, a number, a directory.
const ROUND: &str = "one-round";

fn main() -> ExitCode {
    let words: Vec<String> =
        std::env::args().skip(1).filter(|word| !word.starts_with("--")).collect();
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

/// One round, inside its own mounts.
fn one(part: &str, number: u64, dir: &Path) -> ExitCode {
    report(match part {
        "campaign" => round::run(number, dir),
        "points" => points::one(number, dir),
        _ => times::one(number, dir),
    })
}

/// Runs a round in a process with mounts and process ids of its own, and gives what it said last; its files are kept when it
/// broke off or found something.
pub(crate) fn in_own_world(part: &str, number: u64) -> Result<serde_json::Value, String> {
    let name = format!("biplane-fence-{}-{part}-{number}", std::process::id());
    let dir = std::env::temp_dir().join(name);
    let mut round = Isolation::PROCESSES.command(&[ROUND, part, &number.to_string()], &dir)?;
    let result = result_of(&mut round);
    let found = |value: &serde_json::Value| value["findings"].as_array().is_none_or(Vec::is_empty);
    if result.as_ref().is_ok_and(found) && std::env::var_os("BIPLANE_KEEP").is_none() {
        // What is left there is small.
        let _ = std::fs::remove_dir_all(&dir);
    } else {
        println!("  kept: {}", dir.display());
    }
    result
}

/// Whether this machine lets us.
fn can_run() -> Result<(), String> {
    Isolation::PROCESSES.can_run(&[("ss", "iproute2"), ("cc", "gcc")])?;
    faketime().map(drop)
}
