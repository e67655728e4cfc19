//! Reports what this controller knows of certificates and tokens to the kernel.

use std::sync::Arc;

use biplane_io::transport::ConnectedPeers;
use biplane_kernel::controller::{ControllerReport, CredentialReport, View};
use biplane_model::WatchedCertificate;
use biplane_net::identity::Current;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::certificates::Certificates;
use crate::limits::CERTIFICATE_FILES_EVERY;
use crate::node::backend::NodeBackend;
use crate::node::check_authorities;
use crate::node::console_certificate::ConsoleCertificate;
use crate::node::parties::Parties;
use crate::node::parts::NodeParts;
use crate::node::secrets::Secrets;

/// The certificates and secrets that a controller reloads.
#[derive(Clone, Debug)]
pub(crate) struct ReloadableCredentials {
    certificates: Certificates,
    console: Option<ConsoleCertificate>,
    secrets: Secrets,
}

impl ReloadableCredentials {
    pub(crate) fn of(parts: &NodeParts) -> Self {
        let NodeParts { certificates, console, secrets, .. } = parts.clone();
        Self { certificates, console, secrets }
    }

    /// Returns why changed files are not in use.
    fn fault(&self) -> Option<String> {
        let console = self.console.as_ref().and_then(|console| console.fault.get());
        let all = self.certificates.fault.get().into_iter().chain(console);
        let all: Vec<String> = all.chain(self.secrets.faults()).collect();
        (!all.is_empty()).then(|| all.join("; "))
    }

    /// Updates `report` with the expiries of the certificates that this controller uses, and of
    /// those that its peers present. Runs until the future is dropped.
    pub(crate) async fn report_expiries(
        self,
        peers: ConnectedPeers,
        mut views: watch::Receiver<Option<Arc<View>>>,
        report: watch::Sender<ControllerReport>,
    ) {
        // Report as soon as the kernel has published its state. Until then the kernel knows only
        // when a certificate expires, not its lifetime, and would warn too early about a
        // short-lived one.
        let _ = views.wait_for(Option::is_some).await.map(drop);
        // These files have their own task, so that a slow one does not delay the other expiries.
        let of_checks = Current::new(Vec::new());
        let reading = check_authorities::keep_current(views.clone(), of_checks.clone());
        let _reading = AbortOnDropHandle::new(tokio::spawn(reading));
        loop {
            let view = views.borrow().clone();
            let own = self.certificates.own.get();
            let mut chains = report.borrow().member_chains.clone();
            if let Some(view) = view {
                let controllers = view.cluster.iter().flat_map(|config| config.all_observers());
                let joining = view.ledger.members().change.as_ref().map(|change| change.new.id);
                let ids: Vec<_> = controllers.map(|(id, ..)| id).chain(joining).collect();
                chains.retain(|id, _| ids.contains(id));
                // Keep the last chain of a controller that is not connected, because the expiry of
                // that chain may be the cause.
                for id in ids {
                    let shown = peers.shown_by(id);
                    chains.extend(shown.map(|shown| (id, own.trust().expiries(&shown.chain))));
                }
                chains.insert(view.member, own.expiries());
            }
            let mut certificates = self.secrets.authorities.get();
            certificates.extend(of_checks.get());
            certificates.extend(self.console.iter().flat_map(ConsoleCertificate::watched));
            WatchedCertificate::keep_most_urgent(&mut certificates);
            report.send_if_modified(|report| {
                let changed = report.member_chains != chains || report.certificates != certificates;
                (report.member_chains, report.certificates) = (chains, certificates);
                changed
            });
            tokio::time::sleep(CERTIFICATE_FILES_EVERY).await;
        }
    }
}

/// Polls for changes and reports each to the kernel. Runs until the future is dropped.
pub(crate) async fn report_to_kernel(
    reloaded: ReloadableCredentials,
    parties: Arc<Parties>,
    kernel: NodeBackend,
) {
    let certificates = &reloaded.certificates;
    let mut last_report = (certificates.own.get().until(), CredentialReport::default());
    loop {
        tokio::time::sleep(CERTIFICATE_FILES_EVERY).await;
        let view = kernel.view.borrow().clone();
        let logins = view.map(|view| parties.logins(&view)).unwrap_or_default();
        let report = CredentialReport { fault: reloaded.fault(), logins };
        let now = (certificates.own.get().until(), report);
        if now != last_report {
            kernel.inbox.credentials(now.0, now.1.clone());
            last_report = now;
        }
    }
}
