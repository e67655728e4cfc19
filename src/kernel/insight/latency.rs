//! The latency of one service on both planes, against what is usual at the present load.
//!
//! A plane is named only if three things hold: the difference between the planes is unusual, that plane's own rise explains it,
//! and it is slower than the other plane now. A plane that gets faster, or recovers, meets only the first.

use serde::{Deserialize, Serialize};

use super::finding::{Evidence, Place, Values};
use super::level::{BUCKET, level, number, stored};
use super::load::Load;
use super::window::Reading;

/// Answers from each plane that a comparison takes. Fewer are collected over several windows.
const ANSWERS: usize = 3;
/// Windows without a comparison after which collected answers and a finding expire.
const STALE_WINDOWS: u8 = 18;
/// An unusual difference is so many deviations from the usual one.
const DEVIATIONS: i64 = 4;
/// An unusual difference is at least 30 % from the usual one.
const LEAST_CHANGE: i64 = 3 * BUCKET;
/// The worse plane is at least 19 % slower than the other.
const LEAST_GAP: i64 = 2 * BUCKET;
/// A rise of both planes is at least 41 %.
const LEAST_SHARED_RISE: i64 = 4 * BUCKET;
/// Smaller gaps and rises, in microseconds, are the noise of schedulers.
const LEAST_MICROS: u64 = 1_000;
/// The sum of deviations that confirms a finding, over two windows or more.
const CONFIRMED: i64 = 10;
/// The usual difference follows about so many windows.
const MEMORY: u16 = 1_024;
/// The usual level follows about so many windows, and so does a difference that stays unusual.
const SHORT_MEMORY: u16 = 256;
/// Unusual windows in a row that are not learned: an hour.
const PAUSE_WINDOWS: u16 = 360;
/// Windows after which a load class other than the first can be used.
const CLASS_WINDOWS: u32 = 12;

/// What is usual in one load class, in levels.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Usual {
    /// Plane 0 minus plane 1.
    difference: i32,
    /// The mean of both planes.
    middle: i32,
    /// The mean distance from the usual difference.
    spread: i32,
    windows: u16,
}

impl Usual {
    fn levels(&self) -> [i64; 2] {
        let (middle, half) = (i64::from(self.middle), i64::from(self.difference) / 2);
        [middle + half, middle - half]
    }

    /// The standard deviation of the difference, widened while it rests on few windows.
    fn deviation(&self) -> i64 {
        let deviation = i64::from(self.spread) * 5 / 4;
        (deviation + deviation * 6 / i64::from(self.windows.max(6))).max(BUCKET / 2)
    }

    /// Learns a window. What is far out counts as three deviations, once there are enough windows to tell.
    fn learn(&mut self, levels: [i64; 2]) {
        let reach = if self.windows < 4 { i64::MAX } else { 3 * self.deviation() };
        let change = (levels[0] - levels[1] - i64::from(self.difference)).clamp(-reach, reach);
        if self.windows > 0 {
            follow(&mut self.spread, change.abs(), self.windows.min(SHORT_MEMORY));
        }
        self.windows = self.windows.saturating_add(1).min(MEMORY);
        self.difference = stored(i64::from(self.difference) + change / i64::from(self.windows));
        follow(&mut self.middle, levels[0].midpoint(levels[1]), self.windows.min(SHORT_MEMORY));
    }
}

/// Moves a mean one step of so many towards a value.
fn follow(mean: &mut i32, value: i64, steps: u16) {
    *mean = stored(i64::from(*mean) + (value - i64::from(*mean)) / i64::from(steps.max(1)));
}

/// One comparison of the planes, in levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sample {
    micros: [u32; 2],
    usual: Usual,
}

impl Sample {
    fn levels(&self) -> [i64; 2] {
        self.micros.map(|micros| level(micros.into()))
    }

    fn rises(&self) -> [i64; 2] {
        let (now, usual) = (self.levels(), self.usual.levels());
        [now[0] - usual[0], now[1] - usual[1]]
    }

    /// The rise that both planes have.
    pub(super) fn shared_rise(&self) -> i64 {
        let rises = self.rises();
        rises[0].min(rises[1])
    }

    fn values(&self) -> Values {
        Values { now: self.micros.map(u64::from), usual: self.usual.levels().map(number) }
    }
}

