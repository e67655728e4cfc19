//! Tests health checks against real servers: the nodes' own TLS and DNS, a gRPC health server,
//! Prometheus and a program.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use tonic::transport::server::TcpIncoming;
use tonic_health::ServingStatus;
use tonic_health::server::{HealthReporter, health_reporter};

use super::super::process::{Running, until};
use super::super::world::{EAST, LIMIT, NAME, World};

/// The service that has all these checks. It is not critical, so its checks never cause a failover.
const SERVICE: &str = "senses";
/// The node that does not allow `exec` checks.
const STRICT: usize = 2;

/// A gRPC health server on its own thread.
struct Health {
    runtime: tokio::runtime::Runtime,
    reporter: HealthReporter,
    address: SocketAddr,
}

impl Health {
    fn start() -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = { runtime }.worker_threads(1).enable_all().build().unwrap();
        let (reporter, service) = health_reporter();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let server = tonic::transport::Server::builder();
        runtime.spawn({ server }.serve_with_incoming(service, TcpIncoming::from(listener)));
        Self { runtime, reporter, address }
    }

    fn set(&self, status: ServingStatus) {
        self.runtime.block_on(self.reporter.set_service_status("shop.v1.Shop", status));
    }
}

/// A Prometheus from Debian's package, which scrapes itself or another target. `start` fails the
/// test if it is not installed.
pub(crate) struct Prometheus {
    _process: Running,
    pub(crate) address: SocketAddr,
}

impl Prometheus {
    pub(crate) fn start(dir: &Path, target: Option<SocketAddr>) -> Self {
        crate::process::require_programs(&["prometheus"]);
        let free = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = free.local_addr().unwrap();
        drop(free);
        let (file, target) = (dir.join("prometheus.yml"), target.unwrap_or(address));
        let text = format!(
            "global: {{ scrape_interval: 200ms, scrape_timeout: 200ms }}\n\
             scrape_configs:\n- job_name: itself\n  static_configs: [{{ targets: ['{target}'] }}]\n"
        );
        fs::write(&file, text).unwrap();
        // `--pdeathsig` kills Prometheus with the thread that started it, even if the tests are
        // killed.
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL", "prometheus", "--config.file"])
            .arg(&file)
            .arg(format!("--web.listen-address={address}"))
            .arg(format!("--storage.tsdb.path={}", dir.join("tsdb").display()));
        let mut process = Running::start(&mut command);
        process.wait_for_line("Server is ready to receive web requests", LIMIT);
        Self { _process: process, address }
    }
}

