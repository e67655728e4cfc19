//! Tests `biplane controller`, which replaces and moves controllers while the cluster keeps serving.

use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::super::process::{Running, until};
use super::super::world::{EAST, LIMIT, NODES, WEST, World};
use super::certificates::{
    done, east_is_active, read, start_agent, with_observer, with_tolerant_timers,
};
use super::load::{Stop, as_user, load};

/// The exit code of a controller that was replaced.
const REPLACED: Option<i32> = Some(78);

fn path(world: &World, name: &str) -> String {
    world.file(name).to_str().unwrap().to_owned()
}

/// Retries a command until the cluster accepts it. The cluster must first notice that a controller
/// is gone.
fn taken(world: &World, args: &[&str]) -> String {
    until(LIMIT, || match world.biplane(args) {
        (Some(0), output) => Ok(output),
        (_, output) => Err(output),
    })
}

fn refused(world: &World, args: &[&str], words: &str) {
    let (code, output) = world.biplane(args);
    assert!(code == Some(1) && output.contains(words), "{args:?}: {code:?}: {output}");
}

/// Waits until the voting controllers have exactly these names and ids, and every replacement has
/// finished.
fn members_are(world: &World, wanted: &[(&str, u64)]) {
    until(2 * LIMIT, || {
        let (members, changes) =
            (world.api().get("/v1/members")?, world.api().get("/v1/members/changes")?);
        let members = members.as_array().unwrap().iter().filter(|it| it["kind"] != "observer");
        let well = members.filter(|it| it["role"] == "leader" || it["role"] == "follower");
        let mut found: Vec<_> =
            well.map(|it| (it["name"].as_str().unwrap(), it["id"].as_u64().unwrap())).collect();
        found.sort_unstable();
        let released =
            changes["retired"].as_object().unwrap().values().all(|it| it["released"] == true);
        let ended = released && changes["replacement"].is_null();
        if found == wanted && ended { Ok(()) } else { Err(format!("{found:?} {changes}")) }
    });
}

/// Kills a controller and starts a replacement with an empty disk. The old directory is renamed to
/// `old`.
fn replace_with_empty_disk(world: &mut World, node: usize) {
    let name = NODES[node];
    world.kill_node(node);
    taken(world, &["controller", "replace", name, "--no-wait", "--out", &path(world, "new")]);
    let _ = std::fs::remove_dir_all(world.file("old"));
    std::fs::rename(world.file(name), world.file("old")).unwrap();
    std::fs::rename(world.file("new"), world.file(name)).unwrap();
    world.start_node(node);
}

/// `tests/campaign replace` runs more rounds.
#[test]
fn controller_with_lost_disk_is_replaced_without_failed_requests() {
    let rounds = std::env::var("BIPLANE_REPLACEMENTS").map_or(1, |rounds| rounds.parse().unwrap());
    let mut world = World::steady_of(with_tolerant_timers);
    let _agents = ["east", "west"].map(|plane| start_agent(&world, plane));
    let hooks = east_is_active(&world);
    let (gateway, stop, first) = (world.gateway(), AtomicBool::new(false), world.leader());
    let (mut ids, mut took) = ([("a", 1), ("b", 2), ("c", 3)], Vec::new());
    let results = std::thread::scope(|scope| {
        let stops = Stop(&stop);
        let user = || load(&stop, Duration::from_millis(8), |_| as_user(gateway));
        let users = [(); 4].map(|()| scope.spawn(user));
        for (round, id) in (0..rounds).zip(4..) {
            let (node, began) = ((first + round) % NODES.len(), Instant::now());
            replace_with_empty_disk(&mut world, node);
            ids[node].1 = id;
            members_are(&world, &ids);
            took.push(began.elapsed());
            world.wait_until_healthy(EAST);
        }
        drop(stops);
        users.map(|thread| thread.join().unwrap())
    });
    let sent: usize = results.iter().map(|(sent, _)| sent).sum();
    println!("{sent} requests; from the loss of the disk to the new controller's vote: {took:.1?}");
    for (sent, failures) in results {
        assert!(
            sent > 0 && failures.is_empty(),
            "{} of {sent}: {:?}",
            failures.len(),
            failures.first()
        );
    }
    assert_eq!(world.switchovers(), Vec::<Value>::new());
    assert_eq!(read(&world, "east.hooks"), hooks, "the service never stopped");
}

