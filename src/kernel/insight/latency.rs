//! The latency of one service over time: what is learned, and when a problem counts as confirmed.

use serde::{Deserialize, Serialize};

use super::finding::{Evidence, Place};
use super::level::{follow, level, stored};
use super::load::Load;
use super::sample::{Basis, LEAST_CHANGE, LEAST_GAP, LEAST_SHARED_RISE, Past, Peers, Sample};
use super::usual::{MEMORY, Usual};
use super::window::Reading;

/// Answers from each plane that a comparison takes. Fewer are collected over several windows.
const ANSWERS: usize = 3;
/// A finding takes two comparisons, and one more for each of these that a plane's answers fall short of.
const FEW_ANSWERS: [u8; 2] = [10, 5];
/// Windows without a comparison after which collected answers and a finding expire.
const STALE_WINDOWS: u8 = 18;
/// The tenths of a deviation by which an unusual window does not count towards a finding.
const NOISE_TENTHS: i64 = 20;
/// The sum of the tenths beyond that which confirms a finding: two windows at 5 deviations, three at 4, five at 3.2.
const CONFIRMED_TENTHS: u16 = 60;
/// Unusual comparisons in a row that are not learned: an hour.
const PAUSE_WINDOWS: u16 = 360;
/// Comparisons in a row with one plane faster than usual, after which the service learns again.
const FASTER_WINDOWS: u8 = 6;
/// Windows after which a load class can be used.
const CLASS_WINDOWS: u32 = 12;

/// Comparisons in a row that place a problem in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Streak {
    place: Place,
    samples: u8,
    /// The sum of their distances beyond the noise, in tenths of a deviation.
    tenths: u16,
    windows: u16,
    /// The latencies of the last few, averaged.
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

/// The last answers of one plane that no comparison has used yet, in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Collected {
    micros: [u32; ANSWERS],
    count: u8,
}

impl Collected {
    fn add(&mut self, reading: &Reading) {
        let Some(median) = reading.median_us else { return };
        let answers = u8::try_from(reading.answers).ok().filter(|n| *n > 0).unwrap_or(u8::MAX);
        for _ in 0..ANSWERS.min(answers.into()) {
            self.micros.rotate_right(1);
            self.micros[0] = u32::try_from(median).unwrap_or(u32::MAX);
        }
        self.count = self.count.saturating_add(answers);
    }

    fn median(mut self) -> Option<u32> {
        self.micros.sort_unstable();
        (usize::from(self.count) >= ANSWERS).then_some(self.micros[ANSWERS / 2])
    }
}

/// The latency of one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Latency {
    /// By the slot of the load class.
    usual: Vec<Usual>,
    collected: [Collected; 2],
    /// Windows since the last comparison.
    idle: u8,
    learned: u32,
    /// The mean distance of both planes from their usual level.
    swing: i32,
    /// The levels of the last comparison.
    recent: [i32; 2],
    /// The part of the change that came from a plane getting faster: above zero if that is plane 1.
    excused: i32,
    last: Option<Sample>,
    streak: Option<Streak>,
    /// The plane that was named since the last usual comparison.
    named: Option<u8>,
    /// Whether the last comparison was passed over as a stall.
    stalled: bool,
    /// Unusual comparisons in a row.
    paused: u16,
    /// Comparisons in a row in which most of the change is excused.
    faster: u8,
}

impl Latency {
    /// Windows learned.
    pub(super) const fn learned(&self) -> u32 {
        self.learned
    }

    pub(super) const fn heap_bytes(&self) -> usize {
        self.usual.capacity() * size_of::<Usual>()
    }

