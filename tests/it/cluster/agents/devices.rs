//! Tests fencing a host whose agent is unresponsive, either by a device or by the confirmation of
//! two operators.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::super::super::process::{Running, until};
use super::super::super::world::{EAST, LIMIT, NODES, WEST, World};
use super::super::access::{Client, admin};
use super::{Storage, agent_file, start, waited};

/// A lease that outlasts these tests, so a test fails if the cluster waits for it.
const LEASE_MS: u64 = 120_000;

fn exclusive(on_loss: &str, device: bool) -> impl FnOnce(String) -> String {
    let lease =
        format!("{{ length = \"{LEASE_MS}ms\", renew = \"200ms\", on_loss = \"{on_loss}\" }}");
    let device = if device {
        "\n[devices.rack]\nhosts = [\"host-east\", \"host-west\"]\ntimeout = \"3s\"\n"
    } else {
        ""
    };
    let group = format!("[groups.shop]\nkind = \"exclusive\"\nlease = {lease}\n");
    move |text: String| text.replacen("[groups.shop]\n", &group, 1) + device
}

/// Writes a fake fencing device, and returns its path. The script logs its environment, kills the
/// host's agent and service, and waits until both are gone. The file `manner` can make it fail or
/// hang instead.
fn device(world: &World) -> PathBuf {
    let at = |name: &str| world.file(name).display().to_string();
    let (told, manner, pids) =
        (at("told"), at("manner"), world.cluster_dir().display().to_string());
    let script = format!(
        "#!/bin/sh\nenv | grep ^BIPLANE_ | sort | tr '\\n' ' ' >> {told}; echo >> {told}\n\
         case $(cat {manner}) in\nfails) echo power is on; exit 1 ;;\nhangs) echo asked; exec sleep 600 ;;\nesac\n\
         plane=${{BIPLANE_HOST#host-}}\n\
         for pid in $(cat {pids}/$plane.agent {pids}/$plane.pid); do\n\
         kill -9 $pid 2>/dev/null\n\
         while test -d /proc/$pid && ! grep -q ') Z' /proc/$pid/stat; do sleep 0.01; done\ndone\necho power is off\n"
    );
    let file = world.file("device.sh");
    std::fs::write(&file, script).unwrap();
    file
}

/// Starts a cluster with an exclusive group, a fencing device and an agent on each plane. The
/// agents' pids are written to files for the device.
fn with_device(on_loss: &str, manner: &str) -> (World, Storage, [Running; 2]) {
    let prepare = |world: &World| {
        std::fs::write(world.file("manner"), manner).unwrap();
        let program = device(world);
        for node in NODES {
            let file = world.file(&format!("{node}/controller.toml"));
            let text = std::fs::read_to_string(&file).unwrap();
            let own =
                format!("\n[devices.rack]\nprogram = [\"/bin/sh\", \"{}\"]\n", program.display());
            std::fs::write(&file, text + &own).unwrap();
        }
    };
    with_agents(World::steady_of_prepared(exclusive(on_loss, true), prepare))
}

fn with_agents(world: World) -> (World, Storage, [Running; 2]) {
    let storage = Storage(world.file("storage"));
    let agents = ["east", "west"].map(|plane| {
        let file = agent_file(&world, plane, &storage);
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, format!("host = \"host-{plane}\"\n{text}")).unwrap();
        let agent = start(&file);
        std::fs::write(world.file(&format!("{plane}.agent")), format!("{}\n", agent.pid()))
            .unwrap();
        agent
    });
    storage.wait_for_writes("east");
    (world, storage, agents)
}

