//! Measures whether a runner keeps up with the probes that it is asked to start.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The delays and skipped probes of one runner. Clones share the counters.
#[derive(Clone, Debug, Default)]
pub struct ProbeBacklog(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    longest_delay_micros: AtomicU64,
    skipped: AtomicU64,
}

impl ProbeBacklog {
    /// Returns the longest time that a probe waited for its start since the last call.
    pub fn take_longest_delay(&self) -> Duration {
        Duration::from_micros(self.0.longest_delay_micros.swap(0, Ordering::Relaxed))
    }

    /// Returns the number of probes that were skipped at the runner's limits since the last call.
    pub fn take_skipped(&self) -> u64 {
        self.0.skipped.swap(0, Ordering::Relaxed)
    }

    pub(super) fn on_started(&self, delay: Duration) {
        let micros = u64::try_from(delay.as_micros()).unwrap_or(u64::MAX);
        self.0.longest_delay_micros.fetch_max(micros, Ordering::Relaxed);
    }

    pub(super) fn on_skipped(&self) {
        self.0.skipped.fetch_add(1, Ordering::Relaxed);
    }
}
