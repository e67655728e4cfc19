//! A client never goes back to a controller from before a restore. Every answer names the log index of its controller, and a
//! restore advances that index further than any controller can lag.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::http::{HeaderMap, Method};
use biplane_kernel::domain::{Epoch, first_index_of, generation_at, is_before_restore};
use bytes::Bytes;

use super::super::admit::APPLIED;
use super::{ApiClient, ApiError, order};

/// The highest log index that any controller has named. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct NewestLog(Arc<AtomicU64>);

impl NewestLog {
    /// Notes epochs that a process has kept on its disk: their generation exists.
    pub fn remember(&self, epochs: impl IntoIterator<Item = Epoch>) {
        let generation = epochs.into_iter().map(|epoch| epoch.generation).max();
        self.0.fetch_max(first_index_of(generation.unwrap_or_default()), Ordering::Relaxed);
    }

    /// The newest generation that it knows of; 1 if it knows of no restore.
    pub fn generation(&self) -> u32 {
        generation_at(self.0.load(Ordering::Relaxed))
    }

    /// Notes the log index in the headers of an answer, or says why that controller is not listened to.
    pub(super) fn judge(&self, headers: &HeaderMap) -> Result<(), String> {
        let applied = headers.get(APPLIED).and_then(|index| index.to_str().ok()?.parse().ok());
        let Some(applied) = applied else { return Ok(()) };
        if is_before_restore(applied, self.0.fetch_max(applied, Ordering::Relaxed)) {
            return Err(
                "it is from before a restore of the cluster, and is ignored: stop it".to_owned()
            );
        }
        Ok(())
    }

    /// The client serves another cluster from now on.
    pub(super) fn forget(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}

impl ApiClient {
    /// The same client, which shares with others of its process what they know of restores.
    #[must_use]
    pub fn sharing(self, newest: &NewestLog) -> Self {
        Self { newest: newest.clone(), ..self }
    }

    /// Reads a file: `/v1/backup`.
    pub async fn get_bytes(&self, path: &str) -> Result<Bytes, ApiError> {
        Ok(self.send(order(Method::GET, path, Bytes::new(), None)?).await?.body)
    }
}
