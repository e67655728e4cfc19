//! Applies the commands about alarms. The leader raises and clears them, and operators acknowledge
//! them. Each change queues a notification (notice), which is retained until every receiver has it.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{AlarmId, EventId, GroupName, NotifyName, reasons};

use super::incident::incident_of;
use super::kind::AlarmKind;
use super::site::{covering, needing_person};
use super::state::{Alarm, Condition, Notice, Phase, Readers};
use crate::ledger::author::{Attribution, shortened};
use crate::ledger::round::reports::forget_flaps;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::budget::reset_budget;
use crate::ledger::{Applied, EventKind, Outcome, RefusalReason, Ruleset, limits};

impl Ledger {
    /// Returns whether the text of an open alarm of this kind follows its condition.
    pub(crate) fn rewords(&self, kind: AlarmKind) -> bool {
        kind.is_reworded() || (kind == AlarmKind::Certificate && self.has(Ruleset::V14))
    }
}

/// Raises and clears alarms for the leader. Raising an open alarm or clearing a closed one does
/// nothing, except that some kinds have their text updated.
pub(crate) fn update_alarms(
    ledger: &mut Ledger,
    entry: &mut Entry,
    raised: Vec<Condition>,
    cleared: Vec<AlarmId>,
) {
    for id in cleared {
        clear_alarm(ledger, entry, id);
    }
    uncover_alarms(ledger, entry);
    unmute_tickets(ledger, entry);
    let raised = ledger.applying_node.reorder(raised);
    for condition in &raised {
        let kind = condition.kind;
        match ledger.alarms_kept().about(kind, &condition.subject).map(|known| known.id) {
            Some(known) if ledger.rewords(kind) => {
                ledger.alarms.reword(known, ledger.bounded(condition.text.clone()));
                // Its text says where the groups are. Those of other kinds change with each count.
                if kind == AlarmKind::SiteLost {
                    update_people(ledger, entry, known);
                }
            }
            Some(_) => {}
            None if ledger.alarms_kept().room_for(kind) > 0 => {
                let groups = needing_person(ledger, condition, &raised);
                let alarm = new_alarm(ledger, entry, condition.clone(), groups);
                let site = covering(ledger, &alarm);
                open_alarm(ledger, entry, alarm, site);
            }
            None => {}
        }
    }
}

/// Sends notifications for the alarms that have outlasted the `site-lost` alarm that suppressed
/// them.
fn uncover_alarms(ledger: &mut Ledger, entry: &mut Entry) {
    let kept = ledger.alarms_kept();
    let left = kept.covered.iter().filter(|(_, site)| !kept.open.contains_key(*site));
    let left: Vec<Arc<Alarm>> = left.filter_map(|(id, _)| kept.open.get(id)).cloned().collect();
    for alarm in left {
        Arc::make_mut(&mut ledger.alarms.alarms).covered.remove(&alarm.id);
        announce_alarm(ledger, entry, Phase::Raised, &alarm, None);
    }
}

fn unmute_tickets(ledger: &mut Ledger, entry: &mut Entry) {
    let kept = Arc::clone(ledger.alarms_kept());
    for id in &kept.muted {
        let incident = kept.open.get(id).and_then(|it| it.incident);
        if incident.is_none_or(|it| kept.pages_of(it).next().is_none()) {
            Arc::make_mut(&mut ledger.alarms.alarms).muted.remove(id);
            update_people(ledger, entry, *id);
        }
    }
}

/// Tells chats and pagers the present state of an alarm in an incident. Programs have had that alarm.
fn update_people(ledger: &mut Ledger, entry: &mut Entry, id: AlarmId) {
    let open = ledger.alarms_kept().open.get(&id);
    let Some(alarm) = open.filter(|it| it.incident.is_some()).cloned() else { return };
    let Condition { text, group, .. } = &alarm.condition;
    if let Some(event) =
        ledger.emit(entry, EventKind::Alarm, group.clone(), reasons::alarm_lasts(&id, text))
    {
        queue_notice(ledger, event, Phase::Raised, &alarm, Some(Readers::People));
    }
}

