//! A cluster of real processes for benchmarks: three nodes set up by `biplane init`, and two planes
//! that accept connections on loopback.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use biplane_api::client::{ApiClient, ClientTimes};
use biplane_harness::cluster::{NODES, PLANES, file_head};
use biplane_harness::installation::Installation;
use biplane_harness::ports::PortBlock;
use biplane_harness::process::{KilledOnDrop, Process, here, own_program};
use biplane_harness::wait::{block_on, until};
use serde_json::Value;
use tempfile::TempDir;

use super::BIPLANE;

/// The DNS zone of all groups' names.
pub(crate) const ZONE: &str = "bench.test";
/// Timeout for any condition that a benchmark waits for.
pub(crate) const WAIT_LIMIT: Duration = Duration::from_secs(120);

/// Number of ports per cluster. Nodes use the first hundred, and endpoints the second.
const BLOCK: usize = 200;
const PORTS: Range<u16> = 8_400..9_800;
const FIRST_ENDPOINT: u16 = 100;
/// The argument that makes the benchmark binary act as a plane.
pub(crate) const PLAY_PLANE: &str = "play-plane";

/// The dimensions and settings of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Size {
    /// The number of groups. Each has one service with one `tcp` check, and one DNS name.
    pub(crate) groups: usize,
    /// The number of endpoints on each plane, which the groups share.
    pub(crate) endpoints: u16,
    /// The TOML lines of every check.
    pub(crate) check: &'static str,
    /// The TOML lines of group policies, assigned to the groups round-robin.
    pub(crate) policies: &'static [&'static str],
}

/// A policy that fails over automatically, without a cooldown or an effective budget.
pub(crate) const ALWAYS_MOVES: &str = "mode = \"auto\"\ndwell = \"0s\"\n\
     budget = { switches = 1000, window = \"1s\" }\nflap_limit = { downs = 100, window = \"1s\" }";

/// The processes of a cluster, which are killed on drop.
#[derive(Debug)]
pub(crate) struct Cluster {
    size: Size,
    nodes: [Option<KilledOnDrop>; NODES.len()],
    planes: [Option<KilledOnDrop>; 2],
    files: Installation,
    _dir: KeptOnFailure,
    ports: PortBlock,
}

impl Cluster {
    /// Starts all processes, and waits until every observer reports every service up on both
    /// planes.
    pub(crate) fn steady(size: Size) -> Self {
        let mut cluster = Self::laid_out(size);
        for plane in 0..PLANES.len() {
            cluster.start_plane(plane);
        }
        for node in 0..NODES.len() {
            cluster.start_node(node);
        }
        cluster.wait_until_up();
        cluster
    }

    /// Waits until every observer reports every service up on both planes.
    pub(crate) fn wait_until_up(&self) {
        until(WAIT_LIMIT, || {
            std::thread::sleep(Duration::from_millis(200));
            self.all_up(0)
        });
    }

