//! Oracle for guarantee P4 (hold when unsure):
//!
//! - No automatic switchover moves a frozen group or targets a drained (excluded) plane, according
//!   to the log.
//! - No automatic or approved switchover targets a plane that has been unhealthy for longer than a
//!   health vote stays valid, or happens after everything has been healthy for that long.
//! - No automatic switchover happens while a dependency of both planes is down.
//! - No planned switchover targets a drained plane.
//! - Only a forced switchover goes on to a plane that was drained meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Command};
use biplane_kernel::switchover::{Event, Kind, Switchover};
use biplane_model::{PlaneName, SwitchoverId};

use super::fold::{FreezeTracker, FreezesAndDrains};
use super::{Book, Committed, Finding, Oracle};
use crate::queue::{Micros, SECOND};
use crate::service::Cause;

/// The freezes and drains that the log implies at each decision.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    /// Maximum age of a health vote: the `question_window`, plus a second for messages in flight.
    oldest: Micros,
    fold: FreezeTracker,
    /// The freezes and drains at each entry that holds a decision.
    at_decision: BTreeMap<u64, FreezesAndDrains>,
    /// By log index, the planes that stayed drained from before that entry until after its last
    /// command.
    drained: BTreeMap<u64, BTreeSet<PlaneName>>,
    /// For each step of a switchover, the planes that were drained whenever the log had that step.
    drained_at_step: BTreeMap<(SwitchoverId, Event), BTreeSet<PlaneName>>,
    judged: BTreeSet<SwitchoverId>,
}

impl Hold {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        let window = cluster.timing.question_window.as_micros();
        Self {
            oldest: Micros::try_from(window).unwrap_or(Micros::MAX) + SECOND,
            fold: FreezeTracker::default(),
            at_decision: BTreeMap::new(),
            drained: BTreeMap::new(),
            drained_at_step: BTreeMap::new(),
            judged: BTreeSet::new(),
        }
    }

    /// Checks that no step has fenced the source, opened the target or changed the route while the
    /// target was drained.
    fn check_steps(&self, view: &View) -> Finding {
        for ((id, event), excluded) in self.drained_at_step.iter().filter(|it| !it.1.is_empty()) {
            let Some(s) = view.ledger.switchovers().get(id) else { continue };
            let has = |name: &str| s.steps.iter().any(|step| step.step == name);
            let is_taken = match event {
                Event::Fence => has("fencing"),
                Event::Activate => has("fenced"),
                // Once an exclusive group runs on the target, its users must follow.
                Event::Route => has("routed") && !has("fencing"),
                _ => false,
            };
            if is_taken && s.kind != Kind::Forced && excluded.contains(&s.to) {
                return Err(format!("{id} took the step `{event}`, although {} is drained", s.to));
            }
        }
        Ok(())
    }

    fn judge(&self, book: &Book, view: &View, s: &Switchover) -> Finding {
        let Switchover { id, group, to, .. } = s;
        // An approved switchover is exempt from the checks of freezes, drains and shared
        // dependencies, but not from the health checks below.
        let seen = s.kind == Kind::Automatic && !book.settings.blind();
        let guarded = self.at_decision.get(&id.index).filter(|_| seen);
        if let Some((frozen, excluded)) = guarded {
            if frozen.contains(group) {
                return Err(format!("{id} moves {group} automatically, although it is frozen"));
            }
            if excluded.contains(to) {
                return Err(format!("{id} moves {group} automatically to {to}, which is drained"));
            }
        }
        let in_vain = |index| book.reports.at(index).in_vain.contains(group);
        if seen && in_vain(id.index) && in_vain(id.index - 1) {
            return Err(format!("{id} moves {group}, although a shared dependency is down"));
        }
        let Some(decided) = book.committed(id.index).map(|entry| entry.born) else { return Ok(()) };
        // Extend the window for slow clocks, and for the time in which most machines were
        // suspended.
        let oldest = self.oldest + self.oldest * book.worst_ppm / 500_000 + book.slept();
        let long_before = |since: &Micros| since.saturating_add(oldest) < decided;
        // In a run with HTTP users, the oracle `users` judges the moves away from passing checks.
        let is_for_users = !book.service.is_empty() && Cause::of(view, s).is_some();
        if book.well_since.as_ref().is_some_and(long_before) && !is_for_users {
            return Err(format!("{id} moves {group}, although its plane has long been healthy"));
        }
        let decided_by = book.decided_by(s);
        let target = decided_by.and_then(|(_, cluster)| cluster.plane_index(to));
        let Some(target) = target else { return Ok(()) };
        let services = (group.clone(), target, 0)..=(group.clone(), target, usize::MAX);
        if book.bad_since.range(services).any(|(_, since)| long_before(since)) {
            return Err(format!("{id} moves {group} to {to}, which has long been unhealthy"));
        }
        Ok(())
    }
}

impl Oracle for Hold {
    fn name(&self) -> &'static str {
        "hold"
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        let at_decision = &mut self.at_decision;
        let mut excluded = self.fold.now.1.clone();
        self.fold.take(book, entry, |command, guarded| {
            excluded.retain(|plane| guarded.1.contains(plane));
            if matches!(command, Command::Decide { .. }) {
                at_decision.insert(entry.index, guarded.clone());
            }
        });
        excluded.retain(|plane| self.fold.now.1.contains(plane));
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let Command::Advance { switchover, event, .. } = command {
                let known = self.drained_at_step.entry((*switchover, *event));
                known.or_insert_with(|| excluded.clone()).retain(|plane| excluded.contains(plane));
            }
        }
        if !excluded.is_empty() {
            self.drained.insert(entry.index, excluded);
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        for (id, switchover) in view.ledger.switchovers().iter().rev() {
            if !self.judged.insert(*id) {
                break;
            }
            let Switchover { group, to, kind, .. } = &**switchover;
            let excluded = self.drained.get(&id.index).is_some_and(|planes| planes.contains(to));
            if *kind == Kind::Planned && excluded && !book.settings.blind() {
                return Err(format!("{id} is to move {group} to {to}, which is drained"));
            }
            // The `drills` oracle checks that a drill's switchover was requested.
            let real = switchover.drill.is_none();
            if real && matches!(switchover.kind, Kind::Automatic | Kind::Approved) {
                self.judge(book, view, switchover)?;
            }
        }
        if book.settings.blind() { Ok(()) } else { self.check_steps(view) }
    }
}
