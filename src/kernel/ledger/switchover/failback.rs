//! Automatic failback. A group that failed over returns once its preferred plane (home) has been
//! continuously healthy for the configured time, a few groups at a time. A group that an operator
//! moved stays.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, SwitchoverId, WallTime, reasons};

use super::apply::begin_switchover;
use super::kept::{FailbackWait, GoesHome, SwitchoverKey};
use crate::ledger::arbiter::admit;
use crate::ledger::arbiter::way_back::Return;
use crate::ledger::conditions::rules::goes_before;
use crate::ledger::settings::kept::SettingsStore;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Ruleset, limits};
use crate::switchover::{FAILBACK, Origin, State, Switchover};

impl Ledger {
    /// Returns the pending failback of a group, if it has one.
    pub fn goes_home(&self, group: &GroupName) -> Option<GoesHome> {
        let FailbackWait { since, due } = self.groups().get(group)?.home_well?;
        let left = due.0.saturating_sub(since.at.0);
        let plane = failback_target(self, group)?;
        let at = WallTime(since.wall.0.saturating_add(left));
        Some(GoesHome { plane, since: since.wall, at })
    }
}

/// Starts or cancels the wait for a group's failback. Returns whether anything changed.
pub(crate) fn update_failback_wait(ledger: &mut Ledger, group: &GroupName) -> bool {
    let well =
        failback_target(ledger, group).is_some_and(|home| is_healthy_on(ledger, group, &home));
    let known = ledger.groups().get(group).is_some_and(|state| state.home_well.is_some());
    if well == known {
        return false;
    }
    let home_well = well.then(|| FailbackWait {
        since: ledger.stamp(),
        due: ledger.time + failback_after(&ledger.settings, group).unwrap_or_default(),
    });
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        *state.home_well = home_well;
    }
    true
}

/// Dates the waits for a failback no later than the ledger's wall time, which has been set back.
pub(crate) fn rewind(ledger: &mut Ledger) {
    let now = ledger.stamp();
    let ahead = |wait: FailbackWait| wait.since.wall > now.wall;
    for group in ledger.groups.select(|state| state.home_well.is_some_and(ahead)) {
        let state = ledger.groups.switchover_mut(&group, SwitchoverKey(()));
        if let Some(wait) = state.and_then(|state| state.home_well.as_mut()) {
            let waited_ms = now.at.0.saturating_sub(wait.since.at.0);
            wait.since.wall = WallTime(now.wall.0.saturating_sub(waited_ms));
        }
    }
}

fn failback_after(settings: &SettingsStore, group: &GroupName) -> Option<std::time::Duration> {
    settings.group(group)?.policy.failback
}

/// Returns the preferred plane, if the group has left it by a failover and has automatic failback.
fn failback_target(ledger: &Ledger, group: &GroupName) -> Option<PlaneName> {
    let settings = ledger.settings.group(group)?;
    // With a split, `failback` times the return of the split instead.
    settings.policy.failback.filter(|_| settings.split.is_empty())?;
    let route = ledger.routes().get(group)?;
    // The wait begins again after a failback that did not succeed.
    if route.plane == settings.home || unfinished(ledger, group).is_some_and(|it| it.is_failback())
    {
        return None;
    }
    let last = ledger.last_move(group)?;
    let away = last.failed_over_to.as_ref() == Some(&route.plane) && last.left_for_errors.is_none();
    away.then(|| settings.home.clone())
}

/// Returns the group's switchover that is running, paused or stuck.
fn unfinished<'a>(ledger: &'a Ledger, group: &GroupName) -> Option<&'a Switchover> {
    let last = ledger.last_switchover(group)?;
    (!last.state.ended() || last.state == State::Stuck).then_some(last)
}

fn is_healthy_on(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    // A plane that has recovered may be scaled down before the failback, which then wakes it.
    ledger.reported(group, plane).good() || ledger.is_asleep(group, plane)
}

/// Starts the failbacks that are due. About a twentieth of all groups move at a time, and the
/// others wait for them.
pub(crate) fn start_due_failbacks(ledger: &mut Ledger, entry: &mut Entry) {
    let now = ledger.time;
    let due = ledger.groups.select(|state| state.home_well.is_some_and(|well| well.due <= now));
    if due.is_empty() {
        return;
    }
    let most = 1 + ledger.groups().len() / limits::FAILBACK_SHARE;
    let mut free = most.saturating_sub(failbacks_in_progress(ledger));
    for group in due {
        let goes = free > 0 && begin_failback(ledger, entry, &group).is_some();
        free -= usize::from(goes);
        // Retry soon if the failback could not start. If it starts and is abandoned, wait for the
        // full time again.
        let again = failback_after(&ledger.settings, &group).filter(|_| goes);
        let again = now + again.unwrap_or(limits::FAILBACK_LOOK);
        let state = ledger.groups.switchover_mut(&group, SwitchoverKey(()));
        if let Some(well) = state.and_then(|state| state.home_well.as_mut()) {
            well.due = again;
        }
    }
}

/// Returns the number of failbacks in progress.
fn failbacks_in_progress(ledger: &Ledger) -> usize {
    let last =
        ledger.groups().values().filter_map(|state| ledger.switchovers().get(&state.switchover?));
    last.filter(|last| last.is_failback() && !last.state.ended()).count()
}

fn begin_failback(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
) -> Option<SwitchoverId> {
    let to = failback_target(ledger, group)?;
    let intent = ledger.intent(group, &to, Origin::Failback)?;
    // The wait for the failback is the pause after an attempt, and `is_failback_given_up` ends it.
    let free = ledger.next_return(&intent, None) == Return::Go;
    let busy = ledger.drills().live.contains_key(group)
        || ledger.shifts().live.contains_key(group)
        || ledger.site_drill().is_some()
        || (unfinished(ledger, group).is_some()
            && !mutants::active(Mutant::M152FailbackIgnoresPause));
    let waits = |first: &GroupName| {
        let away = ledger.routes().get(first).is_some_and(|route| route.plane != to);
        away && ledger.groups().get(first).is_some_and(|state| state.home_well.is_some())
    };
    if !free || busy || goes_before(&ledger.settings, group, &to).into_iter().any(waits) {
        return None;
    }
    let since = ledger.groups().get(group)?.home_well?.since;
    let healthy_ms = ledger.wall.0.saturating_sub(since.wall.0);
    let cause = match healthy_ms / 60_000 {
        0 if ledger.has(Ruleset::V12) => reasons::data_home_recovered(&to, &healthy_ms),
        minutes => reasons::home_recovered(&to, &minutes),
    };
    let switchover = admit(ledger, &intent, FAILBACK, cause).ok()?;
    Some(begin_switchover(ledger, entry, switchover))
}
