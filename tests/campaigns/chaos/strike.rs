//! Injects and ends faults (troubles). At the end of each fault, the injector records whether the
//! fault had an observable effect.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use biplane_harness::cluster::{NODES, PLANES};
use biplane_harness::network::Network;
use biplane_harness::process::Starvation;
use biplane_harness::wait;

use super::api::{Api, Tls, told_group};
use super::bulk::{self, Configured};
use super::cuts::{cuts, ways_to_planes};
use super::files::{self, GROUPS};
use super::history::{AdminRequest, AdminResponse, History, Operation};
use super::revoke::{self, Revoked};
use super::schedule::{Kind, Trouble};
use super::watchers::AllWatched;
use super::world::World;

/// The log message of a node whose disk is full.
const LEFT: &str = "has left consensus";
/// The log message of a gateway after a takeover.
const TOOK_OVER: &str = "has taken over from the previous process";
/// The time that a new gateway process gets for that.
const TAKEOVER_TIME: Duration = Duration::from_secs(5);

/// A clock offset at which every certificate from `biplane init` has expired.
const PAST_ALL_MS: i64 = 4_000 * 86_400_000;

/// State that is saved when a fault starts, and needed to end it or to check its effect.
enum FaultState {
    Nothing,
    /// The fault is known to have taken effect.
    Struck,
    /// The number of delayed syncs before the fault.
    Slowed(u64),
    /// The offset of the node's monotonic clock before the fault, in nanoseconds.
    Ahead(i64),
    /// The length of the process's log before the fault.
    Log(u64),
    Token(JoinHandle<Revoked>),
    Starved(Vec<Starvation>),
    /// The length of the node's log, and the stop flag and thread of the client that applies large
    /// configurations.
    Bulk(u64, Arc<AtomicBool>, JoinHandle<Vec<Configured>>),
}

/// The active faults of a run, and the results of those that have ended.
pub(crate) struct FaultInjector {
    pub(crate) world: World,
    pub(crate) findings: Vec<String>,
    /// The names and secrets of the tokens whose revocation was acknowledged.
    pub(crate) revoked: Vec<(String, String)>,
    /// The configuration changes that were acknowledged.
    pub(crate) configured: Vec<Configured>,
    /// The time at which the last fault ended, in milliseconds since the start of the run.
    pub(crate) healed: u64,
    /// For each kind, how often it was injected and how often its effect was observed.
    pub(crate) counts: BTreeMap<Kind, (u64, u64)>,
    /// The times at which the injector was busy starting or ending a fault, in milliseconds since
    /// the start of the run. A slow start or end adds an entry every 10 ms.
    pub(crate) changes: Vec<u64>,
    held: BTreeMap<usize, (Trouble, FaultState)>,
    watched: AllWatched,
    history: History,
    tls: Tls,
    /// The initial admin token.
    token: String,
}

impl FaultInjector {
    pub(crate) fn new(
        world: World,
        watched: AllWatched,
        history: History,
        tls: Tls,
        token: String,
    ) -> Self {
        Self {
            world,
            findings: Vec::new(),
            revoked: Vec::new(),
            configured: Vec::new(),
            healed: 0,
            counts: BTreeMap::new(),
            changes: Vec::new(),
            held: BTreeMap::new(),
            watched,
            history,
            tls,
            token,
        }
    }

    /// Injects a fault.
    pub(crate) fn begin(&mut self, number: usize, drawn: &Trouble) -> Result<(), String> {
        let mut trouble = drawn.clone();
        if trouble.kind == Kind::CutProbes {
            // `drawn.plane` is a group's index here. Cut its active plane, because failed checks of
            // the standby plane cause no failover.
            let watched = self.watched.lock().unwrap_or_else(PoisonError::into_inner);
            trouble.plane = watched.routes[drawn.plane].1;
        }
        let before = self.world.now();
        let held = self.strike(number, &trouble)?;
        self.changes.extend((before..=self.world.now()).step_by(10));
        self.counts.entry(trouble.kind).or_default().0 += 1;
        self.held.insert(number, (trouble, held));
        Ok(())
    }

    /// Returns the numbers of the active faults whose end time has come.
    pub(crate) fn due(&self, now: u64) -> Vec<usize> {
        let over = self.held.iter().filter(|(_, (trouble, _))| trouble.end() <= now);
        over.map(|(number, _)| *number).collect()
    }

