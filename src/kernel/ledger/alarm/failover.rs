//! Maintains the `failover` alarm, which notifies receivers when Biplane starts to move a group on
//! its own and when that move ends.
//!
//! The alarm derives from the switchover's record, so it misses no failover, however brief. Many
//! simultaneous failovers share one alarm, because a failed plane can move hundreds of groups and
//! operators need only one message. Alertmanager and the receivers of teams also get one for each
//! group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    Field, GroupName, HealthState, PlaneName, Reason, ReasonKind, ServiceName, SwitchoverId,
    VerificationResult, reasons, whole_ms,
};

use super::apply::{clear_alarm, needs_each_alarm, raise_alarm};
use super::kind::AlarmKind;
use super::state::{Alarm, Condition};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::users::errors::left_for_user_errors;
use crate::ledger::{Applied, Ruleset, limits};
use crate::switchover::{FailedCheck, Kind, State, Step, Switchover};

/// Returns whether Biplane started the switchover on its own, as a failover or failback outside a
/// drill.
fn is_self_initiated(ledger: &Ledger, switchover: &Switchover) -> bool {
    let ends_trial =
        left_for_user_errors(switchover) && ledger.is_automatic_relief(switchover.shift);
    let by_itself = switchover.kind == Kind::Automatic || switchover.is_failback() || ends_trial;
    by_itself && switchover.drill.is_none()
}

/// The source and target planes of a switchover.
type PlanePair = (PlaneName, PlaneName);

fn way(switchover: &Switchover) -> PlanePair {
    (switchover.from.clone(), switchover.to.clone())
}

/// Returns the subject of the shared alarm for failovers in this direction.
fn subject((from, to): &PlanePair) -> String {
    format!("{from} to {to}")
}

/// Returns the first few items, and the number of the rest.
fn first_few<T: Field>(all: &[T]) -> Reason {
    let named = all.len().min(limits::FAILOVERS_NAMED);
    let more = (all.len() > named).then_some(all.len() - named);
    reasons::first_names(&&all[..named], &more)
}

/// Raises and clears `failover` alarms after an entry is applied.
pub(crate) fn update_failover_alarms(ledger: &mut Ledger, entry: &mut Entry) {
    let concerns = |applied: &Applied| {
        matches!(applied, Applied::Switchover(_) | Applied::Configured | Applied::Routed(_))
    };
    if !ledger.has(Ruleset::V8) || !entry.applied.iter().any(concerns) {
        return;
    }
    end_failovers(ledger, entry);
    let first = SwitchoverId { index: entry.index, nth: 0 };
    let mut begun: BTreeMap<PlanePair, Vec<Arc<Switchover>>> = BTreeMap::new();
    for (_, switchover) in ledger.switchovers().range(first..) {
        if is_self_initiated(ledger, switchover) && !switchover.state.ended() {
            begun.entry(way(switchover)).or_default().push(Arc::clone(switchover));
        }
    }
    for (way, switchovers) in begun {
        begin_failovers(ledger, entry, &way, &switchovers);
    }
}

/// Raises alarms for new failovers. A few get an alarm each. More share one alarm, which also
/// covers later failovers in the same direction while it is open.
fn begin_failovers(
    ledger: &mut Ledger,
    entry: &mut Entry,
    way: &PlanePair,
    begun: &[Arc<Switchover>],
) {
    let open = ledger.alarms_kept().of_kind(AlarmKind::Failover);
    let on_way = open.filter(|alarm| alarm.condition.plane.as_ref() == Some(&way.0));
    let (single, shared): (Vec<_>, Vec<_>) =
        on_way.partition(|alarm| alarm.condition.group.is_some());
    let mut shared = shared.first().map(|alarm| alarm.id);
    if shared.is_none() && single.len() + begun.len() > limits::FAILOVERS_TOLD {
        shared = Some(raise_alarm(ledger, entry, shared_condition(way, begun), None));
    }
    let own_alarms = match shared {
        None => begun.len(),
        // Keep room for the shared alarm of the other direction.
        Some(_) if needs_each_alarm(ledger) => ledger
            .alarms_kept()
            .room_for(AlarmKind::Failover)
            .saturating_sub(limits::FAILOVERS_TOLD + 1),
        Some(_) => 0,
    };
    for switchover in begun.iter().take(own_alarms) {
        let condition = Condition {
            kind: AlarmKind::Failover,
            subject: switchover.group.to_string(),
            group: Some(switchover.group.clone()),
            plane: Some(switchover.from.clone()),
            text: start_text(ledger, switchover),
        };
        raise_alarm(ledger, entry, condition, shared);
    }
}

