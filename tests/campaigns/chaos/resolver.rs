//! `tests/campaign resolver [SECONDS]`: queries a real resolver ten times a second while a group is
//! switched back and forth. One controller is first partitioned and then runs out of disk space.
//! Finally the other two are killed.
//!
//! Every query must get an answer, and no answer may name the old plane for longer than the TTL
//! plus [`BOUND`].

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use biplane_harness::cluster::{DNS, MEMBER, NODES, PLANES, write};
use biplane_harness::network::{Cut, Host};
use biplane_harness::round::Isolation;
use biplane_harness::wait::block_on;
use biplane_io::dns::ask_addresses;

use super::api::{Api, Tls};
use super::files::{self, address, name};
use super::history::{AdminRequest, AdminResponse};
use super::strike::fill;
use super::verdict::until;
use super::world::{World, dns};

/// The subcommand that starts this test (campaign).
pub(crate) const RESOLVER: &str = "resolver";
/// The subcommand with which the program re-executes itself in its own mount namespace.
pub(crate) const INSIDE: &str = "resolver-inside";
/// The TTL of answers, as set in the cluster file.
const TTL: Duration = Duration::from_secs(1);
/// The time beyond the TTL for which an answer may still name the old plane.
const BOUND: Duration = Duration::from_secs(2);
/// Interval between queries.
const EVERY: Duration = Duration::from_millis(100);
/// Timeout for a query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);
const LIMIT: Duration = Duration::from_secs(60);
/// The address on which the resolver listens.
const LISTENS: &str = "127.0.0.1:5300";

/// One query: when it was sent, when it ended, and the plane in the answer or the error.
type QueryRecord = (Instant, Instant, Result<usize, String>);

/// Runs the campaign in a child process with its own mount namespace. Returns `true` if there were
/// no findings (violations).
pub(crate) fn run(seconds: u64, biplane: &Path) -> Result<bool, String> {
    let dir = std::env::temp_dir().join(format!("biplane-resolver-{}", std::process::id()));
    let mut command = Isolation::MOUNTS.command(&[INSIDE, &seconds.to_string()], &dir)?;
    let ended = command.arg(biplane).status().map_err(|error| error.to_string())?;
    if ended.success() {
        // Leftover files are harmless.
        let _ = std::fs::remove_dir_all(&dir);
    } else {
        println!("kept: {}", dir.display());
    }
    Ok(ended.success())
}

/// The state of a running campaign.
struct Run {
    world: World,
    apis: Vec<Api>,
    asked: Arc<Mutex<Vec<QueryRecord>>>,
    /// For each switch, when it was confirmed and which plane the group left.
    left: Vec<(Instant, usize)>,
    /// When each switch was first requested. DNS may show a switch before its request returns.
    requested: Vec<Instant>,
}

/// Runs the campaign inside the namespace, and returns the findings.
pub(crate) fn inside(seconds: u64, dir: PathBuf, biplane: PathBuf) -> Result<Vec<String>, String> {
    let files = files::make(&dir, &biplane)?;
    let mut world = World::build(files, 0)?;
    super::round::start_all(&mut world)?;
    let tls: Tls = world.files.tls()?;
    let token = world.files.token()?;
    let apis: Vec<Api> = (0..NODES.len()).map(|node| Api::new(node, &tls, &token)).collect();
    until(LIMIT, || super::round::check_healthy(&apis[0]))?;
    let mut resolver = unbound(&dir)?;
    let (asked, stop) = (Arc::default(), Arc::new(AtomicBool::new(false)));
    let asker = {
        let (asked, stop) = (Arc::clone(&asked), Arc::clone(&stop));
        std::thread::spawn(move || ask(&asked, &stop))
    };
    let mut run = Run { world, apis, asked, left: Vec::new(), requested: Vec::new() };
    let story = run.story(Duration::from_secs(seconds));
    stop.store(true, Ordering::Relaxed);
    let asked = asker.join();
    let _ = (resolver.kill(), resolver.wait());
    story?;
    asked.map_err(|_| "the asker panicked".to_owned())?;
    Ok(run.judge())
}

