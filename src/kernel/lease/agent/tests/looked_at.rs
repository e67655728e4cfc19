//! What acts is looked at, and a watchdog is set while renewals are granted.

use super::*;
use crate::lease::Renewal;

fn checks(stops: bool) -> impl FnOnce(Agent) -> Agent {
    move |agent| agent.with_checks([(shop(), CheckRule { every: ms(1_000), stops })].into())
}

#[test]
fn what_acts_is_looked_at_every_so_often_and_what_fails_is_told_and_acts_on() {
    let mut bench = Bench::acting_with(checks(false));
    assert_eq!((bench.agent.is_well(&shop()), bench.running), (None, None), "it has just begun");
    bench.pass(1_000);
    bench.hook(HookKind::Check, true);
    assert_eq!(bench.agent.is_well(&shop()), Some(true));
    bench.pass(900);
    assert_eq!(bench.running, None);
    bench.pass(100);
    let (hook, at, by) = bench.running.expect("it is looked at");
    assert_eq!((hook, at, by), (HookKind::Check, Some(epoch(1)), bench.now + ms(1_000)));
    assert_eq!(bench.unwell(), None);
    bench.hook(HookKind::Check, false);
    assert!(bench.acts() && bench.agent.is_well(&shop()) == Some(false));
    // The controllers hear it, and that it acts on.
    assert_eq!(bench.unwell(), Some(false));
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 1));
    bench.pass(1_000);
    bench.hook(HookKind::Check, true);
    assert_eq!((bench.agent.is_well(&shop()), bench.unwell()), (Some(true), None));
    // One that takes longer has failed.
    bench.pass(1_999);
    assert_eq!(bench.kills, 0);
    bench.pass(1);
    assert!(bench.kills == 1 && bench.acts() && bench.agent.is_well(&shop()) == Some(false));
}

#[test]
fn where_the_file_says_so_what_fails_is_stopped_and_acts_again_at_a_newer_epoch_only() {
    let mut bench = Bench::acting_with(checks(true));
    bench.pass(1_000);
    bench.hook(HookKind::Check, true);
    assert!(bench.acts());
    bench.pass(1_000);
    bench.hook(HookKind::Check, false);
    assert!(!bench.acts(), "at once");
    assert_eq!(bench.unwell(), Some(false));
    bench.hook(HookKind::Deactivate, true);
    bench.pass(20_000);
    assert!(bench.running.is_none() && !bench.acts() && bench.agent.is_well(&shop()).is_none());
    assert_eq!(bench.unwell(), Some(true));
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 0));
    // What it said before comes late, and once more.
    assert_eq!(bench.tenure.started(&seat(), epoch(1)), Ok(()));
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 0));
    // It is there, and answers a fence.
    let fence = bench.fence();
    bench.follow();
    assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()));
    assert_eq!(bench.tenure.activate(plane("east"), epoch(2)), Ok(()));
    bench.follow();
    bench.pass(600);
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts() && bench.unwell().is_none());
}

#[test]
fn who_is_given_another_seat_says_anew_that_its_service_is_not_well() {
    let mut bench = Bench::acting_with(checks(true));
    bench.pass(1_000);
    bench.reached = false;
    bench.hook(HookKind::Check, false);
    bench.hook(HookKind::Deactivate, true);
    bench.pass(1_000);
    assert_eq!(bench.unwell(), None);
    bench.reached = true;
    bench.pass(600);
    assert_eq!(bench.unwell(), Some(true), "it was said again until it was heard");
    assert_eq!(bench.tenure.resign(&holder()), Ok(()));
    bench.put(AgentInput::UnwellTold { told: BTreeMap::new(), unseated: BTreeSet::new() });
    let refused = Refusal::NotRegistered {};
    let renewal = Renewal {
        holder: holder(),
        seq: 1,
        group: shop(),
        plane: plane("east"),
        epoch: epoch(1),
        lease: ms(5_000),
        keep: false,
    };
    bench.put(AgentInput::Renewed(vec![Answer::Refused(renewal, refused)]));
    assert_eq!((bench.tenure.seats().len(), bench.unwell()), (1, Some(true)));
}

#[test]
fn a_fence_does_not_wait_for_a_check() {
    let mut bench = Bench::acting_with(checks(true));
    bench.pass(1_000);
    assert!(matches!(bench.running, Some((HookKind::Check, ..))));
    bench.fence();
    bench.follow();
    assert_eq!(bench.kills, 1);
    assert_eq!(bench.agent.is_well(&shop()), None, "one that was killed says nothing");
    bench.hook(HookKind::Deactivate, true);
    assert_eq!(bench.tenure.accounted(), Ok(()));
}

/// Of a lease of 5 s, which is stopped within 1 s.
fn watchdog(timeout: u64) -> impl FnOnce(Agent) -> Agent {
    move |agent| agent.with_watchdog(ms(timeout))
}