fn shared_condition(way: &PlanePair, begun: &[Arc<Switchover>]) -> Condition {
    let groups: Vec<&GroupName> = begun.iter().map(|switchover| &switchover.group).collect();
    let (from, to) = way;
    let text = reasons::failovers_started(&groups.len(), &from, &to, &first_few(&groups));
    let checks = begun.iter().filter_map(|switchover| switchover.impact.failed_checks.first());
    let text =
        text.with_detail(checks.take(limits::FAILED_CHECKS_KEPT).collect::<Vec<_>>().reason());
    let subject = subject(way);
    let plane = Some(from.clone());
    let kind = AlarmKind::Failover;
    Condition { kind, subject, group: None, plane, text }
}

/// Returns the alarm text for the start of a failover or failback.
fn start_text(ledger: &Ledger, switchover: &Switchover) -> Reason {
    let Switchover { group, from, to, cause, .. } = switchover;
    if switchover.is_failback() {
        return reasons::failback_started(&group, &from, &to, &cause);
    }
    let why =
        seen_down(ledger, switchover).filter(|_| !cause.is_kind(ReasonKind::ApplicationBroken));
    let why = why.unwrap_or_else(|| cause.clone());
    reasons::failover_started(&group, &from, &to, &why)
}

/// Returns a text such as `web is down on east (2 of 3 observers)`, from the health votes that
/// decided the failover.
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
    let observers = config.all_observers().count();
    if ledger.has(Ruleset::V13) {
        // A service that only a minority has voted on did not decide the failover.
        down.retain(|_, votes| 2 * *votes > observers);
    }
    let least = down.values().min()?;
    let services: Vec<&ServiceName> = down.keys().copied().collect();
    let count = services.len();
    let services = first_few(&services);
    let from = &switchover.from;
    let checks = FailedCheck::brief(&switchover.impact.failed_checks);
    Some(reasons::services_down(&services, &count, &from, &least, &observers).with_detail(checks))
}

fn end_failovers(ledger: &mut Ledger, entry: &mut Entry) {
    let open: Vec<Arc<Alarm>> =
        ledger.alarms_kept().of_kind(AlarmKind::Failover).cloned().collect();
    for alarm in open {
        let ending = match &alarm.condition.group {
            Some(group) => end_text(ledger, &alarm, group),
            None => shared_end_text(ledger, &alarm),
        };
        if let Some(text) = ending {
            ledger.alarms.reword(alarm.id, ledger.bounded(text));
            clear_alarm(ledger, entry, alarm.id);
        }
    }
}

/// Returns the switchovers that started in the alarm's entry or later.
fn switchovers_since<'a>(
    ledger: &'a Ledger,
    alarm: &Alarm,
) -> impl DoubleEndedIterator<Item = &'a Arc<Switchover>> {
    let first = SwitchoverId { index: alarm.id.index, nth: 0 };
    ledger.switchovers().range(first..).map(|(_, switchover)| switchover)
}

