//! Makes every alert fire in a real Prometheus that scrapes real processes over TLS. The alerts
//! listed in `fake::FAKED` are triggered by a fake exporter instead.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::time::Duration;

use biplane_model::WallTime;
use biplane_net::identity::{Authority, api_client_tls};
use biplane_runtime::clock::Clock;
use rustix::process::Signal;
use serde_json::json;

use super::fake::{FAKED, FakeExporter};
use super::prometheus::Prometheus;
use super::rules::rules;
use crate::evidence::TestDir;
use crate::hostile::wire::{connect, connect_tls, exchange, idle};
use crate::process::{BIPLANE, Running, until};
use crate::world::{EAST, LIMIT, NODES, WEST, World};

/// Alerts that fire as soon as the cluster of `world` runs: the certificates expire soon, one
/// replay journal cannot be written, the webhook is unreachable, the program that measures
/// replication lag fails, and a group with a drill requirement was never drilled. `BiplaneWatchdog`
/// is the heartbeat alert, which always fires.
const FROM_THE_BEGINNING: &[&str] = &[
    "BiplaneCertificate",
    "BiplaneCertificateEnds",
    "BiplaneDrillOverdue",
    "BiplaneJournalGaps",
    "BiplaneLag",
    "BiplaneNotifyFails",
    "BiplaneWatchdog",
];
/// Alerts that a busy test machine may trigger at any time.
const BY_LOAD: &[&str] = &[
    "BiplaneCommitSlow",
    "BiplaneDiskSlow",
    "BiplaneLeaderChanges",
    "BiplaneOverloaded",
    "BiplaneStalls",
];
/// The index of node `c`, into which most faults are injected.
const C: usize = 2;

/// Gives each controller a long-lived certificate that has five days left.
fn certificates_expire_soon(world: &World) {
    let read = |name| std::fs::read_to_string(world.file(name)).unwrap();
    let authority = Authority::open(&read("ca.crt"), &read("ca.key")).unwrap();
    let day = WallTime(Clock.wall().0 + 5 * 86_400_000).to_string();
    let until =
        (day[..4].parse().unwrap(), day[5..7].parse().unwrap(), day[8..10].parse().unwrap());
    for node in NODES {
        let issued =
            authority.issue_member("world", node, &["127.0.0.1".to_owned()], until).unwrap();
        std::fs::write(world.file(&format!("{node}/member.crt")), issued.certificate).unwrap();
        std::fs::write(world.file(&format!("{node}/member.key")), issued.key).unwrap();
    }
}

/// Starts a cluster with three groups: one with automatic failover and a small budget, one that
/// needs approval because it was never drilled, and an exclusive one whose fencing device fails.
fn world() -> World {
    World::steady_prepared(&[], |world| {
        certificates_expire_soon(world);
        let file = world.file("cluster.toml");
        let mut text = std::fs::read_to_string(&file).unwrap();
        for (from, to) in [
            ("services = [\"web\", \"cart\", \"pay\"]", "services = [\"web\"]"),
            ("switches = 500", "switches = 1"),
            ("downs = 50, window = \"1s\"", "downs = 2, window = \"1h\""),
            // Two switchovers must run into this timeout.
            ("[timing]\n", "[timing]\nverify_timeout = \"3s\"\n"),
        ] {
            let changed = text.replacen(from, to, 1);
            assert_ne!(changed, text, "{from} stands there");
            text = changed;
        }
        text.push_str(
            "\n[groups.till]\nservices = [\"pay\"]\nmode = \"auto\"\nlicense = \"30d\"\n",
        );
        text.push_str(
            "[groups.vault]\nservices = [\"cart\"]\nkind = \"exclusive\"\nmode = \"ask\"\n",
        );
        text.push_str(
            "lease = { length = \"4s\", stop = \"300ms\", renew = \"200ms\", timeout = \"200ms\", start = \"5s\", on_loss = \"keep\" }\n",
        );
        text.push_str("replication = { program = [\"/usr/bin/false\"], every = \"1s\" }\n");
        text.push_str(
            "[devices.rack]\nhosts = [\"host-east\"]\ntimeout = \"3s\"\nafter = \"200ms\"\n",
        );
        text.push_str("[notify.pager]\nwebhook = \"http://127.0.0.1:9/hook\"\n");
        std::fs::write(&file, text).unwrap();
        for node in NODES {
            let file = world.file(&format!("{node}/controller.toml"));
            let text = std::fs::read_to_string(&file).unwrap();
            std::fs::write(&file, text + "\n[devices.rack]\nprogram = [\"/bin/false\"]\n").unwrap();
        }
        let journal = world.file("c/data/journal");
        std::fs::write(journal, "a file where a directory should be").unwrap();
    })
}

/// Sends unauthenticated requests, exhausts the API's connections, and resets a connection to the
/// gateway.
fn send_bad_requests(world: &World) {
    let tls = api_client_tls(&world.file("ca.crt")).unwrap();
    for _ in 0..10 {
        let request = b"GET /v1/status HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
        let stream = connect_tls(world.api_address(0), &tls, "127.0.0.1").unwrap();
        let answer = exchange(stream, request);
        assert!(answer.starts_with(b"HTTP/1.1 401"), "{}", String::from_utf8_lossy(&answer));
    }
    drop(idle(world.api_address(0), 400));
    users_break_off(world, 1);
}

