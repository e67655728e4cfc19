//! Tests `biplane simulate --cluster FILE` as a process. It must find the problems that a user's
//! timers cause, name the setting to change, and rerun the same seeds with that change.

use std::process::{Command, Output};

use crate::evidence::TestDir;
use crate::process::BIPLANE;

fn simulate(args: &[&str]) -> Output {
    Command::new(BIPLANE)
        .arg("simulate")
        .args(args)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap()
}

fn said(ended: &Output) -> String {
    String::from_utf8(ended.stdout.clone()).unwrap()
}

/// Asserts that `trial`, a short simulated run with one everyday fault, finds the problem `what` in
/// the cluster file `name`, advises raising `key`, and ends with a rerun that passes with the new
/// value.
fn is_bad(name: &str, trial: &str, what: &str, key: &str) {
    let file = format!("simulations/clusters/{name}.toml");
    let ended = simulate(&["--cluster", &file, "--trial", trial, "--seeds", "2"]);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    let said = said(&ended);
    let finding = said.find(what).unwrap_or_else(|| panic!("{what} is not found: {said}"));
    let look = format!("to see it: biplane simulate --cluster {file} --trial {trial} --seeds ");
    let advice = format!("raise {key} from ");
    for wanted in [&look, &advice] {
        assert!(said[finding..].contains(wanted.as_str()), "{wanted}: {said}");
    }
    let last = said.lines().last().unwrap();
    assert!(last.starts_with(&format!("with {key} = ")), "{said}");
    assert!(last.ends_with(": 2 seeds, nothing found"), "{said}");

    // The suggested command reproduces the problem.
    let command = said[finding..].split("to see it: biplane simulate ").nth(1).unwrap();
    let shown: Vec<&str> = command.lines().next().unwrap().split(' ').collect();
    let story = simulate(&shown);
    assert_eq!(story.status.code(), Some(1), "{story:?}");
    assert!(self::said(&story).contains(what), "{story:?}");
}

#[test]
fn spurious_elections_lead_to_advice_to_raise_election_min() {
    let what = "the controllers elect a new leader although the current one is healthy";
    is_bad("elections-too-soon", "calm", what, "timing.election_min");
}

#[test]
fn failover_on_brief_failure_leads_to_advice_to_raise_fall() {
    let what = "a brief failure of web causes a failover or an approval request for shop";
    is_bad("one-failure-is-enough", "hiccup", what, "services.web.checks.page.fall");
}

#[test]
fn flapping_group_leads_to_advice_to_raise_cooldown() {
    let what = "a fault that follows its traffic moves shop there and back";
    is_bad("no-dwell", "flapping", what, "groups.shop.cooldown");
}

#[test]
fn good_file_passes_and_output_lists_what_was_not_simulated() {
    let ended = simulate(&["--search", "--cluster", "config/cluster.toml", "--seeds", "2"]);
    assert!(ended.status.success(), "{ended:?}");
    let said = said(&ended);
    for wanted in [
        "config/cluster.toml: 3 controllers, 2 services, 1 group",
        "not simulated:\n",
        "everyday conditions in trials:\n",
        ", 0 violations, ",
        "trial calm: 2 seeds, nothing found",
        "trial hiccup: 2 seeds, nothing found",
        "trial flapping: 2 seeds, nothing found",
        "trial approval: skipped, no group has mode = \"ask\"",
    ] {
        assert!(said.contains(wanted), "{wanted}: {said}");
    }
    assert!(!said.contains("\nwith "), "nothing is advised: {said}");
}

#[test]
fn file_with_a_follower_passes_the_search() {
    let ended =
        simulate(&["--search", "--cluster", "simulations/clusters/follows.toml", "--seeds", "1"]);
    assert!(ended.status.success() && said(&ended).contains(", 0 violations, "), "{ended:?}");
}

#[test]
fn json_output_contains_findings_advice_and_rerun() {
    let file = "simulations/clusters/elections-too-soon.toml";
    let ended = simulate(&["--cluster", file, "--trial", "calm", "--seeds", "1", "--json"]);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    let json: serde_json::Value = serde_json::from_slice(&ended.stdout).unwrap();
    assert_eq!((&json["passed"], &json["findings"][0]["cured"]), (&false.into(), &true.into()));
    let advice = &json["findings"][0]["advice"][0];
    assert_eq!(
        (&advice["key"], &advice["now"]),
        (&"timing.election_min".into(), &"\"120ms\"".into())
    );
    assert_eq!(json["rerun"]["found"], serde_json::json!([]));
}

#[test]
fn invalid_cluster_file_is_refused_with_all_errors() {
    let dir = TestDir::new();
    let path = dir.path().join("cluster.toml");
    let good = include_str!("../../config/cluster.toml");
    let bad =
        good.replace("fall = 3", "fall = 0").replace("cooldown = \"60s\"", "cooldown = \"soon\"");
    std::fs::write(&path, bad).unwrap();
    let ended = simulate(&["--search", "--cluster", path.to_str().unwrap(), "--seeds", "1"]);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    let reported = String::from_utf8(ended.stderr).unwrap();
    assert!(reported.contains("fall") && reported.contains("cooldown"), "{reported}");
    let story = simulate(&["--cluster", "config/cluster.toml", "--story"]);
    assert_eq!(story.status.code(), Some(2), "{story:?}");
}
