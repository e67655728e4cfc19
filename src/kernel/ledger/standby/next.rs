//! Determines the next step of a drill of a whole plane. This module only reads the ledger.

use biplane_model::{GroupName, Reason, Verdict, reasons};

use super::search;
use crate::drill::{CutScope, SiteDrill, SiteDrillKind, SiteDrillState as State, limits};
use crate::ledger::limits::DRILL_ALONE;
use crate::ledger::{Evacuation, Ledger, Ruleset};
use crate::switchover::Kind;

#[derive(Debug)]
pub(super) enum Step {
    /// All groups have arrived.
    Settle,
    /// Both planes are healthy, so the test begins.
    Stay,
    /// The search goes on with this cut.
    Search(CutScope),
    /// The plane has failed a group.
    Fail(GroupName, Reason),
    /// The test has run to its end.
    Complete,
    /// The test cannot run to its end.
    Stop(Verdict, Reason),
    /// No group is on its way back.
    End,
}

/// Returns the next step, or `None` while the drill waits.
pub(super) fn next_step(ledger: &Ledger, drill: &SiteDrill) -> Option<Step> {
    let evacuation = drill.evacuation.and_then(|id| ledger.evacuations().get(&id));
    if drill.state == State::Returning {
        let is_back = evacuation.is_none_or(|it| it.ended.is_some() && it.returning.is_empty());
        return is_back.then_some(Step::End);
    }
    if let Some(why) = interruption(ledger, drill) {
        return Some(Step::Stop(Verdict::Interrupted, why));
    }
    let trouble = match (drill.kind, evacuation) {
        (SiteDrillKind::Site, Some(evacuation)) => trouble_of_move(ledger, drill, evacuation),
        _ => trouble_of_isolation(ledger, drill),
    };
    if trouble.is_some() {
        return trouble;
    }
    let is_due = drill.until.is_some_and(|until| until <= ledger.time);
    if drill.cut.is_some_and(|cut| cut.made.is_none()) {
        return is_due.then(|| unmade(drill, reasons::cut_unconfirmed(&drill.plane)));
    }
    match drill.state {
        State::Moving => evacuation?.ended.map(|_| Step::Settle),
        State::Settling => match unsettled(ledger, drill, evacuation?) {
            None => Some(Step::Stay),
            Some(why) => is_due.then_some(Step::Stop(Verdict::Interrupted, why)),
        },
        State::Staying => is_due.then(|| search::first(drill).map_or(Step::Complete, Step::Search)),
        State::Searching => (is_due || search::is_round_over(drill))
            .then(|| search::next(drill).map_or(Step::Complete, Step::Search)),
        State::Returning | State::Ended => None,
    }
}

/// Returns the step for a cut that the agents have not made, or not kept.
pub(super) fn unmade(drill: &SiteDrill, why: Reason) -> Step {
    let did_nothing = drill.kind == SiteDrillKind::Isolation && drill.stayed.is_none();
    Step::Stop(if did_nothing { Verdict::Refused } else { Verdict::Interrupted }, why)
}

/// Returns an act of a person, or a fault, that ends a drill of either kind.
fn interruption(ledger: &Ledger, drill: &SiteDrill) -> Option<Reason> {
    if ledger.config_version() != drill.config {
        return Some(reasons::site_drill_config_changed());
    }
    if let Some(last) = ledger.last_evacuation().filter(|it| it.id.index > drill.id.index) {
        return Some(reasons::evacuation_superseded(&last.id));
    }
    if ledger.drained().contains_key(&drill.plane) {
        return Some(reasons::site_drill_plane_excluded(&drill.plane));
    }
    let frozen = ledger.groups().iter().find_map(|(group, state)| {
        state.frozen_by.as_ref().filter(|placed| placed.at > drill.began.wall)?;
        Some(reasons::site_drill_group(group, &reasons::drill_frozen(&state.frozen)))
    });
    frozen.or_else(|| drill.cut.and_then(|_| ledger.lost_controller()))
}

fn trouble_of_isolation(ledger: &Ledger, drill: &SiteDrill) -> Option<Step> {
    let mut groups = ledger.routes().keys();
    let planes = [&drill.plane, &drill.home];
    if let Some(why) = groups.clone().find_map(|group| ledger.against_isolating(group, planes)) {
        return Some(Step::Stop(Verdict::Interrupted, why));
    }
    // The cut ends at once, because no failover could go to an unhealthy plane.
    let fails =
        |it: &&GroupName| !drill.asleep.contains(*it) && ledger.reported(it, &drill.plane).fails();
    let group = groups.find(fails)?;
    let why = ledger.unhealthy(group, &drill.plane)?;
    Some(if drill.stayed.is_some() {
        Step::Fail(group.clone(), why)
    } else {
        Step::Stop(Verdict::Interrupted, why)
    })
}

