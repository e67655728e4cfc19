//! The observer stage, which runs after each input: sends this controller's failed probes,
//! heartbeat, health reports and health votes to the others.

use biplane_model::reasons;

use super::member::echo;
use super::observer::turn::Suspects;
use super::peer::PeerMessage;
use super::sink::LeaderAt;
use super::{Controller, limits};

impl Controller {
    pub(super) fn observe(&mut self) {
        let suspects = self.soft.local.probe(&self.cx, &mut self.out);
        self.report_suspects(suspects);
        self.send_heartbeat_if_due();
        if self.soft.upkeep.is_old_controller_running(&self.cx) {
            self.soft.waits.on_old_controller(&self.cx);
        }
        let leader_at = self.leader_at();
        if self.cx.ledger.config().is_some() {
            let apart =
                self.participation.stands_apart() || !self.cx.ledger.votes_on_health(self.cx.me);
            let commands = self.soft.local.pending_commands(&self.cx, apart);
            if !commands.is_empty() {
                self.out.submit(leader_at, commands);
            }
        }
        self.logins.report_to_leader(&self.cx, &mut self.out, leader_at);
    }

    pub(super) fn report_suspects(&mut self, suspects: Suspects) {
        if suspects.is_empty() || self.leader.leads() {
            for (service, plane) in &suspects {
                self.leader.suspect(&self.cx, service, *plane, reasons::suspected_by_leader());
            }
            return;
        }
        let LeaderAt::Member(leader) = self.leader_at() else { return };
        let plane = |plane: usize| u8::try_from(plane).unwrap_or(u8::MAX);
        let services = suspects.into_iter().map(|(service, p)| (service, plane(p))).collect();
        let frame = PeerMessage::Suspect(services).encode();
        self.out.send(leader, frame);
    }

    pub(super) fn heartbeat(&self) -> PeerMessage {
        PeerMessage::Heartbeat {
            incarnation: self.cx.incarnation,
            applied: self.cx.ledger.index(),
            ruleset: self.soft.agreement.ruleset(),
            apart: self.participation.stands_apart(),
        }
    }

    fn send_heartbeat_if_due(&mut self) {
        if self.cx.now >= self.heartbeat_due {
            self.heartbeat_due = self.cx.now + limits::HEARTBEAT;
            let heartbeat = self.heartbeat();
            self.out.broadcast(&self.cx, &heartbeat);
            if !self.cx.speeds.own().total().is_zero() {
                self.out.broadcast(&self.cx, &PeerMessage::Slowness(self.cx.speeds.own()));
            }
            self.offer_to_lead();
            echo::measure(&mut self.cx, &mut self.out, &self.soft.peers);
            let own = self.soft.agreement.ruleset();
            self.soft.raising.watch(&self.cx, &mut self.out, &self.soft.peers, own);
            if self.soft.cards.is_due(&self.cx) {
                self.soft.holders.report_to_controllers(&self.cx, &mut self.out);
                self.soft.unmade.report_to_controllers(&self.cx, &mut self.out, &self.soft.local);
                self.soft.credentials.report_to_controllers(&self.cx, &mut self.out);
                self.soft.upkeep.report_to_controllers(&self.cx, &mut self.out);
                self.soft.cards.report_to_controllers(&self.cx, &mut self.out);
            }
        }
    }
}
