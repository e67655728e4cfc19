//! A lane: the traffic statistics of one route to one plane, as `/metrics` and `/routes` show them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use biplane_kernel::shift::Tally;
use biplane_model::{Endpoint, PlaneName, RoundTrip, ServiceName, whole_ms};
use metrics::{Counter, Gauge, Histogram, Label};
use tokio::time::Instant;

use super::limits;
use super::liveness::Probes;
use super::log_throttle::LogThrottle;
use super::servers::Servers;

/// The values of the `result` label of the request counter.
const RESULTS: [&str; 8] = ["1xx", "2xx", "3xx", "4xx", "5xx", "error", "timeout", "cancelled"];

/// The outcome of an HTTP request to a plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestOutcome {
    /// The plane responded with this status, after this time.
    Status(u16, Duration),
    /// The plane did not accept the connection, or broke it.
    Error,
    /// The plane did not respond in time.
    Timeout,
    /// The gateway stopped waiting: the client left, the other plane was faster, or the route
    /// moved.
    Cancelled,
}

impl RequestOutcome {
    /// Returns the response time, or `None` for a 5xx status or no response.
    pub(super) const fn wait(self) -> Option<Duration> {
        match self {
            Self::Status(..500, wait) => Some(wait),
            Self::Status(..) | Self::Error | Self::Timeout | Self::Cancelled => None,
        }
    }

    pub(super) const fn status(self) -> Option<u16> {
        match self {
            Self::Status(status, _) => Some(status),
            Self::Error | Self::Timeout | Self::Cancelled => None,
        }
    }

    /// Returns the index in [`RESULTS`].
    fn place(self) -> usize {
        match self {
            Self::Status(status, _) => usize::from(status / 100).clamp(1, 5) - 1,
            Self::Error => 5,
            Self::Timeout => 6,
            Self::Cancelled => 7,
        }
    }
}

