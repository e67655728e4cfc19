//! Remembers why a replica lacks rows although it has every GTID. Only a clone brings them back, so
//! the concern outlives the setting that caused it.

use std::fs;
use std::path::PathBuf;

use biplane_model::{Address, Concern, ConcernKind};

use super::session::Session;
use super::{Mysql, concerns};
use crate::engine::EngineError;

impl Mysql {
    fn missing_rows_file(&self) -> PathBuf {
        self.directory.join("missing-rows")
    }

    /// Records the first cause, or with `None` that no row is missing.
    pub(super) fn note_missing_rows(&self, cause: Option<String>) -> Result<(), EngineError> {
        let path = self.missing_rows_file();
        let noted = match (cause, path.exists()) {
            (Some(cause), false) => fs::write(&path, cause),
            (None, true) => fs::remove_file(&path),
            _ => Ok(()),
        };
        noted.map_err(|error| EngineError(format!("cannot write {}: {error}", path.display())))
    }

    /// Records what a clone that has just ended lacks.
    pub(super) fn note_clone(&self) -> Result<(), EngineError> {
        self.note_missing_rows(None)?;
        let cause = |tables| format!("its clone lacks the rows of {tables}, which are not InnoDB");
        self.note_missing_rows(self.uncloned_tables()?.map(cause))
    }

    pub(super) fn note_filter(&self) -> Result<(), EngineError> {
        self.note_missing_rows(Some("a filter has kept writes from this server".to_owned()))
    }

    /// A source changes its filter only with a restart, after which the replica follows it again.
    pub(super) async fn note_filter_of(&self, source: &Address) -> Result<(), EngineError> {
        let session = &mut Session::remote(&self.settings.login, source).await?;
        match concerns::binlog_filter(session, "the source", ConcernKind::Loss).await? {
            Some(_) => self.note_filter(),
            None => Ok(()),
        }
    }

    pub(super) fn missing_rows(&self) -> Option<Concern> {
        let path = self.missing_rows_file();
        let advice = format!(
            "correct that, and run `biplane database rebuild`. Or copy the rows, and delete {}",
            path.display()
        );
        Some(Concern::new(ConcernKind::Loss, fs::read_to_string(&path).ok()?, advice))
    }
}
