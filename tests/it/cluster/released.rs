//! Checks that the data directories of every release open with all their contents.
//! `tests/campaigns/upgrade/record.py` recorded them, and describes their stages.
//!
//! The members' addresses are part of the replicated state, so each test runs in its own network
//! namespace. Certificates are generated for each run.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Output};
use std::time::Duration;

use biplane_kernel::ledger::{Backup, PREVIOUS_RULESET, replay_store};
use biplane_storage::{Survivor, read_backup};
use serde_json::Value;

use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::room::in_own_namespaces;

/// The members' names and API ports.
const MEMBERS: [(&str, u16); 3] = [("a", 7401), ("b", 7402), ("c", 7403)];
const AGENTS: [&str; 2] = ["db-east", "db-west"];
const GATEWAY: &str = "127.0.0.1:7481";
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Response fields that are not stored. They depend on the running processes or the clock, or are
/// rendered when they are read.
const NOT_STORED: &[(&str, &[&str])] = &[
    ("/v1/status", &["node", "leader", "members", "gateways", "warnings", "alarms"]),
    ("/v1/status", &["ledger_time", "open_questions", "round_trips"]),
    ("/v1/status/groups", &["decision", "because", "services", "drill_overdue"]),
    ("/v1/status/groups", &["readiness", "reasons"]),
    // An agent that stops cleanly signs off after the last responses.
    ("/v1/status/groups/lease", &["holders"]),
    ("/v1/switchovers/advice", &["text"]),
    ("/v1/switchovers", &["seen_within_ms"]),
    ("/v1/switchovers/guards", &["value"]),
    ("/v1/asks", &["left_ms", "advice"]),
];
/// The endings of numeric fields that may have grown since the recording.
const GROWING: &[&str] = &["/term", "/applied", "/ruleset", "/revision"];

/// An unpacked archive of recorded data directories.
struct Released {
    dir: TestDir,
    /// The last responses of the released binary, by API path.
    answers: Value,
}

impl Released {
    fn unpack(commit: &str, stage: &str) -> Self {
        let root = env!("CARGO_MANIFEST_DIR");
        let archive = format!("{root}/tests/data/released/{commit}/{stage}.tar.xz");
        let dir = TestDir::new();
        succeed(Command::new("tar").args(["-xJf", &archive]).current_dir(&dir));
        let answers = fs::read(dir.path().join("answers.json")).unwrap();
        let released = Self { dir, answers: serde_json::from_slice(&answers).unwrap() };
        succeed(&mut released.biplane(&["init", "new", "--cluster-file", "cluster.toml"]));
        for name in AGENTS.into_iter().chain(["edge-1"]) {
            fs::rename(
                released.path(&format!("{name}.toml")),
                released.path(&format!("new/{name}.toml")),
            )
            .unwrap();
        }
        // A controller that never started has no store.
        for (member, _) in MEMBERS
            .iter()
            .filter(|(it, _)| released.dir.path().join(it).join("data/biplane.redb").exists())
        {
            let data = released.path(&format!("new/{member}/data"));
            fs::remove_dir_all(&data).unwrap();
            fs::rename(released.path(&format!("{member}/data")), data).unwrap();
        }
        released
    }

    fn path(&self, file: &str) -> String {
        self.dir.path().join(file).display().to_string()
    }

    fn biplane(&self, args: &[&str]) -> Command {
        let mut command = Command::new(BIPLANE);
        command.args(args).current_dir(&self.dir).env("BIPLANE_DIR", self.path("new"));
        command
    }

    fn get_as(&self, token: &str, port: u16, path: &str) -> Result<Value, String> {
        let mut curl = Command::new("curl");
        curl.args(["-q", "-fsS", "--noproxy", "*", "--max-time", "20"]);
        curl.args(["--cacert", &self.path("new/ca.crt"), "--oauth2-bearer", token]);
        let body = run(curl.arg(format!("https://127.0.0.1:{port}{path}")))?;
        Ok(serde_json::from_str(&body).unwrap())
    }

    fn try_get(&self, port: u16, path: &str) -> Result<Value, String> {
        self.get_as(fs::read_to_string(self.path("new/token")).unwrap().trim(), port, path)
    }

    fn get(&self, port: u16, path: &str) -> Value {
        until(STEP_TIMEOUT, || self.try_get(port, path))
    }

    fn read_json(&self, file: &str) -> Option<Value> {
        Some(serde_json::from_slice(&fs::read(self.path(file)).ok()?).unwrap())
    }

