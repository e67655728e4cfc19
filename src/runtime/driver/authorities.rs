//! Watches when the authorities in the `ca` files of a driver's targets expire.

use std::collections::BTreeMap;
use std::path::PathBuf;

use biplane_drivers::TargetSettings;
use biplane_model::WatchedCertificate;
use biplane_net::identity::{Current, watch_bundle};

use crate::limits::CERTIFICATE_FILES_EVERY;

/// The expiry of each `ca` file. Targets that share a file share its entry.
#[derive(Clone, Default)]
pub(super) struct Authorities(BTreeMap<PathBuf, Current<Vec<WatchedCertificate>>>);

impl Authorities {
    /// Adds the target's `ca`, and returns its expiry, which `keep_current` updates.
    pub(super) fn watch(
        &mut self,
        target: &TargetSettings,
    ) -> Option<Current<Vec<WatchedCertificate>>> {
        let entry = self.0.entry(target.ca()?.to_owned());
        Some(entry.or_insert_with(|| Current::new(Vec::new())).clone())
    }

    /// Reads the files again and again, as the targets do. Returns only if there is none.
    pub(super) async fn keep_current(self) {
        while !self.0.is_empty() {
            let all = self.clone();
            let _ = tokio::task::spawn_blocking(move || all.read()).await;
            tokio::time::sleep(CERTIFICATE_FILES_EVERY).await;
        }
    }

    fn read(&self) {
        for (file, expiry) in &self.0 {
            expiry.set(watch_bundle("the server", file));
        }
    }
}
