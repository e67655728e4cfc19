//! Tests a node whose disk fills up while it is running.

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, WEST, World};

#[test]
fn node_with_full_disk_leaves_consensus_and_rejoins_after_restart() {
    let mut world = World::steady();
    let full = world.leader();
    world.kill_node(full);
    world.start_node_with_a_disk_to_fill(full);
    world.wait_until_healthy(EAST);
    until(LIMIT, || world.api_of(full).get("/v1/status"));
    world.fill_disk(full);
    until(LIMIT, || world.api_of((full + 1) % NODES.len()).switch(WEST, "fill"));
    until(LIMIT, || {
        let status = world.api().get("/v1/status")?;
        let role = status["members"][full]["role"].clone();
        if role == "apart" { Ok(()) } else { Err(format!("{} is {role}", NODES[full])) }
    });
    let output = world.node_mut(full).wait_for_line("has left consensus", LIMIT);
    assert!(output.contains("make room") && output.contains("start the node again"), "{output}");
    // The other nodes still carry out switchovers.
    let to = until(LIMIT, || {
        // The new leader may have carried out a request that was sent while the old one was
        // leaving.
        world.last_ended();
        let to = if plane_now(&world) == EAST { WEST } else { EAST };
        let moved = world.api().switch(to, &format!("carry-on-to-{to}"))?;
        let ended = world.last_ended()["id"].clone();
        if ended == moved.as_str() { Ok(to) } else { Err(format!("{ended} is not {moved}")) }
    });
    // On the node with the full disk, DNS follows the other nodes' route and the API serves the
    // last known state. The cluster raises an alarm.
    until(LIMIT, || world.by_dns(full).is(to));
    let routes = world.api_of(full).get("/v1/routes?stale=true").unwrap();
    assert!(routes.to_string().contains("shop"), "{routes}");
    until(LIMIT, || {
        let alarms = world.api().get("/v1/alarms")?.to_string();
        if alarms.contains("member-apart") { Ok(()) } else { Err(alarms) }
    });
    let refused = world.api_of(full).get("/v1/status").unwrap_err();
    assert!(refused.contains("make room"), "{refused}");
    let count = world.switchovers().len();
    world.kill_node(full);
    world.start_node(full);
    world.wait_until_healthy(to);
    assert_eq!(world.switchovers().len(), count, "nothing was lost");
}

fn plane_now(world: &World) -> usize {
    until(LIMIT, || match world.api().get("/v1/status")?["groups"][0]["plane"].as_str() {
        Some("west") => Ok(WEST),
        Some("east") => Ok(EAST),
        other => Err(format!("{other:?}")),
    })
}
