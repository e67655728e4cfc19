//! Oracle for moves away from a plane whose health checks pass. It judges them by the true quality
//! of both planes, never by what gateways or controllers have measured.
//!
//! - No such move goes to a plane whose reads have been the worse ones for longer than evidence can
//!   lag, unless it gains on writes.
//! - Each move is compared with staying: where users are clearly worse off, they are taken back.
//! - A failover for `max_errors` needs users of two gateways who got more errors on the source than
//!   they would have on the target, or of one and an approval. So a shared fault, one gateway or one
//!   client causes none.
//! - A shift for `when_slow` ends in a switchover only if the target was the better plane, or is
//!   now better than the source was.
//! - A plane that was left for its errors gets no automatic failback while it is the worse one.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, Evidence, FAILBACK, Mode, is_take_back};
use biplane_kernel::shift::{Relief, Shift};
use biplane_kernel::switchover::{Event, Kind, Switchover};
use biplane_model::{LedgerTime, PlaneName, SwitchoverId};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::{MS, Micros, SECOND};
use crate::service::{Cause, ServiceLevel};
use crate::workload::{ALL, GROUP};

/// The longest time from a change of the planes until no move rests on what was true before:
/// gateways must notice it, and the logged evidence must expire.
const EVIDENCE_LAG: Micros = 12 * SECOND;
/// The longest time for which the leader may use a gateway's report.
const REPORT_LAG: Micros = 3 * SECOND;

/// The time after a move within which users who are worse off must be on their way back.
const TAKEN_BACK_WITHIN: Micros = 25 * SECOND;

#[derive(Clone, Debug, Default)]
pub(super) struct Users {
    /// When a leader last wrote the step that changes each switchover's route.
    routed: BTreeMap<SwitchoverId, Micros>,
    judged: BTreeSet<SwitchoverId>,
    /// The plane that the last move left, if that was for its errors.
    left: Option<PlaneName>,
}

/// Returns the true service levels from `lag` before `at` until then.
fn levels(book: &Book, at: Micros, lag: Micros) -> &[ServiceLevel] {
    let from = at.saturating_sub(lag + lag * book.worst_ppm / 500_000 + book.slept());
    let place = |at: Micros| book.service.partition_point(|level| level.at <= at);
    &book.service[place(from).saturating_sub(1)..place(at)]
}

/// Returns the number of gateways whose users got, at some time, more errors on `from` than on the
/// other plane, and at least half of `max_errors`. A sample may overestimate the errors.
fn suffering(levels: &[ServiceLevel], from: usize, max_errors: u8) -> usize {
    let least = u64::from(max_errors) * ALL / 200;
    let gateways = levels.iter().flat_map(|level| level.gateways.iter().enumerate());
    let suffering = gateways.filter_map(|(which, planes)| {
        let (here, there) = ((*planes)?[from], (*planes)?[1 - from]);
        // A plane that collapses under all users serves a sample well.
        let looks_better = here.failing > there.failing
            || here.failing_safe > there.failing_safe
            || there.failing == ALL;
        (looks_better && here.failing >= least).then_some(which)
    });
    suffering.collect::<BTreeSet<_>>().len()
}

/// Returns the number of gateways that must have seen errors.
fn witnesses(switchover: &Switchover, steps: Option<&Shift>) -> usize {
    let is_approved = switchover.kind == Kind::Approved
        || steps.is_some_and(|shift| shift.relief == Some(Relief::Approved));
    if is_approved { 1 } else { 2 }
}

