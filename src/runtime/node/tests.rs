//! Tests of three complete controllers in one process, with real disks, sockets, TLS, health
//! checks, DNS and API.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, TcpListener as StdListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use biplane_api::client::ApiClient;
use biplane_gateway::Listen;
use biplane_io::dns::ask_addresses;
use biplane_io::telemetry::LABELLED_GROUPS;
use biplane_kernel::controller::{Status, SwitchoverRecord};
use biplane_kernel::ledger::GatewayRoute;
use biplane_model::{Endpoint, GatewayName, GroupName, PlaneName, ServiceName};
use biplane_net::identity::{Authority, api_client_tls, token_hash};
use biplane_storage::BIRTH_TOKEN_FILE;

use crate::config;
use crate::config::LogSettings;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::*;
use crate::fixture::{EAST_ADDRESS, WEST_ADDRESS, cluster};
use crate::gateway::{GatewayParts, RunningGateway};
use crate::limits::API_NICE;

const PATIENCE: Duration = Duration::from_secs(30);
const TOKEN: &str = "s3cret";

/// Returns a port that is free for TCP and UDP, and a different one each time. It is below the
/// ephemeral ports, so no outgoing connection or DNS query takes it before it is used.
fn free_address() -> SocketAddr {
    const PORTS: Range<u32> = 10_000..20_000;
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    loop {
        // Test programs that run at the same time begin at different ports.
        let nth = std::process::id().wrapping_mul(500).wrapping_add(TAKEN.fetch_add(1, Relaxed));
        let port = u16::try_from(PORTS.start + nth % (PORTS.end - PORTS.start)).unwrap();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if StdListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok() {
            return address;
        }
    }
}

/// A fake plane that sends its name to each client. Once stopped, it refuses connections.
struct Plane {
    address: SocketAddr,
    task: AbortOnDropHandle<()>,
}

impl Plane {
    async fn start(name: &'static str) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let greet = async move {
            while let Ok((mut guest, _)) = listener.accept().await {
                tokio::spawn(async move {
                    let _ = guest.write_all(name.as_bytes()).await;
                    let _ = guest.shutdown().await;
                    // Closing with unread data would reset the connection and might lose the
                    // greeting.
                    let _ = tokio::io::copy(&mut guest, &mut tokio::io::sink()).await;
                });
            }
        };
        Self { address, task: AbortOnDropHandle::new(tokio::spawn(greet)) }
    }

    async fn stop(self) {
        self.task.abort();
        // The port is closed only when the task has ended.
        let _ = self.task.await;
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint { host: "127.0.0.1".to_owned(), port: self.address.port() }
    }
}

/// Returns what the server at `address` sends, or `None` if the connection fails.
async fn greeting(address: SocketAddr) -> Option<String> {
    let mut door = TcpStream::connect(address).await.ok()?;
    let mut output = String::new();
    timeout(PATIENCE, door.read_to_string(&mut output)).await.unwrap().ok()?;
    Some(output)
}

async fn planes() -> (Plane, Plane) {
    (Plane::start("east").await, Plane::start("west").await)
}

fn log() -> LogSettings {
    LogSettings { json: false, filter: "info".to_owned() }
}

/// Creates the certificates, keys, tokens and data directories of all three controllers.
fn write_files(cluster: &Cluster) -> TempDir {
    let home = tempfile::tempdir().unwrap();
    let write = |file: &str, text: &str| std::fs::write(home.path().join(file), text).unwrap();
    let authority = Authority::create(cluster.name.as_str()).unwrap();
    write("ca.crt", &authority.issued.certificate);
    write("token", &format!("{TOKEN}\n"));
    write("tokens", &format!("ann admin {}\n", token_hash(TOKEN)));
    for controller in cluster.members.values() {
        let name = controller.name.as_str();
        let issued = authority
            .issue_member(cluster.name.as_str(), name, &["127.0.0.1".to_owned()], (2099, 1, 1))
            .unwrap();
        write(&format!("{name}.crt"), &issued.certificate);
        write(&format!("{name}.key"), &issued.key);
        std::fs::create_dir(home.path().join(name)).unwrap();
        write(&format!("{name}/{BIRTH_TOKEN_FILE}"), "once members=1,2,3");
    }
    home
}

fn addresses_of(cluster: &Cluster) -> Vec<SocketAddr> {
    cluster
        .members
        .values()
        .filter_map(|controller| controller.api_address.as_ref()?.socket())
        .collect()
}

