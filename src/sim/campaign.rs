//! Runs a campaign: one simulation for each of many seeds. Seeds are independent, so the results do
//! not depend on the order in which they finish.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use biplane_kernel::ledger::Cluster;

use super::counts::{Class, Counts};
use super::outages::UserCounts;
use super::picture::Picture;
use super::queue::{Micros, SECOND};
use super::scenario::{Report, Scenario};
use super::swarm::{Plan, Profile, run_with_users};
use super::world::Violation;

/// A campaign of at least this many seeds must reach every coverage class (`Class`), which is a
/// kind of fault or outcome.
pub const LONG: u64 = 300;

/// The result of one seed.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub seed: u64,
    /// A digest of all events of the run.
    pub digest: u64,
    /// The coverage counts.
    pub counts: Counts,
    /// The first violation, if any.
    pub violation: Option<Violation>,
    /// Violations that other oracles found in the same run.
    pub also: Vec<Violation>,
    /// The last events before a violation, or all events if a trace was requested.
    pub events: Vec<String>,
    /// Number of injected faults.
    pub faults: u64,
    /// Simulated time.
    pub simulated: Micros,
    /// The timeline of the run, if one was requested.
    pub picture: Option<Picture>,
}

/// The store implementation that simulated disks use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StorageChoice {
    /// The in-memory model of the log.
    Model,
    /// The production store on a simulated disk.
    Redb,
    /// The production store for some seeds, and the model for the rest.
    #[default]
    Mix,
}

/// With `StorageChoice::Mix`, one in this many seeds uses the production store.
const MIX: u64 = 8;

/// The options of a campaign.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// A cluster to use instead of the built-in one.
    pub cluster: Option<Arc<Cluster>>,
    pub storage: StorageChoice,
    /// The kinds of fault that may be injected.
    pub profile: Profile,
    /// Whether to record every event.
    pub trace: bool,
    /// Whether to record a timeline (`Picture`) of each run.
    pub picture: bool,
}

/// Returns the scenario that a seed generates, and its number of faults.
pub fn drawn(seed: u64, options: &Options) -> (Scenario, u64) {
    let redb = match options.storage {
        StorageChoice::Model => false,
        StorageChoice::Redb => true,
        StorageChoice::Mix => seed.is_multiple_of(MIX),
    };
    if options.profile == Profile::Users && options.cluster.is_none() {
        let (mut scenario, faults) = run_with_users(seed, redb);
        scenario.params.picture = options.picture;
        return (scenario, faults);
    }
    let mut plan = Plan::draw(seed, options.profile, redb, options.cluster.clone());
    plan.params.picture = options.picture;
    let faults = plan.struck;
    (plan.scenario(), faults)
}

/// Runs one seed.
pub fn run_seed(seed: u64, options: &Options) -> Outcome {
    let (scenario, faults) = drawn(seed, options);
    let Report { digest, counts, violation, also, events, simulated, picture, .. } =
        scenario.run(options.trace);
    Outcome { seed, digest, counts, violation, also, events, faults, simulated, picture }
}

/// Runs seeds on `jobs` threads, and returns the results in seed order. `done` is called as each
/// seed finishes, in any order.
pub fn run_seeds(
    seeds: std::ops::RangeInclusive<u64>,
    jobs: usize,
    options: &Options,
    done: impl Fn(&Outcome) + Sync,
) -> Vec<Outcome> {
    search(seeds, jobs, options, || true, done)
}

/// Like `run_seeds`, but stops when `go_on` returns `false`. Started seeds are finished, so the
/// results have no gaps.
pub fn search(
    seeds: std::ops::RangeInclusive<u64>,
    jobs: usize,
    options: &Options,
    go_on: impl Fn() -> bool + Sync,
    done: impl Fn(&Outcome) + Sync,
) -> Vec<Outcome> {
    spread(seeds, jobs, go_on, |seed| {
        let outcome = run_seed(seed, options);
        done(&outcome);
        outcome
    })
}

/// Calls `run` for each seed on `jobs` threads, until `go_on` returns `false`. The results are in
/// seed order and have no gaps.
pub fn spread<T: Send>(
    seeds: std::ops::RangeInclusive<u64>,
    jobs: usize,
    go_on: impl Fn() -> bool + Sync,
    run: impl Fn(u64) -> T + Sync,
) -> Vec<T> {
    // Count from the first seed, because the number after the last seed may overflow.
    let first = *seeds.start();
    let next = AtomicU64::new(0);
    let last = seeds.end().saturating_sub(first);
    let results = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                while go_on() {
                    let nth = next.try_update(Ordering::Relaxed, Ordering::Relaxed, |nth| {
                        (nth <= last && nth < u64::MAX).then(|| nth + 1)
                    });
                    let Ok(nth) = nth else { return };
                    let seed = first + nth;
                    let result = run(seed);
                    if let Ok(mut results) = results.lock() {
                        results.push((seed, result));
                    }
                }
            });
        }
    });
    let mut results = results.into_inner().unwrap_or_default();
    results.sort_by_key(|(seed, _)| *seed);
    results.into_iter().map(|(_, result)| result).collect()
}

