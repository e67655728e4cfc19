//! Starts, stops and kills the processes of a run, each in the network namespace of its host.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use biplane_harness::cluster::{API, DNS, NODES, PLANES, nginx};
use biplane_harness::installation::Installation;
use biplane_harness::network::{Host, Network};
use biplane_harness::preload::{self, Preload};
use biplane_harness::process::{Process, run_words};
use rustix::process::Signal;

use super::blame::InjectedFaults;
use super::files::{self, GROUPS, port};

/// The index of the plane on which the name server runs. All hosts use that name server.
pub(crate) const NAMES: usize = 0;
/// The names of the nodes, the planes, the gateway and the name server, in that order.
const PROCESSES: [&str; 7] =
    [NODES[0], NODES[1], NODES[2], PLANES[0], PLANES[1], "gateway", "names"];
/// The mount option that sets the size of a node's disk.
const DISK: &str = "size=256m";

/// All processes of a run. Each dies with the thread that started it.
#[derive(Debug)]
pub(crate) struct World {
    /// The start of the run, from which all times are measured.
    pub(crate) began: Instant,
    pub(crate) files: Installation,
    pub(crate) network: Network,
    /// The record of faults on the planes and on the links to them.
    pub(crate) harm: InjectedFaults,
    pub(crate) nodes: [Option<Process>; 3],
    pub(crate) planes: [Option<Process>; 2],
    pub(crate) gateway: Option<Process>,
    /// Gateway processes whose sockets a new process has taken over. They exit by themselves.
    former: Vec<Process>,
    /// The name server that resolves the host names of both planes. It runs on the first plane, and
    /// is paused or killed with that plane.
    name_server: Option<Process>,
    /// For each node, the handle that controls its clocks and disk latency.
    pub(crate) preloads: Vec<Preload>,
    pub(crate) lives: KillCounts,
    /// The only node whose clocks are manipulated.
    odd: usize,
}

/// How often each node was killed, followed by the count for the gateway.
pub(crate) type KillCounts = Arc<[AtomicU64; 4]>;
/// The gateway's index in `KillCounts`.
pub(crate) const GATEWAY: usize = 3;

/// Returns the address of a node's API.
pub(crate) fn api(node: usize) -> SocketAddr {
    SocketAddr::from((Host::Node(node).address(), API))
}

/// Returns the address of a node's DNS server.
pub(crate) fn dns(node: usize) -> SocketAddr {
    SocketAddr::from((Host::Node(node).address(), DNS))
}

/// Returns a group's public endpoint on the gateway.
pub(crate) fn front_door(group: usize) -> SocketAddr {
    SocketAddr::from((Host::Gateway.address(), GROUPS[group].2))
}

impl World {
    /// Sets up the network and the disks without starting a process, and moves the calling thread
    /// to the clients' host.
    pub(crate) fn build(files: Installation, odd: usize) -> Result<Self, String> {
        let network = Network::build()?;
        Network::enter(Host::Client)?;
        files::resolve_by(&files, Host::Plane(NAMES))?;
        let library = preload::compile(files.root())?;
        let mut preloads = Vec::new();
        for (node, name) in NODES.iter().enumerate() {
            preloads.push(Preload::new(&library, files.root(), name)?);
            // Move the data from `biplane init` onto a tmpfs of its own.
            let data = files.data(node);
            let (place, aside) = (data.display().to_string(), format!("{}.aside", data.display()));
            run_words(&["mv", &place, &aside])?;
            run_words(&["mkdir", &place])?;
            run_words(&["mount", "-t", "tmpfs", "-o", DISK, "none", &place])?;
            run_words(&["cp", "-a", &format!("{aside}/."), &place])?;
        }
        Ok(Self {
            began: Instant::now(),
            files,
            network,
            harm: InjectedFaults::default(),
            nodes: [const { None }; 3],
            planes: [const { None }; 2],
            gateway: None,
            former: Vec::new(),
            name_server: None,
            preloads,
            lives: Arc::default(),
            odd,
        })
    }

