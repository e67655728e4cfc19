//! What becomes of each group's connections, counted anew for each epoch of its route. Controllers compare the planes by it, and
//! learn the load.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_kernel::controller::RouteEntry;
use biplane_kernel::domain::{Epoch, GroupName, LOTS, PlaneName, lot};
use biplane_kernel::shift::{Tally, Traffic};
use tokio::time::Instant;

use super::limits;

/// The counts of one group.
#[derive(Debug)]
struct Counted {
    traffic: Traffic,
    /// Whether a shift or a drill depends on them.
    needed: bool,
}

/// All counts.
#[derive(Debug, Default)]
pub(super) struct Counts(Mutex<BTreeMap<GroupName, Counted>>);

impl Counts {
    /// A route is followed from now on.
    pub(super) fn follow(&self, entry: &RouteEntry) {
        let mut groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = || Traffic { epoch: entry.epoch, planes: BTreeMap::new() };
        let counted = groups.entry(entry.group.clone());
        let counted = counted.or_insert_with(|| Counted { traffic: fresh(), needed: false });
        counted.needed = entry.counts();
        if counted.traffic.epoch < entry.epoch {
            counted.traffic = fresh();
        }
    }

    /// The counts of groups that are shifted or drilled, and of the first [`limits::COUNTED_GROUPS`] others with connections.
    pub(super) fn all(&self) -> BTreeMap<GroupName, Traffic> {
        let groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let needed = groups.iter().filter(|(_, it)| it.needed);
        let busy = groups.iter().filter(|(_, it)| !it.needed && !it.traffic.planes.is_empty());
        let reported = needed.chain(busy.take(limits::COUNTED_GROUPS));
        reported.map(|(group, it)| (group.clone(), it.traffic.clone())).collect()
    }

    /// Counts an HTTP request to a plane: answered after so long, or failed.
    pub(super) fn count(&self, entry: &RouteEntry, plane: &PlaneName, wait: Option<Duration>) {
        self.add((&entry.group, entry.epoch), plane, wait);
    }

    fn add(&self, (group, epoch): (&GroupName, Epoch), plane: &PlaneName, wait: Option<Duration>) {
        let mut groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let counted = groups.get_mut(group).filter(|counted| counted.traffic.epoch == epoch);
        if let Some(Counted { traffic, .. }) = counted {
            note(traffic.planes.entry(plane.clone()).or_default(), wait);
        }
    }

    /// Who counts a connection to a plane.
    pub(super) fn of(self: &Arc<Self>, entry: &RouteEntry, plane: &PlaneName) -> Counter {
        Counter {
            counts: Arc::clone(self),
            group: entry.group.clone(),
            plane: plane.clone(),
            epoch: entry.epoch,
            began: Instant::now(),
            connecting: Duration::ZERO,
            asked: None,
        }
    }
}

/// Counts one connection, once. Dropped while it waits for an answer to what was asked, it counts a failure.
#[derive(Debug)]
pub(super) struct Counter {
    counts: Arc<Counts>,
    group: GroupName,
    plane: PlaneName,
    epoch: Epoch,
    began: Instant,
    /// How long it took to connect.
    connecting: Duration,
    /// When the client began to ask: it may take its time before that.
    asked: Option<Instant>,
}

impl Counter {
    /// The plane took the connection that was begun at this time.
    pub(super) fn connected(&mut self, began: Instant) {
        (self.began, self.connecting) = (began, began.elapsed());
    }

    /// The client asks for something.
    pub(super) fn asks(&mut self) {
        self.asked.get_or_insert_with(Instant::now);
    }

    /// The plane's first answer.
    pub(super) fn answered(mut self, first: &[u8]) {
        // Where the plane speaks first it was asked by the connection itself.
        let wait = match self.asked.take() {
            Some(asked) => self.connecting + asked.elapsed(),
            None => self.began.elapsed(),
        };
        self.count(Some(wait).filter(|_| !is_server_error(first)));
    }

    /// The plane did not take the connection.
    pub(super) fn refused(mut self) {
        self.asked = None;
        self.count(None);
    }

    /// Answered after so long, or not at all.
    fn count(&self, wait: Option<Duration>) {
        self.counts.add((&self.group, self.epoch), &self.plane, wait);
    }
}

/// Counts an answer after so long, or a failure.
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

/// Whether an answer begins as an HTTP response with status 5xx does (RFC 9112, section 4). Other protocols are not looked into.
fn is_server_error(first: &[u8]) -> bool {
    first.starts_with(b"HTTP/1.") && first.get(8..10) == Some(b" 5")
}

/// Where a client is sent: to the other plane when its lot is below the share.
pub(super) fn plane_of(entry: &RouteEntry, client: IpAddr) -> &PlaneName {
    let group = entry.group.as_str().as_bytes();
    let shifted = entry.share > 0 && lot(client, group) < u64::from(entry.share) * LOTS / 100;
    let other = || entry.upstream.keys().find(|plane| **plane != entry.plane);
    shifted.then(other).flatten().unwrap_or(&entry.plane)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_error_is_told_by_its_first_line() {
        assert!(is_server_error(b"HTTP/1.1 503 Service Unavailable\r\n"));
        for other in [&b"HTTP/1.1 200 OK\r\n"[..], b"HTTP/1.1 404", b"HTTP/1.1", b"220 smtp 5", b""]
        {
            assert!(!is_server_error(other), "{other:?}");
        }
    }
}
