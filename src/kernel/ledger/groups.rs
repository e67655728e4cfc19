//! The state of each group. It is stored as one record, but each capability (a feature such as
//! drills or freezes) can change only its own fields.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    AskId, GroupName, LedgerTime, QuestionId, Reason, Stamp, SwitchoverId, WallTime,
};
use serde::{Deserialize, Serialize};

use super::Cluster;
use super::approval::ask::ApprovalKey;
use super::database::state::{DatabaseKey, DatabaseStatus};
use super::drill::state::{DrillKey, FailedDrill};
use super::freeze::restriction::{FreezeKey, Restriction};
use super::outage::month::{Downtime, OutageKey};
use super::outage::times::MeasuredFault;
use super::round::state::RoundKey;
use super::shift::state::ShiftKey;
use super::split::comeback::{SplitKey, SplitReturn};
use super::store::store;
use super::switchover::kept::{FailbackWait, FailoverDelay, SwitchoverKey};
use super::switchover::last_move::LastMove;
use super::users::UsersKey;
use super::users::errors::UserErrors;
use super::users::trial::Trial;
use super::users::way_in::DeadWayIn;
use super::users::withdrawn::Withdrawn;
use crate::shift::TrialResult;
use crate::switchover::{KnownLag, Wakings};

/// The replicated state of one group, apart from its route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupState {
    /// The open confirmation round (question) about the group.
    pub question: Option<QuestionId>,
    /// The latest switchover, whether or not it has ended.
    pub switchover: Option<SwitchoverId>,
    /// The start of the cooldown (dwell). From ruleset 8 on, this is the last route change if that
    /// was automatic. In earlier rulesets, it is the last change that was not part of a drill.
    pub changed_at: Option<LedgerTime>,
    /// Whether the last route change abandoned the old plane, so that gateways cut the remaining
    /// connections to it.
    pub cut: bool,
    /// The times of the automatic switchovers that count against the budget, oldest first.
    pub automatic: Vec<LedgerTime>,
    /// The reason for the freeze, if the group is frozen.
    pub frozen: Option<Reason>,
    /// The author and expiry of the freeze.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen_by: Option<Restriction>,
    /// The group's approval request (ask): open, approved or recently denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ask: Option<AskId>,
    /// The time of the last successful drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drilled: Option<WallTime>,
    /// The time up to which scheduled drills have been started or skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled: Option<WallTime>,
    /// The result of the last trial: a gradual shift to the other plane that then brings all users
    /// back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tried: Option<Arc<TrialResult>>,
    /// The earliest time for another shift away from a slow plane. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_relief: Option<LedgerTime>,
    /// The last reported replication lag of the standby plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<KnownLag>,
    /// The latest evidence that a plane has failed the group's users. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_errors: Option<Arc<UserErrors>>,
    /// The time since which some observer has seen the active plane as unhealthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ill_since: Option<Stamp>,
    /// The time at which the current outage was detected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<Stamp>,
    /// The accumulated downtime, with and without failover.
    #[serde(default, skip_serializing_if = "Downtime::is_empty")]
    pub downtime: Downtime,
    /// The time since which the active plane has counted as failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_since: Option<Stamp>,
    /// The reasons that have kept the group on that plane since `out_since`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub delays: Vec<FailoverDelay>,
    /// The wait for an automatic failback. It is set while a group that failed over has a healthy
    /// preferred plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home_well: Option<FailbackWait>,
    /// The return of the group's split after a failover or a drill. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<Box<SplitReturn>>,
    /// The earlier names of a renamed group, oldest first. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_names: Vec<GroupName>,
    /// The state of the group's database. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<Arc<DatabaseStatus>>,
    /// The attempts to wake the standby plane. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wakings: Option<Arc<Wakings>>,
    /// The finding that the way in of one plane is dead. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_way_in: Option<Arc<DeadWayIn>>,
    /// The latest move away from a plane whose health checks passed. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Arc<Trial>>,
    /// Like `automatic`, with the trials. Empty until there has been one. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub automatic_with_trials: Vec<LedgerTime>,
    /// The start of the latest outage that gateways found. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured_fault: Option<MeasuredFault>,
    /// The last move before the latest switchover. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_move: Option<Box<LastMove>>,
    /// The gateways that DNS does not give out. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withdrawn: Option<Arc<Withdrawn>>,
    /// Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_drill: Option<Arc<FailedDrill>>,
}

