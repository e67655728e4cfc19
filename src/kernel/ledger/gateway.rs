//! What the ledger takes of gateways, at apply: that a person removed one, and that one follows a newer route than the cluster knows.

use super::alarm::apply::clear_alarm;
use super::author::shortened;
use super::state::{Entry, Ledger};
use super::{AlarmKind, Applied, EventKind, Evidence, Outcome, RefusalReason, Refused, limits};
use crate::domain::{AlarmId, Epoch, GatewayName, GroupName, Reason, reasons};
use crate::switchover::State;

/// A gateway is gone for good: what stands against it is over, and nobody waits for it.
pub(super) fn remove_gateway(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    name: GatewayName,
    reason: String,
) -> Outcome {
    let text = reasons::gateway_removed(&name, &by, &shortened(reason));
    ledger.emit(entry, EventKind::Alarm, None, text);
    let about =
        |kind: AlarmKind| ledger.alarms_kept().about(kind, name.as_str()).map(|alarm| alarm.id);
    let kinds = [AlarmKind::GatewayLost, AlarmKind::GatewayBehind, AlarmKind::Ahead];
    let over: Vec<AlarmId> = kinds.into_iter().filter_map(about).collect();
    for id in over {
        clear_alarm(ledger, entry, id);
    }
    entry.applied.push(Applied::GatewayRemoved(name));
    Outcome::Done {}
}

/// A gateway follows a newer epoch of a shared group than the cluster's own, and refuses every older one: the route gets an
/// epoch above it. The route's plane stays as it is.
pub(super) fn outrank(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName, above: Epoch) {
    if let Err(why) = may_outrank(ledger, group, above) {
        return entry.refuse(Refused::Move(group.clone()), why);
    }
    let Some(route) = ledger.routing.route_mut(group) else { return };
    route.epoch = above.next();
    let text = reasons::epoch_raised(&group, &route.plane, &route.epoch, &above);
    entry.routed.insert(group.clone());
    entry.applied.push(Applied::Routed(group.clone()));
    ledger.emit(entry, EventKind::Route, Some(group.clone()), text);
}

/// Why an epoch is not raised, if it is not. Users of that gateway go where the route leads: that has to be a plane that is well,
/// and nothing that is under way may stumble over it. A gateway's word is an outsider's, so it raises no epoch without a bound.
///
/// # Errors
/// The first thing that speaks against it.
pub fn may_outrank(ledger: &Ledger, group: &GroupName, above: Epoch) -> Result<(), RefusalReason> {
    let none = || RefusalReason::NoSuchGroup(group.clone());
    let route = ledger.routes().get(group).ok_or_else(none)?;
    let state = ledger.groups().get(group).ok_or_else(none)?;
    let config = ledger.config().ok_or(RefusalReason::NotConfigured)?;
    let no = |why: Reason| Err(RefusalReason::Unknown(reasons::epoch_kept(&group, &why)));
    if ledger.is_exclusive(group) || ledger.tenures().contains_key(group) {
        return no(reasons::epoch_kept_exclusive());
    }
    let near = above.generation == route.epoch.generation
        && above.counter.saturating_sub(route.epoch.counter) <= limits::EPOCHS_RAISED;
    if above <= route.epoch || !near {
        return no(reasons::epoch_implausible());
    }
    let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
    let moving = last.is_some_and(|last| !last.state.ended() || last.state == State::Stuck);
    let arranged =
        ledger.drills().live.contains_key(group) || ledger.shifts().live.contains_key(group);
    if moving || arranged {
        return no(reasons::epoch_kept_moving());
    }
    let plane = config.plane_index(&route.plane).ok_or_else(none)?;
    let sum = ledger.sum(group, plane, Evidence::Reports);
    if sum.good() { Ok(()) } else { Err(RefusalReason::TargetNotUp(sum.reason())) }
}
