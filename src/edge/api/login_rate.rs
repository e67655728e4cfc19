//! Rate limiting of failed logins by address, so that guessing tokens costs this node little.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::limits::{FAILED_LOGINS_WITHIN, KNOCKERS};

/// How to handle a failed login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Knock {
    /// Within the limit: respond with the reason, and log it.
    Answered,
    /// The first failure over the limit: log once that logging pauses.
    Last,
    /// Over the limit: respond with 429, and log nothing.
    Ignored,
}

/// Counts of failed logins by address.
#[derive(Debug)]
pub(super) struct Knocks {
    /// The number of failures per address and time window that get a normal response.
    limit: u32,
    /// For each address, the number of failures and the start of its window.
    seen: Mutex<BTreeMap<IpAddr, (u32, Instant)>>,
}

impl Knocks {
    pub(super) fn new(limit: u32) -> Self {
        Self { limit, seen: Mutex::default() }
    }

    /// Counts a failure.
    pub(super) fn failed(&self, from: IpAddr, now: Instant) -> Knock {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = |since: Instant| now.saturating_duration_since(since) < FAILED_LOGINS_WITHIN;
        if seen.len() >= KNOCKERS && !seen.contains_key(&from) {
            seen.retain(|_, (_, since)| fresh(*since));
            if seen.len() >= KNOCKERS {
                return Knock::Ignored;
            }
        }
        let (count, since) = seen.entry(from).or_insert((0, now));
        if !fresh(*since) {
            (*count, *since) = (0, now);
        }
        *count = count.saturating_add(1);
        match *count {
            count if count <= self.limit => Knock::Answered,
            count if count == self.limit + 1 => Knock::Last,
            _ => Knock::Ignored,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_logins_are_limited_per_address_and_window() {
        let knocks = Knocks::new(3);
        let (a, b) = (IpAddr::from([192, 0, 2, 1]), IpAddr::from([192, 0, 2, 2]));
        let begun = Instant::now();
        for _ in 0..3 {
            assert_eq!(knocks.failed(a, begun), Knock::Answered);
        }
        assert_eq!(knocks.failed(a, begun), Knock::Last);
        assert_eq!(knocks.failed(a, begun), Knock::Ignored);
        assert_eq!(knocks.failed(b, begun), Knock::Answered, "another address");
        assert_eq!(knocks.failed(a, begun + FAILED_LOGINS_WITHIN), Knock::Answered);
    }

    #[test]
    fn number_of_tracked_addresses_is_bounded() {
        let knocks = Knocks::new(3);
        let now = Instant::now();
        let address = |n: usize| IpAddr::from(u32::try_from(n).unwrap_or(0).to_be_bytes());
        for n in 0..KNOCKERS {
            assert_eq!(knocks.failed(address(n), now), Knock::Answered);
        }
        assert_eq!(knocks.failed(address(KNOCKERS), now), Knock::Ignored);
        let later = now + FAILED_LOGINS_WITHIN;
        assert_eq!(knocks.failed(address(KNOCKERS), later), Knock::Answered);
    }
}
