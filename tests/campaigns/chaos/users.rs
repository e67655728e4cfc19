//! Simulated users. They fetch pages through the gateway, resolve names at every node, and check
//! that epochs never decrease.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use biplane_harness::cluster::{NODES, PLANES};
use biplane_harness::network::{Host, Network};
use biplane_harness::wait::block_on;
use biplane_io::dns::{ask_addresses, ask_epoch};

use super::api::counter;
use super::files::{GROUPS, address, name};
use super::witness::GatewayResponse;
use super::world::{GATEWAY, KillCounts, dns, front_door};

/// Timeout for a user's request.
const USER_TIMEOUT: Duration = Duration::from_millis(800);
/// Pause between two requests of one user.
const PAUSE: Duration = Duration::from_millis(60);

/// The gateway's admin listener, which is reachable only on the gateway's host.
const GATEWAY_ADMIN: ([u8; 4], u16) = ([127, 0, 0, 1], 7460);

/// A route that a DNS server or the gateway reported: source, group, epoch, plane.
pub(crate) type ReportedRoute = (usize, usize, u64, String);

/// Everything that the users observed.
#[derive(Debug, Default)]
pub(crate) struct UserObservations {
    /// The numbers of successful and failed fetches.
    pub(crate) served: u64,
    pub(crate) failed: u64,
    /// How many of the successful fetches passed an `http` listener.
    pub(crate) served_by_http: u64,
    /// For each group, the longest gap between successful fetches, in milliseconds.
    pub(crate) longest: [u64; 2],
    /// The number of successful epoch queries to DNS servers and the gateway.
    pub(crate) resolved: u64,
    /// The reported routes, without consecutive duplicates.
    pub(crate) shown: Vec<ReportedRoute>,
    /// Responses through the gateway, each with the epoch that the gateway followed at the time.
    pub(crate) answers: Vec<GatewayResponse>,
    /// Violated invariants.
    pub(crate) faults: Vec<String>,
}

pub(crate) type SharedObservations = Arc<Mutex<UserObservations>>;

fn note(seen: &SharedObservations, how: impl FnOnce(&mut UserObservations)) {
    how(&mut seen.lock().unwrap_or_else(PoisonError::into_inner));
}

/// Sends one request through the gateway on a new connection, and returns the plane that responded.
pub(crate) fn fetch(group: usize) -> Result<usize, String> {
    User::new(group).fetch().map(|page| page.plane)
}

/// A successful response through the gateway.
struct Page {
    plane: usize,
    /// Whether the plane got `X-Forwarded-Proto`, which only an `http` listener adds.
    by_http: bool,
}

/// A user of one group. It keeps its connection to an `http` listener, where each request must
/// follow the route. In `tcp` mode only a new connection does.
struct User {
    group: usize,
    kept: Option<TcpStream>,
}

impl User {
    const fn new(group: usize) -> Self {
        Self { group, kept: None }
    }

    fn fetch(&mut self) -> Result<Page, String> {
        let (stream, head) = self.get().map_err(|error| error.to_string())?;
        if !head.starts_with("http/1.1 200") {
            return Err(format!("answer: {}", head.lines().next().unwrap_or("nothing")));
        }
        let has = |line: &str| head.lines().any(|found| found == line);
        let plane = PLANES.iter().position(|plane| has(&format!("x-plane: {plane}")));
        let plane = plane.ok_or_else(|| format!("no plane in {head}"))?;
        let by_http = has("x-got-proto: http");
        self.kept = (by_http && !has("connection: close")).then_some(stream);
        Ok(Page { plane, by_http })
    }

    /// Returns the connection, and the head of the response in lower case.
    fn get(&mut self) -> std::io::Result<(TcpStream, String)> {
        let connect = || TcpStream::connect_timeout(&front_door(self.group), USER_TIMEOUT);
        let mut stream = self.kept.take().map_or_else(connect, Ok)?;
        stream.set_read_timeout(Some(USER_TIMEOUT))?;
        stream.write_all(b"GET / HTTP/1.1\r\nhost: shop\r\n\r\n")?;
        let (mut reader, mut head) = (BufReader::new(&stream), String::new());
        while !head.ends_with("\r\n\r\n") && reader.read_line(&mut head)? > 0 {}
        // A plane's page is one line.
        reader.skip_until(b'\n')?;
        Ok((stream, head.to_ascii_lowercase()))
    }
}

/// Queries a node's DNS server for a group's epoch and plane.
pub(crate) fn resolve(node: usize, group: usize) -> Result<(u64, String), String> {
    let shown = block_on(ask_epoch(dns(node), &name(group), USER_TIMEOUT))
        .map_err(|error| error.to_string())?;
    Ok((shown.epoch.counter, shown.plane.to_string()))
}

/// Returns the plane whose address a node's DNS server gives for a group's name.
pub(crate) fn resolve_address(node: usize, group: usize) -> Result<usize, String> {
    let server: SocketAddr = dns(node);
    let found = block_on(ask_addresses(server, &name(group), USER_TIMEOUT))
        .map_err(|error| error.to_string())?;
    let is = |plane: &usize| found == [std::net::IpAddr::from(address(*plane))];
    (0..PLANES.len()).find(is).ok_or_else(|| format!("{found:?}"))
}

