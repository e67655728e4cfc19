//! A test cluster of real processes on loopback: three nodes set up by `biplane init`, a gateway
//! and two planes.

mod ask;
mod journals;
mod planes;
mod ports;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use biplane_config::parse_cluster;
use biplane_harness::installation::Installation;
use biplane_harness::wait::try_until;
use rustix::process::Signal;
use serde_json::Value;

pub(crate) use ask::{Api, UserOutcome, get};
pub(crate) use biplane_harness::cluster::{NODES, PLANES};
pub(crate) use planes::{EAST, WEST};
pub(crate) use ports::Block;

use planes::Plane;
use ports::Ports;

use super::process::{BIPLANE, Running, until};
use crate::evidence::TestDir;

/// The DNS name that users resolve.
pub(crate) const NAME: &str = "shop.world.test";
/// Default timeout for anything that a test waits for.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);

/// A running test cluster. Dropping it kills all processes and checks that the nodes' journals
/// replay.
#[derive(Debug)]
pub(crate) struct World {
    files: Installation,
    nodes: [Option<Running>; 3],
    planes: [Option<Plane>; 2],
    gateway: Option<Running>,
    /// The standalone observers, by name.
    observers: BTreeMap<String, Running>,
    /// The nodes that serve neither DNS nor the API.
    witnesses: Vec<usize>,
    dir: TestDir,
    /// Declared last so that it is dropped last: the processes must end before another test claims
    /// their ports.
    ports: Ports,
}

impl World {
    /// Starts the default cluster, and waits until every service is up and users are on east.
    pub(crate) fn steady() -> Self {
        Self::steady_with(&[])
    }

    /// Like `steady`, with extra arguments for `biplane init`.
    pub(crate) fn steady_with(init: &[&str]) -> Self {
        Self::steady_prepared(init, |_| {})
    }

    /// Like `steady_with`, but calls `prepare` on the generated files before any process starts.
    pub(crate) fn steady_prepared(init: &[&str], prepare: impl FnOnce(&Self)) -> Self {
        Self::started(Self::without_processes(init, |text| text), prepare)
    }

    /// Like `steady`, with the default cluster file changed by `edit`.
    pub(crate) fn steady_of(edit: impl FnOnce(String) -> String) -> Self {
        Self::started(Self::without_processes(&[], edit), |_| {})
    }

    /// Like `steady_of`, but calls `prepare` on the generated files before any process starts.
    pub(crate) fn steady_of_prepared(
        edit: impl FnOnce(String) -> String,
        prepare: impl FnOnce(&Self),
    ) -> Self {
        Self::started(Self::without_processes(&[], edit), prepare)
    }

    fn started(mut world: Self, prepare: impl FnOnce(&Self)) -> Self {
        prepare(&world);
        for plane in [EAST, WEST] {
            world.start_plane(plane);
        }
        for node in 0..NODES.len() {
            world.start_node(node);
        }
        world.start_gateway();
        world.wait_until_healthy(EAST);
        world
    }

    fn without_processes(init: &[&str], edit: impl FnOnce(String) -> String) -> Self {
        let dir = TestDir::new();
        let ports = Ports::claim();
        let text = edit(ports.cluster_file());
        let cluster = parse_cluster("given.toml", &text).unwrap().cluster;
        let serves = |node: &str| cluster.serving().any(|member| member.name.as_str() == node);
        let world = Self {
            files: Installation::init(BIPLANE, dir.path(), &text, init).unwrap(),
            dir,
            ports,
            nodes: [const { None }; 3],
            planes: [const { None }; 2],
            gateway: None,
            observers: BTreeMap::new(),
            witnesses: (0..NODES.len()).filter(|node| !serves(NODES[*node])).collect(),
        };
        let own_ports = |text| world.ports.gateway_file(text);
        Installation::edit(&world.files.settings("gateway"), own_ports).unwrap();
        for node in 0..NODES.len() {
            // Keep the journal small, so that it has several segments even in a short test.
            let small = |text| format!("journal_mib = 1\n{text}");
            Installation::edit(&world.files.node_file(node), small).unwrap();
        }
        world
    }

