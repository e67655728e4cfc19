//! Limits the number of probes that a node starts per second.

use std::sync::Mutex;
use std::time::Duration;

use biplane_model::Moment;

/// A rate limiter that allows a burst of one second's quota after an idle second.
#[derive(Debug)]
pub(super) struct Rate {
    /// Nanoseconds of quota that one probe uses.
    each: u64,
    /// The time, in nanoseconds, up to which admitted probes have used the quota.
    taken: Mutex<u64>,
}

const SECOND: u64 = Duration::from_secs(1).as_nanos() as u64;

impl Rate {
    /// Allows `a_second` probes per second, and at least one.
    pub(super) fn new(a_second: u32) -> Self {
        Self { each: SECOND / u64::from(a_second.max(1)), taken: Mutex::new(0) }
    }

    /// Returns whether another probe may start at `now`, and counts it if so.
    pub(super) fn try_admit(&self, now: Moment) -> bool {
        let now = now.as_micros().saturating_mul(1000);
        let mut taken = self.taken.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let until = (*taken).max(now).saturating_add(self.each);
        let fits = until - now <= SECOND;
        if fits {
            *taken = until;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_is_exact_and_bursts_one_second_at_most() {
        let rate = Rate::new(20_000);
        let at = |millis: u64| Moment::from_micros(millis * 1000);
        let lets = |now: Moment| (0..50_000).filter(|_| rate.try_admit(now)).count();
        assert_eq!(lets(at(5000)), 20_000);
        assert_eq!(lets(at(5000)), 0);
        assert_eq!(lets(at(5100)), 2_000);
        assert_eq!(lets(at(9000)), 20_000, "quiet time adds up to one second's worth");
    }
}
