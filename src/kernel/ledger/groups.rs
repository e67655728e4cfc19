//! The state of each group. It is stored as one record, but each capability can change only its own fields.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Cluster;
use super::approval::ask::ApprovalKey;
use super::drill::state::DrillKey;
use super::freeze::placed::{FreezeKey, Restriction};
use super::outage::month::{Downtime, OutageKey};
use super::question::state::QuestionKey;
use super::shift::state::ShiftKey;
use super::store::store;
use super::switchover::kept::{HomeWell, KeptBack, SwitchoverKey};
use crate::domain::{
    AskId, GroupName, LedgerTime, QuestionId, Reason, Stamp, SwitchoverId, WallTime,
};
use crate::shift::Tried;
use crate::switchover::KnownLag;

/// What the cluster has agreed of one group, beside its route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupState {
    /// The open question about it.
    pub question: Option<QuestionId>,
    /// Its last switchover, ended or not.
    pub switchover: Option<SwitchoverId>,
    /// From when its dwell counts: since ruleset 8 the last change of its route, if that was automatic; before, any but for drills.
    pub changed_at: Option<LedgerTime>,
    /// Whether that change gave the old plane up, so that gateways cut what still goes there.
    pub cut: bool,
    /// When automatic switchovers of it were decided, oldest first.
    pub automatic: Vec<LedgerTime>,
    /// Why it is frozen.
    pub frozen: Option<Reason>,
    /// By whom, and until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen_by: Option<Restriction>,
    /// The ask about it: open, approved, or denied a while ago.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ask: Option<AskId>,
    /// When a drill of it last succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drilled: Option<WallTime>,
    /// Up to when the times of its schedule are done with: begun, or skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled: Option<WallTime>,
    /// What the last trial of its other plane came to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tried: Option<Arc<Tried>>,
    /// How far the plane that does not act is behind, as it was said last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<KnownLag>,
    /// Since when somebody sees its plane ill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ill_since: Option<Stamp>,
    /// When the outage was detected that its users are in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<Stamp>,
    /// Its running outage times, with and without failover.
    #[serde(default, skip_serializing_if = "Downtime::is_empty")]
    pub downtime: Downtime,
    /// Since when its plane is out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_since: Option<Stamp>,
    /// What has kept it on that plane since then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub delays: Vec<KeptBack>,
    /// That its home is well while an outage keeps it away, where it goes back by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home_well: Option<HomeWell>,
}

store! {
    /// The state of all groups, by name.
    GroupStore {
        all: Arc<BTreeMap<GroupName, GroupState>>,
    }
}

impl GroupStore {
    /// Adds the new groups of a configuration and removes those that it lacks.
    pub(crate) fn configure(&mut self, cluster: &Cluster) {
        Arc::make_mut(&mut self.all).retain(|name, _| cluster.groups.contains_key(name));
        cluster.groups.keys().for_each(|name| self.ensure(name));
    }

    /// Adds a group if it is missing.
    pub(crate) fn ensure(&mut self, name: &GroupName) {
        Arc::make_mut(&mut self.all).entry(name.clone()).or_default();
    }

    /// Sets [`GroupState::cut`], which goes with the route: both switchovers and shifts change it.
    pub(crate) fn set_cut(&mut self, name: &GroupName, cut: bool) {
        if let Some(state) = Arc::make_mut(&mut self.all).get_mut(name) {
            state.cut = cut;
        }
    }

    /// The names of the groups that meet a condition.
    pub(crate) fn select(&self, which: impl Fn(&GroupState) -> bool) -> BTreeSet<GroupName> {
        self.all.iter().filter(|(_, state)| which(state)).map(|(name, _)| name.clone()).collect()
    }
}

/// Declares methods that lend some fields of a group to the holder of a key.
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
    question_mut(QuestionKey) -> QuestionFields { question: Option<QuestionId> }
    switchover_mut(SwitchoverKey) -> SwitchoverFields {
        switchover: Option<SwitchoverId>, changed_at: Option<LedgerTime>, automatic: Vec<LedgerTime>,
        lag: Option<KnownLag>, delays: Vec<KeptBack>, home_well: Option<HomeWell>
    }
    freeze_mut(FreezeKey) -> FreezeFields { frozen: Option<Reason>, frozen_by: Option<Restriction> }
    approval_mut(ApprovalKey) -> ApprovalFields { ask: Option<AskId> }
    drill_mut(DrillKey) -> DrillFields { drilled: Option<WallTime>, scheduled: Option<WallTime> }
    shift_mut(ShiftKey) -> ShiftFields { tried: Option<Arc<Tried>> }
    outage_mut(OutageKey) -> OutageFields {
        ill_since: Option<Stamp>, outage: Option<Stamp>, out_since: Option<Stamp>,
        downtime: Downtime
    }
}
