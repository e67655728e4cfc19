//! The server that a connection leads to, and the reports on its health.

use std::sync::Arc;

use biplane_model::{Endpoint, PlaneName, RouteEntry};
use tokio::time::Instant;

use crate::lane::Lane;
use crate::servers::{ServerFault, Tried};

/// One server of a plane, with the route entry under which it was chosen.
#[derive(Clone, Debug)]
pub(crate) struct Destination {
    pub(crate) entry: Arc<RouteEntry>,
    pub(crate) lane: Arc<Lane>,
    /// The server's position in the entry's list for the plane.
    pub(crate) position: usize,
}

impl Destination {
    /// Returns the next server to try on the plane of `lane`, or `None` if none is left.
    pub(crate) fn next(
        entry: &Arc<RouteEntry>,
        lane: &Arc<Lane>,
        tried: &mut Tried,
    ) -> Option<Self> {
        let position = if entry.more_servers.contains_key(&lane.plane) {
            lane.servers.next(entry.servers(&lane.plane), tried, Instant::now())
        } else {
            tried.only_server().filter(|_| entry.upstream.contains_key(&lane.plane))
        };
        position.map(|position| Self { entry: Arc::clone(entry), lane: Arc::clone(lane), position })
    }

    pub(crate) fn plane(&self) -> &PlaneName {
        &self.lane.plane
    }

    pub(crate) fn server(&self) -> &Endpoint {
        self.entry.servers(self.plane()).nth(self.position).expect("it was chosen from this list")
    }

    /// Returns whether the plane has other servers.
    pub(crate) fn has_siblings(&self) -> bool {
        self.entry.more_servers.contains_key(self.plane())
    }

    /// Returns whether the route is the same as when this server was chosen, apart from health.
    pub(crate) fn is_current(&self, now: &Arc<RouteEntry>) -> bool {
        let then = &self.entry;
        Arc::ptr_eq(then, now)
            || ((&then.group, then.epoch) == (&now.group, now.epoch)
                && (then.exclusive, then.proxy_protocol) == (now.exclusive, now.proxy_protocol)
                && (&then.upstream, &then.more_servers) == (&now.upstream, &now.more_servers))
    }

    pub(crate) fn failed(&self, fault: ServerFault) {
        let Lane { route, plane, servers, avoidance_log, .. } = &*self.lane;
        let server = self.server();
        self.lane.count_server_failure(server);
        if self.has_siblings()
            && servers.failed(server, fault, Instant::now())
            && avoidance_log.should_log()
        {
            tracing::warn!(%route, %plane, %server, "a server fails, so the other servers of its plane get its clients; /routes on the admin port lists such servers");
        }
    }

    pub(crate) fn succeeded(&self) {
        let Lane { route, plane, servers, recovery_log, .. } = &*self.lane;
        if self.has_siblings() && servers.succeeded(self.server()) && recovery_log.should_log() {
            tracing::info!(%route, %plane, server = %self.server(), "a server works again");
        }
    }
}
