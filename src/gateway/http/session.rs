//! The state shared by the requests of one client connection.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hyper::header::HeaderValue;
use hyper::http::uri::Authority;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::front::HttpFrontend;
use super::login::Logins;
use crate::budget::{Holder, Share};
use crate::client::Client;
use crate::limits;
use crate::shared::{ConnectionSlot, GatewayState};

/// Number of times per `idle_timeout` that a connection checks whether it was used.
const IDLE_CHECKS: u32 = 8;
/// The longest `Host` that a connection keeps: a DNS name and a port.
const HOST_BYTES: usize = 260;

/// A boolean that the tasks of a connection share.
#[derive(Default)]
pub(super) struct Flag(AtomicBool);

impl Flag {
    pub(super) fn get(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    pub(super) fn set(&self, value: bool) {
        self.0.store(value, Ordering::Release);
    }

    fn take(&self) -> bool {
        self.0.swap(false, Ordering::AcqRel)
    }
}

/// The state of a client's connection, which hyper does not show.
#[derive(Default)]
pub(super) struct Flags {
    /// A request has ended, or a response has progressed, since the last idle check.
    pub(super) used: Flag,
    /// Bytes have moved in either direction since that check.
    pub(super) moved: Flag,
    /// The next response is the last one.
    pub(super) closing: Flag,
    /// Bytes wait for the client to read.
    pub(super) unflushed: Flag,
    /// Requests follow each other so quickly that hyper keeps the connection between them.
    pub(super) hot: Flag,
    /// A request has begun since the input was last known to be at the start of one.
    pub(super) has_served: Flag,
    /// Only hyper knows whether and where another request begins, so it must keep the connection.
    pub(super) stays_with_hyper: Flag,
    /// The client may be sending the rest of a refused request.
    pub(super) unread_input: Flag,
    /// The connection has switched to another protocol.
    pub(super) upgraded: Flag,
}

/// One client connection. It counts as open until its last request or its tunnel has ended.
pub(super) struct Session {
    pub(super) front: Arc<HttpFrontend>,
    pub(super) client: Client,
    /// The client's address, for `X-Forwarded-For`.
    pub(super) address: HeaderValue,
    /// Whether the client is one of the listener's `trusted_proxies`.
    pub(super) is_trusted: bool,
    pub(super) logins: Arc<Logins>,
    pub(super) flags: Flags,
    /// When an HTTP/1 client closed its side, while it was waiting for a response.
    pub(super) closed_at: OnceLock<Instant>,
    /// The `Host` of the first request, which the others nearly always repeat.
    first_host: OnceLock<Authority>,
    place: ConnectionSlot,
    /// The number of requests, uploads and tunnels in flight.
    busy: AtomicUsize,
    /// The number of those that wait for the client to send or to read.
    awaiting: AtomicUsize,
    /// The number of those that have begun. It wraps around.
    begun: AtomicU32,
}

impl Session {
    pub(super) fn new(front: Arc<HttpFrontend>, client: Client, place: ConnectionSlot) -> Self {
        let address = HeaderValue::try_from(client.address().to_string());
        let address = address.expect("an IP address is a valid header value");
        let is_trusted = front.mode.trusts(client.address());
        let (logins, flags, closed_at, first_host, busy, awaiting, begun) = Default::default();
        Self {
            front,
            client,
            address,
            is_trusted,
            logins,
            flags,
            closed_at,
            first_host,
            place,
            busy,
            awaiting,
            begun,
        }
    }

    /// Parses the value of a request's `Host`.
    pub(super) fn parse_host(&self, written: &HeaderValue) -> Option<Authority> {
        let first = self.first_host.get().filter(|it| it.as_str().as_bytes() == written.as_bytes());
        first.cloned().or_else(|| {
            let host = Authority::try_from(written.as_bytes()).ok()?;
            if written.len() <= HOST_BYTES {
                self.first_host.get_or_init(|| host.clone());
            }
            Some(host)
        })
    }

