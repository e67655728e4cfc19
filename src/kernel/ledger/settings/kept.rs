//! The store of the active configuration, and of earlier ones for display and rollback.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{GroupName, PlaneName, Reason, ServiceName, WallTime};
use serde::{Deserialize, Serialize};

use super::cluster::{Cluster, Goals, Group};
use super::removed::RemovedGroups;
use super::unproven::Unproven;
use crate::ledger::store::store;
use crate::ledger::{Ledger, limits};

/// The original text of a configuration, with its author.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptConfig {
    pub text: String,
    pub by: Reason,
    pub reason: Reason,
    /// The cluster time at which the configuration took effect.
    pub at: WallTime,
}

store! {
    /// The active configuration and the texts of recent ones.
    SettingsStore {
        pub(super) config: Option<Arc<Cluster>>,
        pub(super) config_version: u64,
        pub(super) configs: Arc<BTreeMap<u64, Arc<KeptConfig>>>,
        /// The records of removed groups. Since ruleset 12.
        pub(super) removed: Arc<RemovedGroups>,
        /// The checks that have changed and not passed since. Since ruleset 12.
        pub(super) unproven: Arc<Unproven>,
        /// The group of each service. Derived from `config`.
        pub(super) group_of: Arc<BTreeMap<ServiceName, GroupName>>,
        /// Whether any group has automatic failback. Derived from `config`.
        pub(super) sends_home: bool,
        /// Whether any group has a hook `wake`. Derived from `config`.
        pub(super) wakes: bool,
        /// The groups with `follows`, each with the group that it follows. Derived from `config`.
        pub(super) followers: Arc<Vec<(GroupName, GroupName)>>,
        /// The groups with a `split`. Derived from `config`.
        pub(super) with_split: Arc<Vec<GroupName>>,
    }
}

impl Ledger {
    /// Uses `file` as the active configuration if they are equal, so that it is in memory only once.
    pub(crate) fn share_config(&mut self, file: &Arc<Cluster>) {
        if let Some(config) = self.settings.config.as_mut().filter(|config| *config == file) {
            *config = Arc::clone(file);
        }
    }
}

impl SettingsStore {
    /// Makes a configuration the active one, under the next version.
    pub(super) fn replace(&mut self, cluster: Arc<Cluster>) {
        self.config = Some(cluster);
        self.config_version += 1;
        self.index_services();
    }

    /// Activates a configuration that differs only in its controllers and its name. No other state
    /// needs an update.
    pub(crate) fn replace_controllers(&mut self, cluster: Cluster, kept: KeptConfig) {
        self.replace(Arc::new(cluster));
        self.keep(kept);
    }

    pub(crate) fn group(&self, name: &GroupName) -> Option<&Group> {
        self.config.as_ref()?.groups.get(name)
    }

    pub(crate) fn plane_index(&self, plane: &PlaneName) -> Option<usize> {
        self.config.as_ref()?.plane_index(plane)
    }

    pub(crate) fn other_plane(&self, plane: &PlaneName) -> Option<&PlaneName> {
        self.config.as_ref()?.other_plane(plane)
    }

    /// Rebuilds the fields that derive from the configuration.
    pub(crate) fn index_services(&mut self) {
        let mut group_of = BTreeMap::new();
        let mut followers = Vec::new();
        let mut with_split = Vec::new();
        self.sends_home = false;
        self.wakes = false;
        if let Some(config) = &self.config {
            for (name, group) in &config.groups {
                self.sends_home |= group.policy.failback.is_some();
                self.wakes |= group.hooks.wake.is_some();
                followers.extend(group.follows.clone().map(|leader| (name.clone(), leader)));
                with_split.extend((!group.split.is_empty()).then(|| name.clone()));
                for service in &group.services {
                    group_of.insert(service.clone(), name.clone());
                }
            }
        }
        self.group_of = Arc::new(group_of);
        self.followers = Arc::new(followers);
        self.with_split = Arc::new(with_split);
    }

    pub(super) fn keep(&mut self, kept: KeptConfig) {
        let configs = Arc::make_mut(&mut self.configs);
        configs.insert(self.config_version, Arc::new(kept));
        let bytes = |configs: &BTreeMap<u64, Arc<KeptConfig>>| {
            configs.values().map(|kept| kept.text.len()).sum::<usize>()
        };
        // Always keep the active one, however large it is.
        while configs.len() > 1
            && (configs.len() > limits::CONFIGS_KEPT || bytes(configs) > limits::CONFIGS_BYTES)
        {
            configs.pop_first();
        }
    }

    pub(crate) fn goals(&self) -> Goals {
        self.config.as_ref().map(|config| config.goals).unwrap_or_default()
    }
}