impl Run {
    fn story(&mut self, span: Duration) -> Result<(), String> {
        let part = span / 4;
        let victim = self.follower()?;
        let others: Vec<usize> = (0..NODES.len()).filter(|node| *node != victim).collect();
        let between = |port: Option<u16>| {
            let cut = |from, to| Cut { port, ..Cut::all(Some(from), Some(to)) };
            let both = |other: &usize| {
                let (one, two) = (Host::Node(victim), Host::Node(*other));
                [cut(one, two), cut(two, one)]
            };
            others.iter().flat_map(both).collect::<Vec<_>>()
        };
        println!("{}: cut off from the members' port of the others", NODES[victim]);
        self.world.network.cut(0, between(Some(MEMBER)))?;
        self.there_and_back(&others, part)?;
        println!("{}: cut off from the other controllers, on every port", NODES[victim]);
        self.world.network.cut(0, between(None))?;
        self.there_and_back(&others, part)?;
        self.world.network.mend(0)?;
        println!("{}: its disk is full", NODES[victim]);
        let ballast = self.world.files.data(victim).join("ballast");
        fill(&ballast);
        self.there_and_back(&others, part)?;
        println!("{}: started again, with room", NODES[victim]);
        self.world.kill_node(victim);
        std::fs::remove_file(&ballast).map_err(|error| error.to_string())?;
        self.world.start_node(victim)?;
        sleep(part / 4);
        println!("{} and {}: dead", NODES[others[0]], NODES[others[1]]);
        others.iter().for_each(|node| self.world.kill_node(*node));
        sleep(part * 3 / 4);
        Ok(())
    }

    /// Returns a controller that is not the leader.
    fn follower(&self) -> Result<usize, String> {
        until(LIMIT, || {
            let status = self.apis[0].get("/v1/status").map_err(|error| error.to_string())?;
            let leader = NODES.iter().position(|node| status["leader"] == *node);
            leader.map(|leader| (leader + 1) % NODES.len()).ok_or_else(|| status.to_string())
        })
    }

    /// Switches the group to the other plane and back through the nodes `by`, giving each move half
    /// of `span`.
    fn there_and_back(&mut self, by: &[usize], span: Duration) -> Result<(), String> {
        let began = Instant::now();
        for turn in 1..=2 {
            // Switch soon after the fault begins, before the partitioned controller has noticed
            // that it is cut off.
            sleep(Duration::from_millis(200));
            self.switch(by)?;
            self.watch_for_undo(by, began + span * turn / 2)?;
        }
        Ok(())
    }

    /// Polls the route until `end`. If Biplane undoes the switchover, records that as a switch back
    /// to the old plane.
    ///
    /// The gateway may stay with the partitioned controller for longer than `verify_timeout`. Its
    /// users then still reach the old plane, so Biplane undoes the switchover and DNS is right to
    /// return to that plane.
    fn watch_for_undo(&mut self, by: &[usize], end: Instant) -> Result<(), String> {
        let mut last_seen = Instant::now();
        while Instant::now() < end {
            sleep(EVERY);
            let asked = Instant::now();
            let (_, plane) = self.route(by)?;
            if self.left.last().is_some_and(|(_, left)| *left == plane) {
                self.requested.push(last_seen);
                self.left.push((Instant::now(), 1 - plane));
            }
            last_seen = asked;
        }
        Ok(())
    }

    /// Returns the newest epoch that the nodes `by` show, and the index of its plane.
    fn route(&self, by: &[usize]) -> Result<(u64, usize), String> {
        let (epoch, plane) = until(LIMIT, || {
            let reported =
                by.iter().map(|node| self.apis[*node].ask(&AdminRequest::Group { group: 0 }));
            let shown = reported.filter_map(|reported| match reported {
                AdminResponse::Group { epoch, plane, .. } => Some((epoch, plane)),
                _ => None,
            });
            shown.max_by_key(|(epoch, _)| *epoch).ok_or_else(|| "no answer".to_owned())
        })?;
        Ok((epoch, PLANES.iter().position(|known| *known == plane).ok_or("an unknown plane")?))
    }

