//! Limits how often one kind of message is logged, so that clients cannot flood the log.

use std::sync::{Mutex, PoisonError};

use tokio::time::Instant;

use crate::limits;

#[derive(Debug, Default)]
pub(crate) struct LogThrottle(Mutex<Option<Instant>>);

impl LogThrottle {
    /// Returns whether the message may be logged again, and records the time if so.
    pub(crate) fn should_log(&self) -> bool {
        let mut last_logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let again = last_logged.is_none_or(|at| at.elapsed() >= limits::REFUSED_AGAIN);
        if again {
            *last_logged = Some(Instant::now());
        }
        again
    }
}
