//! Drives a watchdog device that resets the host if the agent hangs, no later than the end of any
//! lease that it covers.
//!
//! Once the watchdog is armed, the agent restarts its timer (pets it) only when a renewal is
//! granted, and only if every covered lease would outlast the restarted timer. A covered service
//! therefore cannot outlive its lease, whatever happens to the agent.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use super::super::entry::LeaseEntry;
use super::exchange::AgentOutput;
use crate::lease::held_lease::{HeldLease, Phase};

/// The agent's view of the watchdog device.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct WatchdogState {
    timeout: Duration,
    /// Whether the device's timer is running.
    armed: bool,
    /// Whether the input that is being handled granted a renewal.
    pub(super) granted: bool,
}

impl WatchdogState {
    pub(super) const fn new(timeout: Duration) -> Self {
        Self { timeout, armed: false, granted: false }
    }

    /// Returns whether the timeout suits these lease terms. The reset must come before the lease
    /// ends, but after an agent that lost contact has begun to stop the service.
    pub(super) fn fits(&self, entry: &LeaseEntry) -> bool {
        let to_stop = entry.length.saturating_sub(entry.stop);
        !entry.keep && to_stop < self.timeout && self.timeout < entry.length
    }

    /// Returns whether the device, if petted at `now`, would reset the host no later than the end
    /// of this lease.
    pub(super) fn covers(&self, hold: &HeldLease, now: Moment) -> bool {
        hold.granted_until().is_some_and(|ends| now + self.timeout <= ends)
    }

    pub(super) fn turn<'a>(
        &mut self,
        watched: impl Iterator<Item = &'a HeldLease> + Clone,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let granted = std::mem::take(&mut self.granted);
        let runs = watched.filter(|hold| hold.phase() != (Phase::Stopped {}));
        if runs.clone().next().is_none() {
            if std::mem::take(&mut self.armed) {
                out.push_back(AgentOutput::Disarm);
            }
        } else if (granted || !self.armed) && runs.clone().all(|hold| self.covers(hold, now)) {
            self.armed = true;
            let ends = runs.filter_map(HeldLease::granted_until).min();
            let by = ends.map_or(now, |ends| now + ends.since(now + self.timeout));
            // Queue `Pet` before all other outputs, so that the watchdog is armed before any
            // service starts.
            out.push_front(AgentOutput::Pet { by });
        }
    }
}