/// Starts the users' threads. `lives` counts how often each node and the gateway were killed.
pub(crate) fn start(
    began: Instant,
    lives: &KillCounts,
    seen: &SharedObservations,
    stop: &Arc<AtomicBool>,
) -> Vec<JoinHandle<()>> {
    let mut threads = Vec::new();
    for group in 0..GROUPS.len() {
        let (seen, stop) = (Arc::clone(seen), Arc::clone(stop));
        threads.push(std::thread::spawn(move || fetches(group, &seen, &stop)));
    }
    for node in 0..NODES.len() {
        let (seen, stop, lives) = (Arc::clone(seen), Arc::clone(stop), Arc::clone(lives));
        threads.push(std::thread::spawn(move || resolves(node, &lives[node], &seen, &stop)));
    }
    let (seen, stop, lives) = (Arc::clone(seen), Arc::clone(stop), Arc::clone(lives));
    threads.push(std::thread::spawn(move || follows(began, &lives[GATEWAY], &seen, &stop)));
    threads
}

fn fetches(group: usize, seen: &SharedObservations, stop: &AtomicBool) {
    let mut last = Instant::now();
    while !stop.load(Ordering::Relaxed) {
        match User::new(group).fetch() {
            Ok(page) => {
                let gap = u64::try_from(last.elapsed().as_millis()).unwrap_or(u64::MAX);
                note(seen, |seen| {
                    seen.served += 1;
                    seen.served_by_http += u64::from(page.by_http);
                    seen.longest[group] = seen.longest[group].max(gap);
                });
                last = Instant::now();
            }
            Err(_) => note(seen, |seen| seen.failed += 1),
        }
        std::thread::sleep(PAUSE);
    }
}

/// Checks that the epoch that one source reports for a group never decreases while its process
/// lives.
struct NeverOlder<'a> {
    /// The process that reports the epochs: the index of a node for its DNS server, or `GATEWAY`.
    who: usize,
    life: &'a AtomicU64,
    newest: [(u64, u64); 2],
}

impl<'a> NeverOlder<'a> {
    const fn new(who: usize, life: &'a AtomicU64) -> Self {
        Self { who, life, newest: [(0, 0); 2] }
    }

    /// Queries a group's epoch and plane with `ask`, and compares the epoch with the previous one.
    fn look(
        &mut self,
        group: usize,
        seen: &SharedObservations,
        ask: impl FnOnce() -> Result<(u64, String), String>,
    ) {
        let before = self.life.load(Ordering::SeqCst);
        let Ok((epoch, plane)) = ask() else { return };
        if self.life.load(Ordering::SeqCst) != before {
            return;
        }
        let (who, newest) = (self.who, &mut self.newest[group]);
        note(seen, |seen| {
            seen.resolved += 1;
            if newest.0 == before && epoch < newest.1 {
                let (name, newest) = (GROUPS[group].0, newest.1);
                seen.faults.push(format!(
                    "P3: {} showed epoch {epoch} of {name} after {newest}, in one life",
                    source_name(who)
                ));
            }
            if *newest != (before, epoch) {
                seen.shown.push((who, group, epoch, plane));
            }
        });
        *newest = (before, epoch);
    }
}

/// Names the source of an epoch for the report of a violation.
pub(crate) fn source_name(who: usize) -> String {
    if who == GATEWAY { "the gateway".to_owned() } else { format!("DNS of {}", NODES[who]) }
}

fn resolves(node: usize, life: &AtomicU64, seen: &SharedObservations, stop: &AtomicBool) {
    let mut shown = NeverOlder::new(node, life);
    while !stop.load(Ordering::Relaxed) {
        for group in 0..GROUPS.len() {
            shown.look(group, seen, || resolve(node, group));
        }
        std::thread::sleep(PAUSE);
    }
}

/// Polls the routes on the gateway's admin listener, and records which plane serves users under
/// each epoch.
fn follows(began: Instant, life: &AtomicU64, seen: &SharedObservations, stop: &AtomicBool) {
    Network::enter(Host::Gateway).expect("its namespace was made");
    let mut shown = NeverOlder::new(GATEWAY, life);
    let mut users: Vec<User> = (0..GROUPS.len()).map(User::new).collect();
    let now = || u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    while !stop.load(Ordering::Relaxed) {
        for (group, (name, ..)) in GROUPS.iter().enumerate() {
            let (before, sent) = (gateway_route(name), now());
            let (answer, received) = (users[group].fetch().map(|page| page.plane), now());
            let after = gateway_route(name);
            if let (Ok((epoch, _)), Ok(plane), true) = (&after, answer, before == after) {
                note(seen, |seen| {
                    seen.answers.push(GatewayResponse {
                        group,
                        epoch: *epoch,
                        sent,
                        received,
                        plane,
                    })
                });
            }
            shown.look(group, seen, || gateway_route(name));
        }
        std::thread::sleep(PAUSE);
    }
}

fn gateway_route(name: &str) -> Result<(u64, String), String> {
    let ask = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&GATEWAY_ADMIN.into(), USER_TIMEOUT)?;
        stream.set_read_timeout(Some(USER_TIMEOUT))?;
        stream.write_all(b"GET /routes HTTP/1.1\r\nhost: gateway\r\n\r\n")?;
        let mut text = String::new();
        stream.take(64 * 1024).read_to_string(&mut text)?;
        Ok(text)
    };
    let text = ask().map_err(|error| error.to_string())?;
    let (_, body) = text.split_once("\r\n\r\n").ok_or("no body")?;
    let shown: serde_json::Value = serde_json::from_str(body).map_err(|error| error.to_string())?;
    let route = &shown["routes"][name];
    let plane = route["plane"].as_str().ok_or("no plane")?;
    Ok((counter(&route["epoch"]).ok_or("no epoch")?, plane.to_owned()))
}
