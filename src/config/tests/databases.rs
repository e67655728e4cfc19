//! Tests of `[databases]` in the cluster file and in `agent.toml`, and of `follows`.

use biplane_kernel::health::Require;
use biplane_kernel::ledger::{Cluster, changes};
use biplane_model::{MaxLoss, OnSwitch};

use super::*;

const ENDPOINTS: &str = "endpoints = { east = '192.0.2.70', west = '2001:db8::70' }";

/// Returns the example file with a PostgreSQL database, followed by `more`.
fn with_orders(more: &str) -> String {
    format!("{EXAMPLE}\n[databases.orders]\nengine = 'postgresql'\n{ENDPOINTS}\n{more}\n")
}

fn cluster(text: &str) -> Cluster {
    check(text).unwrap().cluster
}

#[test]
fn database_implies_a_service_and_an_exclusive_group() {
    let checked = check(&with_orders("[routes.orders]\ngroup = 'orders'")).unwrap();
    assert_eq!(checked.warnings, checked.notes);
    let Checked { cluster, .. } = checked;
    let group = &cluster.groups["orders"];
    let (database, terms) = (group.database.as_ref().unwrap(), group.exclusive.unwrap().terms);
    assert_eq!((terms.lease.as_millis(), terms.stop.as_millis()), (4100, 1000));
    assert!(database.peer && !terms.keep && group.on_switch == OnSwitch::Cut);
    assert_eq!(database.max_loss, MaxLoss::None);
    assert_eq!(database.agents["west"].to_string(), "[2001:db8::70]:7470");
    assert_eq!(cluster.routes["orders"].upstream["east"].to_string(), "192.0.2.70:5432");
    let service = &cluster.services[&group.services[0]];
    assert_eq!((service.checks.len(), service.require), (3, Require::Sufficient(2)));
    assert_eq!(cluster.timing, self::cluster(EXAMPLE).timing, "the slow check changes no timer");
}

#[test]
fn database_joins_a_group_of_the_file() {
    let cluster = cluster(&with_orders("group = 'shop'").replace("kind = \"shared\"", ""));
    let names: Vec<_> = cluster.groups["shop"].services.iter().map(|it| it.as_str()).collect();
    assert_eq!(names, ["orders", "web", "search"]);
    assert!(cluster.groups["shop"].exclusive.is_some() && !cluster.groups.contains_key("orders"));
}

#[test]
fn files_lose_nothing_by_default_only_behind_a_gateway() {
    let files = format!("[databases.files]\nengine = 'files'\ngroup = 'orders'\n{ENDPOINTS}");
    let max_loss = |more: &str| {
        let cluster = cluster(&with_orders(&format!("{files}\n{more}")));
        cluster.groups["orders"].database.as_ref().unwrap().others["files"].max_loss
    };
    assert_eq!(max_loss("[routes.orders]\ngroup = 'orders'"), MaxLoss::None);
    assert_eq!(max_loss(""), MaxLoss::AtMost(Duration::from_secs(60)));
    let shown = check(&with_orders(&format!("{files}\nmax_loss = 'none'"))).unwrap_err();
    assert!(shown.contains("only behind a gateway"), "{shown}");
}

#[test]
fn patroni_has_longer_defaults() {
    let cluster = cluster(&with_orders("").replace("'postgresql'", "'patroni'"));
    let group = &cluster.groups["orders"];
    assert_eq!(group.exclusive.unwrap().terms.lease.as_millis(), 6100);
    assert_eq!(group.database.as_ref().unwrap().max_loss.span().as_secs(), 30);
}

#[test]
fn mistakes_in_a_database_get_one_error_with_advice() {
    let engine = |name: &str| with_orders("").replace("postgresql'", name);
    for (text, expected) in [
        (with_orders("max_loss = '2s'"), "write \"3s\" or more"),
        (
            with_orders("max_loss = '10s'\n[groups.orders]\nlease.stop = '9s'"),
            "write \"11s\" or more",
        ),
        (with_orders("max_loss = '0s'"), "write \"none\""),
        (with_orders("login = { user = 'a', password = 'sesame' }"), "in agent.toml"),
        (engine("postgres'"), "write \"postgresql\""),
        (engine("valkey'"), "database-hooks.md"),
        (engine("mariadb'"), "is not supported"),
        (with_orders("").replace("2001:db8::70", "192.0.2.70"), "on both planes"),
        (with_orders("[groups.orders]\nkind = 'shared'"), "has one primary"),
        (with_orders("[groups.orders]\nreplication.program = ['/lag']"), "write `max_loss`"),
        (
            with_orders(&format!(
                "[databases.b]\ngroup = 'orders'\nengine = 'patroni'\n{ENDPOINTS}"
            )),
            "no other store can share its group",
        ),
        (edited("kind = \"shared\"", "kind = 'exclusive'\nlease.on_loss = 'peer'"), "needs a data"),
    ] {
        let shown = check(&text).expect_err(expected);
        assert!(shown.contains(expected) && shown.ends_with(": 1 error"), "{expected}: {shown}");
        assert!(!shown.contains("sesame"), "{shown}");
    }
}

#[test]
fn follower_takes_the_home_of_a_leader_that_follows_nobody() {
    let following = |leader: &str, more: &str| {
        with_orders(more).replacen(
            "preferred_plane = \"east\"",
            &format!("follows = '{leader}'"),
            1,
        )
    };
    let west = "group = 'data'\n[groups.data]\npreferred_plane = 'west'";
    let shop = &cluster(&following("orders", west)).groups["shop"];
    assert_eq!((shop.follows.as_ref().unwrap().as_str(), shop.home.as_str()), ("data", "west"));
    for (text, expected) in [
        (following("shop", ""), "is this group itself"),
        (following("order", ""), "did you mean `orders`?"),
        (following("orders", "[groups.orders]\nfollows = 'shop'"), "follows a group itself"),
        (with_orders("[groups.orders]\nfollows = 'shop'"), "let the other group follow"),
        (
            following("data", west)
                .replace("follows = 'data'", "follows = 'data'\npreferred_plane = 'east'"),
            "is west",
        ),
    ] {
        let shown = check(&text).expect_err(expected);
        assert!(shown.contains(expected), "{expected}: {shown}");
    }
}

#[test]
fn differences_are_shown_in_the_words_of_the_file() {
    let new = with_orders(
        "max_loss = 'none'\nagents = { east = 'a.example', west = 'b.example' }\n[groups.orders]\nlease.on_loss = 'stop'",
    );
    let (found, _) = changes(&cluster(&with_orders("max_loss = '10s'")), &cluster(&new));
    let shown = |at: usize| format!("{} {}", found[at].path, found[at].is.as_ref().unwrap());
    assert_eq!(
        (0..found.len()).map(shown).collect::<Vec<_>>(),
        [
            "databases.orders.agents.east \"a.example:7470\"",
            "databases.orders.agents.west \"b.example:7470\"",
            "databases.orders.max_loss \"none\"",
            "groups.orders.lease.on_loss \"stop\"",
        ]
    );
}
