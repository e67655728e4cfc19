//! Applies freezes by operators and by the calendar. No automatic switchover moves a frozen group.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Collect as _, FreezeName, GroupName, LedgerTime, Reason, SwitchoverId, WallTime, reasons,
    whole_ms,
};

use super::restriction::{CALENDAR, CoveredFreeze, FreezeKey, Restriction};
use crate::ledger::author::OperatorChange;
use crate::ledger::round::apply::close_rounds;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::advance_switchover;
use crate::ledger::switchover::step::Transition;
use crate::ledger::{
    Applied, Cluster, EventKind, FreezeWindow, GroupState, Outcome, RefusalReason, Refused, Ruleset,
};
use crate::switchover::{Event, Switchover};

/// Applies a freeze window that began at `at` and lasts for `left` more milliseconds. Each
/// occurrence is applied once, so a group that an operator thaws during it stays thawed.
pub(crate) fn freeze_window(
    ledger: &mut Ledger,
    entry: &mut Entry,
    name: &FreezeName,
    at: WallTime,
    left: u64,
) {
    let window = ledger.config().and_then(|config| config.freezes.get(name)).cloned();
    let due = ledger.freezes.freeze_windows().get(name).is_some_and(|done| *done < at);
    let Some(window) = window.filter(|_| due) else {
        let reason = RefusalReason::Unknown(reasons::freeze_window_not_due(&name, &at));
        return entry.refuse(Refused::Command, reason);
    };
    ledger.freezes.freeze_windows.insert(name.clone(), at);
    if left == 0 {
        return;
    }
    let placed = placed_now(ledger, CALENDAR, Some(left));
    let all = window.groups.is_empty();
    let touched: BTreeSet<GroupName> = ledger
        .groups()
        .iter()
        .filter(|(group, state)| {
            let shorter = mutants::active(Mutant::M73WindowEndsFreeze);
            (all || window.groups.contains(*group)) && (shorter || ends_before(state, &placed))
        })
        .map(|(group, _)| group.clone())
        .collect();
    let reason = frozen_for(name);
    let named =
        if touched.len() == ledger.groups().len() { BTreeSet::new() } else { touched.clone() };
    if touched.is_empty() {
        return;
    }
    emit_freeze_events(ledger, entry, &named, true, CALENDAR, &reason);
    for name in &touched {
        freeze_by_window(ledger, name, &reason, &placed);
    }
    abandon_switchovers(ledger, entry, &touched, CALENDAR, false);
    ledger.set_timers();
    entry.applied.push(Applied::Guards);
}

/// Replaces a group's freeze with that of a window, and keeps an operator's freeze under it.
fn freeze_by_window(ledger: &mut Ledger, group: &GroupName, why: &Reason, placed: &Restriction) {
    let covers = ledger.groups().get(group).and_then(operators_freeze);
    let covers = covers.filter(|_| ledger.has(Ruleset::V12)).map(Box::new);
    set_frozen(ledger, group, Some(why), Some(&Restriction { covers, ..placed.clone() }));
}

/// Returns the operator's freeze of a group, whether or not a window covers it.
fn operators_freeze(state: &GroupState) -> Option<CoveredFreeze> {
    let (why, placed) = state.frozen.as_ref().zip(state.frozen_by.as_ref())?;
    if placed.by == CALENDAR {
        return placed.covers.as_deref().cloned();
    }
    Some(CoveredFreeze { why: why.clone(), placed: placed.clone() })
}

/// Keeps an operator's new freeze under the group's freeze window, unless a longer one is there.
fn keep_under_window(ledger: &mut Ledger, group: &GroupName, new: CoveredFreeze) {
    if !ledger.has(Ruleset::V12) {
        return;
    }
    let state = ledger.groups.freeze_mut(group, FreezeKey(()));
    if let Some(window) = state.and_then(|state| state.frozen_by.as_mut())
        && window.by == CALENDAR
        && window.covers.as_ref().is_none_or(|known| known.placed.until <= new.placed.until)
    {
        window.covers = Some(Box::new(new));
    }
}

impl Ledger {
    /// Returns the maximum number of calendar schedules: one for each group's drills, and one for
    /// each freeze window.
    pub fn calendars(&self) -> usize {
        self.groups().len() + self.freezes.freeze_windows().len()
    }

    /// Returns the last start of the freeze window that has been handled.
    pub fn freeze_begun(&self, name: &FreezeName) -> Option<WallTime> {
        self.freezes.freeze_windows().get(name).copied()
    }
}

