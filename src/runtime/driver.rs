//! `biplane driver`: follows the routes as a gateway does, and keeps each target on its route.
//!
//! Each target has its own task and reports to the controllers as a separate gateway. So
//! switchovers wait for it, gateway alarms name it, and no target delays another. A stopping driver
//! does not deregister, because its targets still carry traffic.

mod access;
mod admin;
mod authorities;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_api::client::{ApiClient, Watch, WatchEvent};
use biplane_drivers::{Accounts, Orders, Target, TargetSettings, drive, inspect, lock_data_dir};
use biplane_gateway::serve_pages;
use biplane_io::telemetry::Metrics;
use biplane_kernel::controller::limits::GATEWAY_LOST;
use biplane_kernel::controller::{GatewayReport, RouteTable};
use biplane_kernel::driver::{Failure, Inspection, Status, Wanted};
use biplane_model::{Epoch, GatewayName, Incarnation, RouteEntry, ServiceName};
use biplane_net::identity::Current;
use biplane_net::names::Names;

use crate::config::DriverSettings;
use futures_util::future::join_all;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::controller_addresses;
use crate::gateway::ties::upkeep;
use crate::limits::REPORT_EVERY;
use crate::path_checks::carrier;
use crate::path_checks::target::{TargetCarrier, TargetFiles};
use crate::service;

/// The epoch reported for a target that is not known to serve any route, or that the driver may not
/// write to. It is lower than every route's.
pub(crate) const UNCONFIRMED: Epoch = Epoch { generation: 0, counter: 0 };

/// An error that stops a driver, with advice for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DriverError(String);

/// The channels to the targets of each route.
type Routes = BTreeMap<ServiceName, Vec<watch::Sender<Orders>>>;

/// Runs until `stop` is cancelled. Needs a multi-threaded runtime.
pub fn run(
    settings: DriverSettings,
    metrics: Metrics,
    stop: CancellationToken,
) -> crate::Process<'static, DriverError> {
    Box::pin(run_until_stopped(Arc::new(settings), metrics, stop))
}

async fn run_until_stopped(
    settings: Arc<DriverSettings>,
    metrics: Metrics,
    stop: CancellationToken,
) -> Result<(), DriverError> {
    let _lock =
        lock_data_dir(&settings.data_dir).map_err(|error| DriverError(error.to_string()))?;
    let known = access::known_controllers(&settings);
    let clients = access::clients(&settings, &known).map_err(DriverError)?;
    let listener = TcpListener::bind(settings.admin).await.map_err(|error| {
        DriverError(format!(
            "cannot listen at {} (`admin` in driver.toml): {error}",
            settings.admin
        ))
    })?;
    let (names, incarnation) = (Names::of_system(), Incarnation(Clock.wall().0));
    let mut tasks = JoinSet::new();
    let mut routes = Routes::new();
    let mut statuses = Vec::new();
    let drivers = open(&settings, Accounts::for_driver(), &names);
    let mut authorities = authorities::Authorities::default();
    let rejected = Current::new(None);
    // Only the first target reports rejected credentials, so that they raise one alarm.
    let mut of_first = Some(rejected.clone());
    for ((target, client), driver) in settings.targets.iter().zip(&clients).zip(drivers) {
        let (orders, wanted) = watch::channel(Orders::default());
        routes.entry(target.route.clone()).or_default().push(orders.clone());
        let (status, shown) = watch::channel(Status::default());
        let own = target.clone();
        tasks.spawn(async move { drive(&own.name, &*driver, own.timing, wanted, status).await });
        tasks.spawn(report(
            Arc::clone(client),
            target.gateway.clone(),
            incarnation,
            shown.clone(),
            orders,
        ));
        let files = TargetFiles { authority: authorities.watch(target), rejected: of_first.take() };
        let site = settings.site.clone();
        let paths =
            TargetCarrier::new(target, site, incarnation, shown.clone(), names.clone(), files);
        tasks.spawn(carrier::run(paths, Arc::clone(client)));
        statuses.push(shown);
    }
    tasks.spawn(follow(clients[0].watch(), settings.owner.to_string(), routes));
    tasks.spawn(controller_addresses::keep_current(known, Arc::clone(&clients[0]), "driver.toml"));
    tasks.spawn(access::keep_current(Arc::clone(&settings), clients, rejected));
    tasks.spawn(authorities.keep_current());
    tasks.spawn(upkeep(Some(metrics.clone())));
    tasks.spawn(names.keep_in(settings.data_dir.clone()));
    let pages = admin::Pages { settings: Arc::clone(&settings), statuses, metrics };
    tasks.spawn(serve_pages(listener, move |path| pages.page(path)));
    tracing::info!(driver = %settings.name, targets = settings.targets.len(), "driver started");
    service::ready();
    let ended = loop {
        tokio::select! {
            () = stop.cancelled() => break Ok(()),
            // A target without its task would report its last epoch for ever.
            Some(Err(panic)) = tasks.join_next() => break Err(DriverError(format!("{panic}"))),
            () = sleep(service::watched_every().unwrap_or(REPORT_EVERY)) => service::alive(),
        }
    };
    service::stopping();
    tasks.shutdown().await;
    tracing::info!("driver stopped");
    ended
}

fn open(settings: &DriverSettings, mut accounts: Accounts, names: &Names) -> Vec<Box<dyn Target>> {
    settings.targets.iter().map(|it| it.open_in(&mut accounts, &settings.data_dir, names)).collect()
}

