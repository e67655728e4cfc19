//! Counts one connection of a `tcp` listener in its group's record, by the plane's first response.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::experiment::Plan;
use biplane_kernel::served::{Answer, Attempt, FailureKind, Request, RouteName, plane_index};
use biplane_model::{PlaneName, RouteEntry, ServiceName, lot, lot_of_key};
use tokio::time::Instant;

use super::records::GroupRecord;
use super::shared::GatewayState;

/// A connection is counted when this is dropped. It has failed if a request still awaits its
/// response then.
#[derive(Debug)]
pub(super) struct TcpVisit {
    record: Arc<GroupRecord>,
    route: ServiceName,
    request: Request,
    began: Instant,
    /// The time that connecting took.
    connecting: Duration,
    /// When the client first sent data. Its idle time before that does not count against the plane.
    asked: Option<Instant>,
}

impl TcpVisit {
    /// `first` is the plane that the client is sent to.
    pub(super) fn new(
        shared: &GatewayState,
        route: &ServiceName,
        entry: &RouteEntry,
        first: &PlaneName,
        client: IpAddr,
    ) -> Box<Self> {
        let key = lot_of_key(route.as_str().as_bytes(), b"");
        let request = Request {
            epoch: entry.epoch,
            plane: plane_index(entry, first),
            client: lot(client, b""),
            // An application's pool is the only client of its database.
            is_from_proxy: true,
            route: u32::try_from(key).unwrap_or_default(),
            fingerprint: key,
            is_write: false,
            is_connection: true,
            is_injected: false,
            plan: Plan::default(),
            attempts: [None; 3],
            served_by: None,
            dropped: None,
        };
        Box::new(Self {
            record: shared.records.of_entry(entry),
            route: route.clone(),
            request,
            began: Instant::now(),
            connecting: Duration::ZERO,
            asked: None,
        })
    }

    /// Records that a plane accepted the connection that was started at `began`.
    pub(super) fn connected(&mut self, plane: usize, began: Instant) {
        (self.request.served_by, self.request.dropped) = (Some(plane), None);
        (self.began, self.connecting) = (began, began.elapsed());
    }

    /// Records that a plane did not accept the connection.
    pub(super) fn refused(&mut self, plane: usize) {
        let answer = Answer::Failed(FailureKind::NoResponse);
        self.request.add(Attempt { plane, answer, status: None, wait: Duration::ZERO });
    }

    /// Records that the gateway could connect the client to no plane, through no fault of theirs.
    pub(super) fn dropped(&mut self) {
        if self.request.attempts[0].is_none() {
            self.request.dropped.get_or_insert(FailureKind::NoResponse);
        }
    }

    /// Records that a plane was at its limit in flight.
    pub(super) const fn shed(&mut self) {
        self.request.dropped = Some(FailureKind::Limit);
    }

    /// Leaves the connection uncounted, because it starts over under a new route.
    pub(super) const fn discard(&mut self) {
        (self.request.attempts, self.request.dropped) = ([None; 3], None);
    }

    /// Records that the client has sent data.
    pub(super) fn asks(&mut self) {
        self.asked.get_or_insert_with(Instant::now);
    }

    /// Records the plane's first response. An HTTP 5xx counts as a failure.
    pub(super) fn answered(&mut self, first: &[u8]) {
        // If the plane speaks first, measure from the start of connecting.
        let wait = match self.asked.take() {
            Some(asked) => self.connecting + asked.elapsed(),
            None => self.began.elapsed(),
        };
        let error = Answer::Failed(FailureKind::ServerError);
        self.add(if is_server_error(first) { error } else { Answer::Success }, wait);
    }

    fn add(&mut self, answer: Answer, wait: Duration) {
        if let Some(plane) = self.request.served_by {
            self.request.add(Attempt { plane, answer, status: None, wait });
        }
    }
}

impl Drop for TcpVisit {
    fn drop(&mut self) {
        if self.asked.is_some() {
            self.add(Answer::Failed(FailureKind::NoResponse), Duration::ZERO);
        }
        let name = || RouteName { text: format!("route {}", self.route), page: None };
        self.record.with(|record, now| record.add(now, self.request, name));
    }
}

/// Returns whether the bytes begin like an HTTP 5xx response (RFC 9112, section 4). Other protocols
/// are not inspected.
fn is_server_error(first: &[u8]) -> bool {
    first.starts_with(b"HTTP/1.") && first.get(8..10) == Some(b" 5")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_error_is_detected_from_status_line() {
        assert!(is_server_error(b"HTTP/1.1 503 Service Unavailable\r\n"));
        for other in [&b"HTTP/1.1 200 OK\r\n"[..], b"HTTP/1.1 404", b"HTTP/1.1", b"220 smtp 5", b""]
        {
            assert!(!is_server_error(other), "{other:?}");
        }
    }
}
