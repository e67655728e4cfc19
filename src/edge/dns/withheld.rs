//! Zones that this server does not answer for now, so that resolvers ask another one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use biplane_kernel::domain::whole_ms;

use super::limits::PULSE_MISSED;

/// What is withheld: SERVFAIL.
#[derive(Clone, Debug, Default)]
pub struct Withheld {
    /// The origins of these zones.
    pub zones: Arc<BTreeSet<String>>,
    /// Beats while somebody keeps what is published up to date. None where there is no other server to ask.
    pub pulse: Option<Arc<Pulse>>,
}

impl Withheld {
    /// Whether a zone is withheld now.
    pub(super) fn holds(&self, origin: &str, now: Instant) -> bool {
        self.zones.contains(origin) || self.pulse.as_ref().is_some_and(|pulse| pulse.missed(now))
    }
}

/// The sign that this process has not stood still: what it published before it was stopped may be old.
#[derive(Debug)]
pub struct Pulse {
    began: Instant,
    /// Milliseconds since then, at the last beat.
    last: AtomicU64,
}

impl Pulse {
    /// One that beats now.
    pub fn new(now: Instant) -> Self {
        Self { began: now, last: AtomicU64::new(0) }
    }

    /// It beats.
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
    fn a_zone_is_withheld_by_name_and_every_zone_after_the_process_stood_still() {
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
