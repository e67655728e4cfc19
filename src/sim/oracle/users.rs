//! Oracle for moves away from a plane whose health checks pass. It judges them by the true quality
//! of both planes, never by what gateways or controllers have measured.
//!
//! - No such move goes to a plane that has been the worse one for longer than evidence can lag.
//! - A failover for `max_errors` needs users of two gateways who got more errors on the source than
//!   they would have on the target. So a shared fault, one gateway or one client causes none.
//! - A shift for `when_slow` ends in a switchover only if the target was the better plane, or is
//!   now better than the source was.
//! - A plane that was left for its errors gets no automatic failback while it is the worse one.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, FAILBACK};
use biplane_kernel::shift::Shift;
use biplane_kernel::switchover::{Event, Switchover};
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

#[derive(Debug, Default)]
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
        let (here, there) = ((*planes)?[from].failing, (*planes)?[1 - from].failing);
        (here > there && here >= least).then_some(which)
    });
    suffering.collect::<BTreeSet<_>>().len()
}

impl Users {
    fn judge(&mut self, book: &Book, view: &View, switchover: &Switchover) -> Finding {
        let Switchover { id, from: source, to: target, .. } = switchover;
        let cause = Cause::of(view, switchover);
        let left = matches!(cause, Some(Cause::Errors)).then(|| source.clone());
        let returns = std::mem::replace(&mut self.left, left).is_some_and(|left| left == *target)
            && switchover.by == FAILBACK;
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
            Some(Cause::Errors) => EVIDENCE_LAG,
            None if returns => EVIDENCE_LAG,
            None => return Ok(()),
        };
        let levels = levels(book, at, lag);
        let Some(last) = levels.last() else { return Ok(()) };
        let truth =
            format!("{source} has {}, and {target} has {}", last.of(from), last.of(1 - from));
        if levels.iter().all(|level| level.is_worse(1 - from)) {
            return Err(format!("{id} moves users to a worse plane: {truth}"));
        }
        let max_errors = cluster.groups.get(GROUP).and_then(|it| it.policy.max_errors);
        match cause {
            Some(Cause::Errors) if suffering(levels, from, max_errors.unwrap_or(100)) < 2 => {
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

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        for switchover in view.ledger.switchovers().values() {
            let has_moved = switchover.epoch.is_some() && switchover.group.as_str() == GROUP;
            if has_moved && self.judged.insert(switchover.id) {
                self.judge(book, view, switchover)?;
            }
        }
        Ok(())
    }
}
