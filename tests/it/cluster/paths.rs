//! Compares Biplane's readiness and verification results with what a real client gets when the
//! paths are misconfigured.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;

use super::config::{in_force, run_ok, written};
use super::metrics::metrics;
use crate::process::until;
use crate::world::{EAST, LIMIT, UserOutcome, WEST, World, get};

/// Starts a cluster whose only path is the gateway: it has no DNS name and no public endpoint.
fn with_gateway_only() -> World {
    let world = World::steady();
    let text = in_force(&world);
    let rest = &text[text.find("front_door").unwrap()..text.find("[timing]").unwrap()];
    run_ok(&world, &["config", "apply", &written(&world, &text, &[(rest, "")]), "--yes"]);
    world
}

/// Changes the host of the route's upstream for west in the active configuration.
pub(super) fn set_west_upstream(world: &World, host: &str) {
    let text = in_force(world);
    let line = text.lines().find(|line| line.starts_with("upstream")).unwrap();
    let (east, west) = line.split_once("west = \"").unwrap();
    let changed = format!("{east}west = \"{host}:{}", west.split_once(':').unwrap().1);
    run_ok(world, &["config", "apply", &written(world, &text, &[(line, &changed)])]);
}

/// Waits until `biplane ready shop` exits with `code` and prints `words`. Returns its output as one
/// line.
fn ready_says(world: &World, code: i32, words: &str) -> String {
    until(LIMIT, || {
        let (exit, output) = world.biplane(&["ready", "shop"]);
        assert!(output.lines().all(|line| line.chars().count() <= 80), "{output}");
        let output = one_line(&output);
        if exit == Some(code) && output.contains(words) { Ok(output) } else { Err(output) }
    })
}

pub(super) fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Runs a command while a user sends requests through the gateway. Returns the command's exit code
/// and output, and the user's responses.
fn with_user(world: &World, args: &[&str]) -> (Option<i32>, String, Vec<UserOutcome>) {
    let (over, gateway) = (AtomicBool::new(false), world.gateway());
    std::thread::scope(|scope| {
        let user = scope.spawn(|| {
            let mut received = Vec::new();
            while !over.load(Ordering::Relaxed) {
                received.push(get(gateway));
                std::thread::sleep(Duration::from_millis(20));
            }
            received
        });
        let (code, output) = world.biplane(args);
        over.store(true, Ordering::Relaxed);
        (code, one_line(&output), user.join().unwrap())
    })
}

#[test]
fn wrong_upstream_blocks_readiness_and_planned_switchovers_until_fixed() {
    let world = World::steady();
    ready_says(&world, 0, "reaches west");
    let faults = [
        ("127.0.0.13", "cannot reach west at 127.0.0.13"),
        ("127.0.0.11", "of west leads to east"),
    ];
    for (host, fault) in faults {
        set_west_upstream(&world, host);
        let output = ready_says(&world, 1, fault);
        assert!(output.contains("next: ") && output.contains("`upstream`"), "{output}");
        assert!(one_line(&run_ok(&world, &["status"])).contains(fault));
    }
    for (host, fault) in faults {
        set_west_upstream(&world, host);
        ready_says(&world, 1, fault);
        for args in [&["drill", "start", "shop", "--stay", "1s"][..], &["switch", "shop"]] {
            let (code, output, received) = with_user(&world, args);
            assert!(code == Some(1) && output.contains(fault), "{args:?}: {output}");
            assert!(received.iter().all(|it| *it == UserOutcome::Plane(EAST)), "{received:?}");
        }
    }
    let gauge = |value: &str| {
        let line = format!("biplane_group_ready{{group=\"shop\"}} {value}\n");
        until(LIMIT, || {
            Some(metrics(&world, 0)).filter(|all| all.contains(&line)).ok_or_else(|| line.clone())
        })
    };
    gauge("0");
    set_west_upstream(&world, "127.0.0.12");
    let repaired = ready_says(&world, 1, "reaches west");
    assert!(repaired.contains("did not pass, and none has since"), "{repaired}");
    assert!(repaired.contains("no record of users on west"), "{repaired}");
    let (code, output, received) = with_user(&world, &["drill", "start", "shop", "--stay", "1s"]);
    assert!(code == Some(0) && received.contains(&UserOutcome::Plane(WEST)), "{output}");
    assert_eq!(world.api().get("/v1/drills/last").unwrap()["verification"]["result"], "verified");
    ready_says(&world, 0, "west last served users at");
    gauge("1");
}

