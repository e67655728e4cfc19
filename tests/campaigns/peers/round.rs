//! One round: injects one fault into one of the compared failover tools (a peer), and measures the
//! effect on its clients.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::Duration;

use biplane_harness::process;
use biplane_harness::wait::try_until;
use serde_json::{Value, json};

use super::clients::{self, REQUEST_TIMEOUT, now};
use super::figures::judge;
use super::peer::{ACTIVE, Fault, Peer};
use super::{addresses, network};

/// Timeout for a peer to start and for the clients to reach the active plane.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);
/// The subdirectory of a round in which a peer's members store their data.
pub(crate) const DATA: &str = "data";

/// Runs a round and returns its statistics.
pub(crate) fn run(peer: Peer, fault: Fault, number: u32, dir: &Path) -> Result<Value, String> {
    // Keep the members' data in memory, so that disk speed does not affect the comparison.
    let data = dir.join(DATA);
    std::fs::create_dir_all(&data).map_err(|error| error.to_string())?;
    process::run(Command::new("mount").args(["-t", "tmpfs", "none"]).arg(&data))?;
    network::build()?;
    clients::serve();
    let running = peer.start(fault, dir)?;
    let asked = clients::ask(running.endpoints);
    try_until(LIMIT, || asked.are_on(ACTIVE))?;
    // Spread the start of the fault over the peer's cycle of checks or renewals.
    sleep(peer.turn() * (number % 20) / 20);
    let held = addresses::watch();
    let began = now();
    running.strike(fault)?;
    sleep(peer.watched());
    let (ended, held) = (now(), held.load(Ordering::Relaxed) / 1_000_000);
    // Wait until every pending request has completed or timed out.
    sleep(REQUEST_TIMEOUT * 2);
    let figures = judge(&asked.all(), began, ended, ACTIVE);
    Ok(json!({
        "elsewhere": figures.elsewhere, "both_ms": figures.both_ms, "held_ms": held, "worst_ms": figures.worst_ms,
        "best_ms": figures.best_ms, "requests": figures.requests, "failed": figures.failed,
        "idle_ms": figures.idle_ms,
    }))
}
