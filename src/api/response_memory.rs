//! Limits the memory of responses in transit. The bytes of a large response count from its creation
//! until its last byte is sent or its client is gone.

use std::sync::Arc;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::limits::UNCOUNTED_BYTES;
use super::problem::{Problem, ProblemKind};

/// The memory budget for responses in transit.
#[derive(Debug)]
pub(super) struct ResponseMemory {
    room: Arc<Semaphore>,
    bytes: usize,
}

/// Marks a response whose bytes are already counted, because other responses share them.
#[derive(Clone, Copy, Debug)]
pub(super) struct AlreadyCounted;

/// Response bytes, with the permits that are held until the last slice of them is dropped.
struct CountedBytes {
    bytes: Bytes,
    _room: Option<OwnedSemaphorePermit>,
    _request: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl ResponseMemory {
    /// Creates a budget of `bytes` bytes.
    pub(super) fn new(bytes: usize) -> Self {
        Self { room: Arc::new(Semaphore::new(bytes)), bytes }
    }

    /// Returns the number of bytes in use.
    #[cfg(test)]
    pub(super) fn held(&self) -> usize {
        self.bytes - self.room.available_permits()
    }

    /// Counts bytes that several responses share. They count once, until the last of those
    /// responses is sent.
    ///
    /// # Errors
    /// 503 if they exceed the free budget.
    pub(super) fn counted(&self, bytes: Bytes) -> Result<Bytes, Problem> {
        let room = self.take(bytes.len())?;
        Ok(Bytes::from_owner(CountedBytes { bytes, _room: room, _request: None }))
    }

    /// Charges a response to the budget, or replaces it with a problem if it does not fit. The
    /// request's permit is held until the last byte is dropped, because bytes handed to a
    /// connection are not yet sent.
    pub(super) async fn send(
        &self,
        response: Response,
        request: Option<OwnedSemaphorePermit>,
    ) -> Response {
        let (head, body) = response.into_parts();
        // Every response except a watch is already complete, so this does not wait.
        let Ok(body) = body.collect().await else {
            let why = "the answer failed while it was being created";
            return Problem::new(ProblemKind::Internal, why, "ask again").into_response();
        };
        let bytes = body.to_bytes();
        let shared = head.extensions.get::<AlreadyCounted>().is_some();
        let room = if shared { Ok(None) } else { self.take(bytes.len()) };
        match room {
            Ok(room) => {
                let held = CountedBytes { bytes, _room: room, _request: request };
                Response::from_parts(head, Body::from(Bytes::from_owner(held)))
            }
            Err(problem) => problem.into_response(),
        }
    }

    fn take(&self, bytes: usize) -> Result<Option<OwnedSemaphorePermit>, Problem> {
        if bytes <= UNCOUNTED_BYTES {
            return Ok(None);
        }
        // A response larger than the whole budget takes all of it.
        let permits = u32::try_from(bytes.min(self.bytes)).unwrap_or(u32::MAX);
        Arc::clone(&self.room).try_acquire_many_owned(permits).map(Some).map_err(|_| {
            Problem::new(
                ProblemKind::Busy,
                format!(
                    "this answer has {bytes} bytes; of the {} bytes for answers in transit only {} are free",
                    self.bytes,
                    self.room.available_permits()
                ),
                "try again in a second or ask another controller, and read earlier answers faster",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_responses_above_threshold_use_memory_budget() {
        let under_way = ResponseMemory::new(UNCOUNTED_BYTES + 2);
        let zeros = |bytes: usize| Bytes::from(vec![0; bytes]);
        let small: Vec<Bytes> =
            (0..9).map(|_| under_way.counted(zeros(UNCOUNTED_BYTES)).unwrap()).collect();
        assert_eq!((small.len(), under_way.held()), (9, 0));
        let large = under_way.counted(zeros(UNCOUNTED_BYTES + 1)).unwrap();
        assert_eq!(under_way.held(), UNCOUNTED_BYTES + 1);
        let refused = under_way.counted(zeros(UNCOUNTED_BYTES + 1)).unwrap_err();
        assert_eq!(refused.status, 503);
        assert!(refused.detail.contains("only 1 are free"), "{refused}");
        // A slice of the last byte retains the whole buffer.
        let last = large.slice(UNCOUNTED_BYTES..);
        drop(large);
        assert_eq!(under_way.held(), UNCOUNTED_BYTES + 1);
        drop(last);
        assert_eq!(under_way.held(), 0);
        // A response larger than the whole budget takes all of it.
        let alone = under_way.counted(zeros(9 * UNCOUNTED_BYTES)).unwrap();
        assert_eq!(under_way.held(), UNCOUNTED_BYTES + 2);
        drop(alone);
        assert_eq!(under_way.held(), 0);
    }
}
