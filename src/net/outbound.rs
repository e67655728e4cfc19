//! Connections to services outside the cluster: receivers of alarms, targets of drivers, the
//! identity provider, Patroni and the Prometheus of a backtest. They may go through an HTTP proxy.
//!
//! Health checks and connections between controllers never use this module. Through one proxy, all
//! observers would have the same point of view, and the cluster would fail with the proxy.

mod proxy;
mod request;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;

use biplane_model::{Endpoint, Url};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

pub use proxy::{Exception, Proxy};
pub use request::{Cut, Request, RequestError, Response, ResponseLimits};

use crate::names::{Names, Unconnected};
use crate::stream::Stream;
use proxy::TunnelError;

/// Opens connections, directly or through the proxy.
#[derive(Clone, Debug)]
pub struct Outbound {
    names: Names,
    proxy: Option<Arc<Proxy>>,
}

/// The reason why there is no connection. No request has reached the service.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("{error}{}", unused_variable_hint())]
    Direct { error: Unconnected },
    #[error("the proxy {proxy} {error}")]
    Proxy { proxy: Endpoint, error: TunnelError },
    #[error("`{0}` cannot be the name in a certificate")]
    Name(String),
    #[error("{0}")]
    Tls(io::Error),
    #[error("this host trusts no certificate authority: install ca-certificates")]
    NoAuthorities,
}

impl Outbound {
    pub const fn new(names: Names, proxy: Option<Arc<Proxy>>) -> Self {
        Self { names, proxy }
    }

    /// Returns the same resolver without the proxy, for a service that only this host can reach.
    #[must_use]
    pub fn without_proxy(&self) -> Self {
        Self::new(self.names.clone(), None)
    }

    /// Returns the proxy, if connections to `endpoint` go through it.
    pub fn proxy_for(&self, endpoint: &Endpoint) -> Option<&Proxy> {
        self.proxy.as_deref().filter(|proxy| proxy.serves(endpoint))
    }

    /// Connects before `deadline`, and then completes the TLS handshake for an `https` URL. The
    /// caller limits the time of the handshake.
    ///
    /// # Errors
    /// Says which step failed.
    pub async fn connect(
        &self,
        url: &Url,
        tls: Option<Arc<ClientConfig>>,
        deadline: Instant,
    ) -> Result<Stream, ConnectError> {
        let tls = url.tls.then_some(tls.ok_or(ConnectError::NoAuthorities)).transpose()?;
        let endpoint = &url.endpoint();
        let stream = match self.proxy_for(endpoint) {
            Some(proxy) => proxy
                .tunnel(&self.names, endpoint, deadline)
                .await
                .map_err(|error| ConnectError::Proxy { proxy: proxy.address.clone(), error })?,
            None => connect_directly(&self.names, endpoint, deadline)
                .await
                .map_err(|error| ConnectError::Direct { error })?,
        };
        let Some(tls) = tls else { return Ok(stream) };
        let name = ServerName::try_from(endpoint.host.trim_end_matches('.').to_owned())
            .map_err(|_| ConnectError::Name(endpoint.host.clone()))?;
        let stream = TlsConnector::from(tls).connect(name, stream).await;
        Ok(Box::new(stream.map_err(ConnectError::Tls)?))
    }
}

async fn connect_directly(
    names: &Names,
    endpoint: &Endpoint,
    deadline: Instant,
) -> Result<Stream, Unconnected> {
    let stream = names.connect(endpoint, deadline).await?;
    // If this fails, a request only takes a little longer.
    let _ = stream.set_nodelay(true);
    Ok(Box::new(stream))
}

/// Returns a hint for those who expect `HTTPS_PROXY` to work, as it does in other programs.
fn unused_variable_hint() -> &'static str {
    let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    if is_set("HTTPS_PROXY") || is_set("https_proxy") {
        " (Biplane reads [proxy], not HTTPS_PROXY)"
    } else {
        ""
    }
}
