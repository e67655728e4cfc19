//! Takes a cluster of 50 groups through one incident after another. Each time, the first screen of
//! `status` must say what is broken, what users get and what to do, and the other commands and the
//! console's data must agree.

use std::net::TcpListener;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::config::{in_force, run_ok, written};
use super::paths::{one_line, set_west_upstream};
use super::terminal::{COLUMNS, on_terminal};
use crate::process::until;
use crate::world::{Block, EAST, LIMIT, WEST, World};

const ROWS: usize = 24;
/// The groups besides `shop`, `pay` and `cart`. They share one server on each plane.
const PORTALS: usize = 47;
const PORTAL: &str = "customer-portal-eu-01";

/// Accepts connections until it is dropped.
struct Server {
    _stop: Sender<()>,
}

impl Server {
    fn start(address: &str) -> Self {
        let listener = until(LIMIT, || TcpListener::bind(address).map_err(|it| it.to_string()));
        listener.set_nonblocking(true).unwrap();
        let (stop, stopped) = channel();
        std::thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout)
            {
                while listener.accept().is_ok() {}
            }
        });
        Self { _stop: stop }
    }
}

fn portals([east, west]: &[String; 2]) -> String {
    let portal = |number| {
        let name = format!("customer-portal-eu-{number:02}");
        format!(
            "[services.{name}]\nendpoints = {{ east = \"{east}\", west = \"{west}\" }}\n\
             checks.port = {{ kind = \"tcp\", interval = \"1s\", timeout = \"1s\", fall = 3, rise = 1 }}\n\
             [groups.{name}]\nservices = [\"{name}\"]\nmode = \"ask\"\ndwell = \"0s\"\n\
             [zones.\"world.test\".names.\"{name}.world.test\"]\ngroup = \"{name}\"\n"
        )
    };
    (1..=PORTALS).map(portal).collect()
}

fn has(text: &str, words: &str) -> Result<(), String> {
    if one_line(text).contains(words) { Ok(()) } else { Err(format!("no `{words}` in:\n{text}")) }
}

/// Waits until `status` begins with `broken`, and its first screen has `users` and `next`.
fn first_screen_says(world: &World, broken: &str, users: &str, next: &str) {
    let shown = until(2 * LIMIT, || {
        let shown = on_terminal(world, "NO_COLOR=1", "status");
        assert!(shown.lines().all(|line| line.chars().count() <= COLUMNS), "{shown}");
        let screen = Vec::from_iter(shown.lines().take(ROWS)).join("\n");
        has(&screen, &format!("users: {users}"))?;
        has(&screen, next)?;
        if one_line(&screen).starts_with(broken) { Ok(shown) } else { Err(shown) }
    });
    println!("$ biplane status\n{shown}");
}

/// Compares the commands with the summary that the console shows.
fn commands_agree(world: &World) -> Result<(), String> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let texts = |list: &Value| Vec::from_iter(list.as_array().unwrap().iter().map(text));
    let summary = world.api().get("/v1/overview")?["summary"].take();
    let [status, alarms, ready] = ["status", "alarms", "ready"].map(|it| world.biplane(&[it]).1);
    let problems = summary["problems"].as_array().unwrap();
    let label = |problem: &Value| text(&problem["severity"]).to_uppercase();
    for problem in problems {
        let title = text(&problem["title"]);
        has(&status, &format!("{}: {title}", label(problem)))?;
        has(&status, &text(&problem["next"]))?;
        for id in texts(&problem["alarms"]) {
            let table = alarms.split("\n\n").find(|it| it.contains(&format!("\n{id} ")));
            has(table.unwrap_or_default(), &format!("cause: {title}"))?;
        }
    }
    if summary["severity"] == "critical" {
        has(&ready, &format!("CRITICAL: {}", text(&summary["headline"])))?;
    }
    // A group is not ready exactly if a problem explains that.
    let readiness: Vec<Value> = serde_json::from_str(&world.biplane(&["ready", "--json"]).1)
        .map_err(|error| error.to_string())?;
    for group in readiness {
        let mut own =
            problems.iter().filter(|it| texts(&it["groups"]).contains(&text(&group["group"])));
        let agrees = if group["ready"] == true {
            own.all(|it| it["kind"] != "not-ready" && it["kind"] != "no-standby")
        } else {
            own.next().is_some()
        };
        if !agrees {
            return Err(format!("{group} against {summary}"));
        }
    }
    let worst = &problems[0];
    let groups = texts(&worst["groups"]);
    let Some(group) = groups.first() else { return Ok(()) };
    let title = (text(&worst["title"]))
        .replace(&format!("{} groups are", groups.len()), &format!("{group} is"))
        .replace(&format!("{} groups have", groups.len()), &format!("{group} has"));
    has(&world.biplane(&["explain", group]).1, &format!("{}: {title}", label(worst)))
}

fn incident(world: &World, broken: &str, users: &str, next: &str) {
    first_screen_says(world, broken, users, next);
    // The state may change between two commands.
    until(LIMIT, || commands_agree(world));
}