    /// Returns whether the client is one of `trusted_proxies`, or runs on this host, as a tunnel does.
    pub(super) fn is_known_proxy(&self) -> bool {
        let address = self.client.address();
        self.is_trusted
            || address == self.client.ends.destination.ip()
            || address == Ipv4Addr::LOCALHOST
            || address == Ipv6Addr::LOCALHOST
    }

    pub(super) const fn shared(&self) -> &Arc<GatewayState> {
        &self.place.shared
    }

    pub(super) const fn share(&self) -> &Arc<Share> {
        &self.place.charge.share
    }

    /// Returns whom a request of this user is charged to.
    pub(super) fn share_of(&self, user: IpAddr) -> Arc<Share> {
        if user == self.client.address() {
            return Arc::clone(self.share());
        }
        self.shared().budget.share(Holder::client(user))
    }

    /// Returns what is cancelled when the connection must give way.
    pub(super) const fn cut(&self) -> &CancellationToken {
        &self.place.cut
    }

    /// Runs `work` until the connection must give way, or the gateway stops.
    pub(super) async fn unless_cut<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.cut().cancelled() => None,
            () = self.shared().stop.cancelled() => None,
        }
    }

    /// Counts a request as in flight until the guard is dropped.
    pub(super) fn begin(self: &Arc<Self>) -> RequestGuard {
        self.busy.fetch_add(1, Ordering::AcqRel);
        self.begun.fetch_add(1, Ordering::Relaxed);
        self.flags.has_served.set(true);
        RequestGuard { session: Arc::clone(self), awaits_client: false }
    }

    pub(super) fn requests_begun(&self) -> u32 {
        self.begun.load(Ordering::Relaxed)
    }

    pub(super) fn is_busy(&self) -> bool {
        self.busy.load(Ordering::Acquire) > 0
    }

    /// Returns whether a request is in flight, or the end of its response waits for the client.
    pub(super) fn is_responding(&self) -> bool {
        self.is_busy() || self.flags.unflushed.get()
    }

    /// Returns whether an HTTP/1 request has ended, so that the client's next byte begins another.
    pub(super) fn is_between_requests(&self) -> bool {
        self.flags.has_served.get() && !self.is_busy() && !self.flags.stays_with_hyper.get()
    }

    /// Completes when no request has been in flight for `idle_timeout`. A request counts only once
    /// its head is complete. In a full gateway, it also cuts a connection whose transfers make no progress.
    pub(super) async fn idle(&self) {
        let idle_timeout = self.front.mode.idle_timeout;
        let step = (idle_timeout / IDLE_CHECKS).min(limits::STALLED);
        let (mut quiet, mut stalled) = (Duration::ZERO, None);
        while quiet < idle_timeout {
            tokio::time::sleep(step).await;
            self.logins.close_outdated();
            let responding = self.is_responding();
            quiet =
                if self.flags.used.take() || responding { Duration::ZERO } else { quiet + step };
            let awaits_client =
                self.flags.unflushed.get() || self.awaiting.load(Ordering::Relaxed) > 0;
            let has_moved = self.flags.moved.take();
            let since = stalled.filter(|_| !has_moved);
            stalled = awaits_client.then(|| since.map_or(Duration::ZERO, |it| it + step));
            if stalled >= Some(limits::STALLED) && self.shared().budget.is_tight() {
                return self.cut().cancel();
            }
        }
    }
}

/// A guard for a request in flight.
pub(super) struct RequestGuard {
    pub(super) session: Arc<Session>,
    awaits_client: bool,
}

impl RequestGuard {
    pub(super) fn set_awaits_client(&mut self, awaits: bool) {
        match (std::mem::replace(&mut self.awaits_client, awaits), awaits) {
            (false, true) => _ = self.session.awaiting.fetch_add(1, Ordering::Relaxed),
            (true, false) => _ = self.session.awaiting.fetch_sub(1, Ordering::Relaxed),
            _ => {}
        }
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.set_awaits_client(false);
        self.session.flags.used.set(true);
        self.session.busy.fetch_sub(1, Ordering::AcqRel);
    }
}
