//! Cluster time: the wall time that the clocks of a majority of the controllers support.
//!
//! Each controller advances it with its monotonic clock, and keeps it between the time that a
//! majority has reached and the time that a majority has not passed. With the clocks of all three
//! controllers, both bounds are the median. With two clocks, the time may lie anywhere between
//! them. Without the clocks of a majority, it runs on uncorrected.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{MemberId, Moment, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use crate::controller::{Context, limits};

/// The largest difference, in milliseconds, at which two times count as the same.
const SAME_MS: u64 = limits::CLOCK_DIFFERENCE_MS.unsigned_abs();

/// A wall time, and the moment at which it applied.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Reading {
    wall: WallTime,
    at: Moment,
}

impl Reading {
    fn advanced_to(self, now: Moment) -> WallTime {
        WallTime(self.wall.0.saturating_add(whole_ms(now.since(self.at))))
    }

    fn is_current(self, now: Moment) -> bool {
        now.since(self.at) <= limits::CLOCK_READING_LIFE
    }
}

/// The controllers' clocks, and the cluster time that follows from them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Clocks {
    own: Option<Reading>,
    others: BTreeMap<MemberId, Reading>,
    /// `None` until this process has heard the clocks of a majority.
    cluster: Option<Reading>,
}

impl Context {
    /// Returns this controller's own wall clock, or `None` before its first reading.
    pub(crate) fn own_wall(&self) -> Option<WallTime> {
        self.clocks.own.map(|own| own.advanced_to(self.now))
    }

    /// Returns the cluster time, or `None` until this process has heard the clocks of a majority.
    pub(crate) fn cluster_time(&self) -> Option<WallTime> {
        if mutants::active(Mutant::M110OwnClockBelieved) {
            return self.own_wall();
        }
        let time = self.clocks.cluster?.advanced_to(self.now);
        // If this controller's clock agrees, use it: it is more precise, because its readings do
        // not cross the network.
        Some(self.own_wall().filter(|own| own.0.abs_diff(time.0) <= SAME_MS).unwrap_or(time))
    }

    /// Returns the cluster time, or this controller's own clock until that is known.
    pub(crate) fn wall_now(&self) -> WallTime {
        self.cluster_time().or_else(|| self.own_wall()).unwrap_or_default()
    }

    /// Returns the wall time for a log entry. Without a cluster time, the log keeps the time that
    /// it has.
    pub(crate) fn wall_for_log(&self) -> WallTime {
        let logged = Some(self.ledger.wall()).filter(|wall| *wall != WallTime::default());
        self.cluster_time().or(logged).unwrap_or_else(|| self.wall_now())
    }

    /// Records a reading of this controller's wall clock. Returns whether the clock has jumped.
    pub(crate) fn on_own_clock(&mut self, wall: WallTime) -> bool {
        let jumped = self.own_wall().is_some_and(|expected| expected.0.abs_diff(wall.0) > SAME_MS);
        self.clocks.own = Some(Reading { wall, at: self.now });
        self.follow_majority();
        jumped
    }

    /// Records the wall clock that another controller has sent.
    pub(crate) fn on_clock_of(&mut self, controller: MemberId, sent: WallTime) {
        // The sender has just started and has not read its clock yet.
        if sent == WallTime::default() {
            return;
        }
        // Add the travel time, but cap it: a round trip that was measured while the network was
        // slow must not put the reading far into the future.
        let travel_ms = whole_ms(self.distances.to(controller) / 2).min(SAME_MS);
        let wall = WallTime(sent.0.saturating_add(travel_ms));
        let now = self.now;
        self.clocks.others.retain(|_, reading| reading.is_current(now));
        self.clocks.others.insert(controller, Reading { wall, at: now });
        self.follow_majority();
    }

    /// Returns the range from the time that the clocks of a majority have reached to the time that
    /// those of a majority have not passed. Returns `None` if too few clocks are known.
    pub(crate) fn majority_range(&self) -> Option<RangeInclusive<WallTime>> {
        let mut clocks: Vec<WallTime> = self.voters_clocks().collect();
        clocks.sort_unstable();
        let majority = self.roster().config().voting().majority();
        let reached = clocks.get(clocks.len().checked_sub(majority)?)?;
        let not_passed = clocks.get(majority.checked_sub(1)?)?;
        Some(*reached..=*not_passed)
    }

