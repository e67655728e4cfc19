//! Checks that the wording of reasons decides nothing: with other words, the command line gives the
//! same advice and exit codes, and the console the same buttons.

use std::process::Command;

use super::page::{DESKTOP, Page};
use super::{admin, cluster, run};
use crate::process::{BIPLANE, until};
use crate::world::{EAST, LIMIT, NODES, World};

/// The choices that an operator gets during an outage.
#[derive(Debug, PartialEq)]
struct Offered {
    /// The exit code of each command, and its last line with advice.
    advice: Vec<(Option<i32>, String)>,
    /// The buttons of each view.
    buttons: Vec<Vec<String>>,
}

fn biplane(reworded: bool) -> Command {
    let mut command = Command::new(BIPLANE);
    command.env("BIPLANE_REWORD", if reworded { "1" } else { "" });
    command
}

/// Restarts the controllers with new journals, because a journal replays only in its own wording.
fn restart(world: &mut World, reworded: bool) {
    for (node, name) in NODES.iter().enumerate() {
        world.kill_node(node);
        let journal = world.cluster_dir().join(name).join("data/journal");
        std::fs::remove_dir_all(journal).unwrap();
        world.start_node_by(node, biplane(reworded));
    }
}

/// Loses east while `cart` is on west, `shop` needs approval, and a safety rule holds `pay`.
fn outage(reworded: bool) -> World {
    let rule =
        "[rules.small]\nat_most = 1\non = \"west\"\nof = [\"cart\", \"pay\"]\nyields = [\"pay\"]\n";
    let mut world = World::steady_of(|text| cluster(text) + rule);
    restart(&mut world, reworded);
    world.wait_until_healthy(EAST);
    run(&world, &["switch", "cart"]);
    world.kill_plane(EAST);
    until(3 * LIMIT, || {
        let [shop, pay] = ["shop", "pay"].map(|it| world.api().get(&format!("/v1/groups/{it}")));
        let (shop, pay) = (shop?, pay?);
        let because = pay["because"].as_str().unwrap_or_default();
        let is_held = because.starts_with(if reworded { "RULE_`small`" } else { "rule `small`" });
        if shop["ask"].is_string() && is_held { Ok(()) } else { Err(format!("{shop} {pay}")) }
    });
    // Each alarm has a button, and opens a moment after its cause.
    until(LIMIT, || {
        let alarms = world.api().get("/v1/alarms")?;
        let is_open = |kind| alarms.as_array().into_iter().flatten().any(|it| it["kind"] == kind);
        if is_open("ask") && is_open("held") { Ok(()) } else { Err(alarms.to_string()) }
    });
    world
}

fn offered(reworded: bool) -> Offered {
    let mut world = outage(reworded);
    let advice = |(words, start): (&[&str], &str)| {
        let ended = biplane(reworded).args(words).env("BIPLANE_DIR", world.cluster_dir()).output();
        let ended = ended.unwrap();
        let text = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
        let found = text.lines().find_map(|line| line.find(start).map(|at| &line[at..]));
        let line = found.unwrap_or_else(|| panic!("{words:?} does not advise `{start}`: {text}"));
        // The id of a switchover differs between clusters.
        (ended.status.code(), line.replace(|it: char| it.is_ascii_digit(), ""))
    };
    let commands: [(&[&str], &str); 4] = [
        (&["switch", "cart", "--to", "east"], "skip the prechecks"),
        (&["explain", "pay"], "wait until the rule allows it"),
        (&["drill", "plan", "pay"], "to ignore a rule"),
        (&["explain", "shpo"], "did you mean `shop`? `biplane status`"),
    ];
    let advice = commands.map(advice).into();

    let mut page = Page::open(DESKTOP);
    page.log_in(world.api_address(0), &admin(&world));
    let views =
        [("", "Your decision is needed"), ("group/pay", "Freeze"), ("group/shop", "Freeze")];
    let buttons = views.map(|(address, text)| {
        page.view(address, text);
        // On a slow machine, the alarms that wait longer open too, each with the same button.
        // They also change the number on the button for all alarms of a cause.
        let mut actions = page.enabled_actions();
        actions.retain(|it| !it.starts_with("Acknowledge "));
        actions.dedup();
        actions
    });
    restart(&mut world, false);
    Offered { advice, buttons: buttons.into() }
}

#[test]
#[ignore = "needs chromium"]
fn rewording_changes_no_advice_exit_code_or_button() {
    let usual = offered(false);
    assert!(usual.buttons.iter().all(|buttons| !buttons.is_empty()), "{usual:?}");
    assert_eq!(offered(true), usual);
}
