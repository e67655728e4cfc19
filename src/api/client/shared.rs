//! Connections that several clients of one process share. A driver has a client for each target,
//! and a controller accepts only so many connections from one address.

use std::sync::{Arc, Mutex, PoisonError};

use biplane_model::Address;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::ApiClient;
use super::connection::Connection;

/// Maximum number of concurrent requests to one controller from clients that share connections. A
/// further one waits.
const SHARED_REQUESTS_MAX: usize = 16;
/// Maximum number of idle connections that such clients keep, to all controllers together.
pub(super) const SHARED_IDLE_MAX: usize = 5 * SHARED_REQUESTS_MAX;

/// Idle connections for later requests, oldest first.
pub(super) type Idle = Arc<Mutex<Vec<(Address, Connection)>>>;

/// The requests that may still be sent to one controller.
struct Permits {
    controller: Address,
    free: Arc<Semaphore>,
}

/// A pool of connections for clients that trust the same authorities.
#[derive(Clone, Default)]
pub struct SharedConnections {
    idle: Idle,
    permits: Arc<Mutex<Vec<Permits>>>,
}

impl std::fmt::Debug for SharedConnections {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharedConnections").finish_non_exhaustive()
    }
}

impl SharedConnections {
    fn permits_of(&self, controller: &Address) -> Arc<Semaphore> {
        let mut all = self.permits.lock().unwrap_or_else(PoisonError::into_inner);
        // Forget controllers without a request in flight.
        all.retain(|it| Arc::strong_count(&it.free) > 1);
        if let Some(known) = all.iter().find(|it| it.controller == *controller) {
            return Arc::clone(&known.free);
        }
        let free = Arc::new(Semaphore::new(SHARED_REQUESTS_MAX));
        all.push(Permits { controller: controller.clone(), free: Arc::clone(&free) });
        free
    }
}

impl ApiClient {
    /// Makes the client send its requests through `connections`.
    #[must_use]
    pub fn through(self, connections: &SharedConnections) -> Self {
        Self { idle: Arc::clone(&connections.idle), shared: Some(connections.clone()), ..self }
    }

    /// Waits until a shared connection is free. The wait is limited, so that requests do not queue
    /// behind a controller that hangs.
    pub(super) async fn permit(
        &self,
        controller: &Address,
    ) -> Result<Option<OwnedSemaphorePermit>, String> {
        let Some(shared) = &self.shared else { return Ok(None) };
        let permit = shared.permits_of(controller).acquire_owned();
        match tokio::time::timeout(self.times.answer, permit).await {
            Ok(permit) => Ok(permit.ok()),
            Err(_) => Err("earlier requests to it are still unanswered".to_owned()),
        }
    }
}
