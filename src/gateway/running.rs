//! The gateway's lifecycle: starting, following the route table, reporting, reconfiguring and
//! shutting down.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use biplane_io::probe::PathProber;
use biplane_kernel::controller::CarrierChecks;
use biplane_kernel::controller::{
    DataPlaneHint, GatewayReport, MirrorReport, PathCheck, PathResult, RouteTable,
};
use biplane_kernel::served::{Page, UsualRoute};
use biplane_model::{GroupName, Moment, PlaneName, RouteEntry, ServiceName};
use biplane_net::names::Names;
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::access_log::AccessLog;
use super::budget::{Budget, keep_room};
use super::follow::Followed;
use super::gate::Gates;
use super::hints::Hints;
use super::listener::Listeners;
use super::mirrored::Mirrored;
use super::page_checks::{self, PageChecks};
use super::pipes::Pipes;
use super::records::{AtChange, Records};
use super::settings::{GatewayError, GatewaySettings, Listen};
use super::shared::{GatewayState, RoutesFrom, Upstreams};
use super::sockets::{Bind, Sockets, bind};
use super::threads::Threads;
use super::under_cut::UnderCut;
use super::{admin, limits, path_check};

/// A running gateway. Dropping it cuts every connection.
pub struct Gateway {
    shared: Arc<GatewayState>,
    doors: Listeners,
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
    /// Binds the listeners and proxies connections according to `table`, until the gateway is
    /// dropped.
    ///
    /// Hints go to `hints`, and are dropped when it is full. `metrics` renders `/metrics`, and
    /// `clock` reads the clock on which leases are measured. If the sender of `table` is dropped,
    /// the last table stays in force.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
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

    /// Like `start`, but reuses the inherited sockets in `given`. Follows the table, but accepts no
    /// connection before [`Gateway::begin`].
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn prepare(
        settings: GatewaySettings,
        given: &mut Sockets,
        (table, hints): (watch::Receiver<Arc<RouteTable>>, mpsc::Sender<DataPlaneHint>),
        metrics: impl Fn() -> String + Send + Sync + 'static,
        clock: impl Fn() -> Moment + Send + Sync + 'static,
    ) -> Result<Self, GatewayError> {
        let doors = Listeners::open(&settings, given)?;
        let admin = settings.admin.map(|address| open_admin(address, given)).transpose()?;
        let stop = CancellationToken::new();
        let shared = Arc::new(GatewayState {
            routes: watch::Sender::default(),
            access_log: open_access_log(&settings)?.into(),
            hints: Hints::new(settings.name.clone(), hints),
            names: Names::of_system(),
            confirmers: biplane_io::agent::Confirmers::default(),
            gates: Gates::default(),
            clock: Arc::new(clock),
            kernel_gate: OnceLock::new(),
            budget: Budget::new(settings.memory.clone()),
            threads: Threads::start(settings.threads).map_err(GatewayError::Thread)?,
            carrying: AtomicUsize::new(0),
            connections: TaskTracker::new(),
            upstreams: Upstreams::default(),
            pipes: Pipes::default(),
            accepting: TaskTracker::new(),
            closing: stop.child_token(),
            admin_closed: stop.child_token(),
            stop: stop.clone(),
            metrics: Box::new(metrics),
            carried: Mutex::default(),
            changes: watch::Sender::new(0),
            failed: AtomicU64::new(0),
            lost: Mutex::default(),
            records: Records::default(),
            mirrored: Mirrored::default(),
            path_names: super::http::PathNames::default(),
            under_cut: UnderCut::default(),
            page_checks: PageChecks::default(),
            source: Mutex::default(),
            settings: ArcSwap::from_pointee(settings),
        });
        shared.listen_for(&shared.settings.load());
        tokio::spawn(stop.clone().run_until_cancelled_owned(keep_room(Arc::clone(&shared))));
        tokio::spawn(follow(Arc::clone(&shared), table));
        Ok(Self {
            shared,
            doors,
            prober: Arc::default(),
            admin: Mutex::new(admin),
            _stop_on_drop: stop.drop_guard(),
        })
    }

