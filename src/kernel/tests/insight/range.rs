//! Tests of the detection of unusual values: those well outside the range of the last 28 days.

use super::*;

const DAY: u64 = 86_400;

/// Returns a range that has seen, on each day, values from 100 to that day's entry in `highs`.
fn range_with_highs(highs: &[i64]) -> Range {
    let mut range = Range::default();
    for (day, high) in (0..).zip(highs) {
        (0..20).for_each(|hour| {
            _ = range.observe(day * DAY + hour * 3_600, if hour == 1 { *high } else { 100 })
        });
    }
    range
}

#[test]
fn unusual_needs_two_days_and_a_fifteen_percent_margin() {
    let side =
        |value| range_with_highs(&[200; 2]).observe(2 * DAY, value).map(|unusual| unusual.side);
    assert_eq!([216, 215, 85, 84].map(side), [Some(Side::High), None, None, Some(Side::Low)]);
    assert_eq!(range_with_highs(&[200; 2]).observe(2 * DAY - 1, 9_999), None);
}

#[test]
fn days_keep_passing_after_time_was_set_back() {
    let mut range = Range::default();
    range.observe(400 * DAY, 100);
    (0..4).for_each(|day| _ = range.observe(day * DAY, 100));
    assert!(range.usual().is_some());
}

#[test]
fn days_expire_only_if_jump_forward_lasts_an_hour() {
    for (lasts, usual) in [(3_599, Some([100, 200])), (3_600, None)] {
        let mut range = range_with_highs(&[200; 5]);
        range.observe(400 * DAY, 100);
        range.observe(400 * DAY + lasts, 100);
        assert_eq!(range.usual(), usual);
    }
}

#[test]
fn constant_signal_gets_a_minimum_range_of_five_percent() {
    let mut range = Range::default();
    (0..3).for_each(|day| _ = range.observe(day * DAY, -10_000));
    assert_eq!(
        [-10_075, -10_076].map(|value| range.observe(3 * DAY, value).is_some()),
        [false, true]
    );
}

#[test]
fn one_extreme_day_is_trimmed_but_two_count_for_28_days() {
    let found = range_with_highs(&[200, 900, 200, 200]).observe(4 * DAY, 500).unwrap();
    assert_eq!((found.usual, found.days, found.record), ([100, 200], 4, false));
    for (calm_days, unusual) in [(26, false), (27, true)] {
        let highs = [vec![900; 2], vec![200; calm_days]].concat();
        assert_eq!(
            range_with_highs(&highs).observe(highs.len() as u64 * DAY, 500).is_some(),
            unusual
        );
    }
    assert_eq!(range_with_highs(&[200; 5]).observe(40 * DAY, 500), None);
}

#[test]
fn episode_ends_after_twelve_usual_values() {
    for (quiet, begins) in [(11, false), (12, true)] {
        let mut range = range_with_highs(&[200; 3]);
        assert!(
            range.observe(3 * DAY, 500).is_some_and(|unusual| unusual.begins && unusual.record)
        );
        (0..quiet).for_each(|_| _ = range.observe(3 * DAY, 150));
        assert_eq!(range.observe(3 * DAY, 500).unwrap().begins, begins);
    }
}

#[test]
fn unusual_value_always_lies_outside_the_usual_range() {
    let mut unusual = 0;
    for seed in 1..=100 {
        let mut dice = Xorshift::new(seed);
        let mut range = Range::default();
        let mut second = 0_u64;
        for _ in 0..100 {
            second = if dice.below(100) == 0 {
                dice.wild()
            } else {
                second.saturating_add(dice.below(DAY))
            };
            let Some(found) = range.observe(second, dice.wild().cast_signed()) else { continue };
            assert!(found.usual[0] <= found.usual[1] && found.days <= 28);
            assert!(!(found.usual[0]..=found.usual[1]).contains(&found.value));
            unusual += 1;
        }
    }
    assert!(unusual > 100, "{unusual}");
}
