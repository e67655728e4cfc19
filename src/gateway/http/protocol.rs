//! The protocol that an `http` listener uses towards the planes of one route, for the gateway's
//! path checks.

use std::io;
use std::sync::Arc;

use biplane_io::probe::PathConnection;
use biplane_kernel::controller::PathCheck;
use biplane_model::{Endpoint, PlaneName, ServiceName};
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

    /// Returns the check with the `Host` that users' requests have on this plane, if one is set.
    pub(crate) fn with_host(&self, check: &PathCheck, plane: &PlaneName) -> PathCheck {
        let mut check = check.clone();
        if let (Some(http), Some(host)) = (&mut check.http, self.settings.host.of(plane)) {
            http.host = host.to_string();
        }
        check
    }

    /// Performs the TLS handshake if the route uses TLS, with the same authority and server name as
    /// users' requests.
    pub(crate) async fn secure(
        &self,
        stream: TcpStream,
        plane: &PlaneName,
        server: &Endpoint,
    ) -> io::Result<PathConnection> {
        let http2 = self.settings.http2;
        let Some(tls) = &self.tls else {
            return Ok(PathConnection::Plain { stream, http2 });
        };
        let name = self.settings.server_name(plane, server);
        let name = ServerName::try_from(name).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::clone(if http2 { &tls.http2 } else { &tls.http1 }));
        Ok(PathConnection::Tls { stream: Box::new(connector.connect(name, stream).await?), http2 })
    }
}
