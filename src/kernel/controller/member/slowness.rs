//! Measures how slow each controller is, by its disk and by its share of the processor. The timeouts that
//! wait for the log grow with it, so that slow controllers make a failover slower, but not impossible.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_model::{MemberId, Moment, spoken_span};
use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::{Context, limits};

/// A controller's write or pause below this time does not count as slow.
const NOTICEABLE: Duration = Duration::from_millis(100);

/// A controller's write or pause from this time on is a warning in `status`.
const SHOWN: Duration = Duration::from_millis(300);

/// Time for which a controller's last write counts as the speed of its disk.
const WRITE_KEPT: Duration = Duration::from_secs(30);

/// A controller counts as starved of processor time after `PAUSES` pauses within this time.
const PAUSE_KEPT: Duration = Duration::from_secs(10);

/// Number of pauses that show starvation. A single one, as for a snapshot of the machine, predicts nothing.
const PAUSES: usize = 3;

/// Number of writes, one after the other, for which a confirmation round stays open longer. Its opening, its
/// votes and the decision need two each.
const WRITES_IN_ROUND: u32 = 8;

/// A controller's disk counts as faster than another if it needs less than this part of the time.
const FASTER: u32 = 4;

/// The delays of one controller. Both are zero on a healthy host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Slowness {
    /// The time until a write is durable.
    pub(crate) write: Duration,
    /// The time for which the process waits for the processor, again and again.
    pub(crate) pause: Duration,
}

impl Slowness {
    pub(crate) fn total(self) -> Duration {
        self.write + self.pause
    }

    /// Returns the time after which a controller that is this slow has missed several heartbeats.
    fn silence(self) -> Duration {
        (limits::HEARTBEAT + self.pause) * 3
    }
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Measured<T> {
    at: Moment,
    value: T,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct WriteInFlight {
    number: u64,
    /// `Speeds::running` at the tick after its start.
    began: Duration,
}

/// The known delays of this controller and of its peers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Speeds {
    /// The time for which the process has run. Writes are timed by it, so that a pause is no slow disk.
    running: Duration,
    writes: VecDeque<WriteInFlight>,
    last_write: Measured<Duration>,
    pauses: VecDeque<Measured<Duration>>,
    reports: BTreeMap<MemberId, Measured<Slowness>>,
    own: Slowness,
    quorum: Slowness,
    is_disk_needed: bool,
}

impl Speeds {
    pub(crate) const fn own(&self) -> Slowness {
        self.own
    }

    /// Returns the slowness of the fastest quorum that includes this controller.
    pub(crate) const fn quorum(&self) -> Slowness {
        self.quorum
    }

    /// Returns whether this controller's disk is slow, and the others form no faster quorum without it.
    pub(crate) const fn is_disk_needed(&self) -> bool {
        self.is_disk_needed
    }

    /// Returns the time to add to a timeout that waits for a few entries of the log.
    pub(crate) fn allowance(&self) -> Duration {
        (self.quorum.total() * WRITES_IN_ROUND).min(crate::ledger::limits::ALLOWANCE_MAX)
    }

    pub(crate) fn on_write(&mut self, number: u64, tick: Duration) {
        self.writes.push_back(WriteInFlight { number, began: self.running + tick });
    }

    pub(crate) fn on_persisted(&mut self, number: u64, now: Moment) {
        self.last_write = Measured { at: now, value: self.age_of_oldest_write() };
        self.writes.retain(|write| write.number > number);
    }

    pub(crate) fn on_report(&mut self, from: MemberId, slowness: Slowness, now: Moment) {
        let most = crate::ledger::limits::ALLOWANCE_MAX;
        let value =
            Slowness { write: slowness.write.min(most), pause: slowness.pause.min(PAUSE_KEPT) };
        self.reports.insert(from, Measured { at: now, value });
    }

    fn age_of_oldest_write(&self) -> Duration {
        self.writes.front().map_or(Duration::ZERO, |write| self.running.saturating_sub(write.began))
    }

    fn measure(&mut self, now: Moment, tick: Duration, late: Duration) {
        self.running += tick;
        if late >= NOTICEABLE {
            self.pauses.push_back(Measured { at: now, value: late });
        }
        self.pauses.retain(|it| now.since(it.at) < PAUSE_KEPT);
        self.reports.retain(|_, it| now.since(it.at) < it.value.silence());
        let mut pauses: Vec<Duration> = self.pauses.iter().map(|it| it.value).collect();
        pauses.sort_unstable();
        let last =
            Some(self.last_write).filter(|it| now.since(it.at) < WRITE_KEPT).unwrap_or_default();
        let write = self.age_of_oldest_write().max(last.value);
        self.own = Slowness {
            write: if write < NOTICEABLE { Duration::ZERO } else { write },
            pause: pauses.into_iter().nth_back(PAUSES - 1).unwrap_or_default(),
        };
    }

