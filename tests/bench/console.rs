//! Measures the web console: how soon it shows a failover, how fast it opens with many groups, and
//! what open consoles cost a controller.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use biplane_harness::chromium::{self, Tab};
use biplane_harness::cluster::PLANES;
use biplane_harness::wait::until;
use biplane_net::identity::api_client_tls;
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use serde_json::{Value, json};

use super::cluster::{ALWAYS_MOVES, Cluster, Size, WAIT_LIMIT};
use super::{BIPLANE, decision, figure};

const CONSOLES: usize = 200;
const SMALL: Size = Size {
    groups: 20,
    endpoints: 20,
    check: "interval = \"1s\"\nfast_interval = \"100ms\"\ntimeout = \"1s\"\nfall = 2\nrise = 2",
    policies: &[ALWAYS_MOVES],
};

/// A script that records when the page first shows its groups, and each time all of them are drawn
/// on another plane, in the table and in the picture. A frame counts as drawn when the next one
/// begins.
const OBSERVER: &str = "window.seen = {};
    new MutationObserver(() => {
        const tags = [...document.querySelectorAll('.groups .tag')].map(tag => tag.parentNode.dataset.label);
        if (tags.length === 0 || tags.some(plane => plane !== tags[0]) || tags[0] === window.plane) return;
        if (document.querySelector('.picture .route.used')?.dataset.plane !== tags[0]) return;
        const plane = (window.plane = tags[0]);
        requestAnimationFrame(() => setTimeout(() => (seen = { plane, wall: Date.now(), ms: Math.ceil(performance.now()) })));
    }).observe(document, { childList: true, subtree: true });";

/// Runs the benchmark. The large cluster has 1,000 groups for each requested round, up to 10,000.
pub(crate) fn run(rounds: usize) {
    decisions(rounds);
    let program = chromium::installed().expect("chromium is needed");
    let mut tab = Tab::open(program, 1280, 860);
    tab.call("Security.setIgnoreCertificateErrors", json!({ "ignore": true }));
    tab.call("Network.enable", json!({}));
    tab.call("Network.setCacheDisabled", json!({ "cacheDisabled": true }));
    tab.call("Page.addScriptToEvaluateOnNewDocument", json!({ "source": OBSERVER }));
    failovers(&mut tab, rounds);
    let groups = 1_000 * rounds.min(10);
    let cluster = Cluster::steady(Size { groups, endpoints: 50, ..SMALL });
    log_in(&mut tab, &cluster);
    let opened: Vec<Duration> = (0..rounds).map(|_| open(&mut tab, &cluster, "")).collect();
    let what = format!("first view of {groups} groups, without a cache");
    figure::spans(&what, &opened, Some(Duration::from_secs(1)));
    tab.call("Page.navigate", json!({ "url": "about:blank" }));
    cost(&cluster, groups, rounds);
}

fn token(cluster: &Cluster) -> String {
    std::fs::read_to_string(cluster.credentials().1).unwrap().trim().to_owned()
}

fn log_in(tab: &mut Tab, cluster: &Cluster) {
    let mut command = std::process::Command::new(BIPLANE);
    let link = command.arg("console").arg("--dir").arg(cluster.path()).output().unwrap().stdout;
    let link = String::from_utf8(link).unwrap();
    open(tab, cluster, &link[link.find('#').expect("a link")..]);
}

/// Opens the console, and returns the time from the start of the navigation until the groups are
/// drawn.
fn open(tab: &mut Tab, cluster: &Cluster, fragment: &str) -> Duration {
    tab.call("Page.navigate", json!({ "url": "about:blank" }));
    let url = format!("https://{}/{}", cluster.api(0), fragment.trim());
    tab.call("Page.navigate", json!({ "url": url }));
    Duration::from_millis(drawn(tab, None)["ms"].as_u64().expect("a time"))
}

fn drawn(tab: &mut Tab, plane: Option<&str>) -> Value {
    until(WAIT_LIMIT, || {
        std::thread::sleep(Duration::from_millis(200));
        let asked = json!({ "expression": "window.seen", "returnByValue": true });
        let seen = tab.try_call("Runtime.evaluate", asked)?["result"]["value"].clone();
        let there = seen["plane"].as_str().is_some_and(|is| plane.is_none_or(|plane| plane == is));
        if there { Ok(seen) } else { Err(format!("the page shows {seen}")) }
    })
}

fn leader(cluster: &Cluster) -> usize {
    until(WAIT_LIMIT, || {
        let overview = cluster.get(0, "/v1/overview")?;
        let members = overview["members"].as_array().ok_or("no members")?;
        members.iter().position(|it| it["role"] == "leader").ok_or_else(|| "no leader".into())
    })
}

/// Measures decisions as the `decision` benchmark does, alternating between no open consoles and
/// many. No browser runs yet.
fn decisions(rounds: usize) {
    let check =
        "interval = \"500ms\"\nfast_interval = \"100ms\"\ntimeout = \"500ms\"\nfall = 2\nrise = 2";
    let mut cluster = Cluster::steady(Size { groups: 1, endpoints: 1, check, ..SMALL });
    let mut spans = [Vec::new(), Vec::new()];
    for round in 0..4 * rounds {
        let (from, crowded) = (round % 2, (round + round / 2) % 2);
        let consoles = Consoles::open(&cluster, leader(&cluster), crowded * CONSOLES);
        cluster.wait_until_up();
        spans[crowded].push(decision::one(&mut cluster, from, 0));
        consoles.close();
        cluster.start_plane(from);
    }
    figure::spans("deciding ballot until all DNS servers, alone", &spans[0], None);
    figure::spans("the same beside 200 consoles at the leader", &spans[1], None);
}

