//! Runs `biplane demo` as a user would.

mod database;
mod isolation;

use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use super::process::{BIPLANE, Running, children_of, until};
use crate::evidence::TestDir;

/// Time limit for the demo's whole scenario (its story).
const STORY: Duration = Duration::from_secs(90);
const SOON: Duration = Duration::from_secs(5);

/// The steps of the scenario, in order.
const STEPS: [&str; 14] = [
    "start",
    "steady",
    "plane-out",
    "switchover",
    "plane-back",
    "switch-back",
    "plane-and-leader-out",
    "still-right",
    "start-again",
    "switch-home",
    "http-gateways",
    "cart-fails",
    "green-failover",
    "cart-back",
];

/// Runs the scenario and returns the summary that `--json` printed.
fn story(args: &[&str]) -> Value {
    let keep = TestDir::new();
    let began = Instant::now();
    let mut command = Command::new(BIPLANE);
    command.args(["demo", "--once", "--json"]).args(args).arg("--keep").arg(keep.path());
    let mut demo = Running::start(&mut command);
    demo.wait_for_line("+", Duration::from_secs(2));
    let status = demo.ended(STORY + SOON);
    let output = demo.said.join("\n");
    assert!(status.success(), "{status}:\n{output}\n{}", logs(keep.path()));
    assert!(began.elapsed() < STORY, "it took {:?}:\n{output}", began.elapsed());
    assert_eq!(children_of(demo.pid()), Vec::<String>::new());
    let summary: Value = serde_json::from_str(&demo.printed.join("\n"))
        .unwrap_or_else(|error| panic!("{error}:\n{output}"));
    let log = std::fs::read_to_string(keep.path().join("client.csv")).unwrap();
    assert_summary_matches_log(&log, &summary);
    replays(keep.path());
    summary
}

/// Asserts that the journals of all nodes replay.
fn replays(kept: &std::path::Path) {
    for name in ["a", "b", "c"] {
        let data = kept.join(format!("cluster/{name}/data"));
        let replay = Command::new(BIPLANE).arg("replay").arg(data).output().unwrap();
        assert!(replay.status.success(), "{replay:?}");
    }
}

/// A row of the client's log: the times of the request and the response in microseconds, the
/// target, and the response.
struct Row<'a> {
    sent: u64,
    heard: u64,
    asked: &'a str,
    answer: &'a str,
}

impl<'a> Row<'a> {
    fn of(line: &'a str) -> Self {
        let fields: Vec<&str> = line.splitn(4, ',').collect();
        // The log has milliseconds with three decimal places.
        let micros = |field: &str| field.replace('.', "").parse::<u64>().unwrap();
        let (sent, took) = (micros(fields[0]), micros(fields[1]));
        Self { sent, heard: sent + took, asked: fields[2], answer: fields[3] }
    }

    /// Returns the id of the switchover in an `explain` row.
    fn switchover(&self) -> Option<&'a str> {
        self.answer.split("; ").nth(2)?.split(' ').next()
    }
}

/// Recomputes the summary's figures from the client's log alone, and asserts that they match.
fn assert_summary_matches_log(log: &str, summary: &Value) {
    let rows: Vec<Row<'_>> = log.lines().skip(1).map(Row::of).collect();
    let requests = rows.iter().filter(|row| row.asked == "gateway").count() as u64;
    assert!(requests >= summary["requests"]["sent"].as_u64().unwrap(), "the log is not whole");
    let faults: Vec<u64> =
        rows.iter().filter(|row| row.asked == "fault").map(|row| row.sent).collect();
    assert_eq!(faults.len(), 2, "one fault for each of the two outages");
    for (fault, timing) in faults.iter().zip([summary, &summary["plane_and_leader"]]) {
        let first = |is: &dyn Fn(&Row<'_>) -> bool| {
            let row = rows.iter().find(|row| row.heard >= *fault && is(row));
            row.map(|row| row.heard).unwrap_or_else(|| panic!("not in the log: {timing}"))
        };
        let sight = |row: &Row<'_>, what: &str| row.asked == "explain" && row.answer.contains(what);
        let suspected = first(&|row| sight(row, "suspected") || sight(row, "route west"));
        let before = rows.iter().rev().find(|row| row.heard < *fault && row.asked == "explain");
        let before = before.and_then(Row::switchover);
        let decided = first(&|row| row.asked == "explain" && row.switchover() != before);
        let routed = first(&|row| sight(row, "route west"));
        let verified = first(&|row| sight(row, "route west") && sight(row, " done"));
        let stages = [*fault, suspected.min(decided), decided, routed, verified];
        let names = ["detection_ms", "decision_ms", "routing_ms", "verification_ms"];
        for (name, span) in names.iter().zip(stages.windows(2)) {
            let output = timing[name].as_u64().unwrap_or_else(|| panic!("{name}: {timing}"));
            let logged = (span[1] - span[0]) / 1_000;
            assert!(output.abs_diff(logged) <= 2, "{name}: {output}, and {logged} in the log");
        }
        let dns = (1..=3).filter_map(|node| {
            let of_node =
                |row: &&Row<'_>| row.asked == format!("dns {node}") && row.answer == "west";
            let moved = rows.iter().filter(of_node).map(|row| row.heard).filter(|at| at >= fault);
            // A node that was killed together with the plane responds only after its restart.
            moved.min().filter(|moved| *moved < verified + 1_000_000)
        });
        let lost = rows.iter().filter(|row| {
            row.asked == "gateway"
                && row.heard >= *fault
                && row.sent < verified + 1_000_000
                && row.answer.contains("fault: ")
        });
        assert!(lost.count() as u64 >= timing["requests_lost"].as_u64().unwrap(), "{timing}");
        let slowest = (dns.max().unwrap() - fault) / 1_000;
        let output = timing["outage_ms"]["dns"].as_u64().unwrap();
        assert!(output <= slowest + 2, "dns: {output}, and {slowest} in the log");
    }
}

