//! Tests the ports of the pull interfaces with random bytes, oversized requests and idle clients.

use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};

use super::health::ResourceBaseline;
use super::wire::{connect, exchange_plain, idle, noise};
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

/// Returns addresses for the first node's HTTP and `agent-check` listeners, on unused ports of the
/// test cluster's port block.
fn listeners(world: &World) -> [SocketAddr; 2] {
    [10, 11].map(|above| SocketAddr::new(world.dns(0).ip(), world.dns(0).port() + above))
}

fn text(stream: TcpStream, bytes: &[u8]) -> String {
    String::from_utf8_lossy(&exchange_plain(stream, bytes)).into_owned()
}

/// Waits until both listeners respond correctly to a client whose address is not the attacker's.
fn answers([http, agent]: [SocketAddr; 2]) {
    until(LIMIT, || {
        let ask = |to, bytes: &[u8]| text(TcpStream::connect(to).unwrap(), bytes);
        let health = ask(http, b"OPTIONS /groups/shop/east HTTP/1.0\r\n\r\n");
        let agent = ask(agent, b"shop/east\n");
        let good = health.starts_with("HTTP/1.0 200") && agent.starts_with("up ready 100%");
        if good { Ok(()) } else { Err(format!("{health:?}, {agent:?}")) }
    });
}

fn requests() -> Vec<(Vec<u8>, &'static str)> {
    let get = |path: &str| format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n").into_bytes();
    let post = |length: usize, body: &str| {
        let head = "POST /v3/discovery:endpoints HTTP/1.1\r\nhost: x";
        format!("{head}\r\ncontent-length: {length}\r\n\r\n{body}").into_bytes()
    };
    let json = |body: &str| post(body.len(), body);
    vec![
        (get("/"), "404"),
        (get("/groups/shop"), "404"),
        (get("/groups/shop/north"), "404"),
        (get("/groups/%0d%0a/east"), "404"),
        (get("/traefik?routes=none"), "404"),
        (get("/traefik?="), "400"),
        (get("/v3/discovery:endpoints"), "405"),
        (b"DELETE /groups/shop/east HTTP/1.1\r\nhost: x\r\n\r\n".to_vec(), "405"),
        (post(99_999_999_999, ""), "413"),
        (post(100, "{"), "413"),
        (json("{}"), "400"),
        (json(&"[".repeat(100_000)), "400"),
        (json(r#"{"resource_names":["shop"],"version_info":"shop:99999999999.1:1"}"#), "200"),
        (json(r#"{"resource_names":["shop"],"version_info":"shop:4294967295.1:1"}"#), "503"),
    ]
}

#[test]
fn hostile_pull_clients_leak_no_resources() {
    let mut world = World::steady_prepared(&[], |world| {
        let [http, agent] = listeners(world);
        let file = std::fs::File::options().append(true).open(world.file("a/controller.toml"));
        write!(file.unwrap(), "[pull]\nhttp = '{http}'\nagent_check = '{agent}'\n").unwrap();
    });
    let [http, agent] = listeners(&world);
    answers([http, agent]);
    let before = ResourceBaseline::of(world.node(0));
    for (request, status) in requests() {
        let answer = text(connect(http).unwrap(), &request);
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "due: {status}, got: {answer}");
    }
    let endless = [b"GET /".as_slice(), &[b'a'; 100_000]].concat();
    for bytes in (0..50).map(|seed| noise(seed, 500)).chain([endless]) {
        let answer = text(connect(http).unwrap(), &bytes);
        assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 4"), "{answer}");
        let answer = text(connect(agent).unwrap(), &bytes);
        assert!(answer.is_empty() || answer.starts_with('#'), "HAProxy would act on {answer}");
    }
    // Exceed the connection limit per address. Other addresses must still be served.
    let waiting = [http, agent].map(|to| idle(to, 300));
    answers([http, agent]);
    drop(waiting);
    before.assert_recovered(world.node_mut(0));
    world.wait_until_healthy(EAST);
}