    fn switch(&mut self, by: &[usize]) -> Result<(), String> {
        let (base, from) = self.route(by)?;
        let reason = format!("resolver-{}", self.left.len());
        self.requested.push(Instant::now());
        until(LIMIT, || {
            let (epoch, _) = self.route(by)?;
            if epoch > base {
                return Ok(());
            }
            let ask = AdminRequest::Switch {
                group: 0,
                base,
                to: 1 - from,
                forced: false,
                reason: reason.clone(),
            };
            let reported = by.iter().map(|node| self.apis[*node].ask(&ask)).collect::<Vec<_>>();
            Err(format!("{reported:?}"))
        })?;
        self.left.push((Instant::now(), from));
        Ok(())
    }

    fn judge(&self) -> Vec<String> {
        let asked = self.asked.lock().unwrap_or_else(PoisonError::into_inner);
        let mut findings = Vec::new();
        let (mut answers, mut longest) = (0, Duration::ZERO);
        for (at, answered, expected) in asked.iter() {
            let took = answered.duration_since(*at).as_millis();
            let plane = match expected {
                Ok(plane) => *plane,
                Err(why) => {
                    findings.push(format!("no answer after {took} ms: {why}"));
                    continue;
                }
            };
            answers += 1;
            let last = self.left.iter().rev().find(|(left, _)| left <= answered);
            let returns = |left| self.requested.iter().any(|at| left < at && at <= answered);
            if let Some((left, from)) = last.filter(|(left, from)| *from == plane && !returns(left))
            {
                let late = answered.duration_since(*left);
                longest = longest.max(late);
                if late > TTL + BOUND {
                    let ms = late.as_millis();
                    findings.push(format!("{} {ms} ms after the switch from it", PLANES[*from]));
                }
            }
        }
        println!(
            "{} questions, {answers} answers, {} switches; the old plane was seen for {} ms at the most (kept for {} ms)",
            asked.len(),
            self.left.len(),
            longest.as_millis(),
            TTL.as_millis()
        );
        findings
    }
}

/// Queries the resolver ten times a second, without waiting for earlier answers.
fn ask(asked: &Arc<Mutex<Vec<QueryRecord>>>, stop: &AtomicBool) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a process has descriptors");
    let one = |asked: Arc<Mutex<Vec<QueryRecord>>>| async move {
        let (at, server) = (Instant::now(), LISTENS.parse().expect("an address"));
        let reported = ask_addresses(server, &name(0), QUERY_TIMEOUT).await;
        let reported = reported.map_err(|error| error.to_string()).and_then(|reported| {
            let plane = (0..PLANES.len()).find(|plane| reported == [IpAddr::from(address(*plane))]);
            plane.ok_or_else(|| format!("{reported:?}"))
        });
        let answered = (at, Instant::now(), reported);
        asked.lock().unwrap_or_else(PoisonError::into_inner).push(answered);
    };
    runtime.block_on(async {
        let mut turn = tokio::time::interval(EVERY);
        let mut all = tokio::task::JoinSet::new();
        while !stop.load(Ordering::Relaxed) {
            turn.tick().await;
            all.spawn(one(Arc::clone(asked)));
        }
        while all.join_next().await.is_some() {}
    });
}

/// Starts `unbound` on the clients' host. It may query any of the three controllers.
fn unbound(dir: &Path) -> Result<Child, String> {
    let mut text = format!(
        "server:\n  username: \"\"\n  chroot: \"\"\n  directory: \"{}\"\n  pidfile: \"\"\n  use-syslog: no\n  interface: {}\n  \
         do-not-query-localhost: no\n  module-config: \"iterator\"\n  local-zone: \"test.\" nodefault\nstub-zone:\n  \
         name: \"chaos.test\"\n  stub-prime: no\n",
        dir.display(),
        LISTENS.replace(':', "@")
    );
    for node in 0..NODES.len() {
        text.push_str(&format!("  stub-addr: {}@{DNS}\n", dns(node).ip()));
    }
    let file = dir.join("unbound.conf");
    write(&file, &text)?;
    let log = std::fs::File::create(dir.join("unbound.log")).map_err(|error| error.to_string())?;
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "unbound", "-d", "-c"]).arg(&file);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    let child = command.spawn().map_err(|error| format!("unbound: {error}"))?;
    let server = LISTENS.parse().expect("an address");
    until(LIMIT, || {
        block_on(ask_addresses(server, &name(0), QUERY_TIMEOUT)).map_err(|error| error.to_string())
    })?;
    Ok(child)
}
