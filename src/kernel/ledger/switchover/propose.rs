//! Applies proposed switchovers. One operator proposes and another approves, and the switchover
//! starts if the route and the configuration have not changed.

use std::sync::Arc;

use biplane_model::{AskId, reasons};

use super::admit::{Authorization, admit_switch, fail_on_first};
use super::command::{Move, Proposal, SwitchCommand};
use crate::ledger::access::proposer::is_from_proposer;
use crate::ledger::approval::apply::{close_request, forget_old_asks, insert_ask};
use crate::ledger::author::shortened;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{ApprovalRequest, AskState, Outcome, RefusalReason, Ruleset, limits};
use crate::policy::ASK_EXPIRES;

pub(crate) fn propose(
    ledger: &mut Ledger,
    entry: &mut Entry,
    switch: SwitchCommand,
) -> Result<AskId, RefusalReason> {
    if !ledger.has(Ruleset::V6) {
        return Err(RefusalReason::NeedsRuleset(Ruleset::V6.number()));
    }
    let switch = SwitchCommand { proposer: is_from_proposer(ledger, &switch), ..switch };
    if switch.proposer
        && let Some(ask) = admit_proposer(ledger, &switch)?
    {
        return Ok(ask);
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
        let rest = |it: &SwitchCommand| {
            (it.kind, it.moved.clone(), it.accept_loss, it.host_is_off, it.overrides.clone())
        };
        // The same request again is a retry. A different one replaces the open proposal.
        // So does any request of an operator, if the open one is a proposer's.
        let outranks = known.switch.proposer && !switch.proposer;
        if !outranks && rest(&known.switch) == rest(&switch) {
            return Ok(ask);
        }
        // A request that is refused replaces nothing.
        if outranks || ledger.has(Ruleset::V12) {
            fail_on_first(ledger.against_switch(&switch, Authorization::Two))?;
        }
        let why = reasons::proposal_replaced(&switch.by);
        close_request(ledger, entry, ask, AskState::Over { why });
    }
    // Do not request approval for a switchover that could not start.
    let wanted = admit_switch(ledger, &switch, Authorization::Two)?;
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
    let id = AskId { index: entry.index, nth: entry.approvals_opened };
    entry.approvals_opened += 1;
    let ask = ApprovalRequest {
        id,
        group: group.clone(),
        to: switch.moved.to.clone(),
        base: switch.moved.base,
        cause,
        at: ledger.wall,
        until: ledger.time + expires,
        state: AskState::Open {},
        certifies: None,
        shifts: None,
        proposes: Some(Arc::new(Proposal { switch, config: ledger.config_version() })),
    };
    insert_ask(ledger, entry, ask);
    forget_old_asks(ledger);
    ledger.set_timers();
    Ok(id)
}

impl Ledger {
    /// Returns the outcome of a proposer's request that would change nothing: a refusal, or the
    /// request that it repeats. A controller answers these without a log entry, so that a program
    /// in a loop fills neither the log nor the stored outcomes.
    pub fn foregone_proposal(&self, switch: &SwitchCommand) -> Option<Outcome> {
        let judged = switch.proposer.then(|| admit_proposer(self, switch))?;
        judged
            .map(|repeated| repeated.map(Outcome::Asked))
            .unwrap_or_else(|why| Some(Outcome::Refused(why)))
    }
}

/// Checks whether a proposer may make this request. Returns the earlier request if this one repeats
/// it.
fn admit_proposer(ledger: &Ledger, switch: &SwitchCommand) -> Result<Option<AskId>, RefusalReason> {
    if let Some(ask) = ledger.approvals.proposed_before(switch) {
        return Ok(Some(ask));
    }
    fail_on_first(ledger.against_switch(switch, Authorization::Two))?;
    let Move { group, to, base } = &switch.moved;
    let recent = || ledger.approvals.recent_of_proposers(ledger.time);
    for ask in recent().filter(|ask| (&ask.group, &ask.to, &ask.base) == (group, to, base)) {
        match &ask.state {
            // This is the proposer's own request. One by another proposer was refused above.
            AskState::Open {} => return Ok(Some(ask.id)),
            AskState::Denied { done } => {
                return Err(RefusalReason::Proposer(reasons::proposal_denied(&done.by, &ask.id)));
            }
            _ => {}
        }
    }
    let own = recent().filter(|ask| ask.proposer() == Some(switch.by.as_str()));
    let full = if own.count() >= limits::PROPOSALS_EACH {
        reasons::too_many_own_proposals(&switch.by, &limits::PROPOSALS_EACH)
    } else if recent().count() >= limits::PROPOSALS {
        reasons::too_many_proposals(&limits::PROPOSALS)
    } else {
        return Ok(None);
    };
    Err(RefusalReason::Proposer(full))
}
