//! Tests processes whose disks fill up while they are running.

use std::process::Command;

use super::super::process::{BIPLANE, until};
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
    assert!(
        output.contains("make room") && output.contains("start the controller again"),
        "{output}"
    );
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

#[test]
fn gateway_that_cannot_store_its_routes_raises_an_alarm_until_it_can() {
    let world = World::steady();
    let wait_for_alarm = |is_open: bool| {
        until(LIMIT, || {
            let alarms = world.api().get("/v1/alarms")?.to_string();
            if alarms.contains("cannot write routes.json") == is_open {
                Ok(())
            } else {
                Err(alarms)
            }
        });
    };
    // On a busy machine, a switchover may be abandoned.
    let switch = |name: &str, plane: usize| {
        until(LIMIT, || {
            world.biplane(&["switch", "shop", "--to", name]);
            world.through_gateway().is(plane)
        });
    };
    // A directory in the place of the draft fails each write, as a full disk does.
    let draft = world.file("gateway-1/routes.json.new");
    until(LIMIT, || std::fs::create_dir(&draft).map_err(|error| error.to_string()));
    switch("west", WEST);
    wait_for_alarm(true);
    std::fs::remove_dir(&draft).unwrap();
    switch("east", EAST);
    wait_for_alarm(false);
}

#[test]
fn token_that_cannot_be_written_is_reported_as_lost() {
    let world = World::steady();
    super::access::admin(&world, &["token", "create", "first", "--role", "viewer"]);
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let mut command = Command::new(BIPLANE);
    command.args(["token", "create", "ann", "--role", "viewer"]);
    let ended = command.env("BIPLANE_DIR", world.cluster_dir()).stdout(full).output().unwrap();
    let output = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.code() == Some(1) && output.contains("token revoke ann"), "{output}");
}

fn plane_now(world: &World) -> usize {
    until(LIMIT, || match world.api().get("/v1/status")?["groups"][0]["plane"].as_str() {
        Some("west") => Ok(WEST),
        Some("east") => Ok(EAST),
        other => Err(format!("{other:?}")),
    })
}
