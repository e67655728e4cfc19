//! Tests of the decision that the policy makes for given facts.

use std::time::Duration;

use biplane_model::{LedgerTime, PlaneName, RuleName, ServiceName, reasons};

use super::*;
use crate::health::Verdict;
use crate::policy::conditions::{drill_holds, holds_in_outage};
use crate::policy::{ASK_EXPIRES, Budget, OutWhen, PlaneSum, Policy, WhenBothDown};

fn sum(verdict: Verdict) -> PlaneSum {
    let mut sum = PlaneSum::default();
    sum.add(&ServiceName::new("web").expect("a good name"), verdict);
    sum
}

fn policy(mode: Mode) -> Policy {
    Policy {
        mode,
        dwell: Duration::from_secs(60),
        budget: Some(Budget::written(2, Duration::from_secs(3600))),
        flap_limit: None,
        when_both_down: WhenBothDown::Keep,
        degraded_is_out: false,
        ask_expires: ASK_EXPIRES,
        license: None,
        failback: None,
        max_errors: None,
        when_slow: None,
    }
}

fn outage(policy: &Policy) -> Facts<'_> {
    Facts {
        policy,
        out_when: OutWhen::AnyCritical,
        source: sum(Verdict::Down),
        target: sum(Verdict::Up),
        target_name: PlaneName::new("west").expect("a good name"),
        now: LedgerTime(10_000_000),
        changed_at: None,
        left_at_once: true,
        limits_yield: true,
        automatic: &[],
        frozen: None,
        target_asleep: None,
        target_drained: None,
        target_unstable: false,
        target_lacks_data: None,
        awaits_local_failover: false,
        failure_on_both: None,
        follows: None,
        in_flight: false,
        member_sites: 3,
        two_sites_voted: true,
        approved: false,
        licensed: true,
        shared_down: None,
        rules: Vec::new(),
    }
}

fn assert_held(facts: &Facts<'_>, reason: &Hold) {
    match decide(facts) {
        Decision::Hold(reasons) => assert!(reasons.contains(reason), "{reasons:?}"),
        other => panic!("{other:?}, expected to hold for {reason:?}"),
    }
}

#[test]
fn mode_selects_decision_for_outage_with_healthy_target() {
    assert_eq!(decide(&outage(&policy(Mode::Auto))), Decision::Switch);
    assert_eq!(decide(&outage(&policy(Mode::Ask))), Decision::Ask);
    assert_held(&outage(&policy(Mode::Observe)), &Hold::Observed);
}

#[test]
fn group_stays_on_healthy_plane() {
    let policy = policy(Mode::Auto);
    assert_eq!(decide(&Facts { source: sum(Verdict::Up), ..outage(&policy) }), Decision::Stay);
}

#[test]
fn inconclusive_source_health_blocks_failover_with_reason() {
    let policy = policy(Mode::Auto);
    for (verdict, reason) in [
        (Verdict::Partial, Hold::Partial),
        (Verdict::NoData, Hold::NoData),
        (Verdict::Degraded, Hold::Degraded),
    ] {
        assert_held(&Facts { source: sum(verdict), ..outage(&policy) }, &reason);
    }
    let not_enough = Facts { out_when: OutWhen::AtLeast(2), ..outage(&policy) };
    assert_held(&not_enough, &Hold::NotEnoughDown);
}

#[test]
fn each_condition_alone_blocks_failover() {
    let policy = policy(Mode::Auto);
    let base = || outage(&policy);
    assert_held(&Facts { target: sum(Verdict::Down), ..base() }, &Hold::BothDown);
    assert_held(
        &Facts { target: sum(Verdict::NoData), ..base() },
        &Hold::TargetNotGood(reasons::service_not_up(&0_u8, &1_u8, &"web", &"no-data")),
    );
    assert_held(
        &Facts { target_drained: Some(&"works".into()), ..base() },
        &Hold::TargetDrained("works".into()),
    );
    assert_held(
        &Facts { frozen: Some(&"release".into()), ..base() },
        &Hold::Frozen("release".into()),
    );
    assert_held(&Facts { in_flight: true, ..base() }, &Hold::InFlight);
    assert_held(&Facts { member_sites: 2, ..base() }, &Hold::TooFewSites);
    assert_held(&Facts { two_sites_voted: false, ..base() }, &Hold::OneSiteVoted);
    let ldap = ServiceName::new("ldap").expect("a good name");
    assert_held(&Facts { shared_down: Some(&ldap), ..base() }, &Hold::SharedDown(ldap.clone()));
    let rule = RuleName::new("small-west").expect("a good name");
    let hold = Hold::Rule(rule.clone(), "full".into());
    assert_held(&Facts { rules: vec![(&rule, "full".into())], ..base() }, &hold);
}

