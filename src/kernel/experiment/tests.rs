//! Tests of the size of samples, and of their arithmetic. `served::tests` runs whole experiments.

use biplane_model::Moment;

use super::*;

const MAX_ERRORS: u8 = 5;

#[test]
fn sample_shrinks_once_it_is_large_and_ends_with_the_errors() {
    let mut experiment = Experiment::new(Moment::from_micros(0), MAX_ERRORS, 0);
    let mut sampled = [0; 2];
    for ms in 0..20_000 {
        let now = Moment::from_micros(ms * 1_000);
        let plan = experiment.plan(now);
        let outcome = Some(if ms < 5_000 { Outcome::Failed } else { Outcome::Passed });
        let request = Request { plan, here: outcome, control: None, there: outcome };
        experiment.record(now, &request);
        sampled[usize::from(ms >= 10_000)] += u64::from(plan.arm == Some(Arm::There));
    }
    assert!((limits::SAMPLE..500).contains(&sampled[0]) && sampled[1] == 0, "{sampled:?}");
}

#[test]
fn largest_counts_do_not_overflow() {
    let most = Count { requests: u32::MAX, failed: u32::MAX, rejected: u32::MAX };
    assert!(most.fails_significantly_more(Count { failed: 0, ..most }, 20));
    assert!(!Count { requests: 1, ..most }.fails_significantly_more(most, 20));
}