/// The statistics of one route and plane. It caches its metric handles, because a lookup costs more
/// than an increment.
#[derive(Debug)]
pub(super) struct Lane {
    pub(super) plane: PlaneName,
    pub(super) route: ServiceName,
    pub(super) servers: Servers,
    pub(super) probes: Probes,
    /// Rate limits for the log lines about this plane.
    pub(super) connect_log: LogThrottle,
    pub(super) confirmation_log: LogThrottle,
    pub(super) response_log: LogThrottle,
    pub(super) cut_log: LogThrottle,
    pub(super) avoidance_log: LogThrottle,
    pub(super) recovery_log: LogThrottle,
    labels: [Label; 2],
    /// The number of open connections and its gauge. Created at the first connection.
    open: Mutex<Option<(usize, Gauge)>>,
    ended: Mutex<Vec<(&'static str, Counter)>>,
    /// Created at the first HTTP request.
    requests: OnceLock<Requests>,
    /// The round-trip time to the plane, in milliseconds. It is added to `connect_timeout`.
    round_trip_ms: AtomicU64,
    /// The number of connections that the plane has accepted, and of its responses.
    heard: AtomicU64,
}

#[derive(Debug)]
struct Requests {
    results: [Counter; RESULTS.len()],
    retries: Counter,
    duration: Histogram,
    recent: Mutex<Recent>,
}

/// The requests of the current period of [`limits::RECENT`], and of the one before it.
#[derive(Debug)]
struct Recent {
    began: Instant,
    periods: [Tally; 2],
}

impl Recent {
    fn at(&mut self, now: Instant) -> &mut [Tally; 2] {
        let age = now.saturating_duration_since(self.began);
        if age >= 2 * limits::RECENT {
            *self = Self { began: now, periods: Default::default() };
        } else if age >= limits::RECENT {
            self.periods[1] = std::mem::take(&mut self.periods[0]);
            self.began += limits::RECENT;
        }
        &mut self.periods
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Lane {
    pub(super) fn new(route: &ServiceName, plane: &PlaneName) -> Self {
        let labels =
            [Label::new("route", route.to_string()), Label::new("plane", plane.to_string())];
        let (open, ended) = Default::default();
        let round_trip_ms = AtomicU64::new(whole_ms(RoundTrip::SUPPORTED));
        Self {
            plane: plane.clone(),
            route: route.clone(),
            servers: Servers::default(),
            probes: Probes::default(),
            connect_log: LogThrottle::default(),
            confirmation_log: LogThrottle::default(),
            response_log: LogThrottle::default(),
            cut_log: LogThrottle::default(),
            avoidance_log: LogThrottle::default(),
            recovery_log: LogThrottle::default(),
            labels,
            open,
            ended,
            requests: OnceLock::new(),
            round_trip_ms,
            heard: AtomicU64::new(0),
        }
    }

    /// Returns the connect timeout for this plane: `configured` plus the round-trip time.
    pub(super) fn connect_timeout(&self, configured: Duration) -> Duration {
        configured + Duration::from_millis(self.round_trip_ms.load(Ordering::Relaxed))
    }

    /// Records the duration of a successful connect as the round-trip time.
    pub(super) fn connected_in(&self, took: Duration) {
        self.heard.fetch_add(1, Ordering::Relaxed);
        let measured = whole_ms(RoundTrip::allowance(took));
        // All threads read this value for each connection, so write it only when it changes.
        if self.round_trip_ms.load(Ordering::Relaxed) != measured {
            self.round_trip_ms.store(measured, Ordering::Relaxed);
        }
    }

    /// Records a connect timeout. The path may have become longer, so the next attempt allows for
    /// the longest supported round trip.
    pub(super) fn connect_timed_out(&self) {
        self.round_trip_ms.fetch_max(whole_ms(RoundTrip::SUPPORTED), Ordering::Relaxed);
    }

    pub(super) fn times_heard(&self) -> u64 {
        self.heard.load(Ordering::Relaxed)
    }

    fn labels(&self, result: Option<&'static str>) -> Vec<Label> {
        let result = result.map(|result| Label::new("result", result));
        self.labels.iter().cloned().chain(result).collect()
    }

    /// Returns the number of open connections, or `None` if there never was one.
    pub(super) fn open(&self) -> Option<usize> {
        lock(&self.open).as_ref().map(|(open, _)| *open)
    }

    /// Counts a connection as open until the guard is dropped.
    pub(super) fn opened(self: &Arc<Self>) -> OpenGuard {
        self.count_open(1);
        OpenGuard(Arc::clone(self))
    }

    fn count_open(&self, more: isize) {
        let mut open = lock(&self.open);
        let (number, gauge) = open.get_or_insert_with(|| {
            (0, metrics::gauge!("biplane_gateway_open_connections", self.labels(None)))
        });
        *number = number.saturating_add_signed(more);
        gauge.set(f64::from(u32::try_from(*number).unwrap_or(u32::MAX)));
    }

    /// Counts a finished or failed connection under `result`.
    pub(super) fn ended(&self, result: &'static str) {
        let mut ended = lock(&self.ended);
        let place = ended.iter().position(|(known, _)| *known == result).unwrap_or_else(|| {
            ended.push((
                result,
                metrics::counter!("biplane_gateway_connections_total", self.labels(Some(result))),
            ));
            ended.len() - 1
        });
        ended[place].1.increment(1);
    }

    pub(super) fn count_server_failure(&self, server: &Endpoint) {
        let mut labels = self.labels(None);
        labels.push(Label::new("server", server.to_string()));
        metrics::counter!("biplane_gateway_server_failures_total", labels).increment(1);
    }

    fn requests(&self) -> &Requests {
        self.requests.get_or_init(|| Requests {
            results: RESULTS.map(|it| {
                metrics::counter!("biplane_gateway_requests_total", self.labels(Some(it)))
            }),
            retries: metrics::counter!("biplane_gateway_retries_total", self.labels(None)),
            duration: metrics::histogram!(
                "biplane_gateway_request_duration_seconds",
                self.labels(None)
            ),
            recent: Mutex::new(Recent { began: Instant::now(), periods: Default::default() }),
        })
    }

    /// Counts an HTTP request that ended at `now`.
    pub(super) fn served(&self, served: RequestOutcome, now: Instant) {
        let requests = self.requests();
        requests.results[served.place()].increment(1);
        if let RequestOutcome::Status(_, wait) = served {
            requests.duration.record(wait);
            self.heard.fetch_add(1, Ordering::Relaxed);
        }
        if served != RequestOutcome::Cancelled {
            lock(&requests.recent).at(now)[0].count(served.wait());
        }
    }

    /// Counts a request that goes to the other plane because this one failed or was slow.
    pub(super) fn retried(&self) {
        self.requests().retries.increment(1);
    }

    /// Returns the HTTP requests of the last one to two periods of [`limits::RECENT`], or `None` if
    /// there were none.
    pub(super) fn recent(&self, now: Instant) -> Option<Tally> {
        let mut all = Tally::default();
        lock(&self.requests.get()?.recent).at(now).iter().for_each(|period| all.add(period));
        (all.all() > 0).then_some(all)
    }
}

/// A guard that counts a connection as open.
#[derive(Debug)]
pub(super) struct OpenGuard(Arc<Lane>);

impl Drop for OpenGuard {
    fn drop(&mut self) {
        self.0.count_open(-1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connect_timeout_includes_round_trip_time() {
        let route = ServiceName::new("web").expect("a good name");
        let lane = Lane::new(&route, &PlaneName::new("east").expect("a good name"));
        let timeout = || lane.connect_timeout(limits::CONNECT).as_millis();
        assert_eq!(timeout(), 550, "the distance is unknown");
        lane.connected_in(Duration::from_millis(1));
        assert_eq!(timeout(), 250);
        lane.connect_timed_out();
        assert_eq!(timeout(), 550);
        lane.connected_in(Duration::from_millis(180));
        assert_eq!(timeout(), 430);
    }

    #[test]
    fn recent_requests_exclude_old_and_cancelled_ones() {
        let route = ServiceName::new("web").expect("a good name");
        let lane = Lane::new(&route, &PlaneName::new("east").expect("a good name"));
        lane.served(RequestOutcome::Status(503, Duration::ZERO), Instant::now());
        let later = |periods| Instant::now() + limits::RECENT * periods;
        lane.served(RequestOutcome::Status(404, Duration::ZERO), later(1));
        lane.served(RequestOutcome::Cancelled, later(1));
        let recent = |periods| lane.recent(later(periods)).map(|it| (it.answered, it.failed));
        assert_eq!([recent(1), recent(2), recent(3)], [Some((1, 1)), Some((1, 0)), None]);
    }
}
