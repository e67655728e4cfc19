//! The connections that health checks with `keep_alive` keep between their probes.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_kernel::health::limits::CONNECTION_KEPT;
use biplane_model::ProbeTarget;
use biplane_net::stream::Stream;
use futures_util::FutureExt as _;
use rustix::process::{Resource, getrlimit};
use tokio::io::AsyncReadExt as _;
use tokio::time::Instant;

use super::limits;

/// A connection between two probes.
pub(super) struct KeptConnection {
    pub(super) stream: Stream,
    /// The duration of its TCP handshake.
    pub(super) round_trip: Duration,
    pub(super) opened: Instant,
}

/// At most one connection for each target.
pub(super) struct KeptConnections {
    by_target: Mutex<HashMap<Arc<ProbeTarget>, KeptConnection>>,
    limit: usize,
}

impl KeptConnections {
    /// Leaves at least half of the process's file descriptors for other work.
    pub(super) fn new() -> Self {
        let files = getrlimit(Resource::Nofile).current.and_then(|it| usize::try_from(it).ok());
        let limit = limits::KEPT_CONNECTIONS.min(files.unwrap_or(usize::MAX) / 2);
        Self { by_target: Mutex::default(), limit }
    }

    fn by_target(&self) -> MutexGuard<'_, HashMap<Arc<ProbeTarget>, KeptConnection>> {
        self.by_target.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes the target's connection, and returns it unless the server has closed it or has sent
    /// something unasked.
    pub(super) fn take(&self, target: &ProbeTarget) -> Option<KeptConnection> {
        let mut connection = self.by_target().remove(target)?;
        connection.stream.read(&mut [0]).now_or_never().is_none().then_some(connection)
    }

    /// Keeps a connection, or closes it if there are too many.
    pub(super) fn keep(&self, target: &Arc<ProbeTarget>, connection: KeptConnection) {
        let mut by_target = self.by_target();
        if by_target.len() < self.limit {
            by_target.insert(Arc::clone(target), connection);
        }
    }

    /// Closes the connections that no probe will use again, such as those of removed checks.
    pub(super) fn close_old(&self, now: Instant) {
        self.by_target().retain(|_, it| now.saturating_duration_since(it.opened) < CONNECTION_KEPT);
    }
}
