//! Detects unusual values of one metric (a signal): those well outside its range in the last 28
//! days. An *episode* is a run of unusual values that is not separated by enough usual ones.

use serde::{Deserialize, Serialize};

use super::jump::Jump;

/// Number of days whose minimum and maximum are retained.
const DAYS_KEPT: u64 = 28;
/// Number of days with values that are needed before a value can be unusual.
const DAYS_NEEDED: usize = 2;
/// Once this many days have values, the most extreme day is excluded from the usual range. With
/// fewer days, the range would become too narrow.
const DAYS_TO_TRIM: usize = 4;
/// Number of consecutive usual values that end an episode of unusual ones.
const QUIET_VALUES: u8 = 12;
/// Distance outside the usual range beyond which a value is unusual, in percent of the range's
/// width.
const MARGIN_PERCENT: i128 = 15;
/// Minimum width of the usual range, in percent of its larger end.
const WIDTH_PERCENT: i128 = 5;
const DAY: u64 = 86_400;

/// The side of the usual range on which a value lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Side {
    High,
    Low,
}

/// A value well outside the usual range, in the unit of the signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unusual {
    pub side: Side,
    pub value: i64,
    /// The usual range, from the second-lowest daily minimum to the second-highest daily maximum.
    /// With fewer than four days, the extremes are used.
    pub usual: [i64; 2],
    /// Number of days on which the range is based, from 2 to 28.
    pub days: u32,
    /// Whether the value lies beyond every value of those days. Only then may it be called "the
    /// highest (or lowest) in N days".
    pub record: bool,
    /// Whether the value starts an episode, which needs at least 12 usual values since the last
    /// unusual one.
    pub begins: bool,
}

/// The minimum and maximum of one day, encoded by [`pack`]. For a day without values, the minimum
/// is above the maximum.
type Day = [i32; 2];
const EMPTY: Day = [i32::MAX, i32::MIN];
/// Number of mantissa bits of a stored daily extreme. Values are exact up to 67 million, and within
/// one part in 33 million above that.
const MANTISSA_BITS: u32 = 25;

/// The usual range and the extremes of the days before today.
struct PastRange {
    usual: [i64; 2],
    record: [i64; 2],
    days: u32,
}

/// The daily minima and maxima of one signal, in at most 280 bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The start of the current day, in seconds.
    today: u64,
    /// The daily extremes, oldest first and today last.
    days: Vec<Day>,
    /// Number of usual values that are still needed to end the current episode.
    unquiet: u8,
    #[serde(default)]
    jump: Jump,
}

impl Range {
    /// Records `value`, and returns the details if it is unusual. Days are counted from the first
    /// value. A value from an earlier day counts towards the latest day, and one from a much later
    /// day is ignored, until `Jump` finds that the time has jumped for good.
    pub fn observe(&mut self, second: u64, value: i64) -> Option<Unusual> {
        let behind = second.saturating_add(DAY) < self.today;
        let ahead = !self.days.is_empty() && Jump::is_far_ahead(self.today, second);
        if self.jump.has_lasted(behind || ahead, second) {
            self.today = self.today.min(second);
        } else if ahead {
            return None;
        }
        let mut passed = second.saturating_sub(self.today) / DAY;
        self.today += passed * DAY;
        if self.days.is_empty() {
            (self.today, passed) = (second, 1);
        }
        for _ in 0..passed.min(DAYS_KEPT + 1) {
            if self.days.len() as u64 > DAYS_KEPT {
                self.days.remove(0);
            }
            self.days.reserve_exact(1);
            self.days.push(EMPTY);
        }
        if let Some([low, high]) = self.days.last_mut() {
            (*low, *high) = (pack(value).min(*low), pack(value).max(*high));
        }
        let unusual = self.judge(value);
        self.unquiet =
            if unusual.is_some() { QUIET_VALUES } else { self.unquiet.saturating_sub(1) };
        unusual
    }

    /// Returns the usual range as low and high, or `None` until two days before today have values.
    pub fn usual(&self) -> Option<[i64; 2]> {
        self.ends().map(|ends| ends.usual)
    }

    fn ends(&self) -> Option<PastRange> {
        // Each array holds the most extreme value and the runner-up.
        let mut lows = [i32::MAX; 2];
        let mut highs = [i32::MIN; 2];
        let mut days = 0;
        for [low, high] in self.days.split_last()?.1.iter().copied().filter(|day| *day != EMPTY) {
            lows = [lows[0].min(low), lows[1].min(lows[0].max(low))];
            highs = [highs[0].max(high), highs[1].max(highs[0].min(high))];
            days += 1;
        }
        let end = usize::from(days >= DAYS_TO_TRIM);
        let ends = |place: usize| [lows[place], highs[place]].map(unpack);
        let counted = u32::try_from(days).ok()?;
        (days >= DAYS_NEEDED).then(|| PastRange {
            usual: ends(end),
            record: ends(0),
            days: counted,
        })
    }

    fn judge(&self, value: i64) -> Option<Unusual> {
        let PastRange { usual, record, days } = self.ends()?;
        let [bottom, top] = usual.map(i128::from);
        // `width` is scaled by 100, and `margin` by 10,000.
        let width = ((top - bottom) * 100).max(top.abs().max(bottom.abs()) * WIDTH_PERCENT);
        let margin = width * MARGIN_PERCENT;
        let (side, record) = if (i128::from(value) - top) * 10_000 > margin {
            (Side::High, value > record[1])
        } else if (bottom - i128::from(value)) * 10_000 > margin {
            (Side::Low, value < record[0])
        } else {
            return None;
        };
        Some(Unusual { side, value, usual, days, record, begins: self.unquiet == 0 })
    }
}

/// Compresses `value` into a sign, an exponent and a mantissa. The encoding preserves order.
fn pack(value: i64) -> i32 {
    let size = value.unsigned_abs();
    let shift = size.max(1).ilog2().saturating_sub(MANTISSA_BITS);
    let packed =
        i32::try_from((u64::from(shift) << MANTISSA_BITS) + (size >> shift)).unwrap_or(i32::MAX);
    if value < 0 { -packed } else { packed }
}

fn unpack(packed: i32) -> i64 {
    let size = u128::from(packed.unsigned_abs());
    let shift = (size >> MANTISSA_BITS).saturating_sub(1);
    let size = i64::try_from((size - (shift << MANTISSA_BITS)) << shift).unwrap_or(i64::MAX);
    if packed < 0 { -size } else { size }
}
