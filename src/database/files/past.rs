//! Chooses the copies that a host keeps of the past.

use std::collections::BTreeSet;

use super::pool::CopyId;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
pub(super) const DAY: u64 = 24 * HOUR;

/// The state at each full `step` is kept for `span`, both in milliseconds.
struct Tier {
    step: u64,
    span: u64,
}

const TIERS: [Tier; 4] = [
    Tier { step: MINUTE, span: 10 * MINUTE },
    Tier { step: 10 * MINUTE, span: HOUR },
    Tier { step: HOUR, span: DAY },
    Tier { step: DAY, span: 7 * DAY },
];

/// Returns the copies that no tier needs. A copy is the state of the data until the next one begins.
pub(super) fn expired(copies: &BTreeSet<CopyId>, clock: u64) -> Vec<CopyId> {
    // Both hosts' clocks must run ahead before that deletes the past.
    let now = copies.last().map_or(clock, |newest| newest.time.min(clock));
    let is_needed = |copy: &CopyId, next: &CopyId| {
        TIERS.iter().any(|Tier { step, span }| {
            let last_step = next.time - next.time % step;
            copy.time < last_step && last_step + span >= now
        })
    };
    let pairs = copies.iter().zip(copies.iter().skip(1));
    pairs.filter(|(copy, next)| !is_needed(copy, next)).map(|(copy, _)| *copy).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(times: impl Iterator<Item = u64>) -> BTreeSet<CopyId> {
        let mut copies = BTreeSet::new();
        for time in times {
            copies.insert(CopyId { time, history: 1, number: time });
            expired(&copies, time).iter().for_each(|it| _ = copies.remove(it));
        }
        copies
    }

    #[test]
    fn month_of_changes_leaves_each_hour_of_a_day_and_each_day_of_a_week() {
        let (end, every) = (30 * DAY, 7 * MINUTE);
        let copies = after((1..end).step_by(every as usize));
        let has = |time: u64| copies.iter().any(|it| (time - every..time).contains(&it.time));
        assert!((1..24).all(|it| has(end - it * HOUR)) && (1..7).all(|it| has(end - it * DAY)));
        assert!(copies.len() < 48 && copies.first().unwrap().time > end - 8 * DAY, "{copies:?}");
    }

    #[test]
    fn state_that_lasted_a_month_outlives_its_end_by_days_and_a_wrong_clock() {
        let copies = after([5, 30 * DAY + 5, 33 * DAY + 5].into_iter());
        assert_eq!(copies.len(), 3);
        assert_eq!(expired(&copies, 1_000 * DAY), []);
    }
}
