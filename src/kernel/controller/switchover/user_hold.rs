//! Before a planned move stops an exclusive group, gateways make new users wait, and running
//! requests get a moment to finish. The agents then stop the application's processes.

use std::time::Duration;

use biplane_model::{GroupName, reasons};

use super::drive::Driver;
use crate::controller::{CarrierKind, limits};
use crate::lease::ProcessState;
use crate::ledger::Command;
use crate::switchover::{Event, HeldUsers, HoldStage, Switchover};

impl Driver<'_> {
    /// Takes the hold through its stages. Returns whether the source must not be fenced yet.
    pub(super) fn waits_for_users(&mut self, switchover: &Switchover) -> bool {
        let (ledger, Switchover { id, group, from, .. }) = (&self.cx.ledger, switchover);
        let is_serving = ledger.tenure(group).is_some_and(|it| it.active().is_some())
            && ledger.reported(group, from).down == 0;
        if !switchover.graceful() || !is_serving {
            return false;
        }
        let stage = switchover.handover.held_users.map(|it| it.stage);
        if let Some(held) = switchover.handover.held_users.filter(|it| it.stage == HoldStage::Stop)
        {
            return self.waits_for_stop(switchover, held.index);
        }
        if let Some(HeldUsers { stage, is_long, .. }) = switchover.handover.held_users {
            let holds = ledger.holds_for_moves();
            let is_busy =
                |group| self.drained(group).any(|it| it != holds.get(group).map(|hold| hold.id));
            let is_busy = ledger.held_at(group, stage).into_iter().any(is_busy);
            let within = if is_long {
                limits::REQUESTS_FINISH_BEFORE_RESTART
            } else {
                limits::REQUESTS_FINISH
            };
            let due = self.prechecks.hold_began(self.cx, *id, stage) + within;
            if is_busy && self.cx.now < due {
                self.fencing.wait_until(*id, due);
                return true;
            }
        }
        let has_work = |it| match it {
            HoldStage::Stop => ledger.processes_stopped_by(group).next().is_some(),
            _ => ledger
                .held_at(group, it)
                .into_iter()
                .any(|group| self.drained(group).next().is_some()),
        };
        let next = HoldStage::ALL.into_iter().find(|it| Some(*it) > stage && has_work(*it));
        if let Some(stage) = next
            && self.prechecks.proposes_hold(*id, stage)
        {
            self.out.propose(Command::HoldUsers { switchover: *id, stage });
        }
        next.is_some()
    }

    /// Returns whether an agent has yet to stop its processes for the hold `index`. If one cannot, this cancels the move.
    fn waits_for_stop(&mut self, switchover: &Switchover, index: u64) -> bool {
        let began = self.prechecks.hold_began(self.cx, switchover.id, HoldStage::Stop);
        let mut waits = false;
        for (group, report) in self.cx.ledger.processes_stopped_by(&switchover.group) {
            let within = Duration::from_millis(report.stop_within_ms);
            let due = began + within + limits::RECEIPT_LOST + self.cx.speeds.allowance();
            let why = match (report.answers == Some(index)).then_some(report.state) {
                Some(ProcessState::Stopped) => continue,
                Some(ProcessState::StopFailed) => {
                    reasons::application_not_stopped(group, &report.plane, &report.error)
                }
                _ if due <= self.cx.now => {
                    reasons::application_stop_unconfirmed(group, &report.plane, &within)
                }
                _ => {
                    // Each turn checks again that the target is still up.
                    self.fencing
                        .wait_until(switchover.id, due.min(self.cx.now + limits::ASK_BACKOFF_MIN));
                    waits = true;
                    continue;
                }
            };
            self.steps.advance(self.out, switchover.id, Event::Abandon, why);
            return true;
        }
        waits
    }

    /// Returns, for each live gateway of a group, the last hold for which its requests have finished.
    fn drained(&self, group: &GroupName) -> impl Iterator<Item = Option<u64>> {
        let (gateways, paths) = (self.witnesses.gateways, self.witnesses.paths.reports());
        let live = gateways.last_reports().iter().filter(move |(name, last)| {
            last.report.groups.contains_key(group)
                && self.cx.now.since(last.at) < limits::GATEWAY_SILENCE
                && paths.last_of(name).is_some_and(|it| it.kind == CarrierKind::Gateway)
        });
        live.map(move |(_, last)| last.report.drained.get(group).copied())
    }
}