/// Raises an alarm that `merged` covers, if it is set.
pub(super) fn raise_alarm(
    ledger: &mut Ledger,
    entry: &mut Entry,
    condition: Condition,
    merged: Option<AlarmId>,
) -> AlarmId {
    let alarm = new_alarm(ledger, entry, condition, BTreeMap::new());
    open_alarm(ledger, entry, alarm, merged)
}

fn new_alarm(
    ledger: &Ledger,
    entry: &mut Entry,
    condition: Condition,
    needing_person: BTreeMap<GroupName, AlarmKind>,
) -> Alarm {
    let id = AlarmId { index: entry.index, nth: entry.raised };
    entry.raised += 1;
    let team = ledger.config().and_then(|config| config.team_for(&condition)).cloned();
    let condition = Condition { text: ledger.bounded(condition.text), ..condition };
    let incident = incident_of(ledger, id, &condition);
    Alarm { id, condition, at: ledger.wall, acknowledged: None, team, needing_person, incident }
}

fn open_alarm(
    ledger: &mut Ledger,
    entry: &mut Entry,
    alarm: Alarm,
    merged: Option<AlarmId>,
) -> AlarmId {
    let alarm = Arc::new(alarm);
    let alarms = Arc::make_mut(&mut ledger.alarms.alarms);
    alarms.open.insert(alarm.id, Arc::clone(&alarm));
    alarms.covered.extend(merged.map(|merged| (alarm.id, merged)));
    let is_muted = alarm.incident.is_some() && !alarm.condition.kind.wakes();
    alarms.muted.extend(is_muted.then_some(alarm.id));
    announce_alarm(ledger, entry, Phase::Raised, &alarm, None);
    alarm.id
}

pub(crate) fn acknowledge(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    id: AlarmId,
    reason: String,
) -> Outcome {
    let done = Attribution { by, at: ledger.wall };
    let known = Arc::make_mut(&mut ledger.alarms.alarms).open.get_mut(&id);
    let Some(alarm) = known.map(Arc::make_mut) else {
        return Outcome::Refused(RefusalReason::NoSuchAlarm(id));
    };
    // Only the first acknowledgement counts.
    if alarm.acknowledged.is_none() {
        alarm.acknowledged = Some(done);
        let alarm = Arc::new(alarm.clone());
        reset_acknowledged_condition(ledger, entry, &alarm);
        announce_alarm(ledger, entry, Phase::Acknowledged, &alarm, Some(&shortened(reason)));
    }
    Outcome::Done {}
}

/// Resets the budget or the flap count if the acknowledged alarm is about one of them.
fn reset_acknowledged_condition(ledger: &mut Ledger, entry: &mut Entry, alarm: &Alarm) {
    let Some(group) = &alarm.condition.group else { return };
    match alarm.condition.kind {
        AlarmKind::Budget => reset_budget(&mut ledger.groups, group),
        AlarmKind::Unstable => forget_flaps(ledger, group, alarm.condition.plane.as_ref()),
        _ => return,
    }
    entry.applied.push(Applied::Guards);
}

/// Emits an event for a change of an alarm, and queues a notification for the receivers.
fn announce_alarm(
    ledger: &mut Ledger,
    entry: &mut Entry,
    phase: Phase,
    alarm: &Arc<Alarm>,
    reason: Option<&str>,
) {
    let Condition { kind, subject, text, group, .. } = &alarm.condition;
    let id = alarm.id;
    let announcement = match phase {
        Phase::Raised => reasons::alarm_raised(&id, &kind.as_str(), &text),
        // The alarm's text describes how the failover ended.
        Phase::Cleared if *kind == AlarmKind::Failover => reasons::alarm_resolved(&id, &text),
        Phase::Cleared => reasons::alarm_cleared(&id, &kind.as_str(), &subject),
        Phase::Acknowledged => {
            let by = alarm.acknowledged.as_ref().map_or("", |done| done.by.as_str());
            reasons::alarm_acknowledged(&id, &by, &reason)
        }
    };
    entry.applied.push(Applied::Alarm(id, phase));
    let Some(event) = ledger.emit(entry, EventKind::Alarm, group.clone(), announcement) else {
        return;
    };
    let only_for = is_no_news(ledger, phase, alarm).then_some(Readers::Programs);
    queue_notice(ledger, event, phase, alarm, only_for);
}

