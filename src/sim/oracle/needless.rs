//! Oracle for needless harm: a healthy service is never interrupted for a move that could be
//! foreseen to fail.
//!
//! A move interrupts a service when it fences its plane, or sends its first users away. Its failure
//! can be foreseen if the target has truly been unfit for longer than Biplane needs to learn that.
//! A forced switchover is exempt, because the operator has asked to skip the checks.

use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::lease::RegistrationState;
use biplane_kernel::ledger::{FAILBACK, Ledger, RULESET};
use biplane_kernel::switchover::{Step, Switchover};
use biplane_model::{GroupName, PlaneName};

use super::review::{is_practice, switchovers_of, time_of};
use super::{Book, Finding, Oracle, Review};
use crate::action::Outsider;
use crate::database::DatabaseTrouble;
use crate::paths::PathState;
use crate::queue::{Micros, SECOND};
use crate::troubles::Trouble;
use crate::workload::GROUP;

/// The time after which the controllers know of a dead plane or a blocked path.
const CHECKS_LAG: Micros = 12 * SECOND;
/// The time after which they know of a silent agent, or of a database that does not replicate.
const AGENTS_LAG: Micros = 18 * SECOND;

#[derive(Clone, Debug, Default)]
pub(super) struct Needless {
    before: Arc<Ledger>,
    /// When the leader or the configuration last changed, so that what it knew may be lost.
    elected_at: Micros,
    /// Whether the book has the faults in force.
    is_reviewed: bool,
}

fn has_interrupted(switchover: &Switchover) -> bool {
    [Step::Fencing, Step::Routed].into_iter().any(|step| time_of(switchover, step).is_some())
}

/// An operator may switch to a plane without a registered agent, after a warning, and start one then.
fn awaits_new_agent(ledger: &Ledger, switchover: &Switchover) -> bool {
    let has_none = ledger.tenure(&switchover.group).is_some_and(|lease| {
        let mut seats = lease.seats().iter().filter(|(it, _)| it.plane == switchover.to);
        seats.all(|(_, it)| it.gateway || it.standing != (RegistrationState::Live {}))
    });
    has_none && switchover.by != FAILBACK && !is_practice(ledger, switchover)
}

impl Needless {
    /// Returns the fault of the target that the controllers must know by now, if the source is healthy.
    fn known_fault(
        &self,
        book: &Book,
        at: Micros,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<&'static str> {
        let (ledger, troubles) = (&self.before, &book.troubles);
        let target = ledger.config()?.plane_index(to)?;
        let failing_since = |plane| {
            let services = (group.clone(), plane, 0)..=(group.clone(), plane, usize::MAX);
            book.bad_since.range(services).map(|(_, since)| *since).min()
        };
        let is_stopped =
            ledger.tenure(group).is_some_and(|it| it.active().is_none_or(|(on, _)| on == to));
        if is_stopped
            || failing_since(1 - target).is_some()
            || troubles
                .any(|it| it.plane() == Some(1 - target) && !matches!(it, Trouble::Database(..)))
        {
            return None;
        }
        let hides = |it: Trouble| {
            it.hinders_decisions()
                || matches!(
                    it,
                    Trouble::GatewayDown | Trouble::Outside(Outsider::Gateway | Outsider::Agents)
                )
        };
        let attentive_since = |lag| {
            at.checked_sub(lag).filter(|it| {
                self.is_reviewed && *it >= self.elected_at && !troubles.any_since(*it, hides)
            })
        };
        let is_known =
            |lag, trouble| attentive_since(lag).is_some_and(|it| troubles.lasts_since(it, trouble));
        let was_ever_sick = |since| {
            troubles.any_since(since, |it| {
                matches!(it, Trouble::Dead(_) | Trouble::Sick(_) | Trouble::Room)
            })
        };
        let is_blocked = is_known(CHECKS_LAG, Trouble::GatewayPath(target, PathState::Blocked));
        if failing_since(target)
            .zip(attentive_since(CHECKS_LAG))
            .is_some_and(|(began, it)| began <= it)
        {
            Some("is dead")
        } else if ledger.is_exclusive(group) && is_known(AGENTS_LAG, Trouble::NoAgent(target)) {
            Some("has no agent")
        } else if ledger.database(group).is_some()
            && is_known(AGENTS_LAG, Trouble::Database(target, DatabaseTrouble::ReplicationCut))
        {
            Some("gets no replication")
        } else if is_blocked
            && group.as_str() == GROUP
            && !ledger.is_exclusive(group)
            && !was_ever_sick(at - CHECKS_LAG)
        {
            Some("is out of a gateway's reach")
        } else {
            None
        }
    }

    fn judge(&self, book: &Book, at: Micros, now: &Ledger, group: &GroupName) -> Finding {
        let before = &self.before;
        let switchover = switchovers_of(now, group).next().filter(|it| {
            it.graceful()
                && !awaits_new_agent(now, it)
                && has_interrupted(it)
                && !before.switchovers().get(&it.id).is_some_and(|was| has_interrupted(was))
        });
        let shift = now.shifts().running_for(group).filter(|it| {
            !it.rungs.is_empty()
                && before.shifts().kept.get(&it.id).is_none_or(|was| was.rungs.is_empty())
        });
        let switchover = switchover.map(|it| (it.id.to_string(), &it.to));
        let Some((id, to)) = switchover.or_else(|| shift.map(|it| (it.id.to_string(), &it.to)))
        else {
            return Ok(());
        };
        match self.known_fault(book, at, group, to) {
            Some(fault) => {
                Err(format!("{id} takes {group} from a healthy plane, although {to} {fault}"))
            }
            None => Ok(()),
        }
    }
}

impl Oracle for Needless {
    fn name(&self) -> &'static str {
        "needless"
    }

    fn reviewed(&mut self, _book: &Book, _review: &Review<'_>) -> Finding {
        self.is_reviewed = true;
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        let now = &view.ledger;
        if now.index() <= self.before.index() {
            return Ok(());
        }
        if now.term() != self.before.term()
            || now.config_version() != self.before.config_version()
            || now.ruleset() < RULESET
        {
            self.elected_at = at;
        }
        let found = now.groups().keys().try_for_each(|group| self.judge(book, at, now, group));
        self.before = Arc::clone(now);
        found
    }
}