/// What the other services of the group tell about a window.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peers {
    /// The rise that most services have on both planes; never below zero.
    pub(super) common_rise: i64,
    /// Tenths of a deviation that are added to the threshold, since many services have many chances of a false alarm.
    pub(super) caution: i64,
}

/// Comparisons in a row that place a problem in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Streak {
    place: Place,
    samples: u8,
    /// The sum of their distances, in tenths of a deviation.
    tenths: u16,
    windows: u16,
    confirmed: bool,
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
        let answers = if reading.answers == 0 { u64::MAX } else { reading.answers };
        for _ in 0..answers.min(ANSWERS as u64) {
            self.micros.rotate_left(1);
            self.micros[0] = u32::try_from(median).unwrap_or(u32::MAX);
            self.count = self.count.saturating_add(1);
        }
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
    last: Option<Sample>,
    streak: Option<Streak>,
    /// Unusual comparisons in a row.
    paused: u16,
}

impl Latency {
    /// Windows learned.
    pub(super) const fn learned(&self) -> u32 {
        self.learned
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
        let micros = self.collect(readings)?;
        let needed = CLASS_WINDOWS.min(learning);
        let known = (load.like.iter().filter_map(|slot| self.usual.get(*slot)))
            .find(|usual| u32::from(usual.windows) >= needed);
        match known {
            Some(usual) if self.learned >= learning => Some(Sample { micros, usual: *usual }),
            _ => {
                // A finding outlasts a short visit to an unknown load, and the fault is not learned as usual there.
                if self.streak.is_some_and(|streak| streak.confirmed)
                    && self.paused < PAUSE_WINDOWS
                    && self.last.is_some_and(|last| is_no_better(last.micros, micros))
                {
                    self.paused += 1;
                    return None;
                }
                (self.last, self.streak, self.paused) = (None, None, 0);
                self.learn(load.slot, micros.map(|micros| level(micros.into())));
                None
            }
        }
    }

    fn collect(&mut self, readings: &[Reading; 2]) -> Option<[u32; 2]> {
        self.idle = self.idle.saturating_add(1);
        if self.idle > STALE_WINDOWS {
            (self.collected, self.last, self.streak, self.idle) = Default::default();
        }
        // Where most requests fail, the few answers say little: the slow ones have timed out.
        if readings.iter().any(|reading| reading.failures > reading.answers) {
            (self.collected, self.last, self.streak) = Default::default();
            return None;
        }
        self.collected[0].add(&readings[0]);
        self.collected[1].add(&readings[1]);
        let micros = [self.collected[0].median()?, self.collected[1].median()?];
        (self.collected, self.idle) = Default::default();
        Some(micros)
    }

    /// Judges the sample of this window, and learns it unless it is unusual.
    pub(super) fn judge(&mut self, sample: Sample, peers: Peers, load: &Load, learning: u32) {
        let held = self.streak.filter(|streak| streak.confirmed).map(|streak| streak.place);
        let found = self.place(&sample, peers, held);
        self.streak = found.map(|(place, tenths)| {
            let new = Streak { place, samples: 0, tenths: 0, windows: 1, confirmed: false };
            let mut streak = self.streak.filter(|streak| streak.place == place).unwrap_or(new);
            streak.samples = streak.samples.saturating_add(1);
            streak.tenths = streak.tenths.saturating_add(u16::try_from(tenths).unwrap_or(u16::MAX));
            let enough = i64::from(streak.tenths) >= CONFIRMED * 10 + 3 * peers.caution;
            streak.confirmed |= streak.samples >= 2 && (enough || place == Place::Both);
            streak
        });
        self.last = Some(sample);
        let (levels, rises) = (sample.levels(), sample.rises());
        let far = (rises[0] - rises[1]).abs() > DEVIATIONS * sample.usual.deviation();
        if found.is_none() && !far {
            self.paused = 0;
            return self.learn(load.slot, levels);
        }
        self.paused = self.paused.saturating_add(1);
        let usual = &mut self.usual[load.slot];
        let (before, now) = (i64::from(usual.difference), levels[0] - levels[1]);
        if self.paused > PAUSE_WINDOWS {
            follow(&mut usual.difference, now, SHORT_MEMORY);
            follow(&mut usual.middle, levels[0].midpoint(levels[1]), SHORT_MEMORY);
        } else if found.is_none() && u32::from(self.paused) >= learning && now.abs() < before.abs()
        {
            // The slower plane has recovered. Expect that of it from now on, so that a relapse is found.
            let faster = usual.levels()[usize::from(before > 0)];
            let difference = now.clamp(before.min(0), before.max(0));
            (usual.difference, usual.middle) =
                (stored(difference), stored(faster + difference.abs() / 2));
        } else if self.streak.is_none_or(|streak| !streak.confirmed) && self.paused == 1 {
            // A lone outlier is part of the noise.
            self.learn(load.slot, levels);
        }
    }

