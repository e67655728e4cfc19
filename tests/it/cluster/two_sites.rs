//! Tests a cluster whose members are at only two sites. Automatic failover is off, the CLI says so,
//! and operators can still switch.

use super::super::process::until;
use super::super::world::{EAST, LIMIT, WEST, World};
use super::config::{in_force, run_ok, written};

const OFF: &str = "automation is off: ";

/// Moves the third member to the site of the second.
fn at_two_sites(text: String) -> String {
    text.replacen("site = \"third\"", "site = \"west\"", 1)
}

#[test]
fn two_sites_disable_automatic_failover_but_allow_switch_and_approval() {
    let mut world = World::steady_of(at_two_sites);
    let file = world.file("cluster.toml");
    let checked = run_ok(&world, &["config", "check", file.to_str().expect("ASCII")]);
    assert!(checked.contains(OFF) && checked.contains("stay where they are"), "{checked}");
    let status = run_ok(&world, &["status"]);
    assert!(status.contains(OFF), "{status}");

    world.kill_plane(EAST);
    until(LIMIT, || {
        let group = world.api().get("/v1/groups/shop")?;
        let held = group["decision"] == "hold"
            && group["because"].to_string().contains("fewer than three sites");
        if held { Ok(()) } else { Err(group.to_string()) }
    });
    let explained = run_ok(&world, &["explain", "shop"]);
    assert!(explained.contains("run at three sites or more"), "{explained}");
    assert!(world.switchovers().is_empty(), "nothing moves by itself");
    let output = run_ok(&world, &["switch", "shop", "--to", "west", "--reason", "east is gone"]);
    assert!(output.contains("shop is on west"), "{output}");
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);

    let ask = written(&world, &in_force(&world), &[("mode = \"auto\"", "mode = \"ask\"")]);
    run_ok(&world, &["config", "apply", &ask, "--yes"]);
    world.kill_plane(WEST);
    until(LIMIT, || match world.biplane(&["pending"]) {
        (Some(0), output) if output.contains("shop") => Ok(()),
        (_, output) => Err(output),
    });
    let output = run_ok(&world, &["approve", "shop"]);
    assert!(output.contains("shop is on east"), "{output}");
    let last = world.last_ended();
    assert_eq!((&last["kind"], &last["state"]), (&"approved".into(), &"done".into()), "{last:#}");
    assert!(run_ok(&world, &["status"]).contains(OFF));
    world.start_plane(WEST);
    world.wait_until_healthy(EAST);
}
