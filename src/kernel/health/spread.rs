//! Spreads probe times with a hash instead of randomness, so that runs with the same seed are
//! identical.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use biplane_model::Moment;
use biplane_model::bits::splitmix;

use super::limits;

/// The 64-bit FNV-1a hash (Fowler, Noll, Vo). Unlike the standard library's default hasher, it is
/// the same in every run.
struct Fnv(u64);

impl Hasher for Fnv {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }
}

pub(super) fn hash_of(seed: u64, value: &impl Hash) -> u64 {
    let mut hasher = Fnv(0xcbf2_9ce4_8422_2325);
    seed.hash(&mut hasher);
    value.hash(&mut hasher);
    splitmix(hasher.finish())
}

/// Returns the delay of the first probe, which is less than both `interval` and
/// `FIRST_PROBE_WITHIN`.
pub(super) fn first_after(hash: u64, interval: Duration) -> Duration {
    let within = micros(interval.min(limits::FIRST_PROBE_WITHIN)).max(1);
    Duration::from_micros(splitmix(hash) % within)
}

/// Returns the interval before probe number `count`, with up to 10 % of jitter in either direction.
pub(super) fn jittered(hash: u64, count: u64, interval: Duration) -> Duration {
    let whole = micros(interval.max(limits::SHORTEST_INTERVAL));
    let part = whole / limits::JITTER_PART;
    let drawn = splitmix(hash ^ splitmix(count)) % (2 * part + 1);
    Duration::from_micros(whole - part + drawn)
}

/// Returns the start of the last batch at or before `due`, for probes with this interval.
pub(super) fn batched(due: Moment, interval: Duration) -> Moment {
    let step = micros((interval / limits::BATCH_PART).min(limits::BATCH_EVERY)).max(1);
    Moment::from_micros(due.as_micros() / step * step)
}

/// Converts to microseconds, capped so that sums cannot overflow a [`u64`].
fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX).min(u64::MAX / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_is_deterministic_and_spans_ten_percent() {
        let interval = Duration::from_secs(1);
        let drawn: Vec<Duration> = (0..1000).map(|count| jittered(7, count, interval)).collect();
        assert!(drawn.iter().all(|d| d.as_millis() >= 900 && d.as_micros() <= 1_100_000));
        assert!(drawn.iter().any(|d| d.as_millis() < 910));
        assert!(drawn.iter().any(|d| d.as_millis() > 1090));
        let again: Vec<Duration> = (0..1000).map(|count| jittered(7, count, interval)).collect();
        assert_eq!(drawn, again);
    }

    #[test]
    fn first_probes_are_spread_over_the_first_second() {
        let firsts: Vec<Duration> =
            (0..100u64).map(|n| first_after(hash_of(1, &n), Duration::from_secs(60))).collect();
        assert!(firsts.iter().all(|first| *first < Duration::from_secs(1)));
        let early = firsts.iter().filter(|first| **first < Duration::from_millis(500)).count();
        assert!((30..70).contains(&early), "{early} of 100 in the first half");
    }

    #[test]
    fn jitter_handles_zero_and_maximum_intervals() {
        assert!(jittered(1, 1, Duration::MAX) > Duration::from_secs(1));
        assert!(jittered(1, 1, Duration::ZERO) > Duration::ZERO);
    }
}
