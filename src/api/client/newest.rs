//! Keeps a client from returning to a controller from before a restore. Every response carries its
//! controller's log index, and a restore advances that index by more than any controller can lag.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::http::{HeaderMap, Method};
use biplane_model::{Epoch, first_index_of, generation_at, is_before_restore};
use bytes::Bytes;

use super::super::admit::APPLIED;
use super::{ApiClient, ApiError, order};

/// The highest log index that any controller has reported. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct NewestLog(Arc<AtomicU64>);

impl NewestLog {
    /// Records epochs that the process has stored on disk. Each one proves that the cluster has
    /// reached its generation, so controllers of earlier generations are rejected.
    pub fn remember(&self, epochs: impl IntoIterator<Item = Epoch>) {
        let generation = epochs.into_iter().map(|epoch| epoch.generation).max();
        self.0.fetch_max(first_index_of(generation.unwrap_or_default()), Ordering::Relaxed);
    }

    /// Returns the newest known generation, which is 1 if no restore is known.
    pub fn generation(&self) -> u32 {
        generation_at(self.0.load(Ordering::Relaxed))
    }

    /// Records the log index in a response's headers. Fails if the controller is from before a
    /// restore.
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

    /// Resets the index, for a client that moves to another cluster.
    pub(super) fn forget(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}

impl ApiClient {
    /// Makes the client share its knowledge of restores with the other clients that use `newest`.
    #[must_use]
    pub fn sharing(self, newest: &NewestLog) -> Self {
        Self { newest: newest.clone(), ..self }
    }

    /// Reads a binary resource, such as `/v1/backup`.
    pub async fn get_bytes(&self, path: &str) -> Result<Bytes, ApiError> {
        Ok(self.send(order(Method::GET, path, Bytes::new(), None)?).await?.body)
    }
}
