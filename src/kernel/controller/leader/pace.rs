//! Spaces out the leader's log entries while many groups change at once.
//!
//! Applying an entry copies the tables that the last published state shares, so it costs every
//! controller time in proportion to the number of groups, however little it changes. When a plane
//! fails, its groups fail one after another. With an entry for each report, vote and step, the cost
//! would grow with the square of the groups. Commands that wait here share an entry instead.

use std::time::Duration;

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use crate::controller::limits;

/// A token bucket for log entries. A single operation fits into its burst, and is not delayed.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Pace {
    /// When the bucket is full again.
    refilled: Moment,
    /// When the bucket has a token, at the earliest.
    next: Moment,
}

impl Pace {
    /// Returns the earliest time for the next entry.
    pub(super) const fn next_entry(self) -> Moment {
        self.next
    }

    /// Records an entry of a cluster with this many groups.
    pub(super) fn on_entry(&mut self, now: Moment, groups: usize) {
        let gap = gap(groups);
        let burst = gap * limits::ENTRY_BURST;
        self.refilled = (self.refilled.max(now) + gap).min(now + burst);
        self.next = now + (self.refilled.since(now) + gap).saturating_sub(burst);
    }
}

/// Returns the time between two entries once the burst is used up.
fn gap(groups: usize) -> Duration {
    if groups < limits::PACED_FROM {
        return Duration::ZERO;
    }
    let groups = u32::try_from(groups).unwrap_or(u32::MAX);
    limits::ENTRY_GAP_PER_GROUP.saturating_mul(groups).min(limits::ENTRY_GAP_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Proposes entries as fast as allowed for a second from `start`. Returns their number.
    fn entries_in_a_second(pace: &mut Pace, start: Moment, groups: usize) -> u32 {
        let mut now = start;
        for entries in 0..1_000 {
            now = now.max(pace.next_entry());
            if now.since(start) > Duration::from_secs(1) {
                return entries;
            }
            pace.on_entry(now, groups);
        }
        u32::MAX
    }

    #[test]
    fn entries_after_a_burst_are_spaced_by_the_number_of_groups() {
        for (groups, sustained) in [(500, 50), (1_000, 25), (100_000, 10)] {
            let mut pace = Pace::default();
            for start in [10, 20].map(|seconds| Moment::ZERO + Duration::from_secs(seconds)) {
                let entries = entries_in_a_second(&mut pace, start, groups);
                assert_eq!(entries, limits::ENTRY_BURST + sustained, "{groups} groups");
            }
        }
    }

    #[test]
    fn small_cluster_is_not_paced() {
        let groups = limits::PACED_FROM - 1;
        assert_eq!(entries_in_a_second(&mut Pace::default(), Moment::ZERO, groups), u32::MAX);
    }
}