    fn strike(&mut self, number: usize, trouble: &Trouble) -> Result<FaultState, String> {
        let Trouble { kind, node, plane, amount, .. } = *trouble;
        let now = self.world.now();
        if kind.loses_site() {
            self.world.harm.plane_out(plane, now);
            self.world.kill_plane(plane);
            self.world.kill_node(plane);
        }
        match kind {
            Kind::KillNode => self.world.kill_node(node),
            Kind::StopNode => self.stop_node(node, true),
            Kind::RestartAll => (0..NODES.len()).for_each(|node| self.world.kill_node(node)),
            Kind::KillLeader => return Ok(self.kill_leader(number)),
            Kind::KillGateway => self.world.kill_gateway(),
            Kind::ReplaceGateway => {
                let log = log_length(&self.world, "gateway");
                self.world.replace_gateway()?;
                return Ok(FaultState::Log(log));
            }
            Kind::KillPlane => {
                self.world.harm.plane_out(plane, now);
                self.world.kill_plane(plane);
            }
            Kind::StopPlane => {
                self.world.harm.plane_out(plane, now);
                self.world.stop_plane(plane, true);
            }
            Kind::FullDisk => {
                let log = self.log_length(node);
                fill(&self.world.files.data(node).join("ballast"));
                let stop = Arc::new(AtomicBool::new(false));
                let (tls, token, its) = (self.tls.clone(), self.token.clone(), Arc::clone(&stop));
                let bulk = std::thread::spawn(move || bulk::run(number, &tls, &token, &its));
                return Ok(FaultState::Bulk(log, stop, bulk));
            }
            Kind::SlowDisk | Kind::LoseSiteWithSlowDisks => {
                self.world.harm.disk_slow(now..trouble.end(), amount.unsigned_abs());
                return self.delay_syncs(trouble, amount.unsigned_abs()).map(FaultState::Slowed);
            }
            Kind::LoseSiteWhileStarved => {
                let nodes = trouble
                    .slowed_nodes()
                    .into_iter()
                    .filter_map(|it| self.world.nodes[it].as_ref());
                return Ok(FaultState::Starved(
                    nodes.map(|it| Starvation::begin(it.id())).collect(),
                ));
            }
            Kind::SwapUpstreams => Network::swap_planes(true)?,
            Kind::StepClock => self.world.preloads[node].wall(amount)?,
            Kind::DriftClock => {
                let before = self.world.preloads[node].ahead();
                self.world.preloads[node].drift(amount)?;
                return Ok(FaultState::Ahead(before));
            }
            Kind::EndedCertificate => {
                let log = self.log_length(node);
                self.world.kill_node(node);
                files::end_certificate(&self.world.files, node)?;
                self.world.start_node(node)?;
                return Ok(FaultState::Log(log));
            }
            Kind::PastCertificates => {
                let log = self.log_length(node);
                self.world.preloads[node].wall(PAST_ALL_MS)?;
                // Restart the node, because certificates are not checked again on established
                // connections.
                self.world.kill_node(node);
                self.world.start_node(node)?;
                return Ok(FaultState::Log(log));
            }
            Kind::RevokeToken => {
                let (tls, token) = (self.tls.clone(), self.token.clone());
                let revoking =
                    std::thread::spawn(move || revoke::run(&format!("t{number}"), &tls, &token));
                return Ok(FaultState::Token(revoking));
            }
            _ => {
                self.harm_ways(trouble, true);
                self.world.network.cut(number, cuts(trouble))?;
                return Ok(FaultState::Nothing);
            }
        }
        Ok(FaultState::Struck)
    }

    /// Moves the wall clock of each node with an active drift fault, so that it drifts like the
    /// monotonic clock. libfaketime is given only a fixed offset, so call this periodically.
    pub(crate) fn advance_drifting_clocks(&self) -> Result<(), String> {
        let now = i64::try_from(self.world.now()).unwrap_or(i64::MAX);
        for (trouble, _) in self.held.values().filter(|(t, _)| t.kind == Kind::DriftClock) {
            let since = now - i64::try_from(trouble.at).unwrap_or(0);
            self.world.preloads[trouble.node].wall(since * trouble.amount / 1_000_000)?;
        }
        Ok(())
    }

    /// Ends a fault.
    pub(crate) fn end(&mut self, number: usize) -> Result<(), String> {
        let before = self.world.now();
        self.lift(number)?;
        self.changes.extend((before..=self.world.now()).step_by(10));
        Ok(())
    }

