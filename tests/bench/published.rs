//! Detects when a node's DNS server publishes a change, by polling the zone's serial. The serial
//! grows by one when the zone's records change, and equal serials mean equal records on every node.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime};

use biplane_harness::wait::block_on;
use biplane_io::dns::ask_serial;

use super::cluster::ZONE;

/// The serials of one node's zone, each with the time at which it was first seen.
type SerialHistory = Vec<(SystemTime, u32)>;

/// Polls one node until dropped.
#[derive(Debug)]
pub(crate) struct Watch {
    seen: Arc<Mutex<SerialHistory>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Watch {
    /// Starts polling `server`, waiting for `pause` between queries.
    pub(crate) fn start(server: SocketAddr, pause: Duration) -> Self {
        let (seen, stop) =
            (Arc::new(Mutex::new(SerialHistory::new())), Arc::new(AtomicBool::new(false)));
        let (its_seen, its_stop) = (Arc::clone(&seen), Arc::clone(&stop));
        let thread = std::thread::spawn(move || {
            while !its_stop.load(Ordering::Relaxed) {
                if let Ok(serial) = block_on(ask_serial(server, ZONE, Duration::from_secs(1))) {
                    let at = SystemTime::now();
                    let mut seen = its_seen.lock().unwrap();
                    if seen.last().is_none_or(|(_, last)| *last != serial) {
                        seen.push((at, serial));
                    }
                }
                std::thread::sleep(pause);
            }
        });
        Self { seen, stop, thread: Some(thread) }
    }

    /// Returns the newest serial, and when it was first seen.
    pub(crate) fn newest(&self) -> Option<(SystemTime, u32)> {
        self.seen.lock().unwrap().last().copied()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // The thread only polls and records, so any failure shows in its records.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
