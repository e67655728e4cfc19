//! Starts a shift away from a slow plane (a relief), or asks an operator to approve one. A majority
//! of the controllers must have found the active plane worse in their plane comparisons.

use std::collections::BTreeSet;

use biplane_model::{
    AskId, DrillId, Epoch, Field, GroupName, MemberId, Reason, ShiftId, reasons, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::apply::begin_shift;
use super::command::ShiftCommand;
use super::state::ShiftKey;
use crate::ledger::approval::apply::{close_request, forget_old_asks, insert_ask};
use crate::ledger::author::Attribution;
use crate::ledger::drill::relief::{lend_group, note_relief};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::users::trial::note_relief_start;
use crate::ledger::{ApprovalRequest, AskState, Evidence, RequestKey};
use crate::policy::{Facts, Hold, Mode, WhenSlow, automatic_holds};
use crate::served::Share;
use crate::shift::{Relief, Shift, limits, relief_steps};
use crate::switchover::Origin;

/// The finding of a majority of the controllers that a group's active plane is worse than usual,
/// and worse than the other plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReliefCommand {
    pub group: GroupName,
    /// The epoch of the route that the finding is about.
    pub base: Epoch,
    /// The drill whose fault was injected at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The controllers that have the finding.
    pub members: BTreeSet<MemberId>,
    /// The finding of one of them.
    pub finding: Reason,
    /// Whether the other plane has already carried the load that is expected.
    pub capacity_proven: bool,
}

/// How a relief may start.
pub(crate) enum ReliefStart {
    Automatic,
    /// An operator must approve it. The holds are those that prevent an automatic start.
    Ask(Vec<Hold>),
}

impl Ledger {
    /// Returns how the relief would start now, or `None` if it may not.
    pub(crate) fn relief_start(&self, command: &ReliefCommand) -> Option<ReliefStart> {
        let ReliefCommand { group, base, drill, members, .. } = command;
        let controllers = &self.config()?.members;
        let agreeing = controllers.values().filter(|it| members.contains(&it.id)).count();
        let facts = self.facts(group, Evidence::Reports)?;
        let when_slow = facts.policy.when_slow?;
        let mut obstacles = self.against_shift(group, &relief_steps(command.capacity_proven));
        let is_due = if let Some(drill) = drill {
            obstacles.retain(|it| !it.is(&reasons::in_progress(drill)));
            self.awaits_relief(group) == Some(*drill)
        } else {
            self.groups().get(group)?.next_relief.is_none_or(|at| at <= self.time)
        };
        let may_start = agreeing * 2 > controllers.len()
            && self.routes().get(group)?.epoch == *base
            && is_due
            && facts.mode() != Mode::Observe
            && obstacles.is_empty()
            && (drill.is_some() || self.against_trial(group, Share::default()).is_none());
        let holds = match when_slow {
            WhenSlow::Auto => holds_of_relief(self.counting_trials(group, facts)),
            WhenSlow::Ask => return may_start.then(|| ReliefStart::Ask(Vec::new())),
        };
        let start = if holds.is_empty() { ReliefStart::Automatic } else { ReliefStart::Ask(holds) };
        may_start.then_some(start)
    }

    /// Returns why a running relief may no longer go on without an operator.
    pub(super) fn against_relief(&self, shift: &Shift) -> Option<Reason> {
        if self.drill_of_shift(shift).is_some_and(|drill| drill.verdict.is_some()) {
            return Some(reasons::fault_over());
        }
        shift.relief.filter(|relief| *relief == Relief::Automatic)?;
        let facts = self.facts(&shift.group, Evidence::Reports)?;
        if self.trial_of_errors(shift).is_some() {
            let is_allowed = facts.policy.max_errors.is_some() && facts.mode() == Mode::Auto;
            return (!is_allowed).then(reasons::trial_turned_off);
        }
        if facts.policy.when_slow != Some(WhenSlow::Auto) {
            return Some(reasons::relief_turned_off());
        }
        holds_of_relief(facts).first().map(Field::reason)
    }

    /// Returns whether the shift is a relief that no operator has approved, and no drill has caused.
    pub(crate) fn is_automatic_relief(&self, shift: Option<ShiftId>) -> bool {
        let shift = shift.and_then(|id| self.shifts().kept.get(&id));
        shift.is_some_and(|it| {
            it.relief == Some(Relief::Automatic) && self.drill_of_shift(it).is_none()
        })
    }
}

fn holds_of_relief(facts: Facts<'_>) -> Vec<Hold> {
    // The points of view are those of the agreeing controllers, not those of health votes.
    automatic_holds(&Facts { two_sites_voted: true, ..facts })
}

