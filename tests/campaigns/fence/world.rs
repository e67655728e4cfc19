//! Starts and queries the processes of a round, each in the network namespace of its host.
//!
//! A round is one run of the fencing suite, on a fresh cluster. A store is a test server that logs
//! the planes' writes. A preloaded library controls the clocks of a process.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use biplane_harness::cluster::{NODES, PLANES, is_up, leader};
use biplane_harness::installation::Installation;
use biplane_harness::network::{Host, Network};
use biplane_harness::preload::{self, Preload};
use biplane_harness::process::{Process, own_program};
use biplane_harness::wait::try_until;
use rustix::process::Signal;
use serde_json::Value;

use super::files::{self, CHECKED, FRONT, GATEWAYS, HTTP_FRONT, STORE, Shape};
use super::http::{POSTS, UPLOAD};
use super::judge::{Write, writes};

/// Timeout for anything that a round waits for.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);

/// The index of the first gateway in `World::preloads`.
pub(crate) const GATEWAY_CLOCK: usize = NODES.len() + PLANES.len();

/// All processes of a round.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) shape: Shape,
    pub(crate) files: Installation,
    pub(crate) network: Network,
    pub(crate) nodes: [Option<Process>; 3],
    /// The directory of each node. It changes after a replacement or a restore.
    pub(crate) homes: [PathBuf; 3],
    pub(crate) agents: [Option<Process>; 2],
    /// The processes that respond to health checks, by plane.
    pub(crate) answers: [Option<Process>; 2],
    pub(crate) gateway: Option<Process>,
    /// The controls of the preloaded library: one for each node, then each agent, then the first
    /// gateway.
    pub(crate) preloads: Vec<Preload>,
    others: Vec<Process>,
}

impl World {
    /// Starts all processes and waits for the first writes. Moves the calling thread to the
    /// clients' host.
    pub(crate) fn start(files: Installation, shape: Shape, store: &str) -> Result<Self, String> {
        let network = Network::build()?;
        Network::enter(Host::Client)?;
        let library = preload::compile(files.root())?;
        let names = NODES.iter().chain(&PLANES).chain(&["edge-1"]);
        let preloads = names.map(|name| Preload::new(&library, files.root(), name));
        let preloads = preloads.collect::<Result<_, _>>()?;
        let mut world = Self {
            shape,
            homes: NODES.map(|name| files.cluster().join(name)),
            files,
            network,
            nodes: [const { None }; 3],
            agents: [const { None }; 2],
            answers: [const { None }; 2],
            gateway: None,
            preloads,
            others: Vec::new(),
        };
        world.start_stores(store)?;
        for plane in 0..2 {
            world.start_answers(plane)?;
        }
        for node in 0..3 {
            world.start_node(node)?;
        }
        try_until(LIMIT, || world.is_up())?;
        if world.shape.agents {
            world.start_agent(0)?;
            world.start_agent(1)?;
        }
        if world.shape.gateway {
            world.start_gateway()?;
            let second = world.gateway_process(1)?;
            world.others.push(second);
            (0..GATEWAYS.len()).try_for_each(|gateway| world.start_users(gateway))?;
        }
        world.wait_for_writes(0)?;
        Ok(world)
    }

    fn start_stores(&mut self, mode: &str) -> Result<(), String> {
        let hosts = if self.shape.gateway {
            vec![Host::Plane(0), Host::Plane(1)]
        } else {
            vec![Host::Store]
        };
        for host in hosts {
            let mut command = Network::command(host);
            command.arg(own_program()).args(["store", &format!("{}:{STORE}", host.address())]);
            let file = match host {
                Host::Plane(plane) => files::taken(&self.files).with_extension(PLANES[plane]),
                _ => files::taken(&self.files),
            };
            command.arg(file).arg(mode);
            let process = Process::start(&mut command, &self.files.log("store"))?;
            self.others.push(process);
        }
        Ok(())
    }

    /// Starts the clients that write through a gateway, without knowing which plane they reach.
    fn start_users(&mut self, gateway: usize) -> Result<(), String> {
        let name = files::gateway(gateway);
        let [tcp, http] =
            [FRONT, HTTP_FRONT].map(|port| format!("{}:{port}", GATEWAYS[gateway].address()));
        for args in [
            ["write", &name, "1.0", &tcp],
            ["write-http", POSTS, &name, &http],
            ["write-http", UPLOAD, &name, &http],
        ] {
            let mut command = Command::new(own_program());
            self.others.push(Process::start(command.args(args), &self.files.log("user"))?);
        }
        Ok(())
    }

    pub(crate) fn start_answers(&mut self, plane: usize) -> Result<(), String> {
        let host = Host::Plane(plane);
        let mut command = Network::command(host);
        command.arg(own_program()).args(["answers", &format!("{}:{CHECKED}", host.address())]);
        self.answers[plane] = Some(Process::start(&mut command, &self.files.log("answers"))?);
        Ok(())
    }

    pub(crate) fn start_node(&mut self, node: usize) -> Result<(), String> {
        let launcher = self.preloads[node].command(Host::Node(node), true);
        let file = self.homes[node].join("controller.toml");
        self.nodes[node] = Some(self.files.start(launcher, &["node"], &file, NODES[node])?);
        Ok(())
    }

    pub(crate) fn start_agent(&mut self, plane: usize) -> Result<(), String> {
        let launcher = self.preloads[NODES.len() + plane].command(Host::Plane(plane), true);
        let name = files::agent(plane);
        let file = self.files.settings(&name);
        self.agents[plane] = Some(self.files.start(launcher, &["agent"], &file, &name)?);
        Ok(())
    }

    pub(crate) fn start_gateway(&mut self) -> Result<(), String> {
        self.gateway = Some(self.gateway_process(0)?);
        Ok(())
    }

