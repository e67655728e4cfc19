//! The test fixture: a real API server in front of a scripted backend.
//!
//! The backend replaces a controller.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use biplane_kernel::controller::*;
use biplane_kernel::ledger::{AuditPage, Cluster, Mode, Plane, Timing};
use biplane_model::OnSwitch;
use biplane_model::*;
use biplane_net::identity::{
    ApiTls, Authority, Current, Issued, OwnCertificate, TlsFiles, TokenError, Trust,
};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(super) use super::wire::*;
use std::collections::{BTreeMap, BTreeSet};

use crate::server::serve_on;
use crate::{ApiSettings, ApiState, Backend, Limits, ReadModel, Records};

pub(super) const TOKEN: &str = "let-me-in";
/// Timeout for any wait in a test.
pub(super) const DEADLINE: Duration = Duration::from_secs(20);

/// A scripted backend.
pub(in super::super) struct Node {
    published: watch::Sender<Option<Arc<View>>>,
    /// Route tables by revision. A view's `applied` selects the one that it shows.
    tables: Mutex<BTreeMap<u64, RouteTable>>,
    /// The view that a linearizable read returns. If `None`, the published view is used.
    pub(super) confirmed: Mutex<Option<Arc<View>>>,
    /// The scripted replies, taken from the end. The last remaining one repeats. `None` never
    /// replies.
    pub(super) replies: Mutex<Vec<Option<Response>>>,
    pub(super) asked: Mutex<Vec<(String, Action)>>,
    pub(super) reports: Mutex<Vec<GatewayReport>>,
    pub(super) paths: Mutex<Vec<CarrierReport>>,
    /// The revisions of the name tables that gateways have relayed.
    pub(super) relayed: Mutex<Vec<u64>>,
    pub(super) hints: Mutex<Vec<DataPlaneHint>>,
    pub(super) failed_logins: Mutex<u32>,
    pub(super) wall: Mutex<WallTime>,
    pub(super) queue_full: Mutex<bool>,
    pub(super) not_ready: Mutex<Option<String>>,
    /// Simulates a node that has just started and cannot catch up.
    pub(super) behind: Mutex<bool>,
    /// Whether to render the real views instead of the scripted data.
    pub(super) real: Mutex<bool>,
    /// The number of groups in `status`. Many groups make a large response.
    pub(super) group_count: Mutex<usize>,
    /// The audit page that every request gets.
    pub(super) page: Mutex<Option<AuditPage>>,
}

impl Node {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            published: watch::channel(None).0,
            tables: Mutex::default(),
            confirmed: Mutex::default(),
            replies: Mutex::new(vec![Some(Response::Done)]),
            asked: Mutex::default(),
            reports: Mutex::default(),
            paths: Mutex::default(),
            relayed: Mutex::default(),
            hints: Mutex::default(),
            failed_logins: Mutex::default(),
            wall: Mutex::new(WallTime(1_000_000)),
            queue_full: Mutex::default(),
            not_ready: Mutex::default(),
            behind: Mutex::default(),
            real: Mutex::default(),
            group_count: Mutex::new(1),
            page: Mutex::default(),
        })
    }

    /// Creates a node that has published a table with the route `shop`.
    pub(in super::super) fn with_table(revision: u64, plane: &str) -> Arc<Self> {
        let node = Self::new();
        node.publish(table(revision, &[("shop", plane, revision)]), true);
        node
    }

    /// Publishes a table under its revision.
    pub(super) fn publish(&self, table: RouteTable, in_quorum: bool) {
        let view = view(table.revision, in_quorum);
        self.tables.lock().unwrap().insert(table.revision, table);
        self.published.send_replace(Some(view));
    }

    /// Publishes `view` as it is.
    pub(super) fn show(&self, view: Arc<View>) {
        self.published.send_replace(Some(view));
    }

    pub(super) fn reply(&self, reply: Option<Response>) {
        *self.replies.lock().unwrap() = vec![reply];
    }
}

impl Backend for Node {
    fn login_failed(&self, _from: std::net::IpAddr) {
        *self.failed_logins.lock().unwrap() += 1;
    }

    fn console_file(&self, name: &str) -> Option<crate::ConsoleFile> {
        let file = crate::ConsoleFile { text: "", tag: "\"1\"" };
        ["index.html", "main.js"].contains(&name).then_some(file)
    }

