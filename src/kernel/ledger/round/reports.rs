//! Applies the observers' reports, and the loss of an observer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    Field, GroupName, Incarnation, MemberId, PlaneName, Reason, ServiceName, StatePair, reasons,
};

use crate::health::Verdict;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, RefusalReason, Refused, Ruleset};

/// Verdicts of some services on both planes.
type Verdicts = Vec<(ServiceName, [Verdict; 2])>;

pub(crate) fn report(
    ledger: &mut Ledger,
    entry: &mut Entry,
    observer: MemberId,
    word: (Incarnation, u64),
    isolated: bool,
    states: BTreeMap<ServiceName, StatePair>,
) {
    let Some(config) = ledger.config().cloned() else {
        return entry.refuse(Refused::Report, RefusalReason::NotConfigured);
    };
    if !config.is_observer(observer) || !ledger.votes.is_newer_message(observer, word) {
        return entry.refuse(Refused::Report, RefusalReason::OldNews(observer));
    }
    let known = |service: &ServiceName| config.services.contains_key(service);
    let new_process =
        ledger.observers().get(&observer).is_none_or(|state| state.incarnation < word.0);
    let mut touched: BTreeSet<ServiceName> = states.keys().filter(|s| known(s)).cloned().collect();
    let was = ledger.observers().get(&observer);
    let was_lost = was.is_some_and(|was| was.lost);
    // All of the observer's earlier reports are affected: they are dropped, count again, or stop
    // counting.
    if let Some(was) = was.filter(|was| new_process || was.lost || was.isolated != isolated) {
        touched.extend(was.states.keys().cloned());
    }
    let touched: Vec<ServiceName> = touched.into_iter().collect();
    let verdicts = touched.iter().map(|service| (service.clone(), ledger.verdicts(service)));
    let before: Verdicts = verdicts.collect();
    let state = ledger.votes.observers.entry(observer).or_default();
    state.incarnation = word.0;
    state.seq = word.1;
    state.lost = false;
    state.isolated = isolated;
    let held = Arc::make_mut(&mut state.states);
    if new_process {
        held.clear();
    }
    held.extend(states.into_iter().filter(|(service, _)| known(service)));
    note_flaps(ledger, before);
    if was_lost {
        emit_observer_event(ledger, entry, observer, reasons::observer_returned);
    }
    entry.applied.push(Applied::Reported(observer, touched));
}

pub(crate) fn observer_lost(
    ledger: &mut Ledger,
    entry: &mut Entry,
    observer: MemberId,
    incarnation: Incarnation,
) {
    let Some(state) = ledger.votes.observers.get_mut(&observer) else { return };
    if state.incarnation == incarnation && !state.lost {
        state.lost = true;
        entry.applied.push(Applied::Lost(observer));
        emit_observer_event(ledger, entry, observer, reasons::observer_silent);
    }
}

pub(super) fn emit_observer_event(
    ledger: &mut Ledger,
    entry: &mut Entry,
    observer: MemberId,
    what: fn(&dyn Field) -> Reason,
) {
    let name = ledger.config().and_then(|config| config.name_of(observer));
    let name = name.map_or_else(|| observer.to_string(), ToString::to_string);
    ledger.emit(entry, EventKind::Observer, None, what(&name));
}

/// Records a flap for each service that has just gone down. A plane that flaps too often is
/// unstable. A change from no data to down is not a flap, because it only means that the observers
/// are back. Neither is a failure on an excluded plane, where operators restart services on
/// purpose, on a standby that may be scaled down, or while the service lacks its database.
fn note_flaps(ledger: &mut Ledger, before: Verdicts) {
    let now = ledger.time;
    let excluded = |ledger: &Ledger, plane: usize| {
        let plane = ledger.config().map(|config| &config.planes[plane].name);
        ledger.has(Ruleset::V12) && plane.is_some_and(|plane| ledger.drained().contains_key(plane))
    };
    let may_sleep = |ledger: &Ledger, service: &ServiceName, plane: usize| {
        let known = ledger.group_of(service).zip(ledger.config());
        known.is_some_and(|(group, config)| ledger.may_sleep(group, &config.planes[plane].name))
    };
    for (service, was) in before {
        for (plane, (was, is)) in was.into_iter().zip(ledger.verdicts(&service)).enumerate() {
            if matches!(was, Verdict::Down | Verdict::NoData)
                || is != Verdict::Down
                || excluded(ledger, plane)
                || may_sleep(ledger, &service, plane)
                || ledger.group_of(&service).is_some_and(|group| ledger.lacks_needed(group))
            {
                continue;
            }
            let keep = flap_times_kept(ledger, &service);
            let flaps = Arc::make_mut(&mut ledger.votes.flaps);
            let times = &mut flaps.entry(service.clone()).or_default()[plane];
            times.push(now);
            let excess = times.len().saturating_sub(keep);
            times.drain(..excess);
        }
    }
}

fn flap_times_kept(ledger: &Ledger, service: &ServiceName) -> usize {
    let limit =
        ledger.group_of(service).and_then(|group| ledger.settings.group(group)?.policy.flap_limit);
    limit.map_or(0, |limit| usize::try_from(limit.downs).unwrap_or(usize::MAX))
}

pub(crate) fn forget_flaps(ledger: &mut Ledger, group: &GroupName, plane: Option<&PlaneName>) {
    let Some(config) = ledger.config().cloned() else { return };
    let plane = plane.and_then(|plane| config.plane_index(plane));
    let (Some(plane), Some(group)) = (plane, config.groups.get(group)) else { return };
    let flaps = Arc::make_mut(&mut ledger.votes.flaps);
    for service in &group.services {
        if let Some(times) = flaps.get_mut(service) {
            times[plane].clear();
        }
    }
}
