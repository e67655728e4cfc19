//! The routing table that the pull interfaces serve: where the users of each group go.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_kernel::lease::LeaseEntry;
use biplane_kernel::ledger::GatewayRoute;
use biplane_model::{GroupName, PlaneName, Route, ServiceName};

/// The lease of an exclusive group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lease {
    /// The plane that may run the service, or `None` while the group is fenced.
    pub plane: Option<PlaneName>,
    /// The service stops this long after the last grant. `None` with `on_loss = "keep"`, where it
    /// does not stop.
    pub length: Option<Duration>,
}

impl From<&LeaseEntry> for Lease {
    fn from(entry: &LeaseEntry) -> Self {
        Self { plane: entry.plane.clone(), length: (!entry.keep).then_some(entry.length) }
    }
}

/// The routing state of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    /// The group's active plane, epoch and shifted share.
    pub route: Route,
    /// The group's lease, if it is exclusive.
    pub lease: Option<Lease>,
    /// Whether connections to the standby plane must be closed.
    pub cut: bool,
}

impl Placement {
    /// Returns the percentage of users that the route sends to `plane`. The two planes add up
    /// to 100.
    pub(super) fn share(&self, plane: &PlaneName) -> u8 {
        let shifted = self.route.share.min(100);
        if self.route.plane == *plane { 100 - shifted } else { shifted }
    }

    /// Like `share`, but returns 0 if the group is exclusive and `plane` does not hold its lease.
    pub(super) fn weight(&self, plane: &PlaneName) -> u8 {
        let may_act = self.lease.as_ref().is_none_or(|lease| lease.plane.as_ref() == Some(plane));
        if may_act { self.share(plane) } else { 0 }
    }
}

/// The state of all groups, and all gateway routes.
#[derive(Clone, Debug)]
pub struct Table {
    pub(super) planes: [PlaneName; 2],
    /// The number of the configuration that `routes` are from.
    pub(super) config: u64,
    pub(super) routes: Arc<BTreeMap<ServiceName, GatewayRoute>>,
    pub(super) groups: BTreeMap<GroupName, Placement>,
    /// When this controller last saw each group change its plane.
    pub(super) moved: BTreeMap<GroupName, Instant>,
}

impl Table {
    /// Creates a table. `routes` come from the configuration with the number `config`.
    pub fn new(
        planes: [PlaneName; 2],
        (config, routes): (u64, Arc<BTreeMap<ServiceName, GatewayRoute>>),
        groups: BTreeMap<GroupName, Placement>,
    ) -> Self {
        Self { planes, config, routes, groups, moved: BTreeMap::new() }
    }

    /// Makes this table the successor of `previous`, so that no group goes back to an older epoch.
    ///
    /// `now` is the time of the change. Pass `None` if the controller is catching up with changes
    /// of unknown age.
    #[must_use]
    pub fn after(mut self, previous: &Self, now: Option<Instant>) -> Self {
        for (name, group) in &mut self.groups {
            let Some(old) = previous.groups.get(name) else { continue };
            if old.route.epoch > group.route.epoch {
                group.clone_from(old);
            }
            let stayed = old.route.plane == group.route.plane;
            let moved = if stayed { previous.moved.get(name).copied() } else { now };
            self.moved.extend(moved.map(|at| (name.clone(), at)));
        }
        self
    }

    /// Looks up `GROUP/PLANE`, ignoring case. The error is a message for the client, and never
    /// echoes its input.
    pub(super) fn find(&self, path: &str) -> Result<(&GroupName, &Placement, &PlaneName), String> {
        let path = path.trim().trim_matches('/').to_ascii_lowercase();
        let (group, plane) = path.split_once('/').ok_or("expected GROUP/PLANE")?;
        let (group, placement) = self
            .groups
            .get_key_value(group)
            .ok_or("the cluster has no such group: `biplane status` lists the groups")?;
        let [first, second] = &self.planes;
        let plane = self.planes.iter().find(|known| known.as_str() == plane).ok_or_else(|| {
            format!("the cluster has no such plane: its planes are {first} and {second}")
        })?;
        Ok((group, placement, plane))
    }

    /// Looks up a route and its group. The error is a message for the client.
    pub(super) fn route(&self, name: &str) -> Result<(&GatewayRoute, &Placement), String> {
        let found =
            self.routes.get(name).and_then(|route| Some((route, self.groups.get(&route.group)?)));
        found.ok_or_else(|| {
            format!("the cluster has no route {name:?}: add it under [routes] in the cluster file")
        })
    }
}
