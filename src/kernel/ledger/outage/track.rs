//! Updates each group after an entry is applied: since when its active plane has failed, and
//! whether its preferred plane is healthy.

use std::collections::BTreeSet;

use biplane_model::{GroupName, HealthState, ServiceName, Stamp};

use super::downtime::look_at_failed_plane;
use super::month::OutageKey;
use super::months::{begin_outage, end_outage, first_seen};
use super::records::{add_failed_checks, close_removed};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::delay::begin_delays;
use crate::ledger::switchover::failback::update_failback_wait;
use crate::ledger::{Applied, Evidence, Ruleset};
use crate::switchover::State;

/// Re-evaluates the groups whose reports, route or switchover this entry changed.
pub(crate) fn look_at_planes(ledger: &mut Ledger, entry: &Entry) {
    if !ledger.has(Ruleset::V6) {
        return;
    }
    let mut groups = BTreeSet::new();
    let mut moved = BTreeSet::new();
    let mut all = false;
    for applied in &entry.applied {
        match applied {
            Applied::Reported(_, services) => {
                groups.extend(services.iter().filter_map(|s| ledger.group_of(s).cloned()));
            }
            Applied::Routed(group) => {
                moved.insert(group.clone());
            }
            Applied::Users(group) | Applied::Waking(group) => {
                groups.insert(group.clone());
            }
            Applied::Switchover(id) => {
                moved.extend(ledger.switchovers().get(id).map(|last| last.group.clone()));
            }
            Applied::Shift(id) if ledger.has(Ruleset::V13) => {
                groups.extend(ledger.shifts().kept.get(id).map(|shift| shift.group.clone()));
            }
            Applied::Lost(_) | Applied::Configured => all = true,
            _ => {}
        }
    }
    if all {
        close_removed(ledger);
        groups = ledger.groups().keys().cloned().collect();
    }
    let mut timers = false;
    entry.with_new_faults.difference(&groups).for_each(|group| add_failed_checks(ledger, group));
    for group in groups.union(&moved) {
        look_at_source(ledger, group, entry.routed.contains(group));
        // The steps of a switchover change no errors, so only an outage that is new needs them.
        if !ledger.has(Ruleset::V13)
            || groups.contains(group)
            || ledger.open_outage(group).is_some_and(|it| it.id.index == entry.index)
        {
            add_failed_checks(ledger, group);
        }
        let moving = is_moving(ledger, group);
        look_at_failed_plane(ledger, group, moving);
        timers |= *ledger.settings.sends_home() && update_failback_wait(ledger, group);
    }
    if timers {
        ledger.set_timers();
    }
}

/// Returns whether the group has a switchover or the steps of a trial in progress.
fn is_moving(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.last_switchover(group).is_some_and(|last| !last.state.ended())
        || ledger.trying(group).is_some()
}

/// Returns whether a switchover got stuck during the group's outage, so that users may still be
/// sent to the failed plane. They are served anyway once that plane recovers, unless it is fenced.
fn is_stuck(ledger: &Ledger, group: &GroupName) -> bool {
    let outage = ledger.groups().get(group).and_then(|state| state.outage);
    let (Some(outage), Some(last)) = (outage, ledger.last_switchover(group)) else { return false };
    let in_outage = last.steps.last().is_some_and(|step| step.at >= outage.at);
    if !ledger.has(Ruleset::V11) || last.state != State::Stuck || !in_outage {
        return false;
    }
    let healthy = |plane| ledger.sum(group, plane, Evidence::Reports).good();
    ledger.is_exclusive(group) || !(healthy(0) && healthy(1))
}

/// Returns whether any observer reports a critical service as down or degraded on `plane`.
fn is_seen_ill(ledger: &Ledger, services: &[ServiceName], plane: usize) -> bool {
    let Some(config) = ledger.config() else { return false };
    let critical = |name: &&ServiceName| config.services.get(*name).is_some_and(|it| it.critical);
    let ill = |name: &ServiceName, observer| {
        let reported = ledger.voice(observer, name, plane, Evidence::Reports);
        matches!(reported, HealthState::Down | HealthState::Degraded)
    };
    let mut services = services.iter().filter(critical);
    services.any(|name| config.all_observers().any(|(id, ..)| ill(name, id)))
}

/// Tracks since when the group's active plane has failed, according to the reports, and starts or
/// ends the outage. An approval request or a cooldown can delay the switchover long after that
/// time.
fn look_at_source(ledger: &mut Ledger, group: &GroupName, moved: bool) {
    let Some(settings) = ledger.settings.group(group) else {
        return;
    };
    let Some(plane) = ledger.source_plane(group, Evidence::Reports) else { return };
    let sum = ledger.sum(group, plane, Evidence::Reports);
    let out = sum.out(settings.out_when, settings.policy.degraded_is_out);
    let Some(state) = ledger.groups().get(group) else { return };
    let since = |known: Option<Stamp>, now: bool| match known.filter(|_| !moved) {
        Some(since) if now => Some(since),
        // Missing data does not count as a recovery.
        Some(since) if !sum.good() => Some(since),
        _ => now.then_some(ledger.stamp()),
    };
    let ill = ledger.has(Ruleset::V7) && is_seen_ill(ledger, &settings.services, plane);
    let ill = since(state.ill_since, ill);
    let out = since(state.out_since, out);
    if (state.ill_since, state.out_since) != (ill, out)
        && let Some(state) = ledger.groups.outage_mut(group, OutageKey(()))
    {
        let before = std::mem::replace(state.out_since, out);
        *state.ill_since = ill;
        if before != out {
            begin_delays(ledger, group);
        }
    }
    match out {
        Some(located) => {
            let seen = first_seen(ledger, group, ill, located);
            let earlier = ledger.way_in_first_seen(group, located).filter(|it| it.at < seen.at);
            let seen = earlier.unwrap_or(seen);
            begin_outage(ledger, group, seen, located);
        }
        // While a switchover is in progress or stuck, there is no evidence yet that users are
        // served.
        None if sum.good() && !is_moving(ledger, group) && !is_stuck(ledger, group) => {
            end_outage(ledger, group);
        }
        None => {}
    }
}
