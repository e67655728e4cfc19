//! Tracks which of an observer's reports and health votes (ballots) the ledger still lacks. A
//! controller compares with its own ledger, and a standalone observer with the state updates
//! (briefs) that members send it.

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Incarnation, MemberId, Moment, QuestionId, ServiceName, StatePair};
use serde::{Deserialize, Serialize};

use super::retransmit::Outgoing;
use crate::health::{Changes, Prober};
use crate::ledger::{Ballot, Command, ObserverState};

/// An observer's identity and check results at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ObserverView<'a> {
    pub(crate) me: MemberId,
    pub(crate) incarnation: Incarnation,
    pub(crate) now: Moment,
    pub(crate) prober: &'a Prober,
}

impl ObserverView<'_> {
    /// Returns whether the ledger records this process as a live observer.
    fn is_held(&self, held: Option<&ObserverState>) -> bool {
        held.is_some_and(|state| state.incarnation == self.incarnation && !state.lost)
    }

    /// Returns the observed state of a service if it differs from the one in the ledger.
    fn differs(&self, held: Option<&ObserverState>, service: &ServiceName) -> Option<StatePair> {
        let seen = self.prober.reports().get(service).copied().unwrap_or_default();
        let held = held
            .filter(|state| state.incarnation == self.incarnation)
            .and_then(|state| state.states.get(service).copied())
            .unwrap_or_default();
        (seen != held).then_some(seen)
    }
}

/// This observer's state for one open confirmation round (question).
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PendingVote {
    /// When this process learned of the round. Only checks begun later count for it.
    seen: Moment,
    /// The part of the observer's vote that the ledger lacks.
    ballot: Outgoing,
}

/// An observer's reports and votes that are still to be sent.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct OwnReports {
    seq: u64,
    asked: BTreeMap<QuestionId, PendingVote>,
    /// The reports that the ledger lacks.
    reports: Outgoing,
    /// Whether to send a report even if no state differs, so that the ledger learns of this
    /// process.
    announce: bool,
    due: Option<Moment>,
}

impl OwnReports {
    pub(crate) fn next_due(&self) -> Moment {
        self.due.unwrap_or(Moment::NEVER)
    }

    /// Returns the number of open rounds.
    pub(crate) fn size(&self) -> usize {
        self.asked.len()
    }

    /// Clears the wake-up time, so that it is computed again for the current input.
    pub(crate) const fn clear_wake_time(&mut self) {
        self.due = None;
    }

    fn wake(&mut self, at: Moment) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    /// Queues all observed states for reporting, and announces this process.
    pub(crate) fn announce(&mut self, prober: &Prober) {
        self.announce = true;
        self.reports.add_all(prober.reports().keys().cloned());
    }

    /// Queues the changes from a check result. A group has at most one open round, so the cost is
    /// proportional to the changed services.
    pub(crate) fn on_changes(
        &mut self,
        changes: &Changes,
        question_of: impl Fn(&ServiceName) -> Option<QuestionId>,
    ) {
        for service in &changes.reports {
            self.reports.add(service.clone());
        }
        for asked in self.asked.values_mut() {
            if changes.reference {
                asked.ballot.fresh = true;
            }
        }
        // One probed endpoint may cover hundreds of services and be checked several times a second,
        // so skip results that are not new to any round.
        let is_news =
            |asked: &PendingVote| changes.no_news_since.is_none_or(|began| began < asked.seen);
        if !self.asked.values().any(is_news) {
            return;
        }
        for service in &changes.results {
            let round = question_of(service);
            let asked = round.and_then(|id| self.asked.get_mut(&id));
            if let Some(asked) = asked.filter(|asked| is_news(asked)) {
                asked.ballot.add(service.clone());
            }
        }
    }

    /// Registers a new round. Only checks begun after `now` count for it.
    pub(crate) fn on_asked(&mut self, now: Moment, id: QuestionId) {
        let ever = mutants::active(Mutant::M27OldProbesCounted);
        let seen = if ever { Moment::ZERO } else { now };
        self.asked.insert(id, PendingVote { seen, ballot: Outgoing::default() });
    }

    pub(crate) fn on_closed(&mut self, id: QuestionId) {
        self.asked.remove(&id);
    }

    /// Forgets the rounds that are not open.
    pub(crate) fn keep_open(&mut self, open: impl Fn(QuestionId) -> bool) {
        self.asked.retain(|id, _| open(*id));
    }

    /// Called when the ledger has recorded this observer's states for `services`. Those that differ
    /// are queued again: they changed while the report was in flight, when no difference was
    /// visible.
    pub(crate) fn on_reported(
        &mut self,
        eye: &ObserverView<'_>,
        held: Option<&ObserverState>,
        services: &[ServiceName],
    ) {
        if !eye.is_held(held) {
            return self.announce(eye.prober);
        }
        self.reports.acknowledge(services);
        for service in services {
            if eye.differs(held, service).is_none() {
                self.reports.pending.remove(service);
            } else {
                self.reports.add(service.clone());
            }
        }
    }

