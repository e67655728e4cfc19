//! Drills in which gateways inject a fault: its size, its end, and the evidence that it causes.
//!
//! Evidence of errors that names a drill never makes a plane count as really failed. It starts the simulated
//! outage of that drill instead, so the failover is marked as the drill's, and uses neither budget
//! nor cooldown.

use biplane_model::{
    DrillId, GroupName, InjectedFault, LedgerTime, Reason, Verdict, WallTime, reasons, whole_ms,
};

use super::next::{NextDrillStep, reported};
use super::relief::failed_relief;
use crate::drill::{Drill, DrillFault, DrillKind, FaultRequest, State, limits};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Evidence};
use crate::policy::{Decision, PlaneSum};

/// The comparison judges the median response time, which only a delay of more than this percentage
/// of the requests moves.
const MEDIAN_PERCENT: u8 = 50;

/// A change to the fault of a drill.
#[derive(Debug)]
pub(crate) enum FaultStep {
    /// The controllers have this evidence of the fault.
    Noticed(Reason),
    /// Gateways must stop injecting it.
    Withdraw,
}

impl Ledger {
    /// Returns the drill whose fault gateways inject into the group's requests.
    pub fn injecting(&self, group: &GroupName) -> Option<DrillId> {
        let drill = self.drills().running_for(group)?;
        drill.live_fault().map(|_| drill.id)
    }

    /// Returns the drill that fails the group's requests. Errors during a `delay` drill are real.
    pub(crate) fn injecting_errors(&self, group: &GroupName) -> Option<DrillId> {
        let drill = self.drills().running_for(group).filter(|it| it.kind == DrillKind::Errors)?;
        drill.live_fault().map(|_| drill.id)
    }

    /// Returns the fault that gateways inject into the group's requests.
    pub fn injected_fault(&self, group: &GroupName) -> Option<InjectedFault> {
        let drill = self.drills().running_for(group)?;
        let &DrillFault { percent, delay_ms, for_ms, .. } = drill.live_fault()?;
        let until = WallTime(drill.began.wall.0.saturating_add(for_ms));
        Some(InjectedFault {
            drill: drill.id,
            plane: drill.home.clone(),
            percent,
            delay_ms,
            for_ms,
            until,
        })
    }

    /// Returns whether requests that have failed for this long began to fail before a drill's fault
    /// was withdrawn. Gateways count afresh from then on, so such an observation is outdated.
    pub(crate) fn began_in_drill(&self, group: &GroupName, failing_ms: u64) -> bool {
        let drills = self.drills().kept.values().rev();
        let mut drills = drills.filter(|it| it.group == *group && it.kind == DrillKind::Errors);
        let Some(ended) = drills.find_map(|drill| drill.fault.as_ref()?.ended) else {
            return false;
        };
        // Ledger time may lag, so the comparison must not hold back real evidence for long.
        let since = self.time.since(ended.at);
        since < limits::FAULT_OBSERVED && failing_ms > whole_ms(since)
    }

    /// Returns the fault of a drill of this kind, if it has one. Fills in the defaults, and applies
    /// the limits.
    pub(crate) fn fault_of(
        &self,
        group: &GroupName,
        kind: DrillKind,
        wanted: FaultRequest,
        goal_ms: Option<u64>,
    ) -> Option<DrillFault> {
        let (percent, delay_ms, lasts) = match kind {
            DrillKind::Errors => {
                let max_errors = self.settings.group(group)?.policy.max_errors.unwrap_or_default();
                (max_errors.saturating_mul(2).max(limits::ERRORS_PERCENT), None, limits::ERRORS_FOR)
            }
            DrillKind::Delay => {
                let delay_ms = wanted.delay_ms.unwrap_or_else(|| whole_ms(limits::DELAY));
                (100, Some(delay_ms.min(whole_ms(limits::DELAY_MAX))), limits::DELAY_FOR)
            }
            DrillKind::Switch | DrillKind::Outage | DrillKind::Controllers | DrillKind::DryRun => {
                return None;
            }
        };
        let for_ms =
            wanted.for_ms.unwrap_or_else(|| whole_ms(lasts).max(goal_ms.unwrap_or_default()));
        Some(DrillFault {
            percent: wanted.percent.unwrap_or(percent).min(100),
            delay_ms,
            for_ms: for_ms.min(whole_ms(limits::FAULT_MAX)),
            noticed_ms: None,
            evidence: Reason::default(),
            ask: None,
            shift: None,
            ended: None,
        })
    }

    /// Returns an obstacle if the fault affects too few requests to be noticed.
    pub(crate) fn too_small(&self, group: &GroupName, fault: &DrillFault) -> Option<Reason> {
        let percent = fault.percent;
        if fault.delay_ms.is_some() {
            return (percent <= MEDIAN_PERCENT).then(|| reasons::fault_below_median(&percent));
        }
        let max_errors = self.settings.group(group)?.policy.max_errors?;
        (percent < 100 && percent <= max_errors)
            .then(|| reasons::fault_below_max_errors(&percent, &max_errors))
    }

    /// Returns an obstacle if the group's policy would ignore the fault of a drill of this kind.
    pub(super) fn ignores_fault(&self, group: &GroupName, kind: DrillKind) -> Option<Reason> {
        let policy = &self.settings.group(group)?.policy;
        match kind {
            DrillKind::Errors if policy.max_errors.is_none() => {
                Some(reasons::fault_without_max_errors(group))
            }
            DrillKind::Delay if policy.when_slow.is_none() => {
                Some(reasons::fault_without_when_slow(group))
            }
            _ => None,
        }
    }
}