/// The files that `init` would create for the whole cluster, and an API client.
struct World {
    cluster: Arc<Cluster>,
    home: TempDir,
    client: ApiClient,
    front_door: SocketAddr,
}

impl World {
    fn new(east: &Plane, west: &Plane) -> Self {
        let mut cluster = cluster(&[free_address(), free_address(), free_address()]);
        for controller in cluster.members.values_mut() {
            (controller.api_address, controller.dns_address) =
                (Some(free_address().into()), Some(free_address().into()));
        }
        for check in cluster.services.values_mut().flat_map(|service| service.checks.values_mut()) {
            for (plane, target) in &mut check.targets {
                let plane = if plane.as_str() == "east" { east } else { west };
                Arc::make_mut(target).endpoint = plane.endpoint();
            }
        }
        let front_door = free_address();
        let route = GatewayRoute {
            group: GroupName::new("shop").unwrap(),
            upstream: [("east", east), ("west", west)]
                .map(|(name, plane)| (PlaneName::new(name).unwrap(), plane.endpoint()))
                .into(),
            front_door: Some(Endpoint { host: "127.0.0.1".to_owned(), port: front_door.port() }),
            more_servers: BTreeMap::new(),
            proxy_protocol: None,
            door_check: None,
        };
        cluster.routes.insert(ServiceName::new("web").unwrap(), route);
        let home = write_files(&cluster);
        let tls = api_client_tls(&home.path().join("ca.crt")).unwrap();
        let client = ApiClient::new(addresses_of(&cluster), Some(tls), TOKEN.to_owned());
        Self { cluster: Arc::new(cluster), home, client, front_door }
    }

    fn gateway(&self) -> RunningGateway {
        let settings = config::GatewaySettings {
            acme: None,
            name: GatewayName::new("edge-1").unwrap(),
            site: None,
            public_addresses: Vec::new(),
            controllers: addresses_of(&self.cluster).into_iter().map(Into::into).collect(),
            ca: self.home.path().join("ca.crt"),
            token: self.home.path().join("token"),
            listen: vec![Listen::new(self.front_door, ServiceName::new("web").unwrap())],
            admin: (Ipv4Addr::LOCALHOST, 0).into(),
            limits: Vec::new(),
            connect_timeout: Duration::from_millis(250),
            connections: 100,
            stop_timeout: Duration::from_secs(2),
            drain_timeout: Duration::from_secs(2),
            access_log: None,
            kernel_gate: None,
            host: None,
            data_dir: None,
            log: log(),
        };
        RunningGateway::start(GatewayParts::read(&settings, None).unwrap()).unwrap()
    }

    fn settings(&self, id: u64) -> NodeSettings {
        let dir = self.home.path();
        let name = format!("node-{id}");
        NodeSettings {
            cluster: dir.join("cluster.toml"),
            data_dir: dir.join(&name),
            ca: dir.join("ca.crt"),
            certificate: dir.join(format!("{name}.crt")),
            key: dir.join(format!("{name}.key")),
            tokens: dir.join("tokens"),
            member: MemberName::new(&name).unwrap(),
            member_listen: None,
            api_listen: None,
            dns_listen: None,
            secrets: Vec::new(),
            secret_hosts: biplane_net::secret_hosts::SecretHosts::Any,
            exec: Vec::new(),
            dns_threads: 1,
            notify: BTreeMap::new(),
            proxy: None,
            devices: BTreeMap::new(),
            audit_mib: 8,
            journal_mib: 1,
            backup: None,
            console: None,
            oidc: None,
            pull: None,
            secondaries: BTreeMap::new(),
            raise: biplane_kernel::controller::Raise::AtOnce,
            log: log(),
        }
    }

    async fn try_start(&self, settings: &NodeSettings) -> Result<Node, NodeError> {
        Node::start(NodeParts::read(settings, Arc::clone(&self.cluster), None)?).await
    }

    async fn start(&self, id: u64) -> Node {
        self.try_start(&self.settings(id)).await.unwrap()
    }

