//! The state shared by the requests of one client connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use hyper::header::HeaderValue;

use super::front::HttpFrontend;
use super::login::Logins;
use crate::client::Client;
use crate::shared::{ConnectionSlot, GatewayState};

/// Number of times per `idle_timeout` that a connection checks whether it was used.
const IDLE_CHECKS: u32 = 8;

/// One client connection. It counts as open until its last request or its WebSocket has ended.
pub(super) struct Session {
    pub(super) front: Arc<HttpFrontend>,
    pub(super) client: Client,
    /// The client's address, for `X-Forwarded-For`.
    pub(super) address: HeaderValue,
    pub(super) logins: Arc<Logins>,
    place: ConnectionSlot,
    /// The number of requests in flight.
    busy: AtomicUsize,
    /// Whether a request has ended since the last idle check.
    used: AtomicBool,
    /// Whether the next response is the last one.
    pub(super) closing: AtomicBool,
}

impl Session {
    pub(super) fn new(front: Arc<HttpFrontend>, client: Client, place: ConnectionSlot) -> Self {
        let address = HeaderValue::try_from(client.address().to_string());
        let address = address.expect("an IP address is a valid header value");
        let (logins, busy, used, closing) = Default::default();
        Self { front, client, address, logins, place, busy, used, closing }
    }

    pub(super) const fn shared(&self) -> &Arc<GatewayState> {
        &self.place.shared
    }

    /// Counts a request as in flight until the guard is dropped.
    pub(super) fn begin(self: &Arc<Self>) -> RequestGuard {
        self.busy.fetch_add(1, Ordering::SeqCst);
        RequestGuard(Arc::clone(self))
    }

    /// Completes when no request has been in flight for `idle_timeout`. A request counts only once
    /// its head is complete.
    pub(super) async fn idle(&self) {
        let mut quiet = 0;
        while quiet < IDLE_CHECKS {
            tokio::time::sleep(self.front.idle_timeout / IDLE_CHECKS).await;
            self.logins.close_outdated();
            let busy = self.busy.load(Ordering::SeqCst) > 0;
            quiet = if self.used.swap(false, Ordering::SeqCst) || busy { 0 } else { quiet + 1 };
        }
    }
}

/// A guard for a request in flight.
pub(super) struct RequestGuard(pub(super) Arc<Session>);

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.used.store(true, Ordering::SeqCst);
        self.0.busy.fetch_sub(1, Ordering::SeqCst);
    }
}
