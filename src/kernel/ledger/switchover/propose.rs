//! Switches that two persons have to want, at apply: one proposes, another approves, and it begins if nothing that it rested on has changed.

use std::sync::Arc;

use super::admit::{By, admit_switch};
use super::command::{Proposal, SwitchCommand};
use crate::kernel::domain::{AskId, reasons};
use crate::kernel::ledger::approval::apply::{end_ask, insert_ask};
use crate::kernel::ledger::author::shortened;
use crate::kernel::ledger::state::{Entry, Ledger};
use crate::kernel::ledger::{Ask, AskState, KINDS_SINCE, RefusalReason};
use crate::kernel::policy::ASK_EXPIRES;

pub(crate) fn propose(
    ledger: &mut Ledger,
    entry: &mut Entry,
    switch: SwitchCommand,
) -> Result<AskId, RefusalReason> {
    if ledger.ruleset() < KINDS_SINCE {
        return Err(RefusalReason::NeedsRuleset(KINDS_SINCE));
    }
    let group = switch.moved.group.clone();
    if let Some(ask) = ledger.approvals.proposed_before(&switch) {
        return Ok(ask);
    }
    if let Some(ask) = ledger.approvals.proposed_by_another(&switch) {
        return Err(RefusalReason::AskOpen(ask));
    }
    let open = ledger.approvals.live_proposals().find(|(ask, _)| ask.group == group);
    if let Some((ask, known)) = open.map(|(ask, known)| (ask.id, Arc::clone(known))) {
        let rest =
            |it: &SwitchCommand| (it.kind, it.moved.clone(), it.accept_loss, it.overrides.clone());
        // The same word again, by a person who did not see the answer; or another one in its place.
        if rest(&known.switch) == rest(&switch) {
            return Ok(ask);
        }
        let why = reasons::proposal_replaced(&switch.by);
        end_ask(ledger, entry, ask, AskState::Over { why });
    }
    // What cannot begin now is not asked about.
    let wanted = admit_switch(ledger, &switch, By::Two)?;
    let reason = shortened(switch.reason.clone());
    let cause = reasons::move_proposed(
        &switch.by,
        &switch.kind,
        &wanted.skipped,
        &switch.accept_loss,
        &reason,
    );
    let config = ledger.config().ok_or(RefusalReason::NotConfigured)?;
    let expires = config.groups.get(&group).map_or(ASK_EXPIRES, |it| it.policy.ask_expires);
    let id = AskId { index: entry.index, nth: entry.asked };
    entry.asked += 1;
    let ask = Ask {
        id,
        group: group.clone(),
        to: switch.moved.to.clone(),
        base: switch.moved.base,
        cause,
        at: ledger.wall,
        until: ledger.time + expires,
        state: AskState::Open {},
        certifies: None,
        proposes: Some(Arc::new(Proposal { switch, config: ledger.config_version() })),
    };
    insert_ask(ledger, entry, ask);
    ledger.approvals.forget_old();
    ledger.set_timers();
    Ok(id)
}
