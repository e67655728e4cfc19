//! Applies operators' orders to the agents of a database: maintenance, restart and rebuild. Since
//! ruleset 13.

use std::time::Duration;

use biplane_model::{
    DatabaseRole, EngineKind, GroupName, LedgerTime, PlaneName, Reason, Stamp, WallTime, reasons,
    whole_ms,
};
use serde::{Deserialize, Serialize};

use super::apply::change;
use crate::lease::{DatabaseOrder, OrderKind, OrderWish};
use crate::ledger::author::shortened;
use crate::ledger::lease::exclusivity::operation_in_progress;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{EventKind, RefusalReason, Ruleset};

/// Time in which a standby's agent must begin a restart or a rebuild. The order then lapses, so that
/// an agent that was away does not carry it out days later.
const ORDER_LIFE: Duration = Duration::from_secs(300);

/// An order, with its author and its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenOrder {
    pub order: DatabaseOrder,
    pub by: String,
    pub reason: String,
    pub until: Stamp,
}

impl Ledger {
    pub fn database_order(&self, group: &GroupName) -> Option<&GivenOrder> {
        self.database(group)?.1.order.as_ref()
    }

    /// Describes a maintenance that forbids a move. From ruleset 15 on, a lost primary may be left. One that is
    /// left to its administrator passes its checks for as long as its agent answers.
    pub(crate) fn maintenance_against_move(&self, group: &GroupName) -> Option<Reason> {
        let why = self.maintenance(group)?;
        let lease = self.tenure(group)?;
        let last =
            lease.active().map(|(plane, _)| plane).or_else(|| Some(&lease.fence_standing()?.plane));
        let is_lost = last.is_some_and(|it| self.is_database_down(group, it));
        (!is_lost || !self.has(Ruleset::V15)).then_some(why)
    }

    /// Describes the maintenance of the group's database.
    pub fn maintenance(&self, group: &GroupName) -> Option<Reason> {
        let (settings, status) = self.database(group)?;
        let GivenOrder { order, by, reason, until } = status.order.as_ref()?;
        (order.kind == OrderKind::Maintenance).then(|| {
            reasons::database_in_maintenance(&settings.name, &order.plane, &until.wall, by, reason)
        })
    }
}

pub(crate) fn give_order(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    group: &GroupName,
    wish: OrderWish,
    reason: String,
) -> Result<(), RefusalReason> {
    let missing = || RefusalReason::Database(reasons::database_missing(&group));
    let name = &ledger.database(group).ok_or_else(missing)?.0.name.clone();
    let for_standby = |kind| Ok((kind, Some(standby_for(ledger, group)?), whole_ms(ORDER_LIFE)));
    let (kind, plane, for_ms) = match wish {
        OrderWish::Files(question) => {
            return super::files::ask(ledger, entry, &by, group, *question, reason);
        }
        OrderWish::End => {
            end_order(ledger, entry, group, Ending::By(&by));
            return Ok(());
        }
        OrderWish::Maintain { plane: Some(plane), .. }
            if ledger.settings.plane_index(&plane).is_none() =>
        {
            Err(RefusalReason::NoSuchPlane(plane))
        }
        OrderWish::Maintain { plane, for_ms } => {
            let running = ledger
                .database_order(group)
                .filter(|it| it.order.kind == OrderKind::Maintenance && it.order.plane != plane);
            // An administrator may still be working on a server that this order does not name.
            Ok(running.map_or((OrderKind::Maintenance, plane, for_ms), |it| {
                let left = whole_ms(it.until.at.since(ledger.time));
                (OrderKind::Maintenance, None, for_ms.max(left))
            }))
        }
        OrderWish::Restart => for_standby(OrderKind::Restart),
        OrderWish::Rebuild => for_standby(OrderKind::Rebuild),
    }?;
    if let Some(why) = operation_in_progress(ledger, group) {
        return Err(RefusalReason::Database(reasons::database_order_waits(name, &why)));
    }
    let at = LedgerTime(ledger.time.0.saturating_add(for_ms));
    let until = Stamp { at, wall: WallTime(ledger.wall.0.saturating_add(for_ms)) };
    let reason = shortened(reason);
    let text = match kind {
        OrderKind::Maintenance => {
            reasons::database_maintenance_began(&by, name, &plane, &until.wall, &reason)
        }
        OrderKind::Restart | OrderKind::Rebuild => {
            reasons::database_order_given(&by, &kind.as_str(), name, &plane, &reason)
        }
    };
    let order = DatabaseOrder { index: entry.index, kind, plane };
    change(ledger, entry, group, |it| it.order = Some(GivenOrder { order, by, reason, until }));
    ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
    ledger.set_timers();
    Ok(())
}