#[test]
fn fully_replaced_cluster_rejects_old_disk_and_still_fails_over() {
    let mut world = World::steady_of(with_observer);
    world.start_observer("probe");
    let first_file = read(&world, "cluster.toml");
    let mut ids = [("a", 1), ("b", 2), ("c", 3)];
    // The observer has id 101.
    for (node, id) in (0..NODES.len()).zip(102..) {
        replace_with_empty_disk(&mut world, node);
        // The replacement may have finished by itself already.
        world.biplane(&["controller", "promote", NODES[node]]);
        ids[node].1 = id;
        members_are(&world, &ids);
        world.wait_until_healthy(EAST);
    }

    // A file that lists the replaced controllers can still be applied. The current controllers stay
    // in the configuration.
    std::fs::write(world.file("git.toml"), first_file.replace("ttl = 1", "ttl = 2")).unwrap();
    let output = taken(&world, &["config", "apply", &path(&world, "git.toml")]);
    assert!(output.contains("controllers that have been replaced, so [controllers]"), "{output}");
    taken(&world, &["config", "apply", "--kept", "1"]);
    let active = taken(&world, &["config", "show"]);
    assert!(active.contains("id = 104") && active.contains("ttl = 1\n"), "{active}");

    // Start the old disk of `c` alongside its successor, with its original cluster file.
    let text = read(&world, "old/controller.toml").replace("../cluster.toml", "cluster.toml");
    let listens =
        [("member", world.member(2)), ("api", world.api_address(2)), ("dns", world.dns(2))];
    let elsewhere =
        listens.map(|(key, at)| format!("{key}_listen = \"127.0.0.9:{}\"\n", at.port())).concat();
    std::fs::write(world.file("old/controller.toml"), elsewhere + &text).unwrap();
    std::fs::write(world.file("old/cluster.toml"), &first_file).unwrap();
    let mut old = Running::biplane(&["node", &path(&world, "old/controller.toml")]);
    assert_eq!(old.ended(LIMIT).code(), REPLACED, "{}", old.said.join("\n"));
    members_are(&world, &ids);

    // The observer's cluster file lists none of the new controllers. With one controller dead, the
    // failover needs the observer's vote.
    world.kill_observer("probe");
    std::fs::write(world.file("cluster.toml"), &first_file).unwrap();
    world.start_observer("probe");
    world.kill_node(0);
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    let ballots = world.last_ended()["ballots"].clone();
    assert!(["b", "c", "probe"].iter().all(|name| !ballots[name].is_null()), "{ballots}");
}

#[test]
fn live_controllers_can_be_replaced_under_new_name_or_moved() {
    let mut world = World::steady();
    let out = path(&world, "d");
    let replace = [
        "controller",
        "replace",
        "c",
        "--as",
        "d",
        "--address",
        "127.0.0.9",
        "--out",
        &out,
        "--no-wait",
    ];
    refused(&world, &[&replace[..], &["--site", "east", "--living"]].concat(), "--accept-site");
    assert!(!world.file("d").exists(), "the files of a refused request are removed");

    // A cancelled learner exits, and its id is never reused.
    let held = [&replace[..], &["--living", "--hold"]].concat();
    taken(&world, &held);
    let mut learner = Running::biplane(&["node", &format!("{out}/controller.toml")]);
    until(LIMIT, || match world.biplane(&["controller", "list"]) {
        (_, output) if output.contains("is held as a learner") => Ok(()),
        (_, output) => Err(output),
    });
    let again = [
        "controller",
        "replace",
        "b",
        "--living",
        "--address",
        "127.0.0.10",
        "--out",
        &path(&world, "x"),
    ];
    refused(&world, &again, "biplane controller cancel");
    done(&world, &["controller", "cancel"]);
    assert_eq!(learner.ended(LIMIT).code(), REPLACED, "{}", learner.said.join("\n"));
    std::fs::remove_dir_all(&out).unwrap();

    taken(&world, &held);
    let _new = Running::biplane(&["node", &format!("{out}/controller.toml")]);
    let output = done(&world, &["controller", "promote", "d"]);
    assert!(output.contains("controller d (id 5) votes"), "{output}");
    assert_eq!(world.node_mut(2).ended(LIMIT).code(), REPLACED);
    world.start_node(2);
    assert_eq!(world.node_mut(2).ended(LIMIT).code(), REPLACED, "it never starts again");
    members_are(&world, &[("a", 1), ("b", 2), ("d", 5)]);

    // The others follow `b` to a new address without a restart. The final freeze proves it: with
    // `a` dead, `d` needs `b` for a majority.
    let named = format!("127.0.0.10:{}", world.member(1).port());
    let moved = path(&world, "moved");
    world.kill_node(1);
    taken(&world, &["controller", "move", "b", "--peer-address", &named, "--out", &moved]);
    for file in ["cluster.toml", "member.crt", "member.key"] {
        std::fs::copy(format!("{moved}/{file}"), world.file(&format!("b/{file}"))).unwrap();
    }
    let text = read(&world, "b/controller.toml").replace("../cluster.toml", "cluster.toml");
    std::fs::write(world.file("b/controller.toml"), text).unwrap();
    world.start_node(1);
    members_are(&world, &[("a", 1), ("b", 2), ("d", 5)]);
    world.kill_node(0);
    taken(&world, &["freeze", "shop"]);
}
