//! Runs `biplane demo --database` as a user would.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::{logs, replays, shell};
use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::room::in_own_namespaces;

/// Time limit for the whole scenario, which takes about half a minute.
const STORY: Duration = Duration::from_secs(180);
/// Time limit for the processes of a demo to end.
const ENDING: Duration = Duration::from_secs(20);

fn start(dir: &Path, args: &[&str]) -> Running {
    Running::biplane(&[&["demo", "--database", "--keep", dir.to_str().unwrap()], args].concat())
}

/// Returns the command lines of the processes that work in `dir`, or name it in an argument.
fn processes_in(dir: &Path) -> Vec<String> {
    let inside = |entry: std::fs::DirEntry| {
        let line = std::fs::read(entry.path().join("cmdline")).ok()?;
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        let works = entry.path().join("cwd").read_link().is_ok_and(|cwd| cwd.starts_with(dir));
        (works || line.contains(dir.to_str()?)).then_some(line)
    };
    std::fs::read_dir("/proc").unwrap().flatten().filter_map(inside).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn client_confirms_what_biplane_reports_as_lost() {
    let keep = TestDir::new();
    let mut demo = start(keep.path(), &["--once", "--json"]);
    let status = demo.ended(STORY);
    let output = demo.said.join("\n");
    assert!(status.success(), "{status}:\n{output}\n{}", logs(keep.path()));
    assert_eq!(processes_in(keep.path()), Vec::<String>::new());
    assert!(demo.said.iter().all(|it| it.chars().count() <= 80 || it.contains('/')), "{output}");
    let password = std::fs::read_to_string(keep.path().join("east/orders.password")).unwrap();
    assert!(!(output + &logs(keep.path())).contains(password.trim()));

    let summary: Value = serde_json::from_str(&demo.printed.join("\n")).unwrap();
    let figure = |path: &str| summary.pointer(path).and_then(Value::as_u64).expect(path);
    assert_eq!(summary["steps"].as_array().unwrap().last().unwrap()["name"], "rejoin");
    assert_eq!(figure("/switchover/client/rows_lost"), 0);
    let lost = figure("/failover/client/rows_lost");
    let most = lost + figure("/failover/client/rows_in_doubt");
    assert!((lost..=most).contains(&figure("/failover/biplane/transactions")), "{summary}");

    // Each pause lasts at least from one primary's last acknowledgement to the next one's first.
    let csv = std::fs::read_to_string(keep.path().join("client.csv")).unwrap();
    let rows = csv.lines().skip(1).map(|line| line.split(',').collect::<Vec<_>>());
    let acknowledged: Vec<_> = rows.filter(|row| !row[2].is_empty()).collect();
    assert_eq!(acknowledged.len() as u64, figure("/rows_acknowledged"));
    let moves: Vec<_> = acknowledged.windows(2).filter(|pair| pair[0][2] != pair[1][2]).collect();
    assert_eq!(moves.iter().map(|pair| pair[1][2]).collect::<Vec<_>>(), ["west", "east"]);
    for (pair, name) in moves.iter().zip(["switchover", "failover"]) {
        let gap = pair[1][1].parse::<u64>().unwrap() - pair[0][1].parse::<u64>().unwrap();
        assert!(gap <= figure(&format!("/{name}/client/pause_ms")) + 1, "{name}: {summary}");
    }
    replays(keep.path());
    println!("FIGURES demo database: {summary}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn killed_demo_leaves_no_server_agent_or_guard() {
    let keep = TestDir::new();
    let mut demo = start(keep.path(), &["--once"]);
    demo.wait_for_line("ok  a client writes", STORY);
    let running = processes_in(keep.path()).join("\n");
    assert!(running.contains("--guard") && running.contains("postgres -D"), "{running}");
    demo.kill();
    until(ENDING, || match processes_in(keep.path()) {
        left if left.is_empty() => Ok(()),
        left => Err(format!("{left:?}")),
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn printed_commands_work_verbatim_and_ctrl_c_ends_everything() {
    let keep = TestDir::new();
    let mut demo = start(keep.path(), &["--stay"]);
    demo.wait_for_line("Try it, in another terminal", STORY);
    let from = demo.said.len();
    demo.wait_for_line("Ctrl-C ends everything", ENDING);
    let lines = &demo.said[from..demo.said.len() - 1];
    let output = shell(lines, &lines.iter().collect::<Vec<_>>());
    assert!(output.contains("(1 row)") && output.contains("west: standby, streaming"), "{output}");
    demo.wait_for_line("users are served by west", STORY);
    demo.signal(Signal::INT);
    assert!(demo.ended(ENDING).success());
    assert_eq!(processes_in(keep.path()), Vec::<String>::new());
}

#[test]
#[ignore = "needs namespaces"]
fn demo_without_postgresql_says_what_to_install() {
    in_own_namespaces(|| {
        let hide = "for dir in /usr/lib/postgresql /usr/pgsql-*; do
                        [ ! -d \"$dir\" ] || mount -t tmpfs empty \"$dir\"; done";
        assert!(Command::new("sh").args(["-ec", hide]).status().unwrap().success());
        let mut demo = Command::new(BIPLANE);
        demo.args(["demo", "--database", "--keep", "/mnt/demo"]).env("PATH", "/mnt");
        let ended = demo.output().unwrap();
        assert_eq!(ended.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&ended.stderr).contains("apt install postgresql"));
        assert!(!Path::new("/mnt/demo").exists());
    });
}

#[test]
fn options_of_the_web_scenario_are_refused() {
    for option in ["--fault=kill", "--profile=fast"] {
        let ended = Command::new(BIPLANE).args(["demo", "--database", option]).output().unwrap();
        assert_eq!(ended.status.code(), Some(2), "{ended:?}");
        assert!(String::from_utf8_lossy(&ended.stderr).contains("cannot be used with"));
    }
}