/// Returns whether a change adds nothing to what people know of the alarm's incident.
fn is_no_news(ledger: &Ledger, phase: Phase, alarm: &Alarm) -> bool {
    let (kept, kind) = (ledger.alarms_kept(), alarm.condition.kind);
    let Some(incident) = alarm.page_incident() else { return kept.muted.contains(&alarm.id) };
    let is_side_effect = match phase {
        Phase::Raised => incident.is_new(ledger.wall),
        Phase::Acknowledged => false,
        Phase::Cleared => true,
    };
    is_side_effect
        && !kind.hurts_users()
        && kind != AlarmKind::SiteLost
        && kept.pages_of(incident).any(|it| it.id != alarm.id)
}

fn queue_notice(
    ledger: &mut Ledger,
    event: EventId,
    phase: Phase,
    alarm: &Arc<Alarm>,
    only_for: Option<Readers>,
) {
    let covered = ledger.alarms_kept().covered.contains_key(&alarm.id);
    let has_receiver = ledger.config().is_some_and(|config| !config.notify.is_empty());
    if !has_receiver || (covered && !needs_each_alarm(ledger)) {
        return;
    }
    let notice =
        Notice { id: event, phase, at: ledger.wall, alarm: Arc::clone(alarm), covered, only_for };
    let alarms = Arc::make_mut(&mut ledger.alarms.alarms);
    alarms.notices.push_back(Arc::new(notice));
    if alarms.notices.len() > limits::NOTICES_KEPT {
        alarms.forget_a_notice();
    }
}

/// Returns whether a receiver gets the alarms that a merged one covers.
pub(super) fn needs_each_alarm(ledger: &Ledger) -> bool {
    ledger.has(Ruleset::V13) && ledger.config().is_some_and(|it| it.needs_each_alarm())
}

/// Records that `target` lacks neither `notice` nor an earlier one, and drops the notifications
/// that every receiver has.
pub(crate) fn notified(ledger: &mut Ledger, target: NotifyName, notice: EventId) {
    let Some(config) = ledger.config().cloned() else { return };
    if !config.notify.contains_key(&target) || notice > ledger.alarms_kept().newest() {
        return;
    }
    let alarms = Arc::make_mut(&mut ledger.alarms.alarms);
    let delivered = alarms.told.entry(target).or_default();
    *delivered = notice.max(*delivered);
    let all = config.notify.keys().map(|name| alarms.told.get(name).copied());
    let all = all.min().flatten().unwrap_or_default();
    while alarms.notices.front().is_some_and(|notice| notice.id <= all) {
        alarms.notices.pop_front();
    }
}

/// Clears an alarm if it is open.
pub(crate) fn clear_alarm(ledger: &mut Ledger, entry: &mut Entry, id: AlarmId) {
    let alarm = Arc::make_mut(&mut ledger.alarms.alarms).open.remove(&id);
    if let Some(mut alarm) = alarm {
        // Replace the alarm's text, because its list of groups that wait for an operator may be
        // outdated.
        if alarm.condition.kind == AlarmKind::SiteLost {
            let condition = &mut Arc::make_mut(&mut alarm).condition;
            condition.text = reasons::site_returned(&condition.subject);
        }
        announce_alarm(ledger, entry, Phase::Cleared, &alarm, None);
        let alarms = Arc::make_mut(&mut ledger.alarms.alarms);
        alarms.covered.remove(&id);
        alarms.muted.remove(&id);
    }
}
