//! The gateway's life: start, follow, report, change, end.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use biplane_edge::names::Names;
use biplane_edge::probe::PathProber;
use biplane_kernel::controller::{DataPlaneHint, GatewayReport, PathCheck, PathResult, RouteTable};
use biplane_kernel::domain::{GroupName, Moment, PlaneName, ServiceName};
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::follow::Followed;
use super::gate::Gates;
use super::hints::Hints;
use super::listener::Doors;
use super::pipes::Pipes;
use super::settings::{GatewayError, GatewaySettings};
use super::shared::{RoutesFrom, Shared, Upstreams};
use super::sockets::{Bind, Sockets, bind};
use super::{admin, path_check};

/// A running gateway. Dropping it cuts every connection.
pub struct Gateway {
    shared: Arc<Shared>,
    doors: Doors,
    prober: Arc<PathProber>,
    admin: Mutex<Option<Arc<TcpListener>>>,
    _stop_on_drop: DropGuard,
}

impl std::fmt::Debug for Gateway {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Gateway").field("listening", &self.listening()).finish_non_exhaustive()
    }
}

impl Gateway {
    /// Takes its ports and carries connections by `table`, until dropped. Hints go to `hints` and are lost
    /// when it is full; `metrics` gives the text for `/metrics`, and `clock` reads the clock that leases go by. When `table`'s sender goes away, the last
    /// table holds.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn start(
        settings: GatewaySettings,
        table: watch::Receiver<Arc<RouteTable>>,
        hints: mpsc::Sender<DataPlaneHint>,
        metrics: impl Fn() -> String + Send + Sync + 'static,
        clock: impl Fn() -> Moment + Send + Sync + 'static,
    ) -> Result<Self, GatewayError> {
        let begun =
            Self::prepare(settings, &mut Sockets::default(), (table, hints), metrics, clock)?;
        begun.begin();
        Ok(begun)
    }

    /// The same, with sockets that this process was given. Follows the table, and accepts no connection before [`Gateway::begin`].
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn prepare(
        settings: GatewaySettings,
        given: &mut Sockets,
        (table, hints): (watch::Receiver<Arc<RouteTable>>, mpsc::Sender<DataPlaneHint>),
        metrics: impl Fn() -> String + Send + Sync + 'static,
        clock: impl Fn() -> Moment + Send + Sync + 'static,
    ) -> Result<Self, GatewayError> {
        let doors = Doors::open(&settings.listeners, given)?;
        let admin = settings.admin.map(|address| open_admin(address, given)).transpose()?;
        let stop = CancellationToken::new();
        let shared = Arc::new(Shared {
            routes: watch::Sender::default(),
            hints: Hints::new(settings.name.clone(), hints),
            names: Names::of_system(),
            gates: Gates::default(),
            clock: Arc::new(clock),
            kernel_gate: OnceLock::new(),
            carrying: AtomicUsize::new(0),
            connections: TaskTracker::new(),
            upstreams: Upstreams::default(),
            pipes: Pipes::default(),
            accepting: TaskTracker::new(),
            closing: stop.child_token(),
            silent: stop.child_token(),
            stop: stop.clone(),
            metrics: Box::new(metrics),
            carried: Mutex::default(),
            changes: watch::Sender::new(0),
            failed: AtomicU64::new(0),
            lost: Mutex::default(),
            counts: Arc::default(),
            source: Mutex::default(),
            settings: ArcSwap::from_pointee(settings),
        });
        shared.listen_for(&shared.settings.load().listeners);
        tokio::spawn(follow(Arc::clone(&shared), table));
        Ok(Self {
            shared,
            doors,
            prober: Arc::default(),
            admin: Mutex::new(admin),
            _stop_on_drop: stop.drop_guard(),
        })
    }

    /// Finds planes by their names.
    pub fn names(&self) -> Names {
        self.shared.names.clone()
    }

    /// Accepts connections from now on, and answers at its admin port.
    pub fn begin(&self) {
        self.doors.begin(&self.shared);
        if let Some(socket) = self.admin_socket() {
            tokio::spawn(admin::serve(Arc::clone(&self.shared), socket));
        }
    }

    /// Goes by other settings: listeners, and what holds for each connection. Its name, its incarnation and its admin port stay. Open
    /// connections are left alone.
    ///
    /// # Errors
    /// When a port cannot be taken, or a certificate cannot be used: then nothing has changed.
    pub fn change(&self, settings: GatewaySettings) -> Result<(), GatewayError> {
        self.doors.change(&settings.listeners)?;
        self.shared.listen_for(&settings.listeners);
        let before = self.shared.settings.load_full();
        let (name, incarnation, admin) = (before.name.clone(), before.incarnation, before.admin);
        let settings = GatewaySettings { name, incarnation, admin, ..settings };
        self.shared.settings.store(Arc::new(settings));
        self.doors.begin(&self.shared);
        Ok(())
    }

    /// Where it listens, for which route.
    pub fn listening(&self) -> Vec<(SocketAddr, ServiceName)> {
        self.doors.listening()
    }

    /// Its listening sockets, the admin port's too: for the process that takes over.
    pub fn sockets(&self) -> Vec<Arc<TcpListener>> {
        let mut sockets = self.doors.sockets();
        sockets.extend(self.admin_socket());
        sockets
    }

    fn admin_socket(&self) -> Option<Arc<TcpListener>> {
        self.admin.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Who told the routes that it follows.
    pub fn source(&self) -> RoutesFrom {
        self.shared.source()
    }

    /// Notes who told them.
    pub fn told_by(&self, source: RoutesFrom) {
        *self.shared.source.lock().unwrap_or_else(PoisonError::into_inner) = source;
    }

    /// The routes that it follows now, of those that it listens for.
    pub fn followed(&self) -> RouteTable {
        let routes = Arc::clone(&self.shared.routes.borrow());
        let entry = |(name, route): (&ServiceName, &Arc<super::route::CarriedRoute>)| {
            let entry = route.entry.borrow().clone()?;
            Some((name.clone(), entry.as_ref().clone()))
        };
        RouteTable { routes: routes.iter().filter_map(entry).collect(), ..RouteTable::default() }
    }

    /// The routes that it listens for and knows nothing of yet.
    pub fn unknown_routes(&self) -> Vec<ServiceName> {
        self.shared.unknown_routes()
    }

    /// Tries a plane of a route as a user's connection would. Gives the result and the address that accepted the connection. None
    /// for a route that it does not know.
    pub fn check_path(
        &self,
        route: &ServiceName,
        plane: &PlaneName,
        check: PathCheck,
    ) -> Option<BoxFuture<'static, (PathResult, Option<IpAddr>)>> {
        let (entry, dialing) =
            (self.shared.route(route)?.entry.borrow().clone()?, self.doors.dialing(route)?);
        let (shared, prober, plane) =
            (Arc::clone(&self.shared), Arc::clone(&self.prober), plane.clone());
        Some(Box::pin(async move {
            path_check::check(&shared, &prober, &entry, &plane, &dialing, &check).await
        }))
    }

    /// The exclusive groups of the routes that it carries.
    pub fn exclusive(&self) -> BTreeSet<GroupName> {
        let followed = self.followed();
        let exclusive = followed.routes.into_values().filter(|entry| entry.exclusive);
        exclusive.map(|entry| entry.group).collect()
    }

    /// Shows in `/routes` what the kernel gate does with a group's packets to a plane. The first one counts.
    pub fn show_gate(
        &self,
        shown: impl Fn(&GroupName, &PlaneName) -> Option<&'static str> + Send + Sync + 'static,
    ) {
        let _ = self.shared.kernel_gate.set(Box::new(shown));
    }

    /// Lets connections of a group pass to a plane, until this moment of its clock; or for longer, when they pass already.
    pub fn open(&self, group: &GroupName, plane: &PlaneName, until: Moment) {
        self.shared.gates.of(group, plane).open(until);
    }

    /// Resets connections of a group to a plane and refuses new ones; ends when there are none. They are refused at once, whether
    /// this is waited for or not.
    pub fn shut(
        &self,
        group: &GroupName,
        plane: &PlaneName,
    ) -> impl Future<Output = ()> + Send + use<> {
        let gate = self.shared.gates.of(group, plane);
        gate.shut();
        // Of one that is shared now whoever came since stays.
        let guests = self.exclusive().contains(group);
        async move { gate.empty(guests).await }
    }

    /// Where its admin port is.
    pub fn admin_address(&self) -> Option<SocketAddr> {
        self.admin_socket()?.local_addr().ok()
    }

    /// Which epoch of each group it has carried out: new connections go by it, and where the change said
    /// so, old ones have been told to end.
    pub fn report(&self) -> GatewayReport {
        let carried = self.shared.carried.lock().unwrap_or_else(PoisonError::into_inner);
        let settings = self.shared.settings.load();
        GatewayReport {
            gateway: settings.name.clone(),
            incarnation: settings.incarnation,
            groups: carried.clone(),
            connections_failed: self.shared.failed.load(Ordering::Relaxed),
            lost: self.shared.lost.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            traffic: self.shared.counts.all(),
        }
    }

    /// What it says when it leaves: it carries nothing.
    pub fn farewell(&self) -> GatewayReport {
        GatewayReport { groups: BTreeMap::new(), ..self.report() }
    }

    /// Changes whenever the epoch of a group in the report has risen: report at once.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.shared.changes.subscribe()
    }

    /// Accepts nothing more; whoever waits at a listener still comes in. Its admin port answers no more.
    pub async fn close(&self) {
        self.shared.silent.cancel();
        drop(self.admin.lock().unwrap_or_else(PoisonError::into_inner).take());
        self.close_listeners().await;
    }

    async fn close_listeners(&self) {
        self.shared.closing.cancel();
        // An open socket without anybody who accepts would let clients wait for nothing.
        self.doors.close();
        self.shared.accepting.close();
        self.shared.accepting.wait().await;
    }

    /// Ends when the last connection has.
    pub async fn drained(&self) {
        self.shared.connections.close();
        self.shared.connections.wait().await;
    }

    /// How many connections it carries.
    pub fn connections(&self) -> usize {
        self.shared.carrying.load(Ordering::Relaxed)
    }

    /// Accepts nothing more, gives connections `grace` to end, and cuts the rest.
    pub async fn shut_down(self, grace: Duration) {
        self.close_listeners().await;
        // Those that are still open after it are cut.
        let _ = tokio::time::timeout(grace, self.drained()).await;
        self.shared.stop.cancel();
        self.drained().await;
        self.shared.upstreams.tasks.close();
        self.shared.upstreams.tasks.wait().await;
    }
}

