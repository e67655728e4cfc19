//! Tracks the latency of one service: learns its usual values, and decides when a problem is
//! confirmed.
//!
//! The plane comparison measures in fixed periods, called *windows*.

use serde::{Deserialize, Serialize};

use super::finding::{Evidence, Place};
use super::level::{level, stored, update_mean};
use super::load::Load;
use super::sample::{Basis, LEAST_CHANGE, LEAST_GAP, LEAST_SHARED_RISE, Past, Peers, Sample};
use super::usual::{BASELINE_WINDOWS, LatencyBaseline};
use super::window::Reading;

/// Minimum number of responses from each plane for one latency comparison. Fewer are accumulated
/// over several windows.
const MIN_RESPONSES: usize = 3;
/// A finding needs two comparisons, plus one for each of these thresholds that a plane's response
/// count is below.
const FEW_ANSWERS: [u8; 2] = [10, 5];
/// Number of windows without a comparison after which accumulated responses and any finding expire.
const STALE_WINDOWS: u8 = 18;
/// The part of an unusual window's excess that is treated as noise and does not count towards a
/// finding, in tenths of a standard deviation.
const NOISE_TENTHS: i64 = 20;
/// Total excess beyond the noise that confirms a latency finding, in tenths of a standard
/// deviation: two windows at 5 deviations, three at 4, or five at 3.2.
const CONFIRMED_TENTHS: u16 = 60;
/// Number of consecutive unusual comparisons that are kept out of the usual latency: one hour.
const PAUSE_WINDOWS: u16 = 360;
/// Number of consecutive comparisons with one plane faster than usual, after which the service's
/// usual latency is learned again.
const FASTER_WINDOWS: u8 = 6;
/// Number of windows that a load class must learn before it is used.
const CLASS_WINDOWS: u32 = 12;

/// Consecutive comparisons that locate a problem in the same place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Streak {
    place: Place,
    samples: u8,
    /// The sum of their excess beyond the noise, in tenths of a deviation.
    tenths: u16,
    windows: u16,
    /// The average latency of the last few comparisons, by plane.
    micros: [u32; 2],
    confirmed: bool,
}

impl Streak {
    const fn new(place: Place) -> Self {
        Self { place, samples: 0, tenths: 0, windows: 1, micros: [0; 2], confirmed: false }
    }

    fn add(&mut self, sample: &Sample, tenths: i64) {
        self.samples = self.samples.saturating_add(1);
        let beyond = u16::try_from((tenths - NOISE_TENTHS).max(0)).unwrap_or(u16::MAX);
        self.tenths = self.tenths.saturating_add(beyond.min(CONFIRMED_TENTHS / 2));
        let needed = 2 + FEW_ANSWERS.iter().filter(|few| sample.answers < **few).count();
        self.confirmed |= usize::from(self.samples) >= needed
            && (self.tenths >= CONFIRMED_TENTHS || self.place == Place::Both);
        let steps = u32::from(self.samples.min(3));
        for (mean, micros) in self.micros.iter_mut().zip(sample.micros) {
            *mean = (*mean - *mean / steps).saturating_add(micros / steps);
        }
    }
}

/// The latest latencies of one plane that no comparison has used yet, in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct PendingLatencies {
    micros: [u32; MIN_RESPONSES],
    count: u8,
}

impl PendingLatencies {
    fn add(&mut self, reading: &Reading) {
        let Some(median) = reading.median_us else { return };
        let answers = u8::try_from(reading.answers).ok().filter(|n| *n > 0).unwrap_or(u8::MAX);
        for _ in 0..MIN_RESPONSES.min(answers.into()) {
            self.micros.rotate_right(1);
            self.micros[0] = u32::try_from(median).unwrap_or(u32::MAX);
        }
        self.count = self.count.saturating_add(answers);
    }

    fn median(mut self) -> Option<u32> {
        self.micros.sort_unstable();
        (usize::from(self.count) >= MIN_RESPONSES).then_some(self.micros[MIN_RESPONSES / 2])
    }
}

/// The latency statistics of one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Latency {
    /// The usual latency, indexed by the slot of the load class.
    usual: Vec<LatencyBaseline>,
    collected: [PendingLatencies; 2],
    /// Number of windows since the last comparison.
    idle: u8,
    learned: u32,
    /// Mean absolute deviation of the two planes' average from its usual level.
    swing: i32,
    /// The levels (logarithmic latencies) of the last comparison.
    recent: [i32; 2],
    /// The part of `Sample::change` that is due to one plane getting faster, and so is not blamed
    /// on the other. It is positive if plane 1 got faster.
    excused: i32,
    last: Option<Sample>,
    streak: Option<Streak>,
    /// The plane that has been blamed since the last normal comparison.
    named: Option<u8>,
    /// Whether the last comparison was skipped as a brief stall of the healthy plane.
    stalled: bool,
    /// Number of consecutive unusual comparisons.
    paused: u16,
    /// Number of consecutive comparisons in which most of the change was due to a plane getting
    /// faster.
    faster: u8,
}

impl Latency {
    /// Returns the number of windows learned.
    pub(super) const fn learned(&self) -> u32 {
        self.learned
    }

