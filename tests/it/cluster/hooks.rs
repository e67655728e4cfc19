//! Tests the hooks that a switchover runs on the leader's host, and the CLI commands that pause,
//! resume and skip them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use serde_json::Value;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, WEST, World};

/// Installs a script at the path that the cluster file calls `/HOOKS/NAME`, and allows every node
/// to run it.
pub(super) fn install(world: &World, name: &str, script: &str) {
    let dir = world.file("hooks");
    fs::create_dir(&dir).unwrap();
    let program = dir.join(name);
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    let cluster = world.cluster_dir().join("cluster.toml");
    let text = fs::read_to_string(&cluster).unwrap();
    fs::write(&cluster, text.replace("/HOOKS", &dir.display().to_string())).unwrap();
    for node in NODES {
        let file: PathBuf = world.file(&format!("{node}/controller.toml"));
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, format!("exec = [\"{}\"]\n{text}", dir.display())).unwrap();
    }
}

/// Starts a cluster whose group has `before` and `after` hooks, which log their environment and
/// arguments. The file `manner` controls whether the `before` hook succeeds, fails or waits.
fn hooked() -> World {
    let edit = |text: String| {
        let hooks = "[groups.shop.hooks]\nbefore = [\"/HOOKS/hook.sh\", \"one\"]\nafter = [\"/HOOKS/hook.sh\"]\n\
                     before_timeout = \"60s\"\n\n";
        text.replacen("[groups.shop]\n", &format!("{hooks}[groups.shop]\n"), 1)
    };
    let prepare = |world: &World| {
        let (told, manner) = (world.file("told"), world.file("manner"));
        fs::write(&manner, "well").unwrap();
        let script = format!(
            "#!/bin/sh\nenv | grep ^BIPLANE_ | sort | tr '\\n' ' ' >> {told}; echo \"$@\" >> {told}\n\
             test $BIPLANE_HOOK = after && exec echo everybody knows\n\
             while grep -q waits {manner}; do sleep 0.02; done\n\
             grep -q well {manner} && exit 0\necho the night shift says no >&2; exit 3\n",
            told = told.display(),
            manner = manner.display()
        );
        install(world, "hook.sh", &script);
    };
    World::steady_of_prepared(edit, prepare)
}

fn told(world: &World) -> Vec<String> {
    let text = fs::read_to_string(world.file("told")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn last(world: &World) -> Value {
    until(LIMIT, || world.api().get("/v1/switchovers/last"))
}

fn last_is(world: &World, state: &str) {
    until(LIMIT, || {
        let record = world.api().get("/v1/switchovers/last")?;
        if record["state"] == state { Ok(()) } else { Err(format!("{record:#}")) }
    });
}

#[test]
fn hooks_run_around_switchover_and_can_be_paused_or_skipped() {
    let world = hooked();
    let manner = |words: &str| fs::write(world.file("manner"), words).unwrap();
    // The hook fails: the route stays, and the command says why.
    manner("badly");
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(exit, Some(1), "{output}");
    assert!(output.contains("hook `before` failed") && output.contains("night shift"), "{output}");
    assert!(world.seen_on(EAST).is_ok());
    // While the hook runs, the operator pauses and resumes the switchover, and then skips the hook.
    manner("waits");
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "west", "--no-wait"]);
    assert_eq!(exit, Some(0), "{output}");
    last_is(&world, "preparing");
    let (exit, output) = world.biplane(&["switchover", "pause", "last"]);
    assert_eq!(exit, Some(0), "{output}");
    last_is(&world, "paused");
    let (exit, output) = world.biplane(&["switchover", "retry", "last"]);
    assert!(exit != Some(0) && output.contains("paused"), "{output}");
    let (exit, _) =
        world.biplane(&["switchover", "resume", "last", "--reason", "the shift is over"]);
    assert_eq!(exit, Some(0));
    last_is(&world, "preparing");
    assert!(world.seen_on(EAST).is_ok());
    let (exit, output) = world.biplane(&["switchover", "skip", "last"]);
    assert_eq!(exit, Some(0), "{output}");
    manner("well");
    last_is(&world, "done");
    world.wait_for_users_on(WEST);
    let record = until(LIMIT, || {
        let record = last(&world);
        if record["hooks"][1]["hook"] == "after" { Ok(record) } else { Err(format!("{record:#}")) }
    });
    assert_eq!(record["hooks"][0]["skipped_by"], "admin", "{record:#}");
    assert_eq!(record["hooks"][1]["text"], "everybody knows", "{record:#}");
    let (_, explained) = world.biplane(&["explain", "last"]);
    assert!(explained.contains("hook `before`: skipped by admin"), "{explained}");
    // Switch back, with both hooks succeeding.
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "east"]);
    assert_eq!(exit, Some(0), "{output}");
    world.wait_for_users_on(EAST);
    let told = until(LIMIT, || {
        let told = told(&world);
        let after = told.iter().filter(|line| line.contains("BIPLANE_HOOK=after")).count();
        if after == 2 { Ok(told) } else { Err(format!("{told:?}")) }
    });
    let before = told.iter().rfind(|line| line.contains("BIPLANE_HOOK=before")).unwrap();
    for word in
        ["BIPLANE_GROUP=shop", "BIPLANE_FROM=west", "BIPLANE_TO=east", "BIPLANE_KIND=planned"]
    {
        assert!(before.contains(word), "{before}");
    }
    assert!(before.ends_with("one") && before.contains("BIPLANE_TIMEOUT_MS=60000"), "{before}");
}
