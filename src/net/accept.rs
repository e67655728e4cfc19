//! The accept loop of small servers: admin ports, an agent's endpoint and the pull interfaces.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Pause after a failed `accept`, for example when file descriptors run out. It prevents a busy loop.
const PAUSE: Duration = Duration::from_millis(20);

/// A connection's place among those that may be open at once. Dropping it frees the place.
pub type Slot = OwnedSemaphorePermit;

/// Passes each connection to `serve`, until the future is dropped. While `most` slots are held, a
/// connection comes without one, and `serve` should close it.
pub async fn accept_loop<C, A: Future<Output = io::Result<C>>>(
    accept: impl Fn() -> A,
    most: usize,
    mut serve: impl FnMut(C, Option<Slot>),
) -> Infallible {
    let slots = Arc::new(Semaphore::new(most));
    loop {
        let Ok(connection) = accept().await else {
            tokio::time::sleep(PAUSE).await;
            continue;
        };
        serve(connection, Arc::clone(&slots).try_acquire_owned().ok());
    }
}
