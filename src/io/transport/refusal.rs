//! Logs refused connections, suppressing repeats of the same peer and reason.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::limits::{REFUSAL_AGAIN, REFUSALS};

/// The recently logged refusals.
#[derive(Debug, Default)]
pub(super) struct RefusalLog {
    seen: Mutex<BTreeMap<(String, String), LoggedRefusal>>,
}

/// When a refusal was last logged.
#[derive(Debug)]
struct LoggedRefusal {
    at: Instant,
    #[cfg(test)]
    reason: String,
}

impl RefusalLog {
    /// Counts a refusal of `who`, and logs it unless the same one was logged recently.
    pub(super) fn refused(&self, who: &str, reason: &str) {
        metrics::counter!("biplane_member_refusals_total").increment(1);
        if self.should_log(who, reason, Instant::now()) {
            tracing::warn!(
                peer = who,
                "connection between controllers refused: {reason} (logged at most every 10 minutes)"
            );
        }
    }

    /// Returns the remembered reasons.
    #[cfg(test)]
    pub(super) fn reasons(&self) -> Vec<String> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.values().map(|logged| logged.reason.clone()).collect()
    }

    /// Returns `true`, and remembers the refusal, if it was not logged within [`REFUSAL_AGAIN`].
    /// While the table is full, new refusals are not logged, so that a hostile peer cannot flood
    /// the log.
    fn should_log(&self, who: &str, reason: &str, now: Instant) -> bool {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        // Ignore digits: ports, ages and times differ between otherwise identical refusals.
        let words = reason.chars().filter(|c| !c.is_ascii_digit()).collect();
        let key = (who.to_owned(), words);
        let old =
            |logged: &LoggedRefusal| now.saturating_duration_since(logged.at) >= REFUSAL_AGAIN;
        if seen.get(&key).is_some_and(|logged| !old(logged)) {
            return false;
        }
        if seen.len() >= REFUSALS {
            seen.retain(|_, logged| !old(logged));
        }
        if seen.len() >= REFUSALS {
            return false;
        }
        let logged = LoggedRefusal {
            at: now,
            #[cfg(test)]
            reason: reason.to_owned(),
        };
        seen.insert(key, logged);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_is_logged_once_per_peer_reason_and_interval() {
        let log = RefusalLog::default();
        let start = Instant::now();
        assert!(log.should_log("b", "wrong cluster", start));
        assert!(!log.should_log("b", "wrong cluster", start));
        assert!(log.should_log("b", "wrong name", start));
        assert!(log.should_log("c", "wrong cluster", start));
        assert!(!log.should_log("b", "wrong cluster", start + REFUSAL_AGAIN / 2));
        assert!(log.should_log("b", "wrong cluster", start + REFUSAL_AGAIN));
    }

    #[test]
    fn reasons_differing_only_in_digits_are_logged_once() {
        let log = RefusalLog::default();
        let start = Instant::now();
        assert!(log.should_log(
            "b",
            "certificate expired: verification time 1795669892, 91602692 s ago",
            start
        ));
        assert!(!log.should_log(
            "b",
            "certificate expired: verification time 1795669901, 91602701 s ago",
            start
        ));
        assert!(log.should_log(
            "b",
            "certificate not valid yet: verification time 1795669901",
            start
        ));
    }

    #[test]
    fn flood_of_distinct_refusals_is_bounded() {
        let log = RefusalLog::default();
        let start = Instant::now();
        let news = (0..REFUSALS * 2).filter(|i| log.should_log(&i.to_string(), "x", start)).count();
        assert_eq!(news, REFUSALS);
        assert!(log.should_log("later", "x", start + REFUSAL_AGAIN));
    }
}
