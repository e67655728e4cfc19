//! Oracle for the two-person rule: where it applies, a single operator cannot move a group off a
//! healthy plane.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, FAILBACK};
use biplane_kernel::switchover::{Kind, Switchover};
use biplane_model::{GroupName, LedgerTime, PlaneName, SwitchoverId};

use super::review::is_practice;
use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// A generous bound on the time for which evidence of failing users counts.
const EVIDENCE_LIFE: Duration = Duration::from_secs(12);

/// The oracle's own record of proposals and approvals.
#[derive(Clone, Debug, Default)]
pub(super) struct TwoPersons {
    /// The group and the proposer, by the log index of the proposal.
    proposed: BTreeMap<u64, Vec<(GroupName, String)>>,
    /// The index of the proposal and the approver, by the log index of the approval.
    approved: BTreeMap<u64, Vec<(u64, String)>>,
    /// The times of the logged evidence that a plane fails the users of a group, by log index.
    users_failed: BTreeMap<(GroupName, PlaneName), BTreeMap<u64, LedgerTime>>,
    judged: BTreeSet<SwitchoverId>,
}

impl TwoPersons {
    /// Returns whether one operator proposed the switchover and another one's approval started it.
    fn had_two(&self, s: &Switchover) -> bool {
        let approved = self.approved.get(&s.id.index).into_iter().flatten();
        approved.into_iter().any(|(asked, second)| {
            let proposed = self.proposed.get(asked).into_iter().flatten();
            proposed.into_iter().any(|(group, first)| *group == s.group && first != second)
        })
    }

    fn judge(&self, book: &Book, s: &Switchover) -> Finding {
        let by_people = matches!(s.kind, Kind::Planned | Kind::Forced);
        // A failback needs no approval.
        if !by_people || s.by == FAILBACK {
            return Ok(());
        }
        let Some((_, cluster)) = book.decided_by(s) else { return Ok(()) };
        let settings = cluster.groups.get(&s.group);
        // An exclusive group may be routed to a plane where it is not running. One operator is
        // enough then, so exclusive groups are not checked.
        let wanted = settings.is_some_and(|it| it.two_persons && it.exclusive.is_none());
        let Some(from) = cluster.plane_index(&s.from).filter(|_| wanted) else { return Ok(()) };
        let what = (s.group.clone(), from);
        let entry = s.id.index;
        let well = book.reports.stayed_good(entry, &what);
        // A plane that fails its users is not healthy, whatever the checks report.
        let failed = self.users_failed.get(&(s.group.clone(), s.from.clone()));
        let last = failed.and_then(|times| times.range(..=entry).next_back());
        let users_fail =
            last.zip(s.steps.first()).is_some_and(|((_, at), step)| step.at <= *at + EVIDENCE_LIFE);
        if well && !users_fail && !self.had_two(s) {
            return Err(format!(
                "{} moves {}, which is healthy on {}, without a second person's approval",
                s.id, s.group, s.from
            ));
        }
        Ok(())
    }
}

impl Oracle for TwoPersons {
    fn name(&self) -> &'static str {
        "two_persons"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        let Some(envelope) = &entry.envelope else { return Ok(()) };
        for command in &envelope.commands {
            match command {
                Command::Propose(switch) => {
                    let wanted = (switch.moved.group.clone(), switch.by.clone());
                    self.proposed.entry(entry.index).or_default().push(wanted);
                }
                Command::Answer { by, ask, approve: true, .. } => {
                    let answer = (ask.index, by.clone());
                    self.approved.entry(entry.index).or_default().push(answer);
                }
                Command::UsersFail { group, plane, .. } => {
                    let times = self.users_failed.entry((group.clone(), plane.clone()));
                    times.or_default().insert(entry.index, envelope.at);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if book.settings.blind() {
            return Ok(());
        }
        for (id, switchover) in view.ledger.switchovers().iter().rev() {
            if !self.judged.insert(*id) {
                break;
            }
            // One operator may run a short drill.
            if !is_practice(&view.ledger, switchover) {
                self.judge(book, switchover)?;
            }
        }
        Ok(())
    }
}
