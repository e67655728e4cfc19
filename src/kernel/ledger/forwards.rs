//! Old names of queries that are now functions of their capability. This file goes when all callers use those.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Ask, By, Cluster, Done, Evidence, GoesHome, Ledger, RefusalReason, SwitchCommand};
use crate::kernel::domain::{
    DrillId, Epoch, FreezeName, GroupName, Incarnation, MemberId, PlaneName, RuleName, ServiceName,
    WallTime,
};
use crate::kernel::drill::DrillKind;
use crate::kernel::lease::LeaseEntry;
use crate::kernel::switchover::{Guards, Hooks, Kind, KnownLag, Switchover};

impl Ledger {
    /// See [`super::denied_ask`].
    pub fn denied(&self, group: &GroupName) -> Option<(&Ask, &Done)> {
        super::denied_ask(self, group)
    }

    /// See [`super::against_drill`].
    pub fn against_drill(
        &self,
        what: (&GroupName, DrillKind),
        overrides: &BTreeSet<RuleName>,
        stay_ms: u64,
    ) -> Vec<String> {
        super::against_drill(self, what, overrides, stay_ms)
    }

    /// See [`super::drill_obstacles`].
    pub fn drill_obstacles(
        &self,
        group: &GroupName,
        kind: DrillKind,
        overrides: &BTreeSet<RuleName>,
    ) -> Vec<String> {
        super::drill_obstacles(self, group, kind, overrides)
    }

    /// See [`super::against_evacuation`].
    pub fn against_evacuation(&self, plane: &PlaneName) -> Vec<RefusalReason> {
        super::against_evacuation(self, plane)
    }

    /// See [`super::evacuation_plan`].
    pub fn evacuation_plan(&self, plane: &PlaneName) -> BTreeMap<GroupName, Option<String>> {
        super::evacuation_plan(self, plane)
    }

    /// See [`super::member_sites`].
    pub fn member_sites(&self) -> usize {
        super::member_sites(self)
    }

    /// See [`super::unstable`].
    pub fn unstable(&self, group: &GroupName, plane: &PlaneName) -> bool {
        super::unstable(self, group, plane)
    }

    /// See [`super::unstable_planes`].
    pub fn unstable_planes(&self) -> BTreeSet<(GroupName, PlaneName)> {
        super::unstable_planes(self)
    }

    /// See [`super::calendars`].
    pub fn calendars(&self) -> usize {
        super::calendars(self)
    }

    /// See [`super::freeze_begun`].
    pub fn freeze_begun(&self, name: &FreezeName) -> Option<WallTime> {
        super::freeze_begun(self, name)
    }

    /// See [`super::may_outrank`].
    pub fn may_outrank(&self, group: &GroupName, above: Epoch) -> Result<(), RefusalReason> {
        super::may_outrank(self, group, above)
    }

    /// See [`super::rules_against`].
    pub fn rules_against(
        &self,
        group: &GroupName,
        to: &PlaneName,
        out: bool,
    ) -> Vec<(&RuleName, String)> {
        super::rules_against(self, group, to, out)
    }

    /// See [`super::shared_down`].
    pub fn shared_down(&self) -> BTreeMap<&ServiceName, BTreeSet<&GroupName>> {
        super::shared_down(self)
    }

    /// See [`super::broken_rules`].
    pub fn broken_rules(&self) -> Vec<(&RuleName, String)> {
        super::broken_rules(self)
    }

    /// See [`super::depend`].
    pub fn depend(&self, one: &GroupName, other: &GroupName) -> bool {
        super::depend(self, one, other)
    }

    /// See [`super::guards_of`].
    pub fn guards(&self, group: &GroupName, evidence: Evidence) -> Option<Guards> {
        super::guards_of(self, group, evidence)
    }

    /// See [`super::lease_entries`].
    pub fn lease_entries(&self) -> BTreeMap<GroupName, LeaseEntry> {
        super::lease_entries(self)
    }

    /// See [`super::seen_within_ms`].
    pub fn seen_within_ms(&self, group: &GroupName) -> Option<u64> {
        super::seen_within_ms(self, group)
    }

    /// See [`super::time_for_many`].
    pub fn time_for_many(&self) -> Duration {
        super::time_for_many(self)
    }

    /// See [`super::is_repeated_config`].
    pub fn is_repeated(&self, base: u64, text: &str, by: &str) -> bool {
        super::is_repeated_config(self, base, text, by)
    }

    /// See [`super::may_configure`].
    pub fn may_take(&self, base: u64, new: &Cluster) -> Result<(), RefusalReason> {
        super::may_configure(self, base, new)
    }

    /// See [`super::against_shift`].
    pub fn against_shift(&self, group: &GroupName, steps: &[u8]) -> Vec<String> {
        super::against_shift(self, group, steps)
    }

    /// See [`super::against_switch`].
    pub fn against_switch(&self, command: &SwitchCommand, by: By) -> Vec<RefusalReason> {
        super::against_switch(self, command, by)
    }

    /// See [`super::goes_home`].
    pub fn goes_home(&self, group: &GroupName) -> Option<GoesHome> {
        super::goes_home(self, group)
    }

    /// See [`super::hooks_of`].
    pub fn hooks(&self, switchover: &Switchover) -> Option<&Hooks> {
        super::hooks_of(self, switchover)
    }

    /// See [`super::prepared`].
    pub fn prepared(&self, switchover: &Switchover) -> bool {
        super::prepared(self, switchover)
    }

    /// See [`super::caught_up`].
    pub fn caught_up(&self, switchover: &Switchover) -> Result<(), RefusalReason> {
        super::caught_up(self, switchover)
    }

    /// See [`super::known_lag`].
    pub fn known_lag(&self, group: &GroupName) -> Option<&KnownLag> {
        super::known_lag(self, group)
    }

    /// See [`super::passed_over`].
    pub fn passed_over(&self, group: &GroupName, to: &PlaneName, kind: Kind) -> Vec<String> {
        super::passed_over(self, group, to, kind)
    }

    /// See [`super::takes_two`].
    pub fn takes_two(&self, group: &GroupName) -> bool {
        super::takes_two(self, group)
    }

    /// See [`super::any_dwell_runs`].
    pub fn dwells(&self) -> bool {
        super::any_dwell_runs(self)
    }

    /// See [`super::rehearsed`].
    pub fn rehearsed(&self, group: &GroupName) -> Option<DrillId> {
        super::rehearsed(self, group)
    }

    /// See [`super::licensed`].
    pub fn licensed(&self, group: &GroupName) -> bool {
        super::licensed(self, group)
    }

    /// See [`super::licensed_at`].
    pub fn licensed_at(&self, group: &GroupName, wall: WallTime) -> bool {
        super::licensed_at(self, group, wall)
    }

    /// See [`super::drilled_lately`].
    pub fn drilled_lately(&self, group: &GroupName, wall: WallTime) -> bool {
        super::drilled_lately(self, group, wall)
    }

    /// See [`super::logins_told`].
    pub fn logins_told(&self, member: MemberId) -> Option<(Incarnation, u64)> {
        super::logins_told(self, member)
    }
}
