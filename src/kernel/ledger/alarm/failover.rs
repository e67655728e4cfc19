//! Notices of failovers, at apply: one when Biplane begins to move a group without being asked, and one when that has ended. They
//! come from the switchover's record, so none is too short for them. Of many at once one alarm tells: a plane that dies takes
//! hundreds of groups with it, and people need to hear of it once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::apply::{clear_alarm, raise_alarm};
use super::kind::AlarmKind;
use super::state::{Alarm, Condition};
use crate::domain::{
    Field, GroupName, HealthState, PlaneName, Reason, ServiceName, SwitchoverId,
    VerificationResult, reasons,
};
use crate::ledger::outage::times::seen_within_ms;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, FAILBACK, WATCHED_SINCE, limits};
use crate::switchover::{FailedCheck, Kind, State, Switchover};

/// Whether nobody asked for it.
fn unasked(switchover: &Switchover) -> bool {
    let by_itself = switchover.kind == Kind::Automatic || switchover.by == FAILBACK;
    by_itself && switchover.drill.is_none()
}

/// From where to where.
type Way = (PlaneName, PlaneName);

fn way(switchover: &Switchover) -> Way {
    (switchover.from.clone(), switchover.to.clone())
}

/// The subject of the alarm that tells of many.
fn subject((from, to): &Way) -> String {
    format!("{from} to {to}")
}

/// The first few, and how many more there are.
fn few<T: Field>(all: &[T]) -> Reason {
    let named = all.len().min(limits::FAILOVERS_NAMED);
    let more = (all.len() > named).then_some(all.len() - named);
    reasons::first_names(&&all[..named], &more)
}

/// An entry is applied: what it means for the notices of failovers.
pub(crate) fn tell_failovers(ledger: &mut Ledger, entry: &mut Entry) {
    let concerns = |applied: &Applied| {
        matches!(applied, Applied::Switchover(_) | Applied::Configured | Applied::Routed(_))
    };
    if ledger.ruleset() < WATCHED_SINCE || !entry.applied.iter().any(concerns) {
        return;
    }
    end_failovers(ledger, entry);
    let first = SwitchoverId { index: entry.index, nth: 0 };
    let mut begun: BTreeMap<Way, Vec<Arc<Switchover>>> = BTreeMap::new();
    for (_, switchover) in ledger.switchovers().range(first..) {
        if unasked(switchover) && !switchover.state.ended() {
            begun.entry(way(switchover)).or_default().push(Arc::clone(switchover));
        }
    }
    for (way, switchovers) in begun {
        begin_failovers(ledger, entry, &way, &switchovers);
    }
}

/// A few have an alarm each. Those of a crowd share one, and so do all that follow on the same way while it is open.
fn begin_failovers(ledger: &mut Ledger, entry: &mut Entry, way: &Way, begun: &[Arc<Switchover>]) {
    let open = ledger.alarms_kept().of_kind(AlarmKind::Failover);
    let on_way = open.filter(|alarm| alarm.condition.plane.as_ref() == Some(&way.0));
    let (single, shared): (Vec<_>, Vec<_>) =
        on_way.partition(|alarm| alarm.condition.group.is_some());
    if !shared.is_empty() {
        return;
    }
    if single.len() + begun.len() <= limits::FAILOVERS_TOLD {
        for switchover in begun {
            let condition = Condition {
                kind: AlarmKind::Failover,
                subject: switchover.group.to_string(),
                group: Some(switchover.group.clone()),
                plane: Some(switchover.from.clone()),
                text: begins(ledger, switchover),
            };
            raise_alarm(ledger, entry, condition);
        }
        return;
    }
    let groups: Vec<&GroupName> = begun.iter().map(|switchover| &switchover.group).collect();
    let (from, to) = way;
    let text = reasons::failovers_started(&groups.len(), &from, &to, &few(&groups));
    let checks = begun.iter().filter_map(|switchover| switchover.impact.failed_checks.first());
    let text =
        text.with_detail(checks.take(limits::FAILED_CHECKS_KEPT).collect::<Vec<_>>().reason());
    let (subject, plane) = (subject(way), Some(from.clone()));
    let kind = AlarmKind::Failover;
    raise_alarm(ledger, entry, Condition { kind, subject, group: None, plane, text });
}

/// What is said when one begins.
fn begins(ledger: &Ledger, switchover: &Switchover) -> Reason {
    let Switchover { group, from, to, by, cause, .. } = switchover;
    if by == FAILBACK {
        return reasons::failback_started(&group, &from, &to, &cause);
    }
    let why = seen_down(ledger, switchover).unwrap_or_else(|| cause.clone());
    reasons::failover_started(&group, &from, &to, &why)
}

/// `web is down on east (2 of 3 observers)`, by the ballots that decided.
fn seen_down(ledger: &Ledger, switchover: &Switchover) -> Option<Reason> {
    let config = ledger.config()?;
    let plane = config.plane_index(&switchover.from)?;
    let mut down: BTreeMap<&ServiceName, usize> = BTreeMap::new();
    for services in switchover.ballots.values() {
        for (service, states) in services {
            if matches!(states.0[plane], HealthState::Down | HealthState::Degraded) {
                *down.entry(service).or_default() += 1;
            }
        }
    }
    let least = down.values().min()?;
    let services: Vec<&ServiceName> = down.keys().copied().collect();
    let (count, observers) = (services.len(), config.all_observers().count());
    let (services, from) = (few(&services), &switchover.from);
    let checks = FailedCheck::brief(&switchover.impact.failed_checks);
    Some(reasons::services_down(&services, &count, &from, &least, &observers).with_detail(checks))
}

