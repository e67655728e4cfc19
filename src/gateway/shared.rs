//! The state that the tasks of one gateway share.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use arc_swap::{ArcSwap, ArcSwapOption};
use biplane_model::{Epoch, GroupName, PlaneName, ServiceName};
use biplane_net::names::Names;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::access_log::AccessLog;
use super::budget::{Budget, Charge, Holder, Resource, Room};
use super::gate::{Clock, Gates};
use super::hints::Hints;
use super::http::PathNames;
use super::in_flight::Limit;
use super::mirrored::Mirrored;
use super::page_checks::PageChecks;
use super::pipes::Pipes;
use super::records::Records;
use super::route::{CarriedRoute, Refusal};
use super::settings::{GatewaySettings, Listen};
use super::threads::Threads;
use super::under_cut::UnderCut;

/// The routes that a gateway serves.
pub(super) type Routes = BTreeMap<ServiceName, Arc<CarriedRoute>>;

pub(super) struct GatewayState {
    pub(super) settings: ArcSwap<GatewaySettings>,
    pub(super) routes: watch::Sender<Arc<Routes>>,
    pub(super) access_log: ArcSwapOption<AccessLog>,
    pub(super) hints: Hints,
    pub(super) names: Names,
    pub(super) confirmers: biplane_io::agent::Confirmers,
    /// The gates that let an exclusive group's traffic pass only while this gateway holds its
    /// lease.
    pub(super) gates: Gates,
    /// Reads the clock on which leases are measured.
    pub(super) clock: Clock,
    /// Reports the state of the packet-filter fence, if there is one.
    pub(super) kernel_gate: OnceLock<KernelGateShown>,
    pub(super) budget: Arc<Budget>,
    pub(super) threads: Threads,
    /// The number of open client connections.
    pub(super) carrying: AtomicUsize,
    pub(super) connections: TaskTracker,
    /// The connections of `http` listeners to planes.
    pub(super) upstreams: Upstreams,
    pub(super) pipes: Pipes,
    pub(super) accepting: TaskTracker,
    /// Cancelled to stop accepting connections.
    pub(super) closing: CancellationToken,
    /// Cancelled to stop serving the admin port.
    pub(super) admin_closed: CancellationToken,
    /// Cancelled to cut every connection.
    pub(super) stop: CancellationToken,
    /// Renders `/metrics`.
    pub(super) metrics: Box<dyn Fn() -> String + Send + Sync>,
    pub(super) carried: Mutex<BTreeMap<GroupName, Epoch>>,
    pub(super) changes: watch::Sender<u64>,
    pub(super) failed: AtomicU64,
    /// The number of failed connections, by group. `failed` holds the total.
    pub(super) lost: Mutex<BTreeMap<GroupName, u64>>,
    /// The record of each group's requests.
    pub(super) records: Records,
    pub(super) mirrored: Mirrored,
    pub(super) path_names: PathNames,
    pub(super) under_cut: UnderCut,
    pub(super) page_checks: PageChecks,
    pub(super) source: Mutex<RoutesFrom>,
}

/// The connections of `http` listeners to planes, which may outlive a single client.
#[derive(Default)]
pub(super) struct Upstreams {
    /// The number of open connections.
    pub(super) open: AtomicUsize,
    /// The tasks that own the connections.
    pub(super) tasks: TaskTracker,
}

/// Returns the state of the packet-filter fence for a group and plane.
type KernelGateShown = Box<dyn Fn(&GroupName, &PlaneName) -> Option<&'static str> + Send + Sync>;

/// The source of the routes that a gateway follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RoutesFrom {
    /// There are no routes yet.
    #[default]
    Nobody,
    /// A controller, which reports each change.
    Controller,
    /// A controller, but none has been reachable since this time.
    Lost(SystemTime),
    /// The disk, because no controller has responded since the process started. A controller last
    /// confirmed the routes at this time.
    Disk(SystemTime),
}

impl RoutesFrom {
    /// Returns the time since a controller last confirmed the routes, or `None` if they are current
    /// or there are none.
    pub fn age(self) -> Option<Duration> {
        match self {
            Self::Nobody | Self::Controller => None,
            // If the clock was set back, report zero.
            Self::Lost(at) | Self::Disk(at) => Some(at.elapsed().unwrap_or_default()),
        }
    }
}

/// A client connection's slot under the connection limit. A shutdown waits until it is dropped.
pub(super) struct ConnectionSlot {
    pub(super) shared: Arc<GatewayState>,
    /// Cancelled when the connection must give way.
    pub(super) cut: CancellationToken,
    pub(super) charge: Charge,
    _tracked: TaskTrackerToken,
}

