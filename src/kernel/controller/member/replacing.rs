//! Drives the replacement of a controller. All essential state is in the ledger, so any leader can
//! continue it.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::mutants::{self, Mutant};
use biplane_model::{MemberId, Moment, Reason, WallTime, reasons};
use serde::{Deserialize, Serialize};

use super::expiries::Expiries;
use super::health::card_warnings;
use super::peers::Peers;
use crate::consensus::Membership;
use crate::controller::{Context, MemberHealth, PathReports, Sink, limits};
use crate::ledger::{
    Cluster, Command, Ledger, MemberCommand, Replacement, ReplacementStep as Step, Transition,
};

/// One controller's knowledge of the others from their heartbeats. Heartbeats go to all
/// controllers, so each can report what a replacement is waiting for.
pub(crate) struct PeerStatus<'a> {
    pub(crate) me: MemberId,
    pub(crate) now: Moment,
    pub(crate) wall: WallTime,
    pub(crate) at: &'a BTreeMap<MemberId, Moment>,
    pub(crate) apart: &'a BTreeSet<MemberId>,
    pub(crate) applied: &'a BTreeMap<MemberId, u64>,
    pub(crate) cards: &'a BTreeMap<MemberId, MemberHealth>,
    /// The source of certificates' lifetimes. Without it, a certificate is judged by its expiry
    /// alone.
    pub(crate) reports: Option<&'a PathReports>,
}

impl<'a> PeerStatus<'a> {
    pub(crate) fn by(
        cx: &Context,
        peers: &'a Peers,
        cards: &'a BTreeMap<MemberId, MemberHealth>,
    ) -> Self {
        let at = peers.last_contact();
        let apart = peers.apart();
        let applied = peers.applied();
        Self {
            me: cx.me,
            now: cx.now,
            wall: cx.wall_now(),
            at,
            apart,
            applied,
            cards,
            reports: None,
        }
    }

    pub(crate) const fn with_reports(self, reports: &'a PathReports) -> Self {
        Self { reports: Some(reports), ..self }
    }

    fn runs(&self, id: MemberId) -> bool {
        let lately = self.at.get(&id).is_some_and(|at| self.now.since(*at) <= limits::KEEPS_UP);
        (id == self.me || lately) && !self.apart.contains(&id)
    }

    pub(crate) fn has_applied(&self, ledger: &Ledger, id: MemberId, index: u64) -> bool {
        let applied =
            if id == self.me { Some(ledger.index()) } else { self.applied.get(&id).copied() };
        applied.is_some_and(|applied| applied >= index)
    }

    /// Returns the reason why the replacement cannot take its next step, if any.
    fn obstacle(&self, ledger: &Ledger, config: &Cluster, change: &Replacement) -> Option<Reason> {
        let new = &change.new;
        if matches!(change.step, Step::Joint | Step::Cancelling) {
            return None;
        }
        if !self.runs(new.id) {
            return Some(reasons::waits_for_start(&new.name, &new.member_address));
        }
        if change.step == Step::Planned {
            return None;
        }
        if !self.has_applied(ledger, new.id, change.since) {
            return Some(reasons::waits_for_log(&new.name));
        }
        // The remaining members must form a majority alone, because the new controller may fail at
        // any moment.
        let staying = config.members.values().filter(|it| it.id != change.old);
        let (running, away): (Vec<_>, Vec<_>) = staying.partition(|it| self.runs(it.id));
        if let Some(away) = away.first().filter(|_| !config.voting().reached(running.len())) {
            return Some(reasons::waits_for_majority(&away.name));
        }
        if change.hold {
            return Some(reasons::waits_for_person(&new.name));
        }
        let warnings = card_warnings(&new.name, self.cards.get(&new.id), self.wall);
        let Self { reports, me, now, wall, .. } = *self;
        let certificate = match reports.map(|reports| Expiries { config, reports, me, now, wall }) {
            Some(expiries) => expiries.of_controller(new.id, &new.name, warnings.certificate),
            None => warnings.certificate,
        };
        let warning = warnings.clock.or(certificate).filter(|_| !change.promoted);
        warning.map(|why| reasons::waits_for_warning(&why, &new.name))
    }

    /// Describes what the replacement is waiting for.
    pub(crate) fn waits_for(&self, ledger: &Ledger, change: &Replacement) -> Reason {
        let obstacle = ledger.config().and_then(|config| self.obstacle(ledger, config, change));
        let busy = || change.step == Step::Learner && !change.promoted && is_busy(ledger);
        let busy = || busy().then(reasons::waits_for_switchover);
        obstacle.or_else(busy).unwrap_or_else(reasons::waits_for_step)
    }
}

