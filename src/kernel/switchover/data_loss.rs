//! The acknowledged writes that a switchover of a database loses.

use std::collections::BTreeMap;

use biplane_model::{EngineKind, MaxLoss, ServiceName, whole_ms};
use serde::{Deserialize, Serialize};

use super::hooks::AcceptedLoss;
use crate::lease::Database;

/// What is known about the writes that a switchover loses: first a bound, and the
/// exact number once the old primary has returned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DataLoss {
    /// The most that is lost. Absent if there is no bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<MaxLoss>,
    /// The standby's last known lag, in milliseconds. More is lost if the old primary kept writing
    /// after its last report, so it is absent from ruleset 13 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimate_ms: Option<u64>,
    /// The number of transactions that only the old primary had committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<u64>,
    /// The path on the old primary's host at which those transactions were saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved: Option<String>,
    /// The loss of each store, if the group has several, or has files. `bound` is then the worst of them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stores: BTreeMap<ServiceName, StoreLoss>,
    /// The old primary's last warnings about data that no replication carries, and that `bound` does not count. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_behind: Vec<String>,
}

/// The loss of one store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StoreLoss {
    pub engine: EngineKind,
    /// The most that is lost. Absent if there is no bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<MaxLoss>,
    /// The number of transactions or files that only the old plane had, once it has returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<u64>,
    /// The path on the old plane's host at which they were saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved: Option<String>,
    /// Whether `bound` holds only for the writes that gateways have confirmed, because the last copy of the files has
    /// not arrived. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_last_copy: bool,
}

impl DataLoss {
    /// Returns whether nothing that replication carries is lost, not even the writes of jobs.
    pub fn is_nothing(&self) -> bool {
        self.is_within(MaxLoss::None) && self.stores.values().all(|it| !it.lacks_last_copy)
    }

    /// Returns whether each store is certain to lose at most its `max_loss`.
    pub(crate) fn is_allowed(&self, settings: &Database) -> bool {
        settings.stores().all(|(name, store)| {
            self.stores
                .get(name)
                .map_or(self.bound, |it| it.bound)
                .is_some_and(|bound| bound <= store.max_loss)
        })
    }

    /// Records the exact loss of one store.
    pub(crate) fn count(&mut self, store: &ServiceName, lost: u64, saved: Option<String>) {
        let Some(own) = self.stores.get_mut(store) else {
            (self.transactions, self.saved) = (Some(lost), saved);
            return;
        };
        (own.lost, own.saved) = (Some(lost), saved);
        let databases = || self.stores.values().filter(|it| it.engine != EngineKind::Files);
        self.transactions = databases()
            .map(|it| it.lost)
            .reduce(|sum, it| Some(sum?.saturating_add(it?)))
            .flatten();
        self.saved = databases().find_map(|it| it.saved.clone());
    }

    /// Returns whether the loss is certain to be at most `limit`.
    pub fn is_within(&self, limit: MaxLoss) -> bool {
        self.bound.is_some_and(|bound| bound <= limit)
    }

    /// Returns whether an operator has accepted every loss that is possible.
    pub fn is_accepted(&self, accepted: Option<AcceptedLoss>) -> bool {
        accepted.is_some_and(|it| it.covers(self.bound.map(|bound| whole_ms(bound.span()))))
    }
}
