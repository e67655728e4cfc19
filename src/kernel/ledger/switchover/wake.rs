//! Begins and ends the waking of a standby plane. Since ruleset 12.
//!
//! A waking belongs to the group and not to a switchover, because a failover, an approval request
//! and a shift all need a healthy target before they have one. It moves no users: when it has
//! ended, the move goes on by its own rules. Only the result of the hook is a command. Everything
//! else follows from other entries, so a change of leader loses nothing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{GroupName, PlaneName, Reason, SwitchoverId, reasons};

use super::apply::advance_switchover;
use super::command::HookReceipt;
use super::delay::look_at_delays;
use super::kept::SwitchoverKey;
use super::step::Transition;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Evidence};
use crate::policy::Mode;
use crate::switchover::{
    BrokenPlane, Event, Kind, LastWaking, State, Step, WakeHookResult, Waking, WakingCause, Wakings,
};

/// Shortest time between a waking that failed and the next one for the same outage.
const WAKE_AGAIN_AFTER: Duration = Duration::from_secs(30);

/// Time for which a plane that had failed must be healthy before it may sleep again. A plane that
/// keeps failing thereby stays visible, and reaches the flap limit.
const REPAIRED_AFTER: Duration = Duration::from_secs(60);

/// Starts to wake the target of a switchover that an operator, a drill or a failback has begun or
/// resumed. Failovers and shifts have woken theirs before.
pub(super) fn wake_for_switchover(ledger: &mut Ledger, entry: &mut Entry, id: SwitchoverId) {
    let Some(it) = ledger.switchovers().get(&id).cloned() else { return };
    if it.kind.by_ballots() || it.shift.is_some() {
        return;
    }
    let reason = it.cause.clone();
    let cause = WakingCause { kind: it.kind, reason, switchover: Some(id), drill: it.drill };
    if begin_waking(ledger, entry, &it.group, &it.to, cause) && it.kind == Kind::Planned {
        note_step(ledger, entry, id, Step::Waking.as_str());
    }
}

/// Starts to wake `plane`, unless its hook is running. Returns false if the group has no hook `wake`.
///
/// A new cause runs the hook again, because an earlier run may have passed without any effect.
/// The hook also runs for a healthy plane, which an earlier hook may be about to scale down.
pub(crate) fn begin_waking(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: &PlaneName,
    cause: WakingCause,
) -> bool {
    let Some((wake, route)) = ledger.wake_hook(group).zip(ledger.routes().get(group)) else {
        return false;
    };
    let earlier = ledger.waking(group).filter(|it| it.plane == *plane);
    if earlier.is_some_and(|it| it.hook.is_none()) {
        return true;
    }
    let text = reasons::waking_started(plane, &cause.reason);
    let waking = Waking {
        index: entry.index,
        plane: plane.clone(),
        epoch: route.epoch,
        cause,
        // The plane may be starting since the earlier run.
        began: earlier.map_or_else(|| ledger.stamp(), |it| it.began),
        until: ledger.time + wake.within,
        was_healthy: earlier
            .map_or_else(|| ledger.reported(group, plane).good(), |it| it.was_healthy),
        hook: None,
    };
    ledger.emit(entry, EventKind::Switchover, Some(group.clone()), text);
    change(ledger, entry, group, |it| (it.epoch, it.running) = (Some(waking.epoch), Some(waking)));
    true
}

/// Records the result of the hook. A result for a waking that has ended is ignored.
pub(crate) fn wake_ended(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    index: u64,
    receipt: HookReceipt,
) {
    if !ledger.waking(group).is_some_and(|it| it.index == index && it.hook.is_none()) {
        return;
    }
    let result = if receipt.passed {
        WakeHookResult::Passed
    } else {
        WakeHookResult::Failed(ledger.bounded(receipt.text))
    };
    change(ledger, entry, group, |it| {
        if let Some(waking) = &mut it.running {
            waking.hook = Some(result);
        }
    });
}

/// Handles the groups whose waking has run out of time, or whose broken plane counts as repaired.
pub(crate) fn expire_wakings(ledger: &mut Ledger, entry: &mut Entry) {
    let now = ledger.time;
    let is_due = |it: &Arc<Wakings>| it.next_timer().is_some_and(|due| due <= now);
    for group in ledger.groups.select(|state| state.wakings.as_ref().is_some_and(is_due)) {
        end_if_over(ledger, entry, &group);
        watch_broken(ledger, entry, &group);
    }
}

