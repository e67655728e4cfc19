//! The agent's readiness, which lets one health check cover both planes of an exclusive group.
//!
//! The service runs on only one plane, so it cannot respond to checks on the other. Its agents run
//! on both, and know whether the active service is healthy and whether the standby one would start.

use std::time::Duration;

use biplane_model::{GroupName, Moment, PlaneName};

use super::super::limits::STANDBY_RENEW_FACTOR;
use super::Agent;
use super::held::AgentGroup;
use crate::lease::{Phase, ProcessState};

impl Agent {
    /// Returns `Ok` if the group's service is running here and healthy, or could be started here,
    /// and otherwise the reason. Returns `None` for a group that the agent does not have.
    pub fn readiness(&self, group: &GroupName, now: Moment) -> Option<Result<(), &'static str>> {
        let held = self.groups.get(group)?;
        Some(held.why_not_ready(&self.plane, now).map_or(Ok(()), Err))
    }

    /// Returns whether the application beside a store has failed its check for all of this agent's patience.
    /// Observers then need none of their own.
    pub fn has_broken_application(&self, group: &GroupName) -> bool {
        self.groups.get(group).is_some_and(|it| {
            it.server.is_some() && it.processes.is_some() && it.is_well == Some(false)
        })
    }
}

impl AgentGroup {
    fn why_not_ready(&self, plane: &PlaneName, now: Moment) -> Option<&'static str> {
        let Some(entry) = &self.entry else {
            return self
                .hold
                .right(now)
                .is_none()
                .then_some("no controller has sent it this group");
        };
        let here = entry.plane.as_ref() == Some(plane);
        // While its plane is fenced, the agent sends no renewals and so gets no replies. That
        // silence must not make it unready, because it could still start the service.
        let fenced = entry.fence.as_ref().is_some_and(|fence| fence.plane == *plane);
        // The controllers count as unreachable after no reply for the lease length plus two standby
        // renewal intervals.
        let time_limit = entry.length + entry.renew * (2 * STANDBY_RENEW_FACTOR);
        let lapsed = |since: Moment, for_long: Duration| now.since(since) > for_long;
        let start =
            entry.application.as_ref().and_then(|it| it.start_ms).map(Duration::from_millis);
        if let Some(problem) = self.database_problem(now) {
            return Some(problem);
        }
        match self.hold.phase() {
            _ if !self.cleared => Some("the previous instance has not stopped yet"),
            Phase::Acting { .. } if self.is_well == Some(false) => Some("its check fails"),
            Phase::Acting { .. } if self.process_state() == Some(ProcessState::StartFailed) => {
                Some("its processes do not start")
            }
            Phase::Acting { .. } => None,
            _ if here && self.hold.gave_up(entry.epoch) => {
                Some("its check failed, and it was stopped")
            }
            _ if here && self.start_failed => Some("its hook `activate` fails"),
            Phase::Starting { .. } if start.is_some_and(|it| lapsed(self.starting_since, it)) => {
                Some("its start does not finish")
            }
            // A newly activated plane has one lease length to obtain a grant.
            Phase::Stopped {} if here && lapsed(self.answered_at, entry.length) => {
                Some("its plane is active, but it has no lease")
            }
            Phase::Stopping { .. } if here => Some("it is being stopped"),
            _ if !fenced && lapsed(self.answered_at, time_limit) => {
                Some("no controller answers it")
            }
            _ => None,
        }
    }
}
