//! The state of one route that this gateway serves, shared by its connections.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use arc_swap::{ArcSwap, ArcSwapOption};
use biplane_kernel::ledger::limits::USERS_HELD;
use biplane_model::{Epoch, PlaneName, RouteEntry, ServiceName};
use tokio::sync::watch;
use tokio::time::Instant;

use super::fault::FaultTimer;
use super::hold::Hold;
use super::in_flight::Limit;
use super::lane::Lane;
use super::limits;
use super::log_throttle::LogThrottle;

/// A served route: its current entry and its traffic to each plane.
#[derive(Debug)]
pub(super) struct CarriedRoute {
    pub(super) name: ServiceName,
    /// The current entry, or `None` before the first route table.
    pub(super) entry: watch::Sender<Option<Arc<RouteEntry>>>,
    pub(super) fault: FaultTimer,
    pub(super) hold: Arc<Hold>,
    pub(super) limit: ArcSwapOption<Limit>,
    /// The paths and queries of the health checks.
    pub(super) check_paths: ArcSwap<Vec<String>>,
    lanes: Lanes,
    silent: Mutex<Option<SkippedPlane>>,
    /// Whether `silent` has a plane. Each request asks, and should not need the lock for that.
    has_silent: AtomicBool,
    /// Since when the only plane of an exclusive group has accepted no connection.
    unreachable: Mutex<Option<Unreachable>>,
    /// Rate-limits the log of refused clients, by [`Refusal`].
    throttles: [LogThrottle; Refusal::ALL.len()],
}

/// A list that only grows, so that requests read it without a lock.
#[derive(Debug, Default)]
struct Lanes(OnceLock<(Arc<Lane>, Box<Self>)>);

/// A plane that is skipped because connecting to it timed out.
#[derive(Debug)]
struct SkippedPlane {
    plane: PlaneName,
    /// The route's epoch at the time. Under a newer epoch the plane is tried again.
    epoch: Epoch,
    /// The plane is skipped until this time.
    until: Instant,
}

#[derive(Clone, Copy, Debug)]
struct Unreachable {
    epoch: Epoch,
    since: Instant,
}

/// The reason why a client is refused before any plane is tried.
#[derive(Clone, Copy, Debug)]
pub(super) enum Refusal {
    Sender,
    NoHeader,
    Tls,
    Http2,
    Limit,
}

impl Refusal {
    const ALL: [Self; 5] = [Self::Sender, Self::NoHeader, Self::Tls, Self::Http2, Self::Limit];

    const fn label(self) -> &'static str {
        match self {
            Self::Sender => "sender",
            Self::NoHeader => "no-header",
            Self::Tls => "tls",
            Self::Http2 => "http2",
            Self::Limit => "limit",
        }
    }
}

impl CarriedRoute {
    pub(super) fn new(name: ServiceName) -> Self {
        let entry = watch::Sender::new(None);
        let (fault, hold, limit, check_paths, lanes, silent, has_silent, unreachable, throttles) =
            Default::default();
        let route = Self {
            name,
            entry,
            fault,
            hold,
            limit,
            check_paths,
            lanes,
            silent,
            has_silent,
            unreachable,
            throttles,
        };
        // Initialise the counters, so that a rate includes the first refusal.
        Refusal::ALL.into_iter().for_each(|why| route.count_refused(why, 0));
        route
    }

    /// Returns whether to try the other plane first, because `plane` recently timed out. When that
    /// period ends, one caller gets `false` and probes the plane for all others.
    pub(super) fn should_skip(
        &self,
        plane: &PlaneName,
        epoch: Epoch,
        now: impl FnOnce() -> Instant,
    ) -> bool {
        if !self.has_silent.load(Ordering::Relaxed) {
            return false;
        }
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        let known = silent.as_mut().filter(|known| known.plane == *plane && known.epoch == epoch);
        let Some(known) = known else { return false };
        let now = now();
        let passes = now < known.until;
        if !passes {
            known.until = now + limits::SKIP_PLANE_FOR;
        }
        passes
    }

    /// Records that `plane` did not accept a connection in time, so that it is skipped for a while.
    pub(super) fn record_connect_timeout(&self, plane: &PlaneName, epoch: Epoch, now: Instant) {
        let until = now + limits::SKIP_PLANE_FOR;
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        *silent = Some(SkippedPlane { plane: plane.clone(), epoch, until });
        self.has_silent.store(true, Ordering::Relaxed);
    }

