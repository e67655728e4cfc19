//! The loop that serves one UDP socket on its own thread.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::Arc;

use super::Published;
use super::answer::Transport;
use super::limits::ERROR_PAUSE;
use super::rate::{Rate, Rates};
use super::server::DnsServerState;
use super::socket::Socket;

/// Answers queries until the server stops.
pub(super) fn serve(socket: &Socket, shared: &DnsServerState) {
    let mut published = arc_swap::Cache::new(Arc::clone(&shared.published));
    let seed =
        shared.identity.secret.iter().fold(0, |seed: u64, octet| seed << 4 ^ u64::from(*octet));
    let mut rates = Rates::new(seed);
    let mut batch = socket.batch();
    while !shared.stopped() {
        match batch.receive().map_err(|error| (error.kind(), error)) {
            Ok(()) => {
                let published = published.load();
                let age = shared.started.elapsed();
                batch.answer(|query, asker, out| {
                    reply(shared, published, rates.take(asker, age), (query, asker), out)
                });
                batch.send(|error| {
                    if shared.tally.socket_errors.up().is_power_of_two() {
                        tracing::debug!(%error, "a DNS answer could not be sent");
                    }
                });
            }
            // While idle, refresh this thread's cached `Arc`, so that replaced zones are freed.
            Err((ErrorKind::WouldBlock | ErrorKind::TimedOut, _)) => drop(published.load()),
            Err((ErrorKind::Interrupted, _)) => {}
            Err((_, error)) => {
                if shared.tally.socket_errors.up().is_power_of_two() {
                    tracing::warn!(%error, "DNS cannot receive");
                }
                std::thread::sleep(ERROR_PAUSE);
            }
        }
    }
}

/// Writes the response to one message, subject to the rate limit. Returns whether there is one.
pub(super) fn reply(
    shared: &DnsServerState,
    published: &Published,
    rate: Rate,
    (query, asker): (&[u8], IpAddr),
    out: &mut Vec<u8>,
) -> bool {
    // A valid cookie proves that the address is not spoofed, so the response floods no victim.
    let is_proven = rate != Rate::Answer && shared.has_valid_cookie(query, asker);
    let rate = if is_proven { Rate::Answer } else { rate };
    if rate != Rate::Answer && shared.tally.limited.up().is_power_of_two() {
        tracing::warn!(network = %asker, "DNS answers beyond the rate limit are truncated or not sent");
    }
    rate != Rate::Drop
        && shared.reply(published, query, (Transport::Udp, asker), rate == Rate::Truncate, out)
}
