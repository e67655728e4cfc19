//! The chaos suite. It runs real processes in network namespaces, injects faults chosen by a seed,
//! and reports each violation that it detects as a "finding". Run it as root with `tests/campaign
//! chaos [ROUNDS] [SECONDS] [--seed N] [--biplane FILE] [--keep]`.
//!
//! Each run is a separate process with its own mount namespace, so its network namespaces, disks
//! and children go away however it exits. The exit code is 0 without findings, 1 with findings, 2
//! for a usage error, and 3 if this machine cannot run the suite.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_in_result,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the suite watches real processes on a real clock and prints what it finds"
)]

mod admin_model;
mod admins;
mod api;
mod blame;
mod books;
mod bulk;
mod campaign;
mod cuts;
mod diagnosis;
mod distance;
mod files;
mod history;
mod linear;
mod receiver;
mod resolver;
mod revoke;
mod round;
mod schedule;
mod strike;
mod users;
mod verdict;
mod watchers;
mod witness;
mod world;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use biplane_harness::round::report;

/// The subcommand with which a campaign invokes this program for a single run.
pub(crate) const ROUND: &str = "one-round";

/// The command-line options of a campaign: a series of runs with different seeds.
#[derive(Clone, Debug)]
pub(crate) struct CampaignOptions {
    pub(crate) rounds: u64,
    pub(crate) seconds: u64,
    pub(crate) seed: u64,
    pub(crate) biplane: PathBuf,
    /// Whether to keep the files of successful runs too.
    pub(crate) keep: bool,
}

fn parse_options(words: &[String]) -> Option<CampaignOptions> {
    let biplane = PathBuf::from(env!("CARGO_BIN_EXE_biplane"));
    let mut operation = CampaignOptions { rounds: 300, seconds: 60, seed: 1, biplane, keep: false };
    let mut numbers = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        match word.as_str() {
            "--seed" => operation.seed = words.next()?.parse().ok()?,
            "--keep" => operation.keep = true,
            "--biplane" => operation.biplane = PathBuf::from(words.next()?),
            number => numbers.push(number.parse::<u64>().ok().filter(|number| *number > 0)?),
        }
    }
    match numbers.as_slice() {
        [] => {}
        [rounds] => operation.rounds = *rounds,
        [rounds, seconds] => (operation.rounds, operation.seconds) = (*rounds, *seconds),
        _ => return None,
    }
    Some(operation)
}

/// Runs the subcommand `resolver [SECONDS] [BIPLANE]`.
fn ask_a_resolver(words: &[String]) -> ExitCode {
    let mut words = words.iter();
    let seconds = words.next().map_or(Ok(120), |word| word.parse());
    let own = || PathBuf::from(env!("CARGO_BIN_EXE_biplane"));
    let biplane = words.next().map_or_else(own, PathBuf::from);
    let Ok(seconds) = seconds else {
        eprintln!("usage: tests/campaign resolver [SECONDS] [BIPLANE]");
        return ExitCode::from(2);
    };
    if let Err(why) = campaign::can_run() {
        eprintln!("NOT RUN: {why}");
        return ExitCode::from(3);
    }
    match resolver::run(seconds, &biplane) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("{why}");
            ExitCode::FAILURE
        }
    }
}

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if let [round, seed, seconds, dir, biplane] = &words[..]
        && round == ROUND
    {
        let number = |word: &str| word.parse().expect("the campaign writes numbers");
        let plan = round::Plan {
            seed: number(seed),
            length: Duration::from_secs(number(seconds)),
            dir: PathBuf::from(dir),
            biplane: PathBuf::from(biplane),
        };
        return report(round::run(&plan));
    }
    if let [inside, seconds, dir, biplane] = &words[..]
        && inside == resolver::INSIDE
    {
        let seconds = seconds.parse().expect("the campaign writes numbers");
        return match resolver::inside(seconds, PathBuf::from(dir), PathBuf::from(biplane)) {
            Ok(findings) if findings.is_empty() => ExitCode::SUCCESS,
            Ok(findings) => {
                println!("{} FINDINGS", findings.len());
                findings.iter().take(20).for_each(|finding| println!("  {finding}"));
                ExitCode::FAILURE
            }
            Err(why) => {
                eprintln!("the run broke off: {why}");
                ExitCode::FAILURE
            }
        };
    }
    if words.first().is_some_and(|word| word == resolver::RESOLVER) {
        return ask_a_resolver(&words[1..]);
    }
    let Some(operation) = parse_options(&words) else {
        eprintln!(
            "usage: tests/campaign chaos [ROUNDS] [SECONDS] [--seed N] [--biplane FILE] [--keep]"
        );
        return ExitCode::from(2);
    };
    if let Err(why) = campaign::can_run() {
        eprintln!("NOT RUN: {why}");
        return ExitCode::from(3);
    }
    if campaign::run(&operation) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