    /// Returns whether the clocks of a majority are within `ms` milliseconds of the cluster time.
    pub(crate) fn clocks_agree_within(&self, ms: u64) -> bool {
        let time = self.wall_now();
        let near = self.voters_clocks().filter(|clock| clock.0.abs_diff(time.0) <= ms);
        self.roster().config().voting().reached(near.count())
    }

    /// Returns the current time on the clock of each voter that was heard recently.
    fn voters_clocks(&self) -> impl Iterator<Item = WallTime> {
        self.roster().config().members.keys().filter_map(|id| {
            if *id == self.me {
                return self.own_wall();
            }
            let reading = self.clocks.others.get(id).filter(|it| it.is_current(self.now))?;
            Some(reading.advanced_to(self.now))
        })
    }

    /// Moves the cluster time into the majority's range.
    fn follow_majority(&mut self) {
        let Some(range) = self.majority_range() else { return };
        let (earliest, latest) = (*range.start(), *range.end());
        let wall = match self.clocks.cluster.map(|time| time.advanced_to(self.now)) {
            Some(time) if range.contains(&time) => return,
            Some(time) => time.max(earliest).min(latest),
            // This process has no cluster time yet. If the clocks disagree and the earlier one is
            // behind the log, assume that it is wrong. Otherwise take the earlier one, because the
            // log's time is harder to set back than to advance.
            None if self.ledger.is_ahead_of(earliest) => latest,
            None => earliest,
        };
        self.clocks.cluster = Some(Reading { wall, at: self.now });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::controller::tests::fixture::*;

    const YEAR_MS: i64 = 365 * 86_400_000;

    /// Sets the clocks of the first controllers to these offsets from `right`. Returns the offset
    /// of the cluster time.
    fn offset_with(f: &mut Fixture, right: WallTime, offsets: &[i64]) -> i64 {
        for (id, offset) in (1..).map(MemberId).zip(offsets) {
            let wall = WallTime(right.0.saturating_add_signed(*offset));
            if id == f.cx.me {
                f.cx.on_own_clock(wall);
            } else {
                f.cx.on_clock_of(id, wall);
            }
        }
        f.cx.wall_now().0.cast_signed() - right.0.cast_signed()
    }

    #[test]
    fn one_wrong_clock_does_not_move_cluster_time() {
        for wrong in [YEAR_MS, -YEAR_MS] {
            for offsets in [&[wrong, 0, 0][..], &[0, wrong, 0], &[wrong, 0], &[0, wrong]] {
                // Once with a process that has just started, and once with one that knows the time.
                for before in [&[][..], &[0, 0]] {
                    let mut f = Fixture::new(shared());
                    let right = f.cx.wall_now();
                    offset_with(&mut f, right, before);
                    assert_eq!(offset_with(&mut f, right, offsets), 0, "{before:?} {offsets:?}");
                }
            }
        }
    }

    #[test]
    fn cluster_time_follows_majority_in_both_directions() {
        let mut f = Fixture::new(shared());
        let right = f.cx.wall_now();
        assert_eq!(offset_with(&mut f, right, &[0, YEAR_MS, YEAR_MS]), YEAR_MS);
        assert_eq!(offset_with(&mut f, right, &[0, 0, YEAR_MS]), 0);
    }

    #[test]
    fn clock_of_silent_controller_stops_counting() {
        let mut f = Fixture::new(shared());
        let right = f.cx.wall_now();
        offset_with(&mut f, right, &[0, 0, YEAR_MS]);
        f.pass(limits::CLOCK_READING_LIFE + MS);
        let right = f.cx.wall_now();
        assert_eq!(offset_with(&mut f, right, &[YEAR_MS]), 0);
    }

    #[test]
    fn log_keeps_its_time_until_majority_is_heard() {
        let mut f = Fixture::new(shared());
        let logged = f.cx.ledger.wall();
        f.pass(Duration::from_secs(5));
        let right = f.cx.wall_now();
        offset_with(&mut f, right, &[YEAR_MS]);
        assert_eq!(f.cx.wall_for_log(), logged);
        offset_with(&mut f, right, &[YEAR_MS, 0]);
        assert_eq!(f.cx.wall_for_log(), right);
    }
}
