//! Tests that fault schedules are reproducible, cover every kind of fault, and contain no
//! conflicts.

use std::collections::BTreeSet;

use super::schedule::*;

#[test]
fn schedule_is_determined_by_seed() {
    let words = |seed| {
        let plan = Schedule::draw(seed, 45_000);
        plan.troubles.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(words(7), words(7));
    assert_ne!(words(7), words(8));
}

#[test]
fn four_consecutive_seeds_cover_every_fault_kind() {
    for first in [1_u64, 100, 777] {
        let plans = (first..first + 4).map(|seed| Schedule::draw(seed, 45_000));
        let kinds: BTreeSet<Kind> =
            plans.flat_map(|plan| plan.troubles).map(|trouble| trouble.kind).collect();
        let missing: Vec<_> = Kind::ALL.iter().filter(|kind| !kinds.contains(kind)).collect();
        assert!(missing.is_empty(), "from seed {first}: {missing:?}");
    }
}

#[test]
fn faults_do_not_conflict_and_end_within_the_run() {
    for seed in 0..200 {
        let plan = Schedule::draw(seed, 60_000);
        assert!(plan.troubles.len() > 15, "seed {seed}: {}", plan.troubles.len());
        for (at, trouble) in plan.troubles.iter().enumerate() {
            assert!(trouble.end() <= 60_000, "{trouble}");
            let clocks = trouble.kind.name().contains("clock");
            assert!(!clocks || trouble.node == plan.odd, "{trouble}");
            for other in &plan.troubles[..at] {
                assert!(
                    !trouble.conflicts_with(other) || trouble.at > other.end(),
                    "{other}; {trouble}"
                );
            }
        }
    }
}

#[test]
fn lost_site_slows_one_or_both_of_the_other_nodes() {
    let troubles = (1..40).flat_map(|seed| Schedule::draw(seed, 60_000).troubles);
    let losses: Vec<_> = troubles.filter(|it| it.kind.loses_site()).collect();
    assert!(losses.iter().all(|it| !it.slowed_nodes().contains(&it.plane)));
    assert!([1, 2].iter().all(|count| losses.iter().any(|it| it.slowed_nodes().len() == *count)));
}