    /// Returns the milliseconds since the start of the run.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub(crate) fn start_node(&mut self, node: usize) -> Result<(), String> {
        let launcher = self.preloads[node].command(Host::Node(node), node == self.odd);
        let file = self.files.node_file(node);
        self.nodes[node] = Some(self.files.start(launcher, &["node"], &file, NODES[node])?);
        Ok(())
    }

    pub(crate) fn kill_node(&mut self, node: usize) {
        self.lives[node].fetch_add(1, Ordering::SeqCst);
        if let Some(process) = self.nodes[node].take() {
            process.kill();
        }
    }

    pub(crate) fn start_gateway(&mut self) -> Result<(), String> {
        self.gateway = Some(self.begin_gateway(&["gateway"])?);
        Ok(())
    }

    fn begin_gateway(&self, words: &[&str]) -> Result<Process, String> {
        let file = self.files.settings("gateway");
        self.files.start(Network::command(Host::Gateway), words, &file, "gateway")
    }

    /// Starts a new gateway process that takes over the sockets of the current one. Users see no
    /// difference.
    pub(crate) fn replace_gateway(&mut self) -> Result<(), String> {
        let next = self.begin_gateway(&["gateway", "--takeover"])?;
        self.former.extend(self.gateway.replace(next));
        Ok(())
    }

    /// Makes the gateway reload its configuration.
    pub(crate) fn reload_gateway(&self) {
        if let Some(gateway) = &self.gateway {
            gateway.signal(Signal::HUP);
        }
    }

    /// Kills the gateway, and any replaced processes that are still running.
    pub(crate) fn kill_gateway(&mut self) {
        self.lives[GATEWAY].fetch_add(1, Ordering::SeqCst);
        self.former.drain(..).chain(self.gateway.take()).for_each(Process::kill);
    }

    /// Starts a plane's nginx, and the name server if this plane hosts it.
    pub(crate) fn start_plane(&mut self, plane: usize) -> Result<(), String> {
        let (host, services) = (Host::Plane(plane), GROUPS.iter().flat_map(|group| group.1));
        let addresses: Vec<_> = services.map(|name| (host.address(), port(name)).into()).collect();
        let mut command = Network::command(host);
        nginx(command.arg("setpriv"), plane, &addresses, self.files.root())?;
        self.planes[plane] = Some(Process::start(&mut command, &self.files.log(PLANES[plane]))?);
        if plane == NAMES {
            let mut command = Network::command(Host::Plane(NAMES));
            command.args(["setpriv", "--pdeathsig", "KILL", "unbound", "-d", "-c"]);
            command.arg(files::name_server(&self.files)?);
            self.name_server = Some(Process::start(&mut command, &self.files.log("names"))?);
        }
        Ok(())
    }

    /// Pauses (SIGSTOP) or resumes (SIGCONT) all processes of a plane.
    pub(crate) fn stop_plane(&self, plane: usize, stop: bool) {
        let names = self.name_server.iter().filter(|_| plane == NAMES);
        self.planes[plane].iter().chain(names).for_each(|process| process.stop(stop));
    }

    /// Kills all processes of a plane, so that connections to it are refused.
    pub(crate) fn kill_plane(&mut self, plane: usize) {
        let names = if plane == NAMES { self.name_server.take() } else { None };
        self.planes[plane].take().into_iter().chain(names).for_each(Process::kill);
    }

    /// Returns the name and pid of each running process.
    pub(crate) fn pids(&self) -> Vec<(&'static str, u32)> {
        let others = [&self.gateway, &self.name_server];
        let all = self.nodes.iter().chain(&self.planes).chain(others).zip(PROCESSES);
        all.filter_map(|(process, name)| Some((name, process.as_ref()?.id()))).collect()
    }

    /// Returns a violation (finding) for each process that exited without being killed by the
    /// suite.
    pub(crate) fn ended(&mut self) -> Vec<String> {
        let others = [&mut self.gateway, &mut self.name_server];
        let places = self.nodes.iter_mut().chain(&mut self.planes).chain(others);
        let mut reported = Vec::new();
        for (place, name) in places.zip(PROCESSES) {
            if let Some(how) = place.as_mut().and_then(Process::ended) {
                reported.push(format!("{name} ended by itself: {how}"));
                *place = None;
            }
        }
        reported
    }
}
