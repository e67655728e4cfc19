//! Decides on failovers. A decision is *held* while a condition, such as a freeze or missing votes,
//! blocks the failover; each such reason is a *hold*. The leader evaluates a group when its health
//! votes (ballots) change, or when time passes while its decision is held.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{GroupName, LedgerTime, QuestionId, ServiceName, reasons};
use serde::{Deserialize, Serialize};

use super::steps::Steps;
use crate::controller::{Context, Level, Sink, limits};
use crate::ledger::{Command, Evidence, Ledger, Move};
use crate::policy::{Decision, Hold};

/// The state of a decision that is held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum HeldDecision {
    /// Votes are still expected. Only a vote or this deadline can change the decision.
    Voting(LedgerTime),
    /// The hold has been logged with this text, without digits. It is evaluated again whenever
    /// ledger time advances.
    Told(String),
}

/// Turns health votes into moves, approval requests or holds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Decisions {
    /// Groups to evaluate in the next turn.
    dirty: BTreeSet<GroupName>,
    /// Groups with an open confirmation round whose decision is held.
    held: BTreeMap<GroupName, HeldDecision>,
    /// When the held groups were last evaluated because ledger time advanced.
    held_looked_at: LedgerTime,
    /// Groups in an approval request that was proposed and is not applied.
    asking_people: BTreeSet<GroupName>,
    /// Moves that need an approval request in this turn.
    to_ask: BTreeMap<QuestionId, Vec<Move>>,
    /// Groups in a decision that was proposed and is not applied.
    deciding: BTreeSet<GroupName>,
}

impl Decisions {
    pub(crate) const fn held(&self) -> &BTreeMap<GroupName, HeldDecision> {
        &self.held
    }

