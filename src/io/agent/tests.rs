//! Tests of hooks that exit, hang, fork and write, of the file of fenced epochs (at which the agent
//! may not hold a lease again), and of the HTTP endpoint for applications.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use biplane_kernel::lease::{HookKind, Run};
use biplane_model::{Epoch, GroupName, HolderName, PlaneName};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_util::sync::CancellationToken;

use super::*;

mod database;
mod device;
mod left;

fn of(program: &[&str]) -> HookRun {
    let program = program.iter().map(|&word| word.to_owned()).collect();
    let environment = vec![("BIPLANE_GROUP", "shop".to_owned())];
    HookRun { hook: HookKind::Activate, program, environment, cgroup: None }
}

fn shell(script: &str) -> HookRun {
    of(&["/bin/sh", "-c", script])
}

async fn run_hook(run: HookRun, kill: CancellationToken) -> HookEnd {
    match WaitingHook::begin(run) {
        Ok(waiting) => waiting.run(kill).await,
        Err(end) => end,
    }
}

fn group(name: &str) -> GroupName {
    GroupName::new(name).expect("a name")
}

const fn epoch(counter: u64) -> Epoch {
    Epoch { generation: 1, counter }
}

#[tokio::test]
async fn hook_reports_exit_status_and_output_tail() {
    let never = CancellationToken::new;
    let well = run_hook(shell("echo $BIPLANE_GROUP; pwd"), never()).await;
    assert_eq!((well.well, well.said.as_str()), (true, "shop\n/"));
    let badly = run_hook(shell("echo no >&2; exit 3"), never()).await;
    assert_eq!(
        (badly.well, badly.how.as_str(), badly.said.as_str()),
        (false, "exit status 3", "no")
    );
    assert!(!run_hook(of(&[]), never()).await.well);
    let missing = run_hook(of(&["/nowhere/at-all"]), never()).await;
    assert!(missing.how.contains("cannot run /nowhere/at-all: No such"), "{missing:?}");
    let alone = run_hook(of(&["/usr/bin/env"]), never()).await;
    let mut environment: Vec<&str> =
        alone.said.lines().filter(|line| !line.starts_with("_=")).collect();
    environment.sort_unstable();
    assert!(
        matches!(environment[..], ["BIPLANE_GROUP=shop", path] if path.starts_with("PATH=")),
        "{environment:?}"
    );
    let listens = run_hook(shell("cat; echo read"), never()).await;
    assert_eq!(listens.said, "read", "its input is empty");
    let much = run_hook(shell("yes no | head -c 200000; echo the end"), never()).await;
    assert!(much.well && much.said.ends_with("the end"));
    assert_eq!(much.said.len(), limits::HOOK_OUTPUT_BYTES - 1, "but for the end of the line");
}

