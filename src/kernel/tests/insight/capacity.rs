//! Tests of the capacity estimate: whether a plane has ever served the load that is forecast for
//! the next hour from the hourly peaks.

use super::*;

const HOUR: u64 = 3_600;

#[test]
fn capacity_is_enough_once_the_plane_has_served_the_forecast() {
    let mut room = CapacityTracker::default();
    assert_eq!(room.capacity(1, 0), Capacity::Unknown);
    room.observe(10, 600);
    room.observe(20, 100);
    assert_eq!(room.capacity(1, 20), Capacity::NotProven { served: 0, needed: 900 });
    room.served_well(1, 30, 900);
    room.served_well(1, 40, 240);
    assert_eq!(room.served(1), Some(Served { rate: 900, second: 30 }));
    assert_eq!(room.capacity(1, 2 * HOUR - 1), Capacity::Enough { served: 900, needed: 900 });
    assert_eq!(room.capacity(0, 40), Capacity::NotProven { served: 0, needed: 900 });
    assert_eq!(room.capacity(1, 2 * HOUR), Capacity::Unknown);
}

#[test]
fn hours_keep_passing_after_time_was_set_back() {
    let mut room = CapacityTracker::default();
    room.observe(10_000 * HOUR, 9_000);
    (0..4).for_each(|hour| room.observe(hour * HOUR, 100));
    assert_eq!(room.bound(3 * HOUR), Some(150));
}

#[test]
fn peaks_expire_only_if_jump_forward_lasts_an_hour() {
    let mut room = CapacityTracker::default();
    (0..30).for_each(|hour| room.observe(hour * HOUR, 100));
    room.observe(10_000 * HOUR, 100);
    room.observe(30 * HOUR, 100);
    assert_eq!(room.bound(30 * HOUR), Some(100));
    (10_000..=10_001).for_each(|hour| room.observe(hour * HOUR, 100));
    assert_eq!(room.bound(10_001 * HOUR), Some(150));
}

#[test]
fn forecast_of_a_steady_load_equals_that_load() {
    let mut room = CapacityTracker::default();
    (0..30).for_each(|hour| room.observe(hour * HOUR, 777));
    assert_eq!(room.bound(29 * HOUR), Some(777));
}

#[test]
fn forecast_holds_in_about_95_percent_of_hours() {
    let mut dice = Xorshift::new(1);
    let mut room = CapacityTracker::default();
    let mut held = 0;
    for hour in 0..1_100_u64 {
        let rate = (200 + 60 * (hour % 24).abs_diff(12)) * (700 + dice.below(600)) / 1_000;
        held += u32::from(hour >= 100 && room.bound(hour * HOUR).unwrap() >= rate);
        room.observe(hour * HOUR, rate);
    }
    assert!((930..=975).contains(&held), "{held}");
    assert!(postcard::to_vec(&room).unwrap().len() < 672 * 3 + 20);
}

#[test]
fn forecast_is_never_below_the_last_rate() {
    for seed in 1..=50 {
        let mut dice = Xorshift::new(seed);
        let mut room = CapacityTracker::default();
        let mut second = 0_u64;
        for _ in 0..100 {
            second = if dice.below(60) == 0 {
                dice.wild()
            } else {
                second.saturating_add(dice.below(HOUR))
            };
            let rate = dice.wild();
            room.observe(second, rate);
            room.served_well(dice.below(3) as usize, second, rate);
            // There is no forecast in the first hour after a jump forward.
            let least = rate.min(u32::MAX.into());
            assert!(room.bound(second).is_none_or(|bound| bound >= least), "{seed}");
        }
    }
}
