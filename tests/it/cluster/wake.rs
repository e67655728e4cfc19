//! Tests the waking of a standby plane, by what users get.

mod deployment;

use std::fs;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, WEST, World};
use super::assert_last_was_failover;
use super::hooks::install;

/// Starts a cluster whose group has these hooks, of which `/HOOKS/hook.sh` is `script`, and stops
/// west.
fn sleeping(hooks: &str, script: impl FnOnce(&World) -> String) -> World {
    let table = format!("[groups.shop.hooks]\n{hooks}\n\n[groups.shop]\n");
    let edit = |text: String| text.replacen("[groups.shop]\n", &table, 1);
    let prepare = |world: &World| install(world, "hook.sh", &script(world));
    let mut world = World::steady_of_prepared(edit, prepare);
    world.kill_plane(WEST);
    wait_for_words(&world, &["status", "--all"], "west is asleep");
    world
}

/// Like `sleeping`, with a hook that writes its environment to the file `woken`, or fails while
/// the file `broken` exists. The test plays the platform, and starts the plane.
fn sleeping_with_stub() -> World {
    sleeping("wake = [\"/HOOKS/hook.sh\"]", |world| {
        let (woken, broken) = (world.file("woken"), world.file("broken"));
        format!(
            "#!/bin/sh\ntest -e {} && {{ echo no quota left >&2; exit 3; }}\n\
             echo $BIPLANE_HOOK $BIPLANE_TO $BIPLANE_KIND $BIPLANE_EPOCH >> {}\n",
            broken.display(),
            woken.display()
        )
    })
}

fn woken(world: &World) -> String {
    fs::read_to_string(world.file("woken")).unwrap_or_default()
}

fn wait_for_hook(world: &World, line: &str) {
    until(LIMIT, || if woken(world).contains(line) { Ok(()) } else { Err(woken(world)) });
}

/// Runs a command until its output has `words`, however its lines are wrapped. Returns its exit code.
fn wait_for_words(world: &World, command: &[&str], words: &str) -> Option<i32> {
    until(LIMIT, || {
        let (exit, output) = world.biplane(command);
        let line = output.split_whitespace().collect::<Vec<_>>().join(" ");
        if line.contains(words) { Ok(exit) } else { Err(output) }
    })
}

#[test]
fn failover_wakes_the_standby_across_a_change_of_leader_and_so_does_the_next() {
    let mut world = sleeping_with_stub();
    assert_eq!(wait_for_words(&world, &["ready", "shop"], "has never woken west"), Some(0));
    let plan = ["switch", "shop", "--to", "west", "--dry-run"];
    assert_eq!(wait_for_words(&world, &plan, "run the hook `wake`"), Some(0));
    assert_eq!(woken(&world), "");

    world.kill_plane(EAST);
    wait_for_hook(&world, "wake west automatic 1.1");
    wait_for_words(&world, &["explain", "shop"], "west is waking");
    let leader = world.leader();
    world.kill_node(leader);
    assert!(world.switchovers().is_empty());
    world.start_plane(WEST);
    world.wait_for_users_on(WEST);
    world.start_node(leader);
    assert_last_was_failover(&world, 1);
    let exit = wait_for_words(&world, &["ready", "shop"], "does not count as asleep");
    assert_ne!(exit, Some(0));

    world.kill_plane(WEST);
    wait_for_hook(&world, "wake east automatic 1.2");
    world.start_plane(EAST);
    world.wait_for_users_on(EAST);
    wait_for_words(&world, &["ready", "shop"], "the last waking of west took");
}

#[test]
fn planned_moves_keep_users_on_the_active_plane_until_the_standby_is_awake() {
    let mut world = sleeping_with_stub();
    fs::write(world.file("broken"), "").unwrap();
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert!(exit == Some(1) && output.contains("no quota left"), "{output}");
    wait_for_words(&world, &["alarms"], "the waking of west failed");
    assert_ne!(wait_for_words(&world, &["ready", "shop"], "no quota left"), Some(0));
    world.seen_on(EAST).unwrap();

    fs::remove_file(world.file("broken")).unwrap();
    world.biplane(&["switch", "shop", "--to", "west", "--no-wait"]);
    wait_for_hook(&world, "wake west planned 1.1");
    assert_eq!(world.biplane(&["switchover", "abort", "last"]).0, Some(0));
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "west", "--no-wait"]);
    assert_eq!(exit, Some(0), "{output}");
    world.seen_on(EAST).unwrap();
    world.start_plane(WEST);
    world.wait_for_users_on(WEST);
    assert_eq!(world.last_ended()["state"], "done");

    // The operator scales the old plane down, and then undoes the move.
    world.kill_plane(EAST);
    wait_for_words(&world, &["status", "--all"], "east is asleep");
    world.biplane(&["switch", "shop", "--to", "east", "--no-wait"]);
    wait_for_hook(&world, "wake east planned 1.2");
    world.seen_on(WEST).unwrap();
    world.start_plane(EAST);
    world.wait_for_users_on(EAST);
}
