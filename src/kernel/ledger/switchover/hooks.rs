//! Hooks of a switchover, and replication lag.

use biplane_model::{GroupName, PlaneName, Reason, SwitchoverId, reasons};

use super::command::HookReceipt;
use super::kept::SwitchoverKey;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, RefusalReason, Refused, Ruleset};
use crate::switchover::{Hook, HookNote, Hooks, Kind, KnownLag, State, Switchover};

impl Ledger {
    /// Returns the hooks of a switchover's group.
    pub fn hooks(&self, switchover: &Switchover) -> Option<&Hooks> {
        Some(&self.settings.group(&switchover.group)?.hooks)
    }

    /// Returns whether a switchover may proceed from its prechecks. A planned one needs its
    /// `before` hook, if any, to have succeeded or been skipped.
    pub fn prepared(&self, switchover: &Switchover) -> bool {
        let wanted = switchover.kind == Kind::Planned
            && self.hooks(switchover).is_some_and(|hooks| hooks.before.is_some());
        let note = switchover.handover.hooks.get(&Hook::Before);
        !wanted || note.is_some_and(|note| note.passed || note.skipped_by.is_some())
    }

    /// Checks, as far as the log shows, that the target's data is close enough to what the source
    /// wrote before it was fenced.
    pub fn caught_up(&self, switchover: &Switchover) -> Result<(), RefusalReason> {
        if let Some(why) = self.against_promotion(switchover) {
            return Err(RefusalReason::Behind(why));
        }
        let Some(replication) = self.hooks(switchover).and_then(|hooks| hooks.replication.as_ref())
        else {
            return Ok(());
        };
        let fence = self.tenure(&switchover.group).and_then(|lease| lease.fence_standing());
        let note = switchover.handover.hooks.get(&Hook::Replication);
        let note = note.filter(|note| fence.is_some_and(|fence| note.fence == Some(fence.index)));
        let near = |lag: u64| u128::from(lag) <= replication.max_lag.as_millis();
        let lag = note.and_then(|note| note.lag_ms);
        let accepted = switchover.handover.accepted_loss.is_some_and(|loss| loss.covers(lag));
        match note {
            Some(_) if lag.is_some_and(near) || accepted => Ok(()),
            Some(note) => Err(RefusalReason::Behind(behind(note))),
            None => Err(RefusalReason::Behind(reasons::lag_not_asked())),
        }
    }

    /// Returns the last reported lag of the group's standby plane, or `None` if there is none or
    /// the group has no `replication` hook.
    pub fn known_lag(&self, group: &GroupName) -> Option<&KnownLag> {
        let settings = self.settings.group(group)?;
        settings.hooks.replication.as_ref()?;
        let route = self.routes().get(group)?;
        let known = self.groups().get(group)?.lag.as_ref()?;
        (known.plane != route.plane).then_some(known)
    }
}

/// Records the result of a switchover's hook.
pub(crate) fn hook_ended(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: SwitchoverId,
    receipt: HookReceipt,
) {
    if let Err(reason) = takes_receipt(ledger, id, &receipt) {
        return entry.refuse(Refused::Hook(id, receipt.hook), reason);
    }
    let HookReceipt { hook, passed, text, lag_ms, fence } = receipt;
    let text = ledger.bounded(text);
    let note = HookNote {
        passed,
        text: text.clone(),
        lag_ms,
        fence,
        skipped_by: None,
        at: ledger.time,
        wall: ledger.wall,
    };
    ledger.switchovers.change(id, |s| {
        s.handover.hooks.insert(hook, note);
        s.handover.owes_after &= hook != Hook::After;
        s.handover.owes_undo &= hook != Hook::Undo;
    });
    entry.applied.push(Applied::Switchover(id));
    if !passed && hook != Hook::Replication {
        let group = ledger.switchovers().get(&id).map(|s| s.group.clone());
        let text = reasons::hook_failed(&id, &hook, &text);
        ledger.emit(entry, EventKind::Switchover, group, text);
    }
}

/// Records the replication lag that the leader measured. A report about the active plane is
/// ignored.
pub(crate) fn note_lag(ledger: &mut Ledger, group: &GroupName, plane: PlaneName, lag_ms: u64) {
    let acts = ledger.routes().get(group).is_none_or(|route| route.plane == plane);
    let asked = ledger.settings.group(group);
    let asked = asked.is_some_and(|settings| settings.hooks.replication.is_some());
    if acts || !asked || !ledger.has(Ruleset::V4) {
        return;
    }
    let known = KnownLag { plane, lag_ms, at: ledger.time, wall: ledger.wall };
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        *state.lag = Some(known);
    }
}

fn takes_receipt(
    ledger: &Ledger,
    id: SwitchoverId,
    receipt: &HookReceipt,
) -> Result<(), RefusalReason> {
    if !ledger.has(Ruleset::V4) {
        return Err(RefusalReason::Unknown("hooks are not known yet".into()));
    }
    let switchover = ledger.switchovers().get(&id).ok_or(RefusalReason::NoSuchSwitchover(id))?;
    let state = switchover.state;
    let fence = ledger.tenure(&switchover.group).and_then(|lease| lease.fence_standing());
    let in_place = match receipt.hook {
        Hook::Before => state == State::Preparing,
        Hook::Replication => {
            state == State::Fencing && fence.is_some_and(|fence| receipt.fence == Some(fence.index))
        }
        Hook::After => state == State::Done && switchover.handover.owes_after,
        Hook::Undo => switchover.is_undo_due(),
        Hook::Wake | Hook::Journey => false,
    };
    if in_place { Ok(()) } else { Err(RefusalReason::NotNow(state)) }
}

/// Describes the lag in a hook's result.
fn behind(note: &HookNote) -> Reason {
    note.lag_ms.map_or_else(|| reasons::lag_unknown(&note.text), |lag| reasons::lag(&lag))
}
