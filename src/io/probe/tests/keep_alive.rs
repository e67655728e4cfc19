//! Tests of probes that keep their connection.

use std::sync::atomic::{AtomicUsize, Ordering};

use biplane_model::ProbeConnection::{self, Kept, Own, Renewed};
use tokio::task::JoinHandle;

use super::*;

/// A server that gives the requests of each connection these responses in turn, and closes the
/// connection at the next request.
struct Server {
    address: SocketAddr,
    accepted: Arc<AtomicUsize>,
    listening: JoinHandle<()>,
}

impl Server {
    async fn start(responses: Vec<String>) -> Self {
        let (listener, address) = listen().await;
        let accepted = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&accepted);
        let listening = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                count.fetch_add(1, Ordering::SeqCst);
                tokio::spawn(respond(stream, responses.clone()));
            }
        });
        Self { address, accepted, listening }
    }

    fn accepted(&self) -> usize {
        self.accepted.load(Ordering::SeqCst)
    }
}

async fn respond(mut stream: TcpStream, responses: Vec<String>) {
    for response in responses {
        let request = read_request(&mut stream).await;
        let _ = stream.write_all(response.as_bytes()).await;
        if request.contains("connection: close") {
            return;
        }
    }
    read_request(&mut stream).await;
}

impl Probing {
    async fn on(&mut self, at: SocketAddr, connection: ProbeConnection) -> Result<(), ProbeFault> {
        let (endpoint, kind) = (super::at(at), ProbeKind::Http(get()));
        let target = Arc::new(ProbeTarget { endpoint, kind, timeout: 10 * TIMEOUT });
        self.runner.start(ProbeOrder { id: ProbeId(7), target, connection });
        self.result().await.outcome
    }
}

#[tokio::test]
async fn connection_is_reused_only_when_the_order_allows_it() {
    let (server, mut probing) = (Server::start(vec![ok_with("ok"); 9]).await, probing());
    for (connection, accepted) in
        [(Kept, 1), (Kept, 1), (Own, 2), (Kept, 2), (Renewed, 3), (Kept, 3)]
    {
        assert_eq!(probing.on(server.address, connection).await, Ok(()));
        assert_eq!(server.accepted(), accepted, "{connection:?}");
    }
}

#[tokio::test]
async fn refused_connection_ends_the_kept_one() {
    let (server, mut probing) = (Server::start(vec![ok_with("ok"); 9]).await, probing());
    assert_eq!(probing.on(server.address, Renewed).await, Ok(()));
    server.listening.abort();
    let _ = server.listening.await;
    assert_eq!(probing.on(server.address, Kept).await, Ok(()));
    assert_eq!(probing.on(server.address, Renewed).await, Err(ProbeFault::Refused));
    assert_eq!(probing.on(server.address, Kept).await, Err(ProbeFault::Refused));
}

#[tokio::test]
async fn probe_that_crosses_the_servers_close_is_repeated_on_a_new_connection() {
    let (server, mut probing) = (Server::start(vec![ok_with("ok")]).await, probing());
    for accepted in 1..=3 {
        assert_eq!(probing.on(server.address, Kept).await, Ok(()));
        assert_eq!(server.accepted(), accepted);
    }
}

#[tokio::test]
async fn error_on_a_kept_connection_fails_the_probe() {
    let error = "HTTP/1.1 500 Oops\r\ncontent-length: 0\r\n\r\n".to_owned();
    let (server, mut probing) = (Server::start(vec![ok_with("ok"), error]).await, probing());
    assert_eq!(probing.on(server.address, Kept).await, Ok(()));
    assert!(wrong(probing.on(server.address, Kept).await).starts_with("status 500"));
    assert_eq!(server.accepted(), 1);
}

#[tokio::test]
async fn connection_is_not_kept_unless_the_next_byte_begins_a_response() {
    let closing = "HTTP/1.1 200 OK\r\nConnection: Close\r\ncontent-length: 0\r\n\r\n".to_owned();
    let (surplus, cut) = (ok_with("ok") + &ok_with("again"), ok_with(&"x".repeat(100_000)));
    for response in [closing, surplus, cut] {
        let (server, mut probing) = (Server::start(vec![response; 2]).await, probing());
        for accepted in 1..=2 {
            assert_eq!(probing.on(server.address, Kept).await, Ok(()));
            assert_eq!(server.accepted(), accepted);
        }
    }
}
