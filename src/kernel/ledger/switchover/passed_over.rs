//! What colleagues have put in place or begun, and a person's switch passes over or ends: told before it begins, and kept in its record.

use crate::kernel::domain::{GroupName, PlaneName};
use crate::kernel::ledger::{AskState, Evidence, Ledger, Placed};
use crate::kernel::switchover::{Event, Kind, Switchover};

/// The ruleset from which on the record of a switchover keeps it.
const PASSED_OVER_SINCE: u32 = 8;

/// [`passed_over`] for a switchover that is about to begin. What it belongs to itself goes on.
pub(super) fn passed_over_by(ledger: &Ledger, switchover: &Switchover) -> Vec<String> {
    let Switchover { group, to, kind, drill, shift, .. } = switchover;
    if ledger.ruleset() < PASSED_OVER_SINCE || drill.is_some() || shift.is_some() {
        return Vec::new();
    }
    passed_over(ledger, group, to, *kind)
}

/// In words, for people: one sentence each.
pub fn passed_over(ledger: &Ledger, group: &GroupName, to: &PlaneName, kind: Kind) -> Vec<String> {
    let Some(state) = ledger.groups().get(group).filter(|_| !kind.by_ballots()) else {
        return Vec::new();
    };
    let mut all = Vec::new();
    if let Some(why) = &state.frozen {
        let placed = placed(state.frozen_by.as_ref(), why);
        all.push(format!("{group} is frozen{placed}: a manual switch moves it anyway"));
    }
    if let Some(why) = ledger.drained().get(to).filter(|_| kind == Kind::Forced) {
        let placed = placed(ledger.drains().get(to), why);
        all.push(format!("{to} is drained{placed}: a forced switch goes there anyway"));
    }
    let drill = ledger.drills().live.get(group).and_then(|id| ledger.drills().kept.get(id));
    all.extend(drill.map(|it| format!("{}, by {}, goes on, and this ends it", it.id, it.by)));
    let shift = ledger.shifts().live.get(group).and_then(|id| ledger.shifts().kept.get(id));
    all.extend(shift.map(|it| format!("{}, by {}, goes on, and this ends it", it.id, it.by)));
    let last = state.switchover.and_then(|last| ledger.switchovers().get(&last));
    let gives_way = last.filter(|last| last.state.next(Event::Overtake).is_ok());
    all.extend(
        gives_way.map(|it| {
            format!("{}, by {}, is {}, and this takes its place", it.id, it.by, it.state)
        }),
    );
    let proposed = ledger
        .approvals
        .live_proposals()
        .filter(|(ask, _)| ask.group == *group && matches!(ask.state, AskState::Open {}));
    all.extend(proposed.map(|(ask, it)| {
        let (id, by, to) = (ask.id, &it.switch.by, &ask.to);
        format!("{by} has proposed to move {group} to {to} ({id}), and this ends that")
    }));
    let unstable = ledger.facts(group, Evidence::Reports).is_some_and(|it| it.target_unstable);
    all.extend(
        unstable
            .then(|| format!("{to} went down so often of late that Biplane would not go there")),
    );
    all
}

/// ` by ann since 2026-01-02T03:04:05.678Z (release)`, as far as it is known.
fn placed(placed: Option<&Placed>, why: &str) -> String {
    let placed = placed.map(|it| format!(" by {} since {}", it.by, it.at)).unwrap_or_default();
    if why.is_empty() { placed } else { format!("{placed} ({why})") }
}
