//! Compares Biplane with other failover tools (peers) under faults that leave the active plane
//! healthy. It measures whether a tool moves clients anyway, and whether it lets them reach both
//! planes. Run it as root with `tests/campaign peers [ROUNDS] [AT ONCE] [PEER…]`. See
//! `docs/comparison.md`.
//!
//! Each round is a separate process with its own mount and PID namespaces, so everything that it
//! started ends with it. The exit code is 0 if Biplane kept its promises, 1 if not, 2 for a usage
//! error, and 3 if this machine cannot run the comparison.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_in_result,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the program watches real processes on a real clock and prints what it finds"
)]

mod addresses;
mod booth;
mod campaign;
mod clients;
mod controllers;
mod etcd;
mod figures;
mod keepalived;
mod lease_agent;
mod network;
mod peer;
mod round;

use std::path::Path;
use std::process::ExitCode;

use biplane_harness::round::{Isolation, report, result_of};
use peer::{Fault, Peer};

/// The program under test.
pub(crate) const BIPLANE: &str = env!("CARGO_BIN_EXE_biplane");
/// The subcommand with which the program re-executes itself for one round. Its arguments are the
/// peer, the fault, the round's number and a directory.
const ROUND: &str = "one-round";
/// The programs that the peers need, each with its Debian package.
const TOOLS: [(&str, &str); 6] = [
    ("arping", "iputils-arping"),
    ("booth", "booth"),
    ("boothd", "booth"),
    ("curl", "curl"),
    ("etcd", "etcd-server"),
    ("keepalived", "keepalived"),
];

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[..] {
        ["lease-agent", name] => {
            lease_agent::play(name);
            ExitCode::SUCCESS
        }
        [ROUND, peer, fault, number, dir] => one(peer, fault, number, Path::new(dir)),
        _ => many(&words),
    }
}

fn many(words: &[&str]) -> ExitCode {
    let (numbers, names): (Vec<&str>, Vec<&str>) =
        words.iter().copied().partition(|word| word.parse::<u32>().is_ok());
    let known = names.iter().map(|name| Peer::ALL.into_iter().find(|peer| peer.name() == *name));
    let Some(mut peers) = known.collect::<Option<Vec<Peer>>>() else { return usage() };
    if peers.is_empty() {
        peers = Peer::ALL.to_vec();
    }
    let numbers: Vec<u32> = numbers.iter().filter_map(|word| word.parse().ok()).collect();
    let (rounds, at_once) = match numbers[..] {
        [] => (20, 4),
        [rounds] => (rounds, 4),
        [rounds, at_once] => (rounds, at_once),
        _ => return usage(),
    };
    if let Err(why) = Isolation::PROCESSES.can_run(&TOOLS) {
        eprintln!("NOT RUN: {why}");
        return ExitCode::from(3);
    }
    if campaign::run(&peers, rounds.max(1), at_once.max(1)) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn usage() -> ExitCode {
    let names = Peer::ALL.map(Peer::name).join(" | ");
    eprintln!("usage: tests/campaign peers [ROUNDS] [AT ONCE] [{names}]…");
    ExitCode::from(2)
}

/// Runs one round. This process is already inside the round's namespaces.
fn one(peer: &str, fault: &str, number: &str, dir: &Path) -> ExitCode {
    let peer = Peer::ALL.into_iter().find(|known| known.name() == peer);
    let fault = Fault::ALL.into_iter().find(|known| known.name() == fault);
    let number = number.parse().ok();
    let ((peer, fault), number) =
        peer.zip(fault).zip(number).expect("the program writes words that it knows");
    report(round::run(peer, fault, number, dir))
}

/// Runs a round in a child process with its own mount and PID namespaces, and returns its result.
/// Keeps the round's files if it failed.
pub(crate) fn run_isolated(
    peer: Peer,
    fault: Fault,
    number: u32,
) -> Result<serde_json::Value, String> {
    let name = format!("biplane-peers-{}-{}-{fault:?}-{number}", std::process::id(), peer.name());
    let dir = std::env::temp_dir().join(name);
    let words = [ROUND, peer.name(), fault.name(), &number.to_string()];
    let result = result_of(&mut Isolation::PROCESSES.command(&words, &dir)?);
    if result.is_ok() && std::env::var_os("BIPLANE_KEEP").is_none() {
        // Ignore errors: the leftover files are small.
        let _ = std::fs::remove_dir_all(&dir);
    }
    result.map_err(|why| format!("{why}; kept: {}", dir.display()))
}