/// Returns the device's log, with one line for each request.
fn told(world: &World) -> Vec<String> {
    let text = std::fs::read_to_string(world.file("told")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn last(world: &World) -> Value {
    until(LIMIT, || world.api().get("/v1/switchovers/last"))
}

fn alarms(world: &World, kind: &str) -> Vec<Value> {
    let all = until(LIMIT, || world.api().get("/v1/alarms"));
    all.as_array().expect("a list").iter().filter(|alarm| alarm["kind"] == kind).cloned().collect()
}

/// The agent is paused while its service keeps running. Without the device, the failover would have
/// to wait for the long lease.
#[test]
fn device_fences_paused_agent_without_waiting_for_lease() {
    let (mut world, storage, agents) = with_device("stop", "well");
    agents[0].signal(Signal::STOP);
    world.kill_plane(EAST);
    storage.wait_for_writes("west");
    world.wait_for_users_on(WEST);
    let record = super::super::assert_last_was_failover(&world, 1);
    assert!(waited(&record) < LEASE_MS / 4, "{record:#}");
    let fencing = &record["fencing"][0];
    assert!(fencing["done"] == true && fencing["device"] == "rack", "{record:#}");
    assert!(fencing["host"] == "host-east" && fencing["said"] == "power is off", "{record:#}");
    assert_eq!(storage.turns(), ["east", "west"]);
    let told = told(&world);
    assert_eq!(told.len(), 1, "{told:?}");
    for word in
        ["BIPLANE_HOST=host-east", "BIPLANE_GROUP=shop", "BIPLANE_PLANE=east", "BIPLANE_EPOCH=1.1"]
    {
        assert!(told[0].contains(word), "{told:?}");
    }
    assert!(told[0].contains("BIPLANE_FENCE=") && told[0].contains("BIPLANE_DEADLINE_MS=2"));
    // The host returns and registers as a new holder. The switch back need not wait for a lease.
    world.start_plane(EAST);
    let agent = start(&world.file("agent-east.toml"));
    std::fs::write(world.file("east.agent"), format!("{}\n", agent.pid())).unwrap();
    world.wait_until_healthy(WEST);
    let (code, output) =
        world.biplane(&["switch", "shop", "--to", "east", "--reason", "back home"]);
    assert!(code == Some(0), "{output}");
    storage.wait_for_writes("east");
    let (_, explained) = world.biplane(&["explain", "shop", "--details"]);
    assert!(explained.contains("ACTIVE  FENCED BY") && explained.contains("rack"), "{explained}");
}

/// With `on_loss = "keep"`, holders keep running until they are fenced. Neither a timeout nor a
/// failing device may let the other plane start.
#[test]
fn on_loss_keep_blocks_failover_until_device_succeeds() {
    let (mut world, storage, mut agents) = with_device("keep", "fails");
    agents[0].kill();
    world.kill_plane(EAST);
    let alarm =
        until(LIMIT, || alarms(&world, "device-failed").pop().ok_or_else(|| "no alarm".to_owned()));
    let text = alarm["text"].as_str().expect("a text");
    assert!(text.contains("host-east") && text.contains("power is on"), "{text}");
    std::fs::write(world.file("manner"), "hangs").unwrap();
    until(LIMIT, || {
        let record = last(&world);
        let output = |fencing: &Value| {
            fencing["said"].as_str().unwrap_or_default().contains("killed at its deadline")
        };
        let killed = record["fencing"].as_array().is_some_and(|all| all.iter().any(output));
        if killed { Ok(()) } else { Err(format!("{record:#}")) }
    });
    assert_eq!(last(&world)["state"], "fencing");
    assert_eq!(storage.turns(), ["east"], "what the agent left writes on");
    std::fs::write(world.file("manner"), "well").unwrap();
    storage.wait_for_writes("west");
    world.wait_for_users_on(WEST);
    let record = super::super::assert_last_was_failover(&world, 1);
    let fencing = record["fencing"].as_array().expect("a list");
    assert!(
        fencing.len() >= 3 && fencing.last().is_some_and(|last| last["done"] == true),
        "{record:#}"
    );
    assert_eq!(storage.turns(), ["east", "west"]);
    until(LIMIT, || match alarms(&world, "device-failed").len() {
        0 => Ok(()),
        some => Err(format!("{some} alarms")),
    });
}

/// Without a device, only operators can confirm that a host is off, and it takes two of them.
#[test]
fn failover_proceeds_after_two_operators_certify_fencing() {
    let (mut world, storage, mut agents) =
        with_agents(World::steady_of_prepared(exclusive("keep", false), |_| {}));
    let night =
        admin(&world, &["token", "create", "night", "--role", "operator", "--group", "shop"]);
    let night = Client::with_token(&world, &night);
    let certify =
        ["switch", "shop", "--certify-fenced", "east", "--reason", "unplugged", "--no-wait"];
    let (code, output) = night.run(&certify);
    assert!(code == Some(1) && output.contains("is not being fenced"), "{output}");
    agents[0].kill();
    world.kill_plane(EAST);
    // The gateway holds the lease too. Until it has confirmed its stop, a request would name it.
    until(LIMIT, || {
        let lease = &world.api().get("/v1/status")?["groups"][0]["lease"];
        if lease["fence"]["left"] == 1 { Ok(()) } else { Err(format!("{lease:#}")) }
    });
    // Simulate an operator unplugging the host.
    kill_writer(&world.file("east.pid"));
    let (code, output) = night.run(&certify);
    assert!(code == Some(0) && output.contains("biplane approve p"), "{output}");
    let ask = output.split_whitespace().next().expect("an ask").trim_end_matches(':').to_owned();
    let (code, output) = night.run(&["approve", &ask]);
    assert!(code == Some(1) && output.contains("cannot also approve it"), "{output}");
    let (_, pending) = world.biplane(&["pending"]);
    assert!(
        pending.contains("night confirms that the service has stopped on host-east"),
        "{pending}"
    );
    std::thread::sleep(Duration::from_secs(1));
    assert_eq!(last(&world)["state"], "fencing", "one is not enough");
    // Approval by group name is refused, because the operator might mean an older request.
    let (code, output) = world.biplane(&["approve", "shop", "--reason", "I saw it"]);
    assert!(code == Some(1) && output.contains("biplane pending"), "{output}");
    let (code, output) = world.biplane(&["approve", &ask, "--reason", "I saw it"]);
    assert!(code == Some(0) && output.contains("the confirmation is now valid"), "{output}");
    storage.wait_for_writes("west");
    world.wait_for_users_on(WEST);
    let record = super::super::assert_last_was_failover(&world, 1);
    let fencing = &record["fencing"][0];
    assert!(fencing["certified_by"] == "night" && fencing["done"] == true, "{record:#}");
    assert!(fencing["approved_by"].is_string() && fencing["approved_by"] != "night", "{record:#}");
    let (_, events) = world.biplane(&["events"]);
    assert!(events.contains(&format!("{ask} certified")), "{events}");
    assert_eq!(storage.turns(), ["east", "west"]);
}

fn kill_writer(file: &Path) {
    let pid = std::fs::read_to_string(file).unwrap();
    let pid = pid.trim().parse().ok().and_then(rustix::process::Pid::from_raw).unwrap();
    rustix::process::kill_process(pid, Signal::KILL).unwrap();
}
