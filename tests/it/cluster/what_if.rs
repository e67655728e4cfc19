//! Records an incident with real processes, and replays it under its own policy and under others.
//! Also checks its downtime in the monthly report.
//!
//! A policy is a whole cluster configuration here. The replay simulates the health checks in a
//! controller's journal again.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, WEST, World};
use crate::evidence::TestDir;

/// The tolerance between a replay and the recording. Health checks run late on a busy machine, but
/// not in the simulator.
pub(super) const CLOSE_MS: u64 = 1_500;

/// Starts a cluster whose checks need 2 s to declare a failure, so that another policy can be
/// either faster or slower.
fn world(mode: &str) -> World {
    let edit = |text: String| {
        let text = text.replace("fall = 3", "fall = 20");
        text.replace("mode = \"auto\"", &format!("mode = \"{mode}\""))
    };
    World::steady_of(edit)
}

/// Sleeps to prolong the incident.
pub(super) fn last(seconds: u64) {
    std::thread::sleep(Duration::from_secs(seconds));
}

/// Stops controller `a`, which completes its journal, and returns the journal's path.
pub(super) fn journal(world: &mut World) -> String {
    world.signal_node(0, rustix::process::Signal::TERM);
    world.node_ended(0);
    world.journal("a").to_str().expect("ASCII").to_owned()
}

/// Replays a journal with `options`, and returns the recorded and the simulated timeline of `shop`.
pub(super) fn courses(world: &World, journal: &str, options: &[&str]) -> (Value, Value) {
    let (code, output) = world.biplane(&[&["replay", journal, "--json"], options].concat());
    assert_eq!(code, Some(0), "{output}");
    let shop = &serde_json::from_str::<Value>(&output).unwrap()["groups"][0];
    assert_eq!(shop["group"], "shop");
    println!("{options:?}: {} ms, what if {} ms", down(&shop["recorded"]), down(&shop["what_if"]));
    (shop["recorded"].clone(), shop["what_if"].clone())
}

pub(super) fn down(course: &Value) -> u64 {
    course["without_service_ms"].as_u64().unwrap()
}

/// Returns `field` of each entry in a timeline's `list`, which is `moves` or `holds`.
fn all<'a>(course: &'a Value, list: &str, field: &str) -> Vec<&'a str> {
    course[list].as_array().unwrap().iter().map(|it| it[field].as_str().unwrap()).collect()
}

fn refused(world: &World, args: &[&str], why: &str) {
    let (code, output) = world.biplane(&[&["replay"], args].concat());
    assert!(code == Some(1) && output.contains(why) && output.contains("next: "), "{output}");
}

#[test]
fn recorded_failover_replays_under_same_and_different_policies() {
    let mut world = world("auto");
    let (file, live) = (world.file("cluster.toml"), world.journal("a"));
    let file = file.to_str().expect("ASCII");
    until(LIMIT, || match world.biplane(&["replay", live.to_str().unwrap(), "--what-if", file]) {
        (Some(1), output) if output.contains("the journal has no incident") => Ok(()),
        (_, output) => Err(output),
    });
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    assert_eq!(world.last_ended()["state"], "done");
    last(5);
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);
    assert_monthly_report_compares_downtime(&world);
    let journal = journal(&mut world);

    let (recorded, same) = courses(&world, &journal, &["--what-if", file]);
    for course in [&recorded, &same] {
        assert_eq!(
            (all(course, "moves", "to"), all(course, "moves", "kind")),
            (vec!["west"], vec!["automatic"])
        );
    }
    assert!(down(&recorded).abs_diff(down(&same)) < CLOSE_MS, "{recorded} {same}");
    let (_, faster) = courses(&world, &journal, &["--set", "fall=2"]);
    let (_, slower) = courses(&world, &journal, &["--set", "fall=45"]);
    assert!(down(&faster) + 1_000 < down(&same) && down(&same) + 1_500 < down(&slower));
    assert_eq!(all(&slower, "moves", "kind"), ["automatic"]);
    let (_, manual) = courses(&world, &journal, &["--set", "mode=ask"]);
    assert_eq!(
        (all(&manual, "moves", "kind"), all(&manual, "holds", "kind")),
        (vec![], vec!["hold_asks"])
    );
    assert!(down(&manual) >= down(&recorded) + 4_000, "{manual}");
    let (_, approved) = courses(&world, &journal, &["--set", "mode=ask", "--approve-after", "2s"]);
    assert_eq!(all(&approved, "moves", "kind"), ["approved"]);
    assert!((1_500..3_000).contains(&(down(&approved) - down(&same))), "{approved}");

    let (_, text) = world.biplane(&["replay", &journal, "--set", "mode=observe"]);
    println!("{text}");
    for part in ["groups.shop.mode", "moves to west (automatic)", "held for ", "Assumptions:"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    let other = world.file("other.toml");
    let renamed = std::fs::read_to_string(file).unwrap().replace("groups.shop", "groups.store");
    std::fs::write(&other, renamed.replace("group = \"shop\"", "group = \"store\"")).unwrap();
    refused(
        &world,
        &[&journal, "--what-if", other.to_str().unwrap()],
        "group store is not in the journal",
    );
    assert_truncated_journal_is_reported(&world, Path::new(&journal));
}