    /// Records that the plane of an exclusive group has not accepted a connection.
    pub(super) fn record_unreachable(&self, epoch: Epoch) {
        let mut unreachable = self.unreachable.lock().unwrap_or_else(PoisonError::into_inner);
        if unreachable.is_none_or(|it| it.epoch < epoch) {
            *unreachable = Some(Unreachable { epoch, since: Instant::now() });
        }
    }

    /// Returns whether a user whom the plane has not accepted should wait, because its restart or a failover may
    /// be near. In a longer outage, users are told at once.
    pub(super) fn awaits_failover(&self, entry: &RouteEntry) -> bool {
        let unreachable = *self.unreachable.lock().unwrap_or_else(PoisonError::into_inner);
        entry.exclusive
            && unreachable.is_some_and(|it| it.since.elapsed() < USERS_HELD || self.hold.is_held())
    }

    /// Records that `plane` accepted a connection, so that it is not skipped.
    pub(super) fn answered(&self, plane: &PlaneName) {
        *self.unreachable.lock().unwrap_or_else(PoisonError::into_inner) = None;
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        if silent.as_ref().is_some_and(|known| known.plane == *plane) {
            *silent = None;
            self.has_silent.store(false, Ordering::Relaxed);
        }
    }

    /// Returns the traffic statistics (lanes) of the planes that this route has tried to reach.
    pub(super) fn lanes(&self) -> Vec<Arc<Lane>> {
        let links = std::iter::successors(self.lanes.0.get(), |(_, rest)| rest.0.get());
        let mut lanes: Vec<_> = links.map(|(lane, _)| Arc::clone(lane)).collect();
        lanes.sort_by(|one, other| one.plane.cmp(&other.plane));
        lanes
    }

    /// Returns the lane to a plane, creating it if needed.
    pub(super) fn lane(&self, plane: &PlaneName) -> &Arc<Lane> {
        let new = || (Arc::new(Lane::new(&self.name, plane)), Box::default());
        let mut lanes = &self.lanes;
        loop {
            match lanes.0.get_or_init(new) {
                (lane, _) if lane.plane == *plane => return lane,
                (_, rest) => lanes = rest,
            }
        }
    }

    /// Makes `entry` the current one.
    pub(super) fn follow(&self, entry: Arc<RouteEntry>) {
        for lane in self.lanes() {
            let balanced = entry.more_servers.contains_key(&lane.plane);
            lane.servers
                .retain(|server| balanced && entry.servers(&lane.plane).any(|it| it == server));
        }
        self.entry.send_replace(Some(entry));
    }

    /// Makes each open connection decide again whether it must be cut.
    pub(super) fn recheck_connections(&self) {
        self.entry.send_modify(|_| {});
    }

    /// Counts a refused client. Returns whether the caller should log it.
    pub(super) fn refused(&self, why: Refusal) -> bool {
        self.count_refused(why, 1);
        self.throttles[why as usize].should_log()
    }

    pub(super) fn count_refused(&self, why: Refusal, more: u64) {
        let labels = [("route", self.name.to_string()), ("why", why.label().to_owned())];
        metrics::counter!("biplane_gateway_clients_refused_total", &labels).increment(more);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_plane_is_retried_by_one_client_per_period() {
        let route = CarriedRoute::new(ServiceName::new("web").expect("a good name"));
        let plane = |name| PlaneName::new(name).expect("a good name");
        let east = plane("east");
        let west = plane("west");
        let epoch = |counter| Epoch { generation: 1, counter };
        let now = Instant::now();
        let passes = |counter, now| route.should_skip(&east, epoch(counter), || now);
        assert!(!passes(1, now));
        route.record_connect_timeout(&east, epoch(1), now);
        assert!(passes(1, now) && !route.should_skip(&west, epoch(1), || now));
        assert!(!passes(2, now), "a new route means it");
        let later = now + limits::SKIP_PLANE_FOR;
        assert_eq!([passes(1, later), passes(1, later)], [false, true], "one client tries it");
        route.answered(&west);
        assert!(passes(1, later));
        route.answered(&east);
        assert!(!passes(1, later));
    }
}
