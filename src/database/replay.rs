//! Finds a standby that applies too slowly what it receives. A promotion would wait for it.

use std::time::{Duration, Instant};

use biplane_model::{Concern, ConcernKind};

/// Time in which a database's standby must apply what it has received, or no planned move begins.
const REPLAY_TIME: Duration = Duration::from_secs(5);

/// Times the replay of one received position after another.
#[derive(Debug, Default)]
pub(crate) struct ReplayWatch {
    awaited: Option<(u64, Instant)>,
    is_slow: bool,
}

impl ReplayWatch {
    /// Takes a standby's positions, and returns the concern if its replay is slow.
    pub(crate) fn judge(&mut self, received: u64, applied: u64, advice: &str) -> Option<Concern> {
        self.is_slow_at(Instant::now(), received, applied).then(|| {
            let text = format!("replay is more than {} s behind", REPLAY_TIME.as_secs());
            Concern::new(ConcernKind::Error, text, advice)
        })
    }

    fn is_slow_at(&mut self, now: Instant, received: u64, applied: u64) -> bool {
        // A position beyond `received` belongs to an earlier history.
        let awaited = self.awaited.filter(|(position, _)| *position <= received);
        let is_late = awaited.is_some_and(|(_, since)| now - since > REPLAY_TIME);
        if awaited.is_some_and(|(position, _)| applied < position) {
            self.is_slow |= is_late;
        } else {
            self.awaited = (applied < received).then_some((received, now));
            self.is_slow = is_late && applied < received;
        }
        self.is_slow
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds at which a standby that applies `delay` seconds late counts as slow.
    fn slow_seconds(delay: impl Fn(u64) -> u64) -> Vec<u64> {
        let (mut watch, start) = (ReplayWatch::default(), Instant::now());
        let mut is_slow = |second: u64| {
            watch.is_slow_at(
                start + Duration::from_secs(second),
                99 + second,
                99 + second - delay(second),
            )
        };
        (0..60).filter(|second| is_slow(*second)).collect()
    }

    #[test]
    fn steady_delay_counts_without_a_break_until_the_standby_has_caught_up() {
        assert_eq!(slow_seconds(|_| 3), [0; 0]);
        assert_eq!(slow_seconds(|at| if at < 40 { 8 } else { 0 }), Vec::from_iter(6..40));
    }
}