impl ConnectionSlot {
    /// Exchanges the slot for one of the client that a PROXY header has named.
    pub(super) fn pass_to(self, holder: Holder, route: &CarriedRoute) -> Option<Self> {
        if self.charge.share.holder == holder {
            return Some(self);
        }
        let (shared, _tracked) = (Arc::clone(&self.shared), self.shared.connections.token());
        drop(self);
        shared.admit(holder, route)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.shared.carrying.fetch_sub(1, Ordering::Relaxed);
    }
}

impl GatewayState {
    /// Counts a failed connection, also for the route's group if that is known.
    pub(super) fn count_failed(&self, route: &CarriedRoute) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        let group = route.entry.borrow().as_ref().map(|entry| entry.group.clone());
        if let Some(group) = group {
            let mut lost = self.lost.lock().unwrap_or_else(PoisonError::into_inner);
            *lost.entry(group).or_default() += 1;
        }
    }

    /// Returns the served route with this name.
    pub(super) fn route(&self, name: &ServiceName) -> Option<Arc<CarriedRoute>> {
        self.routes.borrow().get(name).cloned()
    }

    /// Returns the served routes that no table has named yet.
    pub(super) fn unknown_routes(&self) -> Vec<ServiceName> {
        let routes = Arc::clone(&self.routes.borrow());
        let unknown = routes.values().filter(|route| route.entry.borrow().is_none());
        unknown.map(|route| route.name.clone()).collect()
    }

    /// Sets the served routes to those of the listeners. Routes and limits that remain keep their state.
    pub(super) fn listen_for(&self, GatewaySettings { listeners, limits, .. }: &GatewaySettings) {
        let before = Arc::clone(&self.routes.borrow());
        let known = |name: &ServiceName| before.get(name).cloned();
        let route = |name: &ServiceName| {
            let route = known(name).unwrap_or_else(|| Arc::new(CarriedRoute::new(name.clone())));
            (name.clone(), route)
        };
        let names = listeners.iter().flat_map(Listen::routes);
        let routes: Routes = names.map(route).collect();
        let limits = limits.iter().map(|settings| {
            let mut known = before.values().filter_map(|route| route.limit.load_full());
            known
                .find(|it| it.settings == *settings)
                .unwrap_or_else(|| Arc::new(Limit::new(settings.clone())))
        });
        let limits: Vec<_> = limits.collect();
        for (name, route) in &routes {
            route.limit.store(limits.iter().find(|it| it.settings.routes.contains(name)).cloned());
        }
        self.routes.send_replace(Arc::new(routes));
    }

    /// Reserves a slot for a client connection, or counts a refusal.
    pub(super) fn admit(
        self: &Arc<Self>,
        holder: Holder,
        route: &CarriedRoute,
    ) -> Option<ConnectionSlot> {
        let share = self.budget.share(holder);
        if !(share.has_memory_left()
            && share.take_one(Resource::Connections, self.connection_room(), &self.carrying))
        {
            self.count_failed(route);
            if route.refused(Refusal::Limit) {
                let why = self.budget.complaint().unwrap_or_default();
                tracing::warn!(route = %route.name, "refuses clients: {why}. Block that address, or raise the limit");
            }
            return None;
        }
        let cut = CancellationToken::new();
        let charge = Charge::of_connection(share, cut.clone());
        Some(ConnectionSlot {
            shared: Arc::clone(self),
            cut,
            charge,
            _tracked: self.connections.token(),
        })
    }

    pub(super) fn connection_room(&self) -> Room {
        Room::of_connections(self.settings.load().connections)
    }

    /// Returns the held groups whose requests have finished on all of their routes, each with the ID of its hold.
    pub(super) fn drained(&self) -> BTreeMap<GroupName, u64> {
        let mut held = BTreeMap::new();
        for route in Arc::clone(&self.routes.borrow()).values() {
            let Some(entry) = route.entry.borrow().clone() else { continue };
            let drained = route.hold.drained();
            let all = held.entry(entry.group.clone()).or_insert(drained);
            *all = drained.min(*all);
        }
        held.into_iter().filter_map(|(group, id)| Some((group, id?))).collect()
    }

    /// Records the applied epochs, and returns whether they changed.
    pub(super) fn set_applied_epochs(&self, epochs: BTreeMap<GroupName, Epoch>) -> bool {
        let mut carried = self.carried.lock().unwrap_or_else(PoisonError::into_inner);
        let others = *carried != epochs;
        *carried = epochs;
        others
    }

    /// Returns the source of the current routes.
    pub(super) fn source(&self) -> RoutesFrom {
        *self.source.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