/// The coverage of a campaign.
#[derive(Clone, Debug)]
pub struct Summary {
    /// Number of seeds.
    pub seeds: u64,
    /// A digest of all seeds' digests.
    pub digest: u64,
    /// For each class: its name, the number of seeds that saw it, and its total count.
    pub classes: Vec<(&'static str, u64, u64)>,
    /// The moves and partial outages in the runs with HTTP users.
    pub users: UserCounts,
    /// Simulated seconds.
    pub simulated_seconds: u64,
    /// The smallest number of faults in any seed.
    pub fewest_faults: u64,
    /// The coverage goals that this campaign missed.
    pub missed: Vec<String>,
}

/// Minimum percentage of seeds with an automatic switchover, which is the product's main job.
const MIN_FAILOVER_PERCENT: u64 = 50;

/// Summarises the results of a campaign.
pub fn summary(outcomes: &[Outcome], options: &Options) -> Summary {
    let mut digest = super::trace::Digest::default();
    for outcome in outcomes {
        digest.word(outcome.digest);
    }
    let sum = |class: Class| {
        let seen = outcomes.iter().map(|outcome| outcome.counts.of(class));
        (class.as_str(), seen.clone().filter(|count| *count > 0).count() as u64, seen.sum())
    };
    let classes: Vec<_> = Class::ALL.into_iter().map(sum).collect();
    let seeds = outcomes.len() as u64;
    let mut users = UserCounts::default();
    outcomes.iter().for_each(|outcome| users += outcome.counts.users);
    Summary {
        seeds,
        users,
        digest: digest.value(),
        fewest_faults: outcomes.iter().map(|outcome| outcome.faults).min().unwrap_or_default(),
        missed: missed(seeds, options, &classes),
        classes,
        simulated_seconds: outcomes.iter().map(|outcome| outcome.simulated).sum::<Micros>()
            / SECOND,
    }
}

/// Returns the missed coverage goals. There are no goals for a short campaign, one with only some
/// kinds of fault, or another cluster, whose timers may rule out some classes.
fn missed(seeds: u64, options: &Options, classes: &[(&'static str, u64, u64)]) -> Vec<String> {
    if seeds < LONG || options.profile != Profile::Swarm || options.cluster.is_some() {
        return Vec::new();
    }
    let wanted =
        |class: Class| options.storage != StorageChoice::Model || !class.is_of_the_real_disk();
    let mut missed: Vec<String> = Class::ALL
        .iter()
        .zip(classes)
        .filter(|(class, (_, seen, _))| *seen == 0 && wanted(**class))
        .map(|(_, (name, _, _))| format!("{name} was never seen"))
        .collect();
    let switched = Class::AutomaticSwitchover as usize;
    let (name, seen, _) = classes[switched];
    if seen * 100 < seeds * MIN_FAILOVER_PERCENT {
        missed.push(format!(
            "{name} was seen in {seen} of {seeds} seeds: at least {MIN_FAILOVER_PERCENT} in 100"
        ));
    }
    missed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swarm::END;

    #[test]
    fn few_seeds_pass_every_oracle() {
        for outcome in run_seeds(1..=12, 2, &Options::default(), |_| {}) {
            assert!(outcome.violation.is_none(), "{outcome:#?}");
        }
    }

    #[test]
    fn long_campaign_reports_unseen_classes_and_rare_failovers() {
        let seen = |seeds| -> Vec<_> {
            Class::ALL.iter().map(|class| (class.as_str(), seeds, seeds)).collect::<Vec<_>>()
        };
        assert_eq!(missed(LONG, &Options::default(), &seen(LONG / 2)), Vec::<String>::new());
        assert!(
            missed(LONG, &Options::default(), &seen(LONG / 2 - 1))[0]
                .contains("automatic-switchover")
        );
        for class in Class::ALL {
            let name = class.as_str();
            let mut classes = seen(LONG);
            classes[class as usize] = (name, 0, 0);
            assert!(missed(LONG, &Options::default(), &classes)[0].contains(name), "{name}");
            assert!(
                missed(LONG - 1, &Options::default(), &classes).is_empty(),
                "too few seeds to tell"
            );
            let model = Options { storage: StorageChoice::Model, ..Options::default() };
            let without = missed(LONG, &model, &classes).is_empty();
            assert_eq!(without, class.is_of_the_real_disk(), "{name} on the model");
            let plain = Options { profile: Profile::Plain, ..Options::default() };
            assert!(missed(LONG, &plain, &classes).is_empty(), "a profile sees some of it only");
        }
    }

    #[test]
    fn every_plan_has_faults_and_lasts_a_minute() {
        for seed in 1..=2_000 {
            let plan = Plan::draw(seed, Profile::Swarm, false, None);
            assert!(plan.struck > 0, "seed {seed}: nothing strikes");
            assert!(plan.faults.len() >= 3, "seed {seed}");
        }
        assert_eq!(END, 60 * SECOND);
    }

    #[test]
    fn seed_gives_same_digest_with_and_without_trace() {
        let digests = |trace| -> Vec<u64> {
            let options = Options { trace, ..Options::default() };
            (7..=9).map(|seed| run_seed(seed, &options).digest).collect()
        };
        assert_eq!(digests(false), digests(true));
    }
}
