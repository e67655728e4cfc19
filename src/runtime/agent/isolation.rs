//! The agent's part in isolation drills: it reports its host's crossings, and makes the cut.
//!
//! Reporting and cutting run side by side, so that a slow hook does not make the agent look silent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::time::Duration;

use biplane_api::client::ApiClient;
use biplane_database::EngineSettings;
use biplane_io::packet_filter::isolation::{
    CutTable, CutTest, Users, Wanted, conntrack_percent, user_id,
};
use biplane_io::probe::local_addresses;
use biplane_kernel::drill::limits::{CROSSING_KEPT, CROSSINGS_REPORTED, CUT_LEASE};
use biplane_kernel::drill::{
    AddressFamily, Crossing, CrossingReport, CutOrder, CutScope, Exception, SeenCrossing,
};
use biplane_model::{CutRound, whole_ms};
use biplane_net::program::{Group, Tail, command, describe};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::config::{AgentSettings, IsolationSettings};

/// Time between two reports outside a drill.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// The same during a drill.
const DRILL_REPORT_EVERY: Duration = Duration::from_secs(1);
/// Time after which a report also goes to the next controller.
const NEXT_CONTROLLER: Duration = Duration::from_millis(500);
/// A hook's cut must end by itself after this time.
const HOOK_LEASE: Duration = Duration::from_secs(30);
/// A hook is called this often to renew its cut, and is killed if it takes longer.
const HOOK_EVERY: Duration = Duration::from_secs(10);
/// Maximum number of servers in each address family with which the agent tests its cut.
const SERVERS_TESTED: usize = 16;
/// The agent warns when the host's conntrack table is this full.
const CONNTRACK_WARNING_PERCENT: u8 = 80;

/// The state of the agent's cut, and the connections that it has seen cross between the sites.
#[derive(Clone, Debug, Default)]
struct Progress {
    /// The round in force, and when its cut ends unless it is renewed.
    round: Option<(CutRound, Instant)>,
    /// The families in which the last test of the cut has passed.
    proved: BTreeSet<AddressFamily>,
    fault: Option<String>,
    /// The last reply of each server.
    seen: BTreeMap<Crossing, Instant>,
}

/// An order, and when the agent asked for it.
type Received = Option<(CutOrder, Instant)>;

/// Runs until `stop` is cancelled, and then ends any cut.
pub(super) async fn run(
    settings: Arc<AgentSettings>,
    client: Arc<ApiClient>,
    stop: CancellationToken,
) {
    let Some(isolation) = &settings.isolation else { return };
    let (orders, progress) = (watch::Sender::new(None), watch::Sender::default());
    let mut cutter = Cutter {
        settings: &settings,
        isolation,
        table: CutTable::new(isolation.nft.clone(), &settings.name),
        hooked: None,
        tested: None,
    };
    let cutting = cutter.follow(orders.subscribe(), &progress, &stop);
    let reporting = report(&settings, isolation, &client, &orders, progress.subscribe());
    tokio::join!(cutting, stop.run_until_cancelled(reporting));
    if let Err(why) = cutter.end().await {
        tracing::warn!("the agent cannot remove its cut, which ends by itself: {why}");
    }
}

async fn report(
    settings: &AgentSettings,
    isolation: &IsolationSettings,
    client: &ApiClient,
    orders: &watch::Sender<Received>,
    mut progress: watch::Receiver<Progress>,
) {
    let path = format!("/v1/agents/{}/crossings", settings.name);
    let (mut every, mut has_failed) = (DRILL_REPORT_EVERY, false);
    let mut was_filling = false;
    loop {
        let now = Instant::now();
        let Progress { round, proved, fault, seen } = progress.borrow_and_update().clone();
        let seen = seen
            .into_iter()
            .map(|(crossing, at)| SeenCrossing { crossing, age_ms: whole_ms(now - at) });
        let mut crossings: Vec<_> = seen.collect();
        crossings.sort_by_key(|it| it.age_ms);
        let filling = conntrack_percent().filter(|it| *it >= CONNTRACK_WARNING_PERCENT);
        if let Some(percent) = filling.filter(|_| !was_filling) {
            tracing::warn!(
                "this host's conntrack table is {percent} % full, and a full one drops users' packets: raise net.netfilter.nf_conntrack_max"
            );
        }
        was_filling = filling.is_some();
        let report = CrossingReport {
            agent: settings.name.clone(),
            plane: settings.plane.clone(),
            addresses: local_addresses().into_iter().filter(|it| !it.is_loopback()).collect(),
            watches: isolation.hook.is_empty(),
            spares_services: isolation.own_users.is_none(),
            round: round.filter(|(_, until)| now < *until).map(|(round, _)| round),
            proved,
            conntrack_percent: filling,
            fault,
            crossings,
        };
        match client.put_json_for::<_, CutOrder>(&path, &report, NEXT_CONTROLLER).await {
            Ok(order) => {
                every = if order.is_drilled { DRILL_REPORT_EVERY } else { REPORT_EVERY };
                has_failed = false;
                orders.send_replace(Some((order, now)));
            }
            Err(why) if !std::mem::replace(&mut has_failed, true) => {
                tracing::warn!(
                    "no controller accepts the report of [isolation], so this host is left out of isolation drills: {why}"
                );
            }
            Err(_) => {}
        }
        let confirmed = round.map(|(round, _)| round);
        let is_news = |it: &Progress| {
            it.round.map(|(round, _)| round) != confirmed || it.fault != report.fault
        };
        let _ = timeout(every, progress.wait_for(is_news)).await;
    }
}

