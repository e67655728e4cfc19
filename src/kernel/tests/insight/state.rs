//! Tests of windows, the logarithmic scale, and the size and serialisation of the comparison's
//! state.
//!
//! The plane comparison measures in fixed periods, called *windows*. A *level* is the logarithm of
//! a latency, and a *load class* is a range of request rates.

use biplane_kernel::insight::testing::{DOUBLING, from_level, level};

use super::*;

#[test]
fn take_returns_median_and_counts_and_resets_the_window() {
    let mut window = Window::default();
    [900, 100, 4_000, 300].into_iter().for_each(|micros| window.answer(micros));
    window.fail();
    assert_eq!(window.take(), Reading { median_us: Some(300), answers: 4, failures: 1 });
    assert_eq!(window.take(), Reading::default());
    assert_eq!(size_of::<Window>(), 72);
}

#[test]
fn full_window_samples_evenly_over_time_and_observers() {
    let mut rising = Window::default();
    let mut alternating = Window::default();
    for answer in 0..10_000 {
        rising.answer(answer);
        alternating.answer(if answer % 4 == 0 { 1_000 } else { 2_000 });
    }
    assert!((3_000..7_000).contains(&rising.reading().median_us.unwrap()), "{rising:?}");
    assert_eq!(alternating.reading().median_us, Some(2_000));
}

#[test]
fn windows_and_levels_are_accurate_to_a_thousandth() {
    let mut dice = Xorshift::new(1);
    for _ in 0..5_000 {
        let micros = dice.wild().max(1);
        let mut window = Window::default();
        window.answer(micros);
        let kept = micros.min(u32::MAX.into());
        assert!(window.take().median_us.unwrap().abs_diff(kept) <= kept / 1_000, "{micros}");
        assert!(from_level(level(micros)).abs_diff(micros) <= micros / 1_000, "{micros}");
    }
    assert_eq!(level(1_024), 10 * DOUBLING);
}

#[test]
fn comparison_is_symmetric_in_the_planes_and_its_state_round_trips() {
    let mut named = 0;
    for seed in 1..=40 {
        let mut dice = Xorshift::new(seed);
        let mut one = Comparison::new(3, 4);
        let mut mirror = Comparison::new(3, 4);
        let mut readings = [[Reading::latency(5_000); 2]; 4];
        let mut rate = None;
        for _ in 0..200 {
            let changed = &mut readings[dice.below(4) as usize][dice.below(2) as usize];
            match dice.below(20) {
                0 => changed.median_us = Some(dice.wild()).filter(|micros| *micros != 1),
                1 => changed.answers = dice.wild(),
                2 => changed.failures = dice.wild(),
                3 => rate = Some(dice.wild()).filter(|rate| *rate != 1),
                _ => {}
            }
            let plane = one.observe(&readings, rate, &Calls::default()).worse_plane();
            let mirrored = mirror.observe(&readings.map(|[a, b]| [b, a]), rate, &Calls::default());
            assert_eq!(plane.map(|plane| 1 - plane), mirrored.worse_plane(), "{seed}");
            named += u32::from(plane.is_some());
        }
        assert_eq!(
            postcard::from_bytes::<Comparison>(&postcard::to_vec(&one).unwrap()).unwrap(),
            one
        );
    }
    assert!(named > 100, "{named}");
}

#[test]
fn thousand_services_with_all_load_classes_take_under_750_kb() {
    let mut comparison = Comparison::new(1_000, 2);
    let readings = [[Reading { median_us: Some(5_000), answers: 30, failures: 0 }; 2]; 1_000];
    for doublings in 0..30 {
        comparison.observe(&readings, Some(1 << doublings), &Calls::default());
    }
    let bytes = comparison.bytes() + 2_000 * size_of::<Window>();
    assert!((600_000..750_000).contains(&bytes), "{bytes}");
}
