//! Tests that the cluster detects and reports its own faults, and recovers where it can.

use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;

use super::super::process::until;
use super::super::room::in_own_namespaces;
use super::super::world::{Block, EAST, LIMIT, NODES, World};

/// Timeout for a lasting problem to be reported.
const ALARM_TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until an alarm of this kind is open, and returns its text.
fn alarm(world: &World, kind: &str) -> String {
    until(ALARM_TIMEOUT, || {
        let alarms = world.api().get("/v1/alarms")?;
        let mut all = alarms.as_array().into_iter().flatten();
        let found = all.find(|alarm| alarm["kind"] == kind);
        found
            .and_then(|alarm| alarm["text"].as_str())
            .map(str::to_owned)
            .ok_or_else(|| alarms.to_string())
    })
}

fn no_alarm(world: &World, kind: &str) {
    until(ALARM_TIMEOUT, || {
        let alarms = world.api().get("/v1/alarms")?.to_string();
        if alarms.contains(&format!("\"{kind}\"")) { Err(alarms) } else { Ok(()) }
    });
}

/// Prepends `lines` to a node's configuration, and returns the original text.
fn prepend(world: &World, node: usize, lines: &str) -> String {
    let file = world.file(&format!("{}/controller.toml", NODES[node]));
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, format!("{lines}{text}")).unwrap();
    text
}

/// Simulates a port that is not forwarded, or a changed address: the controller reaches the others,
/// but they cannot reach it.
#[test]
fn controller_reachable_in_one_direction_only_raises_alarm() {
    let mut world = World::steady();
    let away = (0..NODES.len()).find(|node| *node != world.leader()).unwrap();
    world.kill_node(away);
    let elsewhere = Block::claim();
    let port = elsewhere.remap_ports("7410");
    let own = prepend(&world, away, &format!("member_listen = \"127.0.0.1:{port}\"\n"));
    world.start_node(away);
    let text = alarm(&world, "member-apart");
    assert!(
        text.contains(&format!(
            "receives messages from controller {}, but cannot reach",
            NODES[away]
        )),
        "{text}"
    );
    let (_, output) = world.biplane(&["status", "--all"]);
    assert!(output.contains("apart") && output.contains("cannot reach it at"), "{output}");
    world.kill_node(away);
    std::fs::write(world.file(&format!("{}/controller.toml", NODES[away])), own).unwrap();
    world.start_node(away);
    world.wait_until_healthy(EAST);
    no_alarm(&world, "member-apart");
}

/// No node is allowed to run the check's program, so the service's health is unknown.
#[test]
fn check_that_no_observer_can_run_raises_alarm() {
    let world = World::steady();
    let text = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    let services = text.replace("\"pay\"]", "\"pay\", \"books\"]");
    assert_ne!(services, text);
    let wanted = world.file("wanted.toml");
    let books = "\n[services.books]\ncritical = false\nendpoints = { east = \"127.0.0.1:1\", west = \"127.0.0.1:1\" }\n\
                 [services.books.checks.closed]\nkind = \"exec\"\nprogram = \"/usr/lib/biplane/checks/books\"\ninterval = \"1s\"\n\
                 timeout = \"1s\"\n";
    std::fs::write(&wanted, services + books).unwrap();
    let (code, output) = world.biplane(&["config", "apply", wanted.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{output}");
    // The first observer that cannot run the check raises the alarm. Retry until the others have
    // joined it.
    until(LIMIT, || {
        let text = alarm(&world, "check");
        let all = text.contains("no observer can run check `closed` of books on");
        if all { Ok(()) } else { Err(text) }
    });
    let (_, output) = world.biplane(&["status", "--all"]);
    assert!(output.contains("check `closed` of books on"), "{output}");
    world.wait_for_users_on(EAST);
}

#[test]
fn dead_gateway_raises_alarm_until_operator_removes_it() {
    let world = World::steady();
    // A gateway can serve users before its first report has reached each controller.
    let [name, ..] = [0, 1, 2].map(|node| {
        until(LIMIT, || {
            let status = world.api_of(node).get("/v1/status")?;
            let name = status["gateways"][0]["name"].as_str();
            name.map(str::to_owned).ok_or_else(|| format!("{} knows no gateway", NODES[node]))
        })
    });
    let remove = || world.biplane(&["gateway", "remove", &name, "--reason", "sold"]);
    let (code, output) = remove();
    assert!(code == Some(1) && output.contains("is still reporting"), "{output}");
    world.gateway_process().signal(Signal::KILL);
    let text = alarm(&world, "gateway-lost");
    assert!(text.contains(&format!("biplane gateway remove {name}")), "{text}");
    let (code, output) = remove();
    assert_eq!(code, Some(0), "{output}");
    no_alarm(&world, "gateway-lost");
    let gateways = until(LIMIT, || world.api().get("/v1/gateways"));
    assert_eq!(gateways.as_array().map(Vec::len), Some(0), "{gateways}");
}

/// One node's data directory is on a small tmpfs.
#[test]
#[ignore = "needs namespaces"]
fn node_exits_for_restart_once_full_disk_has_space() {
    in_own_namespaces(|| {
        let small = 1;
        let mut world = World::steady_prepared(&[], |world| {
            let dir = world.file(&format!("{}/data", NODES[small]));
            let script = "cp -a \"$1\" \"$1.before\" && mount -t tmpfs -o size=24m small \"$1\" && cp -a \"$1.before/.\" \"$1\"";
            let done = Command::new("sh").args(["-c", script, "sh"]).arg(&dir).output().unwrap();
            assert!(done.status.success(), "{done:?}");
        });
        let filler = world.file(&format!("{}/data/filler", NODES[small]));
        let mut file = std::fs::File::create(&filler).unwrap();
        while std::io::Write::write_all(&mut file, &[7; 4096]).is_ok() {}
        drop(file);
        let reason = "r".repeat(900);
        until(ALARM_TIMEOUT, || {
            for what in ["freeze", "thaw"] {
                world.biplane(&[what, "shop", "--reason", &reason]);
            }
            let received = world.node_mut(small).output_so_far().join("\n");
            if received.contains("the disk is full") { Ok(()) } else { Err(received) }
        });
        // The node keeps running while the disk is full, because its last known state is better
        // than nothing.
        std::thread::sleep(Duration::from_secs(11));
        assert!(
            !world
                .node_mut(small)
                .output_so_far()
                .iter()
                .any(|line| line.contains("controller stopped"))
        );
        std::fs::remove_file(&filler).unwrap();
        let output = world.node_refuses(small);
        assert!(output.contains("has free space again"), "{output}");
        world.start_node(small);
        world.wait_until_healthy(EAST);
    });
}