    fn gateway_process(&self, number: usize) -> Result<Process, String> {
        let host = GATEWAYS[number];
        // Faults affect only the first gateway, so only it needs the preloaded library.
        let launcher = if number == 0 {
            self.preloads[GATEWAY_CLOCK].command(host, true)
        } else {
            Network::command(host)
        };
        let name = files::gateway(number);
        self.files.start(launcher, &["gateway"], &self.files.settings(&name), &name)
    }

    /// Checks that every observer sees both planes up.
    pub(crate) fn is_up(&self) -> Result<(), String> {
        is_up(&self.files.status()?)
    }

    /// Returns the leader's index.
    pub(crate) fn leader(&self) -> Result<usize, String> {
        try_until(LIMIT, || leader(&self.files.status()?))
    }

    /// Returns the active plane.
    pub(crate) fn active(&self) -> Result<usize, String> {
        try_until(LIMIT, || {
            let status = self.files.status()?;
            let plane = &status["groups"][0]["plane"];
            let found = PLANES.iter().position(|name| plane.as_str() == Some(*name));
            found.ok_or_else(|| format!("the plane is {plane}"))
        })
    }

    /// Requests a forced switch. Retries until it is accepted, because the cluster may briefly have
    /// no leader.
    pub(crate) fn order(&self, to: usize) -> Result<(), String> {
        try_until(LIMIT, || {
            self.files
                .run(&["switch", "db", "--to", PLANES[to], "--forced", "--no-wait"])
                .map(|_| ())
        })
    }

    /// Returns the log that holds a plane's writes.
    fn log_of(&self, plane: usize) -> PathBuf {
        files::taken(&self.files).with_extension(if self.shape.gateway {
            PLANES[plane]
        } else {
            ""
        })
    }

    /// Returns all writes that reached the stores, including refused ones, in order of arrival.
    pub(crate) fn taken(&self) -> Vec<Write> {
        if !self.shape.gateway {
            return writes(&files::taken(&self.files), 0);
        }
        let of = |plane: usize| {
            let mut all = writes(&self.log_of(plane), 0);
            all.iter_mut().for_each(|write| write.plane = PLANES[plane].to_owned());
            all
        };
        let mut all = [of(0), of(1)].concat();
        all.sort_by_key(|write| write.at);
        all
    }

    /// Waits until the store accepts new writes of a plane, from any writer.
    pub(crate) fn wait_for_writes(&self, plane: usize) -> Result<(), String> {
        self.wait_for_matching_writes(plane, |_| true)
    }

    /// Waits until the store accepts new writes of a plane under the holder that faults affect: the
    /// plane's agent, or the first gateway. Each of a gateway's clients must get through, so that
    /// the next fault hits all of them.
    pub(crate) fn wait_for_holder_writes(&self, plane: usize) -> Result<(), String> {
        if !self.shape.gateway {
            return self.wait_for_writes(plane);
        }
        ["tcp", POSTS, UPLOAD].into_iter().try_for_each(|how| {
            let counts = |write: &Write| self.is_of_holder(write) && write.how == how;
            self.wait_for_matching_writes(plane, counts).map_err(|why| format!("{how}: {why}"))
        })
    }

    /// Returns whether a write was made under the holder that faults affect.
    pub(crate) fn is_of_holder(&self, write: &Write) -> bool {
        !self.shape.gateway || write.by == "edge-1"
    }

    fn wait_for_matching_writes(
        &self,
        plane: usize,
        counts: impl Fn(&Write) -> bool,
    ) -> Result<(), String> {
        // Parsing the whole log at each poll would take most of a round's time.
        let log = self.log_of(plane);
        let known = std::fs::metadata(&log).map_or(0, |file| file.len());
        let is_of_plane = |write: &Write| self.shape.gateway || write.plane == PLANES[plane];
        try_until(LIMIT, || {
            let new = writes(&log, known);
            let now = new.iter().filter(|it| it.taken && is_of_plane(it) && counts(it)).count();
            if now > 2 {
                return Ok(());
            }
            Err(format!("nothing of {} is taken: {now} new writes", PLANES[plane]))
        })
    }

    /// Returns the pid of the writer that a plane's hook started.
    pub(crate) fn writer(&self, plane: usize) -> Option<u32> {
        std::fs::read_to_string(files::writer_pid(&self.files, plane)).ok()?.trim().parse().ok()
    }

    pub(crate) fn signal_agent(&self, plane: usize, signal: Signal) {
        if let Some(agent) = &self.agents[plane] {
            agent.signal(signal);
        }
    }

    /// Returns the status that a plane's agent serves on its socket.
    pub(crate) fn agent_status(&self, plane: usize) -> Result<Value, String> {
        let fault = |error: std::io::Error| error.to_string();
        let mut stream = UnixStream::connect(files::socket(&self.files, plane)).map_err(fault)?;
        stream.write_all(b"GET /status HTTP/1.1\r\nHost: agent\r\n\r\n").map_err(fault)?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).map_err(fault)?;
        let (_, body) = answer.split_once("\r\n\r\n").ok_or("no body")?;
        serde_json::from_str(body).map_err(|error| format!("{body}: {error}"))
    }

    /// Returns the number of packets that the packet-filter fence of a host has dropped.
    pub(crate) fn held_back(&self, host: Host) -> u64 {
        let listed = Network::command(host).args(["nft", "list", "ruleset"]).output();
        let text = listed.map(|listed| String::from_utf8_lossy(&listed.stdout).into_owned());
        let text = text.unwrap_or_default();
        let lines = text.lines().filter_map(|line| {
            line.split_once("counter packets ")?.1.split(' ').next()?.parse::<u64>().ok()
        });
        lines.sum()
    }
}
