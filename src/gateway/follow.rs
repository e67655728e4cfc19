//! Follows the route table without ever returning to an older epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::RouteTable;
use biplane_model::{Epoch, GroupName, PlaneName, RouteEntry, ServiceName};

use super::limits;

/// The gateway's view of the route table: for each of its routes, the entry with the highest epoch
/// seen.
#[derive(Debug, Default)]
pub(super) struct Followed {
    /// The routes that this gateway serves.
    mine: BTreeSet<ServiceName>,
    entries: BTreeMap<ServiceName, Arc<RouteEntry>>,
    /// For each of `entries`, the revision (version number) of the last table that confirmed it.
    revisions: BTreeMap<ServiceName, u64>,
    epochs: BTreeMap<GroupName, Epoch>,
    /// The served routes that were missing from the last table.
    lacked: BTreeSet<ServiceName>,
}

/// The changes that applying a route table caused.
#[derive(Debug, Default)]
pub(super) struct TableChanges {
    /// The new entries of served routes that changed.
    pub(super) entries: Vec<Arc<RouteEntry>>,
    /// The names of those routes, in the same order.
    pub(super) names: Vec<ServiceName>,
    /// Whether the epoch of a group rose.
    pub(super) epochs: bool,
    /// The number of entries that were ignored because their epoch was outdated.
    pub(super) older: usize,
    /// Served routes that this table lacks and that were not reported as missing before.
    pub(super) lacking: Vec<ServiceName>,
}

impl Followed {
    #[cfg(test)]
    fn new(mine: BTreeSet<ServiceName>) -> Self {
        Self { mine, ..Self::default() }
    }

    /// Sets the served routes. Routes that remain keep their entries.
    pub(super) fn carry<'a>(&mut self, mine: impl Iterator<Item = &'a ServiceName>) {
        self.mine = mine.cloned().collect();
        self.entries.retain(|name, _| self.mine.contains(name));
        self.revisions.retain(|name, _| self.mine.contains(name));
        self.lacked.retain(|name| self.mine.contains(name));
    }

    /// Returns the highest epoch seen for each served group.
    pub(super) fn carried(&self) -> BTreeMap<GroupName, Epoch> {
        let groups = self.entries.values().map(|entry| &entry.group);
        let epoch = |group: &GroupName| Some((group.clone(), *self.epochs.get(group)?));
        groups.filter_map(epoch).collect()
    }

    /// Applies a route table. Entries with an older epoch are ignored. Routes that the table omits
    /// stay unchanged, because a controller that has no state yet sends an empty table.
    pub(super) fn take(&mut self, table: &RouteTable) -> TableChanges {
        let mut news = TableChanges::default();
        for (name, entry) in &table.routes {
            let known = self.epochs.get(&entry.group);
            if known.is_some_and(|known| entry.epoch < *known)
                || self.has_earlier_group(name, entry, table.revision)
            {
                news.older += 1;
                continue;
            }
            if known.is_none_or(|known| entry.epoch > *known) {
                self.epochs.insert(entry.group.clone(), entry.epoch);
                news.epochs = true;
            }
            if !self.mine.contains(name) {
                continue;
            }
            self.revisions.insert(name.clone(), table.revision);
            if self.differs(name, entry) {
                let entry = Arc::new(entry.clone());
                self.entries.insert(name.clone(), Arc::clone(&entry));
                news.entries.push(entry);
                news.names.push(name.clone());
            }
        }
        // Revision 0 comes from a controller that has no state yet.
        if table.revision > 0 {
            let lacked: BTreeSet<ServiceName> = self
                .mine
                .iter()
                .filter(|name| !table.routes.contains_key(*name))
                .cloned()
                .collect();
            news.lacking = lacked.difference(&self.lacked).cloned().collect();
            self.lacked = lacked;
        }
        if self.epochs.len() > limits::GROUPS {
            let named: BTreeSet<&GroupName> = table
                .routes
                .values()
                .chain(self.entries.values().map(Arc::as_ref))
                .map(|e| &e.group)
                .collect();
            self.epochs.retain(|group, _| named.contains(group));
        }
        news
    }

    /// Returns whether `entry` dates from before the route's group was renamed, or the route was
    /// given to another group.
    fn has_earlier_group(&self, name: &ServiceName, entry: &RouteEntry, revision: u64) -> bool {
        let Some(known) = self.entries.get(name).filter(|known| known.group != entry.group) else {
            return false;
        };
        // An epoch keeps growing across a rename and its undo.
        if known.former_groups.contains(&entry.group) || entry.former_groups.contains(&known.group)
        {
            return entry.epoch < known.epoch;
        }
        // The epochs of different groups cannot be compared, but revisions can.
        let confirmed = self.revisions.get(name).copied().unwrap_or_default();
        (entry.epoch.generation, revision) < (known.epoch.generation, confirmed)
    }

    /// Returns whether `entry` should replace the stored one. An epoch determines the plane and
    /// share, so a conflicting entry with the same epoch is ignored.
    fn differs(&self, name: &ServiceName, entry: &RouteEntry) -> bool {
        let Some(known) = self.entries.get(name) else { return true };
        let contradicts = known.group == entry.group
            && known.epoch == entry.epoch
            && where_to(known) != where_to(entry);
        !contradicts && **known != *entry
    }
}

