//! Tests of the comparison of failure rates.
//!
//! The plane comparison measures in fixed periods, called *windows*. It *blames* the plane that is
//! worse, and calls a problem of both planes *shared*.

use super::*;

/// Returns the number of windows until plane 1 is blamed, when `per_mille` of the requests to `pay`
/// fail there.
fn windows_to_find(seed: u64, per_mille: u64) -> usize {
    let mut shop = Shop::learned(seed);
    shop.failing[1][2] = per_mille;
    let results = shop.run(60, [HEALTHY; 2]);
    let at = results.iter().position(|result| result.finding().is_some()).unwrap();
    let finding = results[at].finding().unwrap();
    assert_eq!(
        (results[at].worse_plane(), finding.service, finding.signal),
        (Some(1), 2, Signal::Failures)
    );
    assert!(finding.values[0] == 0 && finding.values[1] > per_mille * 500, "{finding:?}");
    at + 1
}

#[test]
fn higher_failure_rates_are_detected_sooner() {
    for (per_mille, windows) in [(1_000, 3..=3), (200, 4..=7), (50, 16..=26)] {
        let mut found: Vec<usize> = (1..=11).map(|seed| windows_to_find(seed, per_mille)).collect();
        found.sort_unstable();
        assert!(windows.contains(&found[5]), "{per_mille}: {found:?}");
    }
}

#[test]
fn one_bad_window_is_ignored_and_findings_clear_on_recovery() {
    let mut shop = Shop::learned(1);
    for (windows, named) in [(1, None), (5, Some(0))] {
        shop.failing[0] = [1_000; 3];
        assert_eq!(shop.run(windows, [HEALTHY; 2]).last().unwrap().worse_plane(), named);
        shop.failing[0] = [0; 3];
        assert!(shop.run(10, [HEALTHY; 2]).iter().all(|result| *result == Assessment::Normal));
    }
}

#[test]
fn failures_on_both_planes_are_shared() {
    for seed in 1..=20 {
        let mut shop = Shop::learned(seed);
        shop.failing = [[0, 50 * seed, 0]; 2];
        let results = shop.run(60, [HEALTHY; 2]);
        assert!(blames_no_plane(&results) && is_shared(&results), "{seed}: {results:?}");
    }
}

#[test]
fn recovery_from_a_learned_failure_rate_blames_no_plane() {
    let mut shop = Shop::new(1);
    shop.failing = [[100; 3], [400; 3]];
    shop.run(60, [HEALTHY; 2]);
    shop.failing[1] = [0; 3];
    assert!(blames_no_plane(&shop.run(300, [HEALTHY; 2])));
}

#[test]
fn slow_plane_is_not_blamed_while_the_other_fails() {
    let mut shop = Shop::learned(1);
    shop.failing[1][2] = 1_000;
    assert!(is_shared(&shop.run(5, [[10, 60, 30], HEALTHY])));
}

#[test]
fn failure_rates_from_a_query_are_compared_without_latency() {
    let mut comparison = Comparison::new(1, 10);
    for ppm in [1_000; 20].into_iter().chain([20_000; 3]) {
        let readings = [1_000, ppm].map(|ppm| Reading::default().with_failure_share(ppm));
        assert_eq!(comparison.assessment().worse_plane(), None);
        comparison.observe(&[readings], None, &Calls::default());
    }
    let finding = comparison.assessment().finding().unwrap();
    assert_eq!((finding.values, finding.usual), ([1_000, 20_000], [1_000, 1_000]));
}
