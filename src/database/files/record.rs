//! The engine's record in the agent's `data_dir`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use biplane_model::Fork;
use serde::{Deserialize, Serialize};

use super::tree::Nanos;
use crate::engine::EngineError;

const FILE: &str = "files.json";

/// A numbered copy in one history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Point {
    pub(super) history: String,
    pub(super) copy: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// Each promotion begins a new one. Empty if this host has neither sent nor received.
    pub(super) history: String,
    /// Present if this host's files are the originals in `history`.
    pub(super) source: Option<Source>,
    pub(super) paths: BTreeMap<String, PathRecord>,
    /// The files that this host has set aside since it was the source.
    pub(super) fork: Option<Fork>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Source {
    /// The number of the next copy. It is stored before the one before begins, so none is used twice.
    pub(super) next: u64,
    /// The last complete copy that this host had received when it was promoted.
    pub(super) parent: Option<Point>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PathRecord {
    /// The content of the directory's marker.
    pub(super) marker: String,
    /// The last complete copy that was sent or received.
    pub(super) copy: Option<u64>,
    /// A file that has not changed since this time on this host's clock was on both hosts.
    pub(super) shared_until: Nanos,
}

impl Record {
    pub(super) fn read(directory: &Path) -> Result<Self, EngineError> {
        let file = directory.join(FILE);
        let unreadable = |why: &dyn std::fmt::Display| {
            EngineError(format!(
                "cannot read {}: {why}; if you delete it, the next copy sets aside whatever differs",
                file.display()
            ))
        };
        match std::fs::read(&file) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| unreadable(&error)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(unreadable(&error)),
        }
    }

    pub(super) fn write(&self, directory: &Path) -> Result<(), EngineError> {
        let file = directory.join(FILE);
        let bytes = serde_json::to_vec(self).map_err(std::io::Error::from);
        let written = bytes.and_then(|bytes| {
            std::fs::create_dir_all(directory)?;
            biplane_files::write_through(&file, &file.with_extension("next"), &bytes)
        });
        written.map_err(|error| EngineError(format!("cannot write {}: {error}", file.display())))
    }

    /// Returns the last copy that was complete for all of these paths.
    pub(super) fn complete(&self, names: &[String]) -> Option<u64> {
        names.iter().map(|name| self.paths.get(name)?.copy).min().flatten()
    }

    /// Begins a history in which this host is the source.
    pub(super) fn promote(&mut self, history: String, names: &[String]) {
        let parent = self.complete(names).map(|copy| Point { history: self.history.clone(), copy });
        self.paths.values_mut().for_each(|it| it.copy = None);
        (self.history, self.source, self.fork) = (history, Some(Source { next: 1, parent }), None);
    }

    /// Makes this host the standby in the history of another. `parent` is where that one has begun.
    pub(super) fn follow(&mut self, history: &str, parent: Option<&Point>) {
        for path in self.paths.values_mut() {
            // A source that lacks the last copy has not deleted what it lacks.
            let has_received =
                parent.is_some_and(|it| it.history == self.history && Some(it.copy) >= path.copy);
            if !has_received {
                path.shared_until = Nanos::default();
            }
            path.copy = None;
        }
        let id = self.source.take().map(|source| self.fork_id(&source));
        self.fork = id.map(|id| Fork { id, transactions: None, saved: None });
        history.clone_into(&mut self.history);
    }

    pub(super) fn fork_id(&self, source: &Source) -> String {
        format!("{}-{}", self.history, source.parent.as_ref().map_or(0, |it| it.copy))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_source_trusts_only_a_successor_that_has_its_last_copy() {
        let path = PathRecord { marker: "m".into(), copy: Some(7), shared_until: Nanos(5) };
        let source = Record {
            history: "one".into(),
            source: Some(Source::default()),
            paths: [("a".into(), path)].into(),
            fork: None,
        };
        for (parent, kept) in [
            (Some(("one", 7)), 5),
            (Some(("one", 8)), 5),
            (Some(("one", 6)), 0),
            (Some(("other", 7)), 0),
            (None, 0),
        ] {
            let mut record = source.clone();
            record.follow(
                "two",
                parent.map(|(history, copy)| Point { history: history.into(), copy }).as_ref(),
            );
            assert_eq!(
                (record.paths["a"].shared_until, record.complete(&["a".into()])),
                (Nanos(kept), None),
                "{parent:?}"
            );
            assert!(record.fork.is_some() && record.source.is_none());
        }
    }
}