#[test]
fn a_watchdog_is_set_before_anything_is_started_and_then_by_granted_renewals_alone() {
    let mut bench = Bench::with(watchdog(4_500));
    bench.hook(HookKind::Fence, true);
    assert_eq!(bench.pets, []);
    bench.follow();
    assert!(matches!(bench.running, Some((HookKind::Activate, ..))));
    assert_eq!(bench.pets, [bench.now]);
    bench.hook(HookKind::Activate, true);
    bench.pass(5_000);
    assert_eq!(bench.pets.len(), 11, "with every renewal");
    // Who hears nothing sets it no more: the host is reset before the lease ends, or what runs has stopped before.
    let sent = bench.pets[10];
    bench.reached = false;
    bench.pass(4_100);
    assert_eq!(bench.pets.last(), Some(&sent));
    assert!(!bench.acts() && bench.now < sent + ms(4_500), "there is time to stop before");
    assert_eq!(bench.disarmed, 0);
    bench.hook(HookKind::Fence, false);
    assert_eq!(bench.disarmed, 0, "it may run");
    bench.pass(600);
    bench.hook(HookKind::Fence, true);
    assert_eq!(bench.disarmed, 1);
    // The next start sets it anew.
    bench.reached = true;
    bench.follow();
    bench.pass(1_100);
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts() && bench.pets.len() > 11);
    bench.put(AgentInput::Leave);
    bench.hook(HookKind::Deactivate, true);
    assert_eq!(bench.disarmed, 2);
}

#[test]
fn nothing_is_started_that_the_watchdog_would_outlast() {
    let mut bench = Bench::with(watchdog(4_600));
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.hook(HookKind::Activate, false);
    bench.hook(HookKind::Fence, true);
    bench.reached = false;
    // The lease that it has ends in 4,400 ms, before the host were reset: it is started by the next one.
    bench.pass(600);
    assert_eq!(bench.running, None);
    bench.reached = true;
    bench.pass(1_000);
    assert!(matches!(bench.running, Some((HookKind::Activate, ..))));
    assert!(bench.pets.last().is_some_and(|at| *at + ms(1_000) > bench.now));
}

#[test]
fn a_watchdog_watches_only_what_it_leaves_the_time_to_stop_and_does_not_outlast() {
    for (timeout, fits) in [(4_000, false), (4_001, true), (4_999, true), (5_000, false)] {
        let bench = Bench::acting_with(watchdog(timeout));
        assert_eq!(bench.agent.is_watched(&shop()), Some(fits), "{timeout}");
        assert_eq!(!bench.pets.is_empty(), fits, "{timeout}");
    }
    assert_eq!(Bench::acting().agent.is_watched(&shop()), None);
}

#[test]
fn an_agent_is_ready_where_its_service_is_well_or_would_be_started() {
    let ready = |bench: &Bench| bench.agent.readiness(&shop(), bench.now).expect("it is held");
    let mut bench = Bench::with(checks(true));
    assert_eq!(ready(&bench), Err("no controller has sent it this group"));
    bench.follow();
    assert_eq!(ready(&bench), Err("the previous instance has not stopped yet"));
    bench.hook(HookKind::Fence, true);
    assert_eq!(ready(&bench), Ok(()), "it starts");
    bench.hook(HookKind::Activate, false);
    assert_eq!(ready(&bench), Err("its hook `activate` fails"));
    bench.hook(HookKind::Fence, true);
    bench.pass(600);
    bench.hook(HookKind::Activate, true);
    assert_eq!(ready(&bench), Ok(()));
    bench.pass(1_000);
    bench.hook(HookKind::Check, false);
    assert_eq!(ready(&bench), Err("its check failed, and it was stopped"));
    bench.hook(HookKind::Deactivate, true);
    bench.pass(9_000);
    assert_eq!(ready(&bench), Err("its check failed, and it was stopped"));
    // Another plane acts: here it would be started, as long as somebody answers.
    let fence = bench.fence();
    bench.follow();
    bench.pass(60_000);
    assert_eq!(ready(&bench), Ok(()), "however long the fence stands: it may be opened again");
    assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()));
    assert_eq!(bench.tenure.activate(plane("west"), epoch(2)), Ok(()));
    bench.follow();
    bench.pass(60_000);
    assert_eq!(ready(&bench), Ok(()));
    bench.reached = false;
    bench.pass(14_000);
    assert_eq!(ready(&bench), Ok(()));
    bench.pass(6_500);
    assert_eq!(ready(&bench), Err("no controller answers it"));
}

#[test]
fn who_may_act_and_is_granted_nothing_is_not_ready() {
    let mut bench = Bench::acting();
    bench.reached = false;
    bench.pass(4_100);
    assert_eq!(bench.agent.readiness(&shop(), bench.now), Some(Err("it is being stopped")));
    bench.hook(HookKind::Fence, true);
    bench.pass(1_500);
    let ready = bench.agent.readiness(&shop(), bench.now).expect("it is held");
    assert_eq!(ready, Err("its plane is active, but it has no lease"));
}