/// Makes `count` requests through the gateway, and resets each connection during the response.
fn users_break_off(world: &World, count: usize) {
    for _ in 0..count {
        let mut user = connect(world.gateway()).unwrap();
        user.write_all(b"GET / HTTP/1.1\r\nhost: shop\r\n\r\n").unwrap();
        user.read_exact(&mut [0; 1]).unwrap();
        socket2::SockRef::from(&user).set_linger(Some(Duration::ZERO)).unwrap();
    }
}

/// Kills the agent of the exclusive group and switches the group, so that the fencing device runs
/// and fails.
fn trigger_fencing_alerts(world: &World, prometheus: &mut Prometheus) {
    let acts = world.file("vault.acts");
    let controllers = [0, 1, 2].map(|node| format!("\"{}\"", world.api_address(node))).join(", ");
    let text = format!(
        "name = \"agent-east\"\nhost = \"host-east\"\nplane = \"east\"\ncontrollers = [{controllers}]\nca = \"ca.crt\"\n\
         token = \"gateway.token\"\ndata_dir = \"agent-east\"\nsocket = \"east.sock\"\n\
         [groups.vault]\nactivate = [\"/bin/touch\", \"{}\"]\nfence = [\"/bin/true\"]\n",
        acts.display()
    );
    let file = world.file("agent-east.toml");
    std::fs::write(&file, text).unwrap();
    let mut agent = Running::biplane(&["agent", file.to_str().expect("ASCII")]);
    until(LIMIT, || {
        let (_, status) = world.biplane(&["status"]);
        if acts.exists() { Ok(()) } else { Err(status) }
    });
    agent.kill();
    prometheus.fires("an agent is killed", &["BiplaneAgent"]);
    let order = ["switch", "vault", "--to", "west", "--reason", "its host is lost", "--no-wait"];
    // The group's replication program fails, for the alert about its lag.
    let (code, output) =
        world.biplane(&[&order[..], &["--forced", "--accept-loss", "any"]].concat());
    assert!(code == Some(0), "{output}");
    prometheus.fires("a device fails", &["BiplaneDeviceFailed"]);
}

/// Waits until the latest switchover is in `state`.
fn last_is(world: &World, state: &str) {
    until(LIMIT * 2, || {
        let last = world.api().get("/v1/switchovers/last")?;
        if last["state"] == state { Ok(()) } else { Err(format!("{last:#} is not {state}")) }
    });
}

/// Triggers the alerts about switchovers. With the gateway paused, no switchover can be verified: a
/// manual one is undone, and the failover after east is killed gets stuck (waits for an operator).
/// The same outage causes an approval request. Later, east fails again when the budget is used up.
fn trigger_switchover_alerts(world: &mut World, prometheus: &mut Prometheus) {
    world.gateway_process().signal(Signal::STOP);
    until(LIMIT, || world.api().switch(WEST, "undone"));
    last_is(world, "undone");
    prometheus.fires("a switchover was undone", &["BiplaneSwitchoverUndone"]);
    world.kill_plane(EAST);
    last_is(world, "stuck");
    let names = [
        "BiplaneStuck",
        "BiplaneAsks",
        "BiplaneServiceNotUp",
        "BiplaneGatewayDown",
        "BiplaneGatewayLost",
    ];
    prometheus.fires("a gateway is frozen and a plane ends", &names);
    world.gateway_process().signal(Signal::CONT);
    world.start_plane(EAST);
    // Wait until east is up: a switch to a plane that still counts as down is abandoned after two
    // seconds.
    until(LIMIT, || {
        let status = world.api().get("/v1/status")?;
        let shop =
            status["groups"].as_array().into_iter().flatten().find(|it| it["name"] == "shop");
        let east = &shop.ok_or("no shop")?["services"][0]["planes"]["east"];
        if east["verdict"] == "up" { Ok(()) } else { Err(east.to_string()) }
    });
    until(LIMIT, || world.api().switch(EAST, "back"));
    last_is(world, "done");
    prometheus.fires("moved by hand", &["BiplaneSwitchedOver"]);
    world.kill_plane(EAST);
    until(LIMIT, || {
        // Keep sending requests, so that the gateway tries to connect to the dead plane and fails.
        let _ = world.through_gateway();
        let alarms = world.api().get("/v1/alarms")?.to_string();
        let explained = world.api().get("/v1/explain/shop")?;
        if alarms.contains("\"budget\"") { Ok(()) } else { Err(format!("{explained:#}")) }
    });
    let names = [
        "BiplaneHeld",
        "BiplaneBudgetUsedUp",
        "BiplanePlaneUnstable",
        "BiplaneGatewayConnectsFail",
    ];
    prometheus.fires("the plane ends again", &names);
}

