//! One comparison of a service's latency on both planes, and where it places a problem.
//!
//! A plane is named only if three things hold: the difference between the planes is unusual, that plane's own rise explains it,
//! and it is slower than the other plane now. A plane that gets faster, or recovers, meets only the first.

use serde::{Deserialize, Serialize};

use super::finding::{Place, Values};
use super::level::{BUCKET, level, number};
use super::usual::Usual;

/// An unusual difference is so many tenths of a deviation from the usual one.
const UNUSUAL_TENTHS: i64 = 32;
/// An unusual difference is at least 30 % from the usual one.
pub(super) const LEAST_CHANGE: i64 = 3 * BUCKET;
/// The worse plane is at least 19 % slower than the other.
pub(super) const LEAST_GAP: i64 = 2 * BUCKET;
/// A rise of both planes is at least 41 %.
pub(super) const LEAST_SHARED_RISE: i64 = 4 * BUCKET;
/// Smaller gaps and rises, in microseconds, are the noise of schedulers.
const LEAST_MICROS: u32 = 1_000;
/// Services that it takes to tell what most of them do.
const PEERS_NEEDED: usize = 3;

/// From which load class a sample has its usual values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Basis {
    Own,
    Higher,
    Lower,
}

/// The latencies of one comparison, beside the usual ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sample {
    /// By plane.
    pub(super) micros: [u32; 2],
    pub(super) usual: Usual,
    pub(super) basis: Basis,
    /// The answers behind the median of the plane that has fewer, up to 255.
    pub(super) answers: u8,
}

/// What all services of the group tell about a window.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peers {
    /// The rise that most services have on both planes. A fall counts up to 16 %.
    pub(super) common_rise: i64,
    /// By plane, the most that any service is usually slower there. More load, or a shared slowdown, can magnify that.
    pub(super) handicap: [i64; 2],
    /// By plane, the ground that it has lost in three quarters of the services. An uneven shared slowdown looks like that.
    tilt: [i64; 2],
    /// Tenths of a deviation that are added to the thresholds, since many services have many chances of a false alarm.
    pub(super) caution: i64,
}

impl Peers {
    /// From the window's samples, and from each service's usual difference.
    pub(super) fn of(
        samples: &[Option<Sample>],
        usual: impl Iterator<Item = i64>,
        caution: i64,
    ) -> Self {
        let mut rises: Vec<i64> = samples.iter().flatten().map(Sample::shared_move).collect();
        let middle = rises.len().saturating_sub(1) / 2;
        let common =
            if rises.len() < PEERS_NEEDED { 0 } else { *rises.select_nth_unstable(middle).1 };
        let usual = usual.chain(samples.iter().flatten().map(|sample| sample.usual.difference()));
        let handicap = usual.fold([0; 2], |most, by| [most[0].max(by), most[1].max(-by)]);
        let mut changes: Vec<i64> = samples.iter().flatten().map(Sample::change).collect();
        changes.sort_unstable();
        let quarter = changes.len().saturating_sub(1) / 4;
        let tilt =
            [changes.get(quarter).copied(), changes.iter().nth_back(quarter).map(|change| -change)];
        Self {
            tilt: tilt.map(|tilt| tilt.unwrap_or(0).max(0)),
            common_rise: common.max(-LEAST_GAP),
            handicap,
            caution,
        }
    }
}

/// What a service's earlier comparisons add to the judgement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Past {
    /// The place of the finding that stands. It stays at half the thresholds.
    pub(super) held: Option<Place>,
    /// The part of the change that came from a plane getting faster.
    pub(super) excused: i64,
    /// The mean distance of both planes from their usual level.
    pub(super) swing: i64,
}

impl Sample {
    pub(super) fn levels(&self) -> [i64; 2] {
        self.micros.map(|micros| level(micros.into()))
    }

    pub(super) fn rises(&self) -> [i64; 2] {
        let (now, usual) = (self.levels(), self.usual.levels());
        [now[0] - usual[0], now[1] - usual[1]]
    }

    /// The difference between the planes minus the usual one: above zero where plane 0 has lost ground.
    pub(super) fn change(&self) -> i64 {
        let rises = self.rises();
        rises[0] - rises[1]
    }

    /// The change beyond which the difference is unusual.
    pub(super) fn threshold(&self, peers: Peers) -> i64 {
        (self.usual.deviation() * (UNUSUAL_TENTHS + peers.caution) / 10).max(LEAST_CHANGE)
    }

    /// The rise that both planes have.
    pub(super) fn shared_rise(&self) -> i64 {
        let rises = self.rises();
        rises[0].min(rises[1])
    }

    /// The rise, or the fall, that both planes have; zero if they went different ways.
    fn shared_move(&self) -> i64 {
        let rises = self.rises();
        0.clamp(rises[0].min(rises[1]), rises[0].max(rises[1]))
    }

    pub(super) fn values(&self) -> Values {
        Values { now: self.micros.map(u64::from), usual: self.usual.levels().map(number) }
    }

    /// Where it places a problem, and how far out the difference is, in tenths of a deviation.
    pub(super) fn place(&self, peers: Peers, past: Past) -> Option<(Place, i64)> {
        let (levels, rises, deviation) = (self.levels(), self.rises(), self.usual.deviation());
        let eased =
            |place: Place, least: i64| if past.held == Some(place) { least / 2 } else { least };
        let (worse, other) = if rises[0] >= rises[1] { (0, 1) } else { (1, 0) };
        let place = Place::Plane(u8::from(worse == 1));
        let handicap = peers.handicap[worse];
        let magnified = match self.basis {
            Basis::Lower => handicap + BUCKET,
            Basis::Own | Basis::Higher => {
                rises[other].clamp(0, handicap).max(peers.tilt[worse].min(rises[other] * 2 / 3))
            }
        };
        let unexcused = rises[worse] - rises[other] - past.excused;
        // The larger a shared slowdown, the more the planes differ in it.
        let change = unexcused - magnified - (peers.common_rise - 6 * BUCKET).max(0) / 2;
        let unusual = change > eased(place, self.threshold(peers)).max(past.excused);
        let tenths = if peers.common_rise >= LEAST_SHARED_RISE { 6 } else { 5 };
        let has_risen = (rises[worse] - peers.common_rise) * 10 / tenths > eased(place, unexcused);
        let gap = levels[worse] - levels[other] - peers.common_rise.clamp(0, handicap);
        let is_slower = gap >= eased(place, LEAST_GAP.max(change / 2))
            && self.micros[worse].saturating_sub(self.micros[other]) >= LEAST_MICROS;
        // A large shared slowdown rarely hits both planes exactly alike.
        let beyond = rises.map(|rise| rise - peers.common_rise.clamp(0, LEAST_SHARED_RISE));
        let both_have =
            beyond[other] >= LEAST_SHARED_RISE && beyond[other] * 20 >= beyond[worse] * 7;
        if unusual && has_risen && is_slower && !both_have {
            return Some((
                place,
                change * (UNUSUAL_TENTHS + peers.caution) / self.threshold(peers),
            ));
        }
        let least = LEAST_SHARED_RISE.max(past.swing * 5 / 2).max(2 * deviation);
        let both = rises[other] >= eased(Place::Both, least)
            && self.values().rise(Place::Both) >= LEAST_MICROS.into();
        both.then_some((Place::Both, 0))
    }
}
