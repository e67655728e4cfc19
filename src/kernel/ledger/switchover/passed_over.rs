//! Lists the restrictions and operations of other operators that a manual switchover overrides or
//! ends. The list is shown beforehand, and stored in the switchover's record.

use biplane_model::{GroupName, PlaneName, Reason, reasons};

use crate::ledger::{AskState, Evidence, Ledger, Ruleset};
use crate::switchover::{Event, Kind, Switchover};

/// Returns `Ledger::passed_over` for a switchover that is about to start. The list is empty if the
/// switchover belongs to a drill or a shift, because it does not end that operation.
pub(super) fn passed_over_by(ledger: &Ledger, switchover: &Switchover) -> Vec<Reason> {
    let Switchover { group, to, kind, drill, shift, .. } = switchover;
    if !ledger.has(Ruleset::V8) || drill.is_some() || shift.is_some() {
        return Vec::new();
    }
    ledger.passed_over(group, to, *kind)
}

impl Ledger {
    /// Returns one reason for each restriction that a manual switchover would ignore, and each
    /// operation that it would end.
    pub fn passed_over(&self, group: &GroupName, to: &PlaneName, kind: Kind) -> Vec<Reason> {
        let Some(state) = self.groups().get(group).filter(|_| !kind.by_ballots()) else {
            return Vec::new();
        };
        let mut all = Vec::new();
        if let Some(why) = &state.frozen {
            let (by, since) = state.frozen_by.as_ref().map(|it| (&it.by, it.at)).unzip();
            all.push(reasons::ignores_freeze(&group, &by, &since, &why));
        }
        if let Some(why) = self.drained().get(to).filter(|_| kind == Kind::Forced) {
            let (by, since) = self.drains().get(to).map(|it| (&it.by, it.at)).unzip();
            all.push(reasons::ignores_drain(&to, &by, &since, &why));
        }
        let drill = self.drills().running_for(group);
        all.extend(drill.map(|it| reasons::ends_operation(&it.id, &it.by)));
        let shift = self.shifts().running_for(group);
        all.extend(shift.map(|it| reasons::ends_operation(&it.id, &it.by)));
        let last = state.switchover.and_then(|last| self.switchovers().get(&last));
        let gives_way = last.filter(|last| last.state.next(Event::Overtake).is_ok());
        all.extend(gives_way.map(|it| reasons::replaces_switchover(&it.id, &it.by, &it.state)));
        let proposed = self
            .approvals
            .live_proposals()
            .filter(|(ask, _)| ask.group == *group && matches!(ask.state, AskState::Open {}));
        all.extend(proposed.map(|(ask, it)| {
            let id = ask.id;
            let by = &it.switch.by;
            let to = &ask.to;
            reasons::ends_proposal(&by, &group, &to, &id)
        }));
        let unstable =
            self.facts_toward(group, to, Evidence::Reports).is_some_and(|it| it.target_unstable);
        all.extend(unstable.then(|| reasons::ignores_flapping(&to)));
        all
    }
}
