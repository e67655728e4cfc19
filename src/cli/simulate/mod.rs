//! `biplane simulate`: runs scenarios, or many seeds, in the simulator. Standard output is
//! deterministic for the same seeds; timings and speeds go to standard error.

mod compare;
mod drawn;
mod enumerate;
mod files;
mod own;
mod progress;
mod search;
mod shrink;
mod users;

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use biplane_sim::campaign::{Options, StorageChoice};
use biplane_sim::swarm::Profile;
use biplane_sim::trace;
use clap::{Args, ValueEnum};

use crate::Context;
use crate::exit::{Exit, Failure};

/// Options of `biplane simulate`.
#[derive(Clone, Debug, Args)]
pub struct SimulateArgs {
    /// Scenario files to run
    #[arg(value_name = "FILE", required_unless_present_any = ["seeds", "search", "time", "shrink", "trace", "cluster", "compare", "enumerate"])]
    files: Vec<PathBuf>,
    /// Run a sample, always the same one: at most this many combinations of each file with `each` lines, or about this many runs of --enumerate
    #[arg(long, value_name = "N", conflicts_with_all = ["seeds", "search", "time", "shrink", "cluster", "compare"], value_parser = clap::value_parser!(u16).range(1..))]
    runs: Option<u16>,
    /// Search for violated guarantees: one random run for each seed [default: 2000 seeds]
    #[arg(long, conflicts_with = "files")]
    search: bool,
    /// Try every operation with every lasting fault at each of its steps, and check that users are served again. With --runs,
    /// try a sample of about that many
    #[arg(long, conflicts_with_all = ["files", "search", "compare", "seeds", "time", "cluster", "trial", "shrink", "out", "profile", "storage", "trace", "story"])]
    enumerate: bool,
    /// Enumerate only the cases whose line of progress contains this text, such as "mode auto"
    #[arg(long, value_name = "TEXT", requires = "enumerate")]
    matching: Option<String>,
    /// Test the plane comparison on a model of services: faults for each seed, and a day without faults for every 100
    /// [default: 1000 seeds]
    #[arg(long, conflicts_with_all = ["files", "search", "time", "cluster", "trial", "shrink", "out", "profile", "storage", "trace", "story"])]
    compare: bool,
    /// Seeds to run: a count starting at 1, or a range such as 40..60
    #[arg(long, value_name = "N|A..B", conflicts_with = "files", value_parser = parse_seeds)]
    seeds: Option<RangeInclusive<u64>>,
    /// Search for this long, for example 10m, from seed 1 or through the given seeds
    #[arg(long, value_name = "TIME", conflicts_with = "files", value_parser = parse_time)]
    time: Option<Duration>,
    /// Use the cluster of this file instead of the built-in one. Then test its timers and policies under everyday
    /// conditions, and suggest settings to change
    #[arg(long, value_name = "FILE", conflicts_with_all = ["files", "shrink"])]
    cluster: Option<PathBuf>,
    /// Run only this test of the cluster, without a search
    #[arg(long, value_enum, requires = "cluster", conflicts_with_all = ["search", "time", "trace"])]
    trial: Option<TrialArg>,
    /// Minimise the failing run of this seed, and write it as a scenario
    #[arg(long, value_name = "SEED", conflicts_with_all = ["files", "search", "seeds", "trace"])]
    shrink: Option<u64>,
    /// File for the minimised scenario. Existing files are not overwritten [default: seed-SEED.txt]
    #[arg(long, value_name = "FILE", requires = "shrink")]
    out: Option<PathBuf>,
    /// Kinds of faults in random runs
    #[arg(long, value_enum, default_value_t = ProfileArg::Swarm, conflicts_with = "files")]
    profile: ProfileArg,
    /// Storage engine for the simulated disks
    #[arg(long, value_enum, default_value_t = StorageArg::Mix)]
    storage: StorageArg,
    /// Number of threads for seeds and scenario files [default: one for each core]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=JOBS_MAX))]
    jobs: Option<u16>,
    /// Print every event to standard error. For a single run, write a timeline to FILE.html, or JSON lines to FILE.jsonl
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    trace: Option<Option<PathBuf>>,
    /// Print the main events of each run: confirmation rounds, decisions, routes and leaders
    #[arg(long, conflicts_with_all = ["search", "time", "shrink"])]
    story: bool,
    /// Plant a fault in the kernel, to see whether the simulator finds it. docs/mutants.md lists
    /// their names, such as M1
    #[cfg(any(feature = "mutants", debug_assertions))]
    #[arg(long, value_name = "MUTANT", hide = true)]
    mutant: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum StorageArg {
    /// A log in memory
    Model,
    /// The production store, on a disk that loses, tears and fails writes
    Redb,
    /// The production store for some seeds; for scenarios, as their file says
    Mix,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ProfileArg {
    /// Each seed selects which kinds of faults occur
    Swarm,
    /// Crashed planes and processes, and cut links
    Plain,
    /// All faults of the network between controllers
    Network,
    /// All disk faults
    Disks,
    /// Pauses, and clocks that run too fast or too slow
    Clocks,
    /// All faults of planes and of the network to them
    Planes,
    /// As `swarm`, and every run has an exclusive group
    Leases,
    /// Planes that fail their users or slow down while health checks pass
    Users,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TrialArg {
    /// No faults beyond everyday conditions
    Calm,
    /// A service stops responding for a moment, now and then
    Hiccup,
    /// A fault follows the traffic from plane to plane
    Flapping,
    /// A plane fails and recovers, and later the other one fails
    Outage,
    /// A plane fails, and the person who approves takes some time
    Approval,
}

/// Maximum number of seeds in one run of `biplane simulate`.
const SEEDS_MAX: u64 = 10_000_000;
/// Maximum number of threads in one run of `biplane simulate`.
const JOBS_MAX: i64 = 256;
/// Maximum duration of a search with `biplane simulate --time`.
const TIME_MAX: Duration = Duration::from_secs(7 * 24 * 3600);

fn parse_time(text: &str) -> Result<Duration, String> {
    let time = biplane_config::duration(text).filter(|time| !time.is_zero() && *time <= TIME_MAX);
    time.ok_or_else(|| format!("`{text}` is not a time: write 90s, 10m or 2h, up to seven days"))
}

fn parse_seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let wrong = || format!("`{text}` is not a range of seeds: write 300, or 40..60");
    let number = |text: &str| text.parse::<u64>().map_err(|_| wrong());
    let range = match text.split_once("..") {
        None => 1..=number(text)?,
        Some((first, last)) => number(first)?..=number(last.trim_start_matches('='))?,
    };
    let count = range.end().checked_sub(*range.start()).ok_or_else(wrong)?;
    if count >= SEEDS_MAX {
        return Err(format!("`{text}` is more than {SEEDS_MAX} seeds: write a shorter range"));
    }
    if *range.end() == 0 { Err(wrong()) } else { Ok(range) }
}

/// Runs scenarios or seeds. Fails if a run does not pass.
pub(super) fn run(args: &SimulateArgs, context: &Context) -> Result<Exit, Failure> {
    #[cfg(any(feature = "mutants", debug_assertions))]
    args.mutant.as_deref().map_or(Ok(()), crate::mutant::plant)?;
    // Record panics instead of printing them: a panic in the kernel is a finding, reported with its
    // seed.
    std::panic::set_hook(Box::new(trace::remember_panic));
    let json = context.shared.json;
    if args.enumerate {
        return enumerate::run(args, json);
    }
    if args.compare {
        return compare::run(args, json);
    }
    // Check these dependencies here, because clap does not enforce `requires` if the required
    // option conflicts with another option that is given.
    if args.trial.is_some() && args.cluster.is_none() {
        return Err(Failure::usage("--trial needs a cluster file", "add --cluster FILE"));
    }
    if args.out.is_some() && args.shrink.is_none() {
        return Err(Failure::usage(
            "--out names the file for a minimised scenario, so it needs --shrink",
            "remove --out, or name a seed that fails: --shrink SEED",
        ));
    }
    if let Some(seed) = args.shrink {
        return shrink::run(args, seed, json);
    }
    if args.story && args.trial.is_some() && json {
        return Err(Failure::usage(
            "--story has no JSON output for a trial",
            "remove --story or --json",
        ));
    }
    if args.story && args.trial.is_none() && (args.seeds.is_some() || args.cluster.is_some()) {
        return Err(Failure::usage(
            "--story works for scenarios and trials, but not for a search",
            "name a scenario file, or use --cluster FILE --trial NAME",
        ));
    }
    let traced = drawn::traced(args)?;
    if let Some(file) = &args.cluster {
        return own::run(args, file, &traced, json);
    }
    if args.searches() { search::run(args, &traced, json) } else { files::run(args, &traced, json) }
}

impl SimulateArgs {
    /// Returns whether the runs are generated from seeds.
    const fn searches(&self) -> bool {
        self.search || self.seeds.is_some() || self.time.is_some() || self.cluster.is_some()
    }

    fn options(&self) -> Options {
        Options {
            storage: match self.storage {
                StorageArg::Model => StorageChoice::Model,
                StorageArg::Redb => StorageChoice::Redb,
                StorageArg::Mix => StorageChoice::Mix,
            },
            profile: match self.profile {
                ProfileArg::Swarm => Profile::Swarm,
                ProfileArg::Plain => Profile::Plain,
                ProfileArg::Network => Profile::Network,
                ProfileArg::Disks => Profile::Disks,
                ProfileArg::Clocks => Profile::Clocks,
                ProfileArg::Planes => Profile::Planes,
                ProfileArg::Leases => Profile::Leases,
                ProfileArg::Users => Profile::Users,
            },
            ..Options::default()
        }
    }

    /// Returns the number of threads over which to spread the runs.
    fn threads(&self) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        self.jobs.map_or(cores, usize::from)
    }

    /// Returns the options, apart from the seed, that are needed to repeat a run.
    fn repeat_options(&self) -> String {
        let mut how = String::new();
        if let Some(file) = &self.cluster {
            how += &format!(" --cluster {}", shell_word(&file.display().to_string()));
        }
        for (option, value, usual) in [
            ("storage", self.storage.to_possible_value(), StorageArg::Mix.to_possible_value()),
            ("profile", self.profile.to_possible_value(), ProfileArg::Swarm.to_possible_value()),
        ] {
            if let Some(value) = value.filter(|value| Some(value) != usual.as_ref()) {
                how += &format!(" --{option} {}", value.get_name());
            }
        }
        #[cfg(any(feature = "mutants", debug_assertions))]
        if let Some(mutant) = &self.mutant {
            how += &format!(" --mutant {mutant}");
        }
        how
    }
}

/// Quotes a word for a POSIX shell.
fn shell_word(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "._-/+:,@%=".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

/// Describes the version and commit of this binary, so that a finding can be reproduced.
fn build() -> String {
    let commit = option_env!("BIPLANE_COMMIT").map_or("a debug build", |commit| commit);
    format!("biplane {}, commit {commit}", env!("CARGO_PKG_VERSION"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_a_number_or_a_range() {
        assert_eq!(parse_seeds("300"), Ok(1..=300));
        assert_eq!(parse_seeds("40..60"), Ok(40..=60));
        assert_eq!(parse_seeds("7..7"), Ok(7..=7));
        for bad in ["", "x", "0", "9..3", "1..", "1..99999999999"] {
            assert!(parse_seeds(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn search_time_needs_a_unit_and_is_at_most_seven_days() {
        assert_eq!(parse_time("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_time("10m"), Ok(Duration::from_secs(600)));
        assert_eq!(parse_time("7d"), Ok(TIME_MAX));
        for bad in ["", "10", "m", "0s", "-1s", "604801s", "8d", "1w", "99999999999999999999h"] {
            assert!(parse_time(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn thread_count_is_bounded() {
        use clap::Parser as _;
        #[derive(clap::Parser)]
        struct Line {
            #[command(flatten)]
            args: SimulateArgs,
        }
        let read = |jobs: i64| Line::try_parse_from(["x", "--search", "--jobs", &jobs.to_string()]);
        assert_eq!(
            read(JOBS_MAX).map(|line| line.args.jobs.map(i64::from)).ok(),
            Some(Some(JOBS_MAX))
        );
        assert!(read(JOBS_MAX + 1).is_err() && read(0).is_err());
    }

    #[test]
    fn seed_count_is_bounded() {
        assert_eq!(parse_seeds(&SEEDS_MAX.to_string()), Ok(1..=SEEDS_MAX));
        let last = u64::MAX - 1;
        let range = |count: u64| format!("{}..{last}", last - (count - 1));
        assert!(parse_seeds(&range(SEEDS_MAX)).is_ok());
        for beyond in [(SEEDS_MAX + 1).to_string(), range(SEEDS_MAX + 1)] {
            let why = parse_seeds(&beyond).expect_err("too many");
            assert!(why.contains("more than 10000000 seeds"), "{why}");
        }
    }
}