    /// Returns whether the last comparison had a baseline for its load.
    pub(super) const fn has_baseline(&self) -> bool {
        self.last.is_some()
    }

    pub(super) const fn heap_bytes(&self) -> usize {
        self.usual.capacity() * size_of::<LatencyBaseline>()
    }

    /// Processes the readings of one window. Returns a sample for [`judge`](Self::judge) if there
    /// are enough responses and a baseline exists for this load.
    pub(super) fn read(
        &mut self,
        readings: &[Reading; 2],
        load: &Load,
        learning: u32,
    ) -> Option<Sample> {
        if self.usual.len() <= load.slot {
            self.usual.reserve_exact(load.slot + 1 - self.usual.len());
            self.usual.resize(load.slot + 1, LatencyBaseline::default());
        } else if load.fresh {
            self.usual[load.slot] = LatencyBaseline::default();
        }
        if let Some(streak) = &mut self.streak {
            streak.windows = streak.windows.saturating_add(1);
        }
        let (micros, answers) = self.collect(readings)?;
        let like = load
            .like
            .iter()
            .map(|slot| (*slot, if *slot == load.slot { Basis::Own } else { Basis::Higher }));
        let known = (like.chain(load.below.map(|slot| (slot, Basis::Lower))))
            .filter_map(|(slot, basis)| {
                Some(Sample { micros, usual: *self.usual.get(slot)?, basis, answers })
            })
            .find(|sample| sample.usual.windows() >= CLASS_WINDOWS.min(learning));
        if known.is_some() && self.learned >= learning {
            return known;
        }
        let levels = micros.map(|micros| level(micros.into()));
        if self.may_still_be_faulty(levels) {
            self.paused += 1;
            return None;
        }
        (self.last, self.streak, self.recent) = (None, None, levels.map(stored));
        self.learn(load.slot, levels);
        None
    }

    /// Returns whether the blamed plane may still have its fault, at a load that has no baseline
    /// yet. Learning would then make the fault the baseline.
    ///
    /// The finding is dropped if the latency of either plane has changed noticeably, because the
    /// new load could explain that change.
    fn may_still_be_faulty(&mut self, levels: [i64; 2]) -> bool {
        let Some((plane, last)) = self.named.map(usize::from).zip(self.last) else { return false };
        let before = last.levels();
        let gap = |it: [i64; 2]| it[plane] - it[1 - plane];
        if self.paused >= PAUSE_WINDOWS || gap(levels) * 4 < gap(before) * 3 {
            self.named = None;
            return false;
        }
        if [0, 1].iter().any(|at| (levels[*at] - before[*at]).abs() > LEAST_GAP) {
            self.streak = None;
        }
        true
    }

    /// Accumulates `readings`. Once both planes have enough responses, returns their medians and
    /// the smaller response count.
    fn collect(&mut self, readings: &[Reading; 2]) -> Option<([u32; 2], u8)> {
        self.idle = self.idle.saturating_add(1);
        // If most requests fail, the remaining latencies are biased, because the slow requests have
        // timed out.
        let failing = readings.iter().any(|reading| reading.failures > reading.answers);
        if self.idle > STALE_WINDOWS || failing {
            (self.collected, self.last, self.streak, self.idle) = Default::default();
        }
        if failing {
            return None;
        }
        self.collected[0].add(&readings[0]);
        self.collected[1].add(&readings[1]);
        let micros = [self.collected[0].median()?, self.collected[1].median()?];
        let answers = self.collected[0].count.min(self.collected[1].count);
        (self.collected, self.idle) = Default::default();
        Some((micros, answers))
    }

    /// Evaluates the sample of this window, and adds it to the baseline unless it is unusual.
    pub(super) fn judge(&mut self, sample: Sample, peers: Peers, load: &Load) {
        let levels = sample.levels();
        let change = sample.change();
        let slot = load.slot;
        let moves = [0, 1].map(|plane| levels[plane] - i64::from(self.recent[plane]));
        if self.skips_stall(moves) {
            return;
        }
        self.recent = levels.map(stored);
        // A surge of load explains any rise of the busier plane.
        let busy = |plane: usize| load.surge && peers.handicap[plane] >= LEAST_GAP;
        self.excuse(&sample, [0, 1].map(|plane| if busy(plane) { 0 } else { moves[plane] }), peers);
        // A confirmed finding normally needs only half the thresholds to persist. That does not
        // apply if the blamed plane has just become much faster.
        let stands = |place: &Place| !matches!(place, Place::Plane(plane) if -moves[usize::from(*plane)] > LEAST_CHANGE);
        let held =
            self.streak.filter(|streak| streak.confirmed).map(|streak| streak.place).filter(stands);
        let before = self.last.map_or(0, |last| last.change().abs());
        let past = Past { held, excused: i64::from(self.excused).abs(), swing: self.swing.into() };
        self.streak = sample.place(peers, past).map(|(place, tenths)| {
            // If the difference between the planes is less than half as unusual as in the last
            // comparison, a brief stall is fading. That does not extend an unconfirmed streak.
            let faded = |streak: &Streak| {
                !streak.confirmed && place != Place::Both && change.abs() * 2 < before
            };
            let streak = self.streak.filter(|streak| streak.place == place && !faded(streak));
            let mut streak = streak.unwrap_or_else(|| Streak::new(place));
            streak.add(&sample, tenths - peers.caution);
            streak
        });
        self.last = Some(sample);
        // If the baseline is from another load class, a large difference may be due to the load
        // alone.
        let far = sample.basis == Basis::Own && change.abs() > sample.threshold(peers);
        let faster = sample.basis == Basis::Own
            && past.excused >= LEAST_CHANGE
            && past.excused * 2 > change.abs();
        self.faster = if faster { self.faster.saturating_add(1) } else { 0 };
        self.paused = if self.streak.is_some() || far { self.paused.saturating_add(1) } else { 0 };
        self.named = self.blamed_plane().or(self.named).filter(|_| self.paused > 0);
        if self.faster >= FASTER_WINDOWS {
            *self = Self::default();
        } else if self.paused == 0 {
            self.learn(slot, levels);
        } else if self.paused > PAUSE_WINDOWS && sample.basis == Basis::Own {
            self.usual[slot].accept(levels);
        } else if self.paused > PAUSE_WINDOWS {
            self.usual[slot] = sample.usual;
        }
    }

