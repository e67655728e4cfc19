//! Tests a cluster whose leader has a wrong wall clock.

use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use biplane_harness::preload::faketime;

use super::super::process::{BIPLANE, until};
use super::super::world::{EAST, LIMIT, NODES, World};

const DAY_MS: u64 = 86_400_000;

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis().try_into().unwrap()
}

/// Returns a `biplane` command whose wall clock has the offset in the file `clock`.
fn with_clock(world: &World, clock: &str) -> Command {
    let mut command = Command::new(BIPLANE);
    command.env("LD_PRELOAD", faketime().unwrap()).env("BIPLANE_DIR", world.cluster_dir());
    command.env("FAKETIME_TIMESTAMP_FILE", world.file(clock)).env("FAKETIME_CACHE_DURATION", "1");
    command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("NO_FAKE_STAT", "1");
    command
}

#[test]
#[ignore = "needs libfaketime"]
fn wrong_clock_of_leader_affects_neither_token_dates_nor_cluster_time() {
    let mut world = World::steady();
    for (node, name) in NODES.into_iter().enumerate() {
        let clock = format!("{name}.clock");
        std::fs::write(world.file(&clock), "+0").unwrap();
        world.kill_node(node);
        world.start_node_by(node, with_clock(&world, &clock));
    }
    world.wait_until_healthy(EAST);
    let leader = world.leader();
    let clock = format!("{}.clock", NODES[leader]);
    std::fs::write(world.file(&clock), "+40d").unwrap();
    let api = world.api_of(leader);
    until(LIMIT * 2, || {
        let own = api.get("/v1/status")?["members"][leader]["clock_ms"].as_u64();
        own.filter(|ms| *ms > 39 * DAY_MS).map(drop).ok_or_else(|| format!("the offset is {own:?}"))
    });

    // The command runs on the host with the wrong clock.
    let create = ["token", "create", "ann", "--role", "viewer", "--days", "2"];
    let created = with_clock(&world, &clock).args(create).output().unwrap();
    assert!(created.status.success(), "{created:?}");
    let token = &api.get("/v1/tokens").unwrap()["ann"];
    assert!(token["made"]["at"].as_u64().unwrap().abs_diff(now_ms()) < DAY_MS, "{token}");
    assert!(token["expires"].as_u64().unwrap().abs_diff(now_ms() + 2 * DAY_MS) < DAY_MS, "{token}");
    // The controller judges the expiry of tokens by this time.
    let time = api.get("/v1/whoami").unwrap()["now"].as_u64().unwrap();
    assert!(time.abs_diff(now_ms()) < DAY_MS, "{time}");
}
