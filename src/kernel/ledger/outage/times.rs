//! Estimates when a fault began, and determines the month in which it counts.

use std::time::Duration;

use biplane_model::{GroupName, LedgerTime, Stamp, WallTime};
use serde::{Deserialize, Serialize};

use crate::health::Check;
use crate::health::limits::CONNECTION_KEPT;
use crate::ledger::Ledger;

pub(super) fn month_of(at: WallTime) -> String {
    at.to_string().chars().take(7).collect()
}

/// The time from the first failed request to the detection of an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasuredFault {
    pub detected: LedgerTime,
    pub before_ms: u64,
}

impl Ledger {
    /// Returns the measured milliseconds before the detection of an outage that gateways found.
    pub(super) fn measured_ms(&self, group: &GroupName, detected: Stamp) -> Option<u64> {
        let measured = self.groups().get(group)?.measured_fault?;
        (measured.detected == detected.at).then_some(measured.before_ms)
    }

    /// Returns the most milliseconds that can lie between a fault and its detection.
    pub(super) fn before_detection_ms(&self, group: &GroupName, detected: Stamp) -> u64 {
        self.measured_ms(group, detected).or_else(|| self.seen_within_ms(group)).unwrap_or_default()
    }

    /// Returns the maximum time, in milliseconds, until an observer reports a fault of one of the
    /// group's critical services.
    pub fn seen_within_ms(&self, group: &GroupName) -> Option<u64> {
        let config = self.config()?;
        let services = config.groups.get(group)?.services.iter();
        let critical = services.filter_map(|name| config.services.get(name)).filter(|s| s.critical);
        // Use the slowest check, because it may be the only one that detects the fault.
        let slowest = critical.flat_map(|it| it.checks.values()).map(seen_within).max()?;
        u64::try_from(slowest.as_millis()).ok()
    }
}

/// Returns the wait for the next probe, plus the time for `fall` failed probes. Before that, a kept
/// connection can hide a listener that refuses.
fn seen_within(check: &Check) -> Duration {
    let timeout = check.targets.values().map(|target| target.timeout).max().unwrap_or_default();
    let each = check.fast_interval.max(timeout);
    let kept = if check.keep_alive { CONNECTION_KEPT } else { Duration::ZERO };
    kept + check.interval + timeout + each * check.fall.saturating_sub(1)
}

/// Returns an upper bound on the milliseconds from the start of a fault to `until`. It includes the
/// time before the fault could be detected.
pub(super) fn after_fault(
    ledger: &Ledger,
    group: &GroupName,
    detected: Stamp,
    until: Stamp,
) -> u64 {
    let before = ledger.before_detection_ms(group, detected);
    before.saturating_add(until.at.0.saturating_sub(detected.at.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bound_on_detection_includes_the_life_of_a_kept_connection() {
        let second = Duration::from_secs(1);
        let check = |keep_alive| Check {
            targets: Default::default(),
            interval: second,
            fast_interval: second,
            fall: 3,
            rise: 2,
            slow: None,
            keep_alive,
        };
        assert_eq!([false, true].map(|it| seen_within(&check(it))), [3 * second, 13 * second]);
    }
}