#[tokio::test]
async fn hanging_hook_is_killed_with_its_children() {
    let dir = tempfile::tempdir().expect("a directory");
    let pids = dir.path().join("pids");
    let script = format!("sleep 600 & echo $! > {0}.new; mv {0}.new {0}; wait", pids.display());
    let kill = CancellationToken::new();
    let running = tokio::spawn(run_hook(shell(&script), kill.clone()));
    let child = loop {
        match std::fs::read_to_string(&pids) {
            Ok(text) => break text.trim().to_owned(),
            Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    };
    let lives = || {
        let stat = std::fs::read_to_string(format!("/proc/{child}/stat")).unwrap_or_default();
        !stat.is_empty() && !stat.contains(") Z ")
    };
    assert!(lives());
    kill.cancel();
    let end = running.await.expect("it ends");
    assert!(!end.well, "{end:?}");
    let until = std::time::Instant::now() + Duration::from_secs(10);
    while lives() {
        assert!(std::time::Instant::now() < until, "process {child} lives on");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn child_of_successful_hook_survives_and_can_write_output() {
    let dir = tempfile::tempdir().expect("a directory");
    let mark = dir.path().join("mark");
    let script = format!("(sleep 0.5; echo still here; echo yes > {}) & exit 0", mark.display());
    let end = run_hook(shell(&script), CancellationToken::new()).await;
    assert!(end.well, "{end:?}");
    let until = std::time::Instant::now() + Duration::from_secs(20);
    while !mark.exists() {
        assert!(std::time::Instant::now() < until, "it was not allowed to write");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[test]
fn fenced_epochs_persist_and_never_decrease() {
    let dir = tempfile::tempdir().expect("a directory");
    let at = dir.path().join("agent");
    let mut kept = FenceStore::open(&at).expect("it is made");
    assert_eq!(kept.fenced(&group("shop")), None);
    kept.keep(&group("shop"), epoch(7)).expect("it is written");
    kept.keep(&group("shop"), epoch(3)).expect("nothing is to be written");
    kept.keep(&group("mail"), epoch(1)).expect("it is written");
    let taken = FenceStore::open(&at).expect_err("one runs here").to_string();
    assert!(taken.contains("another process runs on this directory"), "{taken}");
    drop(kept);
    let mut again = FenceStore::open(&at).expect("it is read");
    assert_eq!(
        (again.fenced(&group("shop")), again.fenced(&group("mail"))),
        (Some(epoch(7)), Some(epoch(1)))
    );
    let mode = std::fs::metadata(at.join("fenced.json")).expect("it is there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    // A failed write must not be treated as stored.
    std::fs::remove_dir_all(&at).expect("it is mine");
    again.keep(&group("shop"), epoch(9)).expect_err("there is no directory");
    assert_eq!(again.fenced(&group("shop")), Some(epoch(7)));
    drop(again);
    std::fs::create_dir(&at).expect("it is free");
    std::fs::write(at.join("fenced.json"), "{\"shop\":").expect("it is mine");
    let error = FenceStore::open(&at).expect_err("half of a file").to_string();
    assert!(error.contains("make sure that no service of its groups runs here"), "{error}");
}

#[test]
fn earlier_runs_are_recorded_until_acknowledged() {
    let dir = tempfile::tempdir().expect("a directory");
    let begin =
        |run| FenceStore::open(dir.path()).expect("it is free").begin(Run(run)).expect("written");
    assert_eq!(begin(1), [].into());
    assert_eq!(begin(2), [Run(1)].into());
    let mut third = FenceStore::open(dir.path()).expect("it is free");
    assert_eq!(third.begin(Run(3)).expect("written"), [Run(1), Run(2)].into());
    third.answered(&[Run(1), Run(2)].into()).expect("written");
    drop(third);
    assert_eq!(begin(4), [Run(3)].into());
    for run in 5..200 {
        let before = begin(run);
        assert!(before.len() <= limits::RUNS_KEPT && before.contains(&Run(3)));
    }
    assert_eq!(begin(200).len(), limits::RUNS_KEPT);
}

#[test]
fn oversized_fence_file_is_rejected() {
    let dir = tempfile::tempdir().expect("a directory");
    let spaces = |count: usize| format!("{}{{}}", " ".repeat(count));
    let most = usize::try_from(limits::STATE_FILE_BYTES).expect("it is small");
    for (bytes, good) in [(most - 2, true), (most - 1, false)] {
        std::fs::write(dir.path().join("fenced.json"), spaces(bytes)).expect("it is mine");
        assert_eq!(FenceStore::open(dir.path()).is_ok(), good, "{bytes}");
    }
}

struct FixedStatus;

impl AgentStatusSource for FixedStatus {
    fn may_act(&self, name: &GroupName) -> Option<MayAct> {
        (*name != group("none")).then(|| MayAct {
            group: name.clone(),
            plane: PlaneName::new("east").expect("a name"),
            may_act: *name == group("shop"),
            epoch: Some(epoch(7)),
            for_ms: Some(3_000),
            phase: "acting".to_owned(),
        })
    }

    fn ready(&self, name: &GroupName) -> Option<Ready> {
        let ready = *name == group("shop");
        (*name != group("none")).then(|| Ready {
            group: name.clone(),
            plane: PlaneName::new("east").expect("a name"),
            ready,
            why: (!ready).then(|| "its check fails".to_owned()),
            is_verdict: false,
        })
    }

    fn all(&self) -> Vec<MayAct> {
        self.may_act(&group("shop")).into_iter().collect()
    }

    fn status(&self) -> AgentStatus {
        AgentStatus {
            name: HolderName::new("db-1").expect("a name"),
            plane: PlaneName::new("east").expect("a name"),
            problem: None,
            kill_hooks_by: "cgroup",
            watchdog: None,
            guard: None,
            groups: self
                .all()
                .into_iter()
                .map(|may| GroupStatus {
                    may,
                    problem: None,
                    check: Some("well"),
                    watched: None,
                    kernel_gate: None,
                    database: None,
                })
                .collect(),
        }
    }

    fn metrics(&self) -> String {
        "biplane_test 1\n".to_owned()
    }

    fn peer(&self, request: &Signed) -> Option<Signed> {
        (request.body != "other").then(|| request.clone())
    }
}

async fn ask(address: std::net::SocketAddr, head: &str) -> String {
    let mut stream = tokio::net::TcpStream::connect(address).await.expect("it listens");
    stream.write_all(head.as_bytes()).await.expect("it reads");
    let mut answer = String::new();
    let _ = stream.read_to_string(&mut answer).await;
    answer
}

#[tokio::test]
async fn endpoint_serves_applications_over_tcp_and_unix_socket() {
    let stop = CancellationToken::new();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("it listens");
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("agent.sock");
    let unix = tokio::net::UnixListener::bind(&path).expect("a path");
    let served = tokio::spawn(serve_tcp(std::sync::Arc::new(FixedStatus), listener, stop.clone()));
    tokio::spawn(serve_unix(std::sync::Arc::new(FixedStatus), unix, stop.clone()));
    let get = |path: &str| format!("GET {path} HTTP/1.1\r\nHost: a\r\n\r\n");
    for (path, status, words) in [
        ("/may-act/shop", "200", "\"may_act\":true,\"epoch\":\"1.7\",\"for_ms\":3000"),
        ("/may-act/mail", "503", "\"may_act\":false"),
        ("/may-act/none", "404", "has no group of that name"),
        ("/may-act/NO NAME", "400", ""),
        ("/ready/shop", "200", "\"plane\":\"east\",\"ready\":true}"),
        ("/ready/mail", "503", "\"ready\":false,\"why\":\"its check fails\"}"),
        ("/ready/none", "404", "has no group of that name"),
        ("/may-act", "200", "[{\"group\":\"shop\""),
        (
            "/status",
            "200",
            "{\"name\":\"db-1\",\"plane\":\"east\",\"kill_hooks_by\":\"cgroup\",\"groups\":[{",
        ),
        ("/status", "200", "\"phase\":\"acting\",\"check\":\"well\"}]}"),
        ("/metrics", "200", "biplane_test 1"),
        ("/healthz", "200", "ok"),
        ("/other", "404", "there are /may-act"),
    ] {
        let answer = ask(address, &get(path)).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{path}: {answer}");
        assert!(answer.contains(words), "{path}: {answer}");
    }
    assert!(ask(address, "POST /may-act HTTP/1.1\r\nHost: a\r\n\r\n").await.contains("405"));
    let long =
        format!("GET /healthz HTTP/1.1\r\nX: {}\r\n\r\n", "a".repeat(limits::APP_REQUEST_BYTES));
    assert!(!ask(address, &long).await.contains(" 200 "));
    let mut stream = tokio::net::UnixStream::connect(&path).await.expect("it listens");
    stream.write_all(get("/healthz").as_bytes()).await.expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("it answers");
    assert!(answer.contains("ok"), "{answer}");
    stop.cancel();
    served.await.expect("it ends");
}

#[tokio::test]
async fn application_connection_over_limit_is_closed() {
    let stop = CancellationToken::new();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("it listens");
    tokio::spawn(serve_tcp(std::sync::Arc::new(FixedStatus), listener, stop.clone()));
    let mut held = Vec::new();
    for _ in 0..limits::APP_CONNECTIONS {
        held.push(tokio::net::TcpStream::connect(address).await.expect("there is room"));
    }
    let get = "GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n";
    // The server accepts the earlier connections first, so it closes this one without a response.
    assert_eq!(ask(address, get).await, "");
    held.clear();
    let until = std::time::Instant::now() + Duration::from_secs(20);
    while !ask(address, get).await.contains("ok") {
        assert!(std::time::Instant::now() < until, "the places are not free again");
    }
    stop.cancel();
}
