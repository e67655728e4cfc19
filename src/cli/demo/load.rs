//! The demo's load generator. Every ten milliseconds it sends a request to the gateway and a query
//! to each DNS server. The load is open-loop: each request is sent on time, whether or not the
//! previous one was answered.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use biplane_io::dns::ask_addresses;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::client::conn::http1;
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::MissedTickBehavior;
use tokio_util::task::AbortOnDropHandle;

use super::log::{ClientLog, Destination, RequestOutcome};
use super::ports::{Block, NODES, PLANES};

/// Interval between the demo's requests to the gateway and to each DNS server.
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);
/// Timeout for each request of the demo's simulated users.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum size of a response body that the demo's client reads, in bytes.
const ANSWER_BYTES: usize = 64 * 1024;
/// The name that users resolve.
pub(super) const NAME: &str = "shop.biplane.test";

/// A running load generator. It stops on drop.
#[derive(Debug)]
pub(super) struct Load {
    _tasks: Vec<AbortOnDropHandle<()>>,
}

impl Load {
    /// Starts sending requests.
    pub(super) fn start(block: &Block, log: &Arc<ClientLog>) -> Self {
        let mut tasks = Vec::new();
        let gateway = block.gateway();
        tasks.push(every(Arc::clone(log), Destination::Gateway, move || request(gateway)));
        for node in 0..NODES.len() {
            let server = block.dns(node);
            tasks.push(every(Arc::clone(log), Destination::Dns(node), move || query(server)));
        }
        Self { _tasks: tasks }
    }
}

/// Spawns a task that calls `ask` at a fixed interval and logs the results. `REQUEST_TIMEOUT`
/// bounds the number of requests in flight.
fn every<A, F>(log: Arc<ClientLog>, asked: Destination, ask: A) -> AbortOnDropHandle<()>
where
    A: Fn() -> F + Send + 'static,
    F: Future<Output = RequestOutcome> + Send + 'static,
{
    AbortOnDropHandle::new(tokio::spawn(async move {
        let mut ticks = tokio::time::interval(REQUEST_INTERVAL);
        // Do not send a burst of requests after the machine has stalled.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let (log, sent, answer) = (Arc::clone(&log), log.now(), ask());
            tokio::spawn(async move {
                let outcome = tokio::time::timeout(REQUEST_TIMEOUT, answer).await;
                let outcome = outcome
                    .unwrap_or_else(|_| RequestOutcome::Fault("no answer in time".to_owned()));
                log.note(asked, sent, outcome);
            });
        }
    }))
}

async fn request(gateway: SocketAddr) -> RequestOutcome {
    send(gateway, Method::GET, "/").await.unwrap_or_else(RequestOutcome::Fault)
}

/// Sends one request on a new connection, like a user's first request.
pub(super) async fn send(
    gateway: SocketAddr,
    method: Method,
    path: &str,
) -> Result<RequestOutcome, String> {
    let stream = TcpStream::connect(gateway).await.map_err(|error| format!("connect: {error}"))?;
    // Only an optimisation, so a failure is ignored.
    let _ = stream.set_nodelay(true);
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
    let connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("host", NAME)
        .header("connection", "close")
        .body(Empty::<Bytes>::new())
        .map_err(|error| error.to_string())?;
    let response = sender.send_request(request).await.map_err(|error| error.to_string())?;
    let status = response.status();
    let plane = response.headers().get("x-plane").cloned();
    Limited::new(response.into_body(), ANSWER_BYTES)
        .collect()
        .await
        .map_err(|error| format!("body: {error}"))?;
    drop(connection);
    if !status.is_success() {
        return Err(format!("status {}", status.as_u16()));
    }
    let plane = plane.as_ref().and_then(|plane| plane.to_str().ok()).unwrap_or_default();
    let known = PLANES.iter().position(|name| *name == plane);
    known.map(RequestOutcome::Plane).ok_or_else(|| format!("unknown plane `{plane}`"))
}

async fn query(server: SocketAddr) -> RequestOutcome {
    match ask_addresses(server, NAME, REQUEST_TIMEOUT).await {
        Ok(addresses) => plane_of(&addresses),
        Err(error) => RequestOutcome::Fault(error.to_string()),
    }
}

/// Returns the plane to which all `addresses` belong, or a fault if they are empty, mixed or
/// unknown.
fn plane_of(addresses: &[IpAddr]) -> RequestOutcome {
    let of = |plane: usize| IpAddr::V4(Block::plane(plane));
    let known = (0..PLANES.len())
        .find(|plane| !addresses.is_empty() && addresses.iter().all(|a| *a == of(*plane)));
    known.map_or_else(
        || RequestOutcome::Fault(format!("addresses {addresses:?}")),
        RequestOutcome::Plane,
    )
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Returns the client's result for a response with a body of `bytes` bytes.
    async fn fetch_body_of_size(bytes: usize) -> Result<RequestOutcome, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let gateway = listener.local_addr().unwrap();
        let answering = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut asked = Vec::new();
            while !asked.ends_with(b"\r\n\r\n") {
                asked.push(stream.read_u8().await.unwrap());
            }
            let plane = PLANES[1];
            let head =
                format!("HTTP/1.1 200 OK\r\nx-plane: {plane}\r\ncontent-length: {bytes}\r\n\r\n");
            // The client closes the connection once the body exceeds its limit.
            let _ = stream.write_all(&[head.into_bytes(), vec![b'x'; bytes]].concat()).await;
        });
        let received = send(gateway, Method::GET, "/").await;
        answering.await.unwrap();
        received
    }

    #[tokio::test]
    async fn response_body_over_the_limit_is_a_fault() {
        assert_eq!(fetch_body_of_size(ANSWER_BYTES).await, Ok(RequestOutcome::Plane(1)));
        let why = fetch_body_of_size(ANSWER_BYTES + 1).await.expect_err("too long");
        assert!(why.starts_with("body: length limit exceeded"), "{why}");
    }

    #[test]
    fn empty_mixed_or_unknown_dns_answer_is_a_fault() {
        let (east, west) = (IpAddr::V4(Block::plane(0)), IpAddr::V4(Block::plane(1)));
        assert_eq!(plane_of(&[west]), RequestOutcome::Plane(1));
        for bad in [vec![], vec![east, west], vec![IpAddr::from([192, 0, 2, 1])]] {
            assert!(matches!(plane_of(&bad), RequestOutcome::Fault(_)), "{bad:?}");
        }
    }
}
