//! What the tasks of one gateway share.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use arc_swap::ArcSwap;
use biplane_edge::names::Names;
use biplane_kernel::domain::{Epoch, GroupName, PlaneName, ServiceName};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::gate::{Clock, Gates};
use super::hints::Hints;
use super::pipes::Pipes;
use super::route::CarriedRoute;
use super::settings::{GatewaySettings, Listen};
use super::traffic::Counts;

/// The routes that a gateway listens for.
pub(super) type Routes = BTreeMap<ServiceName, Arc<CarriedRoute>>;

pub(super) struct Shared {
    pub(super) settings: ArcSwap<GatewaySettings>,
    pub(super) routes: watch::Sender<Arc<Routes>>,
    pub(super) hints: Hints,
    pub(super) names: Names,
    /// Ways of exclusive groups.
    pub(super) gates: Gates,
    /// Reads the clock that leases go by.
    pub(super) clock: Clock,
    /// What the kernel gate says of a way, where there is one.
    pub(super) kernel_gate: OnceLock<KernelGateShown>,
    /// Connections that are carried now.
    pub(super) carrying: AtomicUsize,
    pub(super) connections: TaskTracker,
    /// The connections of `http` listeners to planes.
    pub(super) upstreams: Upstreams,
    pub(super) pipes: Pipes,
    pub(super) accepting: TaskTracker,
    /// No further connection is accepted.
    pub(super) closing: CancellationToken,
    /// The admin port answers no more.
    pub(super) silent: CancellationToken,
    /// Every connection is cut.
    pub(super) stop: CancellationToken,
    /// Text for `/metrics`.
    pub(super) metrics: Box<dyn Fn() -> String + Send + Sync>,
    pub(super) carried: Mutex<BTreeMap<GroupName, Epoch>>,
    pub(super) changes: watch::Sender<u64>,
    pub(super) failed: AtomicU64,
    /// The same by group.
    pub(super) lost: Mutex<BTreeMap<GroupName, u64>>,
    /// Of groups that are shifted.
    pub(super) counts: Arc<Counts>,
    pub(super) source: Mutex<RoutesFrom>,
}

/// Connections to planes that belong to no single client.
#[derive(Default)]
pub(super) struct Upstreams {
    /// How many are open.
    pub(super) open: AtomicUsize,
    /// The tasks that own them.
    pub(super) tasks: TaskTracker,
}

/// Tells a word of a group's way to a plane.
type KernelGateShown = Box<dyn Fn(&GroupName, &PlaneName) -> Option<&'static str> + Send + Sync>;

/// Who told the routes that a gateway follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RoutesFrom {
    /// Nobody yet.
    #[default]
    Nobody,
    /// A controller, which tells of each change.
    Controller,
    /// A controller that answers no more since then; no other one does.
    Lost(SystemTime),
    /// The disk, because no controller has answered since this process began; one confirmed them last at this time.
    Disk(SystemTime),
}

impl RoutesFrom {
    /// How long ago a controller confirmed them, where none does now.
    pub fn age(self) -> Option<Duration> {
        match self {
            Self::Nobody | Self::Controller => None,
            // A clock that was set back makes nothing older.
            Self::Lost(at) | Self::Disk(at) => Some(at.elapsed().unwrap_or_default()),
        }
    }
}

/// A client connection's place among those that are carried at once. A shutdown waits until it is dropped.
pub(super) struct Place {
    pub(super) shared: Arc<Shared>,
    _tracked: TaskTrackerToken,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.shared.carrying.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Shared {
    /// A connection was lost; of which group, where a table has said that.
    pub(super) fn count_failed(&self, route: &CarriedRoute) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        let group = route.entry.borrow().as_ref().map(|entry| entry.group.clone());
        if let Some(group) = group {
            let mut lost = self.lost.lock().unwrap_or_else(PoisonError::into_inner);
            *lost.entry(group).or_default() += 1;
        }
    }

    /// The route of this name, if it is listened for.
    pub(super) fn route(&self, name: &ServiceName) -> Option<Arc<CarriedRoute>> {
        self.routes.borrow().get(name).cloned()
    }

    /// The routes that it listens for and that no table has named yet.
    pub(super) fn unknown_routes(&self) -> Vec<ServiceName> {
        let routes = Arc::clone(&self.routes.borrow());
        let unknown = routes.values().filter(|route| route.entry.borrow().is_none());
        unknown.map(|route| route.name.clone()).collect()
    }

    /// Listens for the routes of these; what is known of one stays.
    pub(super) fn listen_for(&self, listeners: &[Listen]) {
        let before = Arc::clone(&self.routes.borrow());
        let known = |name: &ServiceName| before.get(name).cloned();
        let route = |name: &ServiceName| {
            let route = known(name).unwrap_or_else(|| Arc::new(CarriedRoute::new(name.clone())));
            (name.clone(), route)
        };
        let names = listeners.iter().flat_map(Listen::routes);
        self.routes.send_replace(Arc::new(names.map(route).collect()));
    }

    /// A place for one more connection, if there is one.
    pub(super) fn admit(self: &Arc<Self>) -> Option<Place> {
        let place = || Place { shared: Arc::clone(self), _tracked: self.connections.token() };
        self.raise(&self.carrying).then(place)
    }

    /// Raises a number of connections by one, unless it is at the limit.
    pub(super) fn raise(&self, connections: &AtomicUsize) -> bool {
        let most = self.settings.load().connections;
        let more = |now: usize| (now < most).then_some(now + 1);
        connections.fetch_update(Ordering::Relaxed, Ordering::Relaxed, more).is_ok()
    }

    /// Notes the epochs that are carried out; whether they are others than before.
    pub(super) fn carries(&self, epochs: BTreeMap<GroupName, Epoch>) -> bool {
        let mut carried = self.carried.lock().unwrap_or_else(PoisonError::into_inner);
        let others = *carried != epochs;
        *carried = epochs;
        others
    }

    /// Who told the routes.
    pub(super) fn source(&self) -> RoutesFrom {
        *self.source.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