    fn group(&self, name: &str) -> Value {
        let status = self.get(7401, "/v1/status");
        let mut groups = status["groups"].as_array().unwrap().iter();
        groups.find(|group| group["name"] == name).cloned().unwrap_or_default()
    }

    /// Starts the services that were up during the recording. Each answers with its address.
    fn start_services(&self) {
        for address in fs::read_to_string(self.path("services.txt")).unwrap().lines() {
            let (listener, answer) = (TcpListener::bind(address).unwrap(), address.to_owned());
            std::thread::spawn(move || {
                for mut client in listener.incoming().flatten() {
                    // A health check closes without reading.
                    let _ = client.write_all(answer.as_bytes());
                }
            });
        }
    }

    /// Checks that the store of `a` gives, byte for byte, the state that a released program has rebuilt from it.
    fn check_state(&self, stage: &str) {
        let store = Survivor::open(self.path("new/a/data").as_ref()).unwrap().recovered;
        assert!(stage != "compacted" || store.snapshot.is_some());
        let (ledger, _) = replay_store(&store).unwrap();
        let file = fs::read(self.path("state.backup")).unwrap();
        let recorded = Backup::from_bytes(&file).unwrap();
        let [new, old] =
            [&ledger, &recorded.ledger].map(|it| String::from_utf8(it.to_bytes()).unwrap());
        assert_eq!(new, old);
        assert!(
            unpacked(&recorded.to_bytes()) == unpacked(&file),
            "reading the backup has lost a field"
        );
    }

    /// Checks that the gateway serves its stored route while no controller runs.
    fn check_stored_routes(&self) {
        // The first release stored no routes.
        if self.read_json("edge-1/routes.json").is_none() {
            return;
        }
        // They are valid only with the authority of the recording.
        let file = self.path("new/edge-1-recorded.toml");
        let settings = fs::read_to_string(self.path("new/edge-1.toml")).unwrap();
        fs::write(&file, settings.replace("ca.crt", "../ca.crt")).unwrap();
        let _gateway = Running::biplane(&["gateway", &file]);
        self.check_gateway(&self.answers["/v1/routes"]["routes"]["web"]);
    }

    fn check_gateway(&self, route: &Value) {
        let expected = &route["upstream"][route["plane"].as_str().unwrap()];
        until(STEP_TIMEOUT, || {
            let mut answer = String::new();
            let read =
                TcpStream::connect(GATEWAY).and_then(|mut it| it.read_to_string(&mut answer));
            if answer == *expected {
                Ok(())
            } else {
                Err(format!("{read:?}: {answer}, not {expected}"))
            }
        });
    }