#[test]
fn failover_to_unreachable_upstream_is_unverified_and_raises_alarm() {
    let mut world = with_gateway_only();
    set_west_upstream(&world, "127.0.0.13");
    ready_says(&world, 1, "cannot reach west");
    world.kill_plane(EAST);
    let last = world.last_ended();
    assert!(matches!(world.through_gateway(), UserOutcome::Fault(_)));
    assert_eq!(
        (&last["kind"], &last["to"]),
        (&"automatic".into(), &"west".into()),
        "readiness holds no failover back"
    );
    assert_eq!(
        (&last["state"], &last["verification"]["result"]),
        (&"stuck".into(), &"broken".into()),
        "{last:#}"
    );
    for args in [&["report", "last"][..], &["explain", "last"], &["alarms"]] {
        until(LIMIT, || {
            let output = one_line(&world.biplane(args).1);
            assert!(
                !output.contains("users were served") && !output.contains("No action is needed"),
                "{output}"
            );
            if output.contains("cannot reach west at 127.0.0.13") { Ok(()) } else { Err(output) }
        });
    }
    set_west_upstream(&world, "127.0.0.12");
    until(LIMIT, || world.through_gateway().is(WEST));
    run_ok(&world, &["switchover", "retry", last["id"].as_str().unwrap()]);
    until(LIMIT, || {
        let last = world.api().get("/v1/switchovers/last")?;
        if last["verification"]["result"] == "verified" { Ok(()) } else { Err(last.to_string()) }
    });
}

#[test]
fn forced_switchover_to_wrong_upstream_exits_1_and_is_reversible() {
    let world = with_gateway_only();
    set_west_upstream(&world, "127.0.0.11");
    ready_says(&world, 1, "leads to east");
    let (code, output, received) =
        with_user(&world, &["switch", "shop", "--to", "west", "--forced", "--reason", "test"]);
    assert!(code == Some(1) && output.contains("not all users are served on west"), "{output}");
    assert!(!received.contains(&UserOutcome::Plane(WEST)), "{received:?}");
    run_ok(&world, &["switch", "shop", "--to", "east"]);
    assert_eq!(world.last_ended()["verification"]["result"], "verified");
}

#[test]
fn drill_of_group_without_paths_exits_0_but_is_unverified() {
    let world = World::steady_of(|text| {
        let services = text.replace("[\"web\", \"cart\", \"pay\"]", "[\"web\", \"cart\"]");
        services + "[groups.batch]\nservices = [\"pay\"]\nmode = \"auto\"\ndwell = \"0s\"\n"
    });
    let (code, output) = world.biplane(&["drill", "start", "batch", "--stay", "1s"]);
    let output = one_line(&output);
    assert!(code == Some(0) && output.contains("route changed, not verified"), "{output}");
    assert!(!output.contains("users were served") && !output.contains("is served by"), "{output}");
    let (code, output) = world.biplane(&["ready"]);
    assert!(
        code == Some(1) && output.contains("no DNS name, gateway or driver carries batch"),
        "{output}"
    );
}

#[test]
fn gateway_restarted_with_wrong_token_is_reported_and_prevents_verification() {
    let mut world = with_gateway_only();
    ready_says(&world, 0, "reaches west");
    world.gateway_process().signal(Signal::TERM);
    assert!(world.gateway_process_mut().ended(LIMIT).success());
    let token = std::fs::read_to_string(world.file("gateway.token")).unwrap();
    std::fs::write(world.file("gateway.token"), &token[..token.len() - 4]).unwrap();
    world.start_gateway();
    ready_says(&world, 1, "gateway gateway-1 has signed off, but");
    let (code, output, received) = with_user(&world, &["switch", "shop"]);
    assert!(code == Some(0) && output.contains("gateway-1 has signed off"), "{output}");
    assert!(received.iter().all(|it| *it == UserOutcome::Plane(EAST)), "{received:?}");
    assert_eq!(world.last_ended()["verification"]["result"], "unverified");
    run_ok(&world, &["gateway", "remove", "gateway-1"]);
    assert!(!ready_says(&world, 1, "no gateway or driver carries").contains("signed off"));
}
