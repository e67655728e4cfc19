//! Tests of the ranking of likely culprits: services that got worse by more than the services they
//! call can explain. A *rise* is the amount by which a service is worse than usual.

use super::*;

fn named(rises: &[i64], calls: &Calls) -> Vec<usize> {
    let rises: Vec<_> = rises.iter().copied().map(Some).collect();
    culprits(&rises, calls).iter().map(|culprit| culprit.service).collect()
}

#[test]
fn without_a_call_graph_the_three_largest_rises_are_culprits() {
    assert_eq!(named(&[5, -9, 30, 0, 20, 10], &Calls::default()), [2, 4, 5]);
    assert_eq!(named(&[0, -1], &Calls::default()), [0; 0]);
}

#[test]
fn rise_of_a_callee_is_subtracted_from_its_callers() {
    let mut calls: Calls = [(0, 1), (1, 2), (1, 1), (0, 99)].into_iter().collect();
    let found = culprits(&[Some(45), Some(40), Some(40), None], &calls);
    assert_eq!(
        found,
        [
            Culprit { service: 2, rise: 40, own_rise: 40 },
            Culprit { service: 0, rise: 45, own_rise: 5 }
        ]
    );
    calls.exempt(2);
    assert_eq!(named(&[45, 40, 40], &calls), [0]);
}

#[test]
fn rises_are_weighted_by_call_rate() {
    let mut calls: Calls = [(0, 1)].into_iter().collect();
    assert_eq!(named(&[100, 10], &calls), [0, 1]);
    calls.set_rate(0, 1);
    calls.set_rate(1, 10);
    assert_eq!(named(&[100, 10], &calls), [1]);
}

#[test]
fn rises_on_a_call_cycle_do_not_cancel_out() {
    let calls = [(0, 1), (1, 2), (2, 1)].into_iter().collect();
    assert_eq!(named(&[41, 40, 40], &calls), [1, 2, 0]);
    let ring = (0..20_000).map(|service| (service, (service + 1) % 20_000)).collect();
    assert_eq!(named(&[7; 20_000], &ring), [0, 1, 2]);
}

#[test]
fn in_any_tree_the_one_slow_service_is_the_only_culprit() {
    for seed in 1..=200 {
        let mut dice = Xorshift::new(seed);
        let callers: Vec<usize> =
            (0..20).map(|service| dice.below(service.max(1)) as usize).collect();
        let slow = dice.below(20) as usize;
        let mut rises = [0; 20];
        std::iter::successors(Some(slow), |at| (*at > 0).then(|| callers[*at]))
            .for_each(|at| rises[at] = 50);
        assert_eq!(named(&rises, &callers.iter().copied().zip(0..).collect()), [slow], "{seed}");
    }
}

#[test]
fn any_input_yields_at_most_three_culprits_with_positive_rises() {
    for seed in 1..=500 {
        let mut dice = Xorshift::new(seed);
        let mut calls = Calls::default();
        for _ in 0..dice.below(20) {
            calls.add(dice.below(8) as usize, dice.below(8) as usize);
            calls.set_rate(dice.below(8) as usize, dice.wild());
        }
        let rises: Vec<_> = (0..6).map(|_| Some(dice.wild().cast_signed())).collect();
        let found = culprits(&rises, &calls);
        assert!(
            found.len() <= 3
                && found.iter().all(|c| c.rise > 0 && (0..=c.rise).contains(&c.own_rise))
        );
    }
}