store! {
    /// The state of all groups, by name.
    GroupStore {
        all: Arc<BTreeMap<GroupName, GroupState>>,
    }
}

impl GroupStore {
    /// Adds the groups that are new in `cluster`, and removes those that it lacks.
    pub(crate) fn configure(&mut self, cluster: &Cluster) {
        Arc::make_mut(&mut self.all).retain(|name, _| cluster.groups.contains_key(name));
        cluster.groups.keys().for_each(|name| self.ensure(name));
    }

    /// Adds a group if it is missing.
    pub(crate) fn ensure(&mut self, name: &GroupName) {
        Arc::make_mut(&mut self.all).entry(name.clone()).or_default();
    }

    /// Adds a group with the state that it takes over from a removed or renamed one.
    pub(crate) fn insert(&mut self, name: GroupName, state: GroupState) {
        Arc::make_mut(&mut self.all).insert(name, state);
    }

    /// Drops the former names for which `taken` is true.
    pub(crate) fn forget_former_names(&mut self, taken: impl Fn(&GroupName) -> bool) {
        for state in Arc::make_mut(&mut self.all).values_mut() {
            state.former_names.retain(|name| !taken(name));
        }
    }

    /// Sets [`GroupState::cut`]. The field belongs with the route, so both switchovers and shifts
    /// change it.
    pub(crate) fn set_cut(&mut self, name: &GroupName, cut: bool) {
        if let Some(state) = Arc::make_mut(&mut self.all).get_mut(name) {
            state.cut = cut;
        }
    }

    /// Returns the names of the groups for which `which` is true.
    pub(crate) fn select(&self, which: impl Fn(&GroupState) -> bool) -> BTreeSet<GroupName> {
        self.all.iter().filter(|(_, state)| which(state)).map(|(name, _)| name.clone()).collect()
    }
}

/// Declares methods that give a capability mutable access to its own fields of a group. Each takes
/// a key type that only that capability can construct.
macro_rules! owners {
    ($($method:ident($key:ty) -> $fields:ident { $($field:ident: $type:ty),* })*) => {$(
        pub(crate) struct $fields<'a> { $(pub(crate) $field: &'a mut $type),* }

        impl GroupStore {
            pub(crate) fn $method(&mut self, name: &GroupName, _: $key) -> Option<$fields<'_>> {
                let GroupState { $($field,)* .. } = Arc::make_mut(&mut self.all).get_mut(name)?;
                Some($fields { $($field),* })
            }
        }
    )*};
}

owners! {
    round_mut(RoundKey) -> QuestionFields { question: Option<QuestionId> }
    switchover_mut(SwitchoverKey) -> SwitchoverFields {
        switchover: Option<SwitchoverId>, changed_at: Option<LedgerTime>, automatic: Vec<LedgerTime>,
        lag: Option<KnownLag>, delays: Vec<FailoverDelay>, home_well: Option<FailbackWait>,
        wakings: Option<Arc<Wakings>>, automatic_with_trials: Vec<LedgerTime>,
        earlier_move: Option<Box<LastMove>>
    }
    users_mut(UsersKey) -> UsersFields {
        user_errors: Option<Arc<UserErrors>>, dead_way_in: Option<Arc<DeadWayIn>>,
        trial: Option<Arc<Trial>>,
        withdrawn: Option<Arc<Withdrawn>>
    }
    database_mut(DatabaseKey) -> DatabaseFields { database: Option<Arc<DatabaseStatus>> }
    freeze_mut(FreezeKey) -> FreezeFields { frozen: Option<Reason>, frozen_by: Option<Restriction> }
    approval_mut(ApprovalKey) -> ApprovalFields { ask: Option<AskId> }
    drill_mut(DrillKey) -> DrillFields {
        drilled: Option<WallTime>, scheduled: Option<WallTime>, failed_drill: Option<Arc<FailedDrill>>
    }
    shift_mut(ShiftKey) -> ShiftFields { tried: Option<Arc<TrialResult>>, next_relief: Option<LedgerTime> }
    split_mut(SplitKey) -> SplitFields { split: Option<Box<SplitReturn>> }
    outage_mut(OutageKey) -> OutageFields {
        ill_since: Option<Stamp>, outage: Option<Stamp>, out_since: Option<Stamp>,
        downtime: Downtime, measured_fault: Option<MeasuredFault>
    }
}