    /// Returns the plane that the confirmed finding blames, if any.
    fn blamed_plane(&self) -> Option<u8> {
        match self.streak {
            Some(Streak { place: Place::Plane(plane), confirmed: true, .. }) => Some(plane),
            _ => None,
        }
    }

    /// Returns whether to skip this window because the healthy plane's latency jumped while the
    /// blamed plane did not improve. A single such window does not end a finding, but a second in a
    /// row is not skipped.
    fn skips_stall(&mut self, moves: [i64; 2]) -> bool {
        let stalls = self.blamed_plane().map(usize::from).is_some_and(|plane| {
            moves[plane] > -LEAST_GAP && moves[1 - plane] - moves[plane] > LEAST_GAP
        });
        self.stalled = stalls && !self.stalled;
        self.stalled
    }

    /// Records how much of the change is not due to a plane getting slower: either the other plane
    /// got faster, or the baseline of this load class is stale. This stops a later rise on both
    /// planes from looking like a fault of one.
    fn excuse(&mut self, sample: &Sample, moves: [i64; 2], peers: Peers) {
        let size = sample.change().abs();
        let sign = sample.change().signum();
        let (worse, better) = if sign > 0 { (0, 1) } else { (1, 0) };
        let before = (i64::from(self.excused) * sign).max(0);
        let mut excused = if size * 3 > before { before } else { 0 };
        let jump = size - self.last.map_or(0, |last| (last.change() * sign).max(0));
        let unearned = jump - moves[worse].min(moves[worse] - moves[better]).max(0);
        // When a slowdown of both planes ends, the healthy plane gets faster, and the fault of the
        // plane that was already blamed shows again. That change must not be excused.
        let returns = self.named.map(usize::from) == Some(worse) && moves[better] < -LEAST_GAP;
        if unearned >= LEAST_GAP && unearned * 2 > jump && !returns {
            excused = (excused + unearned).min(size);
        }
        let fall = (peers.common_rise.min(0) - sample.rises()[better]).min(size);
        if fall >= LEAST_CHANGE && fall * 2 > size {
            excused = excused.max(fall);
        }
        self.excused = stored(excused * sign);
    }

    /// Returns how much slower plane 0 usually is than plane 1 in the load class at `slot`, or zero
    /// if that has not been learned.
    pub(super) fn usual_difference(&self, slot: usize) -> i64 {
        self.usual.get(slot).map_or(0, LatencyBaseline::difference)
    }

    fn learn(&mut self, slot: usize, levels: [i64; 2]) {
        let usual = &mut self.usual[slot];
        if usual.windows() > 0 {
            let [first, second] = usual.levels();
            let distance = (levels[0].midpoint(levels[1]) - first.midpoint(second)).abs();
            let steps = u16::try_from(self.learned).unwrap_or(u16::MAX).min(BASELINE_WINDOWS);
            update_mean(&mut self.swing, distance.min(LEAST_SHARED_RISE), steps);
        }
        usual.learn(levels);
        self.learned = self.learned.saturating_add(1);
    }

    /// Returns the problem that the latest comparisons show, if any.
    pub(super) fn evidence(&self) -> Option<Evidence> {
        let Streak { place, confirmed, windows, micros, .. } = self.streak?;
        let values = Sample { micros, ..self.last? }.values();
        Some(Evidence { place, confirmed, windows: windows.into(), values })
    }

    /// Returns the rise at `place` in microseconds, if it exceeds the noise.
    pub(super) fn rise(&self, place: Place) -> Option<i64> {
        if let Some(evidence) = self.evidence().filter(|evidence| evidence.place == place) {
            return Some(evidence.rise());
        }
        let sample = self.last?;
        let change =
            if place == Place::Both { sample.shared_rise() } else { sample.change().abs() };
        (change >= sample.usual.deviation() * 3 / 2).then(|| sample.values().rise(place))
    }
}
