//! The delay before reconnecting.

use std::time::Duration;

use biplane_model::bits::splitmix;

use super::limits::{BACKOFF_MIN, RECONNECT_MAX};

/// Exponential backoff from [`BACKOFF_MIN`] to [`RECONNECT_MAX`]. Jitter shortens each delay by up
/// to half, so that controllers that disconnected together do not reconnect together.
#[derive(Debug)]
pub(super) struct Backoff {
    seed: u64,
    attempts: u64,
}

impl Backoff {
    /// `seed` determines the jitter. Give every link a different one.
    pub(super) const fn new(seed: u64) -> Self {
        Self { seed, attempts: 0 }
    }

    /// Returns the next delay.
    pub(super) fn next(&mut self) -> Duration {
        let doublings = u32::try_from(self.attempts.min(16)).unwrap_or(16);
        let whole = BACKOFF_MIN.saturating_mul(1 << doublings).min(RECONNECT_MAX);
        self.attempts += 1;
        let half = whole / 2;
        let spread = splitmix(self.seed.wrapping_add(self.attempts)) % 1024;
        half + half * u32::try_from(spread).unwrap_or(0) / 1024
    }

    /// Restarts from the shortest delay, after a connection has worked.
    pub(super) const fn reset(&mut self) {
        self.attempts = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_grows_to_maximum_and_resets() {
        let mut backoff = Backoff::new(7);
        let first = backoff.next();
        assert!(first >= BACKOFF_MIN / 2 && first <= BACKOFF_MIN, "{first:?}");
        let last = (0..100).map(|_| backoff.next()).last().unwrap();
        assert!(last >= RECONNECT_MAX / 2 && last <= RECONNECT_MAX, "{last:?}");
        backoff.reset();
        assert!(backoff.next() <= BACKOFF_MIN);
    }

    #[test]
    fn different_seeds_give_different_delays() {
        let waits = |seed| {
            let mut backoff = Backoff::new(seed);
            (0..8).map(|_| backoff.next()).collect::<Vec<_>>()
        };
        assert_ne!(waits(1), waits(2));
    }
}
