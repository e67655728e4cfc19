//! Finds out whether a server's host is off. Its open connections alone would need minutes to tell.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::{Mutex, MutexGuard, PoisonError};

use biplane_model::Endpoint;
use biplane_net::names::{Names, Unconnected, knock};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

use crate::destination::Destination;
use crate::limits::{SUSPECT_PROBE_EVERY, SUSPECT_SILENCE};
use crate::servers::ServerFault;

/// The servers of one plane that are being probed.
#[derive(Debug, Default)]
pub(crate) struct Probes(Mutex<BTreeMap<Endpoint, watch::Sender<bool>>>);

impl Probes {
    fn running(&self) -> MutexGuard<'_, BTreeMap<Endpoint, watch::Sender<bool>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Forgets a server unless a connection still watches it. Returns whether one does.
    fn is_watched(&self, server: &Endpoint) -> bool {
        let mut running = self.running();
        let watched = running.get(server).is_some_and(|it| it.receiver_count() > 0);
        if !watched {
            running.remove(server);
        }
        watched
    }
}

/// Returns a watch that is true once a server has answered no probe for [`SUSPECT_SILENCE`]. One
/// task probes the server for all its watchers.
pub(crate) fn watch_silence(names: &Names, to: &Destination) -> watch::Receiver<bool> {
    let mut running = to.lane.probes.running();
    let silent = running.entry(to.server().clone()).or_insert_with(|| {
        let silent = watch::Sender::new(false);
        tokio::spawn(probe(names.clone(), to.clone(), silent.clone()));
        silent
    });
    silent.subscribe()
}

async fn probe(names: Names, to: Destination, silent: watch::Sender<bool>) {
    let mut ticks = interval_at(Instant::now() + SUSPECT_PROBE_EVERY, SUSPECT_PROBE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut since = None;
    loop {
        let began = ticks.tick().await;
        if !to.lane.probes.is_watched(to.server()) {
            return;
        }
        if knock(&names, to.server(), SUSPECT_PROBE_EVERY).await.is_err_and(|it| is_silence(&it)) {
            since.get_or_insert(began);
            to.failed(ServerFault::Silent);
        } else {
            since = None;
        }
        let is = since.is_some_and(|since| since.elapsed() >= SUSPECT_SILENCE);
        silent.send_if_modified(|was| std::mem::replace(was, is) != is);
    }
}

/// A host that refuses connections is on, and its server may be finishing its requests.
fn is_silence(error: &Unconnected) -> bool {
    let Unconnected::Socket(error) = error else { return false };
    matches!(
        error.kind(),
        ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable
    )
}