const fn where_to(entry: &RouteEntry) -> (&PlaneName, u8) {
    (&entry.plane, entry.share)
}

#[cfg(test)]
mod tests {
    use biplane_model::{Endpoint, OnSwitch};
    use proptest::prelude::*;

    use super::*;

    fn table(epoch: u64, plane: &str) -> RouteTable {
        let upstream = ["east", "west"].map(|plane| {
            let endpoint = Endpoint { host: "192.0.2.1".to_owned(), port: 80 };
            (PlaneName::new(plane).expect("a good name"), endpoint)
        });
        let entry = RouteEntry {
            group: GroupName::new("shop").expect("a good name"),
            plane: PlaneName::new(plane).expect("a good name"),
            epoch: Epoch { generation: 1, counter: epoch },
            on_switch: OnSwitch::Cut,
            upstream: upstream.into_iter().collect(),
            exclusive: false,
            share: 0,
            counted: false,
            relief: false,
            home: None,
            affinity: biplane_model::Affinity::default(),
            more_servers: BTreeMap::new(),
            down: Vec::new(),
            excluded: Vec::new(),
            max_errors: None,
            fault: None,
            isolation: None,
            proxy_protocol: None,
            former_groups: Vec::new(),
            hold: None,
            gateways: Vec::new(),
            no_fallback: false,
            both_planes_write: false,
            confirmers: BTreeMap::new(),
        };
        RouteTable {
            revision: 1,
            routes: [(web(), entry)].into_iter().collect(),
            ..RouteTable::default()
        }
    }

    fn web() -> ServiceName {
        ServiceName::new("web").expect("a good name")
    }

    fn plane(followed: &Followed) -> &str {
        followed.entries.get("web").expect("a route").plane.as_str()
    }

    #[test]
    fn older_epoch_and_empty_table_change_nothing() {
        let mut followed = Followed::new([web()].into());
        assert_eq!(followed.take(&table(2, "west")).entries.len(), 1);
        assert_eq!(followed.take(&table(1, "east")).older, 1);
        assert!(followed.take(&RouteTable::default()).entries.is_empty());
        assert!(followed.take(&table(2, "east")).entries.is_empty(), "one epoch, one plane");
        assert_eq!(plane(&followed), "west");
        let news = followed.take(&table(3, "east"));
        assert!(news.epochs);
        assert_eq!(plane(&followed), "east");
    }

    /// Returns `table` at this revision, with its route in a group that has these former names.
    fn in_group(mut table: RouteTable, revision: u64, group: &str, former: &[&str]) -> RouteTable {
        let name = |name: &str| GroupName::new(name).expect("a good name");
        for entry in table.routes.values_mut() {
            entry.group = name(group);
            entry.former_groups = former.iter().copied().map(name).collect();
        }
        RouteTable { revision, ..table }
    }

    #[test]
    fn table_from_before_a_rename_is_ignored_and_its_undo_is_followed() {
        let mut followed = Followed::new([web()].into());
        followed.take(&table(5, "east"));
        // A table from the disk has revision 0.
        followed.take(&in_group(table(9, "west"), 0, "store", &["shop"]));
        assert_eq!(followed.take(&table(5, "east")).older, 1);
        assert_eq!(plane(&followed), "west");
        assert_eq!(
            followed.take(&in_group(table(12, "west"), 12, "shop", &["store"])).names,
            [web()]
        );
        assert_eq!(followed.take(&in_group(table(10, "east"), 10, "store", &["shop"])).older, 1);
    }

