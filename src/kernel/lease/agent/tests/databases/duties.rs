//! Tests of an agent in a site with several servers.

use biplane_model::Duty;

use super::*;
use crate::lease::FenceEntry;

/// Returns an agent of the active plane, beside a replica of its site's primary.
fn spare() -> Host {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    (host.local.duty, host.server.role) = (Duty::Spare, DatabaseRole::Primary);
    host.pass(1_000);
    (host.logged, host.ran) = (None, Vec::new());
    host.activate();
    host.pass(20_000);
    host
}

#[test]
fn spare_neither_fences_nor_reports_the_primary_of_another_member() {
    let host = spare();
    assert_eq!((host.ran, host.logged), (Vec::new(), None));
}

#[test]
fn new_leader_is_promoted_only_after_the_last_guarantee_is_withdrawn() {
    let mut host = spare();
    (host.local.duty, host.server.role) = (Duty::Deputy, DatabaseRole::Unresponsive);
    host.pass(5_000);
    assert_eq!(
        host.logged.clone().unwrap().replication,
        None,
        "the other site may yet need the guarantee"
    );

    (host.local.duty, host.log_accepts) = (Duty::Leader, false);
    host.pass(5_000);
    assert_eq!(host.ran, []);
    host.log_accepts = true;
    host.pass(2_000);
    assert_eq!((host.guarantee(), host.ran), (Some(FIVE_SECONDS), vec![HookKind::Activate]));
}

#[test]
fn only_the_leader_promises_and_its_successor_waits_for_that_promise() {
    let mut host = Host::new("west", DatabaseRole::Standby, FIVE_SECONDS);
    for (duty, promises) in [(Duty::Leader, true), (Duty::Deputy, false), (Duty::Spare, false)] {
        host.local.duty = duty;
        host.pass(10_000);
        assert_eq!(host.promises(), promises, "{duty:?}");
    }
    host.local.duty = Duty::Leader;
    host.activate();
    host.pass(10_000);
    assert!(!host.writes());
    host.pass(2_000);
    assert!(host.writes());
}

#[test]
fn agent_stops_when_another_member_takes_the_lead() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.local.duty = Duty::Spare;
    host.pass(20_000);
    assert_eq!(host.ran, [HookKind::Fence]);
}

#[test]
fn spare_stops_a_revoked_site_whose_primary_has_no_agent_before_it_confirms() {
    let mut host = spare();
    let has_confirmed =
        |host: &Host| host.outputs.iter().any(|it| matches!(it, AgentOutput::Return(_)));
    (host.entry.plane, host.entry.fence) =
        (None, Some(FenceEntry { index: 7, plane: plane("east") }));
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    host.pass(1_500);
    assert!(host.writes() && !has_confirmed(&host));
    host.pass(1_500);
    assert!(!host.writes() && has_confirmed(&host));
}
