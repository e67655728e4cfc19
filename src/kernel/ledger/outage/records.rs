//! One record for each outage of a group, whether or not a switchover ended it. Since ruleset 12.

use std::cmp::Reverse;
use std::sync::Arc;

use biplane_model::{GroupName, MemberId, OutageId, Reasons, Stamp};

use super::faults::store_faults;
use super::state::{Outage, OutageEnd, OutageResult, Outages, SharedFault};
use crate::ledger::state::Entry;
use crate::ledger::{Evidence, GroupState, Ledger, Ruleset, limits};
use crate::switchover::{Delay, FailedCheck, Switchover};

impl Outage {
    fn has_check(&self, new: &FailedCheck) -> bool {
        let known = self.failed_checks.iter().find(|it| it.is_same_result(new));
        known.is_some_and(|known| known.observers.is_superset(&new.observers))
    }

    /// Adds failed checks up to the limit for each plane, and merges new observers into the known
    /// results.
    fn add_checks(&mut self, found: Vec<FailedCheck>) {
        for new in found {
            let checks = &mut self.failed_checks;
            let of_plane = checks.iter().filter(|it| it.plane == new.plane).count();
            match checks.iter_mut().find(|it| it.is_same_result(&new)) {
                Some(known) => known.observers.extend(new.observers),
                None if of_plane < limits::FAILED_CHECKS_KEPT => checks.push(new),
                None => {}
            }
        }
    }

    /// Adds the reasons that block the group's failover, or have blocked it since the plane failed.
    /// Each such *delay* has its total duration.
    fn add_delays(&mut self, ledger: &Ledger) {
        let mut totals: Vec<Delay> = Vec::new();
        for kept in ledger.groups().get(&self.group).into_iter().flat_map(|state| &state.delays) {
            let ms = kept.ms(ledger.time);
            match totals.iter_mut().find(|it| it.why.is_like(&kept.why)) {
                Some(total) => total.ms += ms,
                None => {
                    totals.push(Delay { why: kept.why.clone(), ms, reasons: Reasons::default() });
                }
            }
        }
        for total in totals {
            match self.held.iter_mut().find(|it| it.why.is_like(&total.why)) {
                Some(known) => known.ms = known.ms.max(total.ms),
                None => self.held.push(total),
            }
        }
        self.held.sort_by_key(|it| Reverse(it.ms));
        self.held.truncate(limits::DELAYS_KEPT);
    }

    /// Returns the record in its API form. Short delays are omitted if there is a long one.
    fn shown(&self, ledger: &Ledger) -> Self {
        let mut shown = self.clone();
        if shown.end.is_none() {
            shown.add_delays(ledger);
        }
        let is_long = |it: &Delay| u128::from(it.ms) >= limits::DELAY_TOLD.as_millis();
        let any_long = shown.held.iter().any(is_long);
        let held = shown.held.iter().filter(|it| is_long(it) || !any_long);
        shown.held = held.map(Delay::shown).collect();
        shown
    }
}

impl Ledger {
    /// Returns the retained outages in their API form, newest first.
    pub fn outages(&self) -> impl Iterator<Item = Outage> {
        self.outages.records.kept.values().rev().map(|outage| outage.shown(self))
    }

    /// Returns one outage in its API form.
    pub fn find_outage(&self, id: OutageId) -> Option<Outage> {
        self.outages.records.kept.get(&id).map(|outage| outage.shown(self))
    }

    /// Returns the group's outage, if it has one.
    pub fn open_outage(&self, group: &GroupName) -> Option<&Outage> {
        let Outages { kept, open } = self.outages.records.as_ref();
        kept.get(open.get(group)?).map(Arc::as_ref)
    }

    pub(crate) fn open_outages(&self) -> impl Iterator<Item = &Outage> {
        self.outages.records.open.keys().filter_map(|group| self.open_outage(group))
    }

    /// Returns the retained outages as they are stored, newest first.
    pub(crate) fn stored_outages(&self) -> impl Iterator<Item = &Outage> {
        self.outages.records.kept.values().rev().map(Arc::as_ref)
    }

    /// Returns the newest outage of a group that began no later than the log entry `index`.
    pub fn newest_outage_of(&self, group: &GroupName, index: u64) -> Option<OutageId> {
        let mut newest_first = self.outages.records.kept.values().rev();
        newest_first.find(|it| it.id.index <= index && it.group == *group).map(|it| it.id)
    }
}

/// Changes the open outage of a group, if it has one. An unchanged record remains shared with
/// published states.
fn change(ledger: &mut Ledger, group: &GroupName, how: impl FnOnce(&Ledger, &mut Outage)) {
    let Outages { kept, open } = ledger.outages.records.as_ref();
    let Some(old) = open.get(group).and_then(|id| kept.get(id)) else { return };
    let mut new = Outage::clone(old);
    how(ledger, &mut new);
    if new != **old {
        Arc::make_mut(&mut ledger.outages.records).kept.insert(new.id, Arc::new(new));
    }
}

