//! Stores what users got during an outage. While they fail, the group has an outage, whatever its
//! health checks say. Since ruleset 13.

use std::sync::Arc;

use biplane_model::{
    GroupName, LedgerTime, OutageId, Reason, Stamp, SwitchoverId, Verification, VerificationResult,
    WallTime, reasons, whole_ms,
};

use super::month::OutageKey;
use super::months::{begin_outage, resume_outage};
use super::state::Outage;
use super::times::MeasuredFault;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, limits};
use crate::served::{self, Failing, UserImpact};
use crate::switchover::{State, Step};

impl Ledger {
    /// Returns the failures that the group's users have at present, as the gateways count them.
    pub fn failing(&self, group: &GroupName) -> Option<(&UserImpact, &Failing)> {
        let impact = self.open_outage(group)?.users.as_ref()?;
        Some((impact, impact.ongoing()?))
    }

    pub(crate) fn last_outage(&self, group: &GroupName) -> Option<&Outage> {
        self.open_outage(group).or_else(|| self.stored_outages().find(|it| it.group == *group))
    }

    /// Returns when the group's route or the health of its active plane last changed.
    pub(crate) fn settled_at(&self, group: &GroupName) -> WallTime {
        let latest = self.last_switchover(group).map(AsRef::as_ref);
        let steps =
            latest.into_iter().chain(self.record_of_last_move(group)).flat_map(|it| &it.steps);
        let routed = steps.filter(|it| it.step == Step::Routed || it.step == Step::Undone);
        let plane = self.routes().get(group).and_then(|it| self.settings.plane_index(&it.plane));
        let services = self.settings.group(group).into_iter().flat_map(|it| &it.services);
        let verdicts = services.filter_map(|service| self.verdict_since(service, plane?));
        routed.map(|it| it.wall).chain(verdicts).max().unwrap_or_default()
    }

    /// Returns when an outage that ends now was over for users. It takes some seconds to tell that
    /// failures have stopped.
    pub(super) fn served_since(&self, group: &GroupName) -> Stamp {
        let now = self.stamp();
        let outage = self.open_outage(group);
        let impact = outage.and_then(|it| it.users.as_ref()).filter(|it| it.failing.is_some());
        let Some((outage, last)) = outage.zip(impact.and_then(|it| it.last_failure)) else {
            return now;
        };
        let wall = last.max(self.settled_at(group)).max(outage.located.wall).min(now.wall);
        let at = LedgerTime(now.at.0.saturating_sub(now.wall.0 - wall.0)).max(outage.located.at);
        Stamp { at, wall }
    }
}

/// Stores the counts of an outage. `continued` names the outage whose earlier counts they include,
/// which must still be the group's latest. Without it, they are about the open outage or a new one.
pub(crate) fn note_impact(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    continued: Option<OutageId>,
    impact: UserImpact,
) {
    let Some(plane) = ledger.routes().get(group).map(|route| route.plane.clone()) else { return };
    let last = ledger.last_outage(group).cloned();
    let was_failing = ledger.failing(group).is_some();
    let id = match (last, continued) {
        (Some(last), Some(id)) if last.id == id => {
            if last.users.as_ref().is_some_and(|it| it.counted_until > impact.counted_until) {
                return;
            }
            if impact.ongoing().is_some() {
                reopen(ledger, &last);
            }
            id
        }
        (_, None) if impact.ongoing().is_some() && !was_failing => {
            begin_measured(ledger, group, &impact);
            let Some(outage) = ledger.open_outage(group) else { return };
            outage.id
        }
        _ => return,
    };
    let text = match (was_failing, impact.ongoing()) {
        (false, Some(failing)) => Some(reasons::users_failures_began(&plane, &failing.reason())),
        (true, None) => Some(reasons::users_failures_ended(&impact.reason())),
        _ => None,
    };
    if let Some(text) = text {
        ledger.emit(entry, EventKind::Health, Some(group.clone()), text);
        entry.applied.push(Applied::Users(group.clone()));
    }
    let Some(outage) = Arc::make_mut(&mut ledger.outages.records).kept.get_mut(&id) else { return };
    Arc::make_mut(outage).users = Some(impact.clone());
    if let Some(switchover) = outage.switchover {
        ledger.switchovers.note_users(switchover, impact.clone());
    }
    judge_last_move(ledger, entry, group, &impact);
}

/// Adds the end of a trial that has not helped to the group's open outage.
pub(crate) fn note_setback(ledger: &mut Ledger, group: &GroupName, why: &Reason) {
    let Some(id) = ledger.open_outage(group).map(|it| it.id) else { return };
    if let Some(outage) = Arc::make_mut(&mut ledger.outages.records).kept.get_mut(&id) {
        Arc::make_mut(outage).setback = Some(why.to_string());
    }
}

fn begin_measured(ledger: &mut Ledger, group: &GroupName, impact: &UserImpact) {
    if ledger.open_outage(group).is_some() {
        return;
    }
    let now = ledger.stamp();
    let before_ms = impact.first_failure.map_or(0, |first| now.wall.0.saturating_sub(first.0));
    if let Some(state) = ledger.groups.outage_mut(group, OutageKey(())) {
        *state.measured_fault = Some(MeasuredFault { detected: now.at, before_ms });
    }
    begin_outage(ledger, group, now, now);
}

fn reopen(ledger: &mut Ledger, outage: &Outage) {
    let Some(end) = outage.end else { return };
    let records = Arc::make_mut(&mut ledger.outages.records);
    records.kept.insert(outage.id, Arc::new(Outage { end: None, ..outage.clone() }));
    records.open.insert(outage.group.clone(), outage.id);
    resume_outage(ledger, outage, end);
}

/// Withdraws the verification of a switchover whose users have failed since it ended.
fn judge_last_move(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName, impact: &UserImpact) {
    let last = ledger.last_switchover(group).filter(|it| it.state == State::Done);
    let Some((last, done)) = last.and_then(|it| Some((it, it.done_step()?.wall))) else { return };
    let (Some(failing), Some(began), Some(until)) =
        (impact.ongoing(), impact.first_failure, impact.last_failure)
    else {
        return;
    };
    let is_since_move = began.0 <= done.0 + whole_ms(served::limits::SAME_OUTAGE)
        && until.0 > done.0 + whole_ms(served::limits::LASTING_AFTER_MOVE)
        && ledger.wall.0 < done.0 + whole_ms(limits::MOVE_WATCHED);
    if is_since_move {
        mark_broken(ledger, entry, last.id, reasons::users_fail_after_move(&failing.reason()));
    }
}

/// Records that a switchover's new plane does not serve the users, unless that is known already.
pub(crate) fn mark_broken(ledger: &mut Ledger, entry: &mut Entry, id: SwitchoverId, why: Reason) {
    let Some(switchover) = ledger.switchovers().get(&id).filter(|it| !it.is_broken()) else {
        return;
    };
    let known = switchover.impact.verification.as_deref().cloned().unwrap_or_default();
    let outcome = reasons::route_broken(&switchover.to, &[&why].as_slice());
    let (group, state) = (switchover.group.clone(), switchover.state);
    let verification = Verification {
        result: VerificationResult::Broken,
        users_served: false,
        broken: vec![why],
        ..known
    };
    ledger.switchovers.note_broken(id, verification, outcome.clone());
    let text = reasons::switchover_changed(&id, &state, &outcome, &None::<Reason>);
    ledger.emit(entry, EventKind::Switchover, Some(group), text);
}
