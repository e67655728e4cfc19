//! This controller's role in consensus: becoming leader, transferring leadership and leaving
//! consensus.

use biplane_model::MemberId;
use biplane_model::mutants::{self, Mutant};

use super::member::raising::first_raise;
use super::member::third_site::is_calm;
use super::peer::PeerMessage;
use super::sink::LeaderAt;
use super::{Controller, Level};
use crate::drill::State;
use crate::ledger::Command;
use crate::switchover::Event;

impl Controller {
    /// Starts or stops the leader's parts after a role change or an applied entry. They start only
    /// once an entry of the current term is applied, and never under a ruleset that only replays.
    pub(super) fn update_leader_role(&mut self) {
        let own_term = self.consensus.term() == self.cx.ledger.term();
        if !self.consensus.is_leader() || self.participation.stands_apart() {
            if self.leader.leads() {
                self.leader.leave_office(&mut self.out, &mut self.soft);
            }
        } else if !self.leader.leads() && own_term {
            match first_raise(&self.cx, &self.soft.peers, self.soft.agreement.ruleset()) {
                Some(ruleset) => {
                    self.soft.agreement.raise_first(&self.cx, &mut self.consensus, ruleset)
                }
                None => self.leader.take_office(&self.cx, &mut self.out, self.consensus.term()),
            }
        }
    }

    pub(super) fn leader_at(&self) -> LeaderAt {
        match self.consensus.leader() {
            _ if self.leader.leads() => LeaderAt::Here,
            Some(leader) if leader != self.cx.me => LeaderAt::Member(leader),
            _ => LeaderAt::Unknown,
        }
    }

    /// Runs the leader's part of a turn, the work that follows each input.
    pub(super) fn leader_turn(&mut self) {
        self.update_leader_role();
        if !self.leader.leads() {
            return;
        }
        let queued = self.out.commands().len();
        self.leader.turn(&self.cx, &mut self.out, &mut self.soft);
        if mutants::active(Mutant::M29ActsUncommitted) {
            for at in queued..self.out.commands().len() {
                if let Command::Advance { switchover, event: Event::Route, .. } =
                    self.out.commands()[at]
                {
                    self.publish_uncommitted(switchover);
                }
            }
        }
        self.leader.flush(&self.cx, &mut self.out, &mut self.soft, &mut self.consensus);
        self.leader.change_controllers(&self.cx, &self.soft, &mut self.consensus);
        self.hand_over_for_drills();
        self.hand_over_when_stalled();
    }

    /// Transfers leadership if commits stall. A leader that loses most responses still receives
    /// enough to stay leader, but commits too slowly for a failover.
    fn hand_over_when_stalled(&mut self) {
        let waits_for_others = self.consensus.commit() <= self.cx.ledger.index();
        if waits_for_others
            && self.leader.is_stalled(&self.cx)
            && self.consensus.transfer_leadership()
        {
            let text = "the other controllers confirm entries too slowly: handing leadership over; check this host's network";
            self.out.event(Level::Warn, "leader", None, text.to_owned());
        }
    }

    /// Transfers leadership if a drill requires it. Retried each turn until another controller
    /// takes over.
    fn hand_over_for_drills(&mut self) {
        let drills = self.cx.ledger.drills();
        let mut live = drills.running();
        let term = self.cx.ledger.term();
        let wanted = live.any(|drill| drill.state == State::Leaving && drill.term == Some(term));
        if wanted && self.consensus.transfer_leadership() {
            self.out.event(
                Level::Info,
                "drill",
                None,
                "handing leadership over for a drill".to_owned(),
            );
        }
    }

    pub(super) fn offer_to_lead(&mut self) {
        let leader = self.consensus.leader().filter(|_| !self.participation.stands_apart());
        if let Some(leader) = self.soft.third_site.offer_due(&self.cx, &self.soft.peers, leader) {
            self.out.send(leader, PeerMessage::OffersToLead.encode());
        }
    }

    /// Takes up the offer of a controller at a site without a plane. It repeats one that comes at a bad time.
    pub(super) fn hand_over_to_third_site(&mut self, controller: MemberId) {
        if self.leader.leads()
            && is_calm(&self.cx.ledger)
            && self.consensus.transfer_leadership_among(|it| it == controller)
        {
            let text =
                format!("handing leadership to controller {controller}, whose site has no plane");
            self.out.event(Level::Info, "leader", None, text);
        }
    }

    /// Transfers leadership if the disk is slow and the others are faster, and stays out of consensus while
    /// it is stuck.
    pub(super) fn watch_disk(&mut self) {
        if self.participation.watch_disk(&self.cx, &mut self.out) {
            self.update_leader_role();
        }
        if !self.participation.stands_apart()
            && self.participation.waits_for_disk(&self.cx)
            && !self.cx.speeds.is_disk_needed()
            && self.consensus.transfer_leadership()
        {
            let slow = self.cx.timing().election_max;
            let text = format!("a write has taken more than {slow:?}: handing leadership over");
            self.out.event(Level::Warn, "disk", None, text);
        }
    }

    /// Leaves consensus until the process restarts.
    pub(super) fn leave_consensus(&mut self, kind: &'static str, why: String) {
        self.participation.leave(&mut self.out, kind, why);
        self.update_leader_role();
    }
}
