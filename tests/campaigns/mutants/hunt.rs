//! Searches for the first seed that detects a planted fault: a deliberate bug in the kernel.
//!
//! A run is a function of its seed. If a seed's run of the correct code never reaches the place of
//! a fault, the run with that fault would be identical, so it is skipped.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use biplane_model::mutants::{Mutant, plant, uproot, watch};
use biplane_sim::campaign::{Options, run_seed, spread};

/// The number of seeds per thread in a batch. All threads share the planted fault, so it can change
/// only between batches.
const BATCH: u64 = 8;

thread_local! {
    /// The faults whose code this thread's run has reached.
    static REACHED: RefCell<BTreeSet<u8>> = const { RefCell::new(BTreeSet::new()) };
}

/// The outcome of one seed.
pub(crate) struct Run {
    pub(crate) seed: u64,
    /// Each oracle that reported a violation, with the first line of its message.
    pub(crate) found: Vec<(&'static str, String)>,
    digest: u64,
    reached: BTreeSet<u8>,
}

impl Run {
    pub(crate) fn of(seed: u64) -> Self {
        let outcome = run_seed(seed, &Options::default());
        let found = outcome.violation.into_iter().chain(outcome.also).map(|violation| {
            (violation.oracle, violation.what.lines().next().unwrap_or_default().to_owned())
        });
        Self { seed, found: found.collect(), digest: outcome.digest, reached: REACHED.take() }
    }
}

/// The result of a search.
pub(crate) enum HuntOutcome {
    Found(Run),
    /// No seed detected the fault. Contains the first seed whose run differs from that of the
    /// correct code, if any.
    Survived(Option<u64>),
}

/// Searches for planted faults, and caches the runs of the correct code from seed 1 on.
pub(crate) struct Hunter {
    jobs: usize,
    pub(crate) unbroken: Vec<Run>,
}

impl Hunter {
    pub(crate) fn new(jobs: usize) -> Self {
        watch(|mutant| {
            REACHED.with_borrow_mut(|reached| reached.insert(mutant as u8));
        });
        Self { jobs, unbroken: Vec::new() }
    }

    /// Tries seeds 1 to `seeds`. The result does not depend on the number of threads.
    pub(crate) fn hunt(&mut self, mutant: Mutant, seeds: u64) -> HuntOutcome {
        let (mut tried, mut differs) = (0, None);
        while tried < seeds {
            if tried == self.unbroken.len() as u64 {
                let last = seeds.min(tried + BATCH * self.jobs as u64);
                self.unbroken.extend(spread(tried + 1..=last, self.jobs, || true, Run::of));
            }
            let (last, found) = (self.unbroken.len() as u64, AtomicBool::new(false));
            let unbroken = |seed: u64| &self.unbroken[seed as usize - 1];
            let run = |seed| {
                let run =
                    unbroken(seed).reached.contains(&(mutant as u8)).then(|| Run::of(seed))?;
                found.fetch_or(!run.found.is_empty(), Ordering::Relaxed);
                Some(run)
            };
            plant(mutant);
            let runs = spread(tried + 1..=last, self.jobs, || !found.load(Ordering::Relaxed), run);
            uproot();
            for run in runs.into_iter().flatten() {
                if !run.found.is_empty() {
                    return HuntOutcome::Found(run);
                } else if run.digest != unbroken(run.seed).digest {
                    differs.get_or_insert(run.seed);
                }
            }
            tried = last;
        }
        HuntOutcome::Survived(differs)
    }
}
