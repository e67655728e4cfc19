//! Tests two controllers and a witness, which votes and runs health checks but serves neither DNS
//! nor the API.

use std::net::TcpStream;
use std::time::Duration;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, UserOutcome, WEST, World};
use super::assert_last_was_failover;
use super::config::run_ok;

/// The witness's index in [`NODES`].
const WITNESS: usize = 2;

/// Makes `c` a witness, and removes its `api` and `dns` addresses.
fn with_witness(text: String) -> String {
    let (before, after) = text.split_once("[members.c]\n").expect("it has a third member");
    let (own, rest) = after.split_once("[services.").expect("services follow");
    let own: Vec<&str> =
        own.lines().filter(|l| !l.starts_with("api = ") && !l.starts_with("dns = ")).collect();
    format!("{before}[members.c]\nrole = \"witness\"\n{}\n[services.{rest}", own.join("\n"))
}

#[test]
fn cluster_with_witness_fails_over_even_after_losing_a_controller() {
    let mut world = World::steady_of(with_witness);
    let made = std::fs::read_to_string(world.file("client.toml")).unwrap();
    assert!(!made.contains(&world.api_address(WITNESS).to_string()), "{made}");
    for nobody in [world.api_address(WITNESS), world.dns(WITNESS)] {
        let answer = TcpStream::connect_timeout(&nobody, Duration::from_secs(1));
        assert!(answer.is_err(), "{nobody} is served");
    }
    assert!(matches!(world.by_dns(WITNESS), UserOutcome::Fault(_)));
    let status = world.api().get("/v1/status").unwrap();
    assert_eq!(status["members"][WITNESS]["kind"], "witness", "{status:#}");
    assert!(run_ok(&world, &["status", "--all"]).contains("witness"));

    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    let switched = assert_last_was_failover(&world, 1);
    assert!(!switched["converging"].to_string().contains("member c"), "{switched:#}");
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);

    // A controller's site is lost together with its plane. The other controller and the witness
    // decide.
    world.kill_node(1);
    world.kill_plane(WEST);
    world.wait_for_users_on(EAST);
    let switched = assert_last_was_failover(&world, 2);
    assert!(switched["converging"].to_string().contains("member b"), "{switched:#}");
    world.start_node(1);
    world.start_plane(WEST);
    world.wait_until_healthy(EAST);
}

#[test]
fn witness_can_lead_but_refuses_api_listener() {
    let mut world = World::steady_of(with_witness);
    // Restart each leader until the witness is elected.
    until(LIMIT * 3, || {
        let leader = world.leader();
        if leader == WITNESS {
            return Ok(());
        }
        world.kill_node(leader);
        let next = world.leader();
        world.start_node(leader);
        if next == WITNESS { Ok(()) } else { Err(format!("{} leads", NODES[next])) }
    });
    world.wait_until_healthy(EAST);
    let output = run_ok(&world, &["switch", "shop", "--to", "west"]);
    assert!(output.contains("shop is on west"), "{output}");
    world.wait_until_healthy(WEST);

    world.kill_node(WITNESS);
    let file = world.file("c/controller.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, format!("api_listen = \"{}\"\n{text}", world.api_address(WITNESS)))
        .unwrap();
    world.start_node(WITNESS);
    let output = world.node_refuses(WITNESS);
    assert!(output.contains("`api_listen`") && output.contains("is a witness"), "{output}");
    std::fs::write(&file, text).unwrap();
    world.start_node(WITNESS);
    world.wait_until_healthy(WEST);
}
