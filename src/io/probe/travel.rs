//! The travel allowance: the time that a probe spends on the network, which does not count against
//! its timeout.
//!
//! The target's operating system completes a TCP handshake without the service, so the handshake
//! measures the round-trip time. Each probe measures its own, which also covers the first probe and
//! a changed route. A target that does not respond at all gets no allowance, and is detected as
//! fast as on a LAN.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_kernel::health::limits::TRAVEL;
use biplane_model::RoundTrip;
use tokio::time::{Instant, timeout_at};

use super::limits::FIRST_FLIGHT_BYTES;

/// The travel allowance of one probe. The probe's steps extend it, and its timer reads it.
#[derive(Clone, Debug, Default)]
pub(super) struct Travel(Arc<Mutex<Allowed>>);

#[derive(Debug, Default)]
struct Allowed {
    round_trip: Duration,
    /// The allowance for name resolution, handshakes and the request.
    setup: Duration,
    /// The allowance for a body that needs several round trips.
    body: Duration,
}

impl Travel {
    fn allowed(&self) -> MutexGuard<'_, Allowed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the duration of name resolution. The name server may be at another site.
    pub(super) fn resolved(&self, took: Duration) {
        self.allowed().setup += RoundTrip::allowance(took);
    }

    /// Records the duration of the TCP handshake. The probe needs `round_trips` on this connection,
    /// including the handshake.
    pub(super) fn connected(&self, took: Duration, round_trips: u32) {
        let mut allowed = self.allowed();
        allowed.round_trip = RoundTrip::allowance(took);
        allowed.setup += RoundTrip::allowance(took) * round_trips;
    }

    /// Records that `bytes` of the body have arrived. TCP slow start needs one more round trip for
    /// each doubling.
    pub(super) fn received(&self, bytes: usize) {
        let flights = (bytes / FIRST_FLIGHT_BYTES).checked_ilog2().map_or(0, |log| log + 1);
        let mut allowed = self.allowed();
        allowed.body = allowed.round_trip * flights;
    }

    /// Returns the time that is currently added to the timeout.
    pub(super) fn allowance(&self) -> Duration {
        let allowed = self.allowed();
        (allowed.setup + allowed.body).min(TRAVEL)
    }

    /// Runs `steps` until `deadline` plus the allowance, which may grow meanwhile. Returns `None`
    /// on timeout.
    pub(super) async fn within<T>(
        &self,
        deadline: Instant,
        steps: impl Future<Output = T>,
    ) -> Option<T> {
        let mut steps = pin!(steps);
        loop {
            let allowance = self.allowance();
            match timeout_at(deadline + allowance, &mut steps).await {
                Ok(outcome) => return Some(outcome),
                Err(_) if self.allowance() > allowance => {}
                Err(_) => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[tokio::test]
    async fn handshake_extends_deadline_but_hanging_service_times_out() {
        let travel = Travel::default();
        let start = Instant::now();
        let distant = async {
            travel.connected(ms(300), 4);
            sleep(ms(200)).await;
        };
        assert_eq!(travel.within(start + ms(10), distant).await, Some(()));
        assert_eq!(travel.allowance(), ms(1200));

        let travel = Travel::default();
        let start = Instant::now();
        let hanging = async {
            travel.connected(ms(20), 4);
            std::future::pending::<()>().await;
        };
        assert_eq!(travel.within(start + ms(10), hanging).await, None);
        assert!(start.elapsed() >= ms(90));
    }

    #[test]
    fn nearby_target_gets_no_allowance() {
        let travel = Travel::default();
        travel.resolved(ms(1));
        travel.connected(ms(1), 4);
        travel.received(60_000);
        assert_eq!(travel.allowance(), Duration::ZERO);
    }

    #[test]
    fn long_body_gets_one_round_trip_per_doubling() {
        let travel = Travel::default();
        travel.connected(ms(100), 2);
        let after = |bytes| {
            travel.received(bytes);
            travel.allowance()
        };
        assert_eq!([100, 14_000, 42_000].map(after), [200, 300, 500].map(ms));
    }
}
