//! Unusual values: those well outside the range of the last 28 days.

use serde::{Deserialize, Serialize};

/// Days whose lowest and highest value are kept.
const DAYS_KEPT: u64 = 28;
/// Days with values that it takes before any value is unusual.
const DAYS_NEEDED: usize = 2;
/// Days with values from which on the most extreme day is left out. Of fewer days, that would leave too narrow a range.
const DAYS_TO_TRIM: usize = 4;
/// Usual values in a row that end an episode.
const QUIET_VALUES: u8 = 12;
/// How far outside the range an unusual value is, in percent of the range's width.
const MARGIN_PERCENT: i128 = 15;
/// The least width of the range, in percent of its larger end.
const WIDTH_PERCENT: i128 = 5;
const DAY: u64 = 86_400;

/// On which side of the range a value lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Side {
    /// Above.
    High,
    /// Below.
    Low,
}

/// A value well outside the usual range, in the unit of the signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unusual {
    /// Above or below.
    pub side: Side,
    /// The value.
    pub value: i64,
    /// The usual range: the second-lowest daily minimum and the second-highest daily maximum; of under four days, the extremes.
    pub usual: [i64; 2],
    /// Days with values behind that range, 2 to 28.
    pub days: u32,
    /// Whether it passes every value of those days. Only then is it "the highest (or lowest) in so many days".
    pub record: bool,
    /// Whether it begins an episode: at least 12 usual values came since the last unusual one.
    pub begins: bool,
}

/// The lowest and the highest value of a day, each as [`pack`] makes it. The lowest of a day without values is the higher one.
type Day = [i32; 2];
const EMPTY: Day = [i32::MAX, i32::MIN];
/// Binary places of a kept value: it is exact up to 67 million, and within one part in 33 million above.
const PLACES: u32 = 25;

/// The ends of the days before today.
struct Ends {
    usual: [i64; 2],
    record: [i64; 2],
    days: u32,
}

/// The daily minima and maxima of one signal, in at most 280 bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The second at which today began.
    today: u64,
    /// The oldest first, today last.
    days: Vec<Day>,
    /// Usual values that it still takes to end the episode.
    unquiet: u8,
}

impl Range {
    /// Judges a value and learns it. Days are counted from the first value; a value from an earlier day counts for the latest.
    pub fn observe(&mut self, second: u64, value: i64) -> Option<Unusual> {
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

    /// The usual range, low and high. `None` until two days before today have values.
    pub fn usual(&self) -> Option<[i64; 2]> {
        self.ends().map(|ends| ends.usual)
    }

    fn ends(&self) -> Option<Ends> {
        // The most extreme value, then the next.
        let (mut lows, mut highs, mut days) = ([i32::MAX; 2], [i32::MIN; 2], 0);
        for [low, high] in self.days.split_last()?.1.iter().copied().filter(|day| *day != EMPTY) {
            lows = [lows[0].min(low), lows[1].min(lows[0].max(low))];
            highs = [highs[0].max(high), highs[1].max(highs[0].min(high))];
            days += 1;
        }
        let end = usize::from(days >= DAYS_TO_TRIM);
        let ends = |place: usize| [lows[place], highs[place]].map(unpack);
        let counted = u32::try_from(days).ok()?;
        (days >= DAYS_NEEDED).then(|| Ends { usual: ends(end), record: ends(0), days: counted })
    }

    fn judge(&self, value: i64) -> Option<Unusual> {
        let Ends { usual, record, days } = self.ends()?;
        let [bottom, top] = usual.map(i128::from);
        // Both in hundredths, the margin in ten-thousandths.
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

/// A sign, an exponent and a mantissa, which sort like the value.
fn pack(value: i64) -> i32 {
    let size = value.unsigned_abs();
    let shift = size.max(1).ilog2().saturating_sub(PLACES);
    let packed = i32::try_from((u64::from(shift) << PLACES) + (size >> shift)).unwrap_or(i32::MAX);
    if value < 0 { -packed } else { packed }
}

fn unpack(packed: i32) -> i64 {
    let size = u128::from(packed.unsigned_abs());
    let shift = (size >> PLACES).saturating_sub(1);
    let size = i64::try_from((size - (shift << PLACES)) << shift).unwrap_or(i64::MAX);
    if packed < 0 { -size } else { size }
}
