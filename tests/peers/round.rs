//! One round: one peer, one fault, and what became of its clients.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::Duration;

use biplane_harness::process;
use biplane_harness::wait::try_until;
use serde_json::{Value, json};

use super::clients::{self, PATIENCE, now};
use super::figures::judge;
use super::peer::{ACTIVE, Fault, Peer};
use super::{addresses, network};

/// A peer has come up, and clients are on the active plane, within this.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);
/// Where members of a peer write, in the directory of a round.
pub(crate) const DATA: &str = "data";

/// Runs it.
pub(crate) fn run(peer: Peer, fault: Fault, number: u32, dir: &Path) -> Result<Value, String> {
    // What members write lies in memory: it is not the disk that is compared.
    let data = dir.join(DATA);
    std::fs::create_dir_all(&data).map_err(|error| error.to_string())?;
    process::run(Command::new("mount").args(["-t", "tmpfs", "none"]).arg(&data))?;
    network::build()?;
    clients::serve();
    let running = peer.start(fault, dir)?;
    let asked = clients::ask(running.doors);
    try_until(LIMIT, || asked.are_on(ACTIVE))?;
    // Faults come at all times of what the peer does in turn.
    sleep(peer.turn() * (number % 20) / 20);
    let held = addresses::watch();
    let began = now();
    running.strike(fault)?;
    sleep(peer.watched());
    let (ended, held) = (now(), held.load(Ordering::Relaxed) / 1_000_000);
    // Whoever has asked hears something by then.
    sleep(PATIENCE * 2);
    let figures = judge(&asked.all(), began, ended, ACTIVE);
    Ok(json!({
        "elsewhere": figures.elsewhere, "both_ms": figures.both_ms, "held_ms": held, "worst_ms": figures.worst_ms,
        "best_ms": figures.best_ms, "requests": figures.requests, "failed": figures.failed,
        "idle_ms": figures.idle_ms,
    }))
}
