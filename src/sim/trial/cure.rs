//! Finds the smallest change of a setting that removes a complaint, by running the same seeds
//! again.
//!
//! A remedy is a setting that may help.

use std::ops::RangeInclusive;
use std::sync::Arc;

use biplane_kernel::ledger::Cluster;

use super::Trial;
use super::complaint::Complaint;
use super::setting::Setting;
use crate::campaign::spread;

/// A change of one setting that removes a complaint.
#[derive(Clone, Debug)]
pub(super) struct Cure {
    pub(super) setting: Setting,
    /// The cluster with the new value.
    pub(super) cluster: Arc<Cluster>,
}

/// Searches for a cure of a complaint that occurred in the seeds `had`.
///
/// It tries the best remedy first, with an exponential and then a binary search over round values.
/// Returns `None` if no single setting helps.
pub(super) fn cure(
    trial: Trial,
    complaint: &Complaint,
    cluster: &Arc<Cluster>,
    had: &[u64],
    (seeds, jobs): (&RangeInclusive<u64>, usize),
) -> Option<Cure> {
    let passes = |cluster: &Arc<Cluster>| {
        let bad = |seed| trial.has(complaint, cluster, seed);
        // Try a seed that had the complaint first, since it is the most likely to fail.
        let first = had.first().is_some_and(|seed| bad(*seed));
        !first && !spread(seeds.clone(), jobs, || true, bad).contains(&true)
    };
    complaint.remedies().into_iter().find_map(|setting| {
        let values = setting.values(cluster);
        let with = |place: usize| Arc::new(setting.with(cluster, values[place]));
        // If even the extreme value of a policy does not help, skip the search.
        if setting.is_policy() && !passes(&with(values.len().checked_sub(1)?)) {
            return None;
        }
        let place = smallest(values.len(), |place| passes(&with(place)))?;
        Some(Cure { cluster: with(place), setting })
    })
}

/// Returns the first index below `count` that passes, assuming that all later ones pass too.
fn smallest(count: usize, passes: impl Fn(usize) -> bool) -> Option<usize> {
    let mut failed = None;
    let mut step = 2;
    let mut passed = loop {
        let place = failed.map_or(0, |failed: usize| failed + step).min(count.checked_sub(1)?);
        if passes(place) {
            break place;
        }
        if place + 1 == count {
            return None;
        }
        step = if failed.is_none() { step } else { 2 * step };
        failed = Some(place);
    };
    let mut low = failed.map_or(0, |failed| failed + 1);
    while low < passed {
        let middle = low.midpoint(passed);
        if passes(middle) {
            passed = middle;
        } else {
            low = middle + 1;
        }
    }
    Some(passed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_finds_first_passing_value_or_none() {
        for count in 0..40 {
            for first in 0..=count {
                let found = smallest(count, |place| place >= first);
                assert_eq!(found, (first < count).then_some(first), "{first} of {count}");
            }
        }
    }
}