    /// Takes a window's readings. Returns a sample to [`judge`](Self::judge), if they complete one and its load is known.
    pub(super) fn read(
        &mut self,
        readings: &[Reading; 2],
        load: &Load,
        learning: u32,
    ) -> Option<Sample> {
        if self.usual.len() <= load.slot {
            self.usual.reserve_exact(load.slot + 1 - self.usual.len());
            self.usual.resize(load.slot + 1, Usual::default());
        } else if load.fresh {
            self.usual[load.slot] = Usual::default();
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

    /// At a load that is not known yet: whether the named plane may still have its fault. To learn would make that usual.
    /// The finding itself stays only while both planes respond as before, since the load may explain anything else.
    fn may_still_be_faulty(&mut self, levels: [i64; 2]) -> bool {
        let Some((plane, last)) = self.named.map(usize::from).zip(self.last) else { return false };
        let (before, gap) = (last.levels(), |it: [i64; 2]| it[plane] - it[1 - plane]);
        if self.paused >= PAUSE_WINDOWS || gap(levels) * 4 < gap(before) * 3 {
            self.named = None;
            return false;
        }
        if [0, 1].iter().any(|at| (levels[*at] - before[*at]).abs() > LEAST_GAP) {
            self.streak = None;
        }
        true
    }

    /// The medians of both planes once each has enough answers, and the lower number of answers.
    fn collect(&mut self, readings: &[Reading; 2]) -> Option<([u32; 2], u8)> {
        self.idle = self.idle.saturating_add(1);
        // Where most requests fail, the few answers say little: the slow ones have timed out.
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

    /// Judges the sample of this window, and learns it unless it is unusual.
    pub(super) fn judge(&mut self, sample: Sample, peers: Peers, load: &Load) {
        let (levels, change, slot) = (sample.levels(), sample.change(), load.slot);
        let moves = [0, 1].map(|plane| levels[plane] - i64::from(self.recent[plane]));
        if self.passes_over(moves) {
            return;
        }
        self.recent = levels.map(stored);
        // A surge of load explains any rise of the busier plane.
        let busy = |plane: usize| load.surge && peers.handicap[plane] >= LEAST_GAP;
        self.excuse(&sample, [0, 1].map(|plane| if busy(plane) { 0 } else { moves[plane] }), peers);
        // A plane that has just got much faster keeps its finding only at the full thresholds.
        let stands = |place: &Place| !matches!(place, Place::Plane(plane) if -moves[usize::from(*plane)] > LEAST_CHANGE);
        let held =
            self.streak.filter(|streak| streak.confirmed).map(|streak| streak.place).filter(stands);
        let before = self.last.map_or(0, |last| last.change().abs());
        let past = Past { held, excused: i64::from(self.excused).abs(), swing: self.swing.into() };
        self.streak = sample.place(peers, past).map(|(place, tenths)| {
            // What is left after a stall does not add to it.
            let faded = |streak: &Streak| {
                !streak.confirmed && place != Place::Both && change.abs() * 2 < before
            };
            let streak = self.streak.filter(|streak| streak.place == place && !faded(streak));
            let mut streak = streak.unwrap_or_else(|| Streak::new(place));
            streak.add(&sample, tenths - peers.caution);
            streak
        });
        self.last = Some(sample);
        // Against another class, a far difference may only be the effect of the load.
        let far = sample.basis == Basis::Own && change.abs() > sample.threshold(peers);
        let faster = sample.basis == Basis::Own
            && past.excused >= LEAST_CHANGE
            && past.excused * 2 > change.abs();
        self.faster = if faster { self.faster.saturating_add(1) } else { 0 };
        self.paused = if self.streak.is_some() || far { self.paused.saturating_add(1) } else { 0 };
        self.named = self.named_now().or(self.named).filter(|_| self.paused > 0);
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

    /// The plane of the finding that stands.
    fn named_now(&self) -> Option<u8> {
        match self.streak {
            Some(Streak { place: Place::Plane(plane), confirmed: true, .. }) => Some(plane),
            _ => None,
        }
    }

    /// Whether the healthy plane has just jumped while the named one is no better. One such window ends no finding.
    fn passes_over(&mut self, moves: [i64; 2]) -> bool {
        let stalls = self.named_now().map(usize::from).is_some_and(|plane| {
            moves[plane] > -LEAST_GAP && moves[1 - plane] - moves[plane] > LEAST_GAP
        });
        self.stalled = stalls && !self.stalled;
        self.stalled
    }

    /// Notes how much of the change did not come from a plane getting slower: the other one got faster, or the usual values of
    /// this load class are out of date. A later rise of both planes then makes no fault of it.
    fn excuse(&mut self, sample: &Sample, moves: [i64; 2], peers: Peers) {
        let (size, sign) = (sample.change().abs(), sample.change().signum());
        let (worse, better) = if sign > 0 { (0, 1) } else { (1, 0) };
        let before = (i64::from(self.excused) * sign).max(0);
        let mut excused = if size * 3 > before { before } else { 0 };
        let jump = size - self.last.map_or(0, |last| (last.change() * sign).max(0));
        let unearned = jump - moves[worse].min(moves[worse] - moves[better]).max(0);
        // A fault shows again when a shared slowdown that hid it ends.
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

    /// How much slower plane 0 usually is than plane 1 in the load class of a slot, as far as that is learned.
    pub(super) fn usual_difference(&self, slot: usize) -> i64 {
        self.usual.get(slot).map_or(0, Usual::difference)
    }

    fn learn(&mut self, slot: usize, levels: [i64; 2]) {
        let usual = &mut self.usual[slot];
        if usual.windows() > 0 {
            let [first, second] = usual.levels();
            let distance = (levels[0].midpoint(levels[1]) - first.midpoint(second)).abs();
            let steps = u16::try_from(self.learned).unwrap_or(u16::MAX).min(MEMORY);
            follow(&mut self.swing, distance.min(LEAST_SHARED_RISE), steps);
        }
        usual.learn(levels);
        self.learned = self.learned.saturating_add(1);
    }

    /// The problem that the last comparisons show, if they show one.
    pub(super) fn evidence(&self) -> Option<Evidence> {
        let Streak { place, confirmed, windows, micros, .. } = self.streak?;
        let values = Sample { micros, ..self.last? }.values();
        Some(Evidence { place, confirmed, windows: windows.into(), values })
    }

    /// The rise in microseconds at a place, if it stands out from the noise.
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
