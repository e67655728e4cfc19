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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Day {
    number: u64,
    low: i64,
    high: i64,
}

/// The ends of the days before today.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Ends {
    usual: [i64; 2],
    record: [i64; 2],
    days: u32,
}

/// The daily minima and maxima of one signal, in at most 800 bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The second of the first value.
    origin: Option<u64>,
    /// The oldest first, today last.
    days: Vec<Day>,
    ends: Option<Ends>,
    /// Usual values that it still takes to end the episode.
    unquiet: u8,
}

impl Range {
    /// Judges a value and learns it. Days are counted from the first value; a value from an earlier day counts for the latest.
    pub fn observe(&mut self, second: u64, value: i64) -> Option<Unusual> {
        let number = second.saturating_sub(*self.origin.get_or_insert(second)) / DAY;
        match self.days.last_mut() {
            Some(today) if today.number >= number => {
                (today.low, today.high) = (today.low.min(value), today.high.max(value));
            }
            _ => {
                self.days.retain(|day| number.saturating_sub(day.number) <= DAYS_KEPT);
                self.ends = Ends::of(&self.days);
                self.days.reserve_exact(1);
                self.days.push(Day { number, low: value, high: value });
            }
        }
        let unusual = self.judge(value);
        self.unquiet =
            if unusual.is_some() { QUIET_VALUES } else { self.unquiet.saturating_sub(1) };
        unusual
    }

    /// The usual range, low and high. `None` until two days before today have values.
    pub fn usual(&self) -> Option<[i64; 2]> {
        self.ends.map(|ends| ends.usual)
    }

    fn judge(&self, value: i64) -> Option<Unusual> {
        let Ends { usual, record, days } = self.ends?;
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

impl Ends {
    fn of(days: &[Day]) -> Option<Self> {
        if days.len() < DAYS_NEEDED {
            return None;
        }
        let mut lows: Vec<i64> = days.iter().map(|day| day.low).collect();
        let mut highs: Vec<i64> = days.iter().map(|day| day.high).collect();
        lows.sort_unstable();
        highs.sort_unstable_by(|a, b| b.cmp(a));
        let end = usize::from(days.len() >= DAYS_TO_TRIM);
        let usual = [lows[end], highs[end]];
        Some(Self { usual, record: [lows[0], highs[0]], days: u32::try_from(days.len()).ok()? })
    }
}