    /// Writes the cluster's files without starting any process.
    pub(crate) fn laid_out(size: Size) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let ports = PortBlock::claim(PORTS, BLOCK);
        let files = Installation::init(BIPLANE, dir.path(), &cluster_file(size, &ports), &[]);
        let files = files.unwrap_or_else(|faults| {
            panic!("{}", faults.lines().take(5).collect::<Vec<_>>().join("\n"))
        });
        let nodes = [const { None }; NODES.len()];
        Self { size, nodes, planes: [None, None], files, _dir: KeptOnFailure(dir), ports }
    }

    /// Starts a node's process.
    pub(crate) fn start_node(&mut self, node: usize) {
        let started = self.files.start(here(), &["node"], &self.node_file(node), NODES[node]);
        self.nodes[node] = Some(KilledOnDrop(started.unwrap()));
    }

    /// Kills a node with SIGKILL.
    pub(crate) fn kill_node(&mut self, node: usize) {
        drop(self.nodes[node].take().expect("it runs"));
    }

    /// Returns the path of a node's settings file.
    pub(crate) fn node_file(&self, node: usize) -> PathBuf {
        self.files.node_file(node)
    }

    /// Returns the address of a node's API.
    pub(crate) fn api(&self, node: usize) -> SocketAddr {
        self.ports.api(node)
    }

    /// Returns the process id of a plane, if it is running.
    pub(crate) fn plane_pid(&self, plane: usize) -> Option<u32> {
        Some(self.planes[plane].as_ref()?.0.id())
    }

    /// Returns the process id of a node.
    pub(crate) fn pid(&self, node: usize) -> u32 {
        self.nodes[node].as_ref().expect("it runs").0.id()
    }

    /// Returns the directory that `biplane init` wrote.
    pub(crate) fn path(&self) -> PathBuf {
        self.files.cluster()
    }

    /// Returns the address of a node's DNS server.
    pub(crate) fn dns(&self, node: usize) -> SocketAddr {
        self.ports.dns(node)
    }

    /// Returns the DNS name of a group.
    pub(crate) fn name(group: usize) -> String {
        format!("n{group}.{ZONE}")
    }

    /// Returns the address in DNS answers while a group is on this plane.
    pub(crate) fn address(plane: usize) -> Ipv4Addr {
        Ipv4Addr::new(127, 0, 0, 21 + u8::try_from(plane).expect("small"))
    }

    /// Returns the TOML lines of a group, its service and its DNS name.
    pub(crate) fn group_lines(&self, group: usize) -> String {
        group_lines(self.size, &self.ports, group)
    }

    /// Returns the first port of the endpoints on each plane.
    pub(crate) const fn first_endpoint(&self) -> u16 {
        self.ports.port(FIRST_ENDPOINT)
    }

    /// Starts a plane: a process that accepts connections at every endpoint.
    pub(crate) fn start_plane(&mut self, plane: usize) {
        let (first, count) = (self.first_endpoint(), self.size.endpoints);
        let mut command = Command::new(own_program());
        command.args([PLAY_PLANE, &plane_host(plane), &first.to_string(), &count.to_string()]);
        let started = Process::start(&mut command, &self.files.log(PLANES[plane]));
        self.planes[plane] = Some(KilledOnDrop(started.unwrap()));
    }

    /// Kills a plane with SIGKILL.
    pub(crate) fn kill_plane(&mut self, plane: usize) {
        drop(self.planes[plane].take().expect("it runs"));
    }

    /// Fetches a JSON resource from one node's API.
    pub(crate) fn get(&self, node: usize, path: &str) -> Result<Value, String> {
        block_on(self.client(node).get_json(path)).map_err(|error| error.to_string())
    }

    /// Reads a node's metrics.
    pub(crate) fn metrics(&self, node: usize) -> String {
        until(WAIT_LIMIT, || self.text(node, "/metrics"))
    }

    /// Fetches a text resource from one node's API.
    pub(crate) fn text(&self, node: usize, path: &str) -> Result<String, String> {
        block_on(self.client(node).get_text(path)).map_err(|error| error.to_string())
    }

    /// Returns the paths of the CA certificate and the operators' token.
    pub(crate) fn credentials(&self) -> (PathBuf, PathBuf) {
        (self.path().join("ca.crt"), self.path().join("token"))
    }

    fn client(&self, node: usize) -> ApiClient {
        let times = ClientTimes { answer: Duration::from_secs(20), ..ClientTimes::default() };
        self.files.client(vec![self.api(node)], times).unwrap()
    }

    /// Succeeds if all observers report every service up on both planes, and no switchover is in
    /// progress.
    pub(crate) fn all_up(&self, node: usize) -> Result<(), String> {
        let status = self.get(node, "/v1/status")?;
        if status["leader"].is_null() {
            return Err("no leader".to_owned());
        }
        let groups = status["groups"].as_array().ok_or("no groups")?;
        if groups.len() != self.size.groups {
            return Err(format!("{} groups", groups.len()));
        }
        for group in groups {
            if !group["switchover"].is_null() {
                return Err(format!("{} is under way", group["name"]));
            }
            for plane in PLANES {
                let seen = &group["services"][0]["planes"][plane];
                let reports = seen["reports"].as_object().ok_or("no reports")?;
                if reports.len() < NODES.len() || reports.values().any(|output| *output != "up") {
                    return Err(format!("{} on {plane}: {seen}", group["name"]));
                }
            }
        }
        Ok(())
    }

    /// Returns a value from a node's `/proc/PID/status` in KiB, such as `VmRSS` (resident memory)
    /// or `VmHWM` (its peak).
    pub(crate) fn memory(&self, node: usize, line: &str) -> u64 {
        let pid = self.pid(node);
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
        let found = status.lines().find_map(|text| text.strip_prefix(line)?.strip_prefix(':'));
        let words = found.and_then(|rest| rest.split_whitespace().next());
        words.and_then(|word| word.parse().ok()).expect("a number of KiB")
    }

    /// Returns the directory that holds the nodes' data.
    pub(crate) fn disk(&self) -> &Path {
        self.files.root()
    }
}

fn cluster_file(size: Size, ports: &PortBlock) -> String {
    let mut text = file_head("bench", |node| ports.on_loopback(node));
    let _ =
        writeln!(text, "[zones.\"{ZONE}\"]\nname_servers = {{ \"ns.{ZONE}\" = [\"127.0.0.1\"] }}");
    for group in 0..size.groups {
        text.push_str(&group_lines(size, ports, group));
    }
    text
}

fn group_lines(size: Size, ports: &PortBlock, group: usize) -> String {
    let Size { endpoints, check, policies, .. } = size;
    let offset = u16::try_from(group % usize::from(endpoints)).expect("small");
    let port = ports.port(FIRST_ENDPOINT + offset);
    format!(
        "[services.s{group}]\nendpoints = {{ east = \"{}:{port}\", west = \"{}:{port}\" }}\n\
             [services.s{group}.checks.p]\nkind = \"tcp\"\n{check}\n\
             [groups.g{group}]\nservices = [\"s{group}\"]\n{}\n\
             [zones.\"{ZONE}\".names.\"{}\"]\ngroup = \"g{group}\"\neast = [\"{}\"]\nwest = [\"{}\"]\n",
        plane_host(0),
        plane_host(1),
        policies[group % policies.len()],
        Cluster::name(group),
        Cluster::address(0),
        Cluster::address(1),
    )
}

/// Returns the host of a plane's endpoints.
pub(crate) fn plane_host(plane: usize) -> String {
    format!("127.0.0.{}", 21 + plane)
}

/// Acts as a plane: accepts connections and closes them, until the process is killed.
pub(crate) fn play_plane(host: &str, first: u16, count: u16) {
    let parent = rustix::process::getppid();
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL)).unwrap();
    assert_eq!(parent, rustix::process::getppid(), "whoever started this is gone");
    let listeners: Vec<TcpListener> =
        (first..first + count).map(|port| TcpListener::bind((host, port)).unwrap()).collect();
    std::thread::scope(|scope| {
        for listener in &listeners {
            scope.spawn(|| listener.incoming().for_each(drop));
        }
    });
}

/// A temporary directory that stays if the benchmark fails.
#[derive(Debug)]
pub(crate) struct KeptOnFailure(pub(crate) TempDir);

impl Drop for KeptOnFailure {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.disable_cleanup(true);
            println!("kept: {}", self.0.path().display());
        }
    }
}
