//! Tests of when the agent of a database runs hooks, reads the server and reports it.

use super::*;
use crate::lease::AGENT_STARTS;

impl Host {
    fn standby() -> Self {
        Self::new("west", DatabaseRole::Standby, FIVE_SECONDS)
    }

    fn follow(&mut self) {
        self.put(AgentInput::Followed([(shop(), self.entry.clone())].into()));
    }

    fn fence_west(&mut self) {
        self.entry.plane = None;
        self.entry.fence = Some(FenceEntry { index: 9, plane: plane("west") });
        self.follow();
    }

    /// Advances time, and counts the matching outputs of that time.
    fn count(&mut self, millis: u64, matching: impl Fn(&AgentOutput) -> bool) -> usize {
        self.outputs.clear();
        self.pass(millis);
        self.outputs.drain(..).filter(matching).count()
    }
}

#[test]
fn reply_to_another_process_does_not_uphold_the_guarantee() {
    for (run, guarantee) in [(holder().run, Some(FIVE_SECONDS)), (Run(8), None)] {
        let mut host = Host::primary(FIVE_SECONDS);
        host.peer_answers = false;
        for _ in 0..12 {
            let holder = Holder { run, ..holder() };
            let request = PeerRequest { holder, group: shop(), epoch: epoch(1), renewal: None };
            let state = DatabaseState { role: DatabaseRole::Standby, ..host.server.clone() };
            let reply = PeerReply { request, promised: false, state, stores: BTreeMap::new() };
            host.put(AgentInput::PeerReplied(Box::new(reply)));
            host.pass(250);
        }
        assert_eq!(host.guarantee(), guarantee);
    }
}

#[test]
fn follow_hook_is_retried_less_often_on_a_fork() {
    for (role, runs) in [(DatabaseRole::Stopped, 8..=10), (DatabaseRole::Forked, 1..=1)] {
        let mut host = Host::standby();
        (host.server.role, host.hooks_fail) = (role, true);
        let count = host.count(9_500, |it| matches!(it, AgentOutput::Run { .. }));
        assert!(runs.contains(&count), "{role:?}: {count}");
    }
}

#[test]
fn unchanged_lease_table_runs_no_hook_on_the_standby() {
    let mut host = Host::standby();
    host.ran.clear();
    host.follow();
    assert_eq!(host.ran, []);
}

#[test]
fn synchronous_commits_that_an_administrator_turned_off_are_turned_on_again() {
    let mut host = Host::primary(MaxLoss::None);
    host.server.synchronous = false;
    host.pass(3_000);
    assert_eq!((host.server.synchronous, host.guarantee()), (true, Some(MaxLoss::None)));
}

#[test]
fn crashed_primary_is_no_longer_reported_as_started() {
    let started = |it: &AgentOutput| matches!(it, AgentOutput::Started(_));
    let mut host = Host::primary(FIVE_SECONDS);
    assert!(host.count(1_000, started) > 0, "the report has no reply yet");
    host.server.role = DatabaseRole::Stopped;
    host.pass(500);
    assert_eq!(host.count(1_000, started), 0);
}

#[test]
fn retried_fence_hook_keeps_its_first_reason() {
    for (restarts, why) in [(true, AGENT_STARTS), (false, "it runs without a lease")] {
        let mut host = Host::standby();
        (host.server.role, host.hooks_fail) = (DatabaseRole::Primary, true);
        if restarts {
            host.restart(None);
        }
        let fences = |it: &_| matches!(it, AgentOutput::Run { reason, .. } if *reason == why);
        assert!(host.count(2_000, fences) > 1, "{why}");
    }
}

#[test]
fn primary_that_hangs_in_maintenance_leaves_its_agent_ready() {
    let mut host = Host::primary(MaxLoss::None);
    maintain(&mut host, Some("east"));
    host.server.role = DatabaseRole::Unresponsive;
    host.pass(1_000);
    assert_eq!(host.agent.readiness(&shop(), host.now), Some(Ok(())));
}

#[test]
fn standby_is_read_more_often_during_a_fence() {
    let reads = |it: &AgentOutput| matches!(it, AgentOutput::ReadState { .. });
    let mut host = Host::standby();
    let usual = host.count(2_000, reads);
    host.fence_west();
    assert!(host.count(2_000, reads) > 2 * usual);
}

#[test]
fn each_registration_is_followed_by_a_renewal_at_once() {
    let mut host = Host::primary(FIVE_SECONDS);
    for _ in 0..2 {
        host.outputs.clear();
        host.put(AgentInput::Registered { asked: [shop()].into(), refused: [].into() });
        assert!(host.outputs.iter().any(|it| matches!(it, AgentOutput::Renew(_))));
    }
}

#[test]
fn standby_that_missed_the_end_of_a_fence_promises_for_the_next_epoch() {
    let mut host = Host::standby();
    host.fence_west();
    assert!(host.promises_for(Renewal { epoch: epoch(2), ..host.renewal_of_west() }));
}

/// The log would refuse the whole report.
#[test]
fn unregistered_agent_reports_its_primary_without_a_guarantee() {
    let mut host = Host::primary(FIVE_SECONDS);
    host.controllers_grant = false;
    host.restart(host.agent.lease_record(&shop()));
    host.pass(500);
    assert!(host.writes());
    assert_eq!(host.logged.unwrap().replication, None);
}

#[test]
fn primary_that_hangs_on_its_disk_is_stopped_and_keeps_its_guarantee() {
    for is_disk_stuck in [false, true] {
        let mut host = Host::primary(FIVE_SECONDS);
        (host.replicates, host.local.is_disk_stuck) = (false, is_disk_stuck);
        host.pass(9_000);
        assert_eq!(
            (host.guarantee().is_some(), host.ran == [HookKind::Fence]),
            (is_disk_stuck, is_disk_stuck)
        );
    }
}
