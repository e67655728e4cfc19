//! Applies the commands that raise the ruleset, and that name the operator who did so.

use biplane_model::reasons;

use super::command::UpgradeCommand;
use crate::ledger::round::apply::leave_closed_rounds;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{EventKind, Outcome, RefusalReason, Ruleset};

pub(crate) fn raise_ruleset(ledger: &mut Ledger, entry: &Entry, ruleset: u32) {
    // The lease table gains the orders for processes, and agents get a table only with a new revision.
    if ledger.ruleset < ruleset && ruleset >= Ruleset::V14.number() && !ledger.tenures().is_empty()
    {
        ledger.routing.revise(entry.index);
    }
    ledger.ruleset = ledger.ruleset.max(ruleset);
    leave_closed_rounds(ledger);
}

pub(crate) fn finish_upgrade(
    ledger: &mut Ledger,
    entry: &mut Entry,
    it: UpgradeCommand,
) -> Outcome {
    let UpgradeCommand { by, ruleset, lost, .. } = it;
    if ledger.ruleset() < ruleset {
        return Outcome::Refused(RefusalReason::NeedsRuleset(ruleset));
    }
    let lost = Some(lost).filter(|lost| !lost.is_empty());
    ledger.emit(
        entry,
        EventKind::Configured,
        None,
        reasons::upgrade_finished(&ruleset, &by, &lost),
    );
    Outcome::Done {}
}
