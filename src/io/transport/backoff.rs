//! The delay before reconnecting.

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};

use super::limits::{BACKOFF_MIN, RECONNECT_MAX};

/// Returns endless delays that double from [`BACKOFF_MIN`] to [`RECONNECT_MAX`]. Jitter shortens
/// each by up to half, so that controllers that disconnected together do not reconnect together.
/// Give every link a different `seed`.
pub(super) fn delays(seed: u64) -> ExponentialBackoff {
    // The jitter of `backon` adds up to the whole delay.
    let halves = ExponentialBuilder::new().with_min_delay(BACKOFF_MIN / 2);
    let halves = halves.with_max_delay(RECONNECT_MAX / 2).without_max_times();
    halves.with_jitter().with_jitter_seed(seed).build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_grows_to_maximum() {
        let first = delays(7).next().unwrap();
        assert!(first >= BACKOFF_MIN / 2 && first <= BACKOFF_MIN, "{first:?}");
        let last = delays(7).nth(100).unwrap();
        assert!(last >= RECONNECT_MAX / 2 && last <= RECONNECT_MAX, "{last:?}");
    }

    #[test]
    fn different_seeds_give_different_delays() {
        assert!(delays(1).take(8).ne(delays(2).take(8)));
    }
}
