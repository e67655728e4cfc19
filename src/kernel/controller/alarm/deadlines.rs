//! The conditions for alarms about moves that have missed their deadline, or that Biplane has given up.

use biplane_model::{Origin, reasons, whole_ms};

use super::conditions::Conditions;
use crate::controller::Context;
use crate::ledger::limits::RETURN_WITHIN;
use crate::ledger::{AlarmKind, is_failback_given_up};
use crate::shift;
use crate::switchover::{State, Switchover};

pub(super) fn conditions_of_deadlines(cx: &Context, all: &mut Conditions) {
    let ledger = &cx.ledger;
    for switchover in ledger.switchovers().values().filter(|it| it.state != State::Done) {
        let Switchover { id, group, state, from, to, outcome, .. } = switchover.as_ref();
        if ledger.last_switchover(group).is_none_or(|last| last.id != *id) {
            continue;
        }
        if switchover.is_overdue(ledger.time()) {
            all.add_of_group(
                AlarmKind::Stuck,
                group,
                reasons::switchover_overdue(id, group, state),
            );
        } else if *state == State::Undone && is_failback_given_up(switchover) {
            let text = reasons::failback_given_up(id, group, to, outcome);
            all.add(AlarmKind::Standby, &format!("failback of {group}"), text).group =
                Some(group.clone());
        } else if switchover.has_expired() {
            let text = reasons::switchover_expired(id, group, from);
            let is_drill = switchover.origin.is_some_and(Origin::is_drill);
            let kind = if is_drill { AlarmKind::Drill } else { AlarmKind::Standby };
            all.add(kind, &format!("move of {group}"), text).group = Some(group.clone());
        }
    }
    // A paused shift has its alarm at once, so only a freeze can hold one unnoticed.
    for shift in ledger.shifts().running().filter(|it| it.state == shift::State::Comparing) {
        let group = &shift.group;
        let frozen = ledger.groups().get(group).and_then(|it| it.frozen_by.as_ref());
        if frozen
            .is_some_and(|it| cx.wall_now().0.saturating_sub(it.at.0) >= whole_ms(RETURN_WITHIN))
        {
            let text = reasons::shift_overdue(&shift.id, &shift.share(), group, &shift.to);
            all.add(AlarmKind::Stuck, &format!("shift of {group}"), text).group =
                Some(group.clone());
        }
    }
}