    fn ask(&self, principal: String, action: Action) -> BoxFuture<'static, Response> {
        if action == Action::Look {
            let published = self.published.borrow().clone();
            return match published {
                Some(view) => std::future::ready(Response::Read(view)).boxed(),
                None => std::future::pending().boxed(),
            };
        }
        let read = matches!(action, Action::Read | Action::Explain(_));
        self.asked.lock().unwrap().push((principal, action));
        let scripted = {
            let mut replies = self.replies.lock().unwrap();
            if replies.len() > 1 { replies.pop().unwrap() } else { replies[0].clone() }
        };
        let answer = match scripted {
            None => return std::future::pending().boxed(),
            Some(Response::Done) if read => {
                let confirmed = self.confirmed.lock().unwrap().clone();
                let published = self.published.borrow().clone();
                Response::Read(confirmed.or(published).expect("something was published"))
            }
            Some(answer) => answer,
        };
        std::future::ready(answer).boxed()
    }

    fn view(&self) -> watch::Receiver<Option<Arc<View>>> {
        self.published.subscribe()
    }

    fn caught_up(&self) -> BoxFuture<'static, bool> {
        std::future::ready(!*self.behind.lock().unwrap()).boxed()
    }

    fn now(&self) -> Moment {
        Moment::from_micros(7)
    }

    fn wall(&self) -> WallTime {
        *self.wall.lock().unwrap()
    }

    fn gateway(&self, report: GatewayReport) -> bool {
        let room = !*self.queue_full.lock().unwrap();
        if room {
            self.reports.lock().unwrap().push(report);
        }
        room
    }

    fn paths(&self, report: CarrierReport) -> bool {
        self.paths.lock().unwrap().push(report);
        true
    }

    fn names(&self, revision: u64, _table: Option<&NameTable>) -> Offer {
        self.relayed.lock().unwrap().push(revision);
        Offer::Wanted
    }

    fn hint(&self, hint: DataPlaneHint) -> bool {
        let room = !*self.queue_full.lock().unwrap();
        if room {
            self.hints.lock().unwrap().push(hint);
        }
        room
    }

    fn audit(&self, _from: u64) -> BoxFuture<'static, Result<AuditPage, String>> {
        let page = self.page.lock().unwrap().clone();
        std::future::ready(page.ok_or_else(|| "this controller keeps no audit log".to_owned()))
            .boxed()
    }

    fn metrics(&self) -> String {
        "biplane_leader 1\n".to_owned()
    }

    fn ready(&self) -> Result<(), String> {
        let why = self.not_ready.lock().ok().and_then(|why| why.clone());
        assert_ne!(why.as_deref(), Some("panic"), "as ordered by a test");
        why.map_or(Ok(()), Err)
    }

    fn shows(&self, view: Arc<View>) -> Arc<dyn ReadModel> {
        if *self.real.lock().unwrap() {
            return view;
        }
        let table = self.tables.lock().unwrap().get(&view.applied).cloned().unwrap_or_default();
        Arc::new(ScriptedReadModel {
            table,
            applied: view.applied,
            groups: *self.group_count.lock().unwrap(),
        })
    }
}

struct ScriptedReadModel {
    table: RouteTable,
    applied: u64,
    groups: usize,
}

impl ReadModel for ScriptedReadModel {
    fn status(&self, _now: Moment) -> Status {
        Status {
            reasons: Reasons::default(),
            cluster: "test".to_owned(),
            node: MemberName::new("a").unwrap(),
            leader: None,
            quorum: true,
            cut_off_ms: None,
            term: 3,
            applied: self.applied,
            ledger_time: LedgerTime(5),
            ruleset: 1,
            config_version: 1,
            warnings: vec!["two sites only".to_owned()],
            planes: vec![PlaneStatus {
                reasons: Reasons::default(),
                name: plane("east"),
                site: site(),
                drained: None,
                drained_by: None,
            }],
            members: vec![MemberStatus {
                api: None,
                dns: None,
                kind: "controller".to_owned(),
                id: MemberId(1),
                name: MemberName::new("a").unwrap(),
                site: site(),
                role: "leader".to_owned(),
                isolated: false,
                clock_ms: None,
                lag: None,
                certificate_days: Some(90),
            }],
            alarms: BTreeMap::new(),
            open_questions: 0,
            groups: (0..self.groups).map(group_status).collect(),
            round_trips: Vec::new(),
            gateways: vec![GatewayStatus {
                site: None,
                name: GatewayName::new("gw").unwrap(),
                silent_ms: 12,
                groups: BTreeMap::new(),
            }],
            team_alarms: BTreeMap::new(),
        }
    }

    fn explain(&self, _now: Moment, group: &GroupName) -> Option<Explanation> {
        assert_ne!(group.as_str(), "panics", "as ordered by a test");
        (group.as_str() == "shop").then(|| Explanation {
            comparison: None,
            group: group_status(0),
            guards: Vec::new(),
            would_switch_if: vec!["the sky falls".to_owned()],
            last: None,
            question: None,
            sums: BTreeMap::new(),
            observers: BTreeMap::new(),
            probes: BTreeMap::new(),
        })
    }

