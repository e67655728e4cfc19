//! Tests that the gateway's ports handle arbitrary bytes without leaking resources.

use std::io::Write as _;
use std::net::SocketAddr;

use super::health::ResourceBaseline;
use super::wire::{connect, exchange_plain, idle, noise};
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

fn served(world: &World) {
    until(LIMIT, || world.through_gateway().is(EAST));
}

/// Connects clients that send garbage, send nothing, or disconnect in the middle of a request.
fn strange_clients(to: SocketAddr) {
    for seed in 0..50 {
        exchange_plain(connect(to).unwrap(), &noise(seed, 3_000));
    }
    for _ in 0..200 {
        let mut stream = connect(to).unwrap();
        let _ = stream.write_all(b"GET / HT");
    }
    for _ in 0..200 {
        let stream = connect(to).unwrap();
        // Close with a reset instead of a FIN.
        let _ = socket2::SockRef::from(&stream).set_linger(Some(std::time::Duration::ZERO));
    }
}

fn admin_requests() -> Vec<Vec<u8>> {
    let mut requests: Vec<Vec<u8>> = (0..20).map(|seed| noise(seed, 500)).collect();
    requests
        .push(b"GET /../../etc/passwd HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n".to_vec());
    requests
        .push(b"POST /routes HTTP/1.1\r\nhost: x\r\ncontent-length: 99999999999\r\n\r\n".to_vec());
    requests.push([b"GET /".as_slice(), &[b'a'; 100_000], b" HTTP/1.1\r\n\r\n"].concat());
    requests
}

#[test]
fn hostile_gateway_clients_leak_no_resources() {
    let mut world = World::steady();
    let (to, admin) = (world.gateway(), world.gateway_admin());
    let before = ResourceBaseline::of(world.gateway_process());
    strange_clients(to);
    served(&world);
    let waiting = idle(to, 500);
    served(&world);
    drop(waiting);
    for request in admin_requests() {
        let answer = exchange_plain(connect(admin).unwrap(), &request);
        let reported = String::from_utf8_lossy(&answer);
        assert!(reported.is_empty() || reported.starts_with("HTTP/1.1 4"), "{reported}");
    }
    let waiting = idle(admin, 200);
    served(&world);
    drop(waiting);
    before.assert_recovered(world.gateway_process_mut());
    world.wait_until_healthy(EAST);
    assert!(world.switchovers().is_empty(), "hints of broken clients move nobody");
}