/// Starts the relief or opens its approval request, if the guards allow it.
pub(crate) fn relieve(ledger: &mut Ledger, entry: &mut Entry, command: ReliefCommand) {
    let Some(start) = ledger.relief_start(&command) else { return };
    let ReliefCommand { group, base, drill, members, finding, capacity_proven } = command;
    let Some(config) = ledger.config().cloned() else { return };
    let to = ledger.routes().get(&group).and_then(|route| config.other_plane(&route.plane));
    let (Some(to), Some(settings)) = (to, config.groups.get(&group)) else { return };
    let expires = settings.policy.ask_expires;
    // A drill must not make a real relief wait.
    if drill.is_none()
        && let Some(state) = ledger.groups.shift_mut(&group, ShiftKey(()))
    {
        *state.next_relief = Some(ledger.time + expires.max(limits::RELIEF_PAUSE));
    }
    let finding = ledger.bounded(finding);
    let cause = reasons::relief_cause(&members.len(), &config.members.len(), &finding);
    let id = AskId { index: entry.index, nth: entry.approvals_opened };
    let ask = matches!(start, ReliefStart::Ask(_)).then_some(id);
    let cause = note_relief(ledger, entry, &group, cause, ask);
    let steps = relief_steps(capacity_proven);
    let ReliefStart::Ask(holds) = start else {
        begin_for_slowness(ledger, entry, group, steps, &cause, None, drill.is_some());
        return;
    };
    let ask = ApprovalRequest {
        id,
        group,
        to: to.clone(),
        base,
        cause: match holds.first() {
            Some(hold) => reasons::relief_held(&cause, hold),
            None => cause,
        },
        at: ledger.wall,
        until: ledger.time + expires,
        state: AskState::Open {},
        certifies: None,
        proposes: None,
        shifts: Some(steps),
    };
    entry.approvals_opened += 1;
    insert_ask(ledger, entry, ask);
    forget_old_asks(ledger);
    ledger.set_timers();
}

/// Applies an operator's approval of a relief. If the shift has obstacles now, its record says so.
pub(crate) fn approve_relief(
    ledger: &mut Ledger,
    entry: &mut Entry,
    ask: &ApprovalRequest,
    steps: &[u8],
    done: Attribution,
) {
    let ApprovalRequest { id, group, base, cause, .. } = ask;
    let is_current = ledger.routes().get(group).is_some_and(|route| route.epoch == *base);
    let is_drill = ledger.is_ask_of_drill(ask);
    let begin = || {
        begin_for_slowness(
            ledger,
            entry,
            group.clone(),
            steps.to_vec(),
            cause,
            Some(&done.by),
            is_drill,
        )
    };
    let state = match is_current.then(begin).flatten() {
        Some(shift) => AskState::Shifted { done, shift },
        None => AskState::Over { why: reasons::route_changed() },
    };
    close_request(ledger, entry, *id, state);
    ledger.set_timers();
}

fn begin_for_slowness(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: GroupName,
    shares: Vec<u8>,
    cause: &Reason,
    approved_by: Option<&str>,
    is_drill: bool,
) -> Option<ShiftId> {
    let steps = ReliefSteps {
        shares,
        bake_ms: whole_ms(limits::RELIEF_BAKE),
        answers: limits::RELIEF_ANSWERS,
    };
    let id = begin_relief(ledger, entry, group, steps, cause, approved_by, is_drill)?;
    if !is_drill {
        note_relief_start(ledger, id);
    }
    Some(id)
}

/// The percentages of users on the target, and the shortest duration of each step.
pub(crate) struct ReliefSteps {
    pub(crate) shares: Vec<u8>,
    pub(crate) bake_ms: u64,
    /// Fewest requests in a step.
    pub(crate) answers: u64,
}

pub(crate) fn begin_relief(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: GroupName,
    steps: ReliefSteps,
    cause: &Reason,
    approved_by: Option<&str>,
    is_drill: bool,
) -> Option<ShiftId> {
    let command = ShiftCommand {
        request: RequestKey::OF_NO_CLIENT,
        by: approved_by.unwrap_or("quorum").to_owned(),
        group: group.clone(),
        steps: steps.shares,
        bake_ms: steps.bake_ms,
        answers: steps.answers,
        admit_permille: None,
        trial: false,
        // The text is stored, so it must be the same in every version.
        reason: cause.legacy(),
    };
    let mut begin =
        |ledger: &mut Ledger, command| begin_shift(ledger, entry, command, Origin::Shift).ok();
    let id = if is_drill {
        lend_group(ledger, &group, |ledger| begin(ledger, command))?
    } else {
        begin(ledger, command)?
    };
    let relief = if approved_by.is_some() { Relief::Approved } else { Relief::Automatic };
    ledger.shifts.change(id, |shift| shift.relief = Some(relief));
    Some(id)
}
