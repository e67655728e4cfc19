//! Tests that a stale file, a rename, a typo and their undo move no users.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::super::super::process::{BIPLANE, until};
use super::super::super::world::{EAST, LIMIT, WEST, World};
use super::super::agents::exclusive;
use super::super::certificates::{east_is_active, read, start_agent};
use super::{in_force, run_ok, version, written};

/// Writes a copy of the active cluster file without its group, route and zone. Returns its path.
fn cut_short(world: &World) -> String {
    let text = in_force(world);
    let (group, timing) = (text.find("[groups.shop]").unwrap(), text.find("[timing]").unwrap());
    written(world, &text, &[(&text[group..timing], "")])
}

/// Joins the lines that a command has wrapped.
fn unwrapped(output: &str) -> String {
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn wait_for_words(world: &World, args: &[&str], words: &str) {
    until(LIMIT, || {
        let (_, output) = world.biplane(args);
        if unwrapped(&output).contains(words) { Ok(()) } else { Err(output) }
    });
}

#[test]
fn undo_of_a_removal_resumes_an_exclusive_group_on_its_last_plane() {
    let world = World::steady_of(exclusive);
    let _agents = ["east", "west"].map(|plane| start_agent(&world, plane));
    east_is_active(&world);
    run_ok(&world, &["switch", "shop", "--to", "west"]);
    run_ok(&world, &["freeze", "shop", "--reason", "a release"]);
    let on_east = read(&world, "east.hooks");

    let file = cut_short(&world);
    let (code, output) = world.biplane(&["config", "apply", &file, "--no-removals"]);
    assert_eq!((code, version(&world)), (Some(1), 1.into()), "{output}");
    for ended in ["group shop: on west", "a release", "agents stop", "route shop", "zone world"] {
        assert!(unwrapped(&output).contains(ended), "{ended}: {output}");
    }
    run_ok(&world, &["config", "apply", &file, "--yes"]);
    let undo = ["config", "apply", "--kept", "1"];
    wait_for_words(&world, &undo, "configuration 3 is active");
    until(LIMIT, || {
        let hooks = read(&world, "west.hooks");
        if hooks.matches("activate").count() == 2 { Ok(()) } else { Err(hooks) }
    });
    world.wait_for_users_on(WEST);
    assert_eq!(read(&world, "east.hooks").matches("activate").count(), 1, "{on_east}");
    assert!(run_ok(&world, &["status", "--all"]).contains("a release"));
}

#[test]
fn typo_in_an_endpoint_and_a_rename_move_no_users() {
    let mut world = World::steady();
    let first = in_force(&world);
    let cart = first.lines().skip_while(|line| *line != "[services.cart]").nth(1).unwrap();
    let typo = written(&world, &first, &[(cart, &cart.replacen("127.0.0.11", "127.0.0.13", 1))]);
    let (code, output) = world.biplane(&["config", "apply", &typo, "--no-removals"]);
    assert_eq!((code, version(&world)), (Some(1), 1.into()), "{output}");
    let output = run_ok(&world, &["config", "apply", &typo]);
    assert!(unwrapped(&output).contains("but not the new address 127.0.0.13"), "{output}");
    wait_for_words(&world, &["explain", "shop"], "have not passed on the active plane");
    world.wait_for_users_on(EAST);
    assert!(world.switchovers().is_empty());

    // After the typo is undone, a failure of the check causes a failover again.
    run_ok(&world, &["config", "apply", "--kept", "1"]);
    world.wait_until_healthy(EAST);
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.last_ended();

    let renamed = first.replace("group = \"shop\"", "group = \"store\"");
    let table = ("[groups.shop]", "[groups.store]\nrenamed_from = \"shop\"");
    let renamed = written(&world, &renamed, &[table]);
    let output = run_ok(&world, &["config", "apply", &renamed, "--no-removals"]);
    assert!(output.contains("shop is renamed to store, and stays on west"), "{output}");
    world.wait_for_users_on(WEST);
    world.start_plane(EAST);
    until(LIMIT, || match world.biplane(&["switch", "store", "--to", "east"]) {
        (Some(0), _) => Ok(()),
        (_, output) => Err(output),
    });
    world.wait_for_users_on(EAST);
    run_ok(&world, &["config", "apply", "--kept", "1", "--no-removals"]);
    world.wait_until_healthy(EAST);
}

#[test]
#[ignore = "needs script from util-linux"]
fn removal_at_a_terminal_needs_a_confirmation() {
    let world = World::steady();
    let file = cut_short(&world);
    // script(1) runs the command at a terminal, and types its own standard input there.
    let at_terminal = |arguments: &str, typed: &str| {
        let mut script = Command::new("script")
            .args(["-qec", &format!("'{BIPLANE}' config apply {arguments}"), "/dev/null"])
            .env("BIPLANE_DIR", world.cluster_dir())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut keyboard = script.stdin.take().unwrap();
        keyboard.write_all(typed.as_bytes()).unwrap();
        let ended = script.wait_with_output().unwrap();
        let asked = String::from_utf8_lossy(&ended.stdout).contains("Type yes");
        (ended.status.code(), asked, version(&world))
    };
    assert_eq!(at_terminal(&file, "\n"), (Some(1), true, 1.into()));
    // The wrong version is an obstacle in the dry run. Other obstacles can pass at any moment.
    assert_eq!(at_terminal(&format!("{file} --version 9"), "\n"), (Some(1), true, 1.into()));
    assert_eq!(at_terminal(&file, "yes\n"), (Some(0), true, 2.into()));
    assert_eq!(at_terminal("--kept 1", ""), (Some(0), false, 3.into()));
    assert_eq!(at_terminal("--kept 2 --yes", ""), (Some(0), false, 4.into()));
}

#[test]
fn diff_warns_of_a_key_without_effect() {
    let world = World::steady();
    let idle = ("kind = \"http\"", "kind = \"http\"\ntls_verify = true");
    let output = run_ok(&world, &["config", "diff", &written(&world, &in_force(&world), &[idle])]);
    assert!(output.contains("tls_verify`: does nothing"), "{output}");
}
