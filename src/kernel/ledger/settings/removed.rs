//! The records of removed groups, which let the undo of a removal leave users where they are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{Collect as _, Epoch, GroupName, PlaneName, Reason, ServiceName, reasons};
use serde::{Deserialize, Serialize};

use super::cluster::Cluster;
use crate::ledger::{GroupState, Ledger, limits};
use crate::switchover::{State, Wakings};
use crate::zone::DomainName;

/// The removed groups, by their last name.
pub(crate) type RemovedGroups = BTreeMap<GroupName, RemovedGroup>;

/// The part of a group's state that outlasts its removal or a change of its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RemovedGroup {
    /// The configuration version that removed the group.
    pub(super) version: u64,
    /// The plane that served the group last.
    pub(super) plane: PlaneName,
    /// The highest epoch of the group's route and lease.
    pub(super) epoch: Epoch,
    pub(super) state: GroupState,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) anchors: BTreeSet<Anchor>,
}

/// Something that stays on a group's plane after the group is removed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Anchor {
    /// The newest data of a service of an exclusive group.
    Data(ServiceName),
    /// A gateway route. Gateways and drivers keep its last destination.
    Route(ServiceName),
    /// A DNS name. Resolvers and secondary servers keep its last answer.
    Name(DomainName),
}

impl Anchor {
    /// Returns the anchors of each group of a configuration.
    pub(super) fn by_group(cluster: &Cluster) -> BTreeMap<&GroupName, BTreeSet<Self>> {
        let exclusive = cluster.groups.iter().filter(|(_, group)| group.exclusive.is_some());
        let data = exclusive.flat_map(|(name, group)| {
            group.services.iter().map(move |service| (name, Self::Data(service.clone())))
        });
        let routes = cluster.routes.iter().map(|(name, it)| (&it.group, Self::Route(name.clone())));
        let names = cluster.zones.values().flat_map(|zone| &zone.names);
        let names = names.map(|it| (&it.group, Self::Name(it.name.clone())));
        let mut all: BTreeMap<&GroupName, BTreeSet<Self>> = BTreeMap::new();
        for (group, anchor) in data.chain(routes).chain(names) {
            all.entry(group).or_default().insert(anchor);
        }
        all
    }

    /// Returns whether this is the data of a service that is critical in `cluster`.
    pub(super) fn is_critical_data(&self, cluster: &Cluster) -> bool {
        matches!(self, Self::Data(name) if cluster.services.get(name).is_some_and(|it| it.critical))
    }

    pub(super) fn reason(&self) -> Reason {
        match self {
            Self::Data(service) => reasons::setting_service_data(&service),
            Self::Route(route) => reasons::setting_route(&route),
            Self::Name(name) => reasons::setting_dns_name(&name),
        }
    }
}

/// Returns the plane that served a group last, whether or not the group has been removed.
pub(super) fn last_plane<'a>(ledger: &'a Ledger, group: &GroupName) -> Option<&'a PlaneName> {
    let Some(route) = ledger.routes().get(group) else {
        return ledger.settings.removed().get(group).map(|removed| &removed.plane);
    };
    // A switchover can get stuck after its target got the lease. The newest data is then there.
    let leased = ledger.tenure(group).and_then(|lease| lease.active());
    Some(leased.map_or(&route.plane, |(plane, _)| plane))
}

/// Returns the record of a group that the next configuration lacks.
pub(super) fn record_of(
    ledger: &Ledger,
    group: &GroupName,
    anchors: BTreeSet<Anchor>,
) -> Option<RemovedGroup> {
    let state = ledger.groups().get(group)?;
    let routed = ledger.routes().get(group)?.epoch;
    // A failback depends on the last switchover. A stuck one must not be retried after a return.
    let finished = ledger.last_switchover(group).filter(|last| last.state != State::Stuck);
    Some(RemovedGroup {
        version: ledger.config_version() + 1,
        plane: last_plane(ledger, group)?.clone(),
        epoch: ledger.last_tenure(group).map_or(routed, |lease| lease.last().max(routed)),
        state: GroupState {
            switchover: finished.map(|last| last.id),
            earlier_move: finished.and_then(|_| state.earlier_move.clone()),
            changed_at: state.changed_at,
            cut: state.cut,
            automatic: state.automatic.clone(),
            frozen: state.frozen.clone(),
            frozen_by: state.frozen_by.clone(),
            drilled: state.drilled,
            tried: state.tried.clone(),
            split: state.split.clone(),
            former_names: state.former_names.clone(),
            wakings: (state.wakings.as_deref())
                .map(|it| Arc::new(Wakings { running: None, ..it.clone() })),
            ..GroupState::default()
        },
        anchors: anchors.into_iter().take(limits::ANCHORS_KEPT).collect_set(),
    })
}

/// Drops the oldest records beyond [`limits::REMOVED_GROUPS_KEPT`]. Those of configuration
/// `version` all stay, so that the latest change can always be undone.
pub(super) fn forget_oldest(removed: &mut RemovedGroups, version: u64) {
    let excess = removed.len().saturating_sub(limits::REMOVED_GROUPS_KEPT);
    if excess == 0 {
        return;
    }
    let older = removed.iter().filter(|(_, it)| it.version < version);
    let by_age: BTreeSet<_> = older.map(|(name, it)| (it.version, name.clone())).collect_set();
    for (_, name) in by_age.into_iter().take(excess) {
        removed.remove(&name);
    }
}
