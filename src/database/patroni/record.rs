//! Keeps facts across restarts of the agent, in small files that are replaced atomically.

use std::marker::PhantomData;
use std::path::PathBuf;

use biplane_files::write_through;
use biplane_model::Fork;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::engine::EngineError;
use crate::postgresql::process::ServerRun;

/// The member that last accepted writes. No other member is sure to have all of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LastPrimary {
    /// The URL of its API.
    pub(super) member: String,
    pub(super) history: String,
    pub(super) run: Option<ServerRun>,
}

/// The result of the last comparison with the other site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Rejoin {
    pub(super) fork: Fork,
    pub(super) stage: Stage,
    /// The end of the fork. A member that is still there has not discarded it.
    pub(super) end: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Stage {
    /// The site waits for permission to discard the fork.
    Forked,
    /// Patroni may be rewinding or copying the site.
    Discarding,
    Done,
}

/// A file with one value.
#[derive(Debug)]
pub(super) struct Record<T> {
    path: PathBuf,
    value: PhantomData<fn() -> T>,
}

impl<T: Serialize + DeserializeOwned + PartialEq> Record<T> {
    pub(super) const fn new(path: PathBuf) -> Self {
        Self { path, value: PhantomData }
    }

    pub(super) fn get(&self) -> Option<T> {
        serde_json::from_slice(&std::fs::read(&self.path).ok()?).ok()
    }

    pub(super) fn set(&self, value: Option<&T>) -> Result<(), EngineError> {
        if self.get().as_ref() == value {
            return Ok(());
        }
        // The guard is a second process that may write the same record.
        let new = self.path.with_extension(std::process::id().to_string());
        let write = || write_through(&self.path, &new, &serde_json::to_vec(&value)?);
        write()
            .map_err(|error| EngineError(format!("cannot write {}: {error}", self.path.display())))
    }
}
