//! Stores what the guard and the agent's next process need to know about a database.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use biplane_kernel::lease::{DatabaseSetup, LeaseEntry};

use super::Database;
use crate::limits::AGENT_ANSWER;
use crate::reload::off_thread;

impl Database {
    /// Returns what earlier processes have left. `knows_epochs` is whether `fenced.json` names the
    /// group. Operators delete that file after a restore, which must also discard the old entry
    /// and the adoption.
    pub(in crate::agent) fn setup(&self, key: String, knows_epochs: bool) -> DatabaseSetup {
        if !knows_epochs {
            self.entry.send_replace(None);
            self.stores.iter().for_each(|it| it.pass_entry_on());
            if !self.lease.lasts() {
                self.forget_adoption();
            }
        }
        DatabaseSetup { key, entry: self.entry.borrow().clone(), record: self.lease.record() }
    }

    /// Like `follow_entry`, and forgets the adoption if the database was removed from the cluster
    /// file and has returned. Its primary may have been moved by hand in between.
    pub(in crate::agent) fn follow_and_review(&self, entry: Option<&LeaseEntry>) {
        let last = self.entry.borrow().as_ref().map(|last| last.since);
        if let Some((last, entry)) = last.zip(entry)
            && last != entry.since
            && entry.database.as_ref().is_some_and(|database| !database.adopted)
        {
            self.forget_adoption();
        }
        self.follow_entry(entry);
    }

    fn forget_adoption(&self) {
        self.adoption_stored.store(false, Ordering::SeqCst);
        if let Err(error) = self.files.forget_adoption() {
            tracing::warn!(group = %self.group, "cannot remove the file `adopted` in data_dir: {error}");
        }
    }

    pub(super) async fn store_adoption(&self) -> Result<(), String> {
        if !self.adoption_stored.load(Ordering::SeqCst) {
            let files = self.files.clone();
            off_thread(move || files.adopt().map_err(|error| error.to_string())).await?;
            self.adoption_stored.store(true, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Stores each new entry of the lease table. Runs until the future is dropped.
    pub(in crate::agent) async fn store_entries(self: Arc<Self>) {
        let mut changes = self.entry.subscribe();
        let mut failed = false;
        loop {
            changes.mark_unchanged();
            if let Err(why) = self.store_entry().await {
                if !std::mem::replace(&mut failed, true) {
                    tracing::error!(group = %self.group, "cannot save the database's settings: {why}; trying again");
                }
                tokio::time::sleep(AGENT_ANSWER).await;
            } else {
                failed = false;
                // The sender lives as long as `self`.
                let _ = changes.changed().await;
            }
        }
    }

    async fn store_entry(&self) -> Result<(), String> {
        let Some(entry) = self.entry.borrow().clone() else { return Ok(()) };
        if entry.database.as_ref().is_some_and(|database| database.adopted) {
            self.store_adoption().await?;
        }
        let files = self.files.clone();
        off_thread(move || files.store_entry(&entry).map_err(|error| error.to_string())).await
    }
}