    /// Returns the resolver for the planes' host names.
    pub fn names(&self) -> Names {
        self.shared.names.clone()
    }

    /// Starts accepting connections and serving the admin port.
    pub fn begin(&self) {
        self.doors.begin(&self.shared);
        if let Some(socket) = self.admin_socket() {
            tokio::spawn(admin::serve(Arc::clone(&self.shared), socket));
        }
    }

    /// Asks HTTP clients to reconnect after their current requests. They would otherwise never ask DNS again.
    pub fn ask_clients_to_reconnect(&self) {
        self.doors.end_http();
        self.doors.begin(&self.shared);
    }

    /// Returns the addresses that DNS gives out for the served groups that have `gateways`.
    pub fn addresses_in_dns(&self) -> BTreeSet<IpAddr> {
        let routes = Arc::clone(&self.shared.routes.borrow());
        routes
            .values()
            .filter_map(|it| Some(it.entry.borrow().as_ref()?.gateways.clone()))
            .flatten()
            .collect()
    }

    /// Applies new listeners and connection settings. The name, incarnation and admin port do not
    /// change. Only `drain_timeout` affects open connections.
    ///
    /// # Errors
    /// Fails, without changing anything, if a port cannot be bound or a file cannot be used.
    pub fn change(&self, settings: GatewaySettings) -> Result<(), GatewayError> {
        let before = self.shared.settings.load_full();
        let access_log = if settings.access_log == before.access_log {
            self.shared.access_log.load_full()
        } else {
            open_access_log(&settings)?
        };
        self.doors.change(&settings)?;
        self.shared.access_log.store(access_log);
        self.shared.listen_for(&settings);
        let name = before.name.clone();
        let incarnation = before.incarnation;
        let admin = before.admin;
        let settings = GatewaySettings { name, incarnation, admin, ..settings };
        let routes = Arc::clone(&self.shared.routes.borrow());
        for route in routes.values() {
            if let Some(entry) = &*route.entry.borrow() {
                settings.warn_of_unused(&route.name, entry);
            }
        }
        self.shared.settings.store(Arc::new(settings));
        routes.values().for_each(|route| route.recheck_connections());
        self.doors.begin(&self.shared);
        Ok(())
    }

    /// Returns the address and route of each listener.
    pub fn listening(&self) -> Vec<(SocketAddr, ServiceName)> {
        self.doors.listening()
    }

    /// Returns all listening sockets, including the admin port's, for a handover to another
    /// process.
    pub fn sockets(&self) -> Vec<Arc<TcpListener>> {
        let mut sockets = self.doors.sockets();
        sockets.extend(self.admin_socket());
        sockets
    }

    fn admin_socket(&self) -> Option<Arc<TcpListener>> {
        self.admin.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the source of the current routes.
    pub fn source(&self) -> RoutesFrom {
        self.shared.source()
    }

    /// Records the source of the current routes.
    pub fn told_by(&self, source: RoutesFrom) {
        *self.shared.source.lock().unwrap_or_else(PoisonError::into_inner) = source;
    }

    /// Returns the current entries of the routes that this gateway serves.
    pub fn followed(&self) -> RouteTable {
        let routes = Arc::clone(&self.shared.routes.borrow());
        let entry = |(name, route): (&ServiceName, &Arc<super::route::CarriedRoute>)| {
            let entry = route.entry.borrow().clone()?;
            Some((name.clone(), entry.as_ref().clone()))
        };
        RouteTable { routes: routes.iter().filter_map(entry).collect(), ..RouteTable::default() }
    }

    /// Returns the served routes that have no entry yet.
    pub fn unknown_routes(&self) -> Vec<ServiceName> {
        self.shared.unknown_routes()
    }

    /// Checks a plane of a route as a user's connection would reach it. The future yields the
    /// result and the address that accepted the connection. Returns `None` for an unknown route.
    pub fn check_path(
        &self,
        route: &ServiceName,
        plane: &PlaneName,
        check: PathCheck,
    ) -> Option<BoxFuture<'static, (PathResult, Option<IpAddr>)>> {
        let entry = self.shared.route(route)?.entry.borrow().clone()?;
        let dialing = self.doors.dialing(route)?;
        let shared = Arc::clone(&self.shared);
        let prober = Arc::clone(&self.prober);
        let plane = plane.clone();
        Some(Box::pin(async move {
            path_check::check(&shared, &prober, &entry, &plane, &dialing, &check).await
        }))
    }

