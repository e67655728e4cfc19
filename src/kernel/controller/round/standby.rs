//! Tracks the groups that could not fail over, because their standby plane is down.

use std::collections::BTreeSet;

use biplane_model::{GroupName, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::ledger::{Evidence, Ledger};
use crate::switchover::FailedCheck;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Standby(BTreeSet<GroupName>);

impl Standby {
    pub(crate) const fn missing(&self) -> &BTreeSet<GroupName> {
        &self.0
    }

    /// Updates whether the group's standby plane is down, according to the quorum's verdicts.
    pub(crate) fn review(&mut self, ledger: &Ledger, group: &GroupName) {
        if standby_down_reason(ledger, group).is_some() {
            self.0.insert(group.clone());
        } else {
            self.0.remove(group);
        }
    }

    pub(crate) fn retain(&mut self, exists: impl Fn(&GroupName) -> bool) {
        self.0.retain(exists);
    }
}

/// Returns an alarm text if the group's standby plane is down, and neither excluded nor asleep.
/// Returns `None` while the active plane is unhealthy too, since the group is then reported as held.
pub(crate) fn standby_down_reason(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    let config = ledger.config()?;
    let active = config.plane_index(&ledger.routes().get(group)?.plane)?;
    let other = &config.planes[1 - active].name;
    let standby = ledger.sum(group, 1 - active, Evidence::Reports);
    let well = ledger.sum(group, active, Evidence::Reports).good();
    let wanted = !ledger.drained().contains_key(other) && !ledger.is_split(group);
    if let Some(why) = ledger.waking_failure(group, other).filter(|_| well && wanted) {
        return Some(reasons::waking_alarm(&group, &why));
    }
    let is_down = standby.down > 0 || standby.no_way_in;
    (is_down && well && wanted && !ledger.is_asleep(group, other)).then(|| {
        let checks = ledger.failed_checks(group, 1 - active, Evidence::Reports);
        reasons::standby_down(&group, &other, &standby.reason())
            .with_detail(FailedCheck::brief(&checks))
    })
}

pub(crate) fn is_up_by_reports(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    let plane = ledger.config().and_then(|config| config.plane_index(plane));
    plane.is_some_and(|plane| ledger.sum(group, plane, Evidence::Reports).good())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn standby_is_reported_down_only_while_active_plane_is_up() {
        let mut f = Fixture::new(shared());
        let mut standby = Standby::default();
        for (planes, missed) in [([Up, Up], false), ([Up, Down], true), ([Down, Down], false)] {
            f.report(planes);
            standby.review(&f.cx.ledger, &shop());
            assert_eq!(standby.missing().contains(&shop()), missed);
        }
    }
}
