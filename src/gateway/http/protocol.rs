//! The protocol that an `http` listener uses towards the planes of one route, for the gateway's
//! path checks.

use std::io;
use std::sync::Arc;

use biplane_edge::probe::PathConnection;
use biplane_kernel::domain::ServiceName;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::settings::{HttpMode, UpstreamSettings};
use super::tls::{PlaneTls, Tls};

#[derive(Clone, Debug)]
pub(crate) struct PlaneProtocol {
    settings: UpstreamSettings,
    tls: Option<PlaneTls>,
}

impl PlaneProtocol {
    pub(crate) fn of(mode: &HttpMode, tls: &Tls, route: &ServiceName) -> Self {
        Self {
            settings: mode.upstreams.get(route).cloned().unwrap_or_default(),
            tls: tls.planes.get(route).cloned(),
        }
    }

    pub(crate) const fn uses_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Performs the TLS handshake if the route uses TLS, with the same authority and server name as
    /// users' requests.
    pub(crate) async fn secure(&self, stream: TcpStream, host: &str) -> io::Result<PathConnection> {
        let http2 = self.settings.http2;
        let Some((tls, settings)) = self.tls.as_ref().zip(self.settings.tls.as_ref()) else {
            return Ok(PathConnection::Plain { stream, http2 });
        };
        let name = settings.server_name.as_deref().unwrap_or(host).to_owned();
        let name = ServerName::try_from(name).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::clone(if http2 { &tls.http2 } else { &tls.http1 }));
        Ok(PathConnection::Tls { stream: Box::new(connector.connect(name, stream).await?), http2 })
    }
}
