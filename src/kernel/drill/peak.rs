//! The highest load of a group in the last weeks.

use biplane_model::WallTime;
use serde::{Deserialize, Serialize};

use super::limits::PEAK_DAYS;

const DAY_MS: u64 = 24 * 3_600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct DayPeak {
    day: u64,
    per_minute: u64,
}

/// The days whose peak no later day has reached, oldest and so highest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peaks(Vec<DayPeak>);

impl DayPeak {
    /// A later day counts too, because the cluster time may have been set back.
    const fn is_recent(self, now: WallTime) -> bool {
        self.day.abs_diff(now.0 / DAY_MS) < PEAK_DAYS
    }
}

impl Peaks {
    /// Returns the most requests in a minute, or 0 if none are known.
    pub fn highest(&self, now: WallTime) -> u64 {
        self.0.iter().find(|it| it.is_recent(now)).map_or(0, |it| it.per_minute)
    }

    /// Returns whether a rate exceeds today's peak by enough to be worth a log entry.
    pub fn is_news(&self, now: WallTime, per_minute: u64) -> bool {
        let today = self.0.last().filter(|it| it.day == now.0 / DAY_MS);
        today.is_none_or(|it| per_minute > it.per_minute.saturating_add(it.per_minute / 20))
    }

    pub fn add(&mut self, now: WallTime, per_minute: u64) {
        let day = now.0 / DAY_MS;
        self.0.retain(|it| it.is_recent(now) && it.per_minute > per_minute);
        if self.0.iter().all(|it| it.day != day) {
            self.0.push(DayPeak { day, per_minute });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peak_of_a_day_counts_for_four_weeks_and_then_the_next_highest_does() {
        let on = |day: u64| WallTime((1_000 + day) * DAY_MS);
        let mut peaks = Peaks::default();
        for (day, rate) in [(0, 900), (0, 100), (1, 300), (2, 500), (3, 200)] {
            peaks.add(on(day), rate);
        }
        assert_eq!([27, 28, 30, 31].map(|day| peaks.highest(on(day))), [900, 500, 200, 0]);
        assert!(
            !peaks.is_news(on(3), 210) && peaks.is_news(on(3), 211) && peaks.is_news(on(4), 60)
        );
    }
}
