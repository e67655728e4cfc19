//! Tests that the agent can write its files, and keeps the reserve with which it fails over on a
//! full disk.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use biplane_model::{Concern, ConcernKind};

use super::locked;
use crate::limits::DISK_TEST_EVERY;
use crate::reload::off_thread;

/// The result of the last test.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskWatch(Arc<Mutex<Option<Concern>>>);

impl DiskWatch {
    pub(super) fn concern(&self) -> Option<Concern> {
        locked(&self.0).clone()
    }

    /// Runs until the future is dropped.
    pub(super) async fn keep_testing(self, data_dir: PathBuf) {
        loop {
            let dir = data_dir.clone();
            let test = move || biplane_files::refill_reserve(&dir).map_err(|it| it.to_string());
            let concern = off_thread(test).await.err().map(|why| {
                let text = format!("its agent cannot write in {}: {why}", data_dir.display());
                Concern::new(ConcernKind::Error, text, "make room on that disk, or repair it")
            });
            let before = std::mem::replace(&mut *locked(&self.0), concern.clone());
            if let (None, Some(concern)) = (before, concern) {
                tracing::error!("{concern}");
            }
            tokio::time::sleep(DISK_TEST_EVERY).await;
        }
    }
}