/// Returns whether a confirmation round or switchover is running. A replacement's last step closes
/// open rounds, which would delay a failover.
fn is_busy(ledger: &Ledger) -> bool {
    ledger.open_questions().next().is_some()
        || ledger.switchovers().values().any(|switchover| !switchover.state.ended())
}

/// The leader's next action in a replacement.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ReplacementAction {
    /// Log this step of this plan as a change to the given membership.
    Step(u64, Transition, Membership),
    /// Transfer leadership, because this leader is being replaced. This saves an election timeout.
    HandOver,
}

/// The leader's record of how steadily the learner keeps up.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct LearnerProgress {
    plan: u64,
    since: Moment,
    /// A log index that the learner has yet to report, and when that mark was set.
    mark: (u64, Moment),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Replacing {
    steady: Option<LearnerProgress>,
    /// When this leader began trying to hand over.
    leaving: Option<Moment>,
    /// When the order for a replaced controller to stop may be proposed again.
    release_at: Moment,
}

impl Replacing {
    /// Resets the state while no replacement is running.
    pub(crate) const fn rest(&mut self) {
        (self.steady, self.leaving) = (None, None);
    }

    /// Returns the next action of the replacement, if one is due.
    pub(crate) fn due(
        &mut self,
        cx: &Context,
        peer_status: &PeerStatus<'_>,
    ) -> Option<ReplacementAction> {
        let (config, change) = cx.ledger.config().zip(cx.ledger.members().change.as_ref())?;
        let hasty = mutants::active(Mutant::M93VotesBeforeCaughtUp) && change.step == Step::Learner;
        if peer_status.obstacle(&cx.ledger, config, change).is_some() && !hasty {
            self.steady = None;
            return None;
        }
        let at = |step| change.membership_at(step, config.voters());
        let (step, controllers) = match change.step {
            Step::Planned => (Transition::Admit, at(Step::Learner)),
            Step::Learner if hasty || self.has_settled(cx, peer_status, change) => {
                (Transition::Enter, at(Step::Joint))
            }
            Step::Learner => return None,
            Step::Joint if change.old == cx.me && self.hands_over(cx) => {
                return Some(ReplacementAction::HandOver);
            }
            Step::Joint => {
                (Transition::Leave, Membership { voters_outgoing: Vec::new(), ..at(Step::Joint) })
            }
            Step::Cancelling => (Transition::Dismiss, at(Step::Planned)),
        };
        Some(ReplacementAction::Step(change.plan, step, controllers))
    }

    /// Returns whether the learner may get its vote: an operator promoted it, or it has kept up for
    /// long enough. Waits a bounded time longer while the cluster is busy.
    fn has_settled(
        &mut self,
        cx: &Context,
        peer_status: &PeerStatus<'_>,
        change: &Replacement,
    ) -> bool {
        let fresh =
            LearnerProgress { plan: change.plan, since: cx.now, mark: (cx.ledger.index(), cx.now) };
        let mut steady = self.steady.filter(|it| it.plan == change.plan).unwrap_or(fresh);
        if peer_status.has_applied(&cx.ledger, change.new.id, steady.mark.0) {
            steady.mark = fresh.mark;
        } else if cx.now.since(steady.mark.1) > limits::KEEPS_UP {
            steady.since = cx.now;
        }
        self.steady = Some(steady);
        let lasted = cx.now.since(steady.since);
        change.promoted
            || lasted >= limits::LEARNER_PROMOTION_DELAY_MAX
            || (lasted >= limits::LEARNER_STEADY && !is_busy(&cx.ledger))
    }

    /// Returns whether to keep trying to hand over. If no member takes over within an election
    /// timeout, this leader ends the joint membership itself and steps down.
    fn hands_over(&mut self, cx: &Context) -> bool {
        cx.now.since(*self.leaving.get_or_insert(cx.now)) < cx.timing().election_min
    }

