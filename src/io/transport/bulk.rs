//! The bulk connection to a peer. It is opened on demand for snapshots, and each frame is
//! acknowledged.

use std::sync::Arc;

use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use super::backoff::delays;
use super::dial::{self, Connection, DialError};
use super::frame::write_frame;
use super::hello::Lane;
use super::limits::{BULK_ANSWER_TIMEOUT, BULK_IDLE};
use super::link::{BulkWork, Link};
use super::{Incoming, TransportState};

/// The byte with which the receiver acknowledges a complete bulk frame.
pub(super) const RECEIVED: u8 = 6;

/// Delivers bulk frames until the transport stops.
pub(super) async fn run(link: Arc<Link>, shared: Arc<TransportState>) {
    tokio::select! {
        () = shared.stop.cancelled() => {}
        () = link.dropped.cancelled() => {
            // Report a failure, because Raft sends nothing to a controller while a snapshot's
            // outcome is pending.
            let lost = shared.incoming.send(Incoming::BulkSent { to: link.id, delivered: false });
            let _ = shared.stop.run_until_cancelled(lost).await;
        }
        () = deliver_all(&link, &shared) => {}
    }
}

async fn deliver_all(link: &Link, shared: &TransportState) {
    let seed = shared.settings.me.0 << 32 ^ link.id.0 ^ 1 << 63;
    let mut backoff = delays(seed);
    let mut connection = None;
    let mut reloads = shared.settings.tls.changes();
    loop {
        let work = tokio::select! {
            biased;
            _ = reloads.next() => None,
            work = timeout(BULK_IDLE, link.next_bulk()) => work.ok(),
        };
        let Some(work) = work else {
            connection = None;
            continue;
        };
        let delivered = match work {
            BulkWork::Rejected => false,
            BulkWork::Frame(frame) => {
                let reused = connection.is_some();
                let mut done = deliver(&mut connection, &frame, link, shared).await;
                if !done && reused {
                    // The peer may have closed the idle connection, so retry once on a new one.
                    done = deliver(&mut connection, &frame, link, shared).await;
                }
                done
            }
        };
        let outcome = Incoming::BulkSent { to: link.id, delivered };
        if shared.incoming.send(outcome).await.is_err() {
            return;
        }
        if delivered {
            backoff = delays(seed);
        } else if connection.is_none() {
            tokio::time::sleep(backoff.next().expect("the delays never end")).await;
        }
    }
}

async fn deliver(
    connection: &mut Option<Connection>,
    frame: &[u8],
    link: &Link,
    shared: &TransportState,
) -> bool {
    let mut open = match connection.take() {
        Some(open) => open,
        None => match dial::connect(link, Lane::Bulk, shared).await {
            Ok(open) => open,
            Err(DialError::Unreachable(why)) => {
                tracing::debug!(member = %link.id, "no bulk connection: {why}");
                return false;
            }
            Err(DialError::Refused(why)) => {
                shared.refusals.refused(&format!("controller {}", link.id), &why);
                return false;
            }
        },
    };
    if let Err(error) = write_frame(&mut open, frame).await {
        tracing::debug!(member = %link.id, bytes = frame.len(), "a bulk frame was not sent: {error}");
        return false;
    }
    match timeout(BULK_ANSWER_TIMEOUT, open.read_u8()).await {
        Ok(Ok(RECEIVED)) => {
            *connection = Some(open);
            true
        }
        _ => false,
    }
}
