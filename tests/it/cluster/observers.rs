//! Tests three controllers with two standalone observers, so that a quorum is three of five health
//! votes.

use std::process::Command;

use rustix::process::Signal;
use serde_json::Value;

use super::super::process::{BIPLANE, until};
use super::super::world::{EAST, LIMIT, WEST, World};
use super::assert_last_was_failover;
use super::config::{in_force, run_ok, written};

const OBSERVERS: [&str; 2] = ["probe-1", "probe-2"];

fn with_observers(text: String) -> String {
    let one = |(id, name): (usize, &&str)| {
        format!("[observers.{name}]\nid = {}\nsite = \"fourth\"\n", 101 + id)
    };
    let observers: String = OBSERVERS.iter().enumerate().map(one).collect();
    format!("{text}\n{observers}")
}

fn watched() -> World {
    let mut world = World::steady_of(with_observers);
    for name in OBSERVERS {
        world.start_observer(name);
        wait_for_observer(&world, name, "observer", "up");
    }
    world
}

/// Waits until the status shows the observer `name` in `role`, with `report` for every service on
/// the active plane.
fn wait_for_observer(world: &World, name: &str, role: &str, report: &str) {
    until(LIMIT, || {
        let status = world.api().get("/v1/status")?;
        let listed = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let members = listed(&status["members"]);
        let own = members.iter().find(|member| member["name"] == name);
        let own = own.ok_or_else(|| format!("{name} is not listed"))?;
        if own["role"] != role || own["kind"] != "observer" {
            return Err(own.to_string());
        }
        let group = &status["groups"][0];
        let plane = group["plane"].as_str().ok_or("no plane")?.to_owned();
        for service in listed(&group["services"]) {
            let expected = &service["planes"][&plane]["reports"][name];
            if *expected != report {
                return Err(format!("{name} says {expected} of {}", service["name"]));
            }
        }
        Ok(())
    });
}

#[test]
fn failover_quorum_forms_with_or_without_standalone_observers() {
    let mut world = watched();
    assert!(run_ok(&world, &["status", "--all"]).contains("probe-1"));
    for name in OBSERVERS {
        world.observer(name).signal(Signal::STOP);
        wait_for_observer(&world, name, "lost", "unknown");
    }
    let status = run_ok(&world, &["status", "--all"]);
    assert!(status.contains("standalone observer probe-1 is unreachable"), "{status}");
    // The three controllers alone form a quorum.
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.start_plane(EAST);
    assert_last_was_failover(&world, 1);
    for name in OBSERVERS {
        world.observer(name).signal(Signal::CONT);
        wait_for_observer(&world, name, "observer", "up");
    }
    world.wait_until_healthy(WEST);
    // Two controllers and two observers remain, so the quorum of three needs an observer.
    world.kill_node(0);
    world.kill_plane(WEST);
    world.wait_for_users_on(EAST);
    let last = assert_last_was_failover(&world, 2);
    let voted = OBSERVERS.iter().any(|name| last["ballots"].get(name).is_some());
    assert!(voted, "{last:#}");
    world.start_node(0);
    world.start_plane(WEST);
    world.wait_until_healthy(EAST);
    // A restarted observer's reports count again.
    world.kill_observer("probe-1");
    wait_for_observer(&world, "probe-1", "lost", "unknown");
    world.start_observer("probe-1");
    wait_for_observer(&world, "probe-1", "observer", "up");
}

#[test]
fn observer_needs_own_certificate_and_entry_in_configuration() {
    let mut world = watched();
    // Another observer's certificate and a member's are refused. One from `biplane certificate` is
    // accepted.
    let file = world.file("probe-2/observer.toml");
    let own = std::fs::read_to_string(&file).unwrap();
    world.kill_observer("probe-2");
    for other in ["../probe-1/observer", "../a/member"] {
        let text = own
            .replace("\"observer.crt\"", &format!("\"{other}.crt\""))
            .replace("\"observer.key\"", &format!("\"{other}.key\""));
        std::fs::write(&file, text).unwrap();
        world.start_observer("probe-2");
        let ended = world.observer("probe-2").ended(LIMIT);
        let output = world.observer("probe-2").said.join("\n");
        assert_eq!(ended.code(), Some(1), "{output}");
        assert!(output.contains("is not the certificate of observer probe-2"), "{output}");
    }
    let made = Command::new(BIPLANE)
        .args(["certificate", "probe-2", "--observer", "--cluster", "world", "--authority", ".."])
        .current_dir(world.file("probe-2"))
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let text = own.replace("observer.crt", "probe-2.crt").replace("observer.key", "probe-2.key");
    std::fs::write(&file, text).unwrap();
    world.start_observer("probe-2");
    wait_for_observer(&world, "probe-2", "observer", "up");

    // The controllers refuse an observer that is removed from the configuration, and accept it when
    // it is added back.
    let with = in_force(&world);
    let (without, _) = with.split_once("[observers.probe-2]").expect("it is the last");
    let file = written(&world, without, &[]);
    run_ok(&world, &["config", "apply", &file, "--yes"]);
    let output = world
        .observer("probe-2")
        .wait_for_line("not that of an observer of the configuration", LIMIT);
    assert!(output.contains("refuses this controller"), "{output}");
    assert!(!run_ok(&world, &["status", "--all"]).contains("probe-2"));
    let file = written(&world, &with, &[]);
    run_ok(&world, &["config", "apply", &file, "--yes"]);
    wait_for_observer(&world, "probe-2", "observer", "up");
    world.observer("probe-2").signal(Signal::TERM);
    assert!(world.observer("probe-2").ended(LIMIT).success());
}