struct Cutter<'a> {
    settings: &'a AgentSettings,
    isolation: &'a IsolationSettings,
    table: CutTable,
    /// The scope that the hook last applied, and when it was called.
    hooked: Option<(CutScope, Instant)>,
    tested: Option<TestedCut>,
}

/// The last cut that was tested.
struct TestedCut {
    round: CutRound,
    /// The families in which it held.
    families: BTreeSet<AddressFamily>,
}

impl Cutter<'_> {
    async fn follow(
        &mut self,
        mut orders: watch::Receiver<Received>,
        progress: &watch::Sender<Progress>,
        stop: &CancellationToken,
    ) {
        while stop.run_until_cancelled(orders.changed()).await.is_some() {
            let Some((order, asked)) = orders.borrow_and_update().clone() else { continue };
            let scope = order.cut.map_or(CutScope::Nothing, |cut| cut.scope);
            let known = Vec::from_iter(progress.borrow().seen.keys().copied());
            let made = match self.make(&order, scope, asked, &known).await {
                // A busy host may fail once.
                Err(_) => self.make(&order, scope, asked, &known).await,
                made => made,
            };
            let seen =
                if self.isolation.hook.is_empty() { self.table.seen().await } else { Vec::new() };
            progress.send_modify(|progress| {
                let round = order.cut.map(|cut| cut.round).zip(made.as_ref().ok().copied());
                match (progress.round, round) {
                    (None, Some((round, _))) => tracing::warn!(drill = %round.drill, "a drill cuts this host off from the other plane"),
                    (Some((round, _)), None) => tracing::info!(drill = %round.drill, "the cut has ended"),
                    _ => {}
                }
                let fault = made.err();
                if let Some(why) = fault.as_ref().filter(|_| progress.fault.is_none()) {
                    tracing::warn!("this agent cannot make the cut of an isolation drill: {why}");
                }
                (progress.round, progress.fault) = (round, fault);
                progress.proved = self.tested.as_ref().map(|tested| tested.families.clone()).unwrap_or_default();
                progress.note(seen, &order);
            });
        }
    }

    /// Returns when the cut ends by itself.
    async fn make(
        &mut self,
        order: &CutOrder,
        scope: CutScope,
        asked: Instant,
        known: &[Crossing],
    ) -> Result<Instant, String> {
        if !self.isolation.hook.is_empty() {
            return self.renew_hook(order, scope).await;
        }
        let is_other = |address: &_| order.networks.iter().any(|it| it.contains(*address));
        if let Some(own) = local_addresses().into_iter().find(is_other) {
            let _ = self.table.remove().await;
            return Err(format!(
                "this host's address {own} belongs to the other plane: correct `plane` in agent.toml, or `networks` in the cluster file"
            ));
        }
        let until = asked + CUT_LEASE;
        let lease = until.saturating_duration_since(Instant::now());
        let users = self.users()?;
        let wanted = Wanted { order, users: users.as_ref(), scope, lease };
        let of_nft = |why: String| {
            let cause = why.lines().next().unwrap_or_default();
            format!("it needs nftables, and root or CAP_NET_ADMIN: {cause}")
        };
        let is_new =
            |round: &CutRound| self.tested.as_ref().is_none_or(|tested| tested.round != *round);
        let Some(round) =
            order.cut.map(|it| it.round).filter(|it| scope == CutScope::All && is_new(it))
        else {
            return self.table.apply(&wanted).await.map(|()| until).map_err(of_nft);
        };
        match self
            .table
            .apply_and_test(&wanted, &servers_to_test(order, known))
            .await
            .map_err(of_nft)?
        {
            CutTest::Dropped(families) => self.tested = Some(TestedCut { round, families }),
            CutTest::Reached(server) => {
                return Err(format!(
                    "its test reached {server} through the cut: a proxy, a tunnel or NAT on this host hides the other plane's address"
                ));
            }
        }
        Ok(until)
    }

    fn users(&self) -> Result<Option<Users>, String> {
        let Some(names) = &self.isolation.own_users else { return Ok(None) };
        let id = |name: &String| {
            user_id(name).ok_or_else(|| {
                format!("`own_users` names `{name}`, who is not a user of this host")
            })
        };
        let data = self.settings.databases.values().filter_map(|it| match it.engine.as_ref()? {
            EngineSettings::Postgresql(postgresql) => std::fs::metadata(&postgresql.data_dir).ok(),
            EngineSettings::Mysql(_) | EngineSettings::Patroni(_) | EngineSettings::Files(_) => {
                None
            }
        });
        let servers =
            ["postgres", "mysql"].into_iter().filter_map(user_id).chain(data.map(|it| it.uid()));
        let agent =
            (!self.settings.databases.is_empty()).then(|| rustix::process::geteuid().as_raw());
        Ok(Some(Users {
            own: names.iter().map(id).collect::<Result<_, _>>()?,
            replicating: servers.chain(agent).collect(),
        }))
    }

    async fn renew_hook(&mut self, order: &CutOrder, scope: CutScope) -> Result<Instant, String> {
        let now = Instant::now();
        let is_current = |(last, at): &(CutScope, Instant)| {
            *last == scope && (scope == CutScope::Nothing || now < *at + HOOK_EVERY)
        };
        if let Some((_, at)) = self.hooked.filter(is_current) {
            return Ok(if scope == CutScope::Nothing { now } else { at } + HOOK_LEASE);
        }
        self.hooked = None;
        self.call_hook(order, scope).await?;
        self.hooked = Some((scope, now));
        Ok(now + HOOK_LEASE)
    }

    async fn call_hook(&self, order: &CutOrder, scope: CutScope) -> Result<(), String> {
        let Some((program, arguments)) = self.isolation.hook.split_first() else { return Ok(()) };
        let networks = match scope {
            CutScope::Only(crossing) => {
                vec![biplane_model::Network::from(crossing.server.ip()).to_string()]
            }
            CutScope::All | CutScope::Nothing => {
                order.networks.iter().map(ToString::to_string).collect()
            }
        };
        let passes: Vec<_> =
            order.passes.iter().chain(&order.services).map(ToString::to_string).collect();
        let mut hook = command(program);
        hook.args(arguments)
            .env("BIPLANE_HOOK", if scope == CutScope::Nothing { "uncut" } else { "cut" })
            .env("BIPLANE_PLANE", self.settings.plane.as_str())
            .env("BIPLANE_NETWORKS", networks.join(" "))
            .env("BIPLANE_PASS", passes.join(" "))
            .env("BIPLANE_SECONDS", HOOK_LEASE.as_secs().to_string());
        let cannot_run = |why| format!("its hook {program} cannot run: {why}");
        // Dropping the program kills its process group.
        let mut running = Group::spawn(&mut hook).map_err(cannot_run)?;
        let said = Tail::of(&mut running.child, 1_024);
        match timeout(HOOK_EVERY, running.child.wait()).await.map(|ended| ended.map_err(cannot_run))
        {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(format!(
                "its hook failed with {}: {}",
                describe(status),
                said.text(NEXT_CONTROLLER).await
            )),
            Ok(Err(why)) => Err(why),
            Err(_) => Err(format!("its hook took longer than {} s", HOOK_EVERY.as_secs())),
        }
    }

    async fn end(&mut self) -> Result<(), String> {
        if self.isolation.hook.is_empty() {
            return self.table.remove().await;
        }
        self.renew_hook(&CutOrder::default(), CutScope::Nothing).await.map(drop)
    }
}

