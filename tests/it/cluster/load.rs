//! Generates user load while a test manipulates the cluster.

use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::super::world::LIMIT;

/// Sends a `GET` on `stream`, and expects status 200. Give the stream a long timeout, so that a
/// busy machine does not cause failures.
pub(super) fn answered(
    mut stream: impl std::io::Read + std::io::Write,
    path: &str,
) -> Result<(), String> {
    let request = format!("GET {path} HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n\r\n");
    let mut text = String::new();
    let sent = stream.write_all(request.as_bytes());
    sent.and_then(|()| stream.read_to_string(&mut text)).map_err(|error| error.to_string())?;
    if text.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(text) }
}

pub(super) fn as_user(gateway: SocketAddr) -> Result<(), String> {
    let stream = TcpStream::connect(gateway).map_err(|error| error.to_string())?;
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    answered(stream, "/")
}

/// Repeats `request` at the interval `every` until `stop` is set. Returns the number of requests
/// and the failures.
pub(super) fn load(
    stop: &AtomicBool,
    every: Duration,
    request: impl Fn(usize) -> Result<(), String>,
) -> (usize, Vec<String>) {
    let (mut sent, mut failures, mut due) = (0, Vec::new(), std::time::Instant::now());
    while !stop.load(Ordering::Relaxed) {
        failures.extend(request(sent).err());
        (sent, due) = (sent + 1, due + every);
        std::thread::sleep(due.saturating_duration_since(std::time::Instant::now()));
    }
    (sent, failures)
}

/// Stops the load on drop, even if the test panics.
pub(super) struct Stop<'a>(pub(super) &'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
