//! A watchdog that resets the host when an agent does not go on: no later than any lease ends that it watches.
//!
//! It is set anew only when a renewal was granted, and only while every lease that it watches lasts for longer than the device
//! takes. So nothing that it watches acts past its lease, whatever became of the agent.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::super::entry::LeaseEntry;
use super::super::hold::{HeldLease, Phase};
use super::exchange::AgentOutput;
use crate::domain::Moment;

/// The device, as the machine knows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Watch {
    timeout: Duration,
    /// Whether it counts.
    armed: bool,
    /// Whether a renewal was granted in this turn.
    pub(super) granted: bool,
}

impl Watch {
    pub(super) const fn new(timeout: Duration) -> Self {
        Self { timeout, armed: false, granted: false }
    }

    /// Whether a group under these terms can be watched: what is cut off must have the time to stop before the host is reset.
    pub(super) fn fits(&self, entry: &LeaseEntry) -> bool {
        let to_stop = entry.length.saturating_sub(entry.stop);
        !entry.keep && to_stop < self.timeout && self.timeout < entry.length
    }

    /// Whether the device would reset the host, set now, before this lease ends.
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
            // Before anything is started.
            out.push_front(AgentOutput::Pet { by });
        }
    }
}
