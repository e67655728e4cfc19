//! The liveness check of a database: after the faults, the primary accepts writes, the other server
//! follows it, and the log has a guarantee.

use biplane_kernel::controller::View;
use biplane_kernel::lease::Rejoin;
use biplane_model::{DatabaseRole, GroupName};

use crate::world::World;

/// Returns whether the log has a guarantee for the group's database.
pub(crate) fn is_guaranteed(view: &View, group: &GroupName) -> bool {
    view.ledger.database(group).is_some_and(|(_, it)| it.is_protected())
}

/// Returns whether the group's standby may lack data, so that a person must accept the loss.
pub(super) fn may_lack_data(world: &World, view: &View, group: &GroupName) -> bool {
    view.ledger.database(group).is_some()
        && (world.protection().is_doubtful(world.troubles()) || view.ledger.generation() > 1)
}

/// Returns what keeps a group's database from being at rest.
pub(super) fn unrest_reason(world: &World, view: &View, group: &GroupName) -> Option<String> {
    let (settings, _) = view.ledger.database(group)?;
    let (active, _) = view.ledger.tenure(group)?.active()?;
    let plane = world.cluster().plane_index(active)?;
    let standby = &world.database()?.servers[1 - plane];
    if !world.acts(group, plane) {
        return Some(format!("the database acknowledges no write on {active}"));
    }
    if standby.role == DatabaseRole::Forked && settings.rejoin == Rejoin::Ask {
        return None;
    }
    if !standby.streaming {
        return Some(format!("the other server is {}, and does not follow {active}", standby.role));
    }
    (!is_guaranteed(view, group)).then(|| "the database has no guarantee".to_owned())
}
