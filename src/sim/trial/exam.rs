//! Runs all trials on a cluster, searches for cures, and runs the same seeds again with the advised
//! settings.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use biplane_kernel::ledger::Cluster;

use super::cure::{Cure, cure};
use super::{Change, Complaint, Trial, changes};
use crate::campaign::spread;

/// The results of all trials of a cluster.
#[derive(Clone, Debug)]
pub struct Exam {
    /// Each trial, with its number of complaints or the reason why it was skipped.
    pub tried: Vec<(Trial, Result<usize, &'static str>)>,
    pub findings: Vec<Finding>,
    /// The result of the same seeds with all advice applied, or `None` if no change was advised.
    pub rerun: Option<Rerun>,
}

/// A complaint, and the advice for it.
#[derive(Clone, Debug)]
pub struct Finding {
    pub trial: Trial,
    pub complaint: Complaint,
    /// The seeds in which the complaint occurred.
    pub had: Vec<u64>,
    pub advice: Advice,
}

/// The advice for a finding.
#[derive(Clone, Debug)]
pub enum Advice {
    /// Make these changes: the setting itself first, then those that must follow it. The flag is
    /// true if the setting is lowered.
    Set(Vec<Change>, bool),
    /// The advice for an earlier finding also cures this one.
    Earlier,
    /// No single setting helps. Lists the keys that were tried, each with its most extreme value.
    Nothing(Vec<String>),
}

/// The result of running the same seeds with the advised settings.
#[derive(Clone, Debug)]
pub struct Rerun {
    /// All advised changes to the cluster file.
    pub changes: Vec<Change>,
    /// The complaints that remain, ideally none.
    pub found: Vec<Complaint>,
}

/// The options for examining a cluster.
#[derive(Clone, Debug)]
pub struct Examiner<'a> {
    pub trials: &'a [Trial],
    pub seeds: RangeInclusive<u64>,
    /// The number of threads.
    pub jobs: usize,
}

/// The seeds in which each complaint occurred.
type SeedsByComplaint = BTreeMap<Complaint, Vec<u64>>;

impl Examiner<'_> {
    /// Runs the trials on a cluster. `tell` receives progress messages.
    pub fn examine(&self, cluster: &Arc<Cluster>, on_progress: impl Fn(String)) -> Exam {
        let mut tried = Vec::new();
        let mut findings = Vec::new();
        let mut best = Arc::clone(cluster);
        for trial in self.trials.iter().copied() {
            if let Some(why) = trial.pointless(cluster) {
                tried.push((trial, Err(why)));
                continue;
            }
            on_progress(format!("trial {}", trial.name()));
            let found = self.found(trial, cluster);
            tried.push((trial, Ok(found.len())));
            for (complaint, had) in found {
                on_progress(format!("looking for a setting: {complaint}"));
                let advice = self.advise(trial, &complaint, &had, &mut best);
                findings.push(Finding { trial, complaint, had, advice });
            }
        }
        let changes = changes(cluster, &best);
        let rerun = (!changes.is_empty()).then(|| {
            on_progress("the same seeds with what is advised".to_owned());
            let sensible = self.trials.iter().filter(|trial| trial.pointless(&best).is_none());
            let found = sensible.flat_map(|trial| self.found(*trial, &best).into_keys()).collect();
            Rerun { changes, found }
        });
        Exam { tried, findings, rerun }
    }

    fn found(&self, trial: Trial, cluster: &Arc<Cluster>) -> SeedsByComplaint {
        let run = |seed| (seed, trial.run(cluster, seed).complaints);
        let mut found = SeedsByComplaint::new();
        for (seed, complaints) in spread(self.seeds.clone(), self.jobs, || true, run) {
            for complaint in complaints {
                found.entry(complaint).or_default().push(seed);
            }
        }
        found
    }

    /// Searches for a cure on top of the earlier advice in `best`, and adds it there.
    fn advise(
        &self,
        trial: Trial,
        complaint: &Complaint,
        had: &[u64],
        best: &mut Arc<Cluster>,
    ) -> Advice {
        if !had.iter().any(|seed| trial.has(complaint, best, *seed)) {
            return Advice::Earlier;
        }
        match cure(trial, complaint, best, had, (&self.seeds, self.jobs)) {
            Some(Cure { setting, cluster }) => {
                let changes = changes(best, &cluster);
                *best = cluster;
                Advice::Set(changes, setting.lowers())
            }
            None => {
                let last = |setting: super::Setting| {
                    let value = setting.values(best).last().copied()?;
                    changes(best, &setting.with(best, value)).into_iter().next()
                };
                let keys = complaint.remedies().into_iter().filter_map(last);
                Advice::Nothing(
                    keys.map(|change| format!("{} = {}", change.key, change.after)).collect(),
                )
            }
        }
    }
}
