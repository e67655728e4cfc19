//! Whether a service could act here, or does: for who checks the health of both planes by one question.
//!
//! A service that runs on one plane alone answers no check on the other. Its agent is on both, and knows more: whether what acts is
//! well, and whether what stands by would be started.

use std::time::Duration;

use super::super::hold::Phase;
use super::super::limits::STANDS_BY;
use super::Agent;
use super::held::Held;
use crate::domain::{GroupName, Moment, PlaneName};

impl Agent {
    /// Whether the service of a group acts here and is well, or would be started here; else why not. Nothing of a group that it does
    /// not hold.
    pub fn readiness(&self, group: &GroupName, now: Moment) -> Option<Result<(), &'static str>> {
        let held = self.groups.get(group)?;
        Some(held.why_not_ready(&self.plane, now).map_or(Ok(()), Err))
    }
}

impl Held {
    fn why_not_ready(&self, plane: &PlaneName, now: Moment) -> Option<&'static str> {
        let Some(entry) = &self.entry else { return Some("no controller has sent it this group") };
        let here = entry.plane.as_ref() == Some(plane);
        // It asks for nothing until another plane or this one is opened, and would be started again.
        let fenced = entry.fence.as_ref().is_some_and(|fence| fence.plane == *plane);
        // Between two renewals of who stands by, and as much again.
        let patience = entry.length + entry.renew * (2 * STANDS_BY);
        let lapsed = |since: Moment, for_long: Duration| now.since(since) > for_long;
        match self.hold.phase() {
            _ if !self.cleared => Some("the previous instance has not stopped yet"),
            Phase::Acting { .. } if self.is_well == Some(false) => Some("its check fails"),
            Phase::Acting { .. } => None,
            _ if here && self.hold.gave_up(entry.epoch) => {
                Some("its check failed, and it was stopped")
            }
            _ if here && self.start_failed => Some("its hook `activate` fails"),
            // One that is opened, or starts, has the time that a lease lasts.
            Phase::Stopped {} if here && lapsed(self.answered_at, entry.length) => {
                Some("its plane is active, but it has no lease")
            }
            Phase::Stopping { .. } if here => Some("it is being stopped"),
            _ if !fenced && lapsed(self.answered_at, patience) => Some("no controller answers it"),
            _ => None,
        }
    }
}
