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

#[path = "../chaos/network.rs"]
mod network;
#[expect(dead_code, reason = "shared with the chaos suite, which slows disks by it too")]
#[path = "../chaos/preload.rs"]
mod preload;

mod campaign;
mod cuts;
mod files;
mod judge;
mod lifecycle;
mod nft;
mod parts;
mod points;
mod process;
mod round;
mod times;
mod trouble;
mod world;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use rustix::process::getuid;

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
    let result = match part {
        "campaign" => round::run(number, dir),
        "points" => points::one(number, dir),
        _ => times::one(number, dir),
    };
    match result {
        Ok(value) => {
            println!("{value}");
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("the round broke off: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a round in a process with mounts and process ids of its own, and gives what it said last; its files are kept when it
/// broke off or found something.
pub(crate) fn in_own_world(part: &str, number: u64) -> Result<serde_json::Value, String> {
    let name = format!("biplane-fence-{}-{part}-{number}", std::process::id());
    let dir = std::env::temp_dir().join(name);
    std::fs::create_dir_all(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    let own = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "unshare", "--mount", "--propagation", "private"]);
    command.args(["--pid", "--fork", "--kill-child", "--mount-proc", "--"]).arg(own);
    command.args([ROUND, part, &number.to_string()]).arg(&dir);
    let ended = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let ended = ended.map_err(|error| format!("setpriv: {error}"))?;
    let said = String::from_utf8_lossy(&ended.stdout).into_owned();
    let result = said.lines().last().and_then(|line| serde_json::from_str(line).ok());
    let result: Result<serde_json::Value, String> =
        result.ok_or_else(|| format!("the round gave no result: {}", ended.status));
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
    if !getuid().is_root() {
        return Err("network namespaces need root".to_owned());
    }
    for tool in ["ip", "nft", "nsenter", "setpriv", "unshare", "ss", "cc"] {
        let found = Command::new("sh").args(["-c", "command -v \"$1\"", "sh", tool]).output();
        if !found.is_ok_and(|found| found.status.success()) {
            return Err(format!(
                "`{tool}` is missing; in Debian: iproute2, nftables, util-linux, gcc"
            ));
        }
    }
    if preload::faketime().is_none() {
        return Err("libfaketime is missing; in Debian: libfaketime".to_owned());
    }
    let probe = ["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "true"];
    network::run(&probe).map_err(|why| format!("namespaces cannot be made here: {why}"))
}

/// This program, for parts that it plays itself.
pub(crate) fn own_program() -> PathBuf {
    std::env::current_exe().expect("a running program has a file")
}