/// Triggers the alerts about controllers. Pauses the leader several times, kills node `c`, restarts
/// it with another CA, and finally restarts it with the right CA and fills its disk.
fn trigger_member_alerts(world: &mut World, prometheus: &mut Prometheus) {
    for _ in 0..6 {
        let leader = world.leader();
        world.signal_node(leader, Signal::STOP);
        // This fixed sleep is deliberate: the alert measures the length of the stall.
        std::thread::sleep(Duration::from_millis(1_500));
        // Each pause must also cause an election, which can take longer.
        until(LIMIT, || {
            let status = world.api_of((leader + 1) % NODES.len()).get("/v1/status")?;
            let is_replaced = status["leader"].as_str().is_some_and(|name| name != NODES[leader]);
            if is_replaced { Ok(()) } else { Err(format!("the leader is {}", status["leader"])) }
        });
        world.signal_node(leader, Signal::CONT);
        world.leader();
    }
    prometheus.fires("leaders freeze", &["BiplaneStalls", "BiplaneLeaderChanges"]);
    world.kill_node(C);
    let names = ["BiplaneNodeDown", "BiplaneMemberLost", "BiplaneFramesDropped"];
    prometheus.fires("a member is killed", &names);
    let ca = world.file("c/ca.crt");
    let own = std::fs::read(&ca).unwrap();
    std::fs::write(&ca, another_ca()).unwrap();
    world.start_node(C);
    let names = ["BiplaneMemberWithoutQuorum", "BiplaneMemberRefused"];
    prometheus.fires("a member trusts another CA", &names);
    world.kill_node(C);
    std::fs::write(&ca, own).unwrap();
    world.start_node_with_a_disk_to_fill(C);
    until(LIMIT, || world.api_of(C).get("/v1/status"));
    world.fill_disk(C);
    let mut count = 0;
    until(LIMIT * 2, || {
        let body = json!({ "on": count % 2 == 0, "reason": "a write" });
        count += 1;
        world.api().post("/v1/groups/till/freeze", &body)?;
        let status = world.api().get("/v1/status")?;
        let role = status["members"][C]["role"].clone();
        if role == "apart" { Ok(()) } else { Err(format!("{} is {role}", NODES[C])) }
    });
    prometheus.fires("a disk is full", &["BiplaneMemberApart"]);
}

fn another_ca() -> Vec<u8> {
    let dir = TestDir::new();
    let new = dir.path().join("other");
    let mut init = std::process::Command::new(BIPLANE);
    let made = init.arg("init").arg(&new).args(["--controllers", "a,b,c"]).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    std::fs::read(new.join("ca.crt")).unwrap()
}

/// Checks that each alert is named in this file or in `FAKED`. Unlike the next test, this one needs
/// no Prometheus and is never skipped, so a new alert without a test is always noticed.
#[test]
fn each_alert_is_covered_by_the_firing_test() {
    let expected = include_str!("fired.rs");
    let is_expected =
        |name: &str| FAKED.contains(&name) || expected.contains(&format!("\"{name}\""));
    let missed: Vec<String> =
        rules().into_iter().map(|rule| rule.name).filter(|name| !is_expected(name)).collect();
    assert!(missed.is_empty(), "no test makes these fire: {missed:?}");
}

#[test]
#[ignore = "needs prometheus, and takes 90 s"]
fn each_alert_fires_in_a_real_prometheus() {
    crate::process::require_programs(&["prometheus"]);
    let mut world = world();
    let fake = FakeExporter::start();
    let mut prometheus = Prometheus::start(&world, fake.address);
    prometheus.scrapes(NODES.len() + 2);
    prometheus.fires("a steady cluster", FROM_THE_BEGINNING);
    let mut expected: BTreeSet<&str> = FROM_THE_BEGINNING.iter().chain(BY_LOAD).copied().collect();
    // No controller can reach the webhook. That fails a readiness check, so this alert starts
    // firing after half a minute.
    expected.insert("BiplaneNotReady");
    prometheus.is_quiet_but_for(&expected);
    FakeExporter::report_unhealthy();
    prometheus.fires("what only the exporter says", FAKED);
    fake.silence();

    send_bad_requests(&world);
    let names = ["BiplaneLogins", "BiplaneLoginsFail", "BiplaneApiFull"];
    prometheus.fires("doors are tried", &names);
    prometheus.knows("biplane_gateway_connections_total%7Bresult=%22broken%22%7D");
    users_break_off(&world, 600);
    prometheus.fires("users break off", &["BiplaneGatewayConnectionsBreak"]);
    trigger_fencing_alerts(&world, &mut prometheus);
    trigger_switchover_alerts(&mut world, &mut prometheus);
    trigger_member_alerts(&mut world, &mut prometheus);
    for node in [1, C] {
        world.kill_node(node);
    }
    prometheus.fires("one of three is left", &["BiplaneNoQuorum", "BiplaneNoLeader"]);
    world.kill_node(0);
    prometheus.fires("nobody is left", &["BiplaneAbsent"]);
    let all: BTreeSet<String> = rules().into_iter().map(|rule| rule.name).collect();
    let silent: Vec<&String> = all.difference(&prometheus.fired).collect();
    assert!(silent.is_empty(), "these never fired: {silent:?}");
}
