//! The cooldown (dwell): how long a group stays on a plane after an automatic switchover.
//!
//! The cooldown damps flapping, which is one automatic move after another. From ruleset 8 on:
//!
//! - **Only an automatic move starts it, and a manual move ends it.** A planned switchover, a drill
//!   and an evacuation leave a healthy plane, so returning there is not flapping. Planes also fail
//!   most often in the minutes after a release.
//! - **A group leaves a plane at once if all its critical services are down there**, or its way in
//!   is dead, and the other plane is healthy, because waiting would not help.
//! - **This exception applies once per cooldown.** A fault that follows the traffic, such as too
//!   little capacity, takes down each plane in turn. Without the limit it would use up the budget
//!   within a minute and block the group for the rest of the budget's window.

use super::conditions::{Facts, left_until};

impl Facts<'_> {
    /// Returns the milliseconds of ledger time for which the cooldown still blocks a failover.
    pub fn dwell_left_ms(&self) -> u64 {
        let left = self.cooldown_runs_ms();
        if !self.left_at_once || !self.source.serves_nobody() {
            return left;
        }
        let before = self.automatic.iter().rev().nth(1);
        left.min(before.map_or(0, |at| left_until(self.now, *at, self.policy.dwell)))
    }

    /// Returns the milliseconds of ledger time until the cooldown ends, even if it is waived.
    fn cooldown_runs_ms(&self) -> u64 {
        self.changed_at.map_or(0, |at| left_until(self.now, at, self.policy.dwell))
    }

    /// Returns whether the cooldown is running but waived, because all critical services are down
    /// on the active plane.
    pub fn dwell_waived(&self) -> bool {
        self.cooldown_runs_ms() > 0 && self.dwell_left_ms() == 0
    }
}
