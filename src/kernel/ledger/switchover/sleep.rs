//! Tells a standby plane that is scaled down from one that is broken. This module only reads the
//! ledger.
//!
//! Health checks see no difference. So the standby of a group with a hook `wake` is taken to be
//! asleep, unless the group left it because it had failed, or its last waking failed.

use biplane_model::{GroupName, PlaneName, Reason, reasons};

use crate::ledger::{Evidence, Ledger};
use crate::policy::PlaneSum;
use crate::switchover::{LastWaking, Sleep, Wake, Waking, Wakings};

impl Ledger {
    /// Returns the group's hook `wake`, if it has one.
    pub fn wake_hook(&self, group: &GroupName) -> Option<&Wake> {
        let settings = self.settings.wakes().then(|| self.settings.group(group))??;
        settings.hooks.wake.as_ref()
    }

    pub(super) fn wakings(&self, group: &GroupName) -> Option<&Wakings> {
        self.wake_hook(group)?;
        self.groups().get(group)?.wakings.as_deref()
    }

    /// Returns the group's waking in progress, if any.
    pub fn waking(&self, group: &GroupName) -> Option<&Waking> {
        self.wakings(group)?.running.as_ref()
    }

    /// Returns whether `plane` is being woken for the group.
    pub fn is_waking(&self, group: &GroupName, plane: &PlaneName) -> bool {
        self.waking(group).is_some_and(|it| it.plane == *plane)
    }

    /// Returns the result of the last waking of `plane`, unless none has been measured.
    pub fn last_waking(&self, group: &GroupName, plane: &PlaneName) -> Option<&LastWaking> {
        self.wakings(group)?.last.get(plane)
    }

    /// Returns whether the group left `plane` because it had failed, and it has not been healthy
    /// for long since.
    pub fn was_left_broken(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let broken = self.wakings(group).and_then(|it| it.broken.as_ref());
        broken.is_some_and(|it| it.plane == *plane)
    }

    /// Returns why the last waking of `plane` failed, as long as the plane is not healthy.
    pub fn waking_failure(&self, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
        let why = self.last_waking(group, plane)?.failure.as_ref()?;
        (!self.reported(group, plane).good()).then(|| reasons::waking_failed(plane, why))
    }

    /// Returns whether failing checks on `plane` are what the operator intends.
    pub(crate) fn may_sleep(&self, group: &GroupName, plane: &PlaneName) -> bool {
        self.wake_hook(group).is_some()
            && !self.is_active(group, plane)
            && !self.was_left_broken(group, plane)
            && self.last_waking(group, plane).is_none_or(|it| it.failure.is_none())
    }

    /// Returns whether `plane` is down and may sleep, whether or not it is being woken.
    pub(crate) fn is_asleep(&self, group: &GroupName, plane: &PlaneName) -> bool {
        // Checks that have changed cannot pass on a plane while it sleeps.
        let is_down = |health: PlaneSum| health.down > 0 || health.unproven.is_some();
        self.may_sleep(group, plane) && is_down(self.reported(group, plane))
    }

    /// Returns whether `plane` is asleep or waking. Returns `None` if it is healthy or broken.
    pub fn sleep(&self, group: &GroupName, plane: &PlaneName) -> Option<Sleep> {
        if self.is_waking(group, plane) && !self.reported(group, plane).good() {
            return Some(Sleep::Waking);
        }
        self.is_asleep(group, plane).then_some(Sleep::Asleep)
    }

    /// Returns the text of the hold against a move to `plane`, if the plane needs waking.
    pub(crate) fn why_asleep(&self, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
        if self.is_waking(group, plane) {
            return Some(reasons::hold_target_waking(plane));
        }
        let asleep = || self.is_asleep(group, plane).then(|| reasons::hold_target_asleep(plane));
        self.waking_failure(group, plane).or_else(asleep)
    }

    /// Returns the group's health on `plane`, by the observers' reports.
    pub(crate) fn reported(&self, group: &GroupName, plane: &PlaneName) -> PlaneSum {
        let plane = self.settings.plane_index(plane);
        plane.map(|plane| self.sum(group, plane, Evidence::Reports)).unwrap_or_default()
    }
}