/// Re-evaluates the groups with a hook `wake` that this entry concerns.
pub(crate) fn follow_wakings(ledger: &mut Ledger, entry: &mut Entry) {
    if entry.applied.contains(&Applied::Configured) {
        forget_without_hook(ledger);
    }
    if !*ledger.settings.wakes() {
        return;
    }
    for group in concerned(ledger, entry) {
        if entry.routed.contains(&group) {
            note_plane_left(ledger, entry, &group);
        }
        end_if_over(ledger, entry, &group);
        watch_broken(ledger, entry, &group);
        if let Some((plane, cause)) = needed_for_failover(ledger, &group) {
            begin_waking(ledger, entry, &group, &plane, cause);
        }
    }
}

fn forget_without_hook(ledger: &mut Ledger) {
    let known = ledger.groups.select(|state| state.wakings.is_some());
    for group in &known {
        if ledger.wake_hook(group).is_none()
            && let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(()))
        {
            *state.wakings = None;
        }
    }
    if !known.is_empty() {
        ledger.set_timers();
    }
}

fn concerned(ledger: &Ledger, entry: &Entry) -> BTreeSet<GroupName> {
    let mut groups: BTreeSet<&GroupName> = BTreeSet::new();
    for applied in &entry.applied {
        match applied {
            Applied::Reported(_, services) | Applied::Voted(_, services) => {
                groups.extend(services.iter().filter_map(|service| ledger.group_of(service)));
            }
            Applied::Routed(group) | Applied::Waking(group) => groups.extend([group]),
            Applied::Closed(_, asked) => groups.extend(asked.iter()),
            Applied::Lost(_) | Applied::Configured | Applied::Guards => {
                groups.extend(ledger.groups().keys());
            }
            _ => {}
        }
    }
    groups.into_iter().filter(|group| ledger.wake_hook(group).is_some()).cloned().collect()
}

/// Returns the plane to wake if the health votes of the open confirmation round say that the active
/// plane has failed.
///
/// Holds that end by themselves, or that an operator can override at once, do not delay the waking.
fn needed_for_failover(ledger: &Ledger, group: &GroupName) -> Option<(PlaneName, WakingCause)> {
    let round = ledger.groups().get(group)?.question?;
    let facts = ledger.facts(group, Evidence::Ballots(round))?;
    let route = ledger.routes().get(group)?;
    let may_move = match facts.mode() {
        Mode::Auto => facts.frozen.is_none(),
        // An approval overrides a freeze.
        Mode::Ask => true,
        Mode::Observe => false,
    };
    let is_out = facts.source.out(facts.out_when, facts.policy.degraded_is_out);
    let is_under_way = |it: &Waking| it.hook.is_none() || it.cause.kind == Kind::Automatic;
    let is_busy = facts.in_flight || ledger.waking(group).is_some_and(is_under_way);
    if !is_out || !may_move || is_busy || facts.target_drained.is_some() {
        return None;
    }
    let plane = facts.target_name.clone();
    let is_due = if ledger.reported(group, &plane).good() {
        ledger.wakings(group).is_none_or(|it| it.epoch != Some(route.epoch))
    } else {
        let last = ledger.last_waking(group, &plane);
        let failed = last.filter(|it| it.for_outage && it.failure.is_some());
        failed.is_none_or(|it| it.ended.at + WAKE_AGAIN_AFTER <= ledger.time)
    };
    let cause = WakingCause {
        kind: Kind::Automatic,
        reason: facts.source.cause(&route.plane),
        switchover: None,
        drill: ledger.rehearsed(group).filter(|_| facts.source.rehearsed),
    };
    is_due.then_some((plane, cause))
}

/// Ends the group's waking if its plane is healthy, its hook has failed or its time is up.
fn end_if_over(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let Some((waking, wake)) = ledger.waking(group).zip(ledger.wake_hook(group)) else { return };
    let health = ledger.reported(group, &waking.plane);
    let is_late = waking.until <= ledger.time;
    let failure = match &waking.hook {
        Some(WakeHookResult::Failed(text)) => Some(reasons::waking_hook_failed(text)),
        Some(WakeHookResult::Passed) if health.good() => {
            if !is_late && has_votes_against(ledger, group, &waking.plane) {
                return;
            }
            None
        }
        _ if !is_late => return,
        Some(WakeHookResult::Passed) => {
            Some(reasons::waking_too_slow(&wake.within, &health.reason()))
        }
        None => Some(reasons::waking_hook_late(&wake.within)),
    };
    let waking = waking.clone();
    end_waking(ledger, entry, group, &waking, failure);
}