    /// Returns the exclusive groups of the served routes.
    pub fn exclusive(&self) -> BTreeSet<GroupName> {
        let followed = self.followed();
        let exclusive = followed.routes.into_values().filter(|entry| entry.exclusive);
        exclusive.map(|entry| entry.group).collect()
    }

    /// Sets the function that reports the state of the packet-filter fence (kernel gate) in
    /// `/routes`. Only the first call has an effect.
    pub fn show_gate(
        &self,
        shown: impl Fn(&GroupName, &PlaneName) -> Option<&'static str> + Send + Sync + 'static,
    ) {
        let _ = self.shared.kernel_gate.set(Box::new(shown));
    }

    /// Lets a group's connections pass to a plane until `until`, on the clock that measures leases.
    /// Extends the time if they already pass.
    pub fn open(&self, group: &GroupName, plane: &PlaneName, until: Moment) {
        self.shared.gates.of(group, plane).open(until);
    }

    /// Resets a group's connections to a plane and refuses new ones. This takes effect at once; the
    /// future completes when all connections have ended.
    pub fn shut(
        &self,
        group: &GroupName,
        plane: &PlaneName,
    ) -> impl Future<Output = ()> + Send + use<> {
        let gate = self.shared.gates.of(group, plane);
        gate.shut();
        // If the group is shared at this point, its connections need no lease and may stay.
        let guests = self.exclusive().contains(group);
        async move { gate.empty(guests).await }
    }

    /// Returns the address of the admin port.
    pub fn admin_address(&self) -> Option<SocketAddr> {
        self.admin_socket()?.local_addr().ok()
    }

    /// Builds the report for the controllers, with the epoch applied for each group. Applied means
    /// that new connections follow it, and that old ones have been told to end if the route
    /// requires it.
    pub fn report(&self) -> GatewayReport {
        self.report_with(AtChange::NewEpoch)
    }

    /// Like [`Self::report`], for the task that sends the reports. The first one after a route has
    /// changed has the final counts of the old route, so that charts include the last requests
    /// before a switchover.
    pub fn next_report(&self) -> GatewayReport {
        self.report_with(AtChange::OldEpoch)
    }

    fn report_with(&self, at_change: AtChange) -> GatewayReport {
        let carried = self.shared.carried.lock().unwrap_or_else(PoisonError::into_inner);
        let settings = self.shared.settings.load();
        let mut report = GatewayReport {
            gateway: settings.name.clone(),
            incarnation: settings.incarnation,
            groups: carried.clone(),
            connections_failed: self.shared.failed.load(Ordering::Relaxed),
            lost: self.shared.lost.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: self.shared.drained(),
        };
        self.shared.records.add_to(&mut report, at_change);
        report
    }

    /// Returns the usual answers of the routes of each group that is served in `http` mode.
    pub fn usual_routes(&self) -> BTreeMap<GroupName, Vec<UsualRoute>> {
        let group = |name: ServiceName| {
            Some(self.shared.route(&name)?.entry.borrow().as_ref()?.group.clone())
        };
        let groups: BTreeSet<GroupName> =
            self.http_routes().into_iter().filter_map(group).collect();
        self.shared.records.usual_routes(&Vec::from_iter(groups))
    }

