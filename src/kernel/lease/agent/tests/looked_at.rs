//! Tests of the agent's `check` hook, watchdog and readiness.

use super::*;
use crate::lease::Renewal;

fn checks(stops: bool) -> impl FnOnce(Agent) -> Agent {
    move |agent| {
        agent.with_checks(
            [(shop(), CheckRule { every: ms(1_000), limit: ms(1_000), stops, fall: 1 })].into(),
        )
    }
}

#[test]
fn failed_periodic_check_is_reported_while_the_service_keeps_running() {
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
    // The controllers learn that the service is unhealthy and still running.
    assert_eq!(bench.unwell(), Some(false));
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 1));
    bench.pass(1_000);
    bench.hook(HookKind::Check, true);
    assert_eq!((bench.agent.is_well(&shop()), bench.unwell()), (Some(true), None));
    // A check that exceeds its interval is killed and counts as failed.
    bench.pass(1_999);
    assert_eq!(bench.kills, 0);
    bench.pass(1);
    assert!(bench.kills == 1 && bench.acts() && bench.agent.is_well(&shop()) == Some(false));
}

#[test]
fn failed_check_stops_the_service_until_a_newer_epoch_if_configured() {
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
    // A delayed duplicate of the earlier start report is ignored.
    assert_eq!(bench.tenure.started(&seat(), epoch(1)), Ok(()));
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(1)), (1, 0));
    // The agent is still registered, so it confirms its stop when the plane is fenced.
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
fn check_counts_as_failed_only_after_enough_failures_in_a_row() {
    let rule = CheckRule { every: ms(1_000), limit: ms(1_000), stops: true, fall: 3 };
    let mut bench = Bench::acting_with(|agent| agent.with_checks([(shop(), rule)].into()));
    for passes in [true, false, false, true, false, false] {
        bench.pass(1_000);
        bench.hook(HookKind::Check, passes);
        assert!(bench.acts() && bench.agent.is_well(&shop()) == Some(true));
        assert_eq!(bench.unwell(), None);
    }
    bench.pass(1_000);
    bench.hook(HookKind::Check, false);
    assert!(!bench.acts());
}

#[test]
fn slow_check_counts_once_for_each_interval_that_it_has_taken() {
    let rule = CheckRule { every: ms(1_000), limit: ms(5_000), stops: false, fall: 6 };
    let mut bench = Bench::acting_with(|agent| agent.with_checks([(shop(), rule)].into()));
    bench.pass(1_000);
    for (passes, is_well) in [(true, true), (false, true), (false, false)] {
        bench.pass(3_400);
        bench.hook(HookKind::Check, passes);
        assert_eq!(bench.agent.is_well(&shop()), Some(is_well));
    }
}

#[test]
fn unhealthy_report_is_resent_after_a_new_registration() {
    let mut bench = Bench::acting_with(checks(true));
    bench.pass(1_000);
    bench.controllers_reachable = false;
    bench.hook(HookKind::Check, false);
    bench.hook(HookKind::Deactivate, true);
    bench.pass(1_000);
    assert_eq!(bench.unwell(), None);
    bench.controllers_reachable = true;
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
    bench.put(AgentInput::Renewed(vec![RenewalReply::Refused(renewal, refused)]));
    assert_eq!((bench.tenure.seats().len(), bench.unwell()), (1, Some(true)));
}