/// Returns whether the open confirmation round still has `plane` as unhealthy. A precheck would
/// read those votes, and fail.
fn has_votes_against(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    let round = ledger.groups().get(group).and_then(|state| state.question);
    round.zip(ledger.settings.plane_index(plane)).is_some_and(|(round, plane)| {
        let votes = ledger.sum(group, plane, Evidence::Ballots(round));
        votes.down + votes.degraded > 0
    })
}

fn end_waking(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    waking: &Waking,
    failure: Option<Reason>,
) {
    let plane = &waking.plane;
    // Ledger time would leave out the time without a leader.
    let took_ms = ledger.wall.0.saturating_sub(waking.began.wall.0);
    let text = match &failure {
        Some(why) => reasons::waking_failed(plane, why),
        None => reasons::waking_done(plane, &(!waking.was_healthy).then_some(took_ms)),
    };
    let for_outage = waking.cause.kind == Kind::Automatic && waking.cause.drill.is_none();
    let last = LastWaking { ended: ledger.stamp(), took_ms, for_outage, failure };
    change(ledger, entry, group, |it| {
        it.running = None;
        if last.failure.is_some() || !waking.was_healthy {
            it.last.insert(plane.clone(), last);
        } else {
            // The hook works again, but there is no time to record.
            it.last.retain(|of, last| of != plane || last.failure.is_none());
        }
    });
    ledger.emit(entry, EventKind::Switchover, Some(group.clone()), text.clone());
    let waiting = ledger
        .last_switchover(group)
        .filter(|it| it.kind == Kind::Planned && it.state == State::Prechecking && it.to == *plane);
    let Some(id) = waiting.map(|it| it.id) else { return };
    // A hook that fails does not keep users from a plane that is healthy anyway.
    if ledger.reported(group, plane).good() {
        note_step(ledger, entry, id, "awake");
    } else {
        let step = Transition::without_proof(Event::Abandon);
        advance_switchover(ledger, entry, id, step, Vec::new(), text);
    }
}

/// Records whether the plane that the group has just left is broken.
fn note_plane_left(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let Some(last) = ledger.last_switchover(group).filter(|it| it.epoch.is_some()) else { return };
    // A shift and a new configuration change the route's epoch too, but not its plane.
    if !entry.applied.contains(&Applied::Switchover(last.id)) {
        return;
    }
    let route = ledger.routes().get(group);
    let Some(left) = route.and_then(|route| ledger.settings.other_plane(&route.plane)) else {
        return;
    };
    // The reports may lag behind the health votes that decided a failover.
    let failed_over = last.kind.by_ballots() && last.drill.is_none() && last.from == *left;
    let broken = (failed_over || !ledger.reported(group, left).good())
        .then(|| BrokenPlane { plane: left.clone(), repaired_at: None });
    change(ledger, entry, group, |it| it.broken = broken);
}

/// Counts a broken plane as repaired once it has been healthy for `REPAIRED_AFTER`.
fn watch_broken(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let Some(known) = ledger.wakings(group).and_then(|it| it.broken.as_ref()) else { return };
    let due = known.repaired_at.unwrap_or(ledger.time + REPAIRED_AFTER);
    let repaired_at = ledger.reported(group, &known.plane).good().then_some(due);
    let broken = (repaired_at.is_none_or(|at| ledger.time < at))
        .then(|| BrokenPlane { plane: known.plane.clone(), repaired_at });
    if broken.as_ref() != Some(known) {
        change(ledger, entry, group, |it| it.broken = broken);
    }
}

fn note_step(ledger: &mut Ledger, entry: &Entry, id: SwitchoverId, step: &str) {
    let now = ledger.stamp();
    ledger.switchovers.change(id, |it| it.note(step, now.at, now.wall, entry.term));
}

fn change(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    how: impl FnOnce(&mut Wakings),
) {
    let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) else { return };
    how(Arc::make_mut(state.wakings.get_or_insert_default()));
    entry.applied.push(Applied::Waking(group.clone()));
    look_at_delays(ledger, group);
    ledger.set_timers();
}
