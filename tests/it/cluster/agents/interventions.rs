//! Tests switchovers to a plane whose replica lags or whose service does not start, and the CLI
//! commands that resolve both.

use std::fs;

use serde_json::Value;

use super::super::super::process::{Running, until};
use super::super::super::world::{EAST, LIMIT, NODES, WEST, World};
use super::super::hooks::install;
use super::super::metrics::metrics;
use super::{Storage, agent_file, exclusive, start};

/// Starts a cluster with agents and a `replication` program. The program prints the file `lag`, and
/// appends the switchover's id to the file `asked`. The agents' `activate` hooks fail while the
/// file `fails` exists.
fn cluster_with_lag(lag: &str) -> (World, Storage, [Running; 2]) {
    let edit = |text: String| {
        // Short enough for a switchover to get stuck (wait for an operator) soon, but long enough
        // for a hook that succeeds.
        let text = exclusive(text).replacen("start = \"5s\"", "start = \"3s\"", 1);
        let replication = "[groups.shop.replication]\nprogram = [\"/HOOKS/lag.sh\"]\nmax_lag = \"1s\"\nwithin = \"1s\"\n\n";
        text.replacen("[groups.shop]\n", &format!("{replication}[groups.shop]\n"), 1)
    };
    let prepare = |world: &World| {
        fs::write(world.file("lag"), lag).unwrap();
        let (lag, asked) = (world.file("lag"), world.file("asked"));
        let script = format!(
            "#!/bin/sh\necho \"$BIPLANE_SWITCHOVER\" >> {}\ncat {}\n",
            asked.display(),
            lag.display()
        );
        install(world, "lag.sh", &script);
    };
    let world = World::steady_of_prepared(edit, prepare);
    let storage = Storage(world.file("storage"));
    let agents = ["east", "west"].map(|plane| {
        let file = agent_file(&world, plane, &storage);
        let shell = "activate = [\"/bin/sh\", \"-c\", \"";
        let fails = format!("test -f {} && exit 3; ", world.file("fails").display());
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.contains(shell), "{text}");
        fs::write(&file, text.replacen(shell, &format!("{shell}{fails}"), 1)).unwrap();
        start(&file)
    });
    storage.wait_for_writes("east");
    (world, storage, agents)
}

/// Waits until the latest switchover is in `state`, and returns its record.
fn last_is(world: &World, state: &str) -> Value {
    until(LIMIT, || {
        let record = world.api().get("/v1/switchovers/last")?;
        if record["state"] == state { Ok(record) } else { Err(format!("{record:#}")) }
    })
}

fn id(record: &Value) -> &str {
    record["id"].as_str().expect("a record has an id")
}

/// Waits until the lag was queried at least `times` times for the switchover `id`.
fn is_asked(world: &World, id: &str, times: usize) {
    until(LIMIT, || {
        let asked = fs::read_to_string(world.file("asked")).unwrap_or_default();
        let count = asked.lines().filter(|line| *line == id).count();
        if count >= times { Ok(()) } else { Err(format!("asked {count} times for {id}")) }
    });
}

#[test]
fn lagging_target_needs_accepted_loss_and_late_start_gets_the_users() {
    let (world, storage, _agents) = cluster_with_lag("12s");
    let does = |args: &[&str]| {
        let (exit, output) = world.biplane(args);
        assert_eq!(exit, Some(0), "{args:?}: {output}");
    };
    // The lag is measured even before a switchover is requested.
    let wait_for_lag = |seconds: u32| {
        let known =
            format!("biplane_replication_lag_seconds{{group=\"shop\",plane=\"west\"}} {seconds}\n");
        until(LIMIT, || {
            if metrics(&world, 0).contains(&known) {
                Ok(())
            } else {
                Err(format!("not said: {known}"))
            }
        });
    };
    wait_for_lag(12);
    // The target cannot catch up with that much, so the source is not even stopped.
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert!(exit != Some(0) && output.contains("west is 12s behind"), "{output}");
    fs::write(world.file("lag"), "2s").unwrap();
    wait_for_lag(2);
    // A planned switchover may lose no data, so it is undone and the source resumes.
    let (exit, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(exit, Some(1), "{output}");
    for words in [
        "cancelled: replication lag: after 1s the target is not caught up: it is 2s behind; max_lag is 1s: routed back to east",
        "biplane switch shop --to west --forced --accept-loss TIME",
    ] {
        assert!(output.contains(words), "{words} is not in\n{output}");
    }
    last_is(&world, "undone");
    storage.wait_for_writes("east");
    assert_eq!(storage.turns(), ["east"]);
    // A forced switchover that accepts less loss than the lag keeps waiting, with neither plane
    // active.
    does(&["switch", "shop", "--to", "west", "--forced", "--accept-loss", "1500ms", "--no-wait"]);
    let forced = last_is(&world, "fencing");
    is_asked(&world, id(&forced), 2);
    last_is(&world, "fencing");
    let (exit, output) = world.biplane(&["switchover", "skip", id(&forced)]);
    assert!(exit != Some(0) && output.contains("--accept-loss"), "{output}");
    assert_eq!(storage.turns(), ["east"]);
    does(&["switchover", "skip", id(&forced), "--accept-loss", "2s"]);
    let done = last_is(&world, "done");
    assert_eq!(id(&done), id(&forced));
    assert!(done["skipped"].to_string().contains("a loss of 2s is accepted"), "{done:#}");
    storage.wait_for_writes("west");
    world.wait_until_healthy(WEST);
    // There is no lag, but the service fails to start on the target.
    fs::write(world.file("lag"), "0s").unwrap();
    fs::write(world.file("fails"), "").unwrap();
    does(&["switch", "shop", "--to", "east", "--no-wait"]);
    let stuck = last_is(&world, "stuck");
    // DNS still names the old plane, where the service has stopped. Gateways forward nothing.
    (0..NODES.len()).for_each(|node| world.by_dns(node).is(WEST).unwrap());
    fs::remove_file(world.file("fails")).unwrap();
    // The agent retries on its own, and users follow.
    storage.wait_for_writes("east");
    assert_eq!(id(&last_is(&world, "done")), id(&stuck));
    world.wait_until_healthy(EAST);
    assert_eq!(storage.turns(), ["east", "west", "east"]);
}
