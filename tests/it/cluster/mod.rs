//! End-to-end tests of a cluster of real processes under faults. They check that the expected
//! actions happen, and no others.

mod access;
mod agents;
mod alarms;
mod assistants;
mod audit;
mod certificates;
mod clocks;
mod config;
mod disk;
mod drills;
mod events;
mod fail_static;
mod fault_drills;
mod gateway_lease;
mod hooks;
mod identity;
mod incidents;
mod journal;
mod leader;
mod load;
mod login;
mod members;
pub(crate) mod metrics;
mod mirror;
mod modes;
mod observers;
mod pasts;
mod paths;
mod released;
pub(crate) mod senses;
mod service;
mod shifts;
mod storefront;
mod systemd;
mod terminal;
mod told;
mod two_sites;
mod wake;
mod what_if;
mod witness;

use std::net::SocketAddr;

use rustix::process::Signal;
use serde_json::Value;

use super::world::{EAST, WEST, World};
use crate::evidence::TestDir;

/// Asserts that there were exactly `count` switchovers, and that the last was automatic, completed
/// and backed by at least two health votes. Returns its record.
fn assert_last_was_failover(world: &World, count: usize) -> Value {
    let all = world.switchovers();
    assert_eq!(all.len(), count, "{all:#?}");
    let last = world.last_ended();
    assert_eq!((&last["kind"], &last["state"]), (&"automatic".into(), &"done".into()), "{last:#}");
    assert!(last["ballots"].as_object().is_some_and(|ballots| ballots.len() >= 2), "{last:#}");
    last
}

#[test]
fn killed_plane_causes_failover_without_failback() {
    let mut world = World::steady();
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);
    assert_last_was_failover(&world, 1);
}

#[test]
fn paused_plane_causes_failover() {
    let world = World::steady();
    world.signal_plane(EAST, Signal::STOP);
    world.wait_for_users_on(WEST);
    world.signal_plane(EAST, Signal::CONT);
    world.wait_until_healthy(WEST);
    assert_last_was_failover(&world, 1);
}

#[test]
fn cli_distinguishes_wrong_port_ca_and_token() {
    let world = World::steady();
    let dir = world.cluster_dir();
    let output = |words: &str| {
        let mut command = std::process::Command::new(super::process::BIPLANE);
        let ended = command.args(["status", "--dir"]).arg(&dir).output().unwrap();
        assert!(!ended.status.success());
        let output = String::from_utf8(ended.stderr).unwrap();
        assert!(output.contains(words), "{output}");
    };
    let changed = |file: &str, text: &str, words: &str| {
        let path = dir.join(file);
        let was = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, text).unwrap();
        output(words);
        std::fs::write(&path, was).unwrap();
    };
    let client = |port: SocketAddr| {
        format!("controllers = [\"{port}\"]\nca = \"ca.crt\"\ntoken = \"token\"\n")
    };
    changed("client.toml", &client(world.member(0)), "not the `peer` one");
    changed("client.toml", &client(world.gateway()), "does not speak TLS");
    changed("token", "bp_another\n", "token");
    let other = TestDir::new();
    let new = other.path().join("other");
    let mut init = std::process::Command::new(super::process::BIPLANE);
    assert!(
        init.arg("init")
            .arg(&new)
            .args(["--controllers", "a,b,c"])
            .output()
            .unwrap()
            .status
            .success()
    );
    let ca = std::fs::read_to_string(new.join("ca.crt")).unwrap();
    changed("ca.crt", &ca, "is not signed by the CA in ca.crt");
}

#[test]
fn operator_freezes_drains_and_switches_with_the_cli() {
    let world = World::steady();
    let biplane = |args: &[&str]| world.biplane(args);
    let guards = [
        (&["freeze", "shop", "--reason", "a release"][..], "frozen by admin: a release"),
        (&["freeze", "--all"], "frozen by admin: no reason given"),
        (&["exclude", "west", "--reason", "works"], "works"),
    ];
    for (command, shown) in guards {
        let (code, output) = biplane(command);
        assert_eq!(code, Some(0), "{output}");
        let (_, output) = biplane(&["status", "--all"]);
        assert!(output.contains(shown), "{output}");
    }
    let (code, output) = biplane(&["switch", "shop", "--to", "west"]);
    assert!(code == Some(1) && output.contains("works"), "{output}");
    for command in [&["thaw", "shop"][..], &["thaw", "--all"], &["include", "west"]] {
        let (code, output) = biplane(command);
        assert_eq!(code, Some(0), "{output}");
    }
    let (_, output) = biplane(&["status", "--all"]);
    assert!(!output.contains("frozen") && !output.contains("works"), "{output}");
    let (code, output) = biplane(&["switch", "shop", "--dry-run"]);
    assert!(code == Some(0) && output.contains("from east to west"), "{output}");
    world.seen_on(EAST).unwrap();
    let (code, output) = biplane(&["switch", "shop", "--to", "west", "--reason", "a drill"]);
    assert!(code == Some(0) && output.contains("shop is on west"), "{output}");
    world.seen_on(WEST).unwrap();
    let (code, output) = biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(1), "it is there already: {output}");
    let (code, output) = biplane(&["switch", "shop", "--to", "east", "--epoch", "1.1"]);
    assert_eq!(code, Some(1), "an old epoch: {output}");
    let (code, output) = biplane(&["explain", "last"]);
    assert!(code == Some(0) && output.contains("a drill"), "{output}");
    let (code, output) = biplane(&["explain", "shop"]);
    assert!(code == Some(0) && output.contains("shop has been on west"), "{output}");
    let (code, output) = biplane(&["status", "--json"]);
    let status: Value = serde_json::from_str(&output).unwrap();
    assert!(code == Some(0) && status["groups"][0]["plane"] == "west", "{output}");
    let (code, output) = biplane(&["switch", "shop", "--json"]);
    let record: Value = serde_json::from_str(&output).unwrap();
    assert!(code == Some(0) && record["state"] == "done", "{output}");
    world.wait_until_healthy(EAST);
}

#[test]
fn acknowledged_switchover_survives_killing_all_nodes() {
    let mut world = World::steady();
    let moved = world.api().switch(WEST, "first").unwrap();
    assert_eq!(world.last_ended()["id"], moved.as_str());
    (0..3).for_each(|node| world.kill_node(node));
    (0..3).for_each(|node| world.start_node(node));
    world.wait_until_healthy(WEST);
    let all = world.switchovers();
    assert_eq!(all.len(), 1, "{all:#?}");
    assert_eq!(all[0]["id"], moved.as_str());
    let again = world.api().switch(WEST, "first").unwrap();
    assert_eq!(again, moved, "the same key is the same switchover, after a restart too");
}
