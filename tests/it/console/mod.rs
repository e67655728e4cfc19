//! Tests the web console in a real browser against a real cluster.

mod actions;
mod charts;
mod comparison;
mod logout;
mod outages;
pub(crate) mod page;
mod picture;
mod reworded;
mod server;
mod views;

use crate::process::until;
use crate::world::{LIMIT, World};

/// Edits the cluster file to have three groups: `shop` needs approval, `pay` fails over
/// automatically, and `cart` is only observed. Checks and elections get long timeouts, because a
/// browser puts a heavy load on a small machine.
pub(crate) fn cluster(text: String) -> String {
    let groups = "[groups.pay]\nservices = [\"pay\"]\nmode = \"auto\"\n\
                  [groups.cart]\nservices = [\"cart\"]\nmode = \"observe\"\n\
                  [groups.cart.drill]\nat = \"0 3 * * 2\"\n\
                  [groups.shop]\nservices = [\"web\"]\nmode = \"ask\"";
    let name = |group: &str| {
        format!("[zones.\"world.test\".names.\"{group}.world.test\"]\ngroup = \"{group}\"\n")
    };
    let names = name("pay") + &name("cart") + "[timing]";
    let changes = [
        ("[timing]", names.as_str()),
        (
            "[timing]\n",
            "[timing]\nelection_min = \"1s\"\nelection_max = \"2s\"\nobserver_silence = \"4s\"\n",
        ),
        ("cluster = \"world\"", "cluster = \"shop-prod\""),
        ("[groups.shop]\nservices = [\"web\", \"cart\", \"pay\"]\nmode = \"auto\"", groups),
        ("interval = \"200ms\"", "interval = \"1s\""),
    ];
    changes.into_iter().fold(text, |text, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replace(old, new)
    })
}

/// Runs a command as the admin, asserts that it succeeds, and returns its output.
pub(crate) fn run(world: &World, words: &[&str]) -> String {
    let (code, output) = world.biplane(words);
    assert_eq!(code, Some(0), "{words:?}: {output}");
    output
}

/// Creates a token, and waits until every running controller knows it. Any successful read shows
/// that, because a read includes all changes that were acknowledged before it.
pub(crate) fn token(world: &World, name: &str, more: &[&str]) -> String {
    let output = run(world, &[&["token", "create", name, "--role"], more].concat());
    for node in world.running_nodes() {
        until(LIMIT, || world.api_of(node).get("/v1/tokens"));
    }
    output.split_whitespace().find(|word| word.starts_with("bp_")).expect("a token").to_owned()
}

/// Returns the admin token that `biplane init` wrote.
fn admin(world: &World) -> String {
    std::fs::read_to_string(world.file("token")).unwrap().trim().to_owned()
}
