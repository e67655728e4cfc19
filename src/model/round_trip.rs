//! The round-trip time to another host, estimated from a few measurements.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// An estimator that takes the minimum of the latest measurements. Queues, retransmissions and busy
/// hosts only add delay, so the minimum is closest to the true network latency.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundTrip(VecDeque<Duration>);

impl RoundTrip {
    /// Longest round-trip time between sites that the default timers are designed for.
    pub const SUPPORTED: Duration = Duration::from_millis(300);
    /// Longest round-trip time that timeouts allow for. Anything longer is congestion or loss,
    /// which must not hide a failure.
    pub const ALLOWED: Duration = Duration::from_millis(400);
    /// Round-trip times below this value do not extend timeouts.
    pub const NEGLIGIBLE: Duration = Duration::from_millis(5);
    /// Number of recent round-trip measurements that are retained.
    const SAMPLES: usize = 4;

    pub fn add(&mut self, measured: Duration) {
        if self.is_settled() {
            self.0.pop_front();
        }
        self.0.push_back(measured);
    }

    /// Returns the estimate, or `None` before the first measurement.
    pub fn get(&self) -> Option<Duration> {
        self.0.iter().min().copied()
    }

    /// Returns whether there are enough measurements that one slow response cannot distort the
    /// estimate.
    pub fn is_settled(&self) -> bool {
        self.0.len() >= Self::SAMPLES
    }

    /// Returns the time to add to a timeout for one round trip of the `measured` length.
    pub fn allowance(measured: Duration) -> Duration {
        if measured < Self::NEGLIGIBLE { Duration::ZERO } else { measured.min(Self::ALLOWED) }
    }

    /// Returns the shortest timeout that reliably covers one round trip.
    pub fn with_margin(round_trip: Duration) -> Duration {
        round_trip + round_trip / 4
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn estimate_ignores_outliers_and_follows_a_lasting_increase() {
        let mut round_trip = RoundTrip::default();
        assert_eq!(round_trip.get(), None);
        [900, 20, 700].into_iter().for_each(|it| round_trip.add(ms(it)));
        assert_eq!((round_trip.get(), round_trip.is_settled()), (Some(ms(20)), false));
        [210, 200, 220].into_iter().for_each(|it| round_trip.add(ms(it)));
        assert_eq!((round_trip.get(), round_trip.is_settled()), (Some(ms(200)), true));
    }

    #[test]
    fn allowance_is_zero_on_a_lan_and_is_capped() {
        assert_eq!([2, 80, 1300].map(|it| RoundTrip::allowance(ms(it))), [0, 80, 400].map(ms));
    }
}
