//! Counts the outages of each month, and how many met the time limits of `[goals]` in force at the
//! time. They are counted as they occur, because switchover records are eventually dropped, and a
//! later change of a goal must not affect the past.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::{GroupName, Stamp};

use super::downtime::{begin_downtime, end_downtime, resume_downtime};
use super::month::OutageKey;
use super::records::{close_record, open_record};
use super::state::{Outage, OutageEnd};
use super::times::{after_fault, month_of};
use crate::ledger::{Ledger, Ruleset, is_take_back, limits};
use crate::switchover::Switchover;

/// Starts an outage because the group's active plane has failed, whether or not the group can move.
/// It remains one outage until the users are served, however many attempts that takes.
pub(crate) fn begin_outage(
    ledger: &mut Ledger,
    group: &GroupName,
    detected: Stamp,
    located: Stamp,
) {
    let open = ledger.groups().get(group).is_none_or(|state| state.outage.is_some());
    if open || !ledger.has(Ruleset::V7) {
        return;
    }
    if let Some(state) = ledger.groups.outage_mut(group, OutageKey(())) {
        *state.outage = Some(detected);
    }
    let goals = ledger.settings.goals();
    let within = |until, goal: Duration| {
        let took = after_fault(ledger, group, detected, until);
        u64::from(u128::from(took) <= goal.as_millis())
    };
    let detect = within(detected, goals.detect);
    let locate = within(located, goals.locate);
    let months = Arc::make_mut(&mut ledger.outages.months);
    let month = months.entry(month_of(detected.wall)).or_default();
    month.outages += 1;
    month.detected_in_time += detect;
    month.located_in_time += locate;
    while months.len() > limits::MONTHS_KEPT {
        months.pop_first();
    }
    begin_downtime(ledger, group, detected);
    open_record(ledger, group, detected, located);
}

/// Ends the group's outage, because its users are served as far as Biplane can tell.
pub(crate) fn end_outage(ledger: &mut Ledger, group: &GroupName) {
    let Some(detected) = ledger.groups().get(group).and_then(|state| state.outage) else { return };
    if ledger.failing(group).is_some() {
        return;
    }
    let now = ledger.served_since(group);
    if let Some(state) = ledger.groups.outage_mut(group, OutageKey(())) {
        *state.outage = None;
    }
    end_downtime(ledger, group, now);
    close_record(ledger, group, now);
    let took = after_fault(ledger, group, detected, now);
    let in_time = u128::from(took) <= ledger.settings.goals().recover.as_millis();
    if let Some(month) = Arc::make_mut(&mut ledger.outages.months).get_mut(&month_of(detected.wall))
    {
        month.recovered_in_time += u64::from(in_time);
        month.longest_ms = month.longest_ms.max(Some(took));
    }
}

/// Takes an outage out of its month's counts of ended ones, because it turns out to go on.
pub(super) fn resume_outage(ledger: &mut Ledger, outage: &Outage, end: OutageEnd) {
    let Outage { group, detected, .. } = outage;
    if let Some(state) = ledger.groups.outage_mut(group, OutageKey(())) {
        *state.outage = Some(*detected);
    }
    let took = after_fault(ledger, group, *detected, end.when);
    let in_time = u128::from(took) <= ledger.settings.goals().recover.as_millis();
    if let Some(month) = Arc::make_mut(&mut ledger.outages.months).get_mut(&month_of(detected.wall))
    {
        month.recovered_in_time = month.recovered_in_time.saturating_sub(in_time.into());
    }
    resume_downtime(ledger, outage, end.result, took);
}

/// Returns the time at which the need to move was first seen, and the time at which the quorum knew
/// what had failed. Both can be long before the deciding confirmation round, because of an approval
/// request or a cooldown, and users have been without service since then.
pub(crate) fn detection_times(
    ledger: &Ledger,
    switchover: &Switchover,
) -> Option<(Stamp, Option<Stamp>)> {
    let open = ledger.open_outage(&switchover.group).filter(|_| switchover.drill.is_none());
    if let Some(outage) = open.filter(|it| it.found_by_gateways && !is_take_back(switchover)) {
        return Some((outage.detected, Some(outage.located)));
    }
    let state = ledger.groups().get(&switchover.group);
    let out = state.and_then(|state| state.out_since).filter(|_| switchover.drill.is_none());
    let found = match switchover.question {
        // A manual switchover has detection times only if the plane had failed.
        None => out?,
        Some(round) => {
            let asked = ledger.questions().get(&round)?;
            let asked = Stamp { at: asked.asked_at, wall: asked.asked_wall };
            out.filter(|out| out.at < asked.at).unwrap_or(asked)
        }
    };
    if !ledger.has(Ruleset::V7) || switchover.drill.is_some() {
        return Some((found, None));
    }
    let ill = state.and_then(|state| state.ill_since);
    let now = ledger.stamp();
    // Health votes can identify the failure before the reports do.
    Some((first_seen(ledger, &switchover.group, ill, found), Some(out.unwrap_or(now))))
}

/// Returns the time at which the failure confirmed at `found` was first seen. If an observer saw
/// the plane as unhealthy (`ill`) much earlier, that was a different failure.
pub(super) fn first_seen(
    ledger: &Ledger,
    group: &GroupName,
    ill: Option<Stamp>,
    found: Stamp,
) -> Stamp {
    // Two observers can report the same fault this far apart.
    let apart = Duration::from_millis(ledger.seen_within_ms(group).unwrap_or_default());
    // Any earlier, the other observers' checks still passed.
    let exact = ledger.has(Ruleset::V12);
    let long = if exact { apart } else { limits::SEEN_BEFORE.max(apart) };
    let near = |ill: &Stamp| ill.at < found.at && found.at.since(ill.at) <= long;
    ill.filter(near).unwrap_or(found)
}