    fn switchovers(&self) -> Records<'_> {
        let kept = if self.applied == 0 { &[][..] } else { &["2-9", "2-5"] };
        Box::new(kept.iter().map(|id| record(id)))
    }

    fn switchover(&self, id: &str) -> Option<SwitchoverRecord> {
        self.switchovers().find(|record| record.id == id)
    }

    fn route_table(&self) -> RouteTable {
        self.table.clone()
    }

    fn revision(&self) -> u64 {
        self.table.revision
    }
}

fn group_status(number: usize) -> GroupStatus {
    let name = if number == 0 { "shop".to_owned() } else { format!("shop-{number}") };
    GroupStatus {
        comparison: None,
        reasons: Reasons::default(),
        name: GroupName::new(&name).unwrap(),
        plane: plane("east"),
        epoch: Epoch { generation: 1, counter: 7 },
        mode: Mode::Ask,
        decision: "stay".to_owned(),
        because: "all is well".to_owned(),
        frozen: None,
        frozen_by: None,
        ask: None,
        drilled: None,
        drill_overdue: false,
        tried: None,
        drill: None,
        next_drill: None,
        goes_home: None,
        split: None,
        switchover: None,
        lease: None,
        lag: None,
        database: None,
        services: vec![ServiceStatus {
            name: ServiceName::new("web").unwrap(),
            critical: true,
            planes: BTreeMap::new(),
        }],
        readiness: None,
        team: None,
        follows: None,
    }
}

fn record(id: &str) -> SwitchoverRecord {
    SwitchoverRecord {
        origin: None,
        reasons: Reasons::default(),
        decided: DecisionRecord::default(),
        handover: HandoverRecord::default(),
        impact: ImpactRecord::default(),
        drill: None,
        shift: None,
        evacuation: None,
        stuck_in: None,
        id: id.to_owned(),
        group: GroupName::new("shop").unwrap(),
        from: plane("east"),
        to: plane("west"),
        kind: "planned".to_owned(),
        state: "done".to_owned(),
        base: Epoch { generation: 1, counter: 6 },
        epoch: Some(Epoch { generation: 1, counter: 7 }),
        by: "ann".to_owned(),
        cause: "a drill".to_owned(),
        ballots: BTreeMap::new(),
        fencing: Vec::new(),
        passed_over: Vec::new(),
        skipped: Vec::new(),
        steps: Vec::new(),
        converging: Vec::new(),
        outcome: "done".to_owned(),
    }
}

pub(super) fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).unwrap()
}

fn site() -> SiteName {
    SiteName::new("north").unwrap()
}