fn assert_monthly_report_compares_downtime(world: &World) {
    let (_, output) = world.biplane(&["report", "--months", "--json"]);
    let month = &serde_json::from_str::<Value>(&output).unwrap()[0];
    let [with, without] = ["with", "without"].map(|it| month[format!("{it}_failover_ms")].as_u64());
    assert!(with.is_some_and(|with| with > 0 && Some(with + 3_000) < without), "{output}");
    let (_, text) = world.biplane(&["report", "--months", "--goals", "1m,2m,3m"]);
    assert!(text.contains("MINUTES WITHOUT FAILOVER"), "{text}");
}

/// Asserts that the replay of a truncated journal either fails or says that the journal is
/// incomplete.
fn assert_truncated_journal_is_reported(world: &World, journal: &Path) {
    let first = std::fs::read_dir(journal).unwrap().map(|it| it.unwrap().path()).min().unwrap();
    let (whole, dir) = (std::fs::read(&first).unwrap(), TestDir::new());
    let (cut, args) = (
        dir.path().join(first.file_name().unwrap()),
        [dir.path().to_str().unwrap(), "--set", "mode=observe"],
    );
    std::fs::write(&cut, &whole[..100]).unwrap();
    refused(world, &args, "no readable part of the journal");
    for third in [1, 2] {
        std::fs::write(&cut, &whole[..whole.len() * third / 3]).unwrap();
        let (code, output) = world.biplane(&[&["replay"], &args[..]].concat());
        assert!(matches!(code, Some(0 | 1)) && output.contains("incomplete"), "{output}");
    }
}

#[test]
fn replay_reproduces_freeze_approval_and_manual_switch() {
    let mut world = world("ask");
    let run = |world: &World, args: &[&str]| {
        let (code, output) = world.biplane(args);
        assert_eq!(code, Some(0), "{args:?}: {output}");
    };
    run(&world, &["freeze", "shop", "--reason", "release"]);
    world.kill_plane(EAST);
    last(5);
    until(LIMIT, || match world.biplane(&["approve", "shop", "--reason", "east is down"]) {
        (Some(0), _) => Ok(()),
        (_, output) => Err(output),
    });
    world.wait_for_users_on(WEST);
    // The simulated approval may come a little later, and must still find the plane down.
    last(2);
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);
    run(&world, &["thaw", "shop"]);
    run(&world, &["switch", "shop", "--to", "east", "--reason", "repaired"]);
    world.wait_until_healthy(EAST);
    last(1);
    let journal = journal(&mut world);

    let (recorded, same) = courses(&world, &journal, &["--set", "mode=ask"]);
    for course in [&recorded, &same] {
        assert_eq!(all(course, "moves", "kind"), ["approved", "planned"], "{course}");
    }
    assert!(down(&recorded).abs_diff(down(&same)) < CLOSE_MS, "{recorded} {same}");
    let (_, auto) = courses(&world, &journal, &["--set", "mode=auto"]);
    assert!(all(&auto, "moves", "kind").is_empty(), "{auto}");
    assert!(all(&auto, "holds", "why").iter().any(|why| why.contains("release")), "{auto}");
}
