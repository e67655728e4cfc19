//! Helpers that write requests and read responses directly on a socket.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::fixture::{DEADLINE, Server, TOKEN};

/// A response as read from the socket.
#[derive(Debug)]
pub(super) struct RawResponse {
    pub(super) status: u16,
    pub(super) head: String,
    pub(super) body: String,
}

impl RawResponse {
    pub(super) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).unwrap_or_else(|e| panic!("{e}: {self:?}"))
    }

    /// Returns a header's value.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().skip(1).find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then(|| value.trim())
        })
    }

    /// Asserts that this is a complete problem with this status. Returns its `detail` and `next`.
    pub(super) fn problem(&self, status: u16) -> String {
        assert_eq!(self.status, status, "{self:?}");
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{self:?}");
        let json = self.json();
        assert_eq!(json["status"], status, "{self:?}");
        for controller in ["type", "title", "detail", "next"] {
            assert!(
                json[controller].as_str().is_some_and(|text| !text.is_empty()),
                "{controller}: {self:?}"
            );
        }
        format!("{}; {}", json["detail"], json["next"])
    }
}

/// Sends bytes and reads until the server closes.
pub(super) async fn raw(address: SocketAddr, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    // The server may close before everything is written. Its response then says why.
    let _ = stream.write_all(bytes).await;
    read_to_end(&mut stream).await
}

/// Reads until the end, however the connection ends.
pub(super) async fn read_to_end(stream: &mut (impl AsyncRead + Unpin)) -> String {
    let mut all = Vec::new();
    let mut piece = vec![0; 64 * 1024];
    let reading = async {
        while let Ok(count @ 1..) = stream.read(&mut piece).await {
            all.extend_from_slice(&piece[..count]);
        }
    };
    tokio::time::timeout(DEADLINE, reading).await.expect("the server closes in time");
    String::from_utf8_lossy(&all).into_owned()
}

/// Sends one request with the admin token. `headers` are further `name: value` lines.
pub(super) async fn request(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &[&str],
    body: &[u8],
) -> RawResponse {
    let ann = format!("authorization: Bearer {TOKEN}");
    let headers = [&[ann.as_str()], headers].concat();
    bare_request(address, method, path, &headers, body).await
}

/// Sends a request with one header, and returns the status. Also works for streaming responses.
pub(super) async fn raw_request(
    address: SocketAddr,
    method: &str,
    path: &str,
    header: &str,
) -> u16 {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let text =
        format!("{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{header}\r\n\r\n");
    stream.write_all(text.as_bytes()).await.unwrap();
    let mut head = [0; 12];
    tokio::time::timeout(DEADLINE, stream.read_exact(&mut head)).await.unwrap().unwrap();
    std::str::from_utf8(&head[9..]).unwrap().parse().unwrap()
}

/// Sends a request with only the given headers, without adding a token.
pub(super) async fn bare_request(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &[&str],
    body: &[u8],
) -> RawResponse {
    let mut text = format!("{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n");
    for header in headers {
        text += &format!("{header}\r\n");
    }
    if !body.is_empty() {
        text += &format!("content-length: {}\r\n", body.len());
    }
    let bytes = [text.as_bytes(), b"\r\n", body].concat();
    answer(&raw(address, &bytes).await)
}

pub(super) fn answer(text: &str) -> RawResponse {
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no answer: {text:?}"));
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    RawResponse { status, head: head.to_owned(), body: body.to_owned() }
}

pub(super) async fn get(address: SocketAddr, path: &str) -> RawResponse {
    request(address, "GET", path, &[], b"").await
}

pub(super) async fn post(address: SocketAddr, path: &str, body: &str) -> RawResponse {
    let headers = ["content-type: application/json", "if-match: *"];
    request(address, "POST", path, &headers, body.as_bytes()).await
}

/// Waits until a condition holds.
pub(super) async fn wait_until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(DEADLINE, waiting).await.unwrap_or_else(|_| panic!("never: {what}"));
}

/// Returns whether the server accepts a new watch (a stream of route changes).
pub(super) async fn serves_watchers(server: &Server) -> bool {
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    let ask = format!("GET /v1/watch HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {TOKEN}\r\n\r\n");
    stream.write_all(ask.as_bytes()).await.unwrap();
    let mut first = [0; 12];
    stream.read_exact(&mut first).await.unwrap();
    &first == b"HTTP/1.1 200"
}
