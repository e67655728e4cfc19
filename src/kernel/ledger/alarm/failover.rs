//! Notices of failovers, at apply: one when Biplane begins to move a group without being asked, and one when that has ended. They
//! come from the switchover's record, so none is too short for them. Of many at once one alarm tells: a plane that dies takes
//! hundreds of groups with it, and people need to hear of it once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::apply::{clear_alarm, raise_alarm};
use super::kind::AlarmKind;
use super::state::{Alarm, Condition};
use crate::kernel::domain::{
    GroupName, HealthState, PlaneName, ServiceName, SwitchoverId, spoken_span,
};
use crate::kernel::ledger::author::reason_suffix;
use crate::kernel::ledger::outage::months::seen_within_ms;
use crate::kernel::ledger::state::{Entry, Ledger};
use crate::kernel::ledger::{Applied, FAILBACK, WATCHED_SINCE, limits};
use crate::kernel::switchover::{Kind, State, Switchover};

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
fn few<T: ToString>(all: &[T]) -> String {
    let named = all.len().min(limits::FAILOVERS_NAMED);
    let words: Vec<String> = all[..named].iter().map(ToString::to_string).collect();
    match all.len() - named {
        0 => words.join(", "),
        more => format!("{} and {more} more", words.join(", ")),
    }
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
    let text = format!(
        "{} groups and maybe more fail over from {from} to {to}: {}; `biplane status` shows all",
        groups.len(),
        few(&groups)
    );
    let (subject, plane) = (subject(way), Some(from.clone()));
    let kind = AlarmKind::Failover;
    raise_alarm(ledger, entry, Condition { kind, subject, group: None, plane, text });
}

/// What is said when one begins.
fn begins(ledger: &Ledger, switchover: &Switchover) -> String {
    let Switchover { group, from, to, by, cause, .. } = switchover;
    if by == FAILBACK {
        return format!("{group} goes home from {from} to {to}{}", reason_suffix(cause));
    }
    let why = seen_down(ledger, switchover).unwrap_or_else(|| cause.clone());
    format!("{group} fails over from {from} to {to}{}", reason_suffix(&why))
}

/// `web is down on east (2 of 3 observers)`, by the ballots that decided.
fn seen_down(ledger: &Ledger, switchover: &Switchover) -> Option<String> {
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
    let (is, all) =
        (if services.len() == 1 { "is" } else { "are" }, config.all_observers().count());
    let (services, from) = (few(&services), &switchover.from);
    Some(format!("{services} {is} down on {from} ({least} of {all} observers)"))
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
            ledger.alarms.reword(alarm.id, text);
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
fn ended(ledger: &Ledger, alarm: &Alarm, group: &GroupName) -> Option<String> {
    let Some(switchover) =
        switchovers_since(ledger, alarm).find(|switchover| switchover.group == *group)
    else {
        return Some(format!("{group} is not moved any more: it is not in the configuration"));
    };
    let Switchover { id, from, to, outcome, by, .. } = &**switchover;
    let what = if by == FAILBACK { "way home" } else { "failover" };
    match switchover.state {
        State::Done => {
            let after = out_for(ledger, switchover).map_or_else(String::new, |ms| {
                format!(", {} after the fault at the most", spoken_span(Duration::from_millis(ms)))
            });
            Some(format!("{group} has moved from {from} to {to}, and is served there{after}"))
        }
        State::Undone => Some(format!(
            "the {what} of {group} to {to} did not work, and its route leads to {from} again{}; `biplane explain {group}` says how it \
             is now",
            reason_suffix(outcome)
        )),
        State::Stuck => Some(format!(
            "the {what} of {group} from {from} to {to} is stuck, and a person has to act{}; `biplane explain {id}` says more",
            reason_suffix(outcome)
        )),
        State::Overtaken => Some(format!(
            "another move took the place of the {what} of {group} to {to}{}",
            reason_suffix(outcome)
        )),
        _ => None,
    }
}

/// How long users were without service, at the most: from before it was seen until their new plane was verified.
fn out_for(ledger: &Ledger, switchover: &Switchover) -> Option<u64> {
    let steps = &switchover.steps;
    let detected = steps.iter().find(|step| step.step == "detected")?;
    let end = steps.iter().find(|step| matches!(&*step.step, "verified" | "accepted"))?;
    let before = seen_within_ms(ledger, &switchover.group).unwrap_or_default();
    Some(before.saturating_add(end.at.0.saturating_sub(detected.at.0)))
}

/// The same of all that one alarm tells of.
fn all_ended(ledger: &Ledger, alarm: &Alarm) -> Option<String> {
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
    let mut longest = None;
    for switchover in switchovers_since(ledger, alarm).filter(own) {
        let group = &switchover.group;
        match switchover.state {
            State::Done => {
                moved.insert(group);
                longest = longest.max(out_for(ledger, switchover));
            }
            State::Stuck => stuck.push(group),
            _ => others.push(group),
        }
    }
    let way = &alarm.condition.subject;
    let after = longest.map_or_else(String::new, |ms| {
        format!(", {} after the fault at the most", spoken_span(Duration::from_millis(ms)))
    });
    let mut text =
        format!("{} groups have moved from {way}, and are served there{after}", moved.len());
    if !stuck.is_empty() {
        text += &format!(
            "; {} stuck, and a person has to act: {}",
            if stuck.len() == 1 { "1 is".to_owned() } else { format!("{} are", stuck.len()) },
            few(&stuck)
        );
    }
    if !others.is_empty() {
        text += &format!("; {} did not move to the end: {}", others.len(), few(&others));
    }
    Some(text + "; `biplane status` shows all")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn so_many_are_named_and_further_ones_are_counted() {
        let all = [1, 2, 3, 4];
        assert_eq!(few(&all[..limits::FAILOVERS_NAMED]), "1, 2, 3");
        assert_eq!(few(&all), "1, 2, 3 and 1 more");
    }
}
