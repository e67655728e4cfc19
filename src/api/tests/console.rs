//! Tests of the server's support for consoles: the headers, the stream and their
//! separate limits.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::fixture::*;
use crate::Limits;

const BROWSER: &str = "sec-fetch-site: same-origin";

/// An overview stream, and the text received from it so far.
struct Console(TcpStream, String);

impl Console {
    async fn open(address: SocketAddr) -> Self {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let ask = format!(
            "GET /v1/overview/watch HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {TOKEN}\r\n\r\n"
        );
        stream.write_all(ask.as_bytes()).await.unwrap();
        Self(stream, String::new())
    }

    /// Reads until `text` has been received `times` times.
    async fn reads(&mut self, text: &str, times: usize) {
        let mut piece = [0; 4096];
        while self.1.matches(text).count() < times {
            let read = tokio::time::timeout(DEADLINE, self.0.read(&mut piece)).await;
            let count = read.expect("something in time").unwrap();
            assert!(count > 0, "no {text} in {}", self.1);
            self.1.push_str(&String::from_utf8_lossy(&piece[..count]));
        }
    }
}

#[tokio::test]
async fn console_files_have_strict_csp_and_support_etags() {
    let server = start(&Node::with_table(4, "east"), Limits::default()).await;
    for (path, kind) in [("/", "text/html"), ("/console/main.js", "text/javascript")] {
        let answer = bare_request(server.address, "GET", path, &[], b"").await;
        assert!(answer.header("content-type").unwrap().starts_with(kind));
        let policy = answer.header("content-security-policy").unwrap();
        assert!(policy.starts_with("default-src 'none'; script-src 'self';"), "{policy}");
        assert!(policy.contains("frame-ancestors 'none'") && !policy.contains("unsafe"));
        let known = format!("if-none-match: {}", answer.header("etag").unwrap());
        assert_eq!(bare_request(server.address, "GET", path, &[&known], b"").await.status, 304);
    }
    bare_request(server.address, "GET", "/console/..%2fmod.rs", &[], b"").await.problem(404);
    let data = request(server.address, "GET", "/v1/status", &[BROWSER], b"").await;
    assert_eq!(data.header("cache-control"), Some("no-store"));
}

#[tokio::test]
async fn overview_is_streamed_on_change_even_without_quorum() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let mut console = Console::open(server.address).await;
    console.reads("event: tick", 1).await;
    node.show(view(5, true));
    console.reads(r#""applied":5"#, 1).await;
    assert_eq!(console.1.matches("event: overview").count(), 1, "nothing in it has changed");
    node.show(view(5, false));
    console.reads(r#""quorum":false"#, 1).await;
    drop(console);
    node.show(view(6, true));
    let mut later = Console::open(server.address).await;
    later.reads(r#""quorum":true"#, 1).await;
}

#[tokio::test]
async fn consoles_do_not_use_up_gateway_limits() {
    let limits = Limits {
        connections: 2,
        watchers: 1,
        console_connections: 8,
        consoles: 3,
        console_requests: 1,
        ..Limits::default()
    };
    let node = Node::with_table(4, "east");
    let server = start(&node, limits).await;
    let mut open = Vec::new();
    for _ in 0..3 {
        open.push(Console::open(server.address).await);
        open.last_mut().unwrap().reads("event: tick", 1).await;
    }
    Console::open(server.address).await.reads("already serves 3 consoles", 1).await;
    // A request that never completes holds this address's last console connection, and the only
    // console request permit.
    node.reply(None);
    let address = server.address;
    let waiting = tokio::spawn(async move {
        while request(address, "GET", "/v1/status", &[BROWSER], b"").await.status == 503 {}
    });
    wait_until("it waits", async || server.state.console.requests.available_permits() == 0).await;
    let refused = bare_request(server.address, "GET", "/", &[], b"").await.problem(503);
    assert!(refused.contains("no room for more connections of consoles"), "{refused}");
    assert!(serves_watchers(&server).await);
    assert_eq!(server.state.requests.available_permits(), limits.requests);
    waiting.abort();
}