    fn lift(&mut self, number: usize) -> Result<(), String> {
        let Some((trouble, held)) = self.held.remove(&number) else { return Ok(()) };
        let Trouble { kind, node, plane, .. } = trouble;
        let mut seen = matches!(held, FaultState::Struck);
        match kind {
            Kind::KillNode => self.world.start_node(node)?,
            Kind::StopNode => self.stop_node(node, false),
            Kind::RestartAll | Kind::KillLeader => self.start_missing()?,
            Kind::KillGateway => self.world.start_gateway()?,
            Kind::ReplaceGateway => {
                let log = if let FaultState::Log(log) = held { log } else { 0 };
                seen = self.took_over(log);
            }
            Kind::SwapUpstreams => Network::swap_planes(false)?,
            Kind::KillPlane => self.world.start_plane(plane)?,
            Kind::StopPlane => self.world.stop_plane(plane, false),
            Kind::FullDisk => {
                let FaultState::Bulk(log, stop, bulk) = held else { return Ok(()) };
                stop.store(true, Ordering::Relaxed);
                seen = self.make_room(node, log)?;
                self.configured.extend(bulk.join().map_err(|_| "the bulk's thread panicked")?);
            }
            Kind::SlowDisk | Kind::LoseSiteWithSlowDisks => {
                let before = if let FaultState::Slowed(before) = held { before } else { 0 };
                seen = self.delay_syncs(&trouble, 0)? > before;
            }
            Kind::LoseSiteWhileStarved => {
                seen = matches!(held, FaultState::Starved(nodes) if !nodes.is_empty())
            }
            Kind::StepClock | Kind::DriftClock => {
                seen = self.clock_seen(&trouble);
                if let FaultState::Ahead(before) = held {
                    // Also check that the node's own readings of its monotonic clock drifted in the
                    // intended direction.
                    let ahead = self.world.preloads[node].ahead() - before;
                    seen &= ahead.signum() == trouble.amount.signum();
                }
                self.world.preloads[node].wall(0)?;
                if kind == Kind::DriftClock {
                    self.world.preloads[node].drift(0)?;
                }
            }
            Kind::PastCertificates => {
                let log = if let FaultState::Log(log) = held { log } else { 0 };
                seen = self.said_since(node, log).contains("certificate expired");
                // The node must recover without a restart.
                self.world.preloads[node].wall(0)?;
            }
            Kind::EndedCertificate => {
                let log = if let FaultState::Log(log) = held { log } else { 0 };
                seen = self.said_since(node, log).to_lowercase().contains("certificate");
                self.world.kill_node(node);
                files::mend_certificate(&self.world.files, node)?;
                self.world.start_node(node)?;
            }
            Kind::RevokeToken => {
                if let FaultState::Token(revoking) = held {
                    let revoked = revoking.join().map_err(|_| "the token's thread panicked")?;
                    self.findings.extend(revoked.faults);
                    seen = revoked.seen;
                    self.revoked.extend(revoked.token);
                }
            }
            _ => {
                self.harm_ways(&trouble, false);
                seen = self.world.network.mend(number)? > 0;
            }
        }
        if kind.loses_site() {
            self.world.start_plane(plane)?;
            self.world.start_node(plane)?;
        }
        let now = self.world.now();
        if kind.loses_site() || matches!(kind, Kind::KillPlane | Kind::StopPlane) {
            self.world.harm.plane_back(plane, now);
        }
        self.counts.entry(kind).or_default().1 += u64::from(seen);
        Ok(())
    }

    /// Sets the delay of each sync on the nodes of a fault, and returns how many were delayed so far.
    fn delay_syncs(&self, trouble: &Trouble, delay_ms: u64) -> Result<u64, String> {
        let preloads = trouble.slowed_nodes().into_iter().map(|node| &self.world.preloads[node]);
        preloads.map(|it| it.slow(delay_ms).map(|()| it.slowed())).sum()
    }

    /// Returns whether the new gateway process logged its takeover after the offset `log`, and
    /// records a violation if not. Then makes the gateway reload its configuration.
    fn took_over(&mut self, log: u64) -> bool {
        // An injector that is behind its schedule ends this fault just after it has begun.
        let seen = wait::poll(Duration::from_millis(20), TAKEOVER_TIME, || {
            let said = said_since(&self.world, "gateway", log);
            if said.contains(TOOK_OVER) { Ok(()) } else { Err(said) }
        })
        .is_ok();
        self.findings.extend((!seen).then(|| "a gateway's process did not take over".to_owned()));
        self.world.reload_gateway();
        seen
    }

