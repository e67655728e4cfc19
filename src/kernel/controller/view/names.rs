//! The table of routes behind all DNS names. One controller sends it to another, which can then
//! give the same DNS answers.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{Collect as _, GroupName, Route};
use serde::{Deserialize, Serialize};

use super::published::View;

/// The routes of all groups that have names, and the serials of the zones. The event `names` of
/// `GET /v1/watch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct NameTable {
    /// The log index of the last change of a route or the configuration. The same number means the
    /// same table on every node.
    pub revision: u64,
    /// The version of the active configuration, which determines the rest of the zones' content.
    pub config: u64,
    /// The serial of each zone, by its origin.
    pub serials: BTreeMap<String, u32>,
    /// Routes by group.
    pub groups: BTreeMap<GroupName, Route>,
    /// Whether this is a delta, in which groups that are not listed are unchanged.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub change: bool,
}

impl NameTable {
    /// Returns the delta from `old`, or the whole table if the configuration has changed.
    #[must_use]
    pub fn since(&self, old: &Self) -> Self {
        if self.config != old.config {
            return self.clone();
        }
        let changed =
            self.groups.iter().filter(|(group, route)| old.groups.get(*group) != Some(*route));
        Self {
            revision: self.revision,
            config: self.config,
            serials: self.serials.clone(),
            groups: changed.map(|(group, route)| (group.clone(), route.clone())).collect_map(),
            change: true,
        }
    }

    /// Applies a newer table or delta. Returns false if `news` is not newer.
    ///
    /// A delta contains each changed route in full, so one that is based on an older table than
    /// this gives the same result.
    pub fn take(&mut self, news: &Self) -> bool {
        if news.revision <= self.revision {
            return false;
        }
        if news.change {
            self.revision = news.revision;
            self.config = news.config;
            self.serials.clone_from(&news.serials);
            let groups = news.groups.iter();
            self.groups.extend(groups.map(|(group, route)| (group.clone(), route.clone())));
        } else {
            self.clone_from(news);
        }
        true
    }
}

impl View {
    /// Returns the table of routes behind all DNS names.
    pub fn names(&self) -> NameTable {
        let zones = self.cluster.iter().flat_map(|cluster| cluster.zones.values());
        let named: BTreeSet<&GroupName> =
            zones.flat_map(|zone| &zone.names).map(|name| &name.group).collect();
        let routed = |group: &GroupName| Some((group.clone(), self.routes.get(group)?.clone()));
        NameTable {
            revision: self.ledger.revision(),
            config: self.ledger.config_version(),
            serials: self.ledger.serials().clone(),
            groups: named.into_iter().filter_map(routed).collect_map(),
            change: false,
        }
    }
}