/// Updates the freeze windows for a new configuration. A new or changed window may already be in
/// progress, and an unchanged one continues.
pub(crate) fn configure_freezes(ledger: &mut Ledger, old: Option<&Cluster>, new: &Cluster) {
    ledger.freezes.freeze_windows.retain(|name, _| new.freezes.contains_key(name));
    let known =
        |name: &FreezeName| old.and_then(|old| old.freezes.get(name)) == new.freezes.get(name);
    let gone = old.iter().flat_map(|old| old.freezes.keys()).filter(|name| !known(name));
    let gone: Vec<Reason> = gone.map(frozen_for).collect();
    let ended = |state: &GroupState| {
        state.frozen_by.as_ref().is_some_and(|by| by.by == CALENDAR)
            && state.frozen.as_ref().is_some_and(|why| gone.iter().any(|window| why.is(window)))
    };
    for name in ledger.groups.select(ended) {
        let lasts = |it: &CoveredFreeze| it.placed.until.is_none_or(|until| until > ledger.time);
        let left = ledger.groups().get(&name).and_then(operators_freeze).filter(lasts);
        let (why, placed) = left.as_ref().map(|it| (&it.why, &it.placed)).unzip();
        set_frozen(ledger, &name, why, placed);
    }
    for (name, window) in &new.freezes {
        if !known(name) {
            let before = WallTime(ledger.wall.0.saturating_sub(whole_ms(window.lasts)));
            ledger.freezes.freeze_windows.insert(name.clone(), before);
        } else if let Some(old) = old.filter(|_| ledger.has(Ruleset::V7)) {
            freeze_newcomers(ledger, old, new, name, window);
        }
    }
}

/// Freezes the groups that are added during a freeze window.
fn freeze_newcomers(
    ledger: &mut Ledger,
    old: &Cluster,
    new: &Cluster,
    name: &FreezeName,
    window: &FreezeWindow,
) {
    let why = frozen_for(name);
    let by_it = |state: &&GroupState| state.frozen.as_ref().is_some_and(|known| known.is(&why));
    let placed = ledger.groups().values().find(by_it).and_then(|state| state.frozen_by.clone());
    let Some(placed) = placed.filter(|placed| placed.by == CALENDAR) else { return };
    let added = new.groups.keys().filter(|group| !old.groups.contains_key(*group));
    for group in added.filter(|it| window.groups.is_empty() || window.groups.contains(*it)) {
        let Some(state) = ledger.groups().get(group) else { continue };
        // A renamed group stays thawed, and a returning one may bring a longer freeze.
        let renamed = state.former_names.iter().any(|former| old.groups.contains_key(former));
        if !renamed && ends_before(state, &placed) {
            freeze_by_window(ledger, group, &why, &placed);
        }
    }
}

pub(crate) fn freeze(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    named: BTreeSet<GroupName>,
    change: OperatorChange,
    abort: bool,
) -> Outcome {
    if ledger.config().is_none() {
        return Outcome::Refused(RefusalReason::NotConfigured);
    }
    if let Some(unknown) = named.iter().find(|group| !ledger.groups().contains_key(*group)) {
        return Outcome::Refused(RefusalReason::NoSuchGroup(unknown.clone()));
    }
    let OperatorChange { on, reason, for_ms } = change;
    let reason = ledger.bounded(reason);
    emit_freeze_events(ledger, entry, &named, on, &by, &reason);
    let known = ledger.has(Ruleset::V3);
    let placed = (on && known).then(|| placed_now(ledger, &by, for_ms));
    let touched: BTreeSet<GroupName> =
        if named.is_empty() { ledger.groups().keys().cloned().collect() } else { named };
    let reason = on.then_some(reason);
    // The longer of two freezes wins. To end it sooner, an operator must thaw the group.
    let longest = on && ledger.has(Ruleset::V6);
    for name in &touched {
        if let Some(state) = ledger.groups().get(name)
            && !(longest && placed.as_ref().is_some_and(|placed| !ends_before(state, placed)))
        {
            set_frozen(ledger, name, reason.as_ref(), placed.as_ref());
        } else if let Some((why, placed)) = reason.clone().zip(placed.clone()) {
            keep_under_window(ledger, name, CoveredFreeze { why, placed });
        }
    }
    if on && known {
        abandon_switchovers(ledger, entry, &touched, &by, abort);
    }
    if !on {
        forget_votes_about(ledger, entry, &touched);
    }
    ledger.set_timers();
    entry.applied.push(Applied::Guards);
    Outcome::Done {}
}

