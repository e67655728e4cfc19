//! Tests drills with real processes, including an aborted drill and one that a real plane failure
//! interrupts.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::Value;

use super::metrics::metrics;
use crate::process::until;
use crate::world::{EAST, LIMIT, UserOutcome, WEST, World, get};

/// Waits until `field` of the latest drill equals `value`, and returns the drill with its
/// switchovers.
fn drill_is(world: &World, field: &str, value: &str) -> Value {
    until(LIMIT, || {
        let last = world.api().get("/v1/drills/last")?;
        if last[field] == value { Ok(last) } else { Err(last.to_string()) }
    })
}

#[test]
fn drill_switches_there_and_back_without_failed_requests() {
    let world = World::steady();
    let (code, output) = world.biplane(&["drill", "plan", "shop"]);
    assert!(code == Some(0) && output.contains("\nno obstacles now\n"), "{output}");
    let (over, gateway) = (AtomicBool::new(false), world.gateway());
    let (output, received) = std::thread::scope(|scope| {
        let over = &over;
        let users = scope.spawn(move || {
            let mut received = Vec::new();
            while !over.load(Ordering::Relaxed) {
                received.push(get(gateway));
            }
            received
        });
        let args =
            ["drill", "start", "shop", "--stay", "1s", "--goal", "10s", "--reason", "weekly"];
        let (code, output) = world.biplane(&args);
        over.store(true, Ordering::Relaxed);
        assert_eq!(code, Some(0), "{output}");
        (output, users.join().unwrap())
    });
    assert!(output.contains("shop is served by west") && output.contains("succeeded"), "{output}");
    assert!(received.contains(&UserOutcome::Plane(WEST)), "users were there");
    let lost: Vec<&UserOutcome> =
        received.iter().filter(|received| matches!(received, UserOutcome::Fault(_))).collect();
    assert!(lost.is_empty(), "{lost:?} of {}", received.len());
    world.wait_until_healthy(EAST);
    let report = world.api().get("/v1/drills/last").unwrap();
    assert_eq!((&report["verdict"], &report["by"]), (&"succeeded".into(), &"admin".into()));
    assert_eq!(report["there"]["drill"], report["id"], "{report:#}");
    until(LIMIT, || {
        let reported = metrics(&world, 0);
        let known = "biplane_drill_succeeded_timestamp_seconds{group=\"shop\"} ";
        if reported.contains(known) { Ok(()) } else { Err(reported) }
    });
    // The gateway's count of lost connections matches what the users saw.
    until(LIMIT, || {
        let report = world.api().get("/v1/drills/last")?;
        let lost = ["there", "home_again"].map(|way| report[way]["connections_lost"].as_u64());
        if lost == [Some(0); 2] { Ok(()) } else { Err(format!("{lost:?}")) }
    });
    let (code, output) = world.biplane(&["drill", "list", "--group", "shop"]);
    assert!(code == Some(0) && output.contains("succeeded"), "{output}");
    let (code, output) = world.biplane(&["drill", "report"]);
    assert!(code == Some(0) && output.contains("drill: d"), "{output}");
}

#[test]
fn aborted_drill_switches_back_and_freeze_blocks_new_drill() {
    let world = World::steady();
    let (code, output) = world.biplane(&["drill", "start", "shop", "--stay", "1h", "--no-wait"]);
    assert_eq!(code, Some(0), "{output}");
    drill_is(&world, "state", "away");
    world.wait_for_users_on(WEST);
    let (_, output) = world.biplane(&["status"]);
    assert!(output.contains("practises a switchover of shop"), "{output}");
    let (code, output) = world.biplane(&["drill", "start", "shop"]);
    assert!(code == Some(1) && output.contains("is in progress"), "{output}");
    // The latest drill is the refused one, but `abort` must find the running one.
    let (code, output) = world.biplane(&["drill", "abort", "--reason", "enough"]);
    assert!(code == Some(0) && output.contains("interrupted"), "{output}");
    world.wait_until_healthy(EAST);
    world.biplane(&["freeze", "shop", "--reason", "a release"]);
    let (code, output) = world.biplane(&["drill", "start", "shop"]);
    assert!(code == Some(1) && output.contains("frozen: a release"), "{output}");
    let (code, output) = world.biplane(&["drill", "abort"]);
    assert!(code == Some(1) && output.contains("no drill is running"), "{output}");
    let (code, output) = world.biplane(&["drill", "start", "shop", "--no-wait"]);
    assert!(code == Some(1) && output.contains("refused"), "{output}");
}

#[test]
fn scheduled_drill_runs_and_is_recorded_as_scheduled() {
    let regular = "[groups.shop.drill]\nat = \"* * * * *\"\nstay = \"1s\"\n";
    let world = World::steady_of(|text| format!("{text}\n{regular}"));
    let (_, output) = world.biplane(&["drill", "list"]);
    let ended = until(LIMIT.max(Duration::from_secs(90)), || {
        let last = world.api().get("/v1/drills/last")?;
        if last["state"] == "ended" { Ok(last) } else { Err(format!("{last}; {output}")) }
    });
    assert_eq!((&ended["verdict"], &ended["by"]), (&"succeeded".into(), &"schedule".into()));
    assert!(ended["scheduled"].is_u64() || ended["scheduled"].is_string(), "{ended:#}");
    world.wait_for_users_on(EAST);
}

#[test]
fn controller_drill_changes_leader_without_switchover() {
    let world = World::steady();
    let before = world.leader();
    let args = ["drill", "start", "shop", "--kind", "controllers", "--stay", "500ms"];
    let (code, output) = world.biplane(&args);
    assert!(code == Some(0) && output.contains("another controller led after"), "{output}");
    assert_ne!(world.leader(), before);
    world.wait_until_healthy(EAST);
    let report = world.api().get("/v1/drills/last").unwrap();
    assert!(report["there"].is_null() && report["to"] == report["home"], "{report:#}");
}

#[test]
fn plane_failure_during_drill_moves_users_back_immediately() {
    let mut world = World::steady();
    let (code, output) = world.biplane(&["drill", "start", "shop", "--stay", "1h", "--no-wait"]);
    assert_eq!(code, Some(0), "{output}");
    drill_is(&world, "state", "away");
    world.kill_plane(WEST);
    world.wait_for_users_on(EAST);
    let ended = drill_is(&world, "state", "ended");
    assert!(ended["verdict"] == "interrupted" || ended["verdict"] == "failed", "{ended:#}");
    world.start_plane(WEST);
    world.wait_until_healthy(EAST);
}

#[test]
fn outage_drill_causes_failover_recorded_as_simulated() {
    let world = World::steady();
    let args = ["drill", "start", "shop", "--kind", "outage", "--stay", "1s"];
    let (code, output) = world.biplane(&args);
    assert!(code == Some(0) && output.contains("succeeded"), "{output}");
    let report = world.api().get("/v1/drills/last").unwrap();
    let there = &report["there"];
    assert_eq!((&there["kind"], &there["drill"]), (&"automatic".into(), &report["id"]));
    assert!(there["cause"].as_str().unwrap().contains("a drill simulates an outage"), "{there:#}");
    world.wait_until_healthy(EAST);
}
