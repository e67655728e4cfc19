//! Tests controllers that are cloned, lose their data directory or get other addresses. Also tests
//! drivers that share a name, and backups through pipes.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};

use super::super::process::{BIPLANE, Running, until};
use super::super::world::{EAST, LIMIT, NODES, WEST, World};
use super::certificates::{
    done, east_is_active, read, start_agent, start_driver, with_tolerant_timers,
};

fn start(world: &World, command: &str, file: &str) -> Running {
    Running::biplane(&[command, world.file(file).to_str().unwrap()])
}

/// Waits until `biplane alarms` shows all of `words`.
fn alarms_show(world: &World, words: &[&str]) {
    until(2 * LIMIT, || {
        let (_, output) = world.biplane(&["alarms", "--json"]);
        if words.iter().all(|word| output.contains(word)) { Ok(()) } else { Err(output) }
    });
}

fn alarms_lack(world: &World, kinds: &[&str]) {
    until(2 * LIMIT, || match world.biplane(&["alarms", "--json"]) {
        (Some(0), output) if kinds.iter().all(|it| !output.contains(&format!("\"{it}\""))) => {
            Ok(())
        }
        (_, output) => Err(output),
    });
}

fn retried(world: &World, args: &[&str]) -> String {
    until(LIMIT, || match world.biplane(args) {
        (Some(0), output) => Ok(output),
        (_, output) => Err(output),
    })
}

#[test]
fn cloned_controller_and_moved_data_directory_are_alarms_until_undone() {
    let mut world = World::steady();
    world.kill_node(2);
    let copied = Command::new("cp").arg("-a").args([world.file("c"), world.file("clone")]).status();
    assert!(copied.unwrap().success());
    world.start_node(2);
    let listens =
        [("member", world.member(2)), ("api", world.api_address(2)), ("dns", world.dns(2))];
    let elsewhere =
        listens.map(|(key, at)| format!("{key}_listen = \"127.0.0.9:{}\"\n", at.port())).concat();
    fs::write(world.file("clone/controller.toml"), elsewhere + &read(&world, "c/controller.toml"))
        .unwrap();
    let mut clone = start(&world, "node", "clone/controller.toml");
    fs::rename(world.file("b/data"), world.file("b/away")).unwrap();
    alarms_show(&world, &["two processes run as controller c", "store of controller b"]);

    clone.kill();
    fs::rename(world.file("b/away"), world.file("b/data")).unwrap();
    alarms_lack(&world, &["duplicate", "storage"]);
    world.wait_until_healthy(EAST);
}

#[test]
fn gateway_agent_and_client_follow_moved_controllers_also_after_restart() {
    let mut world = World::steady_of(with_tolerant_timers);
    let mut agents = ["east", "west"].map(|plane| start_agent(&world, plane));
    let mut driver = start_driver(&world, &[]);
    east_is_active(&world);
    for node in [1, 2] {
        let name = NODES[node];
        let address = format!("127.0.0.9:{}", world.api_address(node).port());
        let out = world.file(&format!("moved-{name}"));
        let args = ["--api-address", &address, "--out", out.to_str().unwrap()];
        retried(&world, &[&["controller", "move", name], &args[..]].concat());
        world.kill_node(node);
        for file in ["cluster.toml", "member.crt", "member.key"] {
            fs::copy(out.join(file), world.file(&format!("{name}/{file}"))).unwrap();
        }
        let file = format!("{name}/controller.toml");
        let text = read(&world, &file).replace("../cluster.toml", "cluster.toml");
        fs::write(world.file(&file), text).unwrap();
        world.start_node(node);
        world.node_mut(node).wait_for_line("controller started", LIMIT);
    }
    alarms_show(
        &world,
        &["outdated-file", "gateway gateway-1", "agent agent-west", "gateway lb-file"],
    );
    let output = retried(&world, &["status"]);
    assert!(output.contains("client.toml is outdated: replace"), "{output}");

    // With `a` dead, none of the addresses in the settings of the gateway, the agents, the driver
    // and the client leads to a controller.
    world.kill_node(0);
    world.gateway_process_mut().kill();
    world.start_gateway();
    agents[WEST].kill();
    agents[WEST] = start(&world, "agent", "agent-west.toml");
    driver.kill();
    let _driver = start(&world, "driver", "driver.toml");
    until(2 * LIMIT, || {
        world.biplane(&["switch", "shop", "--to", "west"]);
        world.through_gateway().is(WEST)
    });
    // The restarted agent may register after the gateway has completed the switchover.
    until(LIMIT, || {
        let hooks = read(&world, "west.hooks");
        if hooks.ends_with("activate\n") { Ok(()) } else { Err(hooks) }
    });
    until(2 * LIMIT, || {
        let plane = read(&world, "lb.plane");
        if plane == "west" { Ok(()) } else { Err(plane) }
    });
}

#[test]
fn stopped_driver_is_not_hidden_by_another_of_its_name() {
    let world = World::steady();
    let client = read(&world, "client.toml");
    let controllers = client.lines().next().unwrap();
    let routes = world.api().get("/v1/routes").unwrap();
    let route = routes["routes"].as_object().unwrap().keys().next().unwrap().clone();
    fs::write(world.file("plane.tmpl"), "{{plane}}\n").unwrap();
    let mut drivers = [1, 2].map(|number| {
        let text = format!(
            "name = \"lb\"\nowner = \"test\"\n{controllers}\nca = \"ca.crt\"\ntoken = \"gateway.token\"\n\
             data_dir = \"lb-{number}\"\nadmin = \"127.0.0.1{number}:{}\"\n[targets.proxy]\nkind = \"file\"\n\
             route = \"{route}\"\ntemplate = \"plane.tmpl\"\nfile = \"proxy-{number}\"\n",
            world.gateway_admin().port()
        );
        let file = format!("lb-{number}.toml");
        fs::write(world.file(&file), text).unwrap();
        let mut driver = start(&world, "driver", &file);
        // Controllers tell the processes of one name apart by the millisecond of their start.
        driver.wait_for_line("driver started", LIMIT);
        driver
    });
    alarms_show(&world, &["duplicate", "lb-proxy"]);
    drivers[0].kill();
    let (_, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert!(output.contains("lb-proxy"), "{output}");
    assert_eq!(read(&world, "proxy-1").trim(), "east");
    retried(&world, &["gateway", "remove", "lb-proxy"]);
    alarms_lack(&world, &["duplicate"]);
}

#[test]
fn backup_is_written_to_stdout_and_checked_from_stdin() {
    let world = World::steady();
    let biplane = |args: &[&str]| {
        let mut command = Command::new(BIPLANE);
        command.args(args).args(["--dir", "."]).current_dir(world.cluster_dir());
        command
    };
    let written = biplane(&["backup", "-"]).output().unwrap();
    assert!(written.status.success() && !world.file("-").exists(), "{written:?}");
    fs::write(world.file("piped.backup"), &written.stdout).unwrap();
    done(&world, &["backup", "--check", world.file("piped.backup").to_str().unwrap()]);
    let mut check = biplane(&["backup", "--check", "-"]);
    let mut check = check.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    check.stdin.take().unwrap().write_all(&written.stdout).unwrap();
    assert!(check.wait().unwrap().success());
}
