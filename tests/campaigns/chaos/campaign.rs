//! Executes a campaign of the chaos suite: one run for each seed, each in its own process. Sums up
//! their results.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use biplane_harness::preload::faketime;
use biplane_harness::round::{Isolation, result_of};
use rustix::process::{Pid, test_kill_process};
use serde_json::Value;

use super::schedule::Kind;
use super::{CampaignOptions, ROUND};

/// The prefix of a run's directory. The campaign's process id and the seed follow it.
const NAME: &str = "biplane-chaos";
/// The name of the file that marks a run's directory as retained for inspection.
const KEPT: &str = "findings";
/// A campaign of at least this many runs must inject every kind of fault at least once.
const ENOUGH: u64 = 4;
/// If a kind of fault was injected this often, its effect must have been observed at least once. A
/// single injection may be masked by another fault.
const SEEN_ONCE_IN: u64 = 3;

/// Checks that this machine has the required isolation and tools.
pub(crate) fn can_run() -> Result<(), String> {
    Isolation::MOUNTS.can_run(&[
        ("nginx", "nginx-light"),
        ("cc", "gcc"),
        ("unbound", "unbound"),
        ("python3", "python3"),
    ])?;
    faketime().map(drop)
}

/// The totals of all runs.
#[derive(Debug, Default)]
struct Sums {
    kinds: BTreeMap<String, (u64, u64)>,
    operations: BTreeMap<String, u64>,
    automatic: u64,
    longest: u64,
    replayed: u64,
    slowest: u64,
    failed: Vec<u64>,
}

/// Runs the campaign, and returns whether it passed.
pub(crate) fn run(operation: &CampaignOptions) -> bool {
    sweep();
    let began = Instant::now();
    let mut sums = Sums::default();
    println!(
        "{} runs of {} s, seeds {} to {}",
        operation.rounds,
        operation.seconds,
        operation.seed,
        operation.seed + operation.rounds - 1
    );
    for seed in operation.seed..operation.seed + operation.rounds {
        let dir = std::env::temp_dir().join(format!("{NAME}-{}-{seed}", std::process::id()));
        let findings = match one(operation, seed, &dir) {
            Ok(result) => sums.add(seed, &result),
            Err(why) => vec![why],
        };
        if findings.is_empty() && operation.keep {
            println!("  kept: {}", dir.display());
            let _ = std::fs::write(dir.join(KEPT), "");
            continue;
        }
        if findings.is_empty() {
            // Ignore errors: `sweep` removes any leftovers when the next campaign starts.
            let _ = std::fs::remove_dir_all(&dir);
            continue;
        }
        sums.failed.push(seed);
        println!("seed {seed}: {} FINDINGS", findings.len());
        findings.iter().for_each(|finding| println!("  {finding}"));
        let _ = std::fs::write(dir.join(KEPT), findings.join("\n") + "\n");
        println!("  kept: {}", dir.display());
        println!("  again: tests/campaign chaos 1 {} --seed {seed}", operation.seconds);
    }
    sums.tell(operation, began.elapsed().as_secs())
}

/// Executes one run in a process with its own mounts.
fn one(operation: &CampaignOptions, seed: u64, dir: &Path) -> Result<Value, String> {
    let words = [ROUND, &seed.to_string(), &operation.seconds.to_string()];
    result_of(Isolation::MOUNTS.command(&words, dir)?.arg(&operation.biplane))
}

/// Removes the run directories of campaigns that are not running any more.
fn sweep() {
    let Ok(entries) = std::fs::read_dir(std::env::temp_dir()) else { return };
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let Some(rest) = name.strip_prefix(&format!("{NAME}-")) else { continue };
        let pid = rest.split('-').next().and_then(|pid| pid.parse().ok()).and_then(Pid::from_raw);
        let dead = pid.is_some_and(|pid| test_kill_process(pid).is_err());
        // Leave directories that were retained for inspection.
        if dead && !entry.path().join(KEPT).exists() {
            let _ = std::fs::remove_dir_all(entry.path());
        }
    }
}

impl Sums {
    /// Adds a run to the totals, prints its line, and returns its findings (violations).
    fn add(&mut self, seed: u64, result: &Value) -> Vec<String> {
        let mut kinds = Vec::new();
        for (kind, counts) in result["kinds"].as_object().into_iter().flatten() {
            let sum = self.kinds.entry(kind.clone()).or_default();
            let (begun, seen) = (counts[0].as_u64().unwrap_or(0), counts[1].as_u64().unwrap_or(0));
            *sum = (sum.0 + begun, sum.1 + seen);
            kinds.push(if begun > 1 { format!("{kind}×{begun}") } else { kind.clone() });
        }
        let mut operations = Vec::new();
        for (how, count) in result["operations"].as_object().into_iter().flatten() {
            let count = count.as_u64().unwrap_or(0);
            *self.operations.entry(how.clone()).or_default() += count;
            operations.push(format!("{count} {how}"));
        }
        let outages = result["outage_ms"].as_array().into_iter().flatten();
        let longest = outages.filter_map(Value::as_u64).max().unwrap_or(0);
        self.longest = self.longest.max(longest);
        self.replayed += result["replayed"].as_u64().unwrap_or(0);
        let converged = result["converged_ms"].as_u64().unwrap_or(0);
        self.slowest = self.slowest.max(converged);
        self.automatic += result["automatic"].as_u64().unwrap_or(0);
        println!(
            "seed {seed}, {}: {}; {} automatic; {} verified; {} pages, {} in http mode; longest outage {longest} ms; converged in {converged} ms; {}",
            result["distance"].as_str().unwrap_or("no distance"),
            operations.join(", "),
            result["automatic"],
            result["verified"],
            result["served"],
            result["served_by_http"],
            kinds.join(" ")
        );
        let findings = result["findings"].as_array().into_iter().flatten();
        findings.map(|finding| finding.as_str().unwrap_or_default().to_owned()).collect()
    }

    fn tell(&self, operation: &CampaignOptions, seconds: u64) -> bool {
        println!("\n{:<24} {:>6} {:>6}", "KIND", "BEGUN", "SEEN");
        let mut never = Vec::new();
        for kind in Kind::ALL {
            let (begun, seen) = self.kinds.get(kind.name()).copied().unwrap_or_default();
            println!("{:<24} {begun:>6} {seen:>6}", kind.name());
            if begun == 0 || (seen == 0 && begun >= SEEN_ONCE_IN) {
                never.push(kind.name());
            }
        }
        let operations: Vec<String> =
            self.operations.iter().map(|(how, count)| format!("{count} {how}")).collect();
        println!(
            "\n{} runs in {} min: operations {}; {} automatic switchovers; longest outage {} ms; converged within {} ms; {} runs with findings",
            operation.rounds,
            seconds / 60,
            operations.join(", "),
            self.automatic,
            self.longest,
            self.slowest,
            self.failed.len()
        );
        if self.replayed == 0 {
            println!("no journals: this program has no `biplane replay`");
        } else {
            println!("{} journals replayed", self.replayed);
        }
        // A short campaign is meant for debugging, and need not cover every kind of fault.
        let enough = operation.rounds < ENOUGH || never.is_empty();
        if !enough {
            println!("never begun, or begun and never seen: {}", never.join(", "));
        }
        enough && self.failed.is_empty()
    }
}
