//! Applies the commands about approval requests (asks). A group in mode `ask` moves once an
//! operator has approved and later health votes still call for it. A request closes when it expires
//! or its cause is gone.
//!
//! A *proposal* is a request to approve a switchover that a caller of the API wants. A
//! *certification* is an operator's statement that a fenced plane has stopped, which a second one
//! must approve.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::{AskId, GroupName, PrincipalName, QuestionId, Reason, SwitchoverId, reasons};

use super::ask::{ApprovalKey, ApprovalRequest, AskState};
use crate::ledger::author::Attribution;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::checks::{check_base, check_round};
use crate::ledger::{Applied, EventKind, Evidence, Move, Ruleset};
use crate::policy::Decision;
use crate::switchover::{FailedCheck, Origin};

impl Ledger {
    /// Returns the group's denied request and the denial, if it still blocks new requests for the
    /// group.
    pub fn denied<'a>(
        &'a self,
        group: &GroupName,
    ) -> Option<(&'a ApprovalRequest, &'a Attribution)> {
        let ask = self.asks().get(&self.groups().get(group)?.ask?)?;
        match &ask.state {
            AskState::Denied { done } => Some((ask, done)),
            _ => None,
        }
    }
}

/// Opens approval requests for these moves. Skips a group that already has one, because the leader
/// may propose the command twice.
pub(crate) fn request_approval(
    ledger: &mut Ledger,
    entry: &mut Entry,
    round: QuestionId,
    moves: Vec<Move>,
) {
    for moved in moves {
        let asked = ledger.groups().get(&moved.group).is_none_or(|state| state.ask.is_some());
        let decision = ledger.decision(&moved.group, Evidence::Ballots(round));
        if asked || decision != Some(Decision::Ask) || check_base(ledger, &moved).is_err() {
            continue;
        }
        if check_round(ledger, round, &moved.group).is_ok() {
            open_ask(ledger, entry, round, moved);
        }
    }
    forget_old_asks(ledger);
    ledger.set_timers();
}

/// Drops the oldest closed requests. A denial stays until it expires, because only its expiry
/// allows a new request for its group.
pub(crate) fn forget_old_asks(ledger: &mut Ledger) {
    let keeps_denials = ledger.has(Ruleset::V11);
    let groups = ledger.groups.all();
    ledger.approvals.forget_old(|ask| {
        keeps_denials && groups.get(&ask.group).is_some_and(|state| state.ask == Some(ask.id))
    });
}

fn open_ask(ledger: &mut Ledger, entry: &mut Entry, round: QuestionId, moved: Move) {
    let Some(facts) = ledger.facts(&moved.group, Evidence::Ballots(round)) else { return };
    if facts.target_name != moved.to {
        return;
    }
    let from = ledger.settings.other_plane(&moved.to).cloned();
    let expires = facts.policy.ask_expires;
    let plane = from.as_ref().and_then(|from| ledger.settings.plane_index(from));
    let checks = plane.map(|at| ledger.failed_checks(&moved.group, at, Evidence::Ballots(round)));
    let cause = from.map_or_else(|| facts.source.reason(), |from| facts.source.cause(&from));
    let cause = ledger.broken_application(&moved.group).unwrap_or(cause);
    let cause = cause.with_detail(FailedCheck::brief(&checks.unwrap_or_default()));
    let id = AskId { index: entry.index, nth: entry.approvals_opened };
    entry.approvals_opened += 1;
    let Move { group, to, base } = moved;
    if let Some(state) = ledger.groups.approval_mut(&group, ApprovalKey(())) {
        *state.ask = Some(id);
    }
    let until = ledger.time + expires;
    let state = AskState::Open {};
    let (certifies, proposes, shifts) = (None, None, None);
    let at = ledger.wall;
    let ask = ApprovalRequest {
        id,
        group,
        to,
        base,
        cause,
        at,
        until,
        state,
        certifies,
        proposes,
        shifts,
    };
    insert_ask(ledger, entry, ask);
}

