//! One route that this gateway carries, as its connections see it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use biplane_kernel::controller::RouteEntry;
use biplane_kernel::domain::{Epoch, PlaneName, ServiceName};
use tokio::sync::watch;
use tokio::time::Instant;

use super::client::Told;
use super::lane::Lane;
use super::limits;

/// The entry to follow, and its traffic to each plane.
#[derive(Debug)]
pub(super) struct CarriedRoute {
    pub(super) name: ServiceName,
    /// Nothing before the first table.
    pub(super) entry: watch::Sender<Option<Arc<RouteEntry>>>,
    lanes: Mutex<BTreeMap<PlaneName, Arc<Lane>>>,
    silent: Mutex<Option<Silent>>,
    /// Of clients that were refused.
    pub(super) told: Told,
}

/// A plane that took no connection in time while the other one did.
#[derive(Debug)]
struct Silent {
    plane: PlaneName,
    /// Of the route that led there: a newer one means it anew.
    epoch: Epoch,
    /// Until then nobody tries it.
    until: Instant,
}

/// Why clients are refused before any plane is asked.
const REFUSALS: [&str; 3] = ["sender", "no-header", "tls"];

impl CarriedRoute {
    pub(super) fn new(name: ServiceName) -> Self {
        let (entry, lanes) = (watch::Sender::new(None), Mutex::default());
        let route = Self { name, entry, lanes, silent: Mutex::default(), told: Told::default() };
        // A rate begins at a number.
        REFUSALS.iter().for_each(|why| route.count_refused(why, 0));
        route
    }

    /// Whether the other plane is asked first, because this one took no connection a moment ago. When that is over one client is told
    /// no, and tries it for all others.
    pub(super) fn passes_over(
        &self,
        plane: &PlaneName,
        epoch: Epoch,
        now: impl FnOnce() -> Instant,
    ) -> bool {
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        let known = silent.as_mut().filter(|known| known.plane == *plane && known.epoch == epoch);
        let Some(known) = known else { return false };
        let now = now();
        let passes = now < known.until;
        if !passes {
            known.until = now + limits::PASSED_OVER;
        }
        passes
    }

    /// A plane has taken no connection within the time for it, while the other one may.
    pub(super) fn was_silent(&self, plane: &PlaneName, epoch: Epoch, now: Instant) {
        let until = now + limits::PASSED_OVER;
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        *silent = Some(Silent { plane: plane.clone(), epoch, until });
    }

    /// A plane has taken a connection.
    pub(super) fn answered(&self, plane: &PlaneName) {
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        if silent.as_ref().is_some_and(|known| known.plane == *plane) {
            *silent = None;
        }
    }

    /// The planes that it has tried to reach.
    pub(super) fn lanes(&self) -> Vec<Arc<Lane>> {
        self.lanes.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Its traffic to a plane.
    pub(super) fn lane(&self, plane: &PlaneName) -> Arc<Lane> {
        let mut lanes = self.lanes.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || Arc::new(Lane::new(&self.name, plane));
        Arc::clone(lanes.entry(plane.clone()).or_insert_with(new))
    }

    /// Counts a client that was refused before any plane was asked.
    pub(super) fn refused(&self, why: &'static str) {
        self.count_refused(why, 1);
    }

    fn count_refused(&self, why: &'static str, more: u64) {
        let labels = [("route", self.name.to_string()), ("why", why.to_owned())];
        metrics::counter!("biplane_gateway_clients_refused_total", &labels).increment(more);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plane_that_takes_no_connection_is_tried_by_one_client_now_and_then() {
        let route = CarriedRoute::new(ServiceName::new("web").expect("a good name"));
        let plane = |name| PlaneName::new(name).expect("a good name");
        let (east, west) = (plane("east"), plane("west"));
        let epoch = |counter| Epoch { generation: 1, counter };
        let now = Instant::now();
        let passes = |counter, now| route.passes_over(&east, epoch(counter), || now);
        assert!(!passes(1, now));
        route.was_silent(&east, epoch(1), now);
        assert!(passes(1, now) && !route.passes_over(&west, epoch(1), || now));
        assert!(!passes(2, now), "a new route means it");
        let later = now + limits::PASSED_OVER;
        assert_eq!([passes(1, later), passes(1, later)], [false, true], "one client tries it");
        route.answered(&west);
        assert!(passes(1, later));
        route.answered(&east);
        assert!(!passes(1, later));
    }
}