/// Returns the closing text for one group's failover, or `None` while it is in progress.
fn end_text(ledger: &Ledger, alarm: &Alarm, group: &GroupName) -> Option<Reason> {
    // The search would take long while thousands of groups fail over.
    let last = ledger.last_switchover(group).filter(|it| it.id.index == alarm.id.index);
    let last = last.filter(|_| ledger.alarms_kept().covered.contains_key(&alarm.id));
    let search = || switchovers_since(ledger, alarm).find(|switchover| switchover.group == *group);
    let Some(switchover) = last.or_else(search) else {
        return Some(reasons::failover_group_removed(&group));
    };
    let Switchover { id, from, to, outcome, .. } = &**switchover;
    let what = if switchover.is_failback() { reasons::failback() } else { reasons::failover() };
    match switchover.state {
        State::Done => Some(match switchover.impact.verification.as_deref() {
            Some(found) if found.is_broken() => {
                reasons::failover_done_broken(&group, &from, &to, &found.broken)
            }
            Some(found) if found.result == VerificationResult::Unverified => {
                reasons::failover_done_unverified(&group, &from, &to, &found.unproven)
            }
            _ if ledger.watched_move(group).is_some_and(|(_, it, _)| it.id == *id) => {
                reasons::trial_moved(&group, &from, &to, &whole_ms(limits::MOVE_WATCHED))
            }
            _ if ledger.has(Ruleset::V14) => {
                let bound = max_outage_ms(ledger, switchover);
                reasons::failover_served(&group, &from, &to, &recovery_ms(switchover), &bound)
            }
            _ => reasons::failover_done(&group, &from, &to, &max_outage_ms(ledger, switchover)),
        }),
        State::Undone => Some(reasons::failover_undone(&what, &group, &to, &from, &outcome)),
        State::Stuck => Some(reasons::failover_stuck(&what, &group, &from, &to, &outcome, &id)),
        State::Overtaken => Some(reasons::failover_overtaken(&what, &group, &to, &outcome)),
        _ => None,
    }
}

/// Returns the milliseconds from the detection of the fault until the new plane was verified.
fn recovery_ms(switchover: &Switchover) -> Option<u64> {
    let detected = switchover.steps.iter().find(|step| step.step == Step::Detected)?;
    Some(switchover.done_step()?.at.0.saturating_sub(detected.at.0))
}

/// Returns an upper bound on the outage in milliseconds: from the earliest time that the fault can
/// have begun until the new plane was verified.
fn max_outage_ms(ledger: &Ledger, switchover: &Switchover) -> Option<u64> {
    let measured = switchover.impact.seen_within_ms;
    let before = measured.or_else(|| ledger.seen_within_ms(&switchover.group)).unwrap_or_default();
    Some(before.saturating_add(recovery_ms(switchover)?))
}

/// Returns the closing text for a shared alarm, or `None` while any of its failovers is in
/// progress.
fn shared_end_text(ledger: &Ledger, alarm: &Alarm) -> Option<Reason> {
    let own = |switchover: &&Arc<Switchover>| {
        is_self_initiated(ledger, switchover)
            && alarm.condition.subject == subject(&way(switchover))
    };
    // Search from the newest, which is the most likely to be still running.
    if switchovers_since(ledger, alarm)
        .rev()
        .filter(own)
        .any(|switchover| !switchover.state.ended())
    {
        return None;
    }
    let mut moved = BTreeSet::new();
    let mut stuck = Vec::new();
    let mut others = Vec::new();
    let mut longest = None;
    let mut slowest = None;
    let mut unverified = Vec::new();
    let mut broken = Vec::new();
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
                slowest = slowest.max(recovery_ms(switchover));
                longest = longest.max(max_outage_ms(ledger, switchover));
            }
            State::Stuck => stuck.push(group),
            _ => others.push(group),
        }
    }
    let way = &alarm.condition.subject;
    let stuck =
        (!stuck.is_empty()).then(|| reasons::failovers_stuck(&stuck.len(), &first_few(&stuck)));
    let unfinished = (!others.is_empty())
        .then(|| reasons::failovers_unfinished(&others.len(), &first_few(&others)));
    if unverified.is_empty() && broken.is_empty() {
        let count = moved.len();
        return Some(if ledger.has(Ruleset::V14) {
            reasons::failovers_served(&count, &way, &slowest, &longest, &stuck, &unfinished)
        } else {
            reasons::failovers_done(&count, &way, &longest, &stuck, &unfinished)
        });
    }
    let verified = moved.len().saturating_sub(unverified.len() + broken.len());
    let [unverified, broken] =
        [unverified, broken].map(|it| (!it.is_empty()).then(|| first_few(&it)));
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
    fn names_beyond_the_limit_are_only_counted() {
        let all = [1_u8, 2, 3, 4];
        assert_eq!(first_few(&all[..limits::FAILOVERS_NAMED]), "1, 2, 3");
        assert_eq!(first_few(&all), "1, 2, 3 and 1 more");
    }
}
