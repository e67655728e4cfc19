//! Zones that this server temporarily does not answer for, so that resolvers query another server.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use biplane_model::whole_ms;

use super::limits::PULSE_MISSED;

/// The zones that get SERVFAIL.
#[derive(Clone, Debug, Default)]
pub struct Withheld {
    /// The origins of the withheld zones.
    pub zones: Arc<BTreeSet<String>>,
    /// A heartbeat from the code that keeps the published zones current. All zones are withheld
    /// while it is overdue. `None` if resolvers have no other server to query.
    pub pulse: Option<Arc<Pulse>>,
}

impl Withheld {
    /// Returns whether a zone is withheld at `now`.
    pub(super) fn holds(&self, origin: &str, now: Instant) -> bool {
        self.zones.contains(origin) || self.pulse.as_ref().is_some_and(|pulse| pulse.missed(now))
    }
}

/// A heartbeat that shows that this process was not suspended. Data published before a suspension
/// may be stale.
#[derive(Debug)]
pub struct Pulse {
    began: Instant,
    /// The time of the last beat, in milliseconds since `began`.
    last: AtomicU64,
}

impl Pulse {
    /// Creates a pulse whose last beat is at `now`.
    pub fn new(now: Instant) -> Self {
        Self { began: now, last: AtomicU64::new(0) }
    }

    /// Records a beat.
    pub fn beat(&self, now: Instant) {
        self.last.store(self.millis(now), Ordering::Relaxed);
    }

    fn millis(&self, now: Instant) -> u64 {
        whole_ms(now.saturating_duration_since(self.began))
    }

    fn missed(&self, now: Instant) -> bool {
        let since = self.millis(now).saturating_sub(self.last.load(Ordering::Relaxed));
        u128::from(since) > PULSE_MISSED.as_millis()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn zones_are_withheld_by_name_or_after_missed_pulse() {
        let now = Instant::now();
        let pulse = Arc::new(Pulse::new(now));
        let zones = Arc::new(BTreeSet::from(["a.test".to_owned()]));
        let withheld = Withheld { zones, pulse: Some(Arc::clone(&pulse)) };
        assert!(withheld.holds("a.test", now) && !withheld.holds("b.test", now));
        let later = now + PULSE_MISSED + Duration::from_millis(2);
        assert!(withheld.holds("b.test", later));
        pulse.beat(later);
        assert!(!withheld.holds("b.test", later));
        assert!(!Withheld::default().holds("b.test", later), "where there is no other server");
    }
}