    /// Returns whether a decision needs ledger time to advance.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.held.is_empty() || !self.deciding.is_empty()
    }

    pub(crate) fn sizes(&self) -> [(&'static str, usize); 2] {
        [
            ("groups in a proposed ask", self.asking_people.len()),
            ("groups in a proposed decision", self.deciding.len()),
        ]
    }

    pub(crate) fn on_asked(&mut self, group: &GroupName) {
        self.dirty.insert(group.clone());
    }

    /// Marks the groups of these services for evaluation, after their votes changed.
    pub(crate) fn on_voted(
        &mut self,
        ledger: &Ledger,
        round: QuestionId,
        services: &[ServiceName],
    ) {
        let Some(asked) = ledger.questions().get(&round) else { return };
        for service in services {
            if let Some(group) = ledger.group_of(service)
                && asked.groups.contains(group)
            {
                self.dirty.insert(group.clone());
            }
        }
    }

    /// Marks held groups for evaluation after ledger time has advanced. That happens with every
    /// entry, so this is rate-limited when many groups are held.
    pub(crate) fn recheck_held_by_time(&mut self, ledger: &Ledger) {
        let now = ledger.time();
        let many = self.held.len() > limits::HELD_LOOKED_AT;
        let batches = u32::try_from(self.held.len() / limits::HELD_LOOKED_AT).unwrap_or(u32::MAX);
        if !many || now >= self.held_looked_at + limits::HELD_PAUSE * batches {
            self.held_looked_at = now;
            self.recheck_held(ledger);
        }
    }

    /// Marks the held groups for evaluation, except those that still wait for votes.
    pub(crate) fn recheck_held(&mut self, ledger: &Ledger) {
        let now = ledger.time();
        let voting =
            |held: &HeldDecision| matches!(held, HeldDecision::Voting(until) if now < *until);
        let held = self.held.iter().filter(|(_, held)| !voting(held));
        self.dirty.extend(held.map(|(group, _)| group.clone()));
    }

    pub(crate) fn decide(&mut self, cx: &Context, out: &mut Sink, steps: &mut Steps) {
        let dirty = std::mem::take(&mut self.dirty);
        let mut moves: BTreeMap<QuestionId, Vec<Move>> = BTreeMap::new();
        for group in dirty {
            if let Some((question, moved)) = self.decide_group(cx, out, steps, &group) {
                self.deciding.insert(group);
                moves.entry(question).or_default().push(moved);
            }
        }
        for (question, moves) in moves {
            for chunk in moves.chunks(limits::BATCH) {
                out.propose(Command::Decide { question, moves: chunk.to_vec() });
            }
        }
        for (question, moves) in std::mem::take(&mut self.to_ask) {
            for chunk in moves.chunks(limits::BATCH) {
                out.propose(Command::Ask { question, moves: chunk.to_vec() });
            }
        }
    }

    fn decide_group(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        steps: &mut Steps,
        group: &GroupName,
    ) -> Option<(QuestionId, Move)> {
        let ledger = &cx.ledger;
        let state = ledger.groups().get(group)?;
        let round = state.question?;
        if let Some(last) = state.switchover
            && ledger.in_flight(group)
        {
            // These votes belong to a running switchover.
            steps.wake(last);
            let is_blocked =
                || ledger.facts(group, Evidence::Ballots(round)).is_none_or(|it| it.in_flight);
            if !ledger.yields_to_failover(group) || is_blocked() {
                return None;
            }
        }
        if self.deciding.contains(group) {
            return None;
        }
        let decision = ledger.decision(group, Evidence::Ballots(round))?;
        match &decision {
            Decision::Switch => {
                self.held.remove(group);
                let route = ledger.routes().get(group)?;
                let to = ledger.failover_planes(group, Evidence::Ballots(round))?[1].clone();
                Some((round, Move { group: group.clone(), to, base: route.epoch }))
            }
            Decision::Hold(_) | Decision::Ask => {
                if decision == Decision::Ask {
                    self.request_approval(ledger, group, round);
                }
                match voting_until(cx, round, &decision) {
                    Some(until) => {
                        self.held.entry(group.clone()).or_insert(HeldDecision::Voting(until));
                    }
                    None => self.log_hold_once(ledger, out, group, &decision),
                }
                None
            }
            Decision::Stay => {
                self.held.remove(group);
                None
            }
        }
    }

    /// Queues an approval request for the group, unless it already has one.
    fn request_approval(&mut self, ledger: &Ledger, group: &GroupName, round: QuestionId) {
        let asked = ledger.groups().get(group).is_none_or(|state| state.ask.is_some());
        if asked {
            return;
        }
        let planes = ledger.failover_planes(group, Evidence::Ballots(round));
        let (Some(route), Some([_, to])) = (ledger.routes().get(group), planes) else { return };
        let moved = Move { group: group.clone(), to: to.clone(), base: route.epoch };
        if self.asking_people.insert(group.clone()) {
            self.to_ask.entry(round).or_default().push(moved);
        }
    }

    fn log_hold_once(
        &mut self,
        ledger: &Ledger,
        out: &mut Sink,
        group: &GroupName,
        decision: &Decision,
    ) {
        // Digits are dropped from the key below, so that a countdown in the text does not log the
        // hold again.
        let drill = ledger.rehearsed(group);
        let drill = drill.map_or_else(String::new, |id| format!("{id} rehearses an outage: "));
        let words = format!("{drill}{decision}");
        let why = match decision {
            Decision::Hold(holds) => reasons::several(holds).legacy(),
            Decision::Stay | Decision::Ask | Decision::Switch => decision.word().to_owned(),
        };
        let shape: String =
            drill.chars().chain(why.chars()).filter(|c| !c.is_ascii_digit()).collect();
        let logged = HeldDecision::Told(shape);
        if self.held.get(group) == Some(&logged) {
            return;
        }
        self.held.insert(group.clone(), logged);
        let text = format!("{}: {words}", decision.word());
        out.event(Level::Warn, "decision", Some(group.clone()), text);
    }

    pub(crate) fn on_approval_asked(&mut self, group: &GroupName) {
        self.asking_people.remove(group);
    }

    pub(crate) fn on_switchover(&mut self, group: &GroupName) {
        self.deciding.remove(group);
        self.held.remove(group);
    }

    pub(crate) fn on_closed(&mut self, group: &GroupName) {
        self.deciding.remove(group);
        self.held.remove(group);
        self.dirty.remove(group);
        self.asking_people.remove(group);
    }

    /// Handles a move that the ledger refused. It is evaluated again when ledger time advances.
    pub(crate) fn on_refused(&mut self, ledger: &Ledger, group: GroupName) {
        self.deciding.remove(&group);
        if ledger.groups().contains_key(&group) {
            self.held.insert(group, HeldDecision::Told(String::new()));
        }
    }

    pub(crate) fn retain(&mut self, exists: impl Fn(&GroupName) -> bool) {
        self.held.retain(|group, _| exists(group));
        self.asking_people.retain(&exists);
        self.deciding.retain(exists);
    }
}

/// Number of round trips to the farthest observer that are added to [`limits::VOTING`]: for the
/// request, two HTTPS checks and the vote.
const VOTING_ROUND_TRIPS: u32 = 10;

