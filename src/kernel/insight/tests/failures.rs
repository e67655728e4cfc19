//! The comparison by failures.

use super::*;

/// Windows until plane 1 is named, when `pay` fails there so many times in a thousand.
fn windows_to_find(seed: u64, per_mille: u64) -> usize {
    let mut shop = Shop::learned(seed);
    shop.failing[1][2] = per_mille;
    let results = shop.run(60, [WELL; 2]);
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
fn at_three_probes_a_second_failures_are_found_the_sooner_the_more_there_are() {
    for (per_mille, windows) in [(1_000, 3..=3), (200, 4..=7), (50, 16..=26)] {
        let mut found: Vec<usize> = (1..=11).map(|seed| windows_to_find(seed, per_mille)).collect();
        found.sort_unstable();
        assert!(windows.contains(&found[5]), "{per_mille}: {found:?}");
    }
}

#[test]
fn one_window_of_failures_is_no_finding_and_an_outage_clears_at_once() {
    let mut shop = Shop::learned(1);
    for (windows, named) in [(1, None), (5, Some(0))] {
        shop.failing[0] = [1_000; 3];
        assert_eq!(shop.run(windows, [WELL; 2]).last().unwrap().worse_plane(), named);
        shop.failing[0] = [0; 3];
        assert!(shop.run(10, [WELL; 2]).iter().all(|result| *result == Assessment::Normal));
    }
}

#[test]
fn failures_on_both_planes_are_shared() {
    for seed in 1..=20 {
        let mut shop = Shop::learned(seed);
        shop.failing = [[0, 50 * seed, 0]; 2];
        let results = shop.run(60, [WELL; 2]);
        assert!(names_no_plane(&results) && is_shared(&results), "{seed}: {results:?}");
    }
}

#[test]
fn failures_that_were_learned_and_end_blame_nobody() {
    let mut shop = Shop::new(1);
    shop.failing = [[100; 3], [400; 3]];
    shop.run(60, [WELL; 2]);
    shop.failing[1] = [0; 3];
    assert!(names_no_plane(&shop.run(300, [WELL; 2])));
}

#[test]
fn a_slow_plane_is_not_named_while_the_other_one_fails() {
    let mut shop = Shop::learned(1);
    shop.failing[1][2] = 1_000;
    assert!(is_shared(&shop.run(5, [[10, 60, 30], WELL])));
}

#[test]
fn shares_from_a_query_are_compared_without_latency() {
    let mut comparison = Comparison::new(1, 10);
    for ppm in [1_000; 20].into_iter().chain([20_000; 3]) {
        let readings = [1_000, ppm].map(|ppm| Reading::default().with_failure_share(ppm));
        assert_eq!(comparison.assessment().worse_plane(), None);
        comparison.observe(&[readings], None, &Calls::default());
    }
    let finding = comparison.assessment().finding().unwrap();
    assert_eq!((finding.values, finding.usual), ([1_000, 20_000], [1_000, 1_000]));
}