fn trouble_of_move(ledger: &Ledger, drill: &SiteDrill, evacuation: &Evacuation) -> Option<Step> {
    if let Some(by) = &evacuation.aborted {
        return Some(Step::Stop(Verdict::Interrupted, reasons::aborted_by(by)));
    }
    if let Some(why) = evacuation.departed().find_map(|it| failure_at_home(ledger, drill, it)) {
        return Some(Step::Stop(Verdict::Interrupted, why));
    }
    if let Some(why) = overdue(ledger, drill, evacuation) {
        return Some(Step::Stop(Verdict::Failed, why));
    }
    if let Some((group, why)) = evacuation.left.first_key_value() {
        let why = reasons::site_drill_group(group, why);
        return Some(if has_failed_on_arrival(ledger, drill, group) {
            Step::Fail(group.clone(), why)
        } else {
            Step::Stop(Verdict::Failed, why)
        });
    }
    let has_arrived =
        |it: &&GroupName| evacuation.ended.is_some() || evacuation.moved.contains(*it);
    for group in ledger.routes().keys().filter(has_arrived) {
        // The plane no longer carries all users, so the drill would prove too much.
        let shift = ledger.shifts().running_for(group);
        if let Some(shift) = shift.filter(|it| it.to == drill.home && it.relief.is_none()) {
            let why = reasons::site_drill_group(group, &reasons::in_progress(&shift.id));
            return Some(Step::Stop(Verdict::Interrupted, why));
        }
        let last = ledger.last_switchover(group).filter(|it| it.id.index >= drill.id.index);
        if let Some(last) = last.filter(|it| it.to == drill.home) {
            let why = reasons::interrupted_by_switchover(&last.id, &last.kind, &last.cause);
            return Some(match last.kind {
                Kind::Automatic => {
                    Step::Fail(group.clone(), reasons::site_drill_group(group, &why))
                }
                _ => Step::Stop(Verdict::Interrupted, why),
            });
        }
    }
    None
}

/// Describes a move that holds up the drill for too long. Delays must not let one person keep a group
/// with `two_persons` away for longer than a drill of it may last.
fn overdue(ledger: &Ledger, drill: &SiteDrill, evacuation: &Evacuation) -> Option<Reason> {
    let is_long = ledger.has(Ruleset::V14)
        && drill.scheduled.is_none()
        && drill.began.at + DRILL_ALONE + limits::SETTLED_WITHIN <= ledger.time;
    let late = evacuation.departed().find(|group| {
        ledger.last_switchover(group).is_some_and(|it| it.is_overdue(ledger.time))
            || (is_long && ledger.takes_two(group))
    })?;
    Some(reasons::site_drill_group(late, &reasons::hold_overdue()))
}

/// Describes a failure of the plane that a group has left, or is leaving.
fn failure_at_home(ledger: &Ledger, drill: &SiteDrill, group: &GroupName) -> Option<Reason> {
    // A database is down for a moment when it moves, and so are its callers on both planes.
    let is_expected = drill.state != State::Staying
        && (ledger.is_exclusive(group) || ledger.reported(group, &drill.plane).fails());
    // The hook `after` may have scaled the plane down.
    let fails =
        ledger.reported(group, &drill.home).fails() && !ledger.is_asleep(group, &drill.home);
    ledger.unhealthy(group, &drill.home).filter(|_| fails && !is_expected)
}

/// Returns whether a group did not move because the plane under test could not serve it.
fn has_failed_on_arrival(ledger: &Ledger, drill: &SiteDrill, group: &GroupName) -> bool {
    let mut shifts =
        ledger.shifts().kept.values().rev().take_while(|it| it.id.index >= drill.id.index);
    ledger.reported(group, &drill.plane).fails()
        || shifts.any(|it| it.group == *group && it.verdict == Some(Verdict::Failed))
}

/// Returns what has yet to recover from the move.
fn unsettled(ledger: &Ledger, drill: &SiteDrill, evacuation: &Evacuation) -> Option<Reason> {
    evacuation.moved.iter().find_map(|group| {
        let at_home = ledger.unhealthy(group, &drill.home);
        let at_home = at_home.filter(|_| !ledger.is_asleep(group, &drill.home));
        let standby = || ledger.against_handover(group, &drill.home);
        let standby = || Some(reasons::site_drill_group(group, &standby()?));
        at_home.or_else(|| ledger.unhealthy(group, &drill.plane)).or_else(standby)
    })
}
