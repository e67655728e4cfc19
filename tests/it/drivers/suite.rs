//! The cases that every driver must pass against its server. Each case starts from the state that
//! the previous one left.

use std::time::Duration;

use biplane_drivers::inspect;
use biplane_kernel::driver::{Failure, Inspection, Observed, Wanted};
use rustix::process::Signal;
use tokio::runtime::Runtime;

use super::rig::Rig;
use super::server::{LIMIT, http};
use crate::process::until;
use crate::world::{EAST, WEST};

pub(super) fn run(rig: &mut Rig) {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.unwrap();
    adoption(rig);
    switches_and_a_late_write(rig, &runtime);
    check_drift_is_repaired(rig);
    check_wrong_credentials(rig);
    a_restart_during_a_write(rig);
    check_server_outage(rig);
    rig.driver.as_ref().unwrap().signal(Signal::TERM);
    assert!(rig.driver.as_mut().unwrap().ended(LIMIT).success());
    another_owner(rig, &runtime);
    shares_and_exclusive_groups(rig, &runtime);
    if rig.server.mistype() {
        until(LIMIT, || match rig.check() {
            (Some(1), states) if states.iter().all(|state| state == "invalid") => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
}

fn checks_as(rig: &Rig, code: i32, state: &str) {
    let targets = rig.server.targets().len();
    assert_eq!(rig.check(), (Some(code), vec![state.to_owned(); targets]));
}

fn shows(seen: &Observed, route: &Wanted) -> bool {
    seen.matches && seen.stamp.as_ref().is_some_and(|stamp| stamp.epoch == route.epoch)
}

fn adoption(rig: &mut Rig) {
    let version = rig.server.version();
    checks_as(rig, 0, "differs");
    assert_eq!(rig.server.version(), version, "a check changes nothing");
    rig.start_driver();
    rig.settles_on(EAST);
    let version = rig.server.version();
    checks_as(rig, 0, "in-sync");
    assert_eq!(rig.server.version(), version, "a check changes nothing");
}

/// Checks that a stale write is refused. A second writer reads the target and learns the route to
/// west, but writes only after the group has moved back.
fn switches_and_a_late_write(rig: &Rig, runtime: &Runtime) {
    let (writers, first) = (rig.second_writer(), rig.route());
    let read: Vec<_> =
        writers.iter().map(|it| runtime.block_on(it.observe(&first)).unwrap()).collect();
    assert!(read.iter().all(|seen| shows(seen, &first)), "{read:?}");
    rig.begin_switch(WEST);
    rig.end_switch(WEST);
    let old = rig.route();
    rig.begin_switch(EAST);
    rig.end_switch(EAST);
    // Pause the driver, which would otherwise repair a late write.
    let driver = rig.driver.as_ref().unwrap();
    driver.signal(Signal::STOP);
    for (writer, expected) in writers.iter().zip(&read) {
        assert_eq!(runtime.block_on(writer.apply(&old, expected)), Err(Failure::Newer));
        let seen = runtime.block_on(writer.observe(&rig.route())).unwrap();
        assert!(shows(&seen, &rig.route()), "{seen:?}");
    }
    rig.serves(EAST);
    driver.signal(Signal::CONT);
}

fn check_drift_is_repaired(rig: &Rig) {
    let driver = rig.driver.as_ref().unwrap();
    driver.signal(Signal::STOP);
    rig.server.change(WEST);
    rig.serves(WEST);
    driver.signal(Signal::CONT);
    // The drift counter rises when the driver finds that the target has lost the route. Wait for it
    // first, because an old nginx worker may respond from east before the driver has noticed the
    // change.
    let metrics = until(LIMIT, || {
        let metrics = http(rig.port, "GET", "/metrics", "")?;
        let name = "biplane_driver_drift_total{target=\"t0\"} ";
        let drift = metrics.lines().find_map(|it| it.strip_prefix(name));
        if drift.is_some_and(|count| count != "0") { Ok(metrics) } else { Err(metrics) }
    });
    rig.settles_on(EAST);
    for name in ["biplane_driver_in_sync{", "biplane_driver_call_seconds_count{"] {
        assert!(metrics.contains(name), "{name} is missing: {metrics}");
    }
}

/// Checks that wrong credentials are reported before a switchover needs them, and that a switchover
/// waits for valid ones.
fn check_wrong_credentials(rig: &Rig) {
    rig.server.authorize(false);
    rig.all_targets(|target| target["state"] == "denied" && target["confirmed"].is_null());
    assert!(http(rig.port, "GET", "/readyz", "").is_err_and(|answer| answer.contains(" 503 ")));
    checks_as(rig, 1, "denied");
    rig.begin_switch(WEST);
    rig.all_targets(|target| target["state"] == "denied");
    rig.serves(EAST);
    assert_ne!(rig.switchover()["state"], "done");
    rig.server.authorize(true);
    rig.end_switch(WEST);
}

/// Pauses the server so that the driver's write is pending, and then kills and restarts it.
fn a_restart_during_a_write(rig: &mut Rig) {
    rig.daemon.as_ref().unwrap().signal(Signal::STOP);
    rig.begin_switch(EAST);
    std::thread::sleep(Duration::from_millis(300));
    rig.daemon = None;
    rig.start_server();
    rig.end_switch(EAST);
}

fn check_server_outage(rig: &mut Rig) {
    rig.daemon = None;
    rig.begin_switch(WEST);
    std::thread::sleep(Duration::from_secs(super::setting("BIPLANE_AWAY").unwrap_or(1)));
    if rig.server.reads_back() {
        rig.all_targets(|target| target["state"] != "in-sync");
        assert_eq!(rig.switchover()["state"], "verifying");
    }
    rig.start_server();
    rig.end_switch(WEST);
}

fn another_owner(rig: &Rig, runtime: &Runtime) {
    let other = Wanted { owner: "staging".to_owned(), ..rig.route() };
    for writer in rig.second_writer() {
        let found = runtime.block_on(inspect(&*writer, &other, LIMIT));
        assert!(matches!(found, Err(Failure::Foreign(_))), "{found:?}");
    }
}

/// Checks weighted routes and exclusive groups. Expects the route to be on west.
fn shares_and_exclusive_groups(rig: &Rig, runtime: &Runtime) {
    let mut route = rig.route();
    let mut write = |west: u8, exclusive: bool| {
        route.weights.values_mut().zip([100 - west, west]).for_each(|(weight, new)| *weight = new);
        (route.epoch, route.exclusive) = (route.epoch.next(), exclusive);
        for writer in rig.second_writer() {
            let seen = runtime.block_on(writer.observe(&route)).unwrap();
            runtime.block_on(writer.apply(&route, &seen)).unwrap();
            // After a reload, an old nginx worker may keep responding for a moment.
            until(LIMIT, || match runtime.block_on(inspect(&*writer, &route, LIMIT)) {
                Ok(Inspection::InSync) => Ok(()),
                other => Err(format!("{other:?}")),
            });
        }
    };
    assert_ne!(rig.server.withdrawn(), Some(true), "the idle plane of a shared group is a backup");
    for (west, exclusive) in [(75, false), (100, true)] {
        write(west, exclusive);
        until(LIMIT, || match rig.server.share().transpose()? {
            Some(share) if share != u64::from(west) => {
                Err(format!("{share} % on west, not {west}"))
            }
            _ => Ok(()),
        });
    }
    until(LIMIT, || match rig.server.withdrawn() {
        Some(false) => Err("east is still announced".to_owned()),
        _ => Ok(()),
    });
}