    /// Lets a replaced controller stop once every other controller knows that it has left. Until
    /// then, some may still need the replaced controller's vote.
    pub(crate) fn release(&mut self, cx: &Context, out: &mut Sink, peers: &Peers) {
        let Some(config) = cx.ledger.config().filter(|_| cx.now >= self.release_at) else { return };
        for (controller, retired) in
            cx.ledger.members().retired.iter().filter(|(_, it)| !it.released)
        {
            let knows = |id: &MemberId| {
                *id == cx.me || peers.applied().get(id).is_some_and(|at| *at >= retired.index)
            };
            if config.members.keys().all(knows) || mutants::active(Mutant::M92ReleasedTooEarly) {
                self.release_at = cx.now + limits::RESEND;
                out.propose(Command::Members(MemberCommand::Release { member: *controller }));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::{MemberWish, NewFile};

    /// Returns a fixture in which controller 4 is planned to replace controller `old`.
    fn planned(old: u64) -> Fixture {
        let mut f = Fixture::new(shared());
        let mut cluster = Box::new(shared());
        let mut controller = cluster.members.remove(&MemberId(old)).unwrap();
        controller.id = MemberId(4);
        cluster.members.insert(controller.id, controller);
        let file = NewFile { base: f.cx.ledger.config_version(), text: "new".to_owned(), cluster };
        let operation = MemberWish::Replace { file, hold: false, living: true, accept_site: false };
        let request = f.key();
        let by = "ann".to_owned();
        let reason = "disk".to_owned();
        f.log(Command::Members(MemberCommand::Request { request, by, reason, wish: operation }));
        f
    }

    /// Returns peers in which the `running` controllers are alive and have applied the whole log.
    fn peers(f: &Fixture, running: &[u64]) -> Peers {
        let mut peers = Peers::default();
        for id in running.iter().copied().map(MemberId) {
            peers.record_contact(id, f.cx.now);
            peers.on_heartbeat(id, f.cx.ledger.index(), 1);
        }
        peers
    }

    /// Logs the step that is due and returns its name.
    fn turn(part: &mut Replacing, f: &mut Fixture, running: &[u64]) -> String {
        match part.due(&f.cx, &PeerStatus::by(&f.cx, &peers(f, running), &BTreeMap::new())) {
            Some(ReplacementAction::Step(plan, step, _)) => {
                f.log(Command::Members(MemberCommand::Step { plan, step }));
                format!("{step:?}")
            }
            Some(ReplacementAction::HandOver) => "hand over".to_owned(),
            None => "wait".to_owned(),
        }
    }

    #[test]
    fn learner_is_promoted_after_keeping_up_while_majority_runs() {
        let part = &mut Replacing::default();
        let f = &mut planned(3);
        assert_eq!(turn(part, f, &[2]), "wait");
        assert_eq!(turn(part, f, &[2, 4]), "Admit");
        assert_eq!(turn(part, f, &[2, 4]), "wait");
        f.pass(limits::LEARNER_STEADY);
        assert_eq!(turn(part, f, &[4]), "wait", "member 2 is away");
        assert_eq!(turn(part, f, &[2, 4]), "wait", "the time counts from zero");
        f.pass(limits::LEARNER_STEADY);
        assert_eq!(turn(part, f, &[2, 4]), "Enter");
        assert_eq!(turn(part, f, &[2, 4]), "Leave");
        for (running, releases) in [(&[4][..], 0), (&[2, 4], 1), (&[2, 4], 0)] {
            let peers = peers(f, running);
            part.release(&f.cx, &mut f.out, &peers);
            assert_eq!(f.out.take_batch().len(), releases, "{running:?}");
        }
    }

    #[test]
    fn replaced_leader_tries_handover_for_one_election_timeout() {
        let part = &mut Replacing::default();
        let f = &mut planned(1);
        let all = &[2, 3, 4];
        assert_eq!([turn(part, f, all), turn(part, f, all)], ["Admit", "wait"]);
        f.pass(limits::LEARNER_STEADY);
        assert_eq!([turn(part, f, all), turn(part, f, all)], ["Enter", "hand over"]);
        f.pass(f.cx.timing().election_min);
        assert_eq!(turn(part, f, all), "Leave");
    }

    #[test]
    fn controller_knows_its_own_progress_without_a_heartbeat() {
        let (f, peers, cards) = (planned(3), Peers::default(), BTreeMap::new());
        let (status, ledger) = (PeerStatus::by(&f.cx, &peers, &cards), &f.cx.ledger);
        assert!(status.has_applied(ledger, f.cx.me, ledger.index()));
        assert!(!status.has_applied(ledger, f.cx.me, ledger.index() + 1));
    }

    #[test]
    fn replaced_controller_is_released_only_once() {
        let mut f = planned(3);
        let plan = f.cx.ledger.index();
        for step in [Transition::Admit, Transition::Enter, Transition::Leave] {
            f.log(Command::Members(MemberCommand::Step { plan, step }));
        }
        for releases in [1, 0] {
            let peers = peers(&f, &[2, 4]);
            Replacing::default().release(&f.cx, &mut f.out, &peers);
            assert_eq!(f.out.commands().len(), releases);
            f.commit();
        }
    }
}
