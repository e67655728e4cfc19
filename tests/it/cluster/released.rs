//! Checks that data directories written by commit 6d0a95c still open with all their contents.
//! `tests/campaigns/upgrade/record.py` recorded them.
//!
//! The members' addresses are part of the replicated state, so each test runs in its own network
//! namespace. Certificates are generated for each run.

use std::fs;
use std::net::TcpListener;
use std::process::{Command, Output};
use std::time::Duration;

use serde_json::Value;

use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::room::in_own_namespaces;

/// The members' names and API ports.
const MEMBERS: [(&str, u16); 3] = [("a", 7401), ("b", 7402), ("c", 7403)];
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Response fields that are not stored. They depend on the running processes or the clock, or are
/// rendered when they are read.
const NOT_STORED: &[(&str, &[&str])] = &[
    ("/v1/status", &["node", "leader", "members", "gateways", "warnings", "alarms"]),
    ("/v1/status", &["ledger_time", "open_questions"]),
    ("/v1/status/groups", &["decision", "because", "services", "drill_overdue"]),
    ("/v1/status/groups/lease/holders", &["silent_ms", "trouble"]),
    ("/v1/switchovers", &["seen_within_ms"]),
    ("/v1/switchovers/guards", &["value"]),
    ("/v1/asks", &["left_ms"]),
];
/// Numeric fields that may have grown since the recording.
const GROWING: &[&str] =
    &["/v1/status/term", "/v1/status/applied", "/v1/status/ruleset", "/v1/routes/revision"];

/// An unpacked archive of recorded data directories.
struct Released {
    dir: TestDir,
    /// The last responses of the released binary, by API path.
    answers: Value,
}

impl Released {
    fn unpack(name: &str) -> Self {
        let archive = format!("{}/tests/data/released/{name}.tar.xz", env!("CARGO_MANIFEST_DIR"));
        let dir = TestDir::new();
        succeed(Command::new("tar").args(["-xJf", &archive]).current_dir(&dir));
        let answers = fs::read(dir.path().join("answers.json")).unwrap();
        let released = Self { dir, answers: serde_json::from_slice(&answers).unwrap() };
        succeed(&mut released.biplane(&["init", "new", "--cluster-file", "cluster.toml"]));
        for (member, _) in MEMBERS {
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

    /// Starts the members, and listeners for the services that were up during the recording.
    fn start(&self) -> [Running; 3] {
        for address in fs::read_to_string(self.path("services.txt")).unwrap().lines() {
            let listener = TcpListener::bind(address).unwrap();
            std::thread::spawn(move || listener.incoming().for_each(drop));
        }
        let mut nodes = MEMBERS.map(|(member, _)| {
            Running::biplane(&["node", &self.path(&format!("new/{member}/node.toml"))])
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

    fn check_answers(&self, port: u16) {
        let mut faults = Vec::new();
        for (path, old) in self.answers.as_object().unwrap() {
            let (mut old, mut new) = (old.clone(), self.get(port, path));
            match path.as_str() {
                // Skipped here, because `check_audit` checks that the audit log contains this hash.
                "/v1/audit/head" => continue,
                "/v1/events" => (old, new) = common_events(&old["events"], &new["events"]),
                // New alarms may open, because no agent runs and the last drill becomes overdue.
                "/v1/alarms" => new.as_array_mut().unwrap().retain(|alarm| has_id(&old, alarm)),
                _ => {}
            }
            compare(path, &old, &new, &mut faults);
        }
        faults.truncate(20);
        assert!(faults.is_empty(), "the member at port {port}:\n{}", faults.join("\n"));
    }

    fn check_switch(&self) {
        let before = &self.answers["/v1/routes"]["routes"]["web"];
        assert_eq!(before["plane"], "east");
        until(STEP_TIMEOUT, || {
            run(&mut self.biplane(&["switch", "shop", "--to", "west", "--dry-run"]))
        });
        succeed(&mut self.biplane(&["switch", "shop", "--to", "west"]));
        let (era, count) = before["epoch"].as_str().unwrap().split_once('.').unwrap();
        let next = format!("{era}.{}", count.parse::<u64>().unwrap() + 1);
        for (_, port) in MEMBERS {
            let route = &self.get(port, "/v1/routes")["routes"]["web"];
            assert!(route["plane"] == "west" && route["epoch"] == next, "{route:#}");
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
                if !NOT_STORED.iter().any(|(at, keys)| *at == path && keys.contains(&&**key)) {
                    compare(&format!("{path}/{key}"), old, &new[key], faults);
                }
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            old.iter().zip(new).for_each(|(old, new)| compare(path, old, new, faults));
        }
        _ if old == new || (GROWING.contains(&path) && new.as_u64() > old.as_u64()) => {}
        _ => faults.push(format!("{path} was {old}, and is {new}")),
    }
}

/// Runs the checks that all archives share, and then `more`.
fn opens(name: &str, more: impl FnOnce(&Released)) {
    crate::process::require_programs(&["curl", "xz"]);
    let released = Released::unpack(name);
    released.check_replay();
    let mut nodes = released.start();
    for (_, port) in MEMBERS {
        released.check_answers(port);
    }
    released.check_switch();
    released.check_audit();
    more(&released);
    for line in nodes.iter_mut().flat_map(Running::output_so_far) {
        assert!(!line.contains("damaged") && !line.contains("another state"), "{line}");
    }
}

#[test]
#[ignore = "needs namespaces, curl and xz"]
fn opens_released_data_of_fresh_cluster() {
    in_own_namespaces(|| opens("fresh", |_| {}));
}

#[test]
#[ignore = "needs namespaces, curl and xz"]
fn opens_released_data_of_killed_busy_cluster() {
    in_own_namespaces(|| opens("busy", Released::check_tokens));
}

#[test]
#[ignore = "needs namespaces, curl and xz"]
fn opens_released_data_with_snapshot_after_ten_thousand_entries() {
    in_own_namespaces(|| {
        opens("long", |released| {
            assert!(released.answers["/v1/audit/head"]["count"].as_u64() > Some(10_000));
            released.check_tokens();
        });
    });
}