/// Returns the plane of a standby that may be restarted or rebuilt.
fn standby_for(ledger: &Ledger, group: &GroupName) -> Result<PlaneName, RefusalReason> {
    let refuse = |why| Err(RefusalReason::Database(why));
    let active = ledger.tenure(group).and_then(|lease| lease.active());
    let standby = active.and_then(|(plane, _)| ledger.settings.other_plane(plane));
    let (Some((settings, status)), Some((primary, _)), Some(standby)) =
        (ledger.database(group), active, standby)
    else {
        return refuse(reasons::data_no_primary(group));
    };
    let name = &settings.name;
    let keeps_fork = status.server(standby).is_some_and(|server| {
        server.role == DatabaseRole::Forked
            && server.fork.as_ref().map(|fork| &fork.id) != status.discard.as_ref()
    });
    if !matches!(settings.engine, EngineKind::Postgresql | EngineKind::Mysql) {
        refuse(reasons::database_engine_takes_no_order(name, &settings.engine.as_str()))
    } else if !status.adopted {
        refuse(reasons::database_not_adopted(name, primary))
    } else if let Some(why) = ledger.maintenance(group) {
        refuse(why)
    } else if keeps_fork {
        refuse(reasons::database_forked_is_not_rebuilt(name, standby))
    } else {
        Ok(standby.clone())
    }
}

/// The cause of an order's end.
#[derive(Clone, Copy)]
enum Ending<'a> {
    By(&'a str),
    Done,
    Lapsed,
}

fn end_order(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName, ending: Ending<'_>) {
    let Some(((settings, _), given)) = ledger.database(group).zip(ledger.database_order(group))
    else {
        return;
    };
    let (kind, name) = (&given.order.kind.as_str(), &settings.name);
    let text = match ending {
        Ending::By(by) => Some(reasons::database_order_ended(kind, name, &by)),
        Ending::Lapsed => Some(reasons::database_order_lapsed(kind, name)),
        Ending::Done => None,
    };
    change(ledger, entry, group, |status| status.order = None);
    if let Some(text) = text {
        ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
    }
    ledger.set_timers();
}

/// Ends a restart or a rebuild that has been carried out, or whose server has got the lease.
pub(super) fn review_order(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let Some((_, status)) = ledger.database(group) else { return };
    let Some(GivenOrder { order, .. }) = &status.order else { return };
    let active = ledger.tenure(group).and_then(|lease| lease.active());
    let is_obeyed = status.servers.values().any(|it| it.report.state.obeyed == Some(order.index));
    if order.kind != OrderKind::Maintenance
        && (is_obeyed || active.is_some_and(|(plane, _)| order.is_for(plane)))
    {
        end_order(ledger, entry, group, Ending::Done);
    }
}

/// Ends the maintenance of a standby that has got the lease, because its agent would not promote it.
pub(super) fn leave_maintenance(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: &PlaneName,
) {
    let Some(GivenOrder { order, .. }) = ledger.database_order(group) else { return };
    if !ledger.has(Ruleset::V15) || order.kind != OrderKind::Maintenance || !order.is_for(plane) {
        return;
    }
    if order.plane.is_some() {
        return end_order(ledger, entry, group, Ending::By("the move"));
    }
    let other = ledger.settings.other_plane(plane).cloned();
    change(ledger, entry, group, |status| {
        if let Some(given) = &mut status.order {
            given.order.plane = other;
        }
    });
}

pub(crate) fn expire_orders(ledger: &mut Ledger, entry: &mut Entry) {
    super::files::expire_questions(ledger, entry);
    let is_over = |group: &&GroupName| {
        ledger.database_order(group).is_some_and(|it| it.until.at <= ledger.time)
    };
    let over: Vec<GroupName> = ledger.tenures().keys().filter(is_over).cloned().collect();
    for group in over {
        end_order(ledger, entry, &group, Ending::Lapsed);
    }
}