fn logs(dir: &std::path::Path) -> String {
    let mut text = String::new();
    for entry in std::fs::read_dir(dir.join("log")).into_iter().flatten().flatten() {
        let log = std::fs::read_to_string(entry.path()).unwrap_or_default();
        let last: Vec<&str> = log.lines().rev().take(15).collect();
        text.push_str(&format!("--- {}\n", entry.path().display()));
        text.extend(last.iter().rev().map(|line| format!("{line}\n")));
    }
    text
}

fn is_whole(summary: &Value) {
    let steps = summary["steps"].as_array().unwrap();
    let names: Vec<&str> = steps.iter().map(|step| step["name"].as_str().unwrap()).collect();
    let green = summary["checks_green"]["outage_ms"].is_u64();
    assert_eq!(names, STEPS[..if green { 14 } else { 10 }]);
    assert!(steps.iter().all(|step| step["ok"] == true && step["ms"].is_u64()), "{summary}");
    for field in ["detection_ms", "decision_ms", "routing_ms", "verification_ms"] {
        assert!(summary[field].is_u64(), "{field}: {summary}");
    }
    for outage in [&summary["outage_ms"], &summary["plane_and_leader"]["outage_ms"]] {
        assert!(outage["gateway"].is_u64() && outage["dns"].is_u64(), "{summary}");
    }
    assert!(summary["requests"]["sent"].as_u64() > Some(100), "{summary}");
}

#[test]
fn demo_fails_over_from_killed_plane() {
    let summary = story(&["--fault", "kill"]);
    is_whole(&summary);
    assert!(summary["checks_green"]["orders_lost"].as_u64() > Some(0), "{summary}");
    println!("FIGURES demo kill, default: {summary}");
}

#[test]
fn demo_fails_over_from_hanging_plane() {
    is_whole(&story(&["--fault", "hang"]));
}

#[test]
fn demo_fails_over_from_plane_that_returns_errors() {
    is_whole(&story(&["--fault", "error", "--profile", "fast"]));
}

#[test]
fn demo_fails_over_from_blackholed_plane() {
    is_whole(&story(&["--fault", "blackhole"]));
}

#[test]
fn killed_demo_leaves_no_child_processes() {
    let keep = TestDir::new();
    let dir = keep.path().to_str().unwrap();
    let mut demo = Running::biplane(&["demo", "--stay", "--keep", dir]);
    demo.wait_for_line("ok  three controllers", STORY);
    assert_eq!(children_of(demo.pid()).len(), 6, "three nodes, a gateway, two planes");
    demo.kill();
    until(SOON, || match children_of(demo.pid()) {
        left if left.is_empty() => Ok(()),
        left => Err(format!("{left:?}")),
    });
    replays(keep.path());
}

#[test]
#[ignore = "needs dig and curl"]
fn commands_printed_by_demo_work_verbatim() {
    crate::process::require_programs(&["dig", "curl"]);
    let keep = TestDir::new();
    let dir = keep.path().to_str().unwrap();
    let mut demo = Running::biplane(&["demo", "--stay", "--keep", dir]);
    let has_ended_well = demo.wait_for_line_or_exit("Try it, in another terminal", STORY);
    assert!(has_ended_well, "{}\n{}", demo.said.join("\n"), logs(keep.path()));
    demo.wait_for_line("Ctrl-C ends everything", SOON);
    let from = demo.said.iter().rposition(|line| line.contains("Try it")).unwrap();
    let lines: Vec<String> = demo.said[from + 1..]
        .iter()
        .take_while(|line| !line.starts_with("Ctrl-C"))
        .filter(|line| !line.is_empty() && !line.starts_with('+'))
        .cloned()
        .collect();
    let ask: Vec<&String> =
        lines.iter().filter(|l| ["dig ", "curl "].iter().any(|tool| l.starts_with(tool))).collect();
    assert_eq!(ask.len(), 2, "{lines:?}");
    let before = shell(&lines, &ask);
    assert!(before.contains("127.0.0.11") && before.contains("x-plane: east"), "{before}");
    shell(&lines, &lines.iter().collect::<Vec<_>>());
    let after = shell(&lines, &ask);
    assert!(after.contains("127.0.0.12") && after.contains("x-plane: west"), "{after}");
    let link = demo.said.iter().find_map(|line| line.split_once("#login="));
    let (page, code) = link.expect("a link to the console");
    let login = format!(
        "curl -sk {page}v1/login -H 'Content-Type: application/json' -d '{{\"code\": \"{code}\"}}'"
    );
    assert!(shell(&lines, &[&login]).contains("\"role\":\"admin\""));
    assert!(shell(&lines, &[&login]).contains("this link was already used"));
    demo.signal(Signal::INT);
    let status = demo.ended(SOON);
    assert!(status.success(), "{status}: Ctrl-C is how it is meant to end");
    assert_eq!(children_of(demo.pid()), Vec::<String>::new());
    replays(keep.path());
}

/// Runs the lines `run` in a shell, after the `export` lines of `lines`, and returns their output.
/// Each line must succeed.
fn shell(lines: &[String], run: &[&String]) -> String {
    let exports = lines.iter().filter(|line| line.starts_with("export "));
    let others = run.iter().copied().filter(|line| !line.starts_with("export "));
    let script: Vec<&str> = exports.chain(others).map(String::as_str).collect();
    let ended = Command::new("sh").args(["-e", "-c", &script.join("\n")]).output().unwrap();
    let output = String::from_utf8_lossy(&ended.stdout).into_owned();
    let errors = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success(), "{script:?}\n{output}\n{errors}");
    output
}