impl Users {
    /// Compares the last move with staying, once users have been on the new plane for a while under
    /// one leader. It goes by the writes, because no retry hides their failures.
    fn compare_with_staying(&self, book: &Book, now: Micros, view: &View) -> Finding {
        let Some(state) = view.ledger.groups().get(GROUP) else { return Ok(()) };
        let last = state.switchover.and_then(|id| view.ledger.switchovers().get(&id));
        let Some((last, cluster)) = last.zip(view.cluster.as_ref()) else { return Ok(()) };
        let (Some(from), Some(settings)) =
            (cluster.plane_index(&last.from), cluster.groups.get(GROUP))
        else {
            return Ok(());
        };
        let age = self.routed.get(&last.id).map_or(0, |at| now.saturating_sub(*at));
        let could_return = (TAKEN_BACK_WITHIN..2 * TAKEN_BACK_WITHIN).contains(&age)
            && Cause::of(view, last).is_some()
            && last.routed_in() == Some(view.term)
            && view.leader == Some(view.member)
            && view.routes.get(GROUP).is_some_and(|route| Some(route.epoch) == last.epoch)
            && view.ledger.failing(&last.group).is_some()
            && view.ledger.sum(&last.group, from, Evidence::Reports).good()
            && view.ledger.drained().is_empty()
            && view.ledger.drills().live.is_empty()
            && state.frozen.is_none()
            && settings.split.is_empty()
            && settings.policy.mode != Mode::Observe;
        let is_clearly_worse = |level: &ServiceLevel| {
            let (stayed, moved) =
                (level.of(from).failing_writes, level.of(1 - from).failing_writes);
            moved >= ALL / 10 && moved >= 3 * stayed
        };
        let levels = || levels(book, now, age + EVIDENCE_LAG * 3);
        match levels().last() {
            Some(level) if could_return && levels().iter().all(is_clearly_worse) => Err(format!(
                "{} has left users worse off than staying, for {} s: {} has {}, and {} has {}",
                last.id,
                age / SECOND,
                last.to,
                level.of(1 - from),
                last.from,
                level.of(from)
            )),
            _ => Ok(()),
        }
    }

    fn judge(&mut self, book: &Book, view: &View, switchover: &Switchover) -> Finding {
        let Switchover { id, from: source, to: target, .. } = switchover;
        let cause = Cause::of(view, switchover);
        let left = matches!(cause, Some(Cause::Errors(_))).then(|| source.clone());
        let returns = std::mem::replace(&mut self.left, left).is_some_and(|left| left == *target)
            && switchover.by == FAILBACK
            && !is_take_back(switchover);
        let Some((cluster, &at)) = view.cluster.as_ref().zip(self.routed.get(id)) else {
            return Ok(());
        };
        let Some(from) = cluster.plane_index(source) else { return Ok(()) };
        let since =
            |began: LedgerTime| view.ledger.time().0.saturating_sub(began.0) * MS + REPORT_LAG;
        // A target that has gained capacity during the shift is compared as it is now.
        let was_ever_worse = |shift: &Shift| {
            let levels = levels(book, at, since(shift.began.at));
            let now = levels.last().map(|level| level.of(1 - from));
            levels.iter().any(|level| {
                level.is_worse(from) || now.is_some_and(|now| level.of(from).compare(now).is_gt())
            })
        };
        let lag = match cause {
            // The evidence is that of the last step, which began before the decision.
            Some(Cause::Relief(shift)) => {
                since(shift.rungs.last().map_or(shift.began.at, |step| step.since.at))
            }
            Some(Cause::Errors(shift)) => EVIDENCE_LAG + shift.map_or(0, |it| since(it.began.at)),
            None if returns => EVIDENCE_LAG,
            None => return Ok(()),
        };
        let levels = levels(book, at, lag);
        let Some(last) = levels.last() else { return Ok(()) };
        let truth =
            format!("{source} has {}, and {target} has {}", last.of(from), last.of(1 - from));
        // Only a move can show how a plane takes writes, or the whole load.
        let is_foreseeable = |level: &ServiceLevel| {
            let (here, there) = (level.of(from), level.of(1 - from));
            !matches!(cause, Some(Cause::Errors(_)))
                || (there.failing_safe >= here.failing_safe && there.failing < ALL)
        };
        if levels.iter().all(|level| level.is_worse(1 - from) && is_foreseeable(level)) {
            return Err(format!("{id} moves users to a worse plane: {truth}"));
        }
        let max_errors = cluster.groups.get(GROUP).and_then(|it| it.policy.max_errors);
        match cause {
            Some(Cause::Errors(shift))
                if suffering(levels, from, max_errors.unwrap_or(100))
                    < witnesses(switchover, shift) =>
            {
                Err(format!("{id} moves users, but not two gateways had a better plane: {truth}"))
            }
            Some(Cause::Relief(shift)) if !was_ever_worse(shift) => {
                Err(format!("{id} moves users to a plane that is no better: {truth}"))
            }
            _ => Ok(()),
        }
    }
}

impl Oracle for Users {
    fn name(&self) -> &'static str {
        "users"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let Command::Advance { switchover, event: Event::Route, .. } = command {
                self.routed.insert(*switchover, entry.born);
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        for switchover in view.ledger.switchovers().values() {
            let has_moved = switchover.epoch.is_some() && switchover.group.as_str() == GROUP;
            if has_moved && self.judged.insert(switchover.id) {
                self.judge(book, view, switchover)?;
            }
        }
        self.compare_with_staying(book, at, view)
    }
}