/// Returns the deadline for votes if the hold may only mean that votes are still missing. Such a
/// hold is not logged yet.
fn voting_until(cx: &Context, round: QuestionId, decision: &Decision) -> Option<LedgerTime> {
    let Decision::Hold(reasons) = decision else { return None };
    let unclear = matches!(
        reasons.first(),
        Some(Hold::NoData | Hold::Partial | Hold::TargetNotGood(_) | Hold::OneSiteVoted)
    );
    let ledger = &cx.ledger;
    let asked_at = ledger.questions().get(&round)?.asked_at;
    let travel = cx.distances.allowance() * VOTING_ROUND_TRIPS;
    let until = asked_at + limits::VOTING + travel + cx.timeout_for_many();
    (unclear && ledger.time() < until).then_some(until)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::alarm::watch::{held_groups, holds_to_report};
    use crate::controller::round::ask::Questions;
    use crate::controller::tests::fixture::*;

    fn decide(f: &mut Fixture, decisions: &mut Decisions) {
        decisions.on_asked(&shop());
        decisions.decide(&f.cx, &mut f.out, &mut Steps::default());
    }

    #[test]
    fn move_is_proposed_once_and_again_after_refusal() {
        let mut f = Fixture::new(shared());
        let mut decisions = Decisions::default();
        f.vote([Down, Up]);
        decide(&mut f, &mut decisions);
        decide(&mut f, &mut decisions);
        assert!(matches!(f.out.commands(), [Command::Decide { .. }]));
        decisions.on_refused(&f.cx.ledger, shop());
        decide(&mut f, &mut decisions);
        assert_eq!(f.out.commands().len(), 2);
    }

    #[test]
    fn hold_is_logged_once() {
        let mut f = Fixture::new(shared());
        let mut decisions = Decisions::default();
        f.vote([Down, Down]);
        f.pass(limits::VOTING);
        f.log(Command::Tick {});
        decide(&mut f, &mut decisions);
        decide(&mut f, &mut decisions);
        assert_eq!((f.out.commands().len(), f.out.outputs().len()), (0, 1));
        assert!(decisions.is_waiting());
    }

    #[test]
    fn missing_votes_are_reported_only_if_the_reports_do_not_explain_them() {
        let cases = [
            ([Up, Up], None),
            ([Down, Up], Some(Hold::NoData)),
            ([Down, Down], Some(Hold::BothDown)),
        ];
        for (reported, hold) in cases {
            let mut f = Fixture::new(shared());
            f.report(reported);
            f.log(Command::Question { groups: [shop()].into(), config: 1, why: "".into() });
            let votes = Evidence::Ballots(f.cx.ledger.groups()[&shop()].question.unwrap());
            assert_eq!(holds_to_report(&f.cx.ledger, &shop(), votes), hold.map(|it| vec![it]));
        }
    }

    #[test]
    fn recheck_of_held_groups_is_rate_limited_above_threshold() {
        for (groups, at_once) in
            [(limits::HELD_LOOKED_AT, true), (limits::HELD_LOOKED_AT + 1, false)]
        {
            let mut f = Fixture::new(shared());
            let mut decisions = Decisions { held_looked_at: f.cx.ledger.time(), ..holding(groups) };
            decisions.recheck_held_by_time(&f.cx.ledger);
            assert_eq!(decisions.dirty.len(), if at_once { groups } else { 0 });
            f.pass(limits::HELD_PAUSE);
            f.log(Command::Tick {});
            decisions.recheck_held_by_time(&f.cx.ledger);
            assert_eq!(decisions.dirty.len(), groups);
        }
    }

    fn holding(groups: usize) -> Decisions {
        let held =
            (0..groups).map(|at| (group(&format!("h-{at}")), HeldDecision::Told("so".into())));
        Decisions { held: held.collect(), ..Decisions::default() }
    }

    #[test]
    fn held_groups_judged_per_check_are_bounded() {
        let judged = limits::HELD_LOOKED_AT;
        for groups in [judged, judged + 1] {
            let f = Fixture::new(many(groups, crate::policy::Mode::Auto));
            let decisions = holding(groups);
            let mut rounds = Questions::default();
            assert_eq!(held_groups(&f.cx.ledger, &rounds, &decisions).len(), judged);
            for (name, group) in &f.cx.file.groups {
                rounds.suspect(&f.cx, &group.services[0], 0, reasons::suspected_by_leader());
                rounds.on_closed(&f.cx, name);
            }
            assert_eq!(rounds.paused().len(), groups);
            assert_eq!(held_groups(&f.cx.ledger, &rounds, &decisions).len(), 2 * judged);
        }
    }
}