    /// Takes over what other gateways have learned, and checks the pages that their users fail to get.
    pub fn learn(&self, checks: &CarrierChecks) {
        for (name, planes) in &checks.routes {
            let paths = planes.values().filter_map(|check| Some(check.http.as_ref()?.path.clone()));
            if let Some(route) = self.shared.route(name) {
                route.check_paths.store(Arc::new(paths.collect()));
            }
        }
        for (group, routes) in &checks.usual {
            if let Some(record) = self.shared.records.of(group) {
                record.with(|record, now| record.adopt(now, routes));
            }
        }
        for (group, asked) in &checks.pages {
            let dialed = |page: &Page| Some((page.clone(), self.doors.dialing(&page.route)?));
            let pages = asked.pages.iter().filter_map(dialed).collect();
            page_checks::renew(&self.shared, &self.prober, group, asked, pages);
        }
    }

    /// Returns the routes that `http` listeners serve.
    pub fn http_routes(&self) -> BTreeSet<ServiceName> {
        let settings = self.shared.settings.load();
        let http = settings.listeners.iter().filter(|listen| listen.http.is_some());
        http.flat_map(Listen::routes).cloned().collect()
    }

    /// Returns the ports at which each route is served.
    pub fn ports(&self) -> BTreeMap<ServiceName, BTreeSet<u16>> {
        let mut ports: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for listen in &self.shared.settings.load().listeners {
            for route in listen.routes() {
                ports.entry(route.clone()).or_default().insert(listen.address.port());
            }
        }
        ports
    }

    /// Returns the results of mirroring, for each shared group with a mirrored route.
    pub fn mirror_reports(&self) -> BTreeMap<GroupName, MirrorReport> {
        let settings = self.shared.settings.load();
        let modes = settings.listeners.iter().filter_map(|listen| listen.http.as_ref());
        let mirrored = modes.flat_map(|mode| &mode.upstreams).filter(|(_, it)| it.mirror.is_some());
        let entries: Vec<Arc<RouteEntry>> = mirrored
            .filter_map(|(name, _)| self.shared.route(name)?.entry.borrow().clone())
            .filter(|entry| !entry.exclusive)
            .take(limits::COUNTED_GROUPS)
            .collect();
        self.shared.mirrored.reports(entries.iter().map(Arc::as_ref))
    }

    /// Returns the results of the copies in the present round of an isolation drill.
    pub fn copies_under_cut(&self) -> Option<biplane_kernel::drill::RoundCopies> {
        let routes = Arc::clone(&self.shared.routes.borrow());
        let current =
            routes.values().find_map(|route| route.entry.borrow().as_ref()?.isolation?.round);
        self.shared.under_cut.report(current)
    }

    /// Builds the final report of a gateway that leaves, which lists no groups.
    pub fn farewell(&self) -> GatewayReport {
        GatewayReport { groups: BTreeMap::new(), ..self.report() }
    }

    /// Returns a watch that changes whenever a reported epoch rises, so that the caller can report
    /// at once.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.shared.changes.subscribe()
    }

    /// Stops accepting connections and closes the admin port. Connections already in an accept
    /// queue are still served.
    pub async fn close(&self) {
        self.shared.admin_closed.cancel();
        drop(self.admin.lock().unwrap_or_else(PoisonError::into_inner).take());
        self.close_listeners().await;
    }

    /// Stops accepting connections, and keeps the admin port.
    pub async fn close_listeners(&self) {
        self.shared.closing.cancel();
        // Close the sockets, so that clients do not wait in a queue that is never served.
        self.doors.close();
        self.shared.accepting.close();
        self.shared.accepting.wait().await;
    }

    /// Completes when the last connection has ended.
    pub async fn drained(&self) {
        self.shared.connections.close();
        self.shared.connections.wait().await;
    }

    /// Returns what the gateway has run out of, if it has lately turned a client away.
    pub fn shortage(&self) -> Option<String> {
        self.shared.budget.complaint()
    }

    /// Returns the number of open client connections.
    pub fn connections(&self) -> usize {
        self.shared.carrying.load(Ordering::Relaxed)
    }

    /// Stops accepting connections, gives the open ones `grace` to end, and cuts the rest.
    pub async fn shut_down(self, grace: Duration) {
        self.close_listeners().await;
        let _ = tokio::time::timeout(grace, self.drained()).await;
        self.shared.stop.cancel();
        self.drained().await;
        self.shared.upstreams.tasks.close();
        self.shared.upstreams.tasks.wait().await;
        if let Some(log) = self.shared.access_log.load_full() {
            log.flush().await;
        }
    }
}

