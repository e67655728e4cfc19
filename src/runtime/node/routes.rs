//! Keeps the routes of the pull interfaces current, and tracks when they may be stale.
//!
//! After a start, a suspension or a time outside the quorum, a linearizable read must confirm the
//! controller's own state. Until then, it reads the routes from the other controllers.
//!
//! A revision is the log index of the last change of a route or the configuration.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use biplane_api::Backend as _;
use biplane_api::client::{ApiClient, ApiError, ClientTimes};
use biplane_drivers::pull::{Contact, Lease, Placement, Snapshot, Standing, Table};
use biplane_io::telemetry::names::PULL_CURRENT;
use biplane_kernel::controller::{Action, GroupStatus, Response, RouteTable, View};
use biplane_kernel::ledger::{Cluster, GatewayRoute};
use biplane_model::{Address, Epoch, GroupName, OnSwitch, Route, ServiceName, is_before_restore};
use biplane_net::identity::Current;
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_util::task::AbortOnDropHandle;

use crate::limits::{
    FOLLOW_MESSAGES, FOLLOW_POLL_EVERY, KERNEL_STUCK, PULL_ASK_EVERY, REPORT_CONNECT, WATCH_SILENCE,
};
use crate::node::backend::NodeBackend;
use crate::node::inbox::Inbox;
use crate::node::shell::Shell;

type Groups = BTreeMap<GroupName, Placement>;
type Tls = Arc<rustls::ClientConfig>;

/// The groups' routes as read from another controller, at this revision or a later one.
#[derive(Debug, Default)]
struct RemoteRoutes {
    revision: u64,
    groups: Groups,
}

/// The result of a linearizable read, and when the read began.
enum Confirmation {
    Here(Instant, Arc<View>),
    Elsewhere(Instant, Arc<RemoteRoutes>),
}

/// The task that replaces the [`Snapshot`].
pub(crate) struct RouteFeed {
    backend: Arc<NodeBackend>,
    inbox: Inbox,
    tls: Current<Tls>,
    snapshots: watch::Sender<Snapshot>,
    contact: Contact,
    tables: Tables,
}

/// The tasks that read routes while the local state is unconfirmed, and the settings they were
/// started with.
struct Readers {
    cluster: Arc<Cluster>,
    tls: Tls,
    _tasks: Vec<AbortOnDropHandle<()>>,
}

impl RouteFeed {
    /// Creates the feed. `tls` presents this controller's certificate to the others.
    pub(crate) fn new(shell: &Shell, tls: Current<Tls>) -> (Self, watch::Receiver<Snapshot>) {
        let now = Instant::now();
        let first = Snapshot { table: None, standing: Standing::Checking, taken: now };
        let (snapshots, receiver) = watch::channel(first);
        let backend = Arc::new(shell.backend());
        let inbox = shell.inbox();
        let contact = Contact::new(now);
        let tables = Tables::default();
        (Self { backend, inbox, tls, snapshots, contact, tables }, receiver)
    }

    /// Runs until the future is dropped.
    pub(crate) async fn run(mut self) {
        let (sender, mut confirmations) = mpsc::channel(FOLLOW_MESSAGES);
        let mut views = self.backend.view();
        let mut turn = interval(FOLLOW_POLL_EVERY);
        turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut readers: Option<Readers> = None;
        loop {
            tokio::select! {
                _ = turn.tick() => {}
                Ok(()) = views.changed() => {}
                Some(confirmation) = confirmations.recv() => self.take(confirmation),
            }
            let view = views.borrow_and_update().clone();
            self.publish(view.as_ref());
            let tls = self.tls.get();
            let cluster = view.as_ref().and_then(|view| view.cluster.as_ref());
            let needed = view.as_deref().zip(cluster).filter(|_| self.contact.doubts());
            readers = needed.map(|(view, cluster)| {
                let fit = |old: &Readers| {
                    Arc::ptr_eq(&old.cluster, cluster) && Arc::ptr_eq(&old.tls, &tls)
                };
                readers
                    .take()
                    .filter(fit)
                    .unwrap_or_else(|| self.read(view, cluster, &tls, &sender))
            });
        }
    }