#[test]
fn fence_kills_a_running_check() {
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

/// Adds a watchdog with `timeout` in milliseconds. The lease lasts 5 s, with a stop time of 1 s.
fn watchdog(timeout: u64) -> impl FnOnce(Agent) -> Agent {
    move |agent| agent.with_watchdog(ms(timeout))
}

#[test]
fn watchdog_is_armed_before_start_and_petted_only_on_grants() {
    let mut bench = Bench::with(watchdog(4_500));
    bench.hook(HookKind::Fence, true);
    assert_eq!(bench.pets, []);
    bench.follow();
    assert!(matches!(bench.running, Some((HookKind::Activate, ..))));
    assert_eq!(bench.pets, [bench.now]);
    bench.hook(HookKind::Activate, true);
    bench.pass(5_000);
    assert_eq!(bench.pets.len(), 11, "with every renewal");
    // Without grants, the agent stops petting. Either the service stops first, or the host is reset
    // before the lease ends.
    let sent = bench.pets[10];
    bench.controllers_reachable = false;
    bench.pass(4_100);
    assert_eq!(bench.pets.last(), Some(&sent));
    assert!(!bench.acts() && bench.now < sent + ms(4_500), "there is time to stop before");
    assert_eq!(bench.disarmed, 0);
    bench.hook(HookKind::Fence, false);
    assert_eq!(bench.disarmed, 0, "it may run");
    bench.pass(600);
    bench.hook(HookKind::Fence, true);
    assert_eq!(bench.disarmed, 1);
    // The next start arms the watchdog again.
    bench.controllers_reachable = true;
    bench.follow();
    bench.pass(1_100);
    bench.hook(HookKind::Activate, true);
    assert!(bench.acts() && bench.pets.len() > 11);
    bench.put(AgentInput::Leave);
    bench.hook(HookKind::Deactivate, true);
    assert_eq!(bench.disarmed, 2);
}

#[test]
fn service_does_not_start_if_watchdog_timeout_outlasts_the_lease() {
    let mut bench = Bench::with(watchdog(4_600));
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.hook(HookKind::Activate, false);
    bench.hook(HookKind::Fence, true);
    bench.controllers_reachable = false;
    // The current lease ends in 4,400 ms, before the watchdog would reset the host. The start
    // therefore waits for the next grant.
    bench.pass(600);
    assert_eq!(bench.running, None);
    bench.controllers_reachable = true;
    bench.pass(1_000);
    assert!(matches!(bench.running, Some((HookKind::Activate, ..))));
    assert!(bench.pets.last().is_some_and(|at| *at + ms(1_000) > bench.now));
}

#[test]
fn watchdog_is_used_only_if_it_would_fire_between_start_of_stop_and_end_of_lease() {
    for (timeout, fits) in
        [(4_000, false), (4_001, true), (4_999, true), (5_000, false), (6_000, false)]
    {
        let bench = Bench::acting_with(watchdog(timeout));
        assert_eq!(bench.agent.is_watched(&shop()), Some(fits), "{timeout}");
        assert_eq!(!bench.pets.is_empty(), fits, "{timeout}");
    }
    assert_eq!(Bench::acting().agent.is_watched(&shop()), None);
}

#[test]
fn agent_is_ready_if_its_service_is_healthy_or_could_start() {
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
    // On standby, the agent is ready as long as a controller responds.
    let fence = bench.fence();
    bench.follow();
    bench.pass(60_000);
    assert_eq!(ready(&bench), Ok(()), "however long the fence stands: it may be opened again");
    assert_eq!(bench.tenure.fence_done(fence, Proof::Accounted), Ok(()));
    assert_eq!(bench.tenure.activate(plane("west"), epoch(2)), Ok(()));
    bench.follow();
    bench.pass(60_000);
    assert_eq!(ready(&bench), Ok(()));
    bench.controllers_reachable = false;
    bench.pass(14_000);
    assert_eq!(ready(&bench), Ok(()));
    bench.pass(6_500);
    assert_eq!(ready(&bench), Err("no controller answers it"));
}

#[test]
fn active_agent_without_a_grant_is_not_ready() {
    let mut bench = Bench::acting();
    bench.controllers_reachable = false;
    bench.pass(4_100);
    assert_eq!(bench.agent.readiness(&shop(), bench.now), Some(Err("it is being stopped")));
    bench.hook(HookKind::Fence, true);
    bench.pass(1_500);
    let ready = bench.agent.readiness(&shop(), bench.now).expect("it is held");
    assert_eq!(ready, Err("its plane is active, but it has no lease"));
}

#[test]
fn failed_checks_of_an_earlier_run_do_not_count() {
    let rule = CheckRule { every: ms(1_000), limit: ms(1_000), stops: true, fall: 2 };
    let mut bench = Bench::acting_with(|agent| agent.with_checks([(shop(), rule)].into()));
    bench.pass(1_000);
    bench.hook(HookKind::Check, false);
    bench.controllers_reachable = false;
    bench.now = bench.now + ms(5_000);
    bench.put(AgentInput::TimePassed);
    bench.hook(HookKind::Fence, true);
    bench.controllers_reachable = true;
    bench.pass(1_100);
    bench.hook(HookKind::Activate, true);
    bench.pass(1_000);
    bench.hook(HookKind::Check, false);
    assert!(bench.acts());
}

#[test]
fn watchdog_is_not_used_for_a_lease_that_never_ends() {
    let mut bench = Bench::acting_with(watchdog(4_500));
    bench.tenure.set_terms(Terms { keep: true, ..*bench.tenure.terms() });
    bench.follow();
    assert_eq!(bench.agent.is_watched(&shop()), Some(false));
}

#[test]
fn watchdog_is_not_petted_for_a_grant_that_it_would_outlast() {
    for (delay, pets) in [(500, 1), (501, 0)] {
        let mut bench = Bench::acting_with(watchdog(4_500));
        bench.now = bench.now + ms(500);
        bench.agent.handle(bench.now, AgentInput::TimePassed);
        let mut outputs = std::iter::from_fn(|| bench.agent.poll());
        let renewals = outputs.find_map(|output| match output {
            AgentOutput::Renew(renewals) => Some(renewals),
            _ => None,
        });
        let grants = renewals.expect("one is due").into_iter().map(RenewalReply::Granted);
        bench.pets.clear();
        bench.controllers_reachable = false;
        bench.now = bench.now + ms(delay);
        bench.put(AgentInput::Renewed(grants.collect()));
        assert_eq!(bench.pets.len(), pets, "after {delay} ms");
    }
}

#[test]
fn reply_to_an_older_unhealthy_report_does_not_cancel_the_newer_one() {
    let mut bench = Bench::acting_with(checks(true));
    bench.pass(1_000);
    bench.controllers_reachable = false;
    bench.hook(HookKind::Check, false);
    bench.hook(HookKind::Deactivate, true);
    bench.controllers_reachable = true;
    let older = Unwell { plane: plane("east"), epoch: epoch(1), stopped: false };
    bench.put(AgentInput::UnwellTold { told: [(shop(), older)].into(), unseated: [].into() });
    assert_eq!(bench.unwell(), Some(true));
}

#[test]
fn active_agent_whose_renewals_are_refused_is_not_ready() {
    let mut bench = Bench::acting();
    bench.tenure.set_terms(Terms { lease: ms(6_000), ..*bench.tenure.terms() });
    bench.pass(4_100);
    bench.hook(HookKind::Fence, true);
    bench.pass(1_500);
    let ready = bench.agent.readiness(&shop(), bench.now);
    assert_eq!(ready, Some(Err("its plane is active, but it has no lease")));
}

#[test]
fn failed_start_counts_against_readiness_only_in_its_epoch() {
    let mut bench = Bench::new();
    bench.hook(HookKind::Fence, true);
    bench.follow();
    bench.hook(HookKind::Activate, false);
    bench.hook(HookKind::Fence, true);
    bench.follow();
    assert_eq!(bench.agent.readiness(&shop(), bench.now), Some(Err("its hook `activate` fails")));
    let fence = bench.fence();
    assert_eq!(bench.tenure.fence_done(fence, Proof::Waited), Ok(()));
    assert_eq!(bench.tenure.activate(plane("east"), epoch(2)), Ok(()));
    bench.follow();
    assert_eq!(bench.agent.readiness(&shop(), bench.now), Some(Ok(())));
}
