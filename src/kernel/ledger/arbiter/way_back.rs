//! The one way back, for drills, site drills, evacuations, failbacks and splits.

use biplane_model::{DatabaseRole, Field, GroupName, PlaneName, Reason, reasons};

use super::{Intent, Stage};
use crate::drill::limits::{HOME_PAUSE, REJOIN_GRACE};
use crate::ledger::{Ledger, Move, RefusalReason, Ruleset};
use crate::policy::Hold;
use crate::switchover::{Origin, State, Switchover};

/// The next step of a return.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Return {
    /// The arbiter admits an attempt now.
    Go,
    Wait(Reason),
    /// The group stays until a person moves it.
    GiveUp(Reason),
}

impl Ledger {
    /// Returns the next step of a return, whose latest switchover was `attempt`.
    pub(crate) fn next_return(&self, intent: &Intent, attempt: Option<&Switchover>) -> Return {
        if let Some(why) = end_of_return(self, intent, attempt) {
            return Return::GiveUp(why);
        }
        let is_recent =
            |it: &&Switchover| it.steps.last().is_some_and(|step| self.time < step.at + HOME_PAUSE);
        let is_late = intent.deadline.is_some_and(|it| it <= self.time);
        let why = match self.arbitrate(intent, Stage::Start).first() {
            Some(refusal) if is_final(refusal) => return Return::GiveUp(refusal.reason()),
            Some(refusal) => refusal.reason(),
            None => match attempt.filter(is_recent) {
                Some(failed) => result_of(failed),
                None => return Return::Go,
            },
        };
        if is_late { Return::GiveUp(why) } else { Return::Wait(why) }
    }

    /// Returns whether a deadline or a return needs ledger time to pass.
    pub(crate) fn awaits_deadline(&self) -> bool {
        let is_running = |it: &Switchover| !it.state.ended() && it.deadline > Some(self.time);
        self.has(Ruleset::V14)
            && (self.drills().running().any(|it| it.until.is_some_and(|until| until <= self.time))
                || self.site_drill().is_some()
                || self.last_evacuation().is_some_and(|it| !it.returning.is_empty())
                || self.switchovers().values().any(|it| is_running(it)))
    }
}

/// Returns whether a failed attempt must not be repeated unattended.
pub(crate) fn is_last_attempt(attempt: &Switchover) -> bool {
    attempt.state.ended()
        && attempt.state != State::Done
        && (attempt.has_interrupted() || attempt.has_expired())
}

fn result_of(attempt: &Switchover) -> Reason {
    reasons::evacuation_switchover_ended(&attempt.id, &attempt.state, &attempt.outcome)
}

/// Returns whether waiting cannot lift a refusal.
fn is_final(refusal: &RefusalReason) -> bool {
    match refusal {
        RefusalReason::TwoPersons(_) => true,
        RefusalReason::Held(holds) => matches!(holds[..], [Hold::Follows(_)]),
        _ => false,
    }
}

/// Returns why a return is over, whatever the arbiter would admit.
fn end_of_return(ledger: &Ledger, intent: &Intent, attempt: Option<&Switchover>) -> Option<Reason> {
    let Move { group, to, .. } = &intent.moved;
    if let Some(attempt) = attempt.filter(|it| it.state == State::Done || is_last_attempt(it)) {
        return Some(result_of(attempt));
    }
    // Only these wait until a plane that has failed is healthy for long enough.
    if matches!(intent.origin, Origin::Failback | Origin::SplitReturn) {
        return None;
    }
    let drill = ledger.site_drill().filter(|_| intent.origin == Origin::SiteDrillReturn);
    if let Some((drill, last)) = drill.zip(ledger.last_switchover(group))
        && last.kind.by_ballots()
        && last.id.index > drill.id.index
        && last.from == *to
    {
        return Some(reasons::return_after_failover(&last.id, to));
    }
    let health = ledger.reported(group, to);
    let is_down =
        health.down > 0 && !ledger.may_sleep(group, to) && !is_database_settling(ledger, to);
    is_down.then(|| reasons::return_target_down(to, &health.reason()))
}

/// Returns whether failing checks on `plane` may come from a database that has just moved, or whose
/// server there is becoming a standby. Any service may use that database.
fn is_database_settling(ledger: &Ledger, plane: &PlaneName) -> bool {
    let has_just_moved = |group: &GroupName| {
        let step = ledger.last_switchover(group).and_then(|it| it.steps.last());
        step.is_some_and(|it| ledger.time < it.at + REJOIN_GRACE)
    };
    ledger.tenures().keys().any(|group| {
        ledger.database(group).is_some_and(|(_, status)| {
            has_just_moved(group)
                || status.server(plane).is_some_and(|it| it.role == DatabaseRole::Rejoining)
        })
    })
}