/// Closes a request because the leader found that its cause is gone.
pub(crate) fn close_obsolete_request(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: AskId,
    why: Reason,
) {
    let Some(ask) = ledger.asks().get(&id) else { return };
    if ask.state.live() {
        close_request(ledger, entry, id, AskState::Over { why: ledger.bounded(why) });
    } else if ledger.groups().get(&ask.group).is_some_and(|state| state.ask == Some(id)) {
        unlink_request(ledger, id);
    }
    ledger.set_timers();
}

/// Closes a request, which allows a new one for its group.
pub(crate) fn close_request(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: AskId,
    mut state: AskState,
) {
    if let AskState::Over { why } = &mut state {
        ledger.form().convert(why);
    }
    let asks = Arc::make_mut(&mut ledger.approvals.asks);
    let Some(ask) = asks.get_mut(&id).map(Arc::make_mut) else { return };
    let text = match &state {
        AskState::Switched { switchover } => reasons::approval_carried_out(&id, &switchover),
        AskState::Over { why } => reasons::approval_ended(&id, &why),
        AskState::Shifted { done, shift } => reasons::relief_approved(&id, &done.by, &shift),
        AskState::Certified { done } => reasons::approval_certified(&id, &done.by),
        AskState::Open {} | AskState::Approved { .. } | AskState::Denied { .. } => {
            reasons::approval_in_state(&id, &state.word())
        }
    };
    ask.state = state;
    let group = ask.group.clone();
    unlink_request(ledger, id);
    entry.applied.push(Applied::Ask(id));
    ledger.emit(entry, EventKind::Ask, Some(group), text);
}

pub(crate) fn unlink_request(ledger: &mut Ledger, id: AskId) {
    let Some(ask) = ledger.approvals.asks.get(&id) else { return };
    if let Some(state) = ledger.groups.approval_mut(&ask.group, ApprovalKey(()))
        && *state.ask == Some(id)
    {
        *state.ask = None;
    }
}

/// Closes the group's request because the switchover `by` has started, either as a result of the
/// approval or instead of it.
pub(crate) fn close_request_on_switchover(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    by: SwitchoverId,
) {
    let Some(id) = ledger.groups().get(group).and_then(|state| state.ask) else { return };
    // The move may fail, so the request stays until the route changes.
    if ledger.switchovers().get(&by).and_then(|it| it.origin).is_some_and(Origin::is_optional) {
        return;
    }
    let approved = ledger
        .switchovers()
        .get(&by)
        .is_some_and(|switchover| switchover.kind == crate::switchover::Kind::Approved);
    let live = ledger.asks().get(&id).is_some_and(|ask| ask.state.live());
    if approved {
        close_request(ledger, entry, id, AskState::Switched { switchover: by });
    } else if live {
        close_request(ledger, entry, id, AskState::Over { why: reasons::approval_superseded(&by) });
    } else {
        unlink_request(ledger, id);
    }
    ledger.set_timers();
}

/// Closes the requests that have expired. An approved one waits for the controllers, and so gets their
/// `allowance`.
pub(crate) fn expire_asks(ledger: &mut Ledger, entry: &mut Entry, allowance: Duration) {
    let end = |ask: &ApprovalRequest| match ask.state {
        AskState::Approved { .. } => ask.until + allowance,
        _ => ask.until,
    };
    let now = ledger.time;
    let current = ledger.groups().values().filter_map(|state| state.ask);
    let current = current.chain(ledger.approvals.live_certifications().map(|ask| ask.id));
    let current = current.chain(ledger.approvals.live_proposals().map(|(ask, _)| ask.id));
    let current = current.chain(ledger.approvals.live_reliefs().map(|ask| ask.id));
    let late: Vec<AskId> =
        current.filter(|id| ledger.asks().get(id).is_none_or(|ask| end(ask) <= now)).collect();
    for id in late {
        let why = match ledger.asks().get(&id).map(|ask| &ask.state) {
            Some(AskState::Open {}) => reasons::approval_expired(),
            Some(AskState::Approved { .. }) => match held_by(ledger, id) {
                Some(held) => reasons::approved_but_held(&held),
                None => reasons::approved_but_unconfirmed(),
            },
            _ => {
                unlink_request(ledger, id);
                continue;
            }
        };
        close_request(ledger, entry, id, AskState::Over { why });
    }
}

