//! The time that a probe spends on the network, which does not count against its timeout.
//!
//! The target's operating system answers a TCP handshake without the service, so the handshake measures the distance. Each probe
//! measures its own, which also covers the first probe and a changed route. A target that does not answer at all gets no
//! allowance, and is detected as fast as on a LAN.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::limits::FIRST_FLIGHT_BYTES;
use crate::kernel::domain::RoundTrip;
use crate::kernel::health::limits::TRAVEL;

/// Shared by the steps of a probe, which extend it, and by its timer.
#[derive(Clone, Debug, Default)]
pub(super) struct Travel(Arc<Mutex<Allowed>>);

#[derive(Debug, Default)]
struct Allowed {
    round_trip: Duration,
    /// For name resolution, handshakes and the request.
    setup: Duration,
    /// For a body that needs several flights.
    body: Duration,
}

impl Travel {
    fn allowed(&self) -> MutexGuard<'_, Allowed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A name was resolved in this time. The name server may be at another site.
    pub(super) fn resolved(&self, took: Duration) {
        self.allowed().setup += RoundTrip::allowance(took);
    }

    /// A TCP handshake took this time, and the probe needs `round_trips` on this connection, including the handshake.
    pub(super) fn connected(&self, took: Duration, round_trips: u32) {
        let mut allowed = self.allowed();
        allowed.round_trip = RoundTrip::allowance(took);
        allowed.setup += RoundTrip::allowance(took) * round_trips;
    }

    /// So many bytes of the body have arrived. TCP's slow start needs one more round trip for each doubling.
    pub(super) fn received(&self, bytes: usize) {
        let flights = (bytes / FIRST_FLIGHT_BYTES).checked_ilog2().map_or(0, |log| log + 1);
        let mut allowed = self.allowed();
        allowed.body = allowed.round_trip * flights;
    }

    /// What is added to the timeout so far.
    pub(super) fn allowance(&self) -> Duration {
        let allowed = self.allowed();
        (allowed.setup + allowed.body).min(TRAVEL)
    }

    /// Runs `steps` until `deadline` plus the allowance, which may grow meanwhile.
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

    /// Whether an HTTPS probe with a timeout of 2 s passes if the service needs `service` ms to answer.
    async fn passes(round_trip: u64, service: u64) -> bool {
        let travel = Travel::default();
        let steps = async {
            sleep(ms(round_trip)).await;
            travel.connected(ms(round_trip), 4);
            sleep(ms(3 * round_trip + service)).await;
        };
        travel.within(Instant::now() + ms(2_000), steps).await.is_some()
    }

    #[tokio::test]
    async fn travel_time_is_added_to_the_timeout_of_a_far_service_only() {
        let results = tokio::join!(
            passes(300, 1_200),
            passes(300, 3_000),
            passes(1, 2_600),
            passes(2_600, 0)
        );
        assert_eq!(results, (true, false, false, false));
    }

    #[test]
    fn a_long_body_gets_a_round_trip_for_each_doubling() {
        let travel = Travel::default();
        travel.connected(ms(100), 2);
        let after = |bytes| {
            travel.received(bytes);
            travel.allowance()
        };
        assert_eq!([100, 14_000, 42_000].map(after), [200, 300, 500].map(ms));
    }
}
