//! When a fault began, and in which month it counts.

use crate::domain::{GroupName, Stamp, WallTime};
use crate::health::Check;
use crate::ledger::Ledger;

pub(super) fn month_of(at: WallTime) -> String {
    at.to_string().chars().take(7).collect()
}

/// A fault of a critical service of a group is told by an observer within so many milliseconds: until the next check begins, and for as
/// long as so many in a row take that fail.
pub fn seen_within_ms(ledger: &Ledger, group: &GroupName) -> Option<u64> {
    let config = ledger.config()?;
    let services = config.groups.get(group)?.services.iter();
    let critical = services.filter_map(|name| config.services.get(name)).filter(|s| s.critical);
    let met = |check: &Check| {
        let timeout = check.targets.values().map(|target| target.timeout).max();
        let timeout = timeout.unwrap_or_default();
        let each = check.fast_interval.max(timeout);
        check.interval + timeout + each * check.fall.saturating_sub(1)
    };
    // Only one of them may be able to tell.
    let slowest = critical.flat_map(|service| service.checks.values()).map(met).max()?;
    u64::try_from(slowest.as_millis()).ok()
}

/// Milliseconds from a fault until now, or until this, at the most: it was there for a while before anybody could see it.
pub(super) fn after_fault(
    ledger: &Ledger,
    group: &GroupName,
    detected: Stamp,
    until: Stamp,
) -> u64 {
    let before = seen_within_ms(ledger, group).unwrap_or_default();
    before.saturating_add(until.at.0.saturating_sub(detected.at.0))
}
