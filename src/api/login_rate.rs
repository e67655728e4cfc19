//! Rate limiting of failed logins by address, so that guessing tokens costs this node little.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::limits::{FAILED_LOGIN_ADDRESSES, FAILED_LOGINS_WITHIN};

/// How to handle a failed login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoginFailure {
    /// Within the limit: respond with the reason, and log it.
    Tolerated,
    /// The first failure over the limit: log once that logging pauses.
    FirstOverLimit,
    /// Over the limit: respond with 429, and log nothing.
    OverLimit,
}

/// Counts of failed logins by address.
#[derive(Debug)]
pub(super) struct LoginLimiter {
    /// The number of failures per address and time window that get a normal response.
    limit: u32,
    /// For each address, the number of failures and the start of its window.
    seen: Mutex<BTreeMap<IpAddr, (u32, Instant)>>,
}

impl LoginLimiter {
    pub(super) fn new(limit: u32) -> Self {
        Self { limit, seen: Mutex::default() }
    }

    /// Counts a failure.
    pub(super) fn failed(&self, from: IpAddr, now: Instant) -> LoginFailure {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = |since: Instant| now.saturating_duration_since(since) < FAILED_LOGINS_WITHIN;
        if seen.len() >= FAILED_LOGIN_ADDRESSES && !seen.contains_key(&from) {
            seen.retain(|_, (_, since)| fresh(*since));
            if seen.len() >= FAILED_LOGIN_ADDRESSES {
                return LoginFailure::OverLimit;
            }
        }
        let (count, since) = seen.entry(from).or_insert((0, now));
        if !fresh(*since) {
            (*count, *since) = (0, now);
        }
        *count = count.saturating_add(1);
        match *count {
            count if count <= self.limit => LoginFailure::Tolerated,
            count if count == self.limit + 1 => LoginFailure::FirstOverLimit,
            _ => LoginFailure::OverLimit,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_logins_are_limited_per_address_and_window() {
        let knocks = LoginLimiter::new(3);
        let a = IpAddr::from([192, 0, 2, 1]);
        let b = IpAddr::from([192, 0, 2, 2]);
        let begun = Instant::now();
        for _ in 0..3 {
            assert_eq!(knocks.failed(a, begun), LoginFailure::Tolerated);
        }
        assert_eq!(knocks.failed(a, begun), LoginFailure::FirstOverLimit);
        assert_eq!(knocks.failed(a, begun), LoginFailure::OverLimit);
        assert_eq!(knocks.failed(b, begun), LoginFailure::Tolerated, "another address");
        assert_eq!(knocks.failed(a, begun + FAILED_LOGINS_WITHIN), LoginFailure::Tolerated);
    }

    #[test]
    fn number_of_tracked_addresses_is_bounded() {
        let knocks = LoginLimiter::new(3);
        let now = Instant::now();
        let address = |n: usize| IpAddr::from(u32::try_from(n).unwrap_or(0).to_be_bytes());
        for n in 0..FAILED_LOGIN_ADDRESSES {
            assert_eq!(knocks.failed(address(n), now), LoginFailure::Tolerated);
        }
        assert_eq!(knocks.failed(address(FAILED_LOGIN_ADDRESSES), now), LoginFailure::OverLimit);
        let later = now + FAILED_LOGINS_WITHIN;
        assert_eq!(knocks.failed(address(FAILED_LOGIN_ADDRESSES), later), LoginFailure::Tolerated);
    }
}
