//! Tests of the comparison of latency.
//!
//! The plane comparison measures in fixed periods, called *windows*.

use super::*;

const SLOW_CART: [u64; 3] = [10, 60, 30];

fn times(work: [u64; 3], factor: u64) -> [u64; 3] {
    work.map(|millis| millis * factor)
}

#[test]
fn comparison_learns_first_and_restarts_after_forget() {
    let mut shop = Shop::new(1);
    let results = shop.run(30, [HEALTHY; 2]);
    assert_eq!(results[28], Assessment::Learning { windows: 29, needed: 30 });
    assert_eq!(results[29], Assessment::Normal);
    assert_eq!(shop.run(2, [SLOW_CART, HEALTHY])[1].worse_plane(), Some(0));
    shop.comparison.forget();
    assert_eq!(shop.comparison, Comparison::new(3, 30));
}

#[test]
fn slow_service_is_blamed_after_two_windows_until_it_recovers() {
    for plane in [0, 1] {
        let mut shop = Shop::learned(2);
        let mut work = [HEALTHY; 2];
        work[plane] = SLOW_CART;
        let results = shop.run(5, work);
        assert_eq!(results[0], Assessment::Normal);
        assert!(
            results[1..].iter().all(|result| result.worse_plane() == Some(plane)),
            "{results:?}"
        );
        let finding = results[4].finding().unwrap();
        assert_eq!((finding.service, finding.signal, finding.windows), (1, Signal::Latency, 5));
        assert_eq!(finding.culprits[0].service, 1);
        assert!(finding.values[plane].abs_diff(60_000) < 3_000, "{finding:?}");
        assert!(finding.values[1 - plane].abs_diff(20_000) < 1_000, "{finding:?}");
        assert!(
            finding.usual[plane].abs_diff(20_000) < 500 && finding.usual_difference().abs() < 500
        );
        assert_eq!(shop.run(1, [HEALTHY; 2]), [Assessment::Normal]);
    }
}

#[test]
fn lasting_slowdown_is_reported_over_an_hour_then_becomes_usual() {
    let mut shop = Shop::learned(3);
    let results = shop.run(1_500, [SLOW_CART, HEALTHY]);
    assert!(results[1..500].iter().all(|result| result.worse_plane() == Some(0)));
    assert_eq!(results[1_499], Assessment::Normal);
    assert!(blames_no_plane(&shop.run(100, [HEALTHY; 2])));
}

#[test]
fn finding_survives_a_stall_and_returns_after_a_shared_slowdown() {
    let mut shop = Shop::learned(3);
    shop.run(3, [SLOW_CART, HEALTHY]);
    let stall = [shop.run(1, [SLOW_CART, times(HEALTHY, 4)]), shop.run(10, [SLOW_CART, HEALTHY])];
    assert!(stall.concat().iter().all(|result| result.worse_plane() == Some(0)), "{stall:?}");
    assert!(is_shared(&shop.run(10, [[10, 460, 430], [10, 420, 430]])));
    assert_eq!(shop.run(20, [SLOW_CART, HEALTHY])[19].worse_plane(), Some(0));
}

#[test]
fn slowdowns_on_both_planes_are_shared_even_in_different_services() {
    for work in [[SLOW_CART; 2], [times(HEALTHY, 3); 2], [SLOW_CART, [10, 20, 90]]] {
        let results = Shop::learned(4).run(10, work);
        assert!(blames_no_plane(&results) && is_shared(&results), "{work:?}: {results:?}");
    }
}

#[test]
fn slow_service_is_detected_during_a_shared_slowdown() {
    let mut shop = Shop::learned(5);
    shop.run(5, [times(HEALTHY, 2); 2]);
    assert_eq!(shop.run(3, [times(HEALTHY, 2), times(SLOW_CART, 2)])[2].worse_plane(), Some(1));
}

#[test]
fn speedup_of_one_plane_never_blames_the_other() {
    for pause in [1, 3, 10, 50] {
        let mut shop = Shop::learned(6);
        let mut results = shop.run(pause, [HEALTHY, [5, 10, 15]]);
        results.extend(shop.run(20, [times(HEALTHY, 2), HEALTHY]));
        assert!(blames_no_plane(&results), "{pause}: {results:?}");
    }
    let mut shop = Shop::learned(6);
    assert!(blames_no_plane(
        &[shop.run(20, [HEALTHY, [5, 10, 15]]), shop.run(60, [HEALTHY; 2])].concat()
    ));
}