    /// Starts the agents, and checks that `db` runs where it was, or where it was moving to. No agent may forget a fence.
    fn start_agents(&self) -> [Running; 2] {
        let fenced = || {
            AGENTS.map(|name| {
                let epoch = self.read_json(&format!("{name}/fenced.json"))?["fenced"]["db"]
                    .as_str()?
                    .to_owned();
                Some(epoch.parse::<biplane_model::Epoch>().unwrap())
            })
        };
        let before = fenced();
        let agents = AGENTS
            .map(|name| Running::biplane(&["agent", &self.path(&format!("new/{name}.toml"))]));
        let mut moves = self.answers["/v1/switchovers"].as_array().unwrap().iter();
        let last = moves.find(|it| it["group"] == "db");
        let plane = last.map_or("east", |it| it["to"].as_str().unwrap());
        until(STEP_TIMEOUT, || {
            let db = self.group("db");
            let runs = db["plane"] == plane
                && db["switchover"].is_null()
                && db["lease"]["holders"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .all(|it| it["acts"] == (it["plane"] == plane));
            if runs { Ok(()) } else { Err(format!("{db:#}")) }
        });
        assert!(before.iter().zip(fenced()).all(|(before, now)| *before <= now), "{before:?}");
        agents
    }

    /// Checks that an old ruleset was raised at once, and that its state is kept for a way back.
    fn check_raised(&self) {
        let was = self.answers["/v1/status"]["ruleset"].as_u64().unwrap();
        assert_eq!(self.get(7401, "/v1/status")["ruleset"], PREVIOUS_RULESET);
        if was < PREVIOUS_RULESET.into() {
            let file = self.path(&format!("new/a/data/before-ruleset-{PREVIOUS_RULESET}.backup"));
            let backup =
                until(STEP_TIMEOUT, || read_backup(file.as_ref()).map_err(|why| why.to_string()));
            assert_eq!(u64::from(backup.header.ruleset), was);
        }
    }

    fn start(&self) -> [Running; 3] {
        let mut nodes = MEMBERS.map(|(member, _)| {
            Running::biplane(&["controller", &self.path(&format!("new/{member}/controller.toml"))])
        });
        for (node, (_, port)) in nodes.iter_mut().zip(MEMBERS) {
            until(STEP_TIMEOUT, || {
                std::thread::sleep(Duration::from_millis(100));
                self.try_get(port, "/v1/status")
                    .map_err(|why| why + &node.output_so_far().join("\n"))
            });
        }
        nodes
    }

    /// Checks `biplane replay` on an old journal. This build may decide differently or not know the
    /// format, but it must say so and must not report corruption.
    fn check_replay(&self) {
        let ran = self.biplane(&["replay", "new/a/data", "--json"]).output().unwrap();
        let report: Value = serde_json::from_slice(&ran.stdout).expect("replay prints a report");
        assert_eq!(ran.status.code(), Some(i32::from(report["same"] != true)), "{report:#}");
        assert!(report["segments"][0].is_object(), "{report:#}");
        for segment in report["segments"].as_array().unwrap() {
            let trouble = segment["trouble"].as_str().unwrap_or_default();
            let explained = match segment["outcome"].as_str().unwrap() {
                "same" => segment["inputs"] != 0,
                "differs" => segment["difference"].is_object(),
                _ => trouble.contains("the build that wrote it"),
            };
            assert!(explained && !trouble.contains("damaged"), "{segment:#}");
            assert!(segment["other_build"].is_string(), "{segment:#}");
        }
    }

    fn check_answers(&self, port: u16, stage: &str) {
        let mut faults = Vec::new();
        for (path, old) in self.answers.as_object().unwrap() {
            let (mut old, mut new) = (old.clone(), self.get(port, path));
            match path.as_str() {
                // Skipped here, because `check_audit` checks that the audit log contains this hash.
                "/v1/audit/head" => continue,
                // The move goes on. `check_state` has compared these.
                "/v1/status" | "/v1/routes" | "/v1/switchovers" | "/v1/months"
                    if stage == "moving" =>
                {
                    continue;
                }
                "/v1/events" => (old, new) = common_events(&old["events"], &new["events"]),
                // New alarms may open, because no agent runs and the last drill becomes overdue.
                "/v1/alarms" => {
                    // This kind follows the checks of the running controllers.
                    old.as_array_mut().unwrap().retain(|alarm| alarm["kind"] != "not-ready");
                    new.as_array_mut().unwrap().retain(|alarm| has_id(&old, alarm));
                }
                _ => {}
            }
            compare(path, &old, &new, &mut faults);
        }
        faults.truncate(20);
        assert!(faults.is_empty(), "the member at port {port}:\n{}", faults.join("\n"));
    }

    fn check_switch(&self) {
        let before = &self.answers["/v1/routes"]["routes"]["web"];
        let to = if before["plane"] == "east" { "west" } else { "east" };
        let forced =
            ["switch", "shop", "--to", to, "--forced", "--reason", "the plane may be excluded"];
        succeed(&mut self.biplane(&forced));
        let (era, count) = before["epoch"].as_str().unwrap().split_once('.').unwrap();
        let next = format!("{era}.{}", count.parse::<u64>().unwrap() + 1);
        for (_, port) in MEMBERS {
            let route = &self.get(port, "/v1/routes")["routes"]["web"];
            assert!(route["plane"] == to && route["epoch"] == next, "{route:#}");
            self.check_gateway(route);
        }
    }

    fn check_audit(&self) {
        // The audit log is written after an entry is applied, so an export may miss the newest
        // entry.
        until(STEP_TIMEOUT, || {
            let _ = fs::remove_file(self.path("audit.jsonl"));
            run(&mut self.biplane(&["audit", "export", "audit.jsonl"]))
        });
        let head = self.answers["/v1/audit/head"]["head"].as_str().unwrap();
        succeed(&mut self.biplane(&["audit", "verify", "audit.jsonl", "--head", head]));
    }

    fn check_tokens(&self) {
        for (_, port) in MEMBERS {
            until(STEP_TIMEOUT, || self.get_as("test-token-valid", port, "/v1/routes"));
            let refusal = self.get_as("test-token-revoked", port, "/v1/routes").unwrap_err();
            assert!(refusal.contains("error: 401"), "{refusal}");
        }
    }
}

/// Returns a command's standard output, or an error with both output streams.
fn run(command: &mut Command) -> Result<String, String> {
    let Output { status, stdout, stderr } = command.output().map_err(|error| error.to_string())?;
    let [out, err] = [stdout, stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if status.success() { Ok(out) } else { Err(format!("{command:?}: {status}\n{out}{err}")) }
}

fn succeed(command: &mut Command) {
    run(command).unwrap_or_else(|why| panic!("{why}"));
}

fn has_id(list: &Value, item: &Value) -> bool {
    list.as_array().unwrap().iter().any(|other| other["id"] == item["id"])
}

/// Returns the overlap of two event lists: without the events since the restart, and without the
/// old events that those evicted.
fn common_events(old: &Value, new: &Value) -> (Value, Value) {
    let (old, new) = (old.as_array().unwrap(), new.as_array().unwrap());
    assert!(new.len() >= old.len(), "{} events of {} are left", new.len(), old.len());
    let pushed_out = old.iter().position(|event| event["id"] == new[0]["id"]).unwrap_or(0);
    (old[pushed_out..].into(), new[..old.len() - pushed_out].into())
}

/// Adds an error to `faults` for each stored field of `old` that is missing or different in `new`.
/// `new` may have more fields.
fn compare(path: &str, old: &Value, new: &Value, faults: &mut Vec<String>) {
    match (old, new) {
        (Value::Object(fields), Value::Object(_)) => {
            for (key, old) in fields {
                // A text that has a structured reason is worded when it is read.
                let is_worded = fields.get("reasons").is_some_and(|it| it[key].is_object());
                if !is_worded
                    && !NOT_STORED.iter().any(|(at, keys)| *at == path && keys.contains(&&**key))
                {
                    compare(&format!("{path}/{key}"), old, &new[key], faults);
                }
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            old.iter().zip(new).for_each(|(old, new)| compare(path, old, new, faults));
        }
        // They include an open outage up to the moment of reading.
        _ if path.ends_with("_failover_ms") => {}
        _ if old == new
            || (GROWING.iter().any(|it| path.ends_with(it)) && new.as_u64() > old.as_u64()) => {}
        _ => faults.push(format!("{path} was {old}, and is {new}")),
    }
}

fn opens(commit: &str, stage: &str) {
    crate::process::require_programs(&["curl", "xz"]);
    let released = Released::unpack(commit, stage);
    released.check_state(stage);
    if stage == "fresh" {
        released.check_replay();
    }
    if stage == "compacted" && commit != "6d0a95c" {
        let restore =
            ["restore", "cluster.backup", "restored", "--authority", "new", "--routes", "backup"];
        succeed(&mut released.biplane(&restore));
    }
    released.start_services();
    released.check_stored_routes();
    let mut processes = Vec::from(released.start());
    processes.push(Running::biplane(&["gateway", &released.path("new/edge-1.toml")]));
    released.check_raised();
    for (_, port) in MEMBERS {
        released.check_answers(port, stage);
    }
    if !released.group("db").is_null() {
        processes.extend(released.start_agents());
    }
    released.check_switch();
    released.check_audit();
    if released.answers["/v1/tokens"]["valid"].is_object() {
        released.check_tokens();
    }
    for line in processes.iter_mut().flat_map(Running::output_so_far) {
        assert!(!line.contains("damaged") && !line.contains("another state"), "{line}");
    }
}

/// Declares a test for each stage of each release.
macro_rules! releases {
    ($($name:ident $commit:literal: $($stage:ident)*;)*) => {$(
        mod $name {$(
            #[test]
            #[ignore = "needs namespaces, curl and xz"]
            fn $stage() {
                super::in_own_namespaces(|| super::opens($commit, stringify!($stage)));
            }
        )*}
    )*};
}

releases! {
    ruleset_7 "6d0a95c": fresh moving compacted unfinished;
    ruleset_11 "1e29183": fresh moving compacted unfinished;
    ruleset_12 "ede3ff92": fresh moving compacted unfinished;
    ruleset_13 "9c50c772": fresh moving compacted unfinished;
    ruleset_14 "18fb335a": fresh moving compacted unfinished restored;
}

/// Returns a backup's header and its state. Each version of the library compresses them to other bytes.
fn unpacked(backup: &[u8]) -> Vec<u8> {
    let (body, _checksum) = backup.split_last_chunk::<32>().unwrap();
    let (header, packed) = body.split_at(body.iter().position(|it| *it == b'\n').unwrap() + 1);
    let mut all = header.to_vec();
    lz4_flex::frame::FrameDecoder::new(packed).read_to_end(&mut all).unwrap();
    all
}
