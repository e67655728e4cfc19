//! Checks whether an operator may start a switchover. The command and its dry run use the same
//! functions: the command is refused with the first obstacle, and the dry run lists all of them.

use biplane_model::{Reason, reasons};

use super::command::SwitchCommand;
use crate::ledger::arbiter::{Intent, Stage, admit};
use crate::ledger::author::shortened;
use crate::ledger::{Ledger, RefusalReason, Ruleset};
use crate::switchover::{Kind, Origin, Switchover};

/// The way in which an operator requests a switchover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authorization {
    /// One operator acts alone, and the switchover starts immediately.
    One,
    /// One operator proposes it, and a second must approve.
    Two,
}

/// Returns the first refusal in `against` as an error, if there is one.
pub(crate) fn fail_on_first(against: Vec<RefusalReason>) -> Result<(), RefusalReason> {
    against.into_iter().next().map_or(Ok(()), Err)
}

impl Ledger {
    /// Returns all obstacles to starting or proposing a switchover.
    pub fn against_switch(&self, command: &SwitchCommand, by: Authorization) -> Vec<RefusalReason> {
        let moved = &command.moved;
        let mut against = Vec::new();
        if command.host_is_off && !self.has(Ruleset::V15) {
            against.push(RefusalReason::NeedsRuleset(Ruleset::V15.number()));
        }
        // One person may move a group that has failed, but a wrong confirmation makes two primaries.
        let wants_two = self.protected_by_two(&moved.group).next().is_some();
        match by {
            Authorization::One
                if self.takes_two(&moved.group) || (command.host_is_off && wants_two) =>
            {
                against.push(RefusalReason::TwoPersons(moved.group.clone()));
            }
            Authorization::One => {}
            Authorization::Two if !self.has(Ruleset::V6) => {
                against.push(RefusalReason::NeedsRuleset(Ruleset::V6.number()));
            }
            Authorization::Two => {
                against.extend(
                    self.approvals.proposed_by_another(command).map(RefusalReason::AskOpen),
                );
            }
        }
        against.extend(against_proposer(self, command).map(RefusalReason::Proposer));
        against.extend(self.arbitrate(&intent_of(command), Stage::Start));
        against
    }
}

/// Returns the obstacle to a proposer's request, if any. A proposer may skip no check. It does not
/// count for the two-person rule either, or one operator with an AI assistant could move the group
/// alone.
fn against_proposer(ledger: &Ledger, command: &SwitchCommand) -> Option<Reason> {
    let SwitchCommand { moved, kind, accept_loss, overrides, by, proposer, .. } = command;
    if !proposer {
        return None;
    }
    if *kind != Kind::Planned || accept_loss.is_some() || !overrides.is_empty() {
        return Some(reasons::proposer_only_proposes(&by));
    }
    ledger.takes_two(&moved.group).then(|| reasons::proposer_is_no_second_person(&moved.group))
}

pub(crate) fn admit_switch(
    ledger: &Ledger,
    command: &SwitchCommand,
    by: Authorization,
) -> Result<Switchover, RefusalReason> {
    fail_on_first(ledger.against_switch(command, by))?;
    let mut admitted =
        admit(ledger, &intent_of(command), &command.by, shortened(command.reason.clone()).into())?;
    if command.host_is_off {
        admitted.handover.is_host_off = true;
        admitted.skipped.push(reasons::skipped_stop_of_host(&admitted.from));
    }
    Ok(admitted)
}

fn intent_of(command: &SwitchCommand) -> Intent {
    Intent {
        kind: command.kind,
        accepted_loss: command.accept_loss,
        overrides: command.overrides.clone(),
        ..Intent::new(command.moved.clone(), Origin::Operator)
    }
}