fn open_admin(address: SocketAddr, given: &mut Sockets) -> Result<Arc<TcpListener>, GatewayError> {
    if let Some(socket) = given.take(address).or_else(|| given.take_named("admin")) {
        return Ok(Arc::new(socket));
    }
    let socket = bind(address, Bind::default()).map_err(|source| {
        let (what, key) = ("its admin page".to_owned(), "`admin`".to_owned());
        GatewayError::Bind { address, what, key, source }
    })?;
    Ok(Arc::new(socket))
}

/// Carries out each table as it comes.
async fn follow(shared: Arc<Shared>, mut table: watch::Receiver<Arc<RouteTable>>) {
    let (mut followed, mut routes) = (Followed::default(), shared.routes.subscribe());
    loop {
        let mine = Arc::clone(&routes.borrow_and_update());
        followed.carry(mine.keys());
        let now = Arc::clone(&table.borrow_and_update());
        let news = followed.take(&now);
        if news.older > 0 {
            let (entries, revision) = (news.older, now.revision);
            tracing::info!(
                entries,
                revision,
                "ignored routes that are older than the current ones"
            );
        }
        for route in &news.lacking {
            tracing::warn!(%route, "the configuration in force has no such route: connections to its listener go to the last known plane, or are closed; check `route` in gateway.toml and `biplane config show`");
        }
        for (name, entry) in news.names.iter().zip(news.entries) {
            let Some(route) = mine.get(name) else { continue };
            let (plane, epoch, share) = (&entry.plane, entry.epoch, entry.share);
            tracing::info!(route = %name, %plane, %epoch, share, "follows");
            shared.counts.follow(&entry);
            entry.upstream.values().for_each(|endpoint| shared.names.prepare(endpoint));
            route.entry.send_replace(Some(entry));
        }
        if shared.carries(followed.carried()) || news.epochs || !news.names.is_empty() {
            shared.changes.send_modify(|number| *number += 1);
        }
        tokio::select! {
            () = shared.stop.cancelled() => return,
            // The sender lives as long as the gateway.
            _ = routes.changed() => {}
            changed = table.changed() => if changed.is_err() {
                // The tasks that follow controllers have ended: this gateway is leaving.
                return;
            },
        }
    }
}