fn end_failovers(ledger: &mut Ledger, entry: &mut Entry) {
    let open: Vec<Arc<Alarm>> =
        ledger.alarms_kept().of_kind(AlarmKind::Failover).cloned().collect();
    for alarm in open {
        let said = match &alarm.condition.group {
            Some(group) => ended(ledger, &alarm, group),
            None => all_ended(ledger, &alarm),
        };
        if let Some(text) = said {
            ledger.alarms.reword(alarm.id, ledger.bounded(text));
            clear_alarm(ledger, entry, alarm.id);
        }
    }
}

/// The switchovers of which an alarm tells: those that began with it, and later ones.
fn switchovers_since<'a>(
    ledger: &'a Ledger,
    alarm: &Alarm,
) -> impl DoubleEndedIterator<Item = &'a Arc<Switchover>> {
    let first = SwitchoverId { index: alarm.id.index, nth: 0 };
    ledger.switchovers().range(first..).map(|(_, switchover)| switchover)
}

/// What is said when the failover of one group has ended; nothing while it goes on.
fn ended(ledger: &Ledger, alarm: &Alarm, group: &GroupName) -> Option<Reason> {
    let Some(switchover) =
        switchovers_since(ledger, alarm).find(|switchover| switchover.group == *group)
    else {
        return Some(reasons::failover_group_removed(&group));
    };
    let Switchover { id, from, to, outcome, by, .. } = &**switchover;
    let what = if by == FAILBACK { reasons::failback() } else { reasons::failover() };
    match switchover.state {
        State::Done => Some(match switchover.impact.verification.as_deref() {
            Some(found) if found.is_broken() => {
                reasons::failover_done_broken(&group, &from, &to, &found.broken)
            }
            Some(found) if found.result == VerificationResult::Unverified => {
                reasons::failover_done_unverified(&group, &from, &to, &found.unproven)
            }
            _ => reasons::failover_done(&group, &from, &to, &out_for(ledger, switchover)),
        }),
        State::Undone => Some(reasons::failover_undone(&what, &group, &to, &from, &outcome)),
        State::Stuck => Some(reasons::failover_stuck(&what, &group, &from, &to, &outcome, &id)),
        State::Overtaken => Some(reasons::failover_overtaken(&what, &group, &to, &outcome)),
        _ => None,
    }
}

/// How long users were without service, at the most: from before it was seen until their new plane was verified.
fn out_for(ledger: &Ledger, switchover: &Switchover) -> Option<u64> {
    let detected = switchover.steps.iter().find(|step| step.step == "detected")?;
    let end = switchover.done_step()?;
    let before = seen_within_ms(ledger, &switchover.group).unwrap_or_default();
    Some(before.saturating_add(end.at.0.saturating_sub(detected.at.0)))
}

/// The same of all that one alarm tells of.
fn all_ended(ledger: &Ledger, alarm: &Alarm) -> Option<Reason> {
    let own = |switchover: &&Arc<Switchover>| {
        unasked(switchover) && alarm.condition.subject == subject(&way(switchover))
    };
    // The last to begin are the last to end.
    if switchovers_since(ledger, alarm)
        .rev()
        .filter(own)
        .any(|switchover| !switchover.state.ended())
    {
        return None;
    }
    let (mut moved, mut stuck, mut others) = (BTreeSet::new(), Vec::new(), Vec::new());
    let (mut longest, mut unverified, mut broken) = (None, Vec::new(), Vec::new());
    for switchover in switchovers_since(ledger, alarm).filter(own) {
        let group = &switchover.group;
        match switchover.state {
            State::Done => {
                moved.insert(group);
                match switchover.impact.verification.as_ref().map(|it| it.result) {
                    Some(VerificationResult::Unverified) => unverified.push(group),
                    Some(VerificationResult::Broken) => broken.push(group),
                    Some(VerificationResult::Verified) | None => {}
                }
                longest = longest.max(out_for(ledger, switchover));
            }
            State::Stuck => stuck.push(group),
            _ => others.push(group),
        }
    }
    let way = &alarm.condition.subject;
    let stuck = (!stuck.is_empty()).then(|| reasons::failovers_stuck(&stuck.len(), &few(&stuck)));
    let unfinished =
        (!others.is_empty()).then(|| reasons::failovers_unfinished(&others.len(), &few(&others)));
    if unverified.is_empty() && broken.is_empty() {
        return Some(reasons::failovers_done(&moved.len(), &way, &longest, &stuck, &unfinished));
    }
    let verified = moved.len().saturating_sub(unverified.len() + broken.len());
    let [unverified, broken] = [unverified, broken].map(|it| (!it.is_empty()).then(|| few(&it)));
    Some(reasons::failovers_not_verified(
        &moved.len(),
        &way,
        &verified,
        &unverified,
        &broken,
        &stuck,
        &unfinished,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn so_many_are_named_and_further_ones_are_counted() {
        let all = [1_u8, 2, 3, 4];
        assert_eq!(few(&all[..limits::FAILOVERS_NAMED]), "1, 2, 3");
        assert_eq!(few(&all), "1, 2, 3 and 1 more");
    }
}
