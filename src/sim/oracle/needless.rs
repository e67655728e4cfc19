//! Oracle for needless harm: a healthy service is never interrupted for a move that could be
//! foreseen to fail.
//!
//! A move interrupts a service when it fences its plane, or sends its first users away. Its failure
//! can be foreseen if the target has truly been unfit for longer than Biplane needs to learn that.
//! A forced switchover is exempt, because the operator has asked to skip the checks.
//!
//! And while nothing fails, no service stops and no switchover is given up.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::lease::RegistrationState;
use biplane_kernel::ledger::{FAILBACK, Ledger};
use biplane_kernel::switchover::{State, Switchover};
use biplane_model::{Epoch, GroupName, PlaneName};

use super::review::{has_interrupted, is_practice, switchovers_of};
use super::{Book, Finding, Oracle, Review};
use crate::action::Outsider;
use crate::database::DatabaseTrouble;
use crate::paths::PathState;
use crate::queue::{MS, Micros, SECOND};
use crate::troubles::Trouble;
use crate::workload::GROUP;

/// The time after which the controllers know of a dead plane or a blocked path.
const CHECKS_LAG: Micros = 12 * SECOND;
/// The time after which they know of a silent agent, or of a database that does not replicate.
const AGENTS_LAG: Micros = 22 * SECOND;
/// The time after which a blocked path has the alarm that holds the return of a split.
const ALARM_LAG: Micros = 45 * SECOND;

#[derive(Clone, Debug, Default)]
pub(super) struct Needless {
    before: Arc<Ledger>,
    /// When the leader or the configuration last changed, so that what it knew may be lost.
    elected_at: Micros,
    /// Whether the book has the faults in force.
    is_reviewed: bool,
    /// When an agent was last removed, which stops its service.
    removed_at: Option<Micros>,
    /// The exclusive groups that ran at the last review, by the epoch of their lease, and since when.
    running: BTreeMap<(GroupName, Epoch), Micros>,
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
        let is_return = ledger.groups().get(group)?.split.as_ref().is_some_and(|it| it.pending);
        let path_lag = if is_return { ALARM_LAG } else { CHECKS_LAG };
        let last = switchovers_of(ledger, group).next().and_then(|it| book.committed(it.id.index));
        let is_blocked = is_known(path_lag, Trouble::GatewayPath(target, PathState::Blocked))
            && (!is_return || last.is_none_or(|it| it.born + ALARM_LAG < at));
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
            && !was_ever_sick(at - path_lag)
        {
            Some("is out of a gateway's reach")
        } else {
            None
        }
    }

    /// Finds a switchover that is given up, although nothing has failed and no operator has acted.
    fn failure_without_cause(
        &self,
        book: &Book,
        at: Micros,
        now: &Ledger,
        group: &GroupName,
    ) -> Option<String> {
        let last = switchovers_of(now, group).next()?;
        let has_failed = |it: &Switchover| matches!(it.state, State::Undone | State::Stuck);
        self.before
            .switchovers()
            .get(&last.id)
            .filter(|was| has_failed(last) && !has_failed(was))?;
        let began = book.committed(last.id.index)?.born;
        let is_undisturbed = self.is_reviewed
            && self.removed_at.is_none()
            && now.config_version() == 1
            && now.drained().is_empty()
            && now.config()?.rules.is_empty()
            && now.database(group).is_none()
            && !is_practice(now, last)
            && book.acted_at + 500 * MS < at
            && book.acted_at < began
            && !book.troubles.any_since(began.saturating_sub(AGENTS_LAG), |_| true);
        is_undisturbed
            .then(|| format!("{} is {} without a fault: {}", last.id, last.state, last.outcome))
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

    fn reviewed(&mut self, book: &Book, review: &Review<'_>) -> Finding {
        self.is_reviewed = true;
        let ran = std::mem::take(&mut self.running);
        for (group, lease) in review.ledger.tenures().iter() {
            let Some((plane, epoch)) = lease.active() else { continue };
            let index = review.ledger.config().and_then(|it| it.plane_index(plane)).unwrap_or(0);
            // With `on_loss = "keep"`, a service needs no controller.
            let may_stop = |it: Trouble| !lease.terms().keep || !it.is_of_controllers();
            let since = review.at.saturating_sub(CHECKS_LAG);
            let began = ran.get(&(group.clone(), epoch)).copied().unwrap_or(review.at);
            // The first writes that a review sees may be the last ones of the epoch before.
            let has_run = began + 2 * SECOND < review.at;
            if review.writers.acts(group, index) {
                self.running.insert((group.clone(), epoch), began);
            } else if has_run
                && !book.troubles.any_since(since, may_stop)
                && (lease.terms().keep || self.elected_at < since)
                && self.removed_at.is_none_or(|at| at < since)
            {
                return Err(format!("{group} stops on {plane}, which has its lease and no fault"));
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        let now = &view.ledger;
        if now.index() <= self.before.index() {
            return Ok(());
        }
        if now.term() != self.before.term() || now.config_version() != self.before.config_version()
        {
            self.elected_at = at;
        }
        if now.tenures().values().any(|it| it.buried().next().is_some()) {
            self.removed_at = Some(at);
        }
        let found = now.groups().keys().try_for_each(|group| {
            self.judge(book, at, now, group)?;
            self.failure_without_cause(book, at, now, group).map_or(Ok(()), Err)
        });
        self.before = Arc::clone(now);
        found
    }
}
