//! Before a planned move stops an exclusive group, gateways make new users wait, and running
//! requests get a moment to finish.

use biplane_model::GroupName;

use super::drive::Driver;
use crate::controller::{CarrierKind, limits};
use crate::ledger::{ARBITER_SINCE, Command};
use crate::switchover::{HoldStage, Switchover};

impl Driver<'_> {
    /// Takes the hold through its stages. Returns whether the source must not be fenced yet.
    pub(super) fn waits_for_users(&mut self, switchover: &Switchover) -> bool {
        let (ledger, Switchover { id, group, from, .. }) = (&self.cx.ledger, switchover);
        let is_serving = ledger.tenure(group).is_some_and(|it| it.active().is_some())
            && ledger.reported(group, from).down == 0;
        if ledger.ruleset() < ARBITER_SINCE || !switchover.graceful() || !is_serving {
            return false;
        }
        let stage = switchover.handover.held_users.map(|it| it.stage);
        if let Some(stage) = stage {
            let holds = ledger.holds_for_moves();
            let is_busy =
                |group| self.drained(group).any(|it| it != holds.get(group).map(|hold| hold.id));
            let is_busy = ledger.held_at(group, stage).into_iter().any(is_busy);
            let due = self.prechecks.hold_began(self.cx, *id, stage) + limits::REQUESTS_FINISH;
            if is_busy && self.cx.now < due {
                self.fencing.wait_until(*id, due);
                return true;
            }
        }
        let has_gateway = |it| {
            ledger.held_at(group, it).into_iter().any(|group| self.drained(group).next().is_some())
        };
        let next = HoldStage::ALL.into_iter().find(|it| Some(*it) > stage && has_gateway(*it));
        if let Some(stage) = next
            && self.prechecks.proposes_hold(*id, stage)
        {
            self.out.propose(Command::HoldUsers { switchover: *id, stage });
        }
        next.is_some()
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