    fn take(&mut self, confirmation: Confirmation) {
        match confirmation {
            Confirmation::Here(asked, view) => {
                self.tables.show(&view);
                self.contact.confirmed_here(asked);
            }
            Confirmation::Elsewhere(asked, learned) => {
                if self.tables.learn(learned) {
                    self.contact.confirmed_elsewhere(asked);
                }
            }
        }
    }

    fn publish(&mut self, view: Option<&Arc<View>>) {
        let now = Instant::now();
        let before = self.snapshots.borrow().standing;
        let in_quorum =
            view.is_some_and(|view| view.in_quorum) && self.inbox.stuck_for() <= KERNEL_STUCK;
        let standing = self.contact.look(now, in_quorum);
        view.into_iter().for_each(|view| self.tables.show(view));
        let is_live = before == Standing::Current && standing == Standing::Current;
        let table = self.tables.newest(is_live.then_some(now));
        self.snapshots.send_replace(Snapshot { table, standing, taken: now });
        metrics::gauge!(PULL_CURRENT).set(u32::from(standing == Standing::Current));
        match (before, standing) {
            (Standing::Current | Standing::Checking, Standing::Stale(_)) => tracing::warn!(
                "pull interfaces: this controller reaches no quorum; health URLs show its last routes, and proxies keep theirs"
            ),
            (Standing::Stale(_), Standing::Current) => {
                tracing::info!("pull interfaces: this controller has current routes again");
            }
            _ => {}
        }
    }

    /// Starts the readers. Each controller gets its own task, so that a silent one delays no other.
    fn read(
        &self,
        view: &View,
        cluster: &Arc<Cluster>,
        tls: &Tls,
        to: &mpsc::Sender<Confirmation>,
    ) -> Readers {
        let others = cluster.serving().filter(|controller| controller.id != view.member);
        let others = others.filter_map(|controller| controller.api_address.clone());
        let others =
            others.map(|api| tokio::spawn(read_elsewhere(api, Arc::clone(tls), to.clone())));
        let own = tokio::spawn(read_here(Arc::clone(&self.backend), to.clone()));
        let _tasks = others.chain([own]).map(AbortOnDropHandle::new).collect();
        Readers { cluster: Arc::clone(cluster), tls: Arc::clone(tls), _tasks }
    }
}

async fn read_here(backend: Arc<NodeBackend>, to: mpsc::Sender<Confirmation>) {
    let mut views = backend.view();
    let in_quorum = |view: &Option<Arc<View>>| view.as_ref().is_some_and(|view| view.in_quorum);
    while views.wait_for(in_quorum).await.is_ok() {
        let asked = Instant::now();
        if let Response::Read(view) = backend.ask(String::new(), Action::Read).await
            && to.send(Confirmation::Here(asked, view)).await.is_err()
        {
            return;
        }
        sleep(PULL_ASK_EVERY).await;
    }
}

async fn read_elsewhere(api: Address, tls: Tls, to: mpsc::Sender<Confirmation>) {
    let times =
        ClientTimes { connect: REPORT_CONNECT, answer: WATCH_SILENCE, ..ClientTimes::default() };
    let client = ApiClient::new(vec![api.clone()], Some(tls), String::new()).with_times(times);
    let mut last = None;
    loop {
        let asked = Instant::now();
        match fetch(&client, last.as_ref()).await {
            Ok(learned) => {
                last = Some(Arc::clone(&learned));
                if to.send(Confirmation::Elsewhere(asked, learned)).await.is_err() {
                    return;
                }
            }
            Err(error) => {
                tracing::debug!(%api, "pull interfaces get no routes from this controller: {error}")
            }
        }
        sleep(PULL_ASK_EVERY).await;
    }
}