/// Passes each route from the controllers to its targets, which ignore older epochs themselves.
async fn follow(mut watch: Watch, owner: String, routes: Routes) {
    let mut lost = false;
    let mut faults: BTreeMap<ServiceName, Failure> = BTreeMap::new();
    let mut warned_of_servers = BTreeSet::new();
    let mut offer = |route: &ServiceName, entry: Option<&RouteEntry>, revision: u64| {
        let Some(targets) = routes.get(route) else { return };
        if entry.is_some_and(|entry| !entry.more_servers.is_empty())
            && warned_of_servers.insert(route.clone())
        {
            tracing::warn!(%route, "a driver passes on only the first server of each plane: list the others in its target");
        }
        let wanted = wanted(&owner, route, entry, revision).map(Arc::new);
        match &wanted {
            Ok(_) => drop(faults.remove(route)),
            Err(fault) if faults.get(route) == Some(fault) => {}
            Err(fault) => {
                tracing::warn!("{fault}; its targets keep what they have");
                faults.insert(route.clone(), fault.clone());
            }
        }
        for target in targets {
            target.send_modify(|orders| orders.route = Some(wanted.clone()));
        }
    };
    while let Some(event) = watch.next().await {
        match event {
            // Revision 0 comes from a controller that has no routes yet.
            WatchEvent::Table(RouteTable { revision: 0, .. }) | WatchEvent::Names(_) => {}
            WatchEvent::Table(table) => {
                if std::mem::take(&mut lost) {
                    tracing::info!(revision = table.revision, "connected to a controller again");
                }
                routes
                    .keys()
                    .for_each(|route| offer(route, table.routes.get(route), table.revision));
            }
            WatchEvent::Route { name, entry, revision } => offer(&name, Some(&entry), revision),
            WatchEvent::Lost { controller, why } => {
                if !std::mem::replace(&mut lost, true) {
                    tracing::warn!(%controller, "lost a controller: {why}; trying the others");
                }
            }
        }
    }
}

fn wanted(
    owner: &str,
    route: &ServiceName,
    entry: Option<&RouteEntry>,
    revision: u64,
) -> Result<Wanted, Failure> {
    let entry = entry.ok_or_else(|| {
        Failure::Invalid(format!(
            "the cluster has no route `{route}`: add [routes.{route}] to the cluster file, or \
             correct `route` in driver.toml"
        ))
    })?;
    Wanted::of(owner, route, entry).map(|wanted| Wanted { revision, ..wanted }).ok_or_else(|| {
        Failure::Invalid(format!("route `{route}` has no upstream on plane {}", entry.plane))
    })
}

/// Reports the epoch that one target serves to the controllers, periodically and whenever it
/// changes. Marks the target as cut off once its reports have failed for `GATEWAY_LOST`, until one
/// succeeds.
async fn report(
    client: Arc<ApiClient>,
    gateway: GatewayName,
    incarnation: Incarnation,
    mut status: watch::Receiver<Status>,
    orders: watch::Sender<Orders>,
) {
    let path = format!("/v1/gateways/{gateway}");
    let mut reached = true;
    let mut reached_at = Instant::now();
    loop {
        let Status { wanted, confirmed, .. } = status.borrow_and_update().clone();
        if let Some(wanted) = wanted {
            let report = GatewayReport {
                gateway: gateway.clone(),
                incarnation,
                groups: [(wanted.group.clone(), confirmed.unwrap_or(UNCONFIRMED))].into(),
                connections_failed: 0,
                lost: BTreeMap::new(),
                traffic: BTreeMap::new(),
                users: BTreeMap::new(),
                served: BTreeMap::new(),
                credential: None,
                drained: BTreeMap::new(),
            };
            let sent = client.put_json(&path, &report).await;
            if reached || sent.is_ok() {
                reached_at = Instant::now();
            }
            let cut_off = reached_at.elapsed() > GATEWAY_LOST;
            orders.send_if_modified(|it| std::mem::replace(&mut it.cut_off, cut_off) != cut_off);
            match (std::mem::replace(&mut reached, sent.is_ok()), sent) {
                (false, Ok(())) => {
                    tracing::info!(%gateway, "a controller receives the reports again")
                }
                (true, Err(error)) => {
                    tracing::warn!(%gateway, "no controller receives the reports: {error}")
                }
                _ => {}
            }
        }
        let news = status.wait_for(|status| status.confirmed != confirmed);
        if timeout(REPORT_EVERY, news).await.is_ok_and(|changed| changed.is_err()) {
            return;
        }
    }
}

/// Reads the routes, then reads all targets concurrently and checks their permissions. It changes
/// nothing, so it can run beside a driver. The results, each with its warnings, are in the order of
/// `settings.targets`.
///
/// # Errors
///
/// Fails if no controller responds.
pub async fn check(
    settings: &DriverSettings,
) -> Result<Vec<Result<(Inspection, Vec<String>), Failure>>, DriverError> {
    let client = access::client(settings).map_err(DriverError)?;
    let client = client.learning(&access::known_controllers(settings));
    let table: RouteTable = client
        .get_json("/v1/routes")
        .await
        .map_err(|error| DriverError(format!("cannot read the routes: {error}")))?;
    let names = Names::of_system();
    let drivers = open(settings, Accounts::for_inspection(), &names);
    let one = async |target: &TargetSettings, driver: Box<dyn Target>| {
        let entry = table.routes.get(&target.route);
        let wanted = wanted(settings.owner.as_str(), &target.route, entry, table.revision)?;
        let found = inspect(&*driver, &wanted, target.timing.timeout).await?;
        Ok((found, target.warnings(&wanted, found)))
    };
    let all = settings.targets.iter().zip(drivers);
    Ok(join_all(all.map(|(target, driver)| one(target, driver))).await)
}
