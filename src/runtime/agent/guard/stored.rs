//! Keeps a group's stored lease equal to that of the state machine, for the guard and for the agent's next process.

use std::path::Path;
use std::sync::Mutex;

use biplane_io::agent::LeaseFiles;
use biplane_kernel::lease::LeaseRecord;
use biplane_model::GroupName;

use crate::agent::locked;
use crate::clock::Clock;
use crate::limits::LOCK_POLL;

#[derive(Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "there is one for each group")]
enum Written {
    Nothing,
    Record(LeaseRecord),
    Failed,
}

#[derive(Debug)]
pub(in crate::agent) struct GuardedLease {
    group: GroupName,
    pub(in crate::agent) files: LeaseFiles,
    written: Mutex<Written>,
}

impl GuardedLease {
    pub(in crate::agent) fn new(data_dir: &Path, group: &GroupName) -> Self {
        Self {
            group: group.clone(),
            files: LeaseFiles::new(data_dir, group),
            written: Mutex::new(Written::Nothing),
        }
    }

    pub(in crate::agent) fn record(&self) -> Option<LeaseRecord> {
        self.files.lease().ok().flatten()?.record
    }

    /// Returns whether the stored lease still lets the service run.
    pub(in crate::agent) fn lasts(&self) -> bool {
        self.record().is_some_and(|record| Clock.now() < record.stop_at())
    }

    pub(in crate::agent) fn store(&self, record: LeaseRecord) {
        let mut written = locked(&self.written);
        if matches!(&*written, Written::Record(known) if *known == record) {
            return;
        }
        *written = match self.files.store_lease(&record) {
            Ok(()) => Written::Record(record),
            Err(_) if *written == Written::Failed => return,
            Err(error) => {
                tracing::error!(group = %self.group, "cannot store the lease in data_dir: {error}; the guard stops the service unless this is repaired");
                Written::Failed
            }
        };
    }

    /// Removes the lease, after this agent has stopped the service. Until then it may be that of an earlier process,
    /// which the guard must enforce.
    pub(in crate::agent) fn remove(&self) {
        *locked(&self.written) = Written::Nothing;
        if let Err(error) = self.files.remove_lease() {
            tracing::warn!(group = %self.group, "cannot remove the stored lease, so the guard fences once more: {error}");
        }
    }

    /// Fails unless the guard can read the current lease.
    pub(in crate::agent) fn check_stored(&self) -> Result<(), String> {
        let why =
            "the lease cannot be stored for the guard: check the disk of the agent's data_dir";
        if *locked(&self.written) == Written::Failed { Err(why.to_owned()) } else { Ok(()) }
    }

    /// Waits for the end of a fence that the guard has begun. The guard reads the lease again under
    /// this lock, so it begins no other fence for a lease that has since been replaced.
    pub(in crate::agent) async fn await_fence(&self) -> Result<(), String> {
        let failed = |error| format!("cannot lock fence.lock in the agent's data_dir: {error}");
        while self.files.lock_fence().map_err(failed)?.is_none() {
            tokio::time::sleep(LOCK_POLL).await;
        }
        Ok(())
    }

    /// Waits until a service may be started under the stored lease.
    pub(in crate::agent) async fn await_guard(&self) -> Result<(), String> {
        self.check_stored()?;
        self.await_fence().await
    }
}
