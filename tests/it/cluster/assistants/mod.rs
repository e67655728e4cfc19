//! Tests `biplane mcp` and the access roles for AI assistants against a real cluster.

mod protocol;
mod python;
mod routes;

use super::access::{Client, admin};
use crate::world::World;

/// Starts a cluster that never fails over automatically, however busy the machine is.
fn quiet_world() -> World {
    World::steady_of(|text| {
        let changes = [
            ("mode = \"auto\"", "mode = \"observe\""),
            ("interval = \"200ms\"", "interval = \"1s\""),
        ];
        changes.into_iter().fold(text, |text, (old, new)| {
            assert!(text.contains(old), "{old}");
            text.replace(old, new)
        })
    })
}

/// Creates a token, and waits until every controller knows it.
fn token(world: &World, name: &str, role: &str) -> String {
    let token = admin(world, &["token", "create", name, "--role", role]);
    for node in world.running_nodes() {
        crate::process::until(crate::world::LIMIT, || world.api_of(node).get("/v1/tokens"));
    }
    token
}

fn client(world: &World, name: &str, role: &str) -> Client {
    Client::with_token(world, &token(world, name, role))
}