    /// Frees a node's disk. If the node has stopped taking part in Raft because its disk was full,
    /// restarts it and returns `true`.
    fn make_room(&mut self, node: usize, log: u64) -> Result<bool, String> {
        let ballast = self.world.files.data(node).join("ballast");
        std::fs::remove_file(&ballast).map_err(|error| error.to_string())?;
        let left = self.said_since(node, log).contains(LEFT);
        if left {
            self.world.kill_node(node);
            self.world.start_node(node)?;
        }
        Ok(left)
    }

    fn start_missing(&mut self) -> Result<(), String> {
        let missing: Vec<usize> =
            (0..NODES.len()).filter(|node| self.world.nodes[*node].is_none()).collect();
        missing.into_iter().try_for_each(|node| self.world.start_node(node))
    }

    fn stop_node(&mut self, node: usize, stop: bool) {
        if let Some(process) = &mut self.world.nodes[node] {
            process.stop(stop);
        }
    }

    /// Requests a switch from the leader, and kills the leader as soon as it accepts.
    fn kill_leader(&mut self, number: usize) -> FaultState {
        for node in 0..NODES.len() {
            let api = Api::new(node, &self.tls, &self.token);
            let Ok(status) = api.get("/v1/status") else { continue };
            let leader = NODES.iter().position(|name| status["leader"] == *name);
            let Some(leader) = leader else { continue };
            let api = Api::new(leader, &self.tls, &self.token);
            for shown in status["groups"].as_array().into_iter().flatten() {
                let AdminResponse::Group { epoch, plane, .. } = told_group(shown) else { continue };
                let group = usize::from(shown["name"] != GROUPS[0].0);
                let reason = format!("c9-{number:04}{group}");
                let to = usize::from(plane == PLANES[0]);
                let ask = AdminRequest::Switch { group, base: epoch, to, forced: false, reason };
                let call = self.history.now();
                let reported = api.ask(&ask);
                let accepted = matches!(reported, AdminResponse::Accepted(_));
                if accepted {
                    self.world.kill_node(leader);
                }
                let end = self.history.now();
                self.history.note(Operation {
                    client: 9,
                    node: leader,
                    call,
                    end,
                    ask,
                    told: reported,
                });
                if accepted {
                    return FaultState::Struck;
                }
            }
            self.world.kill_node(leader);
            return FaultState::Nothing;
        }
        FaultState::Nothing
    }

    /// Returns whether another node reported the injected clock offset.
    fn clock_seen(&self, trouble: &Trouble) -> bool {
        let watched = self.watched.lock().unwrap_or_else(PoisonError::into_inner);
        let since = trouble.at + 1_000;
        let mut shown = watched.clocks.iter().filter(|(at, by, whose, _)| {
            *at > since && *whose == trouble.node && *by != trouble.node
        });
        let amount = trouble.amount;
        match trouble.kind {
            Kind::StepClock => shown.any(|(_, _, _, ahead)| (ahead - amount).abs() < 1_500),
            _ => {
                shown.any(|(_, _, _, ahead)| ahead.signum() == amount.signum() && ahead.abs() > 400)
            }
        }
    }

    fn log_length(&self, node: usize) -> u64 {
        log_length(&self.world, NODES[node])
    }

    fn said_since(&self, node: usize, since: u64) -> String {
        said_since(&self.world, NODES[node], since)
    }

    /// Records that a fault starts (`cut`) or stops disrupting links between nodes and planes.
    fn harm_ways(&mut self, trouble: &Trouble, cut: bool) {
        let now = self.world.now();
        for (node, plane) in ways_to_planes(trouble) {
            if cut {
                self.world.harm.way_cut(node, plane, now);
            } else {
                self.world.harm.way_free(node, plane, now);
            }
        }
    }
}

fn log_length(world: &World, name: &str) -> u64 {
    std::fs::metadata(world.files.log(name)).map_or(0, |found| found.len())
}

fn said_since(world: &World, name: &str, since: u64) -> String {
    let all = std::fs::read(world.files.log(name)).unwrap_or_default();
    let since = usize::try_from(since).unwrap_or(0).min(all.len());
    String::from_utf8_lossy(&all[since..]).into_owned()
}

/// Writes to `path` until the disk is full.
pub(crate) fn fill(path: &std::path::Path) {
    let Ok(mut file) = std::fs::File::create(path) else { return };
    for size in [1 << 20, 4_096, 256, 1] {
        let bytes = vec![b'.'; size];
        while file.write_all(&bytes).is_ok() {}
    }
}