pub(super) fn open_record(ledger: &mut Ledger, group: &GroupName, detected: Stamp, located: Stamp) {
    let planes = ledger.failover_planes(group, Evidence::Reports);
    let planes = planes.filter(|_| ledger.has(Ruleset::V12));
    let Some(plane) = planes.map(|[failed, _]| failed.clone()) else { return };
    let last = ledger.outages.records.kept.keys().next_back().filter(|id| id.index == ledger.index);
    let id = OutageId { index: ledger.index, nth: last.map_or(0, |id| id.nth + 1) };
    let outage = Outage {
        id,
        group: group.clone(),
        plane,
        detected,
        located,
        seen_within_ms: ledger.before_detection_ms(group, detected),
        found_by_gateways: ledger.measured_ms(group, detected).is_some(),
        setback: None,
        users: None,
        failed_checks: Vec::new(),
        held: Vec::new(),
        switchover: None,
        end: None,
    };
    let records = Arc::make_mut(&mut ledger.outages.records);
    records.kept.insert(id, Arc::new(outage));
    records.open.insert(group.clone(), id);
}

/// Stores an observer's faults (the errors of its failed checks), and adds them to open outages
/// too, because the cause can change while the verdict stays the same.
pub(crate) fn note_faults(
    ledger: &mut Ledger,
    entry: &mut Entry,
    observer: MemberId,
    faults: Vec<SharedFault>,
) {
    let groups = store_faults(ledger, observer, faults);
    if ledger.has(Ruleset::V13) {
        entry.with_new_faults.extend(groups);
    } else {
        groups.iter().for_each(|group| add_failed_checks(ledger, group));
    }
}

/// Copies the current errors of the checks into the group's open outage.
pub(super) fn add_failed_checks(ledger: &mut Ledger, group: &GroupName) {
    for plane in [0, 1] {
        let Some(outage) = ledger.open_outage(group) else { return };
        let checks = ledger.failed_checks(group, plane, Evidence::Reports);
        if !checks.iter().all(|check| outage.has_check(check)) {
            change(ledger, group, |_, outage| outage.add_checks(checks));
        }
    }
}

/// Copies the group's delays into its open outage, before they are reset.
pub(crate) fn keep_delays(ledger: &mut Ledger, group: &GroupName) {
    change(ledger, group, |ledger, outage| outage.add_delays(ledger));
}

pub(crate) fn note_switchover(ledger: &mut Ledger, switchover: &Switchover) {
    change(ledger, &switchover.group, |_, outage| {
        outage.switchover = Some(switchover.id);
        outage.add_checks(switchover.impact.failed_checks.clone());
    });
}

pub(super) fn close_record(ledger: &mut Ledger, group: &GroupName, when: Stamp) {
    if !ledger.outages.records.open.contains_key(group) {
        return;
    }
    change(ledger, group, |ledger, outage| {
        let route = ledger.routes().get(group).filter(|_| ledger.groups().contains_key(group));
        let result = match route {
            None => OutageResult::Removed,
            Some(_) if ledger.is_active(group, &outage.plane) => OutageResult::Recovered,
            Some(_) => OutageResult::Moved,
        };
        outage.add_delays(ledger);
        outage.end = Some(OutageEnd { when, result });
    });
    let records = Arc::make_mut(&mut ledger.outages.records);
    records.open.remove(group);
    records.forget_old();
}

/// Continues the outage of the group `from` under its new name `to`, whose state is `state`.
pub(crate) fn rename_outage(
    ledger: &mut Ledger,
    from: &GroupName,
    to: &GroupName,
    state: &mut GroupState,
) {
    let Some(old) = ledger.groups().get(from) else { return };
    (state.ill_since, state.out_since, state.outage) = (old.ill_since, old.out_since, old.outage);
    (state.downtime, state.delays) = (old.downtime.clone(), old.delays.clone());
    state.measured_fault = old.measured_fault;
    change(ledger, from, |_, outage| outage.group = to.clone());
    if let Some(id) = ledger.outages.records.open.get(from).copied() {
        let open = &mut Arc::make_mut(&mut ledger.outages.records).open;
        open.remove(from);
        open.insert(to.clone(), id);
    }
}

/// Ends the outages of groups that a new configuration lacks.
pub(super) fn close_removed(ledger: &mut Ledger) {
    let open = ledger.outages.records.open.keys();
    let removed: Vec<GroupName> =
        open.filter(|group| !ledger.groups().contains_key(*group)).cloned().collect();
    removed.iter().for_each(|group| close_record(ledger, group, ledger.stamp()));
}
