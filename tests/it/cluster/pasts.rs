//! Tests nodes whose local state contradicts the cluster's history: a cluster file that lacks
//! members, and disks rolled back to old copies.

use std::fs;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, WEST, World};

#[test]
fn node_refuses_to_start_if_cluster_file_lacks_members() {
    let mut world = World::steady();
    let file = world.file("cluster.toml");
    let whole = fs::read_to_string(&file).unwrap();
    let mut kept = String::new();
    let mut lost = false;
    for line in whole.lines() {
        if line.starts_with('[') {
            lost = matches!(line, "[members.a]" | "[members.c]");
        }
        if !lost {
            kept = kept + line + "\n";
        }
    }
    assert!(kept.contains("[members.b]") && kept.len() < whole.len(), "{kept}");
    world.kill_node(1);
    fs::write(&file, kept).unwrap();
    world.start_node(1);
    let output = world.node_refuses(1);
    assert!(
        output.contains("names the controllers 2, but this cluster was created with 1, 2, 3"),
        "{output}"
    );
    assert!(output.contains("Put the controllers back"), "{output}");
    fs::write(&file, whole.replacen("[planes.", "# Another text, the same meaning.\n[planes.", 1))
        .unwrap();
    world.start_node(1);
    world.wait_until_healthy(EAST);
}

#[test]
fn differing_cluster_file_is_reported_in_log_and_status() {
    let mut world = World::steady();
    let file = world.file("cluster.toml");
    let whole = fs::read_to_string(&file).unwrap();
    let other = whole.replacen("fall = 3", "fall = 5", 1);
    assert_ne!(whole, other);
    world.kill_node(2);
    fs::write(&file, other).unwrap();
    world.start_node(2);
    world.node_mut(2).wait_for_line("cluster file differs from the active configuration", LIMIT);
    until(LIMIT, || {
        let status = world.api_of(2).get("/v1/status")?;
        let warnings = status["warnings"].to_string();
        if warnings.contains("cluster file of controller") { Ok(()) } else { Err(warnings) }
    });
}

/// Raft cannot survive the rollback of a majority. The member that still has the newer log must not
/// keep serving as if nothing had happened.
#[test]
fn member_with_newer_log_leaves_rolled_back_majority() {
    let mut world = World::steady();
    (0..3).for_each(|node| world.kill_node(node));
    let data =
        |world: &World, node: usize| world.file(&format!("{}/data/biplane.redb", NODES[node]));
    let copies = [0, 1].map(|node| fs::read(data(&world, node)).unwrap());
    (0..3).for_each(|node| world.start_node(node));
    world.wait_until_healthy(EAST);
    world.api().switch(WEST, "there").unwrap();
    world.wait_until_healthy(WEST);
    (0..3).for_each(|node| world.kill_node(node));
    for (node, copy) in copies.iter().enumerate() {
        fs::write(data(&world, node), copy).unwrap();
        world.start_node(node);
    }
    until(LIMIT, || world.api().get("/v1/groups/shop").map(drop));
    // The two rolled-back nodes have elected a leader and are on the old route. Start the third.
    world.start_node(2);
    world.node_mut(2).wait_for_line("has forgotten what it had acknowledged", LIMIT);
    until(LIMIT, || match world.api_of(2).text("/readyz") {
        Ok(output) => Err(format!("ready: {output}")),
        Err(why) if why.contains("not ready: it takes no part") => Ok(()),
        Err(why) => Err(why),
    });
    assert!(world.api_of(2).get("/v1/status").is_err(), "no linearizable answer from it");
    until(LIMIT, || {
        let status = world.api_of(0).get("/v1/status")?;
        let role = &status["members"][2]["role"];
        if role == "apart" { Ok(()) } else { Err(status["members"].to_string()) }
    });
}
