//! Finds out whether this node could notify a receiver, without sending it a message.

use std::os::unix::fs::PermissionsExt as _;

use biplane_kernel::ledger::{Notify, NotifyKind};
use biplane_model::NotifyName;
use biplane_net::names::knock;

use super::{Notifier, limits, short, webhook};

/// The reason why this node could not deliver to a receiver.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PreflightError {
    /// This node lacks a usable secret, token or program for the receiver.
    #[error("{0}")]
    Settings(String),
    /// No connection or TLS handshake with the receiver succeeded.
    #[error("{0}")]
    Unreachable(String),
}

impl Notifier {
    /// Checks that this node has the receiver's secret, token or program, and can connect to it.
    /// Only a real message shows whether the receiver accepts them.
    ///
    /// # Errors
    /// Says what is missing.
    pub async fn preflight(
        &self,
        target: &NotifyName,
        settings: &Notify,
    ) -> Result<(), PreflightError> {
        let local = self.local.get(target).unwrap_or(&self.defaults);
        let NotifyKind::Webhook { url } = &settings.kind else {
            let path = &local.program_for(target).map_err(PreflightError::Settings)?[0];
            let file = tokio::fs::metadata(path).await.map_err(|error| {
                PreflightError::Settings(short(format_args!("`{path}`: {error}")))
            })?;
            let runs = file.is_file() && file.permissions().mode() & 0o111 != 0;
            return if runs {
                Ok(())
            } else {
                Err(PreflightError::Settings(short(format_args!("`{path}` is not executable"))))
            };
        };
        let address = local.address_for(target, settings, url).map_err(PreflightError::Settings)?;
        let (endpoint, outbound) = (address.endpoint(), self.outbound());
        if address.tls || outbound.proxy_for(&endpoint).is_some() {
            let deadline = tokio::time::Instant::now() + limits::CONNECT;
            let handshake = async {
                let stream = outbound.connect(&address, local.tls.clone(), deadline).await;
                stream.map_err(|error| webhook::unconnected(&address, &error))
            };
            let handshake = tokio::time::timeout(settings.timeout, handshake);
            let what = if address.tls { "TLS handshake with" } else { "connection to" };
            let late = || Err(format!("no {what} {} in time", address.authority()));
            return handshake
                .await
                .unwrap_or_else(|_| late())
                .map(drop)
                .map_err(|why| PreflightError::Unreachable(short(why)));
        }
        match knock(&self.names, &endpoint, limits::CONNECT).await {
            Err(error) if !error.is_own() => {
                let host = address.authority();
                Err(PreflightError::Unreachable(short(format_args!(
                    "no connection to {host}: {error}"
                ))))
            }
            _ => Ok(()),
        }
    }
}
