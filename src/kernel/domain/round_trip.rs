//! The round-trip time to another host, estimated from a few measurements.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The smallest of the last measurements. Queues, retransmissions and busy hosts only add time, so the minimum is closest to
/// the distance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundTrip(VecDeque<Duration>);

impl RoundTrip {
    /// The longest round trip between sites that the default timers are made for.
    pub const SUPPORTED: Duration = Duration::from_millis(300);
    /// Timeouts allow for round trips up to this. A longer one is congestion or loss, which must not hide a failure.
    pub const ALLOWED: Duration = Duration::from_millis(400);
    /// Timeouts ignore round trips below this.
    pub const NEGLIGIBLE: Duration = Duration::from_millis(5);
    /// Measurements that are kept.
    const SAMPLES: usize = 4;

    /// Adds a measurement.
    pub fn add(&mut self, measured: Duration) {
        if self.is_settled() {
            self.0.pop_front();
        }
        self.0.push_back(measured);
    }

    /// The estimate; none before the first measurement.
    pub fn get(&self) -> Option<Duration> {
        self.0.iter().min().copied()
    }

    /// Whether there are enough measurements that one late answer does not distort the estimate.
    pub fn is_settled(&self) -> bool {
        self.0.len() >= Self::SAMPLES
    }

    /// What a timeout adds for one round trip that was measured as `measured`.
    pub fn allowance(measured: Duration) -> Duration {
        if measured < Self::NEGLIGIBLE { Duration::ZERO } else { measured.min(Self::ALLOWED) }
    }

    /// The shortest timeout that reliably fits one round trip.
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
    fn a_late_answer_is_ignored_and_a_longer_path_is_learned() {
        let mut round_trip = RoundTrip::default();
        assert_eq!(round_trip.get(), None);
        [900, 20, 700].into_iter().for_each(|it| round_trip.add(ms(it)));
        assert_eq!((round_trip.get(), round_trip.is_settled()), (Some(ms(20)), false));
        [210, 200, 220].into_iter().for_each(|it| round_trip.add(ms(it)));
        assert_eq!((round_trip.get(), round_trip.is_settled()), (Some(ms(200)), true));
    }

    #[test]
    fn the_allowance_is_zero_on_a_lan_and_has_a_limit() {
        assert_eq!([2, 80, 1300].map(|it| RoundTrip::allowance(ms(it))), [0, 80, 400].map(ms));
    }
}
