//! Applies replacements and address changes (moves) of controllers.
//!
//! ```text
//! request → planned ─admit→ learner ─enter→ joint ─leave→ (new config is active)
//!              │               │                            └─release→ (old one stops)
//!              │               └─cancel→ cancelling ─dismiss→ (nothing has changed)
//!              └─cancel→ (nothing has changed)
//! ```

use std::sync::Arc;

use biplane_model::{MemberId, Reason, reasons};

use super::command::{MemberWish, NewFile, Transition};
use super::plan;
use super::state::{MemberStore, Members, Replacement, ReplacementStep as Step, Retired};
use crate::ledger::author::shortened;
use crate::ledger::settings::apply::take_config;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, RefusalReason, Refused};

pub(crate) fn advance_replacement(
    ledger: &mut Ledger,
    entry: &mut Entry,
    plan: u64,
    step: Transition,
) {
    match take_step(ledger, entry, plan, step) {
        Some(()) => entry.applied.push(Applied::Members),
        None => entry.refuse(Refused::Command, RefusalReason::Members(reasons::step_outdated())),
    }
}

pub(crate) fn release(ledger: &mut Ledger, controller: MemberId) {
    if let Some(retired) = ledger.members.edit().retired.get_mut(&controller) {
        retired.released = true;
    }
}

fn emit_event(ledger: &mut Ledger, entry: &mut Entry, text: Reason) {
    ledger.emit(entry, EventKind::Member, None, text);
}

pub(crate) fn grant(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    reason: String,
    operation: MemberWish,
) -> Result<(), RefusalReason> {
    let reason = shortened(reason);
    entry.applied.push(Applied::Members);
    match operation {
        MemberWish::Replace { file, hold, living, accept_site } => {
            let (old, new) = plan::replacement(ledger, &file, living, accept_site)?;
            emit_event(
                ledger,
                entry,
                reasons::replacement_planned(&new.name, &new.id, &old, &by, &reason),
            );
            let plan = entry.index;
            let at = ledger.wall;
            let text = file.text;
            let step = Step::Planned;
            let promoted = false;
            let since = plan;
            let controllers = ledger.members.edit();
            controllers.highest_id = new.id.0;
            controllers.change = Some(Replacement {
                plan,
                by,
                reason,
                at,
                old,
                new,
                text,
                hold,
                promoted,
                step,
                since,
            });
            Ok(())
        }
        MemberWish::Move { file, member } => relocate(ledger, entry, (by, reason), file, member),
        MemberWish::Promote {} => {
            let change = ledger.members.edit().change.as_mut();
            let change = change
                .filter(|it| it.step != Step::Cancelling)
                .ok_or_else(no_replacement_refusal)?;
            (change.hold, change.promoted) = (false, true);
            let text = reasons::replacement_promoted(&change.new.name, &by, &reason);
            emit_event(ledger, entry, text);
            Ok(())
        }
        MemberWish::Cancel {} => cancel(ledger, entry, &by, &reason),
    }
}

fn no_replacement_refusal() -> RefusalReason {
    RefusalReason::Members(reasons::no_replacement())
}

fn relocate(
    ledger: &mut Ledger,
    entry: &mut Entry,
    (by, reason): (String, String),
    file: NewFile,
    id: MemberId,
) -> Result<(), RefusalReason> {
    let controller = plan::moved(ledger, &file, id)?;
    let config = ledger.config().ok_or(RefusalReason::NotConfigured)?;
    let new = plan::exchanged(config, id, &controller);
    ledger.members.edit().moved.insert(id);
    emit_event(
        ledger,
        entry,
        reasons::controller_moved(&controller.name, &controller.member_address, &by),
    );
    take_config(ledger, entry, new, (by, reason), file.text);
    Ok(())
}

fn cancel(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    reason: &str,
) -> Result<(), RefusalReason> {
    let change = ledger.members.edit().change.as_mut().ok_or_else(no_replacement_refusal)?;
    let text = reasons::replacement_cancelled(&change.new.name, &by, &reason);
    match change.step {
        Step::Planned => dismiss(ledger, entry),
        Step::Learner => (change.step, change.since) = (Step::Cancelling, entry.index),
        Step::Joint => {
            return Err(RefusalReason::Members(reasons::replacement_past_return(&change.new.name)));
        }
        Step::Cancelling => return Ok(()),
    }
    emit_event(ledger, entry, text);
    Ok(())
}

/// Retires the new controller of a cancelled replacement. It never voted, so it is released
/// immediately.
fn dismiss(ledger: &mut Ledger, entry: &Entry) {
    let controllers = ledger.members.edit();
    if let Some(Replacement { new, .. }) = controllers.change.take() {
        controllers.retire(new.id, Retired { name: new.name, index: entry.index, released: true });
    }
}

/// Advances the replacement. Returns `None` if `step` is not the next step of the replacement in
/// progress.
fn take_step(ledger: &mut Ledger, entry: &mut Entry, plan: u64, step: Transition) -> Option<()> {
    let change = ledger.members.edit().change.as_mut().filter(|change| change.plan == plan)?;
    match (change.step, step) {
        (Step::Planned, Transition::Admit) => {
            (change.step, change.since) = (Step::Learner, entry.index);
            let text = reasons::controller_admitted(&change.new.name);
            emit_event(ledger, entry, text);
        }
        (Step::Learner, Transition::Enter) => {
            (change.step, change.since) = (Step::Joint, entry.index)
        }
        (Step::Joint, Transition::Leave) => finish(ledger, entry)?,
        (Step::Cancelling, Transition::Dismiss) => dismiss(ledger, entry),
        (Step::Planned | Step::Learner | Step::Joint | Step::Cancelling, _) => return None,
    }
    Some(())
}

/// Completes the replacement. Health votes, DNS and the comparison of state digests follow the
/// configuration, so they all change at this entry.
fn finish(ledger: &mut Ledger, entry: &mut Entry) -> Option<()> {
    let config = Arc::clone(ledger.config()?);
    let Replacement { by, reason, old, new, text, .. } = ledger.members.edit().change.take()?;
    let name = config.name_of(old)?.clone();
    emit_event(ledger, entry, reasons::controller_replaced(&new.name, &new.id, &name, &old));
    ledger.members.edit().retire(old, Retired { name, index: entry.index, released: false });
    take_config(ledger, entry, plan::exchanged(&config, old, &new), (by, reason), text);
    Some(())
}

impl MemberStore {
    /// Returns the controllers for a change. They are copied first if a published snapshot of the
    /// state shares them.
    fn edit(&mut self) -> &mut Members {
        Arc::make_mut(&mut self.members)
    }
}