#[test]
fn recovery_from_slow_baseline_blames_no_plane_but_relapse_does() {
    for after in [HEALTHY, times(HEALTHY, 3)] {
        let mut shop = Shop::new(7);
        shop.run(60, [HEALTHY, times(HEALTHY, 3)]);
        assert!(blames_no_plane(&shop.run(60, [after; 2])));
    }
    let mut shop = Shop::new(7);
    shop.run(60, [HEALTHY, SLOW_CART]);
    shop.run(60, [HEALTHY; 2]);
    assert_eq!(shop.run(3, [HEALTHY, SLOW_CART])[2].worse_plane(), Some(1));
}

#[test]
fn plane_that_remains_the_faster_one_is_not_blamed() {
    let mut shop = Shop::new(8);
    shop.run(60, [HEALTHY, times(HEALTHY, 5)]);
    assert!(blames_no_plane(&shop.run(20, [SLOW_CART, times(HEALTHY, 5)])));
}

#[test]
fn load_is_not_a_fault_but_faults_under_load_are_detected() {
    let mut shop = Shop::new(9);
    for (rate, factor) in [(100, 1), (400, 3), (100, 1), (400, 3)] {
        shop.rate = Some(rate);
        assert!(blames_no_plane(&shop.run(40, [times(HEALTHY, factor), HEALTHY])), "{rate}");
    }
    assert_eq!(shop.run(3, [times(SLOW_CART, 3), HEALTHY])[2].worse_plane(), Some(0));
}

#[test]
fn finding_survives_an_unfamiliar_load_until_the_fault_ends() {
    let mut shop = Shop::new(9);
    shop.rate = Some(100);
    shop.run(40, [HEALTHY; 2]);
    shop.run(3, [SLOW_CART, HEALTHY]);
    for rate in [Some(400), None, Some(100), Some(900)] {
        shop.rate = rate;
        assert!(
            shop.run(20, [SLOW_CART, HEALTHY]).iter().all(|it| it.worse_plane() == Some(0)),
            "{rate:?}"
        );
    }
    assert!(blames_no_plane(&shop.run(20, [HEALTHY; 2])));
}

#[test]
fn missing_readings_raise_no_finding_and_let_one_expire() {
    let mut shop = Shop::learned(10);
    let calls = Calls::default();
    let alone = [[Reading::latency(900_000), Reading::default()]; 3];
    for _ in 0..50 {
        assert_eq!(shop.comparison.observe(&alone, None, &calls), &Assessment::Normal);
    }
    shop.run(3, [SLOW_CART, HEALTHY]);
    let planes: Vec<_> =
        (0..19).map(|_| shop.comparison.observe(&[], None, &calls).worse_plane()).collect();
    assert_eq!((planes[17], planes[18]), (Some(0), None));
}

#[test]
fn single_responses_are_accumulated_over_several_windows() {
    let mut comparison = Comparison::new(1, 5);
    let mut see = |micros: [u64; 2]| {
        let readings = micros.map(|us| Reading { median_us: Some(us), answers: 1, failures: 0 });
        comparison.observe(&[readings], None, &Calls::default()).worse_plane()
    };
    for window in 0..60 {
        assert_eq!(see([if window % 3 == 0 && window > 30 { 90_000 } else { 9_000 }, 9_000]), None);
    }
    assert_eq!((1..=20).find(|_| see([9_000, 90_000]) == Some(1)), Some(12));
}

#[test]
fn gap_below_one_millisecond_is_ignored() {
    for (slow, named) in [(1_100, None), (1_300, Some(0))] {
        let mut comparison = Comparison::new(1, 5);
        for micros in [200; 10].into_iter().chain([slow; 5]) {
            comparison.observe(&[[micros, 200].map(Reading::latency)], None, &Calls::default());
        }
        assert_eq!(comparison.assessment().worse_plane(), named);
    }
}
