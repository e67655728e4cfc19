//! Tests `biplane simulate` as a process: a seed gives the same run in every process, and failures
//! are reported.

use std::process::{Command, Output};

use crate::evidence::TestDir;
use crate::process::BIPLANE;

fn simulate(args: &[&str]) -> Output {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/simulations");
    Command::new(BIPLANE).arg("simulate").args(args).current_dir(dir).output().unwrap()
}

#[test]
fn same_seeds_give_same_digest_in_two_processes() {
    let run = |jobs| simulate(&["--seeds", "15..17", "--json", "--jobs", jobs]);
    let (first, second) = (run("1"), run("2"));
    assert!(first.status.success(), "{first:?}");
    assert_eq!(first.stdout, second.stdout);
    let output: serde_json::Value = serde_json::from_slice(&first.stdout).unwrap();
    assert_eq!(output["seeds"], 3);
    assert_eq!(output["digest"].as_str().unwrap().len(), 16);
    let other = simulate(&["--seeds", "18..20", "--json"]);
    let other: serde_json::Value = serde_json::from_slice(&other.stdout).unwrap();
    assert_ne!(output["digest"], other["digest"]);
}

/// A planted fault holds for a whole process, so these oracles have no such unit test.
#[test]
#[cfg(debug_assertions)]
fn general_oracles_find_a_planted_fault_of_their_kind() {
    for (oracle, mutant, file) in [
        ("timely at ", "M150", "split-fails-over-although-a-switch-is-paused.txt"),
        ("premature at ", "M152", "failback-waits-for-a-paused-switch.txt"),
        ("needless at ", "M153", "exclusive-switch-needs-an-agent-on-the-standby.txt"),
    ] {
        let output = simulate(&[file, "--runs", "1", "--mutant", mutant]);
        assert!(String::from_utf8_lossy(&output.stdout).contains(oracle), "{output:?}");
    }
}

#[test]
fn claim_without_a_verdict_gets_a_note() {
    let dir = TestDir::new();
    let path = dir.path().join("claim.txt");
    for (rest, has_note) in
        [("run 9s", false), ("run 6050ms", true), ("at 6050ms plane east up\nrun 9s", true)]
    {
        std::fs::write(
            &path,
            format!("at 6s test ready of shop\n{rest}\nmust keep every promise\n"),
        )
        .unwrap();
        let output = simulate(&[path.to_str().unwrap()]);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).contains("no verdict"),
            has_note,
            "{output:?}"
        );
    }
}

#[test]
fn scenarios_are_run_from_files() {
    let ended = simulate(&["plane-dies.txt", "one-observer-blind.txt"]);
    assert!(ended.status.success(), "{ended:?}");
    let output = String::from_utf8(ended.stdout).unwrap();
    assert_eq!(output.matches("passed").count(), 2, "{output}");
}

#[test]
fn scenario_output_is_independent_of_path_and_time() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/simulations/plane-dies.txt");
    let (near, far) = (simulate(&["--json", "plane-dies.txt"]), simulate(&["--json", path]));
    assert!(near.status.success(), "{near:?}");
    assert_eq!(near.stdout, far.stdout);
}

#[test]
fn failed_scenario_names_the_unmet_expectation() {
    let dir = TestDir::new();
    let path = dir.path().join("wrong.txt");
    std::fs::write(&path, "at 5s plane east dead\nrun 15s\nnever automatic switchover\n").unwrap();
    let ended = simulate(&[path.to_str().unwrap()]);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    assert!(
        String::from_utf8(ended.stdout).unwrap().contains("line 3: never automatic switchover")
    );
}

#[test]
fn trace_is_printed_or_written_as_jsonl_or_html() {
    let dir = TestDir::new();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let printed = |args: &[&str]| {
        let ended = simulate(args);
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8(ended.stderr).unwrap().contains("takes: time passed")
    };
    assert!(printed(&["plane-dies.txt", "--trace"]) && printed(&["--trace", "plane-dies.txt"]));
    assert!(printed(&["--seeds", "7..7", "--trace"]) && !printed(&["plane-dies.txt"]));

    let (lines, page) = (path("a.jsonl"), path("b.html"));
    assert!(!printed(&["plane-dies.txt", "--trace", &lines]));
    assert!(!printed(&["--seeds", "7..7", "--trace", &page]));
    let lines = std::fs::read_to_string(lines).unwrap();
    let first: serde_json::Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert_eq!((&first["type"], &first["title"]), (&"run".into(), &"plane-dies".into()));
    let again = path("again.jsonl");
    assert!(!printed(&["plane-dies.txt", "--trace", &again]));
    assert!(std::fs::read_to_string(again).unwrap() == lines, "one run is one file");
    assert!(std::fs::read_to_string(page).unwrap().contains("<title>seed 7 "));
}

#[test]
fn trace_file_requires_one_run_and_known_extension() {
    let refused = |args: &[&str], why: &str, next: &str| {
        let ended = simulate(args);
        assert_eq!(ended.status.code(), Some(2), "{args:?}: {ended:?}");
        let output = String::from_utf8(ended.stderr).unwrap();
        assert!(output.contains(why) && output.contains(next), "{args:?}: {output}");
    };
    let one = "--seeds 7..7";
    refused(&["--seeds", "3", "--trace", "no.html"], "shows one run, but there are 3", one);
    let two = ["plane-dies.txt", "one-observer-blind.txt", "--trace", "no.jsonl"];
    refused(&two, "shows one run, but there are 2", "name one scenario file");
    refused(
        &["--seeds", "7..7", "--trace", "no.png"],
        "neither in .html nor in .jsonl",
        "FILE.html",
    );
    refused(&["--trace"], "there is nothing to run", one);
    refused(&["--trace", "no.html"], "there is nothing to run", one);
}

#[test]
fn results_are_printed_even_if_trace_cannot_be_written() {
    let ended = simulate(&["--seeds", "7..7", "--trace", "no-such-directory/seed.html"]);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    let (output, why) =
        (String::from_utf8(ended.stdout).unwrap(), String::from_utf8(ended.stderr).unwrap());
    assert!(output.contains("1 seeds of"), "{output}");
    assert!(why.contains("no-such-directory/seed.html cannot be written"), "{why}");
}

#[test]
fn ineffective_flags_and_unwritable_output_are_refused_up_front() {
    let refused = |args: &[&str], code: i32, why: &str| {
        let ended = simulate(args);
        assert_eq!(ended.status.code(), Some(code), "{args:?}: {ended:?}");
        let output = String::from_utf8(ended.stderr).unwrap();
        assert!(output.contains(why), "{args:?}: {output}");
    };
    refused(&["plane-dies.txt", "--out", "x.txt"], 2, "so it needs --shrink");
    refused(&["--shrink", "7", "--out", "no-such-directory/x.txt"], 1, "cannot be written");
    refused(&["plane-dies.txt", "--trial", "calm"], 2, "--trial needs a cluster file");
    refused(&["--shrink", "7", "--trial", "calm"], 2, "--trial needs a cluster file");
    let cluster = ["--cluster", "../config/cluster.toml", "--trial", "calm"];
    refused(&[&cluster[..], &["--story", "--json"]].concat(), 2, "--story has no JSON output");
}

#[test]
fn scenario_syntax_error_is_reported_with_line_number() {
    let dir = TestDir::new();
    let path = dir.path().join("garbled.txt");
    std::fs::write(&path, "must hold a leader\nat noon dance\n").unwrap();
    let ended = simulate(&[path.to_str().unwrap()]);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    assert!(String::from_utf8(ended.stderr).unwrap().contains("line 2: `noon` is not a time"));
}
