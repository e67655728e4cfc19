//! Compares one latency sample of a service on both planes, and locates any problem.
//!
//! A plane is blamed only if the difference between the planes is unusual, the plane's own rise
//! explains it, and it is currently slower than the other plane. If a plane gets faster or
//! recovers, only the first condition holds.
//!
//! The plane comparison measures in fixed periods, called *windows*.

use serde::{Deserialize, Serialize};

use super::finding::{Place, Values};
use super::level::{BUCKET, from_level, level};
use super::usual::LatencyBaseline;

/// Distance from the usual latency difference between the planes beyond which a difference is
/// unusual, in tenths of a standard deviation.
const UNUSUAL_TENTHS: i64 = 32;
/// Minimum change of the latency difference between the planes that counts as unusual: 30 %.
pub(super) const LEAST_CHANGE: i64 = 3 * BUCKET;
/// Minimum amount by which a blamed plane is slower than the other: 19 %.
pub(super) const LEAST_GAP: i64 = 2 * BUCKET;
/// Minimum latency rise on both planes that counts as a shared slowdown: 41 %.
pub(super) const LEAST_SHARED_RISE: i64 = 4 * BUCKET;
/// Minimum latency gap or rise, in microseconds. Anything smaller is scheduler noise.
const LEAST_MICROS: u32 = 1_000;
/// Number of services that are needed to detect a rise that most of them share.
const PEERS_NEEDED: usize = 3;

/// Whether a sample's usual values come from its own load class, or from a higher or a lower one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Basis {
    Own,
    Higher,
    Lower,
}

/// The latencies of one comparison, together with the usual ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sample {
    /// The median latency of each plane.
    pub(super) micros: [u32; 2],
    pub(super) usual: LatencyBaseline,
    pub(super) basis: Basis,
    /// The smaller of the two planes' response counts, capped at 255.
    pub(super) answers: u8,
}

/// Statistics of one window over all services of the group.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peers {
    /// The rise that most services have on both planes. A fall is negative, and is capped at 16 %.
    pub(super) common_rise: i64,
    /// For each plane, the largest amount by which any service is usually slower there. More load,
    /// or a shared slowdown, can magnify it.
    pub(super) handicap: [i64; 2],
    /// For each plane, the relative slowdown that three quarters of the services show there. This
    /// happens when a slowdown of both planes hits one of them harder.
    tilt: [i64; 2],
    /// Tenths of a deviation to add to the thresholds, because more services mean more chances of a
    /// false alarm.
    pub(super) caution: i64,
}

impl Peers {
    /// Computes the statistics from the window's samples and each service's usual difference.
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

/// The state from a service's earlier comparisons that affects the current one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Past {
    /// The place of the current confirmed finding, which needs only half the thresholds to persist.
    pub(super) held: Option<Place>,
    /// The part of `Sample::change` that is due to one plane getting faster, and so is not blamed
    /// on the other.
    pub(super) excused: i64,
    /// Mean absolute deviation of the two planes' average from its usual level.
    pub(super) swing: i64,
}

impl Sample {
    pub(super) fn levels(&self) -> [i64; 2] {
        self.micros.map(|micros| level(micros.into()))
    }

    pub(super) fn rises(&self) -> [i64; 2] {
        let now = self.levels();
        let usual = self.usual.levels();
        [now[0] - usual[0], now[1] - usual[1]]
    }

    /// Returns the difference between the planes minus the usual difference. It is positive if
    /// plane 0 has become relatively slower.
    pub(super) fn change(&self) -> i64 {
        let rises = self.rises();
        rises[0] - rises[1]
    }

    /// Returns the change beyond which the difference is unusual.
    pub(super) fn threshold(&self, peers: Peers) -> i64 {
        (self.usual.deviation() * (UNUSUAL_TENTHS + peers.caution) / 10).max(LEAST_CHANGE)
    }

    /// Returns the rise that both planes share.
    pub(super) fn shared_rise(&self) -> i64 {
        let rises = self.rises();
        rises[0].min(rises[1])
    }

    /// Returns the rise or fall that both planes share, or zero if they moved in opposite
    /// directions.
    fn shared_move(&self) -> i64 {
        let rises = self.rises();
        0.clamp(rises[0].min(rises[1]), rises[0].max(rises[1]))
    }

    pub(super) fn values(&self) -> Values {
        Values { now: self.micros.map(u64::from), usual: self.usual.levels().map(from_level) }
    }

    /// Returns the location of a problem, if there is one, and the size of the change in tenths of
    /// a deviation.
    pub(super) fn place(&self, peers: Peers, past: Past) -> Option<(Place, i64)> {
        let levels = self.levels();
        let rises = self.rises();
        let deviation = self.usual.deviation();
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
