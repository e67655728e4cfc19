//! Where two persons have to want a switch, nobody moves a group that is well where it is by himself.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::domain::{GroupName, SwitchoverId};
use biplane_kernel::ledger::{Command, FAILBACK};
use biplane_kernel::switchover::{Kind, Switchover};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// The oracle's own count of who wanted what.
#[derive(Debug, Default)]
pub(super) struct TwoPersons {
    /// Of which group, and who, by the index of that.
    proposed: BTreeMap<u64, Vec<(GroupName, String)>>,
    /// The index of what was proposed, and who approved, by the index of that.
    approved: BTreeMap<u64, Vec<(u64, String)>>,
    judged: BTreeSet<SwitchoverId>,
}

impl TwoPersons {
    /// Whether one person proposed it, and it began as another one approved.
    fn had_two(&self, s: &Switchover) -> bool {
        let approved = self.approved.get(&s.id.index).into_iter().flatten();
        approved.into_iter().any(|(asked, second)| {
            let proposed = self.proposed.get(asked).into_iter().flatten();
            proposed.into_iter().any(|(group, first)| *group == s.group && first != second)
        })
    }

    fn judge(&self, book: &Book, s: &Switchover) -> Finding {
        let by_people = matches!(s.kind, Kind::Planned | Kind::Forced);
        // One person may practise for a short time; and nobody is asked about the way home.
        if !by_people || s.drill.is_some() || s.by == FAILBACK {
            return Ok(());
        }
        let Some((_, cluster)) = book.decided_by(s) else { return Ok(()) };
        let settings = cluster.groups.get(&s.group);
        // Users of an exclusive group may be where nobody acts: then one person is enough.
        let wanted = settings.is_some_and(|it| it.two_persons && it.exclusive.is_none());
        let Some(from) = cluster.plane_index(&s.from).filter(|_| wanted) else { return Ok(()) };
        let what = (s.group.clone(), from);
        let entry = s.id.index;
        let well = [entry.saturating_sub(1), entry]
            .iter()
            .all(|at| book.reports.at(*at).good.contains(&what));
        if well && !self.had_two(s) {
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
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Propose(switch) => {
                    let wanted = (switch.moved.group.clone(), switch.by.clone());
                    self.proposed.entry(entry.index).or_default().push(wanted);
                }
                Command::Answer { by, ask, approve: true, .. } => {
                    let answer = (ask.index, by.clone());
                    self.approved.entry(entry.index).or_default().push(answer);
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
            self.judge(book, switchover)?;
        }
        Ok(())
    }
}