    /// Like `on_reported`, for this observer's vote in round `id`.
    pub(crate) fn on_voted(
        &mut self,
        eye: &ObserverView<'_>,
        id: QuestionId,
        held: Option<&Ballot>,
        services: &[ServiceName],
    ) {
        let Some(asked) = self.asked.get_mut(&id) else { return };
        let Some(held) = held.filter(|vote| vote.incarnation == eye.incarnation) else {
            return;
        };
        asked.ballot.acknowledge(services);
        for service in services {
            let pair = eye.prober.ballot(service, asked.seen);
            if pair.is_some_and(|pair| held.states.get(service).is_some_and(|held| *held != pair)) {
                asked.ballot.add(service.clone());
            }
        }
    }

    /// Stops announcing once the ledger records this process. See `on_reported`.
    pub(crate) fn on_announced(&mut self, incarnation: Incarnation, held: Option<&ObserverState>) {
        if held.is_some_and(|state| state.incarnation == incarnation && !state.lost) {
            self.announce = false;
        }
    }

    /// Returns the commands for everything that the ledger lacks. `ballot` looks up this observer's
    /// vote in the ledger; its outer `None` means that the round is unknown.
    pub(crate) fn commands<'a>(
        &mut self,
        eye: &ObserverView<'_>,
        held: Option<&ObserverState>,
        vote: impl Fn(QuestionId) -> Option<Option<&'a Ballot>>,
    ) -> Vec<Command> {
        let votes: usize = self.asked.values().map(|asked| asked.ballot.in_flight()).sum();
        let backlog = self.reports.in_flight() + votes;
        self.reports.on_backlog(backlog);
        self.asked.values_mut().for_each(|asked| asked.ballot.on_backlog(backlog));
        let mut commands = Vec::new();
        if let Some(report) = self.next_report(eye, held) {
            commands.push(report);
        }
        let lacks = |asked: &PendingVote| !asked.ballot.pending.is_empty() || asked.ballot.fresh;
        let open = self.asked.iter().filter(|(_, asked)| lacks(asked));
        let open: Vec<QuestionId> = open.map(|(id, _)| *id).collect();
        for id in open {
            if let Some(held) = vote(id)
                && let Some(vote) = self.next_vote(eye, id, held)
            {
                commands.push(vote);
            }
        }
        // The errors of failed checks (faults) go first, so that the ledger has the cause when the
        // report or vote changes a verdict.
        let faults = super::faults::explain(eye.me, eye.prober, eye.now, &commands);
        faults.into_iter().chain(commands).collect()
    }

    fn next_report(
        &mut self,
        eye: &ObserverView<'_>,
        held: Option<&ObserverState>,
    ) -> Option<Command> {
        let isolated = eye.prober.isolated(None).unwrap_or(false);
        let isolation_differs = held.is_some_and(|state| state.isolated != isolated);
        if !self.announce && !isolation_differs && self.reports.pending.is_empty() {
            return None;
        }
        if let Some(until) = self.reports.wait().filter(|until| *until > eye.now) {
            self.wake(until);
            return None;
        }
        let states = self.reports.take(eye.now, |service| eye.differs(held, service));
        let time_limit = self.reports.resend_timeout();
        let nothing_new = states.is_empty() && !self.announce && !isolation_differs;
        if !nothing_new {
            self.reports.left(eye.now);
        }
        if !self.reports.pending.is_empty() || !nothing_new {
            self.wake(eye.now + time_limit);
        }
        if nothing_new {
            return None;
        }
        self.seq += 1;
        let observer = eye.me;
        let incarnation = eye.incarnation;
        let seq = self.seq;
        Some(Command::Report { observer, incarnation, seq, isolated, states })
    }

    /// Returns the part of this observer's vote that the ledger lacks. Nothing is sent until checks
    /// begun after the round opened show whether the observer is isolated: cut off from other
    /// sites.
    fn next_vote(
        &mut self,
        eye: &ObserverView<'_>,
        id: QuestionId,
        held: Option<&Ballot>,
    ) -> Option<Command> {
        let asked = self.asked.get_mut(&id)?;
        if asked.ballot.pending.is_empty() && !asked.ballot.fresh {
            return None;
        }
        let isolated = eye.prober.isolated(Some(asked.seen))?;
        if let Some(until) = asked.ballot.wait().filter(|until| *until > eye.now) {
            self.wake(until);
            return None;
        }
        let held = held.filter(|vote| vote.incarnation == eye.incarnation);
        let isolation_differs = held.is_some_and(|vote| vote.isolated != isolated);
        let seen = asked.seen;
        let states = asked.ballot.take(eye.now, |service| {
            let held = held.and_then(|vote| vote.states.get(service).copied());
            let pair = eye.prober.ballot(service, seen);
            pair.filter(|pair| *pair != held.unwrap_or_default())
        });
        let time_limit = asked.ballot.resend_timeout();
        let nothing_new = states.is_empty() && !isolation_differs;
        if !nothing_new {
            asked.ballot.left(eye.now);
        }
        let waits = !asked.ballot.pending.is_empty() || !nothing_new;
        if waits {
            self.wake(eye.now + time_limit);
        }
        if nothing_new {
            return None;
        }
        self.seq += 1;
        let question = id;
        let observer = eye.me;
        let incarnation = eye.incarnation;
        let seq = self.seq;
        Some(Command::Ballot { question, observer, incarnation, seq, isolated, states })
    }
}
