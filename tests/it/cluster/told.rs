//! Tests evacuation, failback, safety rules, two-person approval and incident reports in a running
//! cluster.
//!
//! A safety rule limits which groups may be on a plane, or the order in which they move.

use super::access::{Client, admin};
use crate::world::{EAST, WEST, World};

#[test]
fn evacuation_moves_groups_and_records_author_and_reason() {
    let world = World::steady();
    let (code, output) = world.biplane(&["evacuate", "east", "--reason", "fire"]);
    assert!(
        code == Some(0) && output.contains("switched: 1") && output.contains("include east"),
        "{output}"
    );
    world.wait_until_healthy(WEST);
    let (_, output) = world.biplane(&["status", "--all"]);
    assert!(output.contains("fire by admin"), "{output}");
    let record = world.api().get("/v1/evacuations/last").unwrap();
    assert_eq!((&record["moved"][0], &record["reason"]), (&"shop".into(), &"fire".into()));
    assert_eq!(world.last_ended()["evacuation"], record["id"]);
    // Evacuating west fails with an explanation, because east is excluded.
    let (code, output) = world.biplane(&["evacuate", "west"]);
    assert!(code == Some(1) && output.contains("the target is excluded"), "{output}");
    let (code, output) = world.biplane(&["evacuate", "--abort"]);
    assert!(code == Some(1) && output.contains("no evacuation is in progress"), "{output}");
}

#[test]
fn group_fails_back_when_preferred_plane_recovers() {
    let home = "[groups.shop]\nfailback = { after = \"2s\" }\n";
    let mut world = World::steady_of(|text| text.replacen("[groups.shop]\n", home, 1));
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.start_plane(EAST);
    world.wait_for_users_on(EAST);
    world.wait_until_healthy(EAST);
    let last = world.last_ended();
    assert_eq!((&last["by"], &last["kind"]), (&"failback".into(), &"planned".into()));
}

#[test]
fn switch_that_breaks_safety_rule_requires_override() {
    let rule = "[rules.stays]\nat_least = 1\nof = [\"shop\"]\non = \"east\"\n";
    let world = World::steady_of(|text| format!("{text}\n{rule}"));
    let (code, output) = world.biplane(&["switch", "shop"]);
    assert!(
        code == Some(1) && output.contains("rule `stays`: 0 of shop would be left on east"),
        "{output}"
    );
    assert!(output.contains("--override"), "{output}");
    let (code, output) = world.biplane(&["switch", "shop", "--dry-run"]);
    assert!(code == Some(1) && output.contains("rule `stays`"), "{output}");
    let (code, output) = world.biplane(&["switch", "shop", "--override", "stays"]);
    assert_eq!(code, Some(0), "{output}");
    world.wait_for_users_on(WEST);
    assert_eq!(world.last_ended()["skipped"][0], "rule stays");
    let (_, output) = world.biplane(&["status", "--all"]);
    assert!(output.contains("rule `stays` is broken"), "{output}");
}

#[test]
fn two_person_group_switches_only_after_second_approval() {
    let two = "[groups.shop]\ntwo_persons = true\n";
    let world = World::steady_of(|text| text.replacen("[groups.shop]\n", two, 1));
    let (code, output) = world.biplane(&["switch", "shop"]);
    assert!(code == Some(1) && output.contains("--with-approval"), "{output}");
    let ann = admin(&world, &["token", "create", "ann", "--role", "operator"]);
    let ann = Client::with_token(&world, &ann);
    let propose = ["switch", "shop", "--with-approval", "--reason", "works", "--no-wait"];
    let (code, output) = ann.run(&propose);
    assert!(code == Some(0) && output.contains("another person must approve"), "{output}");
    let ask = output.split_whitespace().next().expect("an ask").trim_end_matches(':').to_owned();
    let (code, output) = ann.run(&["approve", &ask]);
    assert!(code == Some(1) && output.contains("cannot also approve it"), "{output}");
    let (code, output) = world.biplane(&["approve", &ask]);
    assert!(code == Some(0) && output.contains("shop is on west"), "{output}");
    world.wait_for_users_on(WEST);
    assert_eq!(world.last_ended()["by"], "ann, approved by admin");
}

#[test]
fn outage_report_is_rendered_in_every_format() {
    let mut world = World::steady();
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    let id = world.last_ended()["id"].as_str().unwrap().to_owned();
    let (code, output) = world.biplane(&["report", &id]);
    assert!(code == Some(0) && output.contains("Biplane switched the route to west"), "{output}");
    assert!(output.contains("recovered") && output.contains("in time (10 min)"), "{output}");
    let (_, page) = world.biplane(&["report", "--format", "html"]);
    assert!(
        page.starts_with("<!doctype html>") && page.contains(". Unhealthy on east: "),
        "{page}"
    );
    let (_, text) = world.biplane(&["report", "--format", "md"]);
    assert!(text.starts_with("# Outage of shop"), "{text}");
    let (_, json) = world.biplane(&["--json", "report", "--goals", "1ms,1ms,1ms"]);
    let report: serde_json::Value = serde_json::from_str(&json).expect("it is JSON");
    assert_eq!((&report["outage"], &report["stages"][0]["in_time"]), (&true.into(), &false.into()));
    let (code, output) = world.biplane(&["report", "--months"]);
    assert!(code == Some(0) && output.contains("RECOVERED IN TIME"), "{output}");
}