/// Writes the program for `exec` checks into its own directory. It fails while a file `fail` exists
/// there. With `--hang`, it records its own pid and its child's, and hangs.
fn write_program(world: &World) {
    let dir = world.file("checks");
    fs::create_dir(&dir).unwrap();
    let program = dir.join("lag");
    let text = format!(
        "#!/bin/sh\ncd {}\n\
         if test \"$1\" = --hang; then sleep 600 & echo $$ $! >> hanging; wait; fi\n\
         test \"$1\" = --max && test \"$BIPLANE_PORT\" = 7 || exit 9\n\
         test ! -e fail || {{ echo lag of $BIPLANE_HOST is 70 s >&2; exit 3; }}\n",
        dir.display()
    );
    fs::write(&program, text).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Allows all nodes except `STRICT` to run programs from that directory.
fn allow(world: &World) {
    for node in ["a", "b"] {
        let file = world.file(node).join("controller.toml");
        let text = fs::read_to_string(&file).unwrap();
        let dirs = world.file("checks");
        fs::write(&file, format!("exec = [\"{}\"]\n{text}", dirs.display())).unwrap();
    }
}

/// Writes a cluster file with an additional service that has all these checks, and returns its
/// path.
fn with_senses(world: &World, health: &Health, prometheus: Option<&Prometheus>) -> String {
    let mut text = fs::read_to_string(world.file("cluster.toml")).unwrap();
    let services = "services = [\"web\", \"cart\", \"pay\"";
    text = text.replacen(services, &format!("{services}, \"{SERVICE}\""), 1);
    let both = |address: &dyn std::fmt::Display| {
        format!("{{ east = \"{address}\", west = \"{address}\" }}")
    };
    let head = format!("\n[services.{SERVICE}]\ncritical = false\nrequire = \"any\"\n");
    text.push_str(&format!("{head}endpoints = {}\n", both(&"127.0.0.1:7")));
    let mut add = |name: &str, kind: &str, endpoints: &str, lines: &str| {
        let eager =
            "interval = \"200ms\"\nfast_interval = \"100ms\"\ntimeout = \"2s\"\nfall = 2\nrise = 2";
        text.push_str(&format!(
            "[services.{SERVICE}.checks.{name}]\nkind = \"{kind}\"\n{endpoints}\n{lines}\n{eager}\n"
        ));
    };
    let at = |address: SocketAddr| format!("endpoints = {}", both(&address));
    let api = at(world.api_address(0));
    add("certificate", "tls", &api, "host = \"a\"\ntls_verify = false\ndays = 1");
    add("expiry", "tls", &api, "tls_verify = false\ndays = 3650");
    let dns = at(world.dns(0));
    add("name", "dns", &dns, &format!("name = \"{NAME}\"\ncontains = \"127.0.0.11\""));
    add("missing", "dns", &dns, "name = \"none.world.test\"");
    add("call", "grpc", &at(health.address), "service = \"shop.v1.Shop\"");
    if let Some(Prometheus { address, .. }) = prometheus {
        let up = "query = 'up{job=\"itself\"}'\nabove = 0.5\nbelow = 1.5";
        add("up", "prometheus", &at(*address), up);
        add("more", "prometheus", &at(*address), "query = 'up'\nabove = 1");
        add("nothing", "prometheus", &at(*address), "query = 'no_such_series'\nabove = 0");
        add("unreadable", "prometheus", &at(*address), "query = 'sum('\nabove = 0");
    }
    let program = world.file("checks/lag").display().to_string();
    let run = |args: &str| format!("program = \"{program}\"\nargs = [\"{args}\"]");
    add("lag", "exec", "", &run("--max"));
    let later = "kind = \"exec\"\ninterval = \"1m\"\ntimeout = \"1m\"";
    text.push_str(&format!("[services.{SERVICE}.checks.hang]\n{later}\n{}\n", run("--hang")));
    let file = world.file("senses.toml");
    fs::write(&file, text).unwrap();
    file.to_str().expect("ASCII").to_owned()
}

/// Returns a node's description of a check's result on the first plane.
fn words(world: &World, node: usize, check: &str) -> Result<String, String> {
    let seen = world.api_of(node).get("/v1/explain/shop?stale=true")?;
    let words = &seen["probes"][SERVICE]["east"][check];
    words.as_str().map(str::to_owned).ok_or_else(|| format!("nothing of {check}: {seen}"))
}

/// Waits until a node's description of a check starts with `beginning` and contains `part`.
fn says(world: &World, node: usize, check: &str, beginning: &str, part: &str) {
    until(LIMIT, || {
        let words = words(world, node, check)?;
        let so = words.starts_with(beginning) && words.contains(part);
        if so { Ok(()) } else { Err(format!("{check}: {words}")) }
    });
}

#[test]
fn tls_dns_grpc_and_exec_checks_work_against_real_targets() {
    exercise_checks(false);
}

#[test]
#[ignore = "needs prometheus"]
fn prometheus_check_follows_a_real_server() {
    exercise_checks(true);
}

fn exercise_checks(with_prometheus: bool) {
    let mut world = World::steady_prepared(&[], |world| {
        write_program(world);
        allow(world);
    });
    let health = Health::start();
    health.set(ServingStatus::Serving);
    let prometheus = with_prometheus.then(|| Prometheus::start(&world.file("."), None));
    let file = with_senses(&world, &health, prometheus.as_ref());
    until(LIMIT, || match world.biplane(&["config", "apply", &file]) {
        (Some(0), _) => Ok(()),
        (_, output) => Err(output),
    });

    says(&world, 0, "certificate", "up, ", "TLS ");
    // A certificate that ends soon is an alarm, and no failure.
    says(&world, 0, "expiry", "up, ", "TLS ");
    until(LIMIT, || match world.api().get("/v1/alarms")?.to_string() {
        alarms if alarms.contains("\"certificate\"") => Ok(()),
        alarms => Err(alarms),
    });
    says(&world, 0, "name", "up, ", "first byte");
    says(&world, 0, "missing", "down: wrong answer: NXDOMAIN for none.world.test A", "");
    says(&world, 0, "call", "up, ", "");
    says(&world, 0, "lag", "up, ", "");
    let forbidden = "unknown: not probed: exec checks are not allowed on this host";
    says(&world, STRICT, "lag", forbidden, "");
    says(&world, STRICT, "call", "up, ", "");
    if prometheus.is_some() {
        says(&world, 0, "up", "up, ", "");
        says(&world, 0, "more", "down: wrong answer: up{instance=", " is 1, not above 1");
        says(&world, 0, "nothing", "down: wrong answer: the query has no result", "");
        says(&world, 0, "unreadable", "unknown: not probed: Prometheus cannot read the query", "");
    }

    health.set(ServingStatus::NotServing);
    fs::write(world.file("checks/fail"), "").unwrap();
    says(&world, 0, "call", "down: wrong answer: shop.v1.Shop is NOT_SERVING, not SERVING", "");
    says(&world, 1, "lag", "down: wrong answer: exit status 3: lag of 127.0.0.1 is 70 s", "");
    if let Some(Prometheus { _process: process, .. }) = prometheus {
        drop(process);
        says(&world, 0, "up", "down: connection refused", "");
    }
    // Some checks pass and others fail, so the service is degraded. It is not critical, so nothing
    // fails over.
    until(LIMIT, || {
        let status = world.api().get("/v1/status")?;
        let services = status["groups"][0]["services"].as_array().expect("a list");
        let senses =
            services.iter().find(|service| service["name"] == SERVICE).expect("it is shown");
        let verdict = &senses["planes"]["east"]["verdict"];
        if *verdict == "degraded" { Ok(()) } else { Err(senses.to_string()) }
    });
    world.wait_for_users_on(EAST);
    assert!(world.switchovers().is_empty());

    // Checks that are still running when their node stops are killed with it.
    let file = world.file("checks/hanging");
    let hanging = || fs::read_to_string(&file).unwrap_or_default();
    until(LIMIT, || match hanging() {
        noted if noted.split_whitespace().count() >= 4 => Ok(()),
        noted => Err(format!("a program and its child on each of two controllers: {noted}")),
    });
    for node in [0, 1] {
        world.signal_node(node, Signal::TERM);
        world.node_ended(node);
    }
    let noted = hanging();
    let pids: Vec<&str> = noted.split_whitespace().collect();
    until(LIMIT, || match pids.iter().find(|pid| lives(pid)) {
        None => Ok(()),
        Some(pid) => Err(format!("{pid} lives on")),
    });
}

/// Returns whether a process exists and is not a zombie.
fn lives(pid: &str) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let state = stat.rsplit(')').next().unwrap_or_default().trim();
    !state.is_empty() && !state.starts_with('Z')
}