/// Abandons the switchovers of these groups that have not changed a route yet. Unless `all` is set,
/// this affects only those of drills.
fn abandon_switchovers(
    ledger: &mut Ledger,
    entry: &mut Entry,
    groups: &BTreeSet<GroupName>,
    by: &str,
    all: bool,
) {
    let last = groups.iter().filter_map(|group| ledger.groups().get(group)?.switchover);
    let live: Vec<SwitchoverId> = last
        .filter(|id| {
            let switchover = ledger.switchovers().get(id);
            let wanted =
                |s: &&Arc<Switchover>| (all || s.drill.is_some()) && !ledger.is_owed_return(s);
            switchover.filter(wanted).is_some_and(|s| s.state.next(Event::Abandon).is_ok())
        })
        .collect();
    for id in live {
        let note = reasons::aborted_by_freeze(&by);
        advance_switchover(
            ledger,
            entry,
            id,
            Transition::without_proof(Event::Abandon),
            Vec::new(),
            note,
        );
    }
}

/// Emits one event for each named group, or a single event if the command covers all groups.
pub(super) fn emit_freeze_events(
    ledger: &mut Ledger,
    entry: &mut Entry,
    named: &BTreeSet<GroupName>,
    on: bool,
    by: &str,
    reason: &Reason,
) {
    let text = |group: Option<&GroupName>| match (group, on) {
        (Some(group), true) => reasons::group_frozen(&group, &by, &reason),
        (Some(group), false) => reasons::group_thawed(&group, &by, &reason),
        (None, true) => reasons::all_frozen(&by, &reason),
        (None, false) => reasons::all_thawed(&by, &reason),
    };
    if named.is_empty() {
        ledger.emit(entry, EventKind::Freeze, None, text(None));
    }
    for group in named {
        ledger.emit(entry, EventKind::Freeze, Some(group.clone()), text(Some(group)));
    }
}

pub(crate) fn thaw_the_expired(ledger: &mut Ledger, entry: &mut Entry) {
    let now = ledger.time;
    let over = |state: &GroupState| {
        let until = state.frozen_by.as_ref().and_then(|placed| placed.until);
        until.is_some_and(|until| until <= now)
    };
    let thawed = ledger.groups.select(over);
    if thawed.is_empty() {
        return;
    }
    for name in &thawed {
        set_frozen(ledger, name, None, None);
    }

    let group = thawed.first().filter(|_| thawed.len() == 1).cloned();
    let text = match &group {
        Some(group) => reasons::freeze_expired(&group),
        None => reasons::freezes_expired(&thawed.len()),
    };
    ledger.emit(entry, EventKind::Freeze, group, text);
    forget_votes_about(ledger, entry, &thawed);
    entry.applied.push(Applied::Guards);
}

/// Closes the confirmation rounds of thawed groups, so that health votes from during the freeze
/// decide nothing.
pub(super) fn forget_votes_about(
    ledger: &mut Ledger,
    entry: &mut Entry,
    thawed: &BTreeSet<GroupName>,
) {
    if !ledger.has(Ruleset::V3) {
        return;
    }
    let asked: BTreeSet<_> = thawed
        .iter()
        .filter_map(|group| ledger.groups().get(group).and_then(|state| state.question))
        .collect_set();
    close_rounds(ledger, entry, |id, _| asked.contains(&id));
}

/// Returns a restriction that starts at the current time and lasts for `for_ms` milliseconds.
pub(super) fn placed_now(ledger: &Ledger, by: &str, for_ms: Option<u64>) -> Restriction {
    Restriction {
        by: by.to_owned(),
        at: ledger.wall,
        until: for_ms.map(|ms| LedgerTime(ledger.time.0.saturating_add(ms))),
        until_wall: for_ms.map(|ms| WallTime(ledger.wall.0.saturating_add(ms))),
        covers: None,
    }
}

/// Freezes a group, or thaws it if `why` is `None`.
pub(super) fn set_frozen(
    ledger: &mut Ledger,
    group: &GroupName,
    why: Option<&Reason>,
    by: Option<&Restriction>,
) {
    let why = why.map(|why| ledger.form().of(why.clone()));
    if let Some(state) = ledger.groups.freeze_mut(group, FreezeKey(())) {
        *state.frozen = why;
        *state.frozen_by = by.cloned();
    }
}

/// Returns the reason that `status` shows for a freeze window.
pub(super) fn frozen_for(name: &FreezeName) -> Reason {
    reasons::freeze_window(&name)
}

/// Returns whether the group is not frozen, or its freeze ends no later than `placed`.
pub(crate) fn ends_before(state: &GroupState, placed: &Restriction) -> bool {
    let ends = state.frozen_by.as_ref().and_then(|by| by.until);
    state.frozen.is_none()
        || placed.until.is_none_or(|until| ends.is_some_and(|ends| ends <= until))
}
