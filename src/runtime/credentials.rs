//! Tells the kernel what this controller knows about certificates and tokens.

use super::certificates::Certificates;
use super::inbox::Inbox;
use super::limits::CERTIFICATE_FILES_EVERY;
use crate::kernel::controller::CredentialReport;

/// Tells of every change. Runs until it is dropped.
pub(super) async fn tell_kernel(certificates: Certificates, inbox: Inbox) {
    let mut told = (certificates.own.get().until(), CredentialReport::default());
    loop {
        tokio::time::sleep(CERTIFICATE_FILES_EVERY).await;
        let report = CredentialReport { fault: certificates.fault.get(), logins: Vec::new() };
        let now = (certificates.own.get().until(), report);
        if now != told {
            inbox.credentials(now.0, now.1.clone());
            told = now;
        }
    }
}