/// Returns a plane on which one of two critical services is down.
fn half_down() -> PlaneSum {
    let mut half = sum(Verdict::Down);
    half.add(&ServiceName::new("cart").expect("a good name"), Verdict::Up);
    half
}

#[test]
fn cooldown_blocks_until_its_last_millisecond() {
    let policy = policy(Mode::Auto);
    let half = || Facts { source: half_down(), ..outage(&policy) };
    let changed_at = Some(LedgerTime(10_000_000 - 59_999));
    assert_held(&Facts { changed_at, ..half() }, &Hold::Dwell { left_ms: 1 });
    let changed_at = Some(LedgerTime(10_000_000 - 60_000));
    assert_eq!(decide(&Facts { changed_at, ..half() }), Decision::Switch);
}

#[test]
fn total_failure_waives_cooldown_only_once() {
    let policy = Policy { budget: None, ..policy(Mode::Auto) };
    let now = 10_000_000;
    let moved = [LedgerTime(now - 50_000), LedgerTime(now - 10_000)];
    let dead = |automatic| Facts {
        changed_at: Some(LedgerTime(now - 9_000)),
        automatic,
        ..outage(&policy)
    };
    assert_eq!(decide(&dead(&moved[1..])), Decision::Switch);
    assert!(dead(&moved[1..]).dwell_waived());
    // The group has already moved there and back, so the fault may follow the traffic.
    assert_held(&dead(&moved), &Hold::Dwell { left_ms: 10_000 });
    // Rulesets below 8 never waive the cooldown.
    assert_held(
        &Facts { left_at_once: false, ..dead(&moved[1..]) },
        &Hold::Dwell { left_ms: 51_000 },
    );
}

#[test]
fn default_budget_only_delays_the_failover_from_a_dead_plane() {
    let (now, hour) = (10_000_000, Duration::from_hours(1));
    let default = Policy { budget: Some(Budget::DEFAULT), ..policy(Mode::Auto) };
    let written = Policy { budget: Some(Budget::written(3, hour)), ..policy(Mode::Auto) };
    let recent = [600_000, 300_000, 200_000, 10_000].map(|ago| LedgerTime(now - ago));
    let after = |automatic, policy| Facts { automatic, ..outage(policy) };
    assert_eq!(decide(&after(&recent[..3], &default)), Decision::Switch);
    assert_held(&after(&recent[1..], &default), &Hold::Budget { used: 3, left_ms: 50_000 });
    assert_held(&after(&recent, &default), &Hold::Budget { used: 4, left_ms: 110_000 });

    let refusal = Hold::Budget { used: 3, left_ms: 3_000_000 };
    assert_held(&after(&recent[..3], &written), &refusal);
    let mut partly_down = after(&recent[..3], &default);
    partly_down.source.add(&ServiceName::new("search").unwrap(), Verdict::Up);
    assert_held(&partly_down, &refusal);
}

#[test]
fn flap_limit_holds_only_while_the_active_plane_partly_works() {
    let policy = policy(Mode::Auto);
    let mut facts = Facts { target_unstable: true, ..outage(&policy) };
    assert_eq!(decide(&facts), Decision::Switch);
    facts.source.add(&ServiceName::new("search").unwrap(), Verdict::Up);
    assert_held(&facts, &Hold::TargetUnstable);
}

#[test]
fn budget_counts_only_its_window() {
    let policy = policy(Mode::Auto);
    let now = 10_000_000;
    let used = [LedgerTime(now - 3_600_000 + 5), LedgerTime(now - 100_000)];
    assert_held(
        &Facts { automatic: &used, ..outage(&policy) },
        &Hold::Budget { used: 2, left_ms: 5 },
    );
    let one_left = [LedgerTime(now - 3_600_000), LedgerTime(now - 100_000)];
    assert_eq!(decide(&Facts { automatic: &one_left, ..outage(&policy) }), Decision::Switch);
}

#[test]
fn only_an_outage_drill_has_the_holds_of_automation_and_lists_them_last() {
    let policy = policy(Mode::Auto);
    let facts = Facts { member_sites: 2, in_flight: true, ..outage(&policy) };
    assert_eq!(drill_holds(&facts, false), [Hold::InFlight]);
    assert_eq!(drill_holds(&facts, true), [Hold::InFlight, Hold::TooFewSites]);
}

#[test]
fn holds_of_an_assumed_outage_leave_out_the_health_of_the_standby_plane() {
    let policy = policy(Mode::Auto);
    let facts = Facts { target: sum(Verdict::Down), in_flight: true, ..outage(&policy) };
    assert_eq!(holds_in_outage(facts), [Hold::InFlight]);
}

#[test]
fn holds_are_shown_with_a_semicolon_between_them() {
    let (first, second) = (Hold::InFlight, Hold::TooFewSites);
    let both = format!("{first}; {second}");
    let text = Decision::Hold(vec![first, second]).to_string();
    assert_eq!(text, both);
}
