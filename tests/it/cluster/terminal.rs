//! Tests what a person on call sees in a terminal of 80 columns.

use std::process::{Command, Stdio};

use serde_json::Value;

use super::super::process::{BIPLANE, until};
use super::super::world::{EAST, LIMIT, WEST, World};
use super::config::run_ok;

pub(super) const COLUMNS: usize = 80;

/// Runs `biplane ARGS` on a terminal, after the shell assignments in `environment`.
pub(super) fn on_terminal(world: &World, environment: &str, args: &str) -> String {
    let line = format!("stty cols {COLUMNS} rows 24; {environment} \"$BIPLANE\" {args}");
    let ended = Command::new("script")
        .args(["--quiet", "--command", &line, "/dev/null"])
        .envs([("BIPLANE", BIPLANE), ("TERM", "xterm"), ("SHELL", "/bin/sh")])
        .env("BIPLANE_DIR", world.cluster_dir())
        .env_remove("NO_COLOR")
        .stdin(Stdio::null())
        .output()
        .expect("script, from util-linux");
    String::from_utf8(ended.stdout).unwrap().replace('\r', "")
}

/// A terminal breaks a longer line wherever it ends, so no line may be longer.
fn assert_fit(world: &World, commands: &[&str]) {
    for args in commands {
        let shown = on_terminal(world, "NO_COLOR=1", args);
        println!("$ biplane {args}\n{shown}");
        assert!(!shown.is_empty() && !shown.contains('\u{1b}'), "{args}");
        assert!(shown.lines().all(|line| line.chars().count() <= COLUMNS), "{args}");
    }
}

#[test]
#[ignore = "needs script"]
fn output_during_an_outage_fits_a_terminal_and_stays_one_line_for_each_row_in_a_pipe() {
    let mut world = World::steady_of(|text| text.replace("mode = \"auto\"", "mode = \"ask\""));
    world.kill_plane(EAST);
    until(LIMIT, || match world.biplane(&["alarms"]) {
        (Some(0), output) if output.contains("may shop be moved") => Ok(()),
        (_, output) => Err(output),
    });
    let looks = [
        "status",
        "status --all",
        "status shop",
        "ready",
        "alarms",
        "pending --all",
        "events",
        "compare",
        "explain shop",
        "explain shop --samples",
        "explain last",
        "report last",
        "switchover list",
    ];
    assert_fit(&world, &looks);
    assert_fit(&world, &["--help", "switch shop --dry-run", "status shpo", "approve shop"]);
    world.wait_for_users_on(WEST);
    assert_fit(&world, &["explain last", "explain last --details", "switch shop", "report last"]);

    let red = on_terminal(&world, "", "status shop");
    assert!(red.contains("\u{1b}[31mdown\u{1b}[0m"), "{red}");
    let json = on_terminal(&world, "", "switchover list --json");
    let records: Vec<Value> = serde_json::from_str(&json).unwrap();
    let piped = run_ok(&world, &["switchover", "list", "shop"]);
    assert_eq!(piped.lines().count(), 1 + records.len(), "{piped}");
    assert!(piped.lines().last().unwrap().contains("shop   west  approved"), "{piped}");
    let (code, output) = world.biplane(&["switchover", "list", "shpo"]);
    assert!(code == Some(1) && output.contains("did you mean `shop`?"), "{output}");

    // The plane that was left over fails too, and then the quorum.
    world.kill_plane(WEST);
    until(LIMIT, || match world.biplane(&["explain", "shop"]) {
        (_, output) if output.contains("both planes are unhealthy") => Ok(()),
        (_, output) => Err(output),
    });
    assert_fit(&world, &looks);
    world.kill_node(0);
    world.kill_node(1);
    assert_fit(&world, &["status", "explain shop"]);
}