/// Measures failovers after the active plane is killed, alternating between no open consoles and
/// many.
fn failovers(tab: &mut Tab, rounds: usize) {
    let mut cluster = Cluster::steady(SMALL);
    log_in(tab, &cluster);
    let (mut shown, mut decided) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
    for round in 0..2 * rounds {
        // Vary the two independently, so that failovers in both directions are measured with and
        // without open consoles.
        let (from, crowded) = (round % 2, (round + round / 2) % 2);
        // Opening the consoles takes time. Wait for a fixed deadline, so that rounds with and
        // without them begin equally long after the last recovery.
        let begins = Instant::now() + Duration::from_millis(1_500);
        let consoles = Consoles::open(&cluster, leader(&cluster), crowded * CONSOLES);
        std::thread::sleep(begins.saturating_duration_since(Instant::now()));
        cluster.kill_plane(from);
        let wall = drawn(tab, Some(PLANES[1 - from]))["wall"].as_u64().expect("a time");
        let path = format!("/v1/switchovers?limit={}", SMALL.groups);
        let records = until(WAIT_LIMIT, || cluster.get(0, &path));
        let records = records.as_array().expect("a list");
        let routed = records.iter().map(|record| step(record, "routed")).max().expect("a failover");
        shown[crowded].push(Duration::from_millis(wall.saturating_sub(routed)));
        let took = |record| step(record, "routed").saturating_sub(step(record, "located"));
        decided[crowded].extend(records.iter().map(took).map(Duration::from_millis));
        consoles.close();
        cluster.start_plane(from);
        cluster.wait_until_up();
    }
    let goal = Some(Duration::from_millis(300));
    for (crowded, beside) in ["alone", "beside 200 consoles at the leader"].iter().enumerate() {
        figure::spans(&format!("route changed until drawn, {beside}"), &shown[crowded], goal);
        figure::spans(
            &format!("quorum until route changed, each group, {beside}"),
            &decided[crowded],
            None,
        );
    }
    cost(&cluster, SMALL.groups, rounds);
}

/// Returns the wall clock time of a switchover's step.
fn step(record: &Value, name: &str) -> u64 {
    let mut steps = record["steps"].as_array().into_iter().flatten();
    // The step `located` is when the quorum knew what had failed. If the health votes arrived
    // before the observers' reports, the record lacks that step, and `decided` takes its place.
    let found =
        steps.find(|it| it["step"] == name || (name == "located" && it["step"] == "decided"));
    found.and_then(|step| step["wall"].as_u64()).expect("a step")
}

/// Measures a controller's CPU time with and without consoles.
fn cost(cluster: &Cluster, groups: usize, rounds: usize) {
    let span = Duration::from_secs(rounds.clamp(2, 10) as u64);
    let [without, with] = [0, CONSOLES].map(|count| {
        let consoles = Consoles::open(cluster, 0, count);
        let (began, before) = (Instant::now(), ticks(cluster.pid(0)));
        std::thread::sleep(span);
        // A tick is 10 ms, so ticks per second equal percent of a core.
        let percent = (ticks(cluster.pid(0)) - before) as f64 / began.elapsed().as_secs_f64();
        consoles.close();
        percent
    });
    let word = if with - without < 10.0 { "met" } else { "MISSED" };
    println!(
        "    a controller with {groups} groups: {without:.1} % of a core, and {with:.1} % with {CONSOLES} consoles, goal 10 more {word}"
    );
}

/// Returns the user and system time of a process in ticks: fields 14 and 15 of proc_pid_stat(5).
fn ticks(pid: u32) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let fields = stat.rsplit_once(") ").expect("a name").1.split(' ');
    fields.skip(11).take(2).map(|field| field.parse::<u64>().unwrap()).sum()
}

/// The streams of open consoles, each read by a thread.
struct Consoles(Vec<(TcpStream, std::thread::JoinHandle<()>)>);

impl Consoles {
    fn open(cluster: &Cluster, node: usize, count: usize) -> Self {
        let tls = api_client_tls(&cluster.credentials().0).unwrap();
        let request = format!(
            "GET /v1/overview/watch HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {}\r\n\r\n",
            token(cluster)
        );
        let one = |_| {
            let socket = TcpStream::connect(cluster.api(node)).unwrap();
            let name = ServerName::from(cluster.api(node).ip());
            let session = ClientConnection::new(tls.clone(), name).unwrap();
            let mut stream = StreamOwned::new(session, socket.try_clone().unwrap());
            stream.write_all(request.as_bytes()).unwrap();
            let mut status = [0; 12];
            stream.read_exact(&mut status).unwrap();
            assert_eq!(&status, b"HTTP/1.1 200");
            let read = move || {
                // Real browsers run on other machines, and take no CPU time from the controllers.
                rustix::process::nice(19).unwrap();
                // The copy ends with an error when the socket is shut down.
                drop(std::io::copy(&mut stream, &mut std::io::sink()));
            };
            (socket, std::thread::spawn(read))
        };
        Self((0..count).map(one).collect())
    }

    fn close(self) {
        for (socket, reader) in self.0 {
            assert!(!reader.is_finished(), "the controller has closed a console");
            socket.shutdown(std::net::Shutdown::Both).unwrap();
            reader.join().unwrap();
        }
    }
}