    /// Waits until each of these controllers resolves the test name to `127.0.0.<last_octet>`.
    async fn resolves(&self, nodes: &[&Node], last_octet: u8) {
        let wanted = vec![IpAddr::V4(Ipv4Addr::new(127, 0, 0, last_octet))];
        for node in nodes {
            let end = Instant::now() + PATIENCE;
            loop {
                let answer =
                    ask_addresses(node.dns_address().unwrap(), "shop.demo.test", PATIENCE).await;
                if answer.as_ref().is_ok_and(|addresses| *addresses == wanted) {
                    break;
                }
                assert!(Instant::now() < end, "{answer:?} is not {wanted:?}");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    }

    /// Polls the status until `is_so` holds. One controller may show a change slightly later than
    /// another.
    async fn status(&self, wanted: &str, is_so: impl Fn(&Status) -> bool) -> Status {
        let end = Instant::now() + PATIENCE;
        loop {
            match self.client.get_json::<Status>("/v1/status").await {
                Ok(status) if is_so(&status) => return status,
                other => assert!(Instant::now() < end, "never {wanted}: {other:?}"),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn last_switchover(&self) -> SwitchoverRecord {
        let ended = |last: &SwitchoverRecord| {
            ["done", "undone", "stuck", "overtaken"].contains(&last.state.as_str())
        };
        let end = Instant::now() + PATIENCE;
        loop {
            let all: Vec<SwitchoverRecord> =
                self.client.get_json("/v1/switchovers").await.unwrap_or_default();
            if let Some(last) = all.into_iter().next().filter(ended) {
                return last;
            }
            assert!(Instant::now() < end, "no switchover ended");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_serves_dns_and_api_through_plane_and_leader_loss() {
    let (east, west) = planes().await;
    let world = World::new(&east, &west);
    let one = world.start(1).await;
    let two = world.start(2).await;
    let three = world.start(3).await;
    world.resolves(&[&one, &two, &three], EAST_ADDRESS).await;

    let gateway = world.gateway();
    let end = Instant::now() + PATIENCE;
    while greeting(world.front_door).await.as_deref() != Some("east") {
        assert!(Instant::now() < end, "the gateway carries nothing");
    }

    east.stop().await;
    let after = greeting(world.front_door).await;
    assert_eq!(after.as_deref(), Some("west"), "the other plane takes what the first refuses");
    world.resolves(&[&one, &two, &three], WEST_ADDRESS).await;
    let record = world.last_switchover().await;
    assert_eq!((record.kind.as_str(), record.state.as_str()), ("automatic", "done"), "{record:?}");
    assert_eq!(record.to.as_str(), "west");
    // Verification waits for the gateway and the public endpoint, but only for a majority of the
    // controllers. So only one controller may be late.
    let late = record.converging.iter();
    assert!(
        late.clone().count() <= 1 && late.clone().all(|who| who.starts_with("member")),
        "{late:?}"
    );
    let epoch = record.epoch.unwrap();
    let follows = |status: &Status| {
        status.gateways.iter().flat_map(|known| known.groups.values()).eq([&epoch])
    };
    world.status("followed by the gateway", follows).await;

    // The leader stops, the others continue, and it restarts from its disk.
    let mut nodes = vec![one, two, three];
    let leads = |node: &Node| {
        node.view().borrow().as_ref().is_some_and(|view| view.leader == Some(view.member))
    };
    let end = Instant::now() + PATIENCE;
    let led = loop {
        if let Some(led) = nodes.iter().position(leads) {
            break led;
        }
        assert!(Instant::now() < end, "nobody leads");
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    let id = u64::try_from(led).unwrap() + 1;
    let leader = format!("node-{id}");
    nodes.remove(led).leave().await;
    let another = |status: &Status| status.leader.as_ref().is_some_and(|l| l.as_str() != leader);
    world.status("led by another", another).await;
    let back = world.start(id).await;
    world.resolves(&[&back, &nodes[0], &nodes[1]], WEST_ADDRESS).await;

    back.leave().await;
    for node in nodes {
        node.leave().await;
    }
    let alone = greeting(world.front_door).await;
    assert_eq!(alone.as_deref(), Some("west"), "with every controller gone the last route holds");
    gateway.leave().await;
    assert_eq!(greeting(world.front_door).await, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gateway_starts_with_an_empty_token_file() {
    let (east, west) = planes().await;
    let world = World::new(&east, &west);
    std::fs::write(world.home.path().join("token"), "").unwrap();
    let _gateway = world.gateway();
    TcpStream::connect(world.front_door).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn startup_errors_say_what_to_do() {
    let (east, west) = planes().await;
    let world = World::new(&east, &west);

    let name = MemberName::new("nobody").unwrap();
    let unknown = NodeSettings { member: name, ..world.settings(1) };
    let unknown = world.try_start(&unknown).await.unwrap_err().to_string();
    assert!(unknown.contains("check `controller` in controller.toml"), "{unknown}");

    let keyless = NodeSettings { key: "/nowhere/x.key".into(), ..world.settings(1) };
    let keyless = world.try_start(&keyless).await.unwrap_err().to_string();
    assert!(keyless.contains("/nowhere/x.key"), "{keyless}");

    let empty = tempfile::tempdir().unwrap();
    let unborn = NodeSettings { data_dir: empty.path().to_owned(), ..world.settings(1) };
    let unborn = world.try_start(&unborn).await.unwrap_err().to_string();
    assert!(unborn.contains("birth token"), "{unborn}");

    let taken = StdListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let api_listen = Some(taken.local_addr().unwrap());
    let taken = NodeSettings { api_listen, ..world.settings(1) };
    let taken = world.try_start(&taken).await.unwrap_err().to_string();
    assert!(taken.contains("for the API"), "{taken}");
    // The failed start has released the store.
    world.start(1).await.leave().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn run_returns_and_releases_store_when_cancelled() {
    let (east, west) = planes().await;
    let world = World::new(&east, &west);
    let stop = CancellationToken::new();
    stop.cancel();
    let settings = world.settings(1);
    let running = run(
        std::path::Path::new(""),
        &settings,
        Arc::clone(&world.cluster),
        Arc::from(""),
        None,
        stop,
    );
    timeout(PATIENCE, running).await.unwrap().unwrap();
    // The store has been released.
    let again = world.start(1).await;
    again.leave().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_have_gauges_although_there_are_too_many_groups_to_label() {
    let (east, west) = planes().await;
    let mut world = World::new(&east, &west);
    let cluster = Arc::make_mut(&mut world.cluster);
    let mut service = cluster.services.values().next().unwrap().clone();
    for check in service.checks.values_mut() {
        (check.interval, check.fast_interval) = (2 * PATIENCE, 2 * PATIENCE);
    }
    let mut group = cluster.groups.values().next().unwrap().clone();
    for number in 0..LABELLED_GROUPS {
        let name = format!("more-{number}");
        group.services = vec![ServiceName::new(&name).unwrap()];
        cluster.services.insert(group.services[0].clone(), service.clone());
        cluster.groups.insert(GroupName::new(&name).unwrap(), group.clone());
    }
    // The controllers of other tests write to the same recorder, but none knows this name.
    cluster.members.values_mut().next().unwrap().name = MemberName::new("node-501").unwrap();
    world.home = write_files(&world.cluster);
    let metrics = Metrics::install().unwrap();
    let nodes = [world.start(501).await, world.start(2).await];
    let end = Instant::now() + 2 * PATIENCE;
    while !metrics.render().contains("biplane_certificate_days{member=\"node-501\"}") {
        assert!(Instant::now() < end, "the member has no gauge");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    for node in nodes {
        node.leave().await;
    }
}

/// Returns the nice values of this process's threads with this name.
fn nice_values(name: &str) -> Vec<i32> {
    let stat = |task: std::fs::DirEntry| std::fs::read_to_string(task.path().join("stat")).ok();
    let tasks = std::fs::read_dir("/proc/self/task").unwrap();
    let stats = tasks.filter_map(|task| stat(task.ok()?));
    let named = stats.filter(|stat| stat.contains(&format!("({name})")));
    // Nice is the 19th field. The second is the name in parentheses (proc(5)).
    named.filter_map(|stat| stat.rsplit_once(") ")?.1.split(' ').nth(16)?.parse().ok()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn api_and_dns_threads_have_lower_priority_than_kernel() {
    let (east, west) = planes().await;
    let world = World::new(&east, &west);
    let own = rustix::process::getpriority_process(None).unwrap();
    let node = world.start(1).await;
    for (name, nice) in [("api", API_NICE), ("dns-udp-0", 5), ("kernel", 0), ("persist", 0)] {
        // A new thread may not have set its priority yet, and other tests start controllers too.
        let wanted = (own + nice).min(19);
        let seen = async {
            while !nice_values(name).contains(&wanted) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let waited = timeout(PATIENCE, seen).await;
        assert!(waited.is_ok(), "{name}: {:?}, none at {wanted}", nice_values(name));
    }
    node.leave().await;
}
