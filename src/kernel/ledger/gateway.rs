//! Applies the commands about gateways: removing one, and raising an epoch above the one that a
//! gateway follows.

use biplane_model::{AlarmId, Epoch, GatewayName, GroupName, Reason, reasons};

use super::alarm::apply::clear_alarm;
use super::author::shortened;
use super::state::{Entry, Ledger};
use super::{AlarmKind, Applied, EventKind, Evidence, Outcome, RefusalReason, Refused, limits};
use crate::switchover::State;

/// Removes a gateway that is permanently gone. Its alarms are cleared, and nothing waits for it.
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
    let kinds =
        [AlarmKind::GatewayLost, AlarmKind::GatewayBehind, AlarmKind::Ahead, AlarmKind::Duplicate];
    let over: Vec<AlarmId> = kinds.into_iter().filter_map(about).collect();
    for id in over {
        clear_alarm(ledger, entry, id);
    }
    entry.applied.push(Applied::GatewayRemoved(name));
    Outcome::Done {}
}

/// Raises the epoch of a shared group's route above `above`, without changing its plane. A gateway
/// follows that newer epoch, and would otherwise refuse every route of the cluster.
pub(super) fn outrank(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName, above: Epoch) {
    if let Err(why) = ledger.may_outrank(group, above) {
        return entry.refuse(Refused::Move(group.clone()), why);
    }
    let Some(route) = ledger.routing.route_mut(group) else { return };
    route.epoch = above.next();
    let text = reasons::epoch_raised(&group, &route.plane, &route.epoch, &above);
    entry.routed.insert(group.clone());
    entry.applied.push(Applied::Routed(group.clone()));
    ledger.emit(entry, EventKind::Route, Some(group.clone()), text);
}

impl Ledger {
    /// Checks whether the group's epoch may be raised above `above`. The gateway's users will then
    /// follow the route, so its plane must be healthy and no operation may be in progress. The
    /// gateway is outside the cluster, so the size of the increase is bounded.
    ///
    /// # Errors
    /// Returns the first obstacle.
    pub fn may_outrank(&self, group: &GroupName, above: Epoch) -> Result<(), RefusalReason> {
        let none = || RefusalReason::NoSuchGroup(group.clone());
        let route = self.routes().get(group).ok_or_else(none)?;
        let state = self.groups().get(group).ok_or_else(none)?;
        let config = self.config().ok_or(RefusalReason::NotConfigured)?;
        let no = |why: Reason| Err(RefusalReason::Unknown(reasons::epoch_kept(&group, &why)));
        if self.is_exclusive(group) || self.tenures().contains_key(group) {
            return no(reasons::epoch_kept_exclusive());
        }
        let near = above.generation == route.epoch.generation
            && above.counter.saturating_sub(route.epoch.counter) <= limits::EPOCHS_RAISED;
        if above <= route.epoch || !near {
            return no(reasons::epoch_implausible());
        }
        let last = state.switchover.and_then(|id| self.switchovers().get(&id));
        let moving = last.is_some_and(|last| !last.state.ended() || last.state == State::Stuck);
        let arranged =
            self.drills().live.contains_key(group) || self.shifts().live.contains_key(group);
        if moving || arranged {
            return no(reasons::epoch_kept_moving());
        }
        let plane = config.plane_index(&route.plane).ok_or_else(none)?;
        let sum = self.sum(group, plane, Evidence::Reports);
        if sum.good() { Ok(()) } else { Err(RefusalReason::TargetNotUp(sum.reason())) }
    }
}
