//! Lets a source that has only paused go on.
//!
//! The other plane cannot begin before the lease of a silent agent has ended, and that wait counts from the last grant. So
//! the fence can wait for as long as that agent would keep its service running. That delays users only if the leader is lost too.

use std::time::Duration;

use biplane_model::{Moment, reasons, whole_ms};
use serde::{Deserialize, Serialize};

use super::drive::Driver;
use crate::controller::lease::last_renewal::LastRenewal;
use crate::controller::round::standby::is_up_by_reports;
use crate::ledger::{Command, RULESET};
use crate::switchover::{Event, HoldStage, Kind, Origin, Step, Switchover};

/// Time that the health checks get to pass again, once a silent agent is back.
const CHECKS_RECOVER: Duration = Duration::from_millis(2_500);

/// Time between two looks at the agents of such a source. A renewal is no log entry, so it wakes no switchover.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The state of the agents of a failover's source, as the leader knows it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Source {
    /// Their next renewal is not overdue yet.
    Unknown {
        failed_at: Moment,
    },
    /// They have renewed during the failure, so it is no pause of their hosts.
    Answers,
    Silent,
    /// They were silent, and have renewed again. A further silence gains them no time.
    Back {
        at: Moment,
    },
}

impl Source {
    fn after(self, last: LastRenewal, now: Moment) -> Self {
        let is_silent = last.silent_from <= now;
        match self {
            Self::Unknown { .. } if is_silent => Self::Silent,
            // Health checks take about as long as a short pause, so the decision may come just after it.
            Self::Unknown { .. }
                if let Some(at) = last.resumed.filter(|at| now < *at + CHECKS_RECOVER) =>
            {
                Self::Back { at }
            }
            Self::Unknown { failed_at } if last.seen >= Some(failed_at) => Self::Answers,
            Self::Silent if !is_silent => Self::Back { at: now },
            _ => self,
        }
    }
}

impl Driver<'_> {
    /// Returns whether a failover must not fence its source yet. If that is well again, this cancels the failover.
    pub(super) fn waits_for_silent_source(&mut self, switchover: &Switchover) -> bool {
        let (ledger, Switchover { id, group, from, kind, steps, .. }) =
            (&self.cx.ledger, switchover);
        let Some(lease) = ledger.tenure(group) else { return false };
        if *kind != Kind::Automatic
            // Its source has no users, and the move that would have sent them there is over.
            || switchover.origin == Some(Origin::FailedTarget)
            || ledger.ruleset() < RULESET
            || lease.active().is_none_or(|(plane, _)| plane != from)
        {
            return false;
        }
        let Some(last) = LastRenewal::of(self.cx, group, from) else { return false };
        let (now, detected) = (self.cx.now, steps.iter().find(|it| it.step == Step::Detected));
        let failing = detected.map_or(Duration::ZERO, |it| ledger.time().since(it.at));
        let failed_at =
            Moment::from_micros(now.as_micros().saturating_sub(whole_ms(failing) * 1_000));
        let source = self.prechecks.source(*id, failed_at);
        *source = source.after(last, now);
        let is_unknown = matches!(source, Source::Unknown { .. });
        let due = match *source {
            Source::Answers => return false,
            Source::Unknown { .. } => last.silent_from,
            Source::Silent => last.stop_at,
            Source::Back { .. } if is_up_by_reports(ledger, group, from) => {
                let why = reasons::precheck_source_well(from);
                self.steps.advance(self.out, *id, Event::Abandon, why);
                return true;
            }
            Source::Back { at } => at + CHECKS_RECOVER,
        };
        if now >= due {
            return false;
        }
        if !is_unknown && self.prechecks.proposes_hold(*id, HoldStage::Own) {
            self.out.propose(Command::HoldUsers { switchover: *id, stage: HoldStage::Own });
        }
        self.fencing.wait_until(*id, due.min(now + LOOK_EVERY));
        true
    }
}