/// Fetches the routes from another controller. The route table has the revision, shares and leases,
/// but only the list of groups includes every group.
async fn fetch(
    client: &ApiClient,
    last: Option<&Arc<RemoteRoutes>>,
) -> Result<Arc<RemoteRoutes>, ApiError> {
    let table: RouteTable = client.get_json("/v1/routes").await?;
    if let Some(last) = last.filter(|last| last.revision == table.revision) {
        return Ok(Arc::clone(last));
    }
    let groups: Vec<GroupStatus> = client.get_json("/v1/groups").await?;
    let entries: BTreeMap<(&GroupName, Epoch), _> =
        table.routes.values().map(|entry| ((&entry.group, entry.epoch), entry)).collect();
    let place = |GroupStatus { name, plane, epoch, lease, split, .. }| {
        let entry = entries.get(&(&name, epoch)).copied();
        // A group without a gateway route has no entry.
        let of_split = || Some(100_u8.saturating_sub(*split?.current.get(&plane)?));
        let share = entry.map(|entry| entry.share).or_else(of_split).unwrap_or(0);
        let route = Route { share, ..Route::whole(plane, epoch) };
        let cut = entry.is_some_and(|entry| entry.on_switch == OnSwitch::Cut);
        let length = table.leases.get(&name).and_then(|entry| Lease::from(entry).length);
        let lease = lease.map(|lease| Lease { plane: lease.plane, length });
        (name, Placement { route, lease, cut })
    };
    Ok(Arc::new(RemoteRoutes {
        revision: table.revision,
        groups: groups.into_iter().map(place).collect(),
    }))
}

/// Builds the table from the local state and the routes read from other controllers.
#[derive(Default)]
struct Tables {
    own: Option<Arc<View>>,
    learned: Arc<RemoteRoutes>,
    /// The configuration's version and its gateway routes.
    routes: Option<(u64, Arc<BTreeMap<ServiceName, GatewayRoute>>)>,
    /// The last table, with the revisions of `own` and `learned` that it was built from.
    made: Option<((u64, u64), Arc<Table>)>,
}

impl Tables {
    /// Adopts `view` unless it is older. The reply to a read can be ahead of the published view.
    fn show(&mut self, view: &Arc<View>) {
        if self.own.as_ref().is_none_or(|own| own.applied <= view.applied) {
            self.own = Some(Arc::clone(view));
        }
    }

    /// Adopts routes from another controller. Returns `false` if they predate a restore, and so
    /// prove nothing about this cluster.
    fn learn(&mut self, learned: Arc<RemoteRoutes>) -> bool {
        let own = self.own.as_ref().map_or(0, |own| own.ledger.revision());
        if is_before_restore(learned.revision, own.max(self.learned.revision)) {
            return false;
        }
        if learned.revision > self.learned.revision {
            self.learned = learned;
        }
        true
    }

    /// Returns the current table. For `now`, see [`Table::after`].
    fn newest(&mut self, now: Option<Instant>) -> Option<Arc<Table>> {
        let own = self.own.as_deref()?;
        let cluster = own.cluster.as_deref()?;
        let revisions = (own.ledger.revision(), self.learned.revision);
        let config = own.ledger.config_version();
        if self.routes.as_ref().is_none_or(|(known, _)| *known != config) {
            self.routes = Some((config, Arc::new(cluster.routes.clone())));
        }
        if let Some((_, table)) = self.made.as_ref().filter(|(of, _)| *of == revisions) {
            return Some(Arc::clone(table));
        }
        let mut groups = own_groups(own, cluster);
        for (name, relayed) in &self.learned.groups {
            let is_newer = |group: &&mut Placement| {
                (relayed.route.epoch, revisions.1) > (group.route.epoch, revisions.0)
            };
            if let Some(group) = groups.get_mut(name).filter(is_newer) {
                group.clone_from(relayed);
            }
        }
        let planes = cluster.planes.each_ref().map(|plane| plane.name.clone());
        let mut table = Table::new(planes, self.routes.clone()?, groups);
        if let Some((_, previous)) = &self.made {
            table = table.after(previous, now);
        }
        Some(Arc::clone(&self.made.insert((revisions, Arc::new(table))).1))
    }
}

fn own_groups(view: &View, cluster: &Cluster) -> Groups {
    let leases = view.ledger.lease_entries();
    let place = |(name, route): (&GroupName, &Route)| {
        let forced = view.ledger.groups().get(name).is_some_and(|state| state.cut);
        let always = cluster.groups.get(name).is_some_and(|group| group.on_switch == OnSwitch::Cut);
        let lease = leases.get(name).map(Lease::from);
        (name.clone(), Placement { route: route.clone(), lease, cut: forced || always })
    };
    view.routes.iter().map(place).collect()
}
