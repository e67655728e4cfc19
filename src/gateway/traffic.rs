//! Counts the outcomes of each group's connections, restarting with each epoch of its route.
//! Controllers use the counts to compare the planes and to learn the load.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_kernel::shift::{Tally, Traffic, WorstClient};
use biplane_model::{Epoch, GroupName, PlaneName, RouteEntry};
use tokio::time::Instant;

use super::limits;

/// The counts of one group.
#[derive(Debug)]
struct Counted {
    traffic: Traffic,
    /// Whether a shift or a drill depends on the counts.
    needed: bool,
    /// The final counts of an earlier epoch, until they have been reported.
    closed: Option<Traffic>,
    /// The plane that users are leaving because it is slow.
    relieved: Option<PlaneName>,
    /// The client with the most failures there, in this epoch.
    worst: WorstClient,
}

/// The counts of all groups.
#[derive(Debug, Default)]
pub(super) struct Counts(Mutex<BTreeMap<GroupName, Counted>>);

impl Counts {
    /// Starts counting for a route entry. A higher epoch resets the group's counts.
    pub(super) fn follow(&self, entry: &RouteEntry) {
        let mut groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = || Traffic { epoch: entry.epoch, planes: BTreeMap::new() };
        let counted = groups.entry(entry.group.clone());
        let counted = counted.or_insert_with(|| Counted {
            traffic: fresh(),
            needed: false,
            closed: None,
            relieved: None,
            worst: WorstClient::default(),
        });
        counted.needed = entry.counts();
        counted.relieved = entry.relief.then(|| entry.plane.clone());
        if counted.traffic.epoch < entry.epoch {
            counted.worst = WorstClient::default();
            let ended = std::mem::replace(&mut counted.traffic, fresh());
            if !ended.planes.is_empty() {
                counted.closed = Some(ended);
            }
        }
    }

    /// Returns the counts of groups in a shift or drill, and of the first
    /// [`limits::COUNTED_GROUPS`] other groups with traffic.
    pub(super) fn all(&self) -> BTreeMap<GroupName, Traffic> {
        let groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let needed = groups.iter().filter(|(_, it)| it.needed);
        let busy = groups.iter().filter(|(_, it)| !it.needed && !it.traffic.planes.is_empty());
        let reported = needed.chain(busy.take(limits::COUNTED_GROUPS));
        reported.map(|(group, it)| (group.clone(), it.traffic.clone())).collect()
    }

    /// Like [`Self::all`], but a group whose epoch has risen since the last call has the final
    /// counts of its earlier epoch.
    pub(super) fn take_with_closed(&self) -> BTreeMap<GroupName, Traffic> {
        let mut all = self.all();
        for (group, counted) in self.0.lock().unwrap_or_else(PoisonError::into_inner).iter_mut() {
            if let Some(closed) = counted.closed.take()
                && (all.len() < limits::COUNTED_GROUPS || all.contains_key(group))
            {
                all.insert(group.clone(), closed);
            }
        }
        all
    }

    /// Counts an HTTP request to a plane, with its response time or `None` for a failure.
    pub(super) fn count(
        &self,
        entry: &RouteEntry,
        plane: &PlaneName,
        client: IpAddr,
        wait: Option<Duration>,
    ) {
        self.add((&entry.group, entry.epoch), plane, client, wait);
    }

    fn add(
        &self,
        (group, epoch): (&GroupName, Epoch),
        plane: &PlaneName,
        client: IpAddr,
        wait: Option<Duration>,
    ) {
        let mut groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let counted = groups.get_mut(group).filter(|counted| counted.traffic.epoch == epoch);
        let Some(Counted { traffic, relieved, worst, .. }) = counted else { return };
        let is_left_out =
            wait.is_none() && relieved.as_ref() == Some(plane) && worst.absorbs(client);
        if !is_left_out {
            note(traffic.planes.entry(plane.clone()).or_default(), wait);
        }
    }

    /// Returns a counter for one connection to a plane.
    pub(super) fn of(
        self: &Arc<Self>,
        entry: &RouteEntry,
        plane: &PlaneName,
        client: IpAddr,
    ) -> Counter {
        Counter {
            counts: Arc::clone(self),
            group: entry.group.clone(),
            plane: plane.clone(),
            client,
            epoch: entry.epoch,
            began: Instant::now(),
            connecting: Duration::ZERO,
            asked: None,
        }
    }
}

/// Counts one connection, once. If it is dropped while a request awaits its response, it counts a
/// failure.
#[derive(Debug)]
pub(super) struct Counter {
    counts: Arc<Counts>,
    group: GroupName,
    plane: PlaneName,
    client: IpAddr,
    epoch: Epoch,
    began: Instant,
    /// The time that connecting took.
    connecting: Duration,
    /// When the client first sent data. Its idle time before that does not count against the plane.
    asked: Option<Instant>,
}

impl Counter {
    /// Records that the plane accepted the connection that was started at `began`.
    pub(super) fn connected(&mut self, began: Instant) {
        (self.began, self.connecting) = (began, began.elapsed());
    }

    /// Records that the client has sent data.
    pub(super) fn asks(&mut self) {
        self.asked.get_or_insert_with(Instant::now);
    }

    /// Counts the plane's first response. An HTTP 5xx counts as a failure.
    pub(super) fn answered(mut self, first: &[u8]) {
        // If the plane speaks first, measure from the start of connecting.
        let wait = match self.asked.take() {
            Some(asked) => self.connecting + asked.elapsed(),
            None => self.began.elapsed(),
        };
        self.count(Some(wait).filter(|_| !is_server_error(first)));
    }

    /// Counts a connection that the plane did not accept.
    pub(super) fn refused(mut self) {
        self.asked = None;
        self.count(None);
    }

    /// Counts a response after `wait`, or a failure for `None`.
    fn count(&self, wait: Option<Duration>) {
        self.counts.add((&self.group, self.epoch), &self.plane, self.client, wait);
    }
}

/// Adds a response after `wait` to the tally, or a failure for `None`.
pub(super) fn note(tally: &mut Tally, wait: Option<Duration>) {
    match wait {
        Some(wait) => {
            tally.answered += 1;
            tally.waits.add(wait);
        }
        None => tally.failed += 1,
    }
}

impl Drop for Counter {
    fn drop(&mut self) {
        if self.asked.is_some() {
            self.count(None);
        }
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