/// Returns the safety rule or failed shared dependency that blocks the move in an approval request.
fn held_by(ledger: &Ledger, id: AskId) -> Option<Reason> {
    let group = &ledger.asks().get(&id)?.group;
    let forbidden = ledger.facts(group, Evidence::Reports)?.forbidden();
    (!forbidden.is_empty() && ledger.has(Ruleset::V6)).then(|| reasons::several(&forbidden))
}

/// Closes the requests of groups that were removed from the configuration.
pub(crate) fn drop_asks_of_gone_groups(ledger: &mut Ledger, entry: &mut Entry) {
    let gone: Vec<AskId> = ledger
        .asks()
        .values()
        .filter(|ask| ask.state.live() && !ledger.groups().contains_key(&ask.group))
        // A certification stays open, because the fence of a removed group lasts until its service
        // has stopped.
        .filter(|ask| ask.certifies.is_none() || ledger.last_tenure(&ask.group).is_none())
        .map(|ask| ask.id)
        .collect();
    for id in gone {
        close_request(ledger, entry, id, AskState::Over { why: reasons::group_removed() });
    }
}

/// Closes the group's proposals because the switchover `by` has started. An approved proposal is
/// marked as carried out by it, and the others as superseded.
pub(crate) fn end_proposals(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    by: SwitchoverId,
) {
    let of_group = ledger.approvals.live_proposals().filter(|(ask, _)| ask.group == *group);
    let approved = |ask: &ApprovalRequest| matches!(ask.state, AskState::Approved { .. });
    let all: Vec<(AskId, bool)> = of_group.map(|(ask, _)| (ask.id, approved(ask))).collect();
    for (id, approved) in all {
        let state = if approved {
            AskState::Switched { switchover: by }
        } else {
            AskState::Over { why: reasons::approval_superseded(&by) }
        };
        close_request(ledger, entry, id, state);
    }
}

/// Closes all proposals after a configuration change, because they were made under the old
/// configuration.
pub(crate) fn void_proposals(ledger: &mut Ledger, entry: &mut Entry) {
    let all: Vec<AskId> = ledger.approvals.live_proposals().map(|(ask, _)| ask.id).collect();
    for id in all {
        let why = reasons::config_changed();
        close_request(ledger, entry, id, AskState::Over { why });
    }
}

/// Closes the requests that a revoked name has made, or has approved and that are not carried out yet.
pub(crate) fn void_requests_of(ledger: &mut Ledger, entry: &mut Entry, name: &PrincipalName) {
    if !ledger.has(Ruleset::V13) {
        return;
    }
    let rests_on_name = |ask: &&Arc<ApprovalRequest>| {
        let approver = match &ask.state {
            AskState::Approved { done, .. } => Some(done.by.as_str()),
            _ => None,
        };
        ask.state.live()
            && ask
                .author()
                .into_iter()
                .chain(approver)
                .any(|it| ledger.is_same_person(it, name.as_str()))
    };
    let void: Vec<AskId> = ledger.asks().values().filter(rests_on_name).map(|ask| ask.id).collect();
    for id in void {
        close_request(ledger, entry, id, AskState::Over { why: reasons::author_revoked(name) });
    }
    ledger.set_timers();
}

/// Closes the group's pending certifications, because its fence has ended.
pub(crate) fn close_certifications(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let void: Vec<AskId> = ledger
        .approvals
        .live_certifications()
        .filter(|ask| ask.group == *group)
        .map(|ask| ask.id)
        .collect();
    for id in void {
        let why = reasons::fence_ended();
        close_request(ledger, entry, id, AskState::Over { why });
    }
}

/// Stores a new approval request and emits its event.
pub(crate) fn insert_ask(ledger: &mut Ledger, entry: &mut Entry, mut ask: ApprovalRequest) {
    ledger.form().convert(&mut ask.cause);
    let id = ask.id;
    let group = ask.group.clone();
    let text = reasons::approval_requested(&ask.id, &ask.question());
    Arc::make_mut(&mut ledger.approvals.asks).insert(id, Arc::new(ask));
    entry.applied.push(Applied::Ask(id));
    ledger.emit(entry, EventKind::Ask, Some(group), text);
}