fn open_access_log(settings: &GatewaySettings) -> Result<Option<Arc<AccessLog>>, GatewayError> {
    let Some(target) = &settings.access_log else { return Ok(None) };
    let log = AccessLog::open(target).map_err(|source| target.error(source))?;
    Ok(Some(Arc::new(log)))
}

fn open_admin(address: SocketAddr, given: &mut Sockets) -> Result<Arc<TcpListener>, GatewayError> {
    if let Some(socket) = given.take(address).or_else(|| given.take_named("admin")) {
        return Ok(Arc::new(socket));
    }
    let socket = bind(address, Bind::default()).map_err(|source| {
        let what = "its admin page".to_owned();
        let key = "`admin`".to_owned();
        GatewayError::Bind { address, what, key, source }
    })?;
    Ok(Arc::new(socket))
}

/// Applies each route table as it arrives.
async fn follow(shared: Arc<GatewayState>, mut table: watch::Receiver<Arc<RouteTable>>) {
    let mut followed = Followed::default();
    let mut routes = shared.routes.subscribe();
    loop {
        let mine = Arc::clone(&routes.borrow_and_update());
        followed.carry(mine.keys());
        let now = Arc::clone(&table.borrow_and_update());
        let news = followed.take(&now);
        if news.older > 0 {
            let entries = news.older;
            let revision = now.revision;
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
            let plane = &entry.plane;
            let epoch = entry.epoch;
            let share = entry.share;
            let only_health = route.entry.borrow().as_deref().is_some_and(|known| {
                let (down, excluded) = (known.down.clone(), known.excluded.clone());
                *known
                    == RouteEntry {
                        down,
                        excluded,
                        hold: known.hold,
                        gateways: known.gateways.clone(),
                        ..RouteEntry::clone(&entry)
                    }
            });
            if !only_health {
                tracing::info!(route = %name, %plane, %epoch, share, "follows");
                shared.settings.load().warn_of_unused(name, &entry);
            }
            shared.records.follow(&entry);
            let servers = entry.upstream.keys().flat_map(|plane| entry.servers(plane));
            servers.for_each(|server| shared.names.prepare(server));
            let (hold, changes) = (entry.hold, shared.changes.clone());
            if hold.is_some()
                && route.entry.borrow().as_ref().is_none_or(|known| known.hold != hold)
            {
                tracing::info!(route = %name, "makes new users wait for a move or planned work");
            }
            let is_database = now.leases.get(&entry.group).is_some_and(|it| it.database.is_some());
            // Released users must find the new route.
            route.follow(entry);
            route
                .hold
                .follow(hold, is_database, move || changes.send_modify(|number| *number += 1));
        }
        for route in mine.values() {
            if let Some(entry) = &*route.entry.borrow() {
                // Stored routes have revision 0.
                route.fault.follow(&route.name, entry, now.revision > 0, (shared.clock)());
            }
        }
        if shared.set_applied_epochs(followed.carried()) || news.epochs || !news.names.is_empty() {
            shared.changes.send_modify(|number| *number += 1);
        }
        tokio::select! {
            () = shared.stop.cancelled() => return,
            // This cannot fail, because the sender lives as long as the gateway.
            _ = routes.changed() => {}
            changed = table.changed() => if changed.is_err() {
                // The tasks that follow the controllers have ended, so this gateway is shutting
                // down.
                return;
            },
        }
    }
}
