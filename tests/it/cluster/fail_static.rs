//! Tests that the current routes keep working without a quorum, and without any controller.

use std::time::{Duration, Instant};

use super::super::process::until;
use super::super::world::{EAST, LIMIT, UserOutcome, WEST, World};
use super::assert_last_was_failover;

/// Lets the gateway, which is in `tcp` mode, try the standby.
fn without_state(text: String) -> String {
    text.replacen("[groups.shop]\n", "[groups.shop]\nboth_planes_write = true\n", 1)
}

/// Sends requests for `span`, and asserts that each one leads to `plane`.
fn all_good(span: Duration, mut ask: impl FnMut() -> UserOutcome, plane: usize) {
    let began = Instant::now();
    while began.elapsed() < span {
        assert_eq!(ask(), UserOutcome::Plane(plane));
    }
}

#[test]
fn last_node_keeps_serving_dns_but_cannot_switch() {
    let mut world = World::steady_of(without_state);
    world.kill_node(0);
    world.kill_node(1);
    all_good(Duration::from_secs(2), || world.by_dns(2), EAST);
    assert_cli_reports_lost_quorum(&world);
    world.kill_plane(EAST);
    let refused = world.api_of(2).switch(WEST, "no-quorum").unwrap_err();
    assert!(refused.contains("quorum") || refused.contains("may or may not"), "{refused}");
    all_good(Duration::from_secs(2), || world.by_dns(2), EAST);
    all_good(Duration::from_secs(1), || world.through_gateway(), WEST);
    world.start_node(0);
    world.start_node(1);
    world.wait_for_users_on(WEST);
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);
    // Either the refused command took effect after all, or the quorum failed over. In both cases
    // there is exactly one switchover.
    assert_eq!(world.switchovers().len(), 1);
}

/// Checks the CLI's output when `c` is the only node left.
fn assert_cli_reports_lost_quorum(world: &World) {
    let output = until(LIMIT, || match world.biplane(&["status", "--all"]) {
        // Retry, because a member is listed as missing only after a period of silence.
        (Some(1), output)
            if output.contains("missing:    a (site") && output.contains(", b (site") =>
        {
            Ok(output)
        }
        (code, output) => Err(format!("{code:?}: {output}")),
    });
    for part in [
        "NO QUORUM for ",
        ": c reaches 1 of 3 controllers, including itself, and 2 are needed\n",
        "no switchover or configuration change is possible",
        "DNS and gateways continue with the routes below",
        "1. run `systemctl start biplane-controller` on their hosts",
        "shop   east",
        "nothing was changed",
    ] {
        assert!(output.contains(part), "`{part}` is missing:\n{output}");
    }
    let (code, json) = world.biplane(&["status", "--json"]);
    let status = json.split("\n{\"error\"").next().unwrap_or_default();
    let status: serde_json::Value = serde_json::from_str(status).unwrap();
    assert_eq!((code, &status["quorum"]), (Some(1), &serde_json::json!(false)));
    assert!(status["cut_off_ms"].is_u64(), "{status}");
    let shows: [&[&str]; 6] = [
        &["events"],
        &["alarms"],
        &["pending"],
        &["report", "--months"],
        &["drill", "list"],
        &["shift", "list"],
    ];
    for words in shows {
        let (code, output) = world.biplane(words);
        let why =
            output.contains("the output is the state that one controller knows, and may be old");
        assert!(code == Some(1) && why, "{words:?}: {output}");
        assert!(!output.contains("stale=true"), "no command has this parameter: {output}");
    }
    // This must work without a quorum, because a replacement cluster is built from its output.
    let (code, output) = world.biplane(&["config", "show"]);
    assert!(code == Some(1) && output.contains("[groups.shop]"), "{output}");
}

#[test]
fn gateway_avoids_dead_plane_without_controllers_and_failover_follows_later() {
    let mut world = World::steady_of(without_state);
    (0..3).for_each(|node| world.kill_node(node));
    all_good(Duration::from_secs(2), || world.through_gateway(), EAST);
    world.kill_plane(EAST);
    all_good(Duration::from_secs(2), || world.through_gateway(), WEST);
    assert!(matches!(world.by_dns(0), UserOutcome::Fault(_)), "DNS is gone with its nodes");
    (0..3).for_each(|node| world.start_node(node));
    world.wait_for_users_on(WEST);
    assert_last_was_failover(&world, 1);
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);
    assert_eq!(world.switchovers().len(), 1);
}