    #[test]
    fn table_from_before_a_route_got_another_group_is_ignored() {
        let mut followed = Followed::new([web()].into());
        followed.take(&in_group(table(5, "east"), 10, "shop", &[]));
        followed.take(&in_group(table(2, "west"), 20, "mail", &[]));
        assert_eq!(followed.take(&in_group(table(5, "east"), 10, "shop", &[])).older, 1);
        assert_eq!(plane(&followed), "west");
        assert_eq!(followed.take(&in_group(table(5, "east"), 30, "shop", &[])).names, [web()]);
    }

    #[test]
    fn missing_route_is_reported_once_and_keeps_last_plane() {
        let other = ServiceName::new("wbe").expect("a good name");
        let mut followed = Followed::new([web(), other.clone()].into());
        assert_eq!(followed.take(&RouteTable::default()).lacking, []);
        assert_eq!(followed.take(&table(2, "west")).lacking, [other]);
        assert_eq!(followed.take(&table(3, "east")).lacking, []);
        let none = RouteTable { revision: 9, ..RouteTable::default() };
        assert_eq!(followed.take(&none).lacking, [web()]);
        assert_eq!(plane(&followed), "east", "it goes where it last went");
    }

    #[test]
    fn only_served_groups_are_reported() {
        let mut followed = Followed::new([ServiceName::new("other").expect("a good name")].into());
        followed.take(&table(2, "west"));
        assert!(followed.carried().is_empty());
    }

    /// Returns a table with one route for each of these groups.
    fn crowd(groups: std::ops::Range<usize>, epoch: u64) -> RouteTable {
        let entry = |number: usize| {
            let entry = RouteEntry {
                group: GroupName::new(&format!("g{number}")).expect("a good name"),
                plane: PlaneName::new("east").expect("a good name"),
                epoch: Epoch { generation: 1, counter: epoch },
                on_switch: OnSwitch::Cut,
                upstream: BTreeMap::new(),
                exclusive: false,
                share: 0,
                counted: false,
                relief: false,
                home: None,
                affinity: biplane_model::Affinity::default(),
                more_servers: BTreeMap::new(),
                down: Vec::new(),
                excluded: Vec::new(),
                max_errors: None,
                fault: None,
                isolation: None,
                proxy_protocol: None,
                former_groups: Vec::new(),
                hold: None,
                gateways: Vec::new(),
                no_fallback: false,
                both_planes_write: false,
                confirmers: BTreeMap::new(),
            };
            (ServiceName::new(&format!("r{number}")).expect("a good name"), entry)
        };
        RouteTable { revision: 1, routes: groups.map(entry).collect(), ..RouteTable::default() }
    }

    #[test]
    fn epochs_over_limit_are_pruned_to_served_and_current_groups() {
        let mut followed = Followed::new([web()].into());
        followed.take(&table(2, "west"));
        let last = limits::GROUPS - 1;
        for first in (0..last).step_by(10_000) {
            followed.take(&crowd(first..last.min(first + 10_000), 5));
        }
        assert_eq!(followed.epochs.len(), limits::GROUPS);
        assert_eq!(followed.take(&crowd(0..1, 4)).older, 1, "the first is remembered");
        assert!(followed.take(&crowd(last..last + 1, 5)).epochs);
        assert_eq!(followed.epochs.len(), 2, "that of the newest table and its own");
        assert_eq!(followed.take(&crowd(0..1, 4)).older, 0);
        assert_eq!(followed.take(&table(1, "east")).older, 1, "its own is never forgotten");
    }

    #[test]
    fn new_upstream_is_followed_without_new_epoch() {
        let mut followed = Followed::new([web()].into());
        followed.take(&table(2, "west"));
        let mut moved = table(2, "west");
        for entry in moved.routes.values_mut() {
            entry.upstream.values_mut().for_each(|endpoint| endpoint.port = 81);
        }
        let news = followed.take(&moved);
        assert_eq!(news.entries.len(), 1);
        assert!(!news.epochs);
    }

    proptest! {
        #[test]
        fn highest_epoch_wins_in_any_order(
            mut epochs in prop::collection::vec(1u64..50, 1..30),
        ) {
            let plane_of = |epoch: u64| if epoch.is_multiple_of(2) { "east" } else { "west" };
            let mut followed = Followed::new([web()].into());
            for epoch in &epochs {
                followed.take(&table(*epoch, plane_of(*epoch)));
            }
            epochs.sort_unstable();
            let highest = epochs[epochs.len() - 1];
            prop_assert_eq!(plane(&followed), plane_of(highest));
            prop_assert_eq!(followed.carried().get("shop").map(|epoch| epoch.counter), Some(highest));
        }
    }
}