    /// Where the sample places a problem, and how clearly, in tenths of a deviation. A `held` place stays at half the thresholds.
    fn place(&self, sample: &Sample, peers: Peers, held: Option<Place>) -> Option<(Place, i64)> {
        let (levels, rises, deviation) =
            (sample.levels(), sample.rises(), sample.usual.deviation());
        let eased = |place: Place, threshold: i64| {
            if held == Some(place) { threshold / 2 } else { threshold }
        };
        let (worse, other) = if rises[0] >= rises[1] { (0, 1) } else { (1, 0) };
        let place = Place::Plane(u8::from(worse == 1));
        let change = rises[worse] - rises[other];
        let own = rises.map(|rise| rise - peers.common_rise);
        let threshold = (deviation * (DEVIATIONS * 10 + peers.caution) / 10).max(LEAST_CHANGE);
        let gap = u64::from(sample.micros[worse].saturating_sub(sample.micros[other]));
        let unusual = change > eased(place, threshold);
        let has_risen = own[worse] * 2 > change;
        let is_slower = levels[worse] - levels[other] >= eased(place, LEAST_GAP.max(change / 3))
            && gap >= LEAST_MICROS;
        let both_have = own[other] >= LEAST_SHARED_RISE && own[other] * 2 >= own[worse];
        if unusual && has_risen && is_slower && !both_have {
            return Some((place, change * 10 / deviation));
        }
        let least = LEAST_SHARED_RISE.max(i64::from(self.swing) * 5 / 2).max(2 * deviation);
        (rises[other] >= eased(Place::Both, least)
            && sample.values().rise(Place::Both) >= LEAST_MICROS.cast_signed())
        .then_some((Place::Both, rises[other] * 10 / BUCKET))
    }

    fn learn(&mut self, slot: usize, levels: [i64; 2]) {
        let usual = &mut self.usual[slot];
        if usual.windows > 0 {
            let distance = (levels[0].midpoint(levels[1]) - i64::from(usual.middle)).abs();
            let steps = u16::try_from(self.learned).unwrap_or(u16::MAX).min(SHORT_MEMORY);
            follow(&mut self.swing, distance.min(LEAST_SHARED_RISE), steps);
        }
        usual.learn(levels);
        self.learned = self.learned.saturating_add(1);
    }

    /// The problem that is confirmed, if one is.
    pub(super) fn evidence(&self) -> Option<Evidence> {
        let (streak, sample) = (self.streak.filter(|streak| streak.confirmed)?, self.last?);
        let values = sample.values();
        Some(Evidence {
            place: streak.place,
            strength: values.rise(streak.place),
            windows: streak.windows.into(),
            values,
        })
    }

    /// The rise in microseconds at a place, if it stands out from the noise.
    pub(super) fn rise(&self, place: Place) -> Option<i64> {
        let sample = self.last?;
        let rises = sample.rises();
        let change = match place {
            Place::Plane(_) => (rises[0] - rises[1]).abs(),
            Place::Both => rises[0].min(rises[1]),
        };
        (change >= sample.usual.deviation() * 3 / 2).then(|| sample.values().rise(place))
    }
}

/// Whether the plane that was slower is still slower, by at least two thirds as much.
fn is_no_better(before: [u32; 2], now: [u32; 2]) -> bool {
    let gap = |micros: [u32; 2]| level(micros[0].into()) - level(micros[1].into());
    gap(now) * gap(before).signum() * 3 >= gap(before).abs() * 2
}