    /// Runs a command as the cluster's admin, and returns its exit code and its standard output
    /// followed by its standard error.
    pub(crate) fn biplane(&self, args: &[&str]) -> (Option<i32>, String) {
        let ended = self.files.command(args).output().unwrap();
        let output = String::from_utf8_lossy(&ended.stdout).into_owned();
        (ended.status.code(), output + &String::from_utf8_lossy(&ended.stderr))
    }

    /// Returns the cluster's directory, the value for `--dir`.
    pub(crate) fn cluster_dir(&self) -> std::path::PathBuf {
        self.files.cluster()
    }

    fn path(&self, name: &str) -> String {
        self.cluster_dir().join(name).to_str().expect("ASCII").to_owned()
    }

    /// Starts a node with its existing data directory.
    pub(crate) fn start_node(&mut self, node: usize) {
        let file = self.path(&format!("{}/controller.toml", NODES[node]));
        self.nodes[node] = Some(Running::biplane(&["node", &file]));
    }

    /// Starts a node with `command`, which must run `biplane` and have no arguments yet.
    pub(crate) fn start_node_by(&mut self, node: usize, mut command: std::process::Command) {
        let file = self.path(&format!("{}/controller.toml", NODES[node]));
        command.args(["node", &file, "--parent"]).arg(std::process::id().to_string());
        self.nodes[node] = Some(Running::start(&mut command));
    }

    /// Starts a node under the given umask.
    pub(crate) fn start_node_with_umask(&mut self, node: usize, umask: &str) {
        let file = self.path(&format!("{}/controller.toml", NODES[node]));
        let mut command = std::process::Command::new("sh");
        command.args(["-c", "umask \"$1\"; shift; exec \"$@\"", "sh", umask, BIPLANE]);
        command.args(["node", &file, "--parent"]).arg(std::process::id().to_string());
        self.nodes[node] = Some(Running::start(&mut command));
    }

    /// Starts a node on which [`Self::fill_disk`] can be used.
    pub(crate) fn start_node_with_a_disk_to_fill(&mut self, node: usize) {
        let file = self.path(&format!("{}/controller.toml", NODES[node]));
        let mut command = std::process::Command::new("sh");
        // Ignore SIGXFSZ, so that writes fail instead of killing the node. An ignored signal stays
        // ignored across `exec`.
        command.args(["-c", "trap '' XFSZ; exec \"$@\"", "sh", BIPLANE]);
        command.args(["node", &file, "--parent"]).arg(std::process::id().to_string());
        self.nodes[node]
            .insert(Running::start(&mut command))
            .wait_for_line("controller started", LIMIT);
    }

    /// Makes the node's next write fail. A file size limit simulates a full disk without needing
    /// root.
    pub(crate) fn fill_disk(&self, node: usize) {
        self.nodes[node].as_ref().expect("it runs").forbid_writes();
    }

    /// Kills a node with SIGKILL.
    pub(crate) fn kill_node(&mut self, node: usize) {
        self.nodes[node].take().expect("it runs").kill();
    }

    pub(crate) fn signal_node(&self, node: usize, signal: Signal) {
        self.nodes[node].as_ref().expect("it runs").signal(signal);
    }

    /// Waits for a node that was asked to stop, and asserts that it exits successfully.
    pub(crate) fn node_ended(&mut self, node: usize) {
        let mut ended = self.nodes[node].take().expect("it ran");
        let status = ended.ended(LIMIT);
        assert!(status.success(), "{status}: {}", ended.said.join("\n"));
    }

    /// Waits for a node to exit with code 1, as it does when it refuses to start, and returns its
    /// output.
    pub(crate) fn node_refuses(&mut self, node: usize) -> String {
        let mut refused = self.nodes[node].take().expect("it was started");
        let status = refused.ended(LIMIT);
        assert_eq!(status.code(), Some(1), "{}", refused.said.join("\n"));
        refused.said.join("\n")
    }

