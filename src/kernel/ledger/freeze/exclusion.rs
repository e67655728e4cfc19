//! Applies drains. A drained plane is excluded as a target.

use biplane_model::{PlaneName, reasons};

use super::apply::placed_now;
use super::restriction::Restriction;
use crate::ledger::author::OperatorChange;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Outcome, RefusalReason, Ruleset};

pub(crate) fn drain(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    plane: PlaneName,
    change: OperatorChange,
) -> Outcome {
    let known = ledger.config().is_some_and(|c| c.plane_index(&plane).is_some());
    if !known {
        return Outcome::Refused(RefusalReason::NoSuchPlane(plane));
    }
    place_drain(ledger, entry, &by, &plane, change);
    Outcome::Done {}
}

/// Excludes a plane as a target, or allows it again.
pub(crate) fn place_drain(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    plane: &PlaneName,
    change: OperatorChange,
) {
    let OperatorChange { on, reason, for_ms } = change;
    let reason = ledger.bounded(reason);
    let text = if on {
        reasons::plane_drained(&plane, &by, &reason)
    } else {
        reasons::plane_undrained(&plane, &by, &reason)
    };
    ledger.emit(entry, EventKind::Drain, None, text);
    crate::ledger::evacuation::back::disown_exclusion(ledger, plane);
    ledger.freezes.drains.remove(plane);
    if on {
        if ledger.has(Ruleset::V3) {
            let placed = placed_now(ledger, by, for_ms);
            ledger.freezes.drains.insert(plane.clone(), placed);
        }
        ledger.freezes.drained.insert(plane.clone(), reason);
    } else {
        ledger.freezes.drained.remove(plane);
    }
    ledger.set_timers();
    publish(ledger, entry);
}

/// Lifts the drains that have expired.
pub(crate) fn expire_drains(ledger: &mut Ledger, entry: &mut Entry) {
    let over = |placed: &Restriction| placed.until.is_some_and(|until| until <= ledger.time);
    let drains: Vec<PlaneName> = ledger
        .drains()
        .iter()
        .filter(|(_, placed)| over(placed))
        .map(|(plane, _)| plane.clone())
        .collect();
    for plane in drains {
        ledger.freezes.drained.remove(&plane);
        ledger.freezes.drains.remove(&plane);
        let text = reasons::drain_expired(&plane);
        ledger.emit(entry, EventKind::Drain, None, text);
        publish(ledger, entry);
    }
}

/// Tells the leader and the gateways that the excluded planes have changed.
fn publish(ledger: &mut Ledger, entry: &mut Entry) {
    if ledger.has(Ruleset::V12) {
        ledger.routing.revise(entry.index);
    }
    entry.applied.push(Applied::Guards);
}

impl Ledger {
    /// Returns the excluded planes for the route table.
    pub(crate) fn planes_excluded(&self) -> Vec<PlaneName> {
        self.drained().keys().filter(|_| self.has(Ruleset::V12)).cloned().collect()
    }
}