/// Returns the current evidence that the drill's fault has caused.
pub(super) fn evidence_of(ledger: &Ledger, drill: &Drill) -> Option<Reason> {
    drill.live_fault()?;
    let errors = ledger.errors_of(&drill.group, Some(drill.id))?;
    Some(errors.proof.reason(&drill.home, &drill.to))
}

/// Returns the ledger time at which the fault ends in any case.
pub(super) const fn end_of(began: LedgerTime, fault: &DrillFault) -> LedgerTime {
    LedgerTime(began.0.saturating_add(fault.for_ms))
}

/// Returns the next change to the drill's fault, if it has one that is still injected.
pub(super) fn next_of_fault(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    let fault = drill.live_fault()?;
    if fault.noticed_ms.is_none()
        && let Some(evidence) = evidence_of(ledger, drill)
    {
        return Some(NextDrillStep::Fault(FaultStep::Noticed(evidence)));
    }
    let has_left = ledger.routes().get(&drill.group).is_none_or(|route| route.plane != drill.home);
    let over = has_left
        || drill.state != State::Leaving
        || drill.trouble.is_some()
        || drill.cut_short.is_some()
        || end_of(drill.began.at, fault) <= ledger.time
        || real_trouble(ledger, drill).is_some();
    over.then_some(NextDrillStep::Fault(FaultStep::Withdraw))
}

/// Returns why users must be spared the fault: a plane has really failed, or the other one is excluded.
fn real_trouble(ledger: &Ledger, drill: &Drill) -> Option<Reason> {
    let down = [&drill.home, &drill.to].into_iter().find_map(|plane| {
        let sum = reported(ledger, drill, plane).filter(PlaneSum::fails)?;
        Some(reasons::drill_home_down(plane, &sum.reason()))
    });
    // Once a shift has begun, the failures may be those of its target, which the shift judges.
    let only_delays =
        drill.fault.as_ref().is_some_and(|it| it.delay_ms.is_some() && it.shift.is_none());
    let failing = ledger.failing(&drill.group).filter(|_| only_delays);
    let down = down.or_else(|| Some(reasons::drill_home_down(&drill.home, &failing?.1.reason())));
    let excluded = ledger.drained().contains_key(&drill.to);
    down.or_else(|| excluded.then(|| reasons::fault_target_excluded(&drill.to)))
}

/// Returns the end of a drill with a fault whose switchover has not begun, or `None` while it
/// waits.
pub(super) fn next_of_unmoved(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    let Drill { group, to, .. } = drill;
    let end = |verdict, why| Some(NextDrillStep::End(verdict, why));
    if let Some(why) = &ledger.groups().get(group)?.frozen {
        return end(Verdict::Interrupted, reasons::drill_frozen(why));
    }
    if let Some(why) = real_trouble(ledger, drill) {
        return end(Verdict::Interrupted, why);
    }
    if let Some((ask, done)) = ledger.denied(group) {
        return end(Verdict::Interrupted, reasons::drill_denied(&done.by, &ask.id));
    }
    if let Some(why) = &drill.trouble {
        let never_injected = why.is(&reasons::fault_without_gateway(group));
        return end(if never_injected { Verdict::Refused } else { Verdict::Failed }, why.clone());
    }
    if let Some((verdict, why)) = failed_relief(ledger, drill) {
        return end(verdict, why);
    }
    let fault = drill.fault.as_ref()?;
    let within = ledger.settings.group(group)?.abort.as_ref().and_then(|abort| abort.within);
    if let Some(within) = within.filter(|within| drill.began.at + *within <= ledger.time) {
        return end(Verdict::Failed, reasons::drill_late(to, &within));
    }
    fault.ended?;
    let Some(noticed) = fault.noticed_ms else {
        return end(Verdict::Failed, reasons::fault_not_noticed(&fault.for_ms));
    };
    end(
        Verdict::Failed,
        reasons::fault_not_escaped(&noticed, &fault.for_ms, &held_by(ledger, drill)),
    )
}

/// Returns what has kept a group on its plane although the fault was noticed, if that is known.
fn held_by(ledger: &Ledger, drill: &Drill) -> Option<Reason> {
    let fault = drill.fault.as_ref()?;
    if let Some(shift) = fault.shift {
        return Some(reasons::in_progress(&shift));
    }
    let ask = fault.ask.or(ledger.groups().get(&drill.group)?.ask);
    if let Some(ask) = ask.filter(|ask| ask.index >= drill.id.index) {
        return Some(reasons::fault_not_approved(&ask));
    }
    let mut facts = ledger.facts(&drill.group, Evidence::Reports)?;
    facts.source.rehearse();
    facts.two_sites_voted = true;
    match crate::policy::decide(&facts) {
        Decision::Hold(holds) => Some(reasons::several(&holds)),
        _ => None,
    }
}

impl FaultStep {
    /// Records the change, and tells operators and gateways.
    pub(super) fn apply(self, ledger: &mut Ledger, entry: &mut Entry, drill: &Drill) {
        let (id, stamp) = (drill.id, ledger.stamp());
        let text = match self {
            Self::Noticed(evidence) => {
                let after = stamp.at.0.saturating_sub(drill.began.at.0);
                let text = reasons::fault_noticed(&id, &after, &evidence);
                ledger.drills.change_fault(id, |fault| {
                    (fault.noticed_ms, fault.evidence) = (Some(after), evidence);
                });
                text
            }
            Self::Withdraw => {
                ledger.drills.change_fault(id, |fault| fault.ended = Some(stamp));
                ledger.routing.revise(entry.index);
                entry.applied.push(Applied::Users(drill.group.clone()));
                reasons::fault_withdrawn(&id, &drill.home)
            }
        };
        ledger.emit(entry, EventKind::Drill, Some(drill.group.clone()), text);
    }
}