    /// Returns the nodes that are running.
    pub(crate) fn running_nodes(&self) -> impl Iterator<Item = usize> + '_ {
        (0..NODES.len()).filter(|node| self.nodes[*node].is_some())
    }

    /// Starts a standalone observer from its own directory.
    pub(crate) fn start_observer(&mut self, name: &str) {
        let file = self.path(&format!("{name}/observer.toml"));
        self.observers.insert(name.to_owned(), Running::biplane(&["observer", &file]));
    }

    pub(crate) fn observer(&mut self, name: &str) -> &mut Running {
        self.observers.get_mut(name).expect("it runs")
    }

    /// Kills an observer with SIGKILL.
    pub(crate) fn kill_observer(&mut self, name: &str) {
        self.observers.remove(name).expect("it runs").kill();
    }

    pub(crate) fn start_gateway(&mut self) {
        let file = self.path("gateway.toml");
        self.gateway = Some(Running::biplane(&["gateway", &file]));
    }

    /// Starts a plane and waits until it accepts connections.
    pub(crate) fn start_plane(&mut self, plane: usize) {
        let addresses = [0, 1, 2].map(|service| self.ports.service(plane, service));
        self.planes[plane] = Some(Plane::start(plane, addresses, self.dir.path()));
    }

    /// Kills a plane with SIGKILL, so that connections to it are refused.
    pub(crate) fn kill_plane(&mut self, plane: usize) {
        self.planes[plane].take().expect("it runs").kill();
    }

    pub(crate) fn signal_plane(&self, plane: usize, signal: Signal) {
        self.planes[plane].as_ref().expect("it runs").signal(signal);
    }

    /// Returns the path of a file in the cluster's directory.
    pub(crate) fn file(&self, name: &str) -> std::path::PathBuf {
        self.cluster_dir().join(name)
    }

    /// Sends one request through the gateway, as a user would.
    pub(crate) fn through_gateway(&self) -> UserOutcome {
        get(self.ports.gateway())
    }

    /// Queries a node's DNS server for `NAME`.
    pub(crate) fn by_dns(&self, node: usize) -> UserOutcome {
        ask::resolve(self.ports.dns(node), NAME)
    }

    /// Queries a node's DNS server for `name`.
    pub(crate) fn by_name(&self, node: usize, name: &str) -> UserOutcome {
        ask::resolve(self.dns(node), name)
    }

    /// Returns a node's process.
    pub(crate) fn node(&self, node: usize) -> &Running {
        self.nodes[node].as_ref().expect("it runs")
    }

    /// Returns a node's process mutably, which reading its output requires.
    pub(crate) fn node_mut(&mut self, node: usize) -> &mut Running {
        self.nodes[node].as_mut().expect("it runs")
    }

    pub(crate) fn gateway_process(&self) -> &Running {
        self.gateway.as_ref().expect("it runs")
    }

    /// Returns the gateway's process mutably, which reading its output requires.
    pub(crate) fn gateway_process_mut(&mut self) -> &mut Running {
        self.gateway.as_mut().expect("it runs")
    }

    /// Returns the address on which a node listens for other members.
    pub(crate) fn member(&self, node: usize) -> SocketAddr {
        self.ports.member(node)
    }

    /// Returns the address of a node's API.
    pub(crate) fn api_address(&self, node: usize) -> SocketAddr {
        self.ports.api(node)
    }

    /// Returns the address of a node's DNS server.
    pub(crate) fn dns(&self, node: usize) -> SocketAddr {
        self.ports.dns(node)
    }

    /// Returns the address on which the gateway serves users.
    pub(crate) fn gateway(&self) -> SocketAddr {
        self.ports.gateway()
    }

    /// Returns the address of the gateway's admin listener.
    pub(crate) fn gateway_admin(&self) -> SocketAddr {
        self.ports.gateway_admin()
    }

    /// Returns an API client that uses any node that responds.
    pub(crate) fn api(&self) -> Api {
        Api::new(&self.files, None)
    }

    /// Returns an API client that uses only this node.
    pub(crate) fn api_of(&self, node: usize) -> Api {
        Api::new(&self.files, Some(self.ports.api(node)))
    }

    /// Waits until there is a leader, and returns its index.
    pub(crate) fn leader(&self) -> usize {
        until(LIMIT, || {
            let status = self.api().get("/v1/status")?;
            let name = status["leader"].as_str().ok_or("no leader")?;
            NODES.iter().position(|node| *node == name).ok_or_else(|| name.to_owned())
        })
    }

    /// Waits until the gateway and the DNS server of every running node send users to `plane`.
    pub(crate) fn wait_for_users_on(&self, plane: usize) {
        if let Err(missing) = try_until(LIMIT, || self.seen_on(plane)) {
            panic!("{missing}\nevents: {:#?}", self.api().get("/v1/events"));
        }
    }

    /// Checks once that the gateway and the DNS server of every running node send users to `plane`.
    pub(crate) fn seen_on(&self, plane: usize) -> Result<(), String> {
        self.through_gateway().is(plane).map_err(|received| format!("gateway: {received}"))?;
        for node in self.running_nodes().filter(|node| !self.witnesses.contains(node)) {
            self.by_dns(node)
                .is(plane)
                .map_err(|received| format!("dns of {}: {received}", NODES[node]))?;
        }
        Ok(())
    }

    /// Waits until all running nodes and all services are healthy, no switchover is in progress,
    /// and users are on `plane`.
    pub(crate) fn wait_until_healthy(&self, plane: usize) {
        until(LIMIT, || self.check_healthy(plane));
        self.wait_for_users_on(plane);
    }

    /// Checks once that all running nodes and all services are healthy, and that every group is on
    /// `plane` with no switchover in progress.
    pub(crate) fn check_healthy(&self, plane: usize) -> Result<(), String> {
        let status = self.api().get("/v1/status")?;
        well(&status, plane, self.running_nodes().count())
    }

    /// Returns every switchover that the cluster has kept, newest first.
    pub(crate) fn switchovers(&self) -> Vec<Value> {
        until(LIMIT, || self.api().get("/v1/switchovers")).as_array().expect("a list").clone()
    }

    /// Waits until the latest switchover has ended, and returns its record.
    pub(crate) fn last_ended(&self) -> Value {
        until(LIMIT, || {
            let last = self.api().get("/v1/switchovers/last")?;
            let ended = ["done", "undone", "stuck", "overtaken"].map(Value::from);
            if ended.contains(&last["state"]) { Ok(last) } else { Err(last["state"].to_string()) }
        })
    }
}

fn well(status: &Value, plane: usize, nodes: usize) -> Result<(), String> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    if status["quorum"] != true || status["leader"].is_null() {
        return Err("no leader".to_owned());
    }
    let present = list(&status["members"])
        .iter()
        .filter(|member| member["role"] != "lost" && member["isolated"] == false)
        .count();
    if present < nodes {
        return Err(format!("{present} of {nodes} controllers: {}", status["members"]));
    }
    for group in list(&status["groups"]) {
        if group["plane"] != PLANES[plane] || !group["switchover"].is_null() {
            return Err(format!(
                "{} on {}, {}",
                group["name"], group["plane"], group["switchover"]
            ));
        }
        for service in list(&group["services"]) {
            for (plane, seen) in service["planes"].as_object().into_iter().flatten() {
                let up = seen["reports"].as_object().into_iter().flatten().filter(|r| r.1 == "up");
                if seen["verdict"] != "up" || up.count() < nodes {
                    return Err(format!("{} on {plane}: {seen}", service["name"]));
                }
            }
        }
    }
    Ok(())
}
