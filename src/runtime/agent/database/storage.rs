//! Tests that the disks of a database take writes. A server on a full, read-only or hung disk still answers
//! queries, so its state does not show that it has failed.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Concern, ConcernKind};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use tokio::time::{Instant, sleep, timeout};

use super::Database;
use crate::agent::locked;

/// Free space below which a database's disk counts as full, in bytes.
const FULL_BELOW: u64 = 1 << 20;
/// Time after which a database's disk counts as hung, if it has not synced one small write.
const HUNG_AFTER: Duration = Duration::from_secs(10);

/// Time for which a test write must be under way before a primary keeps its guarantee rather than running on.
const STUCK_AFTER: Duration = Duration::from_secs(2);
/// Time between two test writes on a database's disks. A full one must be known before the guarantee is withdrawn.
const TEST_EVERY: Duration = Duration::from_millis(750);

impl Database {
    pub(super) fn is_disk_stuck(&self) -> bool {
        locked(&self.unwritable).is_some()
            || locked(&self.writing_since).is_some_and(|it| it.elapsed() > STUCK_AFTER)
    }

    /// Returns why this plane has failed although its server may answer. A maintenance silences health checks.
    pub(in crate::agent) fn why_unwritable(&self) -> Option<String> {
        self.storage_concern().filter(|_| !self.is_left_alone()).map(|it| it.text)
    }

    pub(super) fn storage_concern(&self) -> Option<Concern> {
        let why = locked(&self.unwritable).clone()?;
        Some(Concern::new(ConcernKind::Error, why, "make room on that disk, or repair it"))
    }

    /// Runs until the future is dropped.
    pub(in crate::agent) async fn keep_testing_storage(self: Arc<Self>) {
        let Some(engine) = &self.engine else { return };
        let mut writable = BTreeSet::new();
        loop {
            let (engine, mut known) = (Arc::clone(engine), std::mem::take(&mut writable));
            *locked(&self.writing_since) = Some(Instant::now());
            let mut test = tokio::task::spawn_blocking(move || {
                (
                    engine.unwritable().or_else(|| first_failure(engine.directories(), &mut known)),
                    known,
                )
            });
            let ended = match timeout(HUNG_AFTER, &mut test).await {
                Ok(ended) => ended,
                Err(_) => {
                    self.note_storage(Some(format!(
                        "its disk has taken no write for {} s",
                        HUNG_AFTER.as_secs()
                    )));
                    test.await
                }
            };
            let (failure, known) = ended.unwrap_or_default();
            writable = known;
            *locked(&self.writing_since) = None;
            self.note_storage(failure);
            sleep(TEST_EVERY).await;
        }
    }

    fn note_storage(&self, failure: Option<String>) {
        let text = failure.map(|why| format!("the database cannot write: {why}"));
        let before = std::mem::replace(&mut *locked(&self.unwritable), text.clone());
        if let (None, Some(text)) = (before, text) {
            tracing::error!(group = %self.group, "{text}");
        }
    }
}

/// `writable` has the directories that have taken a write. Only the agent's sandbox may make another one read-only.
fn first_failure(directories: Vec<PathBuf>, writable: &mut BTreeSet<PathBuf>) -> Option<String> {
    writable.retain(|it| directories.contains(it));
    directories.into_iter().find_map(|directory| {
        let Err(error) = write_in(&directory) else {
            writable.insert(directory);
            return None;
        };
        let state = match Errno::from_io_error(&error)? {
            Errno::NOSPC | Errno::DQUOT => "is full",
            Errno::ROFS if writable.contains(&directory) => "has become read-only",
            Errno::IO => "gives I/O errors",
            _ => return None,
        };
        Some(format!("the disk of {} {state}", directory.display()))
    })
}

fn write_in(directory: &Path) -> io::Result<()> {
    // The agent may be root, for whom a file system keeps blocks that the server cannot have.
    let disk = rustix::fs::statvfs(directory)?;
    if disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < FULL_BELOW {
        return Err(Errno::NOSPC.into());
    }
    // A file without a name disturbs no backup or copy, and cannot be left behind.
    let mut file = File::from(rustix::fs::open(
        directory,
        OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC,
        Mode::RUSR,
    )?);
    file.write_all(&[1; 4096])?;
    file.sync_data()
}
