//! Oracle for guarantee P4 (who decides):
//!
//! - In the modes `ask` and `observe`, no switchover is automatic.
//! - An approved switchover follows a logged approval of a request for exactly that move.
//! - With a drill requirement (`license`), an automatic switchover needs a successful drill within
//!   the configured period.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::drill::{Drill, DrillKind};
use biplane_kernel::ledger::{Command, Mode, limits};
use biplane_kernel::switchover::{Kind, Step, Switchover};
use biplane_model::{GroupName, PlaneName, Stamp, SwitchoverId, Verdict, whole_ms};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// The oracle's own record of approval requests and approvals.
#[derive(Clone, Debug, Default)]
pub(super) struct Permitted {
    /// The moves for which approval was requested, by the log index of the request.
    asked: BTreeMap<u64, Vec<(GroupName, PlaneName)>>,
    /// Each approval as (its log index, the log index of the request).
    approved: Vec<(u64, u64)>,
    judged: BTreeSet<SwitchoverId>,
}

impl Permitted {
    fn judge(&self, book: &Book, view: &View, s: &Switchover) -> Finding {
        let settings = book.decided_by(s).and_then(|(_, cluster)| cluster.groups.get(&s.group));
        let mode = settings.map(|settings| settings.policy.mode);
        if s.kind == Kind::Automatic && mode.is_some_and(|mode| mode != Mode::Auto) {
            return Err(format!(
                "{} moves {} automatically, although it needs approval",
                s.id, s.group
            ));
        }
        let requirement = settings.and_then(|settings| settings.policy.license);
        if let Some(requirement) =
            requirement.filter(|_| s.kind == Kind::Automatic && s.drill.is_none())
            && !drilled(book, view, s, requirement)
        {
            return Err(format!(
                "{} moves {} automatically, although its drill requirement is not met",
                s.id, s.group
            ));
        }
        if s.kind != Kind::Approved || book.settings.blind() {
            return Ok(());
        }
        let of = |asked: u64| self.asked.get(&asked).map_or(&[][..], Vec::as_slice);
        let same = |(group, to): &(GroupName, PlaneName)| *group == s.group && *to == s.to;
        let yes =
            self.approved.iter().any(|(at, asked)| *at < s.id.index && of(*asked).iter().any(same));
        if yes {
            return Ok(());
        }
        Err(format!("{} moves {} to {}, without approval", s.id, s.group, s.to))
    }
}

/// Returns whether a drill that moved the group succeeded at most `license` before the switchover
/// was decided.
fn drilled(book: &Book, view: &View, s: &Switchover, requirement: Duration) -> bool {
    let Some(decided) = s.steps.iter().find(|step| step.step == Step::Decided) else { return true };
    let decided = Stamp { at: decided.at, wall: decided.wall };
    let moves = |drill: &Drill| !matches!(drill.kind, DrillKind::DryRun | DrillKind::Controllers);
    let recent = |ended: Option<Stamp>| {
        // The wall time may have been set back in between, so ledger time tells the order.
        ended.is_some_and(|ended| {
            ended.at <= decided.at && age_ms(ended, decided) <= whole_ms(requirement)
        })
    };
    let mut of_sites = view.ledger.site_drills().values();
    of_sites.any(|it| it.verdict == Some(Verdict::Succeeded) && recent(it.ended))
        || view.ledger.drills().kept.values().any(|drill| {
            book.settings.first_name(&drill.group) == book.settings.first_name(&s.group)
                && drill.verdict == Some(Verdict::Succeeded)
                && moves(drill)
                && recent(drill.ended)
        })
}

/// Returns the least time that has passed from `earlier` to `later`. If the wall time was set back
/// in between, this is the difference in ledger time minus `TIME_AHEAD`: the lead that the log's
/// wall time may have over the controllers' clocks.
fn age_ms(earlier: Stamp, later: Stamp) -> u64 {
    later.wall.0.checked_sub(earlier.wall.0).unwrap_or_else(|| {
        later.at.0.saturating_sub(earlier.at.0).saturating_sub(whole_ms(limits::TIME_AHEAD))
    })
}

impl Oracle for Permitted {
    fn name(&self) -> &'static str {
        "permitted"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Ask { moves, .. } => {
                    let moves = moves.iter().map(|m| (m.group.clone(), m.to.clone()));
                    self.asked.entry(entry.index).or_default().extend(moves);
                }
                Command::Answer { ask, approve: true, .. } => {
                    self.approved.push((entry.index, ask.index));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        for (id, switchover) in view.ledger.switchovers().iter().rev() {
            if !self.judged.insert(*id) {
                break;
            }
            self.judge(book, view, switchover)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::{LedgerTime, WallTime};

    use super::*;

    #[test]
    fn drill_ages_by_ledger_time_if_wall_time_was_set_back() {
        let stamp = |at, wall| Stamp { at: LedgerTime(at), wall: WallTime(wall) };
        assert_eq!(age_ms(stamp(0, 900_000), stamp(100_000, 950_000)), 50_000);
        assert_eq!(age_ms(stamp(0, 900_000), stamp(100_000, 200_000)), 70_000);
    }
}
