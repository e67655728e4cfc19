//! The workload: planes that respond to every request with their number, and clients that send a
//! request every 10 ms. All are threads of one process, each on its own host, and share one clock.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{sleep, spawn};
use std::time::Duration;

use biplane_harness::process::run;
use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::figures::Request;
use super::network::Host;

/// The port on which a plane serves.
pub(crate) const PORT: u16 = 80;
/// Interval between a client's requests, whether or not earlier ones have completed.
const PACE: Duration = Duration::from_millis(10);
/// Timeout for a client's request.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval at which a client flushes its ARP cache, so that it resolves the address like a new
/// client.
const ARP_FLUSH_INTERVAL: Duration = Duration::from_millis(500);
/// The number of consecutive good responses after which a client counts as being on a plane.
const SETTLED: usize = 30;

/// Returns the monotonic clock in nanoseconds. All threads share it.
pub(crate) fn now() -> u64 {
    let time = clock_gettime(ClockId::Monotonic);
    u64::try_from(time.tv_sec).unwrap_or(0) * 1_000_000_000
        + u64::try_from(time.tv_nsec).unwrap_or(0)
}

/// The requests of all clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestLog(Arc<Mutex<Vec<Request>>>);

impl RequestLog {
    pub(crate) fn all(&self) -> Vec<Request> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn note(&self, request: Request) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(request);
    }

    /// Checks that the last `SETTLED` requests of every client were served by `plane`.
    pub(crate) fn are_on(&self, plane: usize) -> Result<(), String> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for client in 0..2 {
            let of = all.iter().rev().filter(|request| request.client == client);
            let newest: Vec<_> = of.take(SETTLED).map(|request| request.answer).collect();
            let good = newest.iter().flatten().filter(|answer| answer.1 == plane).count();
            if good < SETTLED {
                return Err(format!("client {client}: {good} of {SETTLED} answers of the plane"));
            }
        }
        Ok(())
    }
}

/// Runs a future on a new thread in a host's network namespace.
fn on<F: Future<Output = ()>>(host: Host, what: impl FnOnce() -> F + Send + 'static) {
    spawn(move || {
        host.enter().expect("its namespace was made");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a thread may wait for sockets").block_on(what());
    });
}

/// Starts both planes.
pub(crate) fn serve() {
    for plane in 0..2 {
        on(Host::Plane(plane), move || async move {
            let listener = TcpListener::bind(("0.0.0.0", PORT)).await.expect("a free port");
            loop {
                if let Ok((stream, _)) = listener.accept().await {
                    tokio::spawn(answer(stream, plane));
                }
            }
        });
    }
}

/// Responds to any request with the plane's number and the current time.
async fn answer(mut stream: TcpStream, plane: u8) -> std::io::Result<()> {
    head(&mut stream).await?;
    let text = format!(
        "HTTP/1.1 200 OK\r\nx-plane: {plane}\r\nx-at: {}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
        now()
    );
    stream.write_all(text.as_bytes()).await?;
    stream.shutdown().await
}

/// Reads up to the empty line that ends an HTTP head.
async fn head(stream: &mut TcpStream) -> std::io::Result<String> {
    let (mut text, mut bytes) = (String::new(), [0; 1_024]);
    while !text.contains("\r\n\r\n") {
        let length = stream.read(&mut bytes).await?;
        if length == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
        text.push_str(&String::from_utf8_lossy(&bytes[..length]));
    }
    Ok(text)
}

/// Starts both clients, each with its own endpoint from `doors`.
pub(crate) fn ask(doors: [SocketAddr; 2]) -> RequestLog {
    let asked = RequestLog::default();
    for (number, door) in (0..).zip(doors) {
        let asked = asked.clone();
        on(Host::Client(number), move || async move {
            let mut pace = tokio::time::interval(PACE);
            loop {
                pace.tick().await;
                let asked = asked.clone();
                tokio::spawn(async move {
                    let began = now();
                    let answer = tokio::time::timeout(REQUEST_TIMEOUT, fetch(door)).await;
                    let answer = answer.ok().and_then(Result::ok).flatten();
                    asked.note(Request { client: number.into(), asked: began, answer });
                });
            }
        });
    }
    spawn(|| {
        for client in [0, 1].into_iter().cycle() {
            sleep(ARP_FLUSH_INTERVAL / 2);
            let mut forget = Host::Client(client).command();
            // Errors are ignored, because the cache may be empty.
            let _ = run(forget.args(["ip", "neigh", "flush", "dev", "eth0"]));
        }
    });
    asked
}

/// Sends one request on a new connection, and returns when it was served and by which plane.
async fn fetch(door: SocketAddr) -> std::io::Result<Option<(u64, usize)>> {
    let mut stream = TcpStream::connect(door).await?;
    stream.write_all(b"GET / HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n\r\n").await?;
    let text = head(&mut stream).await?;
    let value = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
    let plane = value("x-plane: ").and_then(|plane| plane.parse().ok());
    let at = value("x-at: ").and_then(|at| at.parse().ok());
    Ok(at.zip(plane))
}
