//! The runtime's single source of time and entropy.

use std::time::{SystemTime, UNIX_EPOCH};

use biplane_model::{Moment, WallTime, whole_ms};
use rustix::time::{ClockId, clock_gettime};

/// This process's clocks and source of entropy. All copies are the same clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct Clock;

impl Clock {
    /// Reads `CLOCK_BOOTTIME`, which is monotonic and includes time in suspend. It is read through
    /// libc, so that tests can shift it.
    pub fn now(self) -> Moment {
        let time = clock_gettime(ClockId::Boottime);
        // The time since boot is never negative.
        let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
        let nanos = u64::try_from(time.tv_nsec).unwrap_or(0);
        Moment::from_micros(seconds.saturating_mul(1_000_000).saturating_add(nanos / 1000))
    }

    /// Reads the wall clock, for calendars and display only. Times before 1970 read as 1970.
    pub fn wall(self) -> WallTime {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        WallTime(whole_ms(since))
    }

    /// Returns fresh random bytes from the operating system.
    ///
    /// # Panics
    ///
    /// Panics if there is no entropy. Such a process cannot create secrets and must not continue.
    pub fn entropy(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        getrandom::fill(&mut bytes).expect("Linux always has entropy once it has booted");
        bytes
    }

    /// Returns a fresh random number.
    ///
    /// # Panics
    ///
    /// Panics like [`Self::entropy`].
    pub fn seed(self) -> u64 {
        getrandom::u64().expect("Linux always has entropy once it has booted")
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn clock_runs_forward_at_the_rate_of_the_machine() {
        // The thread may be preempted between two readings. So the upper bound is measured from
        // `before`, and the lower bound from `after`.
        let before = Instant::now();
        let here = Clock.now();
        let after = Instant::now();
        let mut last = here;
        while after.elapsed() < Duration::from_millis(20) {
            let now = Clock.now();
            assert!(now >= last);
            last = now;
        }
        let ours = Clock.now().since(here);
        let theirs = before.elapsed() + Duration::from_millis(1);
        assert!(ours >= Duration::from_millis(19) && ours <= theirs, "{ours:?} {theirs:?}");
    }

    #[test]
    fn entropy_does_not_repeat() {
        assert_ne!(Clock.entropy(), Clock.entropy());
        assert_ne!(Clock.seed(), Clock.seed());
    }

    #[test]
    fn wall_clock_is_in_this_century() {
        assert!(Clock.wall() > WallTime(946_684_800_000));
    }
}
