//! Benchmarks with real processes, disks and loopback sockets:
//! `cargo bench --bench bench -- NAME [ROUNDS]`.
//!
//! Each prints its figures, its goal and the command that repeats it. A missed goal is reported but
//! is not a failure, because the machine may be busy. Incorrect behaviour does abort the run.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::float_arithmetic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "measurements watch real processes on a real clock and print what they find"
)]

mod cluster;
mod comparison;
mod console;
mod crashes;
mod crowd;
mod decision;
mod endurance;
mod figure;
mod grants;
mod load;
mod outage;
mod published;
mod scale;

/// The program under test.
const BIPLANE: &str = env!("CARGO_BIN_EXE_biplane");

/// A benchmark: its name, description, default number of rounds, and entry point.
type Bench = (&'static str, &'static str, usize, fn(usize));

/// The production allocator, since the freed memory that it retains is part of the measurement.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const BENCHES: &[Bench] = &[
    ("scale", "many groups moved together when their plane dies", 1, scale::run),
    (
        "outage",
        "what users see when a plane dies: the demo, kill and hang, both profiles",
        10,
        outage::run,
    ),
    ("decision", "from the deciding ballot to the route published on all nodes", 30, decision::run),
    (
        "crashes",
        "a leader or an agent dies after each output of a switchover, or after each of so many",
        1,
        crashes::run,
    ),
    ("console", "the console in a browser, and 200 open ones at one controller", 10, console::run),
    (
        "comparison-cost",
        "what the comparison of the planes costs for 1,000 services",
        3,
        comparison::run,
    ),
    ("grants", "four holders ask to go on with 1,000 exclusive groups each", 30, grants::run),
    ("load", "a node at its limit of DNS queries, then of API connections", 10, load::run),
    (
        "endurance",
        "memory and files over simulated hours of flapping, changes and switchovers",
        24,
        endurance::run,
    ),
];

fn main() -> std::process::ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if let [play, host, first, count] = &words[..]
        && play == cluster::PLAY_PLANE
    {
        let port = |word: &str| word.parse().expect("a port");
        cluster::play_plane(host, port(first), port(count));
        return std::process::ExitCode::SUCCESS;
    }
    if let Some((crowd::PLAY_CROWD, given)) =
        words.split_first().map(|(first, rest)| (first.as_str(), rest))
    {
        crowd::play(given);
        return std::process::ExitCode::SUCCESS;
    }
    // `cargo bench` adds `--bench`.
    let mut words = words.into_iter().filter(|word| !word.starts_with("--"));
    let name = words.next();
    let rounds = words.next().map(|word| word.parse::<usize>());
    let chosen: Vec<&Bench> =
        BENCHES.iter().filter(|bench| name.as_ref().is_none_or(|name| name == bench.0)).collect();
    if chosen.is_empty() || matches!(rounds, Some(Err(_))) {
        eprintln!("usage: cargo bench --bench bench -- [NAME [ROUNDS]]");
        for (name, what, rounds, _) in BENCHES {
            eprintln!("  {name:10} {what} ({rounds})");
        }
        return std::process::ExitCode::from(2);
    }
    for (name, what, usual, run) in chosen {
        let rounds = rounds.as_ref().and_then(|rounds| rounds.as_ref().ok()).copied();
        println!("=== {name}: {what}");
        run(rounds.unwrap_or(*usual).max(1));
        println!(
            "    measured by: cargo bench --bench bench -- {name} {}",
            rounds.unwrap_or(*usual)
        );
    }
    std::process::ExitCode::SUCCESS
}