/// Builds a route table from tuples of route, active plane and epoch counter.
pub(super) fn table(revision: u64, routes: &[(&str, &str, u64)]) -> RouteTable {
    let entry = |(name, to, counter): &(&str, &str, u64)| {
        let upstream = ["east", "west"].map(|p| {
            let endpoint = Endpoint { host: format!("{p}.test"), port: 80 };
            (plane(p), endpoint)
        });
        let entry = RouteEntry {
            group: GroupName::new(name).unwrap(),
            plane: plane(to),
            epoch: Epoch { generation: 1, counter: *counter },
            on_switch: OnSwitch::Cut,
            upstream: upstream.into(),
            exclusive: false,
            share: 0,
            counted: false,
            relief: false,
            home: None,
            affinity: Affinity::default(),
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
        (ServiceName::new(name).unwrap(), entry)
    };
    RouteTable { revision, routes: routes.iter().map(entry).collect(), ..RouteTable::default() }
}

pub(in super::super) fn view(applied: u64, in_quorum: bool) -> Arc<View> {
    let unit = Duration::from_millis(100);
    let cluster = Cluster {
        name: MemberName::new("test").unwrap(),
        planes: ["east", "west"].map(|name| Plane::new(plane(name), site())),
        members: BTreeMap::new(),
        observers: [].into(),
        services: BTreeMap::new(),
        groups: BTreeMap::new(),
        zones: BTreeMap::new(),
        routes: BTreeMap::new(),
        references: BTreeMap::new(),
        notify: BTreeMap::new(),
        devices: BTreeMap::new(),
        freezes: BTreeMap::new(),
        site_drills: Vec::new(),
        goals: biplane_kernel::ledger::Goals::default(),
        comparison: Default::default(),
        rules: BTreeMap::new(),
        timing: Timing {
            tick: unit,
            heartbeat: unit,
            election_min: unit,
            election_max: unit,
            question_window: unit,
            observer_silence: unit,
            reference_interval: unit,
            verify_timeout: unit,
            request_timeout: unit,
        },
    };
    Arc::new(View {
        learned: Arc::default(),
        awaited: Arc::default(),
        round_trips: Vec::new(),
        made: Moment::ZERO,
        upgrade: UpgradeShown::default(),
        member: MemberId(1),
        applied,
        term: 3,
        leader: None,
        in_quorum,
        cut_off_since: Moment::ZERO,
        heard: BTreeMap::new(),
        started: Moment::ZERO,
        wall: WallTime(0),
        cards: Arc::default(),
        cluster: Some(Arc::new(cluster)),
        routes: Arc::default(),
        zones: Arc::default(),
        ledger: Arc::default(),
        gateways: Arc::default(),
        holders: Arc::default(),
        details: None,
        apart: BTreeSet::new(),
        seen: BTreeMap::new(),
        applied_by: BTreeMap::new(),
        warnings: Vec::new(),
        paths: Arc::default(),
        wiring: Arc::default(),
    })
}

/// An API server in front of a node. It stops when it is dropped.
pub(super) struct Server {
    pub(super) state: Arc<ApiState>,
    pub(super) address: SocketAddr,
    pub(super) shutdown: CancellationToken,
    pub(super) task: JoinHandle<()>,
}

impl Drop for Server {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

/// Accepts `TOKEN` as the admin `ann`, and `ROLE-token` as that role. `shop-token` is an operator
/// and `shop-gateway-token` a gateway, of the group `shop` only.
fn check_token(token: &str, _now: WallTime) -> Result<Principal, TokenError> {
    let principal = |name: &str, role, groups: &[&str]| Principal {
        name: PrincipalName::new(name).unwrap(),
        role,
        groups: groups.iter().map(|group| GroupName::new(group).unwrap()).collect(),
        teams: [].into(),
    };
    match token.strip_suffix("-token") {
        _ if token == TOKEN => Ok(principal("ann", AccessRole::Admin, &[])),
        Some("shop") => Ok(principal("shop-operator", AccessRole::Operator, &["shop"])),
        Some("shop-gateway") => Ok(principal("shop-gateway", AccessRole::Gateway, &["shop"])),
        Some(role) => Ok(principal(role, role.parse().map_err(|_| TokenError::Unknown)?, &[])),
        None => Err(TokenError::Unknown),
    }
}

pub(in super::super) fn load(authority: &Authority, issued: &Issued) -> OwnCertificate {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        std::fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name)
    };
    let ca = write("ca", &authority.issued.certificate);
    let (certificate, key) = (write("crt", &issued.certificate), write("key", &issued.key));
    OwnCertificate::read(&TlsFiles { ca, certificate, key }).unwrap()
}

/// The certificate of the controller `a`.
static OWN: LazyLock<Arc<OwnCertificate>> = LazyLock::new(|| {
    let authority = Authority::create("test").unwrap();
    Arc::new(load(&authority, &authority.issue_member("test", "a", &[], (2200, 1, 1)).unwrap()))
});

/// Accepts only the text `good`.
fn read_config(text: &str) -> Result<(Cluster, Vec<String>), String> {
    let cluster = view(1, true).cluster.clone().expect("the fixture's view has settings");
    if text == "good" {
        Ok((cluster.as_ref().clone(), Vec::new()))
    } else {
        Err(format!("`{text}` is not good"))
    }
}

pub(in super::super) fn settings(
    listen: SocketAddr,
    limits: Limits,
    tls: Option<Arc<rustls::ServerConfig>>,
) -> ApiSettings {
    ApiSettings {
        company_tls: None,
        listen,
        tls: tls.map(|server| {
            Current::new(ApiTls { chain: Arc::default(), server, trust: Trust::default() })
        }),
        own: Current::new(Arc::clone(&OWN)),
        check_token: Arc::new(check_token),
        has_token: Arc::new(|name| ["admin", "ci"].contains(&name.as_str())),
        hash_token: str::to_owned,
        check_certificate: Arc::new(|_| None),
        sso: None,
        read_config: Arc::new(read_config),
        with_members_of: |_, _| None,
        limits,
    }
}

pub(super) async fn start(node: &Arc<Node>, limits: Limits) -> Server {
    start_at("127.0.0.1:0".parse().unwrap(), node, limits, None).await
}

pub(super) async fn start_at(
    listen: SocketAddr,
    node: &Arc<Node>,
    limits: Limits,
    tls: Option<Arc<rustls::ServerConfig>>,
) -> Server {
    let shutdown = CancellationToken::new();
    let settings = settings(listen, limits, tls);
    let backend = Arc::clone(node) as Arc<dyn Backend>;
    let listener = TcpListener::bind(listen).await.unwrap();
    let address = listener.local_addr().unwrap();
    let state = Arc::new(ApiState::new(&settings, backend, shutdown.clone()));
    let task = serve_on(listener, &settings, Arc::clone(&state), shutdown.clone());
    Server { state, address, shutdown, task }
}