    /// Compares this controller with the voters that it hears, of which a quorum needs `majority - 1`.
    fn compare(&mut self, mut others: Vec<Slowness>, majority: usize) {
        let own = self.own;
        let faster = others.iter().filter(|it| it.total() * FASTER < own.write).count();
        self.is_disk_needed = !own.write.is_zero() && faster < majority;
        others.sort_unstable_by_key(|it| (it.total(), it.write));
        // A quorum is as slow as its slowest member.
        self.quorum = others.into_iter().take(majority - 1).fold(own, |all, it| Slowness {
            write: all.write.max(it.write),
            pause: all.pause.max(it.pause),
        });
    }
}

/// Updates the measurements at a tick that comes `late`.
pub(crate) fn on_tick(cx: &mut Context, peers: &Peers, late: Duration) {
    cx.speeds.measure(cx.now, cx.timing().tick, late);
    if cx.speeds.own == Slowness::default() && cx.speeds.reports.is_empty() {
        return cx.speeds.compare(Vec::new(), 1);
    }
    let voters = &cx.roster().config().members;
    let others =
        voters.keys().filter(|id| **id != cx.me && !peers.apart().contains(id)).filter_map(|id| {
            let slowness = cx.speeds.reports.get(id).map(|it| it.value).unwrap_or_default();
            (cx.now.since(*peers.last_contact().get(id)?) < slowness.silence()).then_some(slowness)
        });
    let (others, majority) = (others.collect(), voters.len() / 2 + 1);
    cx.speeds.compare(others, majority);
}

/// Returns a warning for each slow disk and each starved process.
pub(crate) fn warnings(cx: &Context, peers: &Peers) -> Vec<String> {
    // A write that has failed never ends. Its controller leaves consensus, which has its own warning.
    let reported = cx
        .speeds
        .reports
        .iter()
        .filter(|(id, _)| !peers.apart().contains(id))
        .map(|(id, it)| (*id, it.value));
    let mut warnings = Vec::new();
    for (id, Slowness { write, pause }) in reported.chain([(cx.me, cx.speeds.own)]) {
        let Some(name) = cx.roster().config().members.get(&id).map(|it| &it.name) else { continue };
        if write >= SHOWN {
            warnings.push(format!(
                "the disk of controller {name} is slow: a write waits for {}, which can delay a failover; take load off that disk, or move the controller's data directory",
                spoken_span(write)
            ));
        }
        if pause >= SHOWN {
            warnings.push(format!(
                "controller {name} stands still for {} again and again, which can delay a failover; check the load and the processor limit of its host",
                spoken_span(pause)
            ));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(50);
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn one_long_pause_is_neither_starvation_nor_a_slow_disk() {
        let mut speeds = Speeds::default();
        speeds.on_write(1, TICK);
        speeds.measure(Moment::ZERO + SECOND * 20, TICK, SECOND * 20);
        assert_eq!(speeds.own(), Slowness::default());
        (21..23).for_each(|at| speeds.measure(Moment::ZERO + SECOND * at, TICK, SECOND));
        assert_eq!(speeds.own().pause, SECOND);
    }

    #[test]
    fn slow_disk_is_needed_unless_both_others_are_faster() {
        let (slow, fast) = (Slowness { write: SECOND, pause: Duration::ZERO }, Slowness::default());
        for (others, is_needed) in
            [(vec![fast, fast], false), (vec![fast, slow], true), (vec![fast], true)]
        {
            let mut speeds = Speeds { own: slow, ..Speeds::default() };
            speeds.compare(others, 2);
            assert_eq!(speeds.is_disk_needed(), is_needed);
        }
    }

    #[test]
    fn slow_follower_delays_only_a_quorum_that_needs_it() {
        let (slow, fast) = (Slowness { write: SECOND, pause: Duration::ZERO }, Slowness::default());
        let mut speeds = Speeds::default();
        speeds.compare(vec![slow, fast], 2);
        assert_eq!(speeds.allowance(), Duration::ZERO);
        speeds.compare(vec![slow], 2);
        assert_eq!(speeds.allowance(), SECOND * WRITES_IN_ROUND);
    }
}
