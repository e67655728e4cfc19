//! Reports this controller's view of certificates and tokens to the kernel.

use std::sync::Arc;

use biplane_kernel::controller::CredentialReport;

use crate::certificates::Certificates;
use crate::limits::CERTIFICATE_FILES_EVERY;
use crate::node::backend::NodeBackend;
use crate::node::parties::Parties;

/// Polls for changes and reports each to the kernel. Runs until the future is dropped.
pub(crate) async fn tell_kernel(
    certificates: Certificates,
    parties: Arc<Parties>,
    kernel: NodeBackend,
) {
    let mut told = (certificates.own.get().until(), CredentialReport::default());
    loop {
        tokio::time::sleep(CERTIFICATE_FILES_EVERY).await;
        let view = kernel.view.borrow().clone();
        let logins = view.map(|view| parties.logins(&view)).unwrap_or_default();
        let report = CredentialReport { fault: certificates.fault.get(), logins };
        let now = (certificates.own.get().until(), report);
        if now != told {
            kernel.inbox.credentials(now.0, now.1.clone());
            told = now;
        }
    }
}