/// Returns servers of the other plane that should reply, in each address family.
fn servers_to_test(order: &CutOrder, known: &[Crossing]) -> Vec<SocketAddr> {
    let listed = order.passes.iter().chain(&order.services).filter_map(Exception::server);
    let all = known.iter().map(|it| it.server).chain(listed);
    let all = all.filter(|it| order.networks.iter().any(|network| network.contains(it.ip())));
    let mut servers: Vec<SocketAddr> = Vec::new();
    for server in all {
        let alike = servers.iter().filter(|it| it.is_ipv4() == server.is_ipv4()).count();
        if alike < SERVERS_TESTED && !servers.contains(&server) {
            servers.push(server);
        }
    }
    servers
}

impl Progress {
    /// Adds what the packet filter has seen, and forgets what is old or has become an exception.
    fn note(&mut self, seen: Vec<SeenCrossing>, order: &CutOrder) {
        let now = Instant::now();
        let at =
            |it: &SeenCrossing| now.checked_sub(Duration::from_millis(it.age_ms)).unwrap_or(now);
        self.seen.extend(seen.iter().map(|it| (it.crossing, at(it))));
        self.seen.retain(|it, at| {
            now - *at < CROSSING_KEPT
                // In a drill, the rules also watch an address family that the networks lack.
                && (order.cut.is_some() || order.networks.iter().any(|network| network.contains(it.server.ip())))
                && !order.passes.iter().any(|pass| pass.covers(it.server))
        });
        while self.seen.len() > CROSSINGS_REPORTED
            && let Some((oldest, _)) = self.seen.iter().min_by_key(|(_, at)| **at)
        {
            self.seen.remove(&oldest.clone());
        }
    }
}
