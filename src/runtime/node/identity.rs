//! Reports trouble with this controller's store, clones (two processes that run as the same peer),
//! and gateways and agents whose configuration files list outdated controller addresses.

use std::sync::Arc;

use biplane_io::transport::Clones;
use biplane_kernel::controller::{ControllerReport, IdentityReport, StoreTrouble};
use biplane_model::MemberName;
use biplane_storage::StoreCheck;
use tokio::sync::watch;

use crate::limits::IDENTITY_CHECK_EVERY;
use crate::node::parties::Parties;

/// The sources of an [`IdentityReport`].
pub(crate) struct IntegrityChecks {
    pub(crate) name: MemberName,
    pub(crate) store: Arc<StoreCheck>,
    pub(crate) clones: Clones,
    pub(crate) parties: Arc<Parties>,
}

impl IntegrityChecks {
    /// Keeps `identity` in the controller's report current until the future is dropped.
    pub(crate) async fn run(self, report: watch::Sender<ControllerReport>) {
        let mut reported = IdentityReport::default();
        loop {
            tokio::time::sleep(IDENTITY_CHECK_EVERY).await;
            let store = Arc::clone(&self.store);
            let store = tokio::task::spawn_blocking(move || store.trouble()).await;
            let found = IdentityReport {
                store: store.ok().flatten(),
                clones: self.clones.running(),
                outdated_files: self.parties.with_outdated_files(),
            };
            if found.store != reported.store {
                self.log(found.store.as_ref());
            }
            if found != reported {
                report.send_modify(|report| report.identity = found.clone());
                reported = found;
            }
        }
    }

    fn log(&self, trouble: Option<&StoreTrouble>) {
        match trouble {
            Some(trouble) => tracing::error!("{}", trouble.reason(&self.name)),
            None => tracing::info!("the store is in order again"),
        }
    }
}
