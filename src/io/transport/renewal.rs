//! Reconnects an open link after certificates are reloaded.

use std::time::Duration;

use biplane_net::identity::{Changes, MemberTls};
use rustls::pki_types::CertificateDer;

use super::TransportState;
use super::dial::{self, Connection, DialError};
use super::frame::FrameError;
use super::limits::RENEW_AGAIN;
use super::link::Link;

/// Decides when to replace a link's connection.
pub(super) struct Renewal {
    changes: Changes<MemberTls>,
    /// The certificates that the peer presented on the open connection.
    chain: Vec<CertificateDer<'static>>,
    /// When to retry after a failed attempt.
    again: Option<tokio::time::Instant>,
}

impl Renewal {
    /// Call this before opening the connection, so that no reload is missed.
    pub(super) fn new(shared: &TransportState) -> Self {
        Self { changes: shared.settings.tls.changes(), chain: Vec::new(), again: None }
    }

    /// Records `connection` as the link's current one.
    pub(super) fn carries(&mut self, connection: &Connection) {
        self.chain = connection.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        self.again = None;
    }

    /// Waits until an attempt is due. Cancel-safe.
    pub(super) async fn due(&mut self) {
        let pause = self
            .again
            .map_or(Duration::MAX, |at| at.saturating_duration_since(tokio::time::Instant::now()));
        let _ = tokio::time::timeout(pause, self.changes.next()).await;
    }

    /// Opens a replacement connection while frames wait in the link's queue. On failure, returns
    /// `None` to keep the open connection, or an error if the peer's authority is no longer
    /// trusted.
    pub(super) async fn attempt(
        &mut self,
        link: &Link,
        shared: &TransportState,
    ) -> Option<Result<Connection, FrameError>> {
        match dial::connect(link, shared.lane, shared).await {
            Ok(connection) => return Some(Ok(connection)),
            Err(DialError::Refused(why)) => {
                shared.refusals.refused(&format!("controller {}", link.id), &why);
            }
            Err(DialError::Unreachable(why)) => {
                tracing::debug!(member = %link.id, "no connection with the new certificates: {why}");
            }
        }
        self.again = Some(tokio::time::Instant::now() + RENEW_AGAIN);
        let trusted = shared.settings.tls.get().trust.signer(&self.chain).is_some();
        (!trusted).then_some(Err(FrameError::Closed))
    }
}
