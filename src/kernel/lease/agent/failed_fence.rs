//! Tells the controllers that a revoked service has not stopped, before their wait for its lease ends.

use std::time::Duration;

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use super::exchange::{HookKind, RETRY_INTERVAL};
use super::held::AgentGroup;
use crate::lease::{ProcessReport, ProcessState, UnitFacts};

/// The `seq` of this report. It is above that of any other about the same lease.
pub(super) const SEQ: u64 = u64::MAX >> 11;

/// The attempts to fence a service, until one succeeds.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct FenceAttempts {
    /// The time from which they count as failed.
    failed_at: Moment,
    /// The log index of the fence for which the controllers know of it.
    told: Option<u64>,
    repeat_at: Moment,
}

impl AgentGroup {
    /// Half of the time for a stop is left for the report.
    pub(super) fn on_fence_begun(&mut self, now: Moment, by: Moment) {
        let stop = self.hold.stop_time();
        let left = by.since(now).saturating_sub(stop / 2);
        let failed_at = now + left.min(stop).max(Duration::from_micros(1));
        self.fence_attempts.get_or_insert(FenceAttempts { failed_at, told: None, repeat_at: now });
    }

    pub(super) fn on_stop_ended(&mut self, hook: HookKind, succeeded: bool, now: Moment) {
        match (hook, &mut self.fence_attempts) {
            (HookKind::Fence | HookKind::Deactivate, attempts) if succeeded => *attempts = None,
            (HookKind::Fence, Some(attempts)) => attempts.failed_at = attempts.failed_at.min(now),
            _ => {}
        }
    }

    /// Returns the time at which the report is due.
    pub(super) fn failed_fence_due(&self) -> Moment {
        let (Some(attempts), Some(entry)) = (self.fence_attempts, &self.entry) else {
            return Moment::NEVER;
        };
        // Linux keeps a killed process while it waits for its disk. That process answers nobody, and a failed disk is
        // what a standby is for.
        let is_disk_stuck = self.server.as_ref().is_some_and(|it| it.local.is_disk_stuck);
        let owed = self.hold.owed();
        if owed.is_none() || owed == attempts.told || entry.application.is_none() || is_disk_stuck {
            return Moment::NEVER;
        }
        attempts.failed_at.max(attempts.repeat_at)
    }

    pub(super) fn failed_fence_report(&mut self, now: Moment) -> Option<ProcessReport> {
        if now < self.failed_fence_due() {
            return None;
        }
        self.fence_attempts.as_mut()?.repeat_at = now + RETRY_INTERVAL;
        Some(ProcessReport {
            seq: SEQ,
            plane: self.hold.plane().clone(),
            epoch: self.hold.fenced()?,
            state: ProcessState::FenceFailed,
            answers: None,
            holds_users: false,
            start_within_ms: 0,
            stop_within_ms: 0,
            start_took_ms: None,
            error: None,
            units: UnitFacts::default(),
        })
    }

    pub(super) fn on_failed_fence_told(&mut self) {
        let owed = self.hold.owed();
        self.fence_attempts.iter_mut().for_each(|it| it.told = owed);
    }
}
