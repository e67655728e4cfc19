//! Starts and stops a controller's DNS server, with its zone transfers.

use std::net::IpAddr;
use std::sync::Arc;

use biplane_io::dns::{
    DnsServer, Identity as DnsIdentity, KeyConflict, Published, Secondary, Transfers, TsigKey,
};
use biplane_net::identity::TsigError;

use crate::config::{NodeSettings, SecondarySettings};
use arc_swap::ArcSwap;

use crate::clock::Clock;
use crate::node::parts::NodeParts;
use crate::node::{Listener, NodeError};

/// The reason why the configured secondaries cannot be served.
#[derive(Debug, thiserror::Error)]
pub enum SecondariesError {
    #[error(transparent)]
    Key(#[from] TsigError),
    #[error(transparent)]
    Conflict(#[from] KeyConflict),
}

/// Reads the keys of the secondaries. Returns `None` if there are no secondaries.
///
/// # Errors
///
/// Fails if a key file cannot be used, or if two keys with the same name differ.
pub fn transfers(settings: &NodeSettings) -> Result<Option<Arc<Transfers>>, SecondariesError> {
    let read = |(name, secondary): (&String, &SecondarySettings)| {
        let SecondarySettings { notify, allow, key, zones } = secondary.clone();
        let allows = move |client: IpAddr| {
            allow.is_empty() || allow.iter().any(|network| network.contains(client))
        };
        let key = key.as_deref().map(TsigKey::read).transpose()?;
        Ok(Secondary { name: name.clone(), notify, allows: Box::new(allows), key, zones })
    };
    let all = settings.secondaries.iter().map(read).collect::<Result<Vec<_>, TsigError>>()?;
    Ok((!all.is_empty()).then(|| Transfers::new(all).map(Arc::new)).transpose()?)
}

/// Starts the DNS server. Returns `None` if this controller serves no DNS.
pub(crate) fn start_dns(
    parts: &NodeParts,
    published: Arc<ArcSwap<Published>>,
) -> Result<Option<Arc<DnsServer>>, NodeError> {
    let Some(address) = parts.dns_listen else { return Ok(None) };
    let mut secret = [0; 16];
    secret.copy_from_slice(&Clock.entropy()[..16]);
    let identity = DnsIdentity {
        name: parts.member.name.to_string(),
        secret,
        wall: u32::try_from(Clock.wall().0 / 1000 % (1 << 32)).unwrap_or_default(),
    };
    DnsServer::start_primary(
        address,
        parts.dns_threads,
        published,
        identity,
        parts.transfers.clone(),
    )
    .map(|server| Some(Arc::new(server)))
    .map_err(|error| NodeError::Listen { listener: Listener::DNS, address, error })
}

/// Stops the DNS server and waits until its ports are free.
pub(crate) async fn stop_dns(dns: Option<Arc<DnsServer>>) {
    if let Some(dns) = dns.and_then(Arc::into_inner) {
        // The server logs the panics of its own threads.
        let _ = tokio::task::spawn_blocking(move || dns.stop()).await;
    }
}
