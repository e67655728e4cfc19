//! Applies confirmation rounds (questions) and health votes (ballots).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    GroupName, Incarnation, MemberId, QuestionId, Reason, ServiceName, StatePair, reasons,
};

use super::reports::emit_observer_event;
use super::state::{Question, RoundKey};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::delay::look_at_delays;
use crate::ledger::{Applied, RefusalReason, Refused, Ruleset, limits};

impl Ledger {
    /// Returns how much longer than `question_window` confirmation rounds currently stay open.
    pub fn time_for_many(&self) -> Duration {
        if !self.has(Ruleset::V4) {
            return Duration::ZERO;
        }
        let asked: usize = self.open_questions().map(|(_, round)| round.groups.len()).sum();
        let many = u32::try_from(asked.saturating_sub(limits::ASKED_EASILY)).unwrap_or(u32::MAX);
        if !self.has(Ruleset::V12) {
            return limits::ASKED_GROUP * many;
        }
        (limits::ROUND_TIME_PER_GROUP * many).min(limits::ROUND_EXTENSION_MAX)
    }
}

pub(crate) fn open_round(
    ledger: &mut Ledger,
    entry: &mut Entry,
    groups: BTreeSet<GroupName>,
    config: u64,
    why: Reason,
) {
    let Some(cluster) = ledger.config().cloned() else { return };
    if config != ledger.config_version() {
        let reason = RefusalReason::OtherConfiguration(config);
        return entry.refuse(Refused::Question, reason);
    }
    let id = QuestionId { term: entry.term, index: entry.index };
    let is_closed = ledger.questions().get(&id).is_some_and(|round| !round.open);
    if is_closed && ledger.has(Ruleset::V13) {
        // Groups that joined this round would wait for ever for it to close. The leader asks again.
        return entry.refuse(Refused::Question, RefusalReason::QuestionClosed(id));
    }
    leave_outdated_rounds(ledger, &groups);
    let groups: BTreeSet<GroupName> = groups
        .into_iter()
        .filter(|group| ledger.groups().get(group).is_some_and(|state| state.question.is_none()))
        .collect();
    if groups.is_empty() {
        return;
    }
    // Two rounds in one entry merge, because votes identify a round by its entry.
    if let Some(round) = ledger.votes.round_mut(id) {
        Arc::make_mut(&mut round.groups).extend(groups.iter().cloned());
    } else {
        let until = ledger.time + cluster.timing.question_window;
        let round = Question {
            groups: Arc::new(groups.clone()),
            config,
            asked_at: ledger.time,
            asked_wall: ledger.wall,
            until,
            why: ledger.form().of(why),
            open: true,
            ballots: BTreeMap::new(),
        };
        Arc::make_mut(&mut ledger.votes.questions).insert(id, Arc::new(round));
        ledger.votes.open.push(id);
        entry.applied.push(Applied::Asked(id));
    }
    for group in &groups {
        if let Some(state) = ledger.groups.round_mut(group, RoundKey(())) {
            *state.question = Some(id);
        }
    }
}

/// Frees the groups that an earlier ruleset has put into a round that was closed already.
pub(crate) fn leave_closed_rounds(ledger: &mut Ledger) {
    if !ledger.has(Ruleset::V13) {
        return;
    }
    let open = ledger.votes.open();
    let stuck = ledger.groups.select(|state| state.question.is_some_and(|id| !open.contains(&id)));
    for group in &stuck {
        if let Some(state) = ledger.groups.round_mut(group, RoundKey(())) {
            *state.question = None;
        }
    }
}

/// Takes those of `groups` out of their outdated rounds to which another of them yields. The rounds
/// stay open, because other groups may depend on them.
fn leave_outdated_rounds(ledger: &mut Ledger, groups: &BTreeSet<GroupName>) {
    let preferred = groups.iter().flat_map(|group| ledger.yields_to(group));
    let preferred: BTreeSet<GroupName> = preferred.cloned().collect();
    for group in preferred.intersection(groups) {
        if ledger.has_outdated_round(group)
            && let Some(state) = ledger.groups.round_mut(group, RoundKey(()))
            && let Some(id) = state.question.take()
            && let Some(round) = ledger.votes.round_mut(id)
        {
            Arc::make_mut(&mut round.groups).remove(group);
        }
    }
}

pub(crate) fn vote(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: QuestionId,
    observer: MemberId,
    word: (Incarnation, u64),
    isolated: bool,
    states: BTreeMap<ServiceName, StatePair>,
) {
    if !ledger.votes_on_health(observer) || !ledger.votes.is_newer_message(observer, word) {
        let reason = RefusalReason::OldNews(observer);
        return entry.refuse(Refused::Ballot, reason);
    }
    let state = ledger.votes.observers.entry(observer).or_default();
    let new_process = state.incarnation < word.0;
    if new_process {
        // The reports of an earlier process do not count for this one.
        state.states = Arc::new(BTreeMap::new());
    }
    state.incarnation = word.0;
    state.seq = word.1;
    if std::mem::replace(&mut state.lost, false) {
        emit_observer_event(ledger, entry, observer, reasons::observer_returned);
    }
    if !ledger.votes.open().contains(&id) {
        let reason = RefusalReason::QuestionClosed(id);
        return entry.refuse(Refused::Ballot, reason);
    }
    let Some(round) = Arc::make_mut(&mut ledger.votes.questions).get_mut(&id) else { return };
    let round = Arc::make_mut(round);
    let vote = Arc::make_mut(round.ballots.entry(observer).or_default());
    if vote.incarnation < word.0 {
        vote.states.clear();
    }
    let group_of = ledger.settings.group_of();
    let asked = |service: &ServiceName| {
        group_of.get(service).is_some_and(|group| round.groups.contains(group))
    };
    let states: BTreeMap<_, _> = states.into_iter().filter(|(s, _)| asked(s)).collect();
    let mut services: BTreeSet<ServiceName> = states.keys().cloned().collect();
    if vote.isolated != isolated {
        // The votes of an isolated observer (one that cannot reach other sites) do not count, so a
        // change of isolation affects every service on which it has voted.
        services.extend(vote.states.keys().cloned());
    }
    vote.incarnation = word.0;
    vote.seq = word.1;
    vote.isolated = isolated;
    vote.states.extend(states);
    entry.applied.push(Applied::Voted(id, services.into_iter().collect()));
}

/// Closes the open confirmation rounds that `which` selects.
pub(crate) fn close_rounds(
    ledger: &mut Ledger,
    entry: &mut Entry,
    which: impl Fn(QuestionId, &Question) -> bool,
) {
    let open = ledger.open_questions().filter(|(id, round)| which(*id, round));
    let ids: Vec<QuestionId> = open.map(|(id, _)| id).collect();
    for id in ids {
        let Some(round) = ledger.votes.round_mut(id) else { continue };
        round.open = false;
        let asked = Arc::clone(&round.groups);
        ledger.votes.open.retain(|open| *open != id);
        for group in asked.iter() {
            if let Some(state) = ledger.groups.round_mut(group, RoundKey(()))
                && *state.question == Some(id)
            {
                *state.question = None;
            }
        }
        for group in asked.iter() {
            look_at_delays(ledger, group);
        }
        entry.applied.push(Applied::Closed(id, asked));
    }
}