#[test]
#[ignore = "needs script"]
fn first_screen_of_status_explains_each_incident_and_all_commands_agree() {
    let block = Block::claim();
    let addresses = ["127.0.0.11:7400", "127.0.0.12:7400"].map(|it| block.remap_ports(it));
    let [east, west] = addresses.each_ref().map(|it| Server::start(it));
    let mut world = World::steady_of(|text| crate::console::cluster(text) + &portals(&addresses));
    // A gateway in `tcp` mode would count the checks of the public endpoint as users.
    let unchecked = written(&world, &in_force(&world), &[("front_door =", "# front_door =")]);
    run_ok(&world, &["config", "apply", &unchecked]);
    let on_east = "All users are sent to east.";
    first_screen_says(&world, "OK: All 50 groups are healthy", on_east, "and 45 more");

    drop(west);
    incident(&world, "WARNING: 47 groups have no healthy standby", on_east, "next: repair west");
    drop(east);
    let hit = "47 of 50 groups may be without service.";
    incident(&world, "CRITICAL: 47 groups are down on both planes", hit, "a switch cannot help");
    run_ok(&world, &["exclude", "west", "--reason", "works"]);
    let _west = Server::start(&addresses[WEST]);
    let blocked = "CRITICAL: 47 groups are down on east failover is blocked";
    incident(&world, blocked, hit, "`biplane include west`");
    run_ok(&world, &["include", "west"]);
    let asks = "CRITICAL: 47 groups are down on east. Fail over to west?";
    incident(&world, asks, hit, "`biplane approve --all`");
    acknowledge_several(&world);
    approve_several(&world);
    let east = Server::start(&addresses[EAST]);

    broken_path(&world);

    let on_both = "Users of 2 groups are sent to east, and those of 48 to west.";
    world.gateway_process().signal(Signal::STOP);
    let silent = "WARNING: Gateway gateway-1 has stopped reporting";
    incident(&world, silent, on_both, "`systemctl status biplane-gateway`");
    world.gateway_process().signal(Signal::CONT);
    world.kill_node(0);
    let start = "`systemctl start biplane-controller`";
    incident(&world, "WARNING: Controller a is unreachable", on_both, "status biplane-controller`");
    drop(east);
    world.kill_plane(EAST);
    let lost = "CRITICAL: Site east is unreachable cart is down on east";
    incident(&world, lost, "1 of 50 groups may be without service.", "`biplane switch cart --to");
    world.kill_node(1);
    first_screen_says(&world, "NO QUORUM", "What users get is unknown.", start);
}

/// Breaks the gateway's path to west, forces `shop` onto it, and repairs it.
fn broken_path(world: &World) {
    set_west_upstream(world, "127.0.0.13");
    let users = "Users of 3 groups are sent to east";
    incident(world, "WARNING: shop is not ready to fail over", users, "`upstream`");
    run_ok(world, &["switch", "shop", "--to", "west", "--forced", "--reason", "test", "--no-wait"]);
    let hit = "1 of 50 groups may be without service.";
    let cut_off = "CRITICAL: Gateway gateway-1 cannot reach west, where users of shop are sent";
    incident(world, cut_off, hit, "check the firewall");
    set_west_upstream(world, "127.0.0.12");
    world.last_ended();
}

fn acknowledge_several(world: &World) {
    let unseen = || -> Vec<String> {
        let alarms = until(LIMIT, || world.api().get("/v1/alarms"));
        let asks = alarms.as_array().unwrap().iter().filter(|it| it["kind"] == "ask");
        let unseen = asks.filter(|it| it["acknowledged"].is_null());
        unseen.map(|it| it["id"].as_str().unwrap().to_owned()).collect()
    };
    let ids = until(LIMIT, || match unseen() {
        ids if ids.len() == PORTALS => Ok(ids),
        ids => Err(format!("{ids:?}")),
    });
    has(&on_terminal(world, "NO_COLOR=1", "alarms"), "and 44 more of the kind ask").unwrap();
    let (code, output) = world.biplane(&["ack", &ids[0], "a1-99", &ids[1]]);
    assert!(code == Some(1) && output.contains("not done for a1-99\n"), "{output}");
    assert_eq!(unseen(), ids[2..]);
    // An alarm of the last incident may end meanwhile.
    until(LIMIT, || match world.biplane(&["ack", "--all"]) {
        (Some(0), _) => Ok(()),
        (_, output) => Err(output),
    });
    assert!(unseen().is_empty());
}

fn approve_several(world: &World) {
    let open = || until(LIMIT, || world.api().get("/v1/overview"))["counts"]["asks"].take();
    let (code, output) = world.biplane(&["approve", PORTAL, "no-such-group"]);
    assert_eq!((code, open()), (Some(1), PORTALS.into()), "{output}");
    let output = run_ok(world, &["approve", PORTAL, "customer-portal-eu-02", PORTAL]);
    assert_eq!((output.matches("is on west").count(), open()), (2, (PORTALS - 2).into()));
    assert_eq!(run_ok(world, &["approve", "--all"]).matches("is on west").count(), PORTALS - 2);
}
