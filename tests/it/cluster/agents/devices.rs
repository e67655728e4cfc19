//! Hosts whose agents say nothing any more, and which are cut off: by a device, or by the word of two people.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::super::super::process::{Running, until};
use super::super::super::world::{EAST, LIMIT, NODES, WEST, World};
use super::super::access::{Client, admin};
use super::super::alone;
use super::{Storage, agent_file, start, waited};

/// Longer than anything in these tests takes: who waits for it fails.
const LEASE_MS: u64 = 120_000;

fn exclusive(on_loss: &str, device: bool) -> impl FnOnce(String) -> String {
    let lease = format!(
        "{{ length = \"{LEASE_MS}ms\", stop = \"300ms\", renew = \"200ms\", timeout = \"200ms\", start = \"5s\", \
         on_loss = \"{on_loss}\" }}"
    );
    let device = if device {
        "\n[devices.rack]\nhosts = [\"host-east\", \"host-west\"]\ntimeout = \"3s\"\nafter = \"200ms\"\n"
    } else {
        ""
    };
    let group = format!("[groups.shop]\nkind = \"exclusive\"\nlease = {lease}\n");
    move |text: String| text.replacen("[groups.shop]\n", &group, 1) + device
}

/// What cuts off a host of these tests: it kills the agent and what that started, sees that both are gone, and notes what it was
/// told. It does as the file `manner` says.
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

/// A cluster whose group is exclusive, and an agent on each plane, which write down who they are.
fn with_device(on_loss: &str, manner: &str) -> (World, Storage, [Running; 2]) {
    let prepare = |world: &World| {
        std::fs::write(world.file("manner"), manner).unwrap();
        let program = device(world);
        for node in NODES {
            let file = world.file(&format!("{node}/node.toml"));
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
    storage.is_written_by("east");
    (world, storage, agents)
}

/// What the device was told, a line a request.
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

/// The agent stands still, and what it started goes on: nobody would know before its lease ends, which is long.
#[test]
fn a_host_whose_agent_stands_still_is_cut_off_and_its_lease_is_not_waited_for() {
    let _turn = alone();
    let (mut world, storage, agents) = with_device("stop", "well");
    agents[0].signal(Signal::STOP);
    world.kill_plane(EAST);
    storage.is_written_by("west");
    world.users_are_on(WEST);
    let record = super::super::only_automatic(&world, 1);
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
    // It is switched on again, and takes a seat like anybody who is new; a switch back waits for nobody.
    world.start_plane(EAST);
    let agent = start(&world.file("agent-east.toml"));
    std::fs::write(world.file("east.agent"), format!("{}\n", agent.pid())).unwrap();
    world.is_well(WEST);
    let (code, said) = world.biplane(&["switch", "shop", "--to", "east", "--reason", "back home"]);
    assert!(code == Some(0), "{said}");
    storage.is_written_by("east");
    let (_, explained) = world.biplane(&["explain", "shop"]);
    assert!(explained.contains("ACTIVE  FENCED BY") && explained.contains("rack"), "{explained}");
}

/// Its holders go on until they are fenced: no time opens the other plane, and a device that fails does not either.
#[test]
fn where_no_time_ends_a_fence_the_other_plane_opens_when_the_device_has_cut_off_the_host() {
    let _turn = alone();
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
        let said = |fencing: &Value| {
            fencing["said"].as_str().unwrap_or_default().contains("killed at its deadline")
        };
        let killed = record["fencing"].as_array().is_some_and(|all| all.iter().any(said));
        if killed { Ok(()) } else { Err(format!("{record:#}")) }
    });
    assert_eq!(last(&world)["state"], "fencing");
    assert_eq!(storage.turns(), ["east"], "what the agent left writes on");
    std::fs::write(world.file("manner"), "well").unwrap();
    storage.is_written_by("west");
    world.users_are_on(WEST);
    let record = super::super::only_automatic(&world, 1);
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

/// Nothing cuts a host off here but people, and it takes two.
#[test]
fn two_people_say_that_a_host_is_off_and_the_other_plane_opens() {
    let _turn = alone();
    let (mut world, storage, mut agents) =
        with_agents(World::steady_of_prepared(exclusive("keep", false), |_| {}));
    let night =
        admin(&world, &["token", "create", "night", "--role", "operator", "--group", "shop"]);
    let night = Client::with_token(&world, &night);
    let certify =
        ["switch", "shop", "--certify-fenced", "east", "--reason", "unplugged", "--no-wait"];
    let (code, said) = night.run(&certify);
    assert!(code == Some(1) && said.contains("is not being fenced"), "{said}");
    agents[0].kill();
    world.kill_plane(EAST);
    until(LIMIT, || match last(&world)["state"].as_str() {
        Some("fencing") => Ok(()),
        state => Err(format!("{state:?}")),
    });
    // Somebody has pulled its plug.
    kill_writer(&world.file("east.pid"));
    let (code, said) = night.run(&certify);
    assert!(code == Some(0) && said.contains("biplane approve p"), "{said}");
    let ask = said.split_whitespace().next().expect("an ask").trim_end_matches(':').to_owned();
    let (code, said) = night.run(&["approve", &ask]);
    assert!(code == Some(1) && said.contains("cannot also approve it"), "{said}");
    let (_, pending) = world.biplane(&["pending"]);
    assert!(
        pending.contains("night confirms that the service has stopped on host-east"),
        "{pending}"
    );
    std::thread::sleep(Duration::from_secs(1));
    assert_eq!(last(&world)["state"], "fencing", "one is not enough");
    // Who names the group may mean what an older alarm asked.
    let (code, said) = world.biplane(&["approve", "shop", "--reason", "I saw it"]);
    assert!(code == Some(1) && said.contains("biplane pending"), "{said}");
    let (code, said) = world.biplane(&["approve", &ask, "--reason", "I saw it"]);
    assert!(code == Some(0) && said.contains("the confirmation is now valid"), "{said}");
    storage.is_written_by("west");
    world.users_are_on(WEST);
    let record = super::super::only_automatic(&world, 1);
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
