//! The findings of the plane comparison that `when_slow` acts on.

use biplane_model::{GroupName, Reason};

use super::advice::described;
use super::learned::Learned;
use crate::insight::Capacity;
use crate::ledger::Ledger;

impl Learned {
    /// Returns the finding that the group's active plane, and only that one, is worse than usual.
    /// There is none while mirrored requests fail on the standby plane: a shift counts only 5xx
    /// responses, and would take a quick 404 for an improvement.
    pub(crate) fn against_active_plane(
        &self,
        ledger: &Ledger,
        group: &GroupName,
    ) -> Option<Reason> {
        let config = ledger.config()?;
        let active = config.plane_index(&ledger.routes().get(group)?.plane)?;
        let compared =
            self.group(group).filter(|it| it.mirror().is_none_or(|it| it.failing.is_empty()))?;
        let found = compared.found().filter(|found| found.plane == Some(active))?;
        described(config, group, found).map(|(finding, _)| finding)
    }

    /// Returns whether the group's standby plane has served the load of the next hour well before.
    pub(crate) fn standby_has_capacity(&self, ledger: &Ledger, group: &GroupName) -> bool {
        let capacity = ledger.config().and_then(|config| {
            self.capacity(config, group, config.other_plane(&ledger.routes().get(group)?.plane)?)
        });
        matches!(capacity, Some((Capacity::Enough { .. }, _)))
    }
}
