//! Tests of the client against servers that answer, refuse, send garbage or stay silent.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwap;
use tokio::net::UdpSocket;

use super::super::sample::published;
use super::super::{DnsServer, Identity, Published, QueryContext};
use super::*;

const DEADLINE: Duration = Duration::from_secs(10);

fn start(published: Published) -> DnsServer {
    let state = Arc::new(ArcSwap::from_pointee(published));
    let identity = Identity { name: "member-a".to_owned(), secret: [7; 16], wall: 0 };
    DnsServer::start((Ipv4Addr::LOCALHOST, 0).into(), 1, state, identity).unwrap()
}

/// Binds a socket on which the test itself acts as the server.
async fn fake_server_socket() -> (UdpSocket, SocketAddr) {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = socket.local_addr().unwrap();
    (socket, address)
}

/// Returns the real server's response to `query`.
fn true_answer(query: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    let transport = super::super::Transport::Udp;
    super::super::answer(
        &published(),
        Instant::now(),
        query,
        &QueryContext::plain(transport),
        &mut out,
    );
    out
}

#[tokio::test]
async fn client_queries_epoch_addresses_and_serial() {
    let server = start(published());
    let at = server.local_addr();
    let epoch = ask_epoch(at, "shop.biplane.test", DEADLINE).await.unwrap();
    assert_eq!((epoch.plane.as_str(), epoch.epoch.counter), ("east", 7));
    let shop = ask_addresses(at, "shop.biplane.test", DEADLINE).await.unwrap();
    assert_eq!(shop, [IpAddr::from([10, 1, 0, 1])]);
    assert!(ask_addresses(at, "biplane.test", DEADLINE).await.unwrap().is_empty());
    assert_eq!(ask_serial(at, "biplane.test", DEADLINE).await.unwrap(), 42);
}

#[tokio::test]
async fn truncated_response_is_retried_over_tcp() {
    let server = start(published());
    let crowd = ask_addresses(server.local_addr(), "crowd.biplane.test", DEADLINE).await.unwrap();
    assert_eq!(crowd.len(), 500);
    assert_eq!(server.counters().tcp_queries, 1);
}

#[tokio::test]
async fn error_responses_produce_helpful_messages() {
    let server = start(published());
    let at = server.local_addr();
    let table = [
        ("nothing.biplane.test", "does not exist (NXDOMAIN)"),
        ("example.com", "does not serve"),
        ("a..b", "is not a domain name"),
    ];
    for (name, expected) in table {
        let error = ask_epoch(at, name, DEADLINE).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{name}: {error}");
    }
    let since = Instant::now().checked_sub(Duration::from_secs(60));
    let server = start(Published { cut_off_since: since, ..published() });
    let error = ask_epoch(server.local_addr(), "shop.biplane.test", DEADLINE)
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("has lost the quorum"), "{error}");
}

#[tokio::test]
async fn lost_query_is_retransmitted() {
    let (socket, at) = fake_server_socket().await;
    let server = tokio::spawn(async move {
        let mut octets = [0; 512];
        let (first, _) = socket.recv_from(&mut octets).await.unwrap();
        let lost = octets[..first].to_vec();
        let (len, asker) = socket.recv_from(&mut octets).await.unwrap();
        assert_eq!(octets[..len], lost);
        socket.send_to(&true_answer(&lost), asker).await.unwrap();
    });
    let epoch = ask_epoch(at, "shop.biplane.test", Duration::from_secs(1)).await;
    assert_eq!(epoch.unwrap().plane.as_str(), "east");
    server.await.unwrap();
}

#[tokio::test]
async fn mismatched_responses_are_ignored() {
    let (socket, at) = fake_server_socket().await;
    let server = tokio::spawn(async move {
        let mut octets = [0; 512];
        let (len, asker) = socket.recv_from(&mut octets).await.unwrap();
        let truth = true_answer(&octets[..len]);
        // The forged responses carry an older epoch, which the client must not accept.
        let mut other_id = truth.clone();
        let place = other_id.windows(9).position(|octets| octets == b"epoch=1.7").unwrap();
        other_id[place + 8] = b'6';
        let mut other_name = other_id.clone();
        other_id[0] ^= 1;
        other_name[13] ^= 1;
        let echo = octets[..len].to_vec();
        for wrong in [other_id, other_name, echo, vec![], vec![1, 2, 3], vec![0xFF; 600], truth] {
            socket.send_to(&wrong, asker).await.unwrap();
        }
    });
    let epoch = ask_epoch(at, "shop.biplane.test", DEADLINE).await;
    assert_eq!(epoch.unwrap().epoch.counter, 7);
    server.await.unwrap();
}

#[tokio::test]
async fn silent_server_times_out_and_closed_port_fails_fast() {
    let (_silent, at) = fake_server_socket().await;
    let start = Instant::now();
    let error = ask_epoch(at, "shop.biplane.test", Duration::from_millis(100))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("did not answer within 100 ms"), "{error}");
    assert!(start.elapsed() >= Duration::from_millis(100));
    let (closed, at) = fake_server_socket().await;
    drop(closed);
    let error = ask_epoch(at, "shop.biplane.test", DEADLINE).await.unwrap_err().to_string();
    assert!(error.contains("nothing listens"), "{error}");
    assert!(start.elapsed() < DEADLINE);
}

#[tokio::test]
async fn foreign_txt_record_is_not_read_as_epoch() {
    let (socket, at) = fake_server_socket().await;
    let server = tokio::spawn(async move {
        let mut octets = [0; 512];
        let (len, asker) = socket.recv_from(&mut octets).await.unwrap();
        let mut truth = true_answer(&octets[..len]);
        let place = truth.windows(6).position(|octets| octets == b"group=").unwrap();
        truth[place] = b'G';
        socket.send_to(&truth, asker).await.unwrap();
    });
    let error = ask_epoch(at, "shop.biplane.test", DEADLINE).await.unwrap_err().to_string();
    assert!(error.contains("no epoch record"), "{error}");
    server.await.unwrap();
}
