//! Tests of an agent that runs an application's processes beside its database.

use super::*;
use crate::lease::{ProcessLimits, ProcessOrder, ProcessState};

impl Host {
    fn with_processes() -> Self {
        let mut host = Self::primary(FIVE_SECONDS);
        host.agent.add_processes(&shop(), ProcessLimits { start: ms(45_000), stop: ms(45_000) });
        host.order_processes(None, false);
        assert_eq!(std::mem::take(&mut host.ran), [HookKind::Start]);
        host
    }

    fn order_processes(&mut self, awaited_by: Option<u64>, stop: bool) {
        self.entry.processes = Some(ProcessOrder { awaited_by, stop });
        self.put(AgentInput::Followed([(shop(), self.entry.clone())].into()));
        self.pass(1_000);
    }

    fn process_report(&self) -> &crate::lease::ProcessReport {
        let last = self.outputs.iter().rev().find_map(|it| match it {
            AgentOutput::Processes(reports) => reports.get(&shop()),
            _ => None,
        });
        last.unwrap()
    }

    fn reported_processes(&self) -> (ProcessState, Option<u64>) {
        (self.process_report().state, self.process_report().answers)
    }
}

#[test]
fn planned_stop_leaves_the_primary_running_and_is_taken_back() {
    let mut host = Host::with_processes();
    host.order_processes(Some(7), true);
    assert_eq!(
        (host.reported_processes(), host.writes()),
        ((ProcessState::Stopped, Some(7)), true)
    );
    host.order_processes(Some(7), false);
    assert_eq!(host.reported_processes(), (ProcessState::Running, Some(7)));
    assert_eq!(host.ran, [HookKind::Stop, HookKind::Start]);
}

#[test]
fn failed_stop_is_reported_once_and_a_failed_start_is_repeated() {
    let mut host = Host::with_processes();
    host.hooks_fail = true;
    host.order_processes(Some(7), true);
    assert_eq!(host.reported_processes(), (ProcessState::StopFailed, Some(7)));
    host.order_processes(Some(7), false);
    assert_eq!(host.reported_processes(), (ProcessState::StartFailed, Some(7)));
    host.hooks_fail = false;
    host.pass(3_000);
    assert_eq!(host.reported_processes(), (ProcessState::Running, Some(7)));
}

#[test]
fn paused_processes_stay_stopped_through_a_move_that_is_called_off() {
    let mut host = Host::with_processes();
    host.agent.pause_processes(&shop(), true);
    host.pass(1_000);
    assert_eq!(
        (host.agent.state_of_processes(&shop()), host.writes()),
        (ProcessState::Stopped, true)
    );
    host.order_processes(Some(7), true);
    host.order_processes(Some(7), false);
    assert!(!host.ran.contains(&HookKind::Start));
    host.agent.pause_processes(&shop(), false);
    host.pass(1_000);
    assert_eq!(host.agent.state_of_processes(&shop()), ProcessState::Running);
}

#[test]
fn pause_of_an_earlier_process_ends_with_a_start() {
    let mut host = Host::with_processes();
    host.agent.pause_processes(&shop(), false);
    host.pass(1_000);
    assert_eq!(host.ran, [HookKind::Start]);
}

#[test]
fn users_wait_from_before_a_pause_until_its_start_has_been_tried() {
    for start_fails in [false, true] {
        let mut host = Host::with_processes();
        host.agent.announce_pause(&shop());
        host.pass(1_000);
        assert!(host.process_report().holds_users && host.ran.is_empty());
        host.agent.pause_processes(&shop(), true);
        host.pass(1_000);
        assert!(host.process_report().holds_users && host.ran == [HookKind::Stop]);
        host.hooks_fail = start_fails;
        host.agent.pause_processes(&shop(), false);
        host.pass(1_000);
        assert!(!host.process_report().holds_users);
    }
}

#[test]
fn commits_are_released_while_the_start_waits_for_one() {
    let mut host = Host::primary(MaxLoss::None);
    host.hangs = Some(HookKind::Start);
    host.agent.add_processes(&shop(), ProcessLimits { start: ms(45_000), stop: ms(45_000) });
    host.order_processes(None, false);
    assert!(host.server.synchronous);
    (host.replicates, host.peer_answers) = (false, false);
    host.pass(3_000);
    assert_eq!(
        (host.reported_processes().0, host.server.synchronous),
        (ProcessState::Starting, false)
    );
}
