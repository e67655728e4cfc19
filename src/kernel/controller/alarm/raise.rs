//! Decides when a condition (a problem that the leader finds) becomes an alarm, and when the alarm
//! is cleared.
//!
//! Each kind of alarm has its own quota, so that none crowds out another. One alarm of the kind
//! `more` counts the overflow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{AlarmId, Collect as _, MemberId, Moment, Pairs, ReasonKind, reasons};
use serde::{Deserialize, Serialize};

use super::conditions::{AlarmKey, Conditions};
use super::database::is_fork;
use crate::controller::{Context, limits};
use crate::ledger::{Alarm, AlarmKind, Condition, Ledger, limits as ledger_limits};

/// The number of conditions of each kind that exceed the quota.
type LeftOut = BTreeMap<AlarmKind, usize>;

/// The leader's timers for raising and clearing alarms.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Alarming {
    /// The time of the next check.
    due: Moment,
    /// The earliest time at which the text of open alarms may be updated again.
    reword_at: Moment,
    /// When each condition that is not yet an alarm was first seen.
    #[serde(with = "Pairs")]
    seen: BTreeMap<AlarmKey, Moment>,
    /// When the condition of each open alarm disappeared.
    gone: BTreeMap<AlarmId, Moment>,
    /// The overflow count that this leader last reported for each kind.
    more: BTreeMap<AlarmKind, usize>,
    /// When each controller last reported failed logins.
    logins: BTreeMap<MemberId, Moment>,
    /// The number of failed logins at each controller since their last long pause.
    #[serde(default)]
    login_counts: BTreeMap<MemberId, u64>,
}

impl Alarming {
    pub(crate) const fn next_due(&self) -> Moment {
        self.due
    }

    pub(crate) const fn wake(&mut self, cx: &Context) {
        self.due = cx.now;
    }

    /// Returns whether a check is due, and if so schedules the next.
    pub(crate) fn begin_check(&mut self, cx: &Context) -> bool {
        let due = cx.now >= self.due;
        if due {
            self.due = cx.now + limits::ALARM_CHECK_INTERVAL;
        }
        due
    }

    pub(crate) fn on_logins(&mut self, cx: &Context, controller: MemberId, count: u64) {
        let total = self.recent_failed_logins(cx, controller).saturating_add(count);
        self.login_counts.insert(controller, total);
        self.logins.insert(controller, cx.now);
    }

    /// Returns whether logins keep failing at `member`. A mistyped token fails too rarely for that.
    pub(crate) fn logins_fail_at(&self, cx: &Context, controller: MemberId) -> bool {
        self.recent_failed_logins(cx, controller) >= limits::FAILED_LOGINS_FOR_ALARM
    }

    fn recent_failed_logins(&self, cx: &Context, controller: MemberId) -> u64 {
        let last = self.logins.get(&controller);
        let recent = last.is_some_and(|at| cx.now.since(*at) < limits::FAILED_LOGIN_ALARM_LIFE);
        self.login_counts.get(&controller).copied().filter(|_| recent).unwrap_or_default()
    }

    /// Returns the conditions to raise or update, and the number of each kind that exceeds the
    /// quota. The oldest conditions get the free slots first.
    pub(crate) fn newly_raised(
        &mut self,
        cx: &Context,
        conditions: &Conditions,
    ) -> (Vec<Condition>, LeftOut) {
        let ripe = self.due_conditions(cx, conditions);
        let kept = cx.ledger.alarms_kept();
        let mut rooms: BTreeMap<AlarmKind, usize> = BTreeMap::new();
        let mut raised = Vec::new();
        let mut left_out = LeftOut::new();
        for (_, condition) in ripe {
            let kind = condition.kind;
            let room = rooms.entry(kind).or_insert_with(|| kept.room_for(kind));
            if *room > 0 {
                *room -= 1;
                raised.push(condition.clone());
            } else {
                *left_out.entry(kind).or_default() += 1;
            }
        }
        raised.extend(self.overflow_conditions(&cx.ledger, &left_out));
        raised.extend(self.reworded(cx, conditions));
        (raised, left_out)
    }

    /// Returns the current conditions of open alarms whose text is out of date, at most once per
    /// `ALARM_REWORDED`.
    fn reworded(&mut self, cx: &Context, conditions: &Conditions) -> Vec<Condition> {
        if cx.now < self.reword_at {
            return Vec::new();
        }
        let open = cx.ledger.alarms_kept().open.values().map(|alarm| &alarm.condition);
        let new = open.filter(|old| cx.ledger.rewords(old.kind)).filter_map(|old| {
            let now = conditions.0.get(&(old.kind, old.subject.clone()))?;
            let same = old.text.is(&cx.ledger.bounded(now.text.clone()));
            (!same).then(|| now.clone())
        });
        let new: Vec<Condition> = new.collect();
        if !new.is_empty() {
            self.reword_at = cx.now + limits::ALARM_REWORDED;
        }
        new
    }

    /// Returns the conditions that have lasted long enough but are not yet alarms, oldest first,
    /// with their start times.
    fn due_conditions<'a>(
        &mut self,
        cx: &Context,
        conditions: &'a Conditions,
    ) -> Vec<(Moment, &'a Condition)> {
        let open = Arc::clone(cx.ledger.alarms_kept());
        let open: BTreeSet<(AlarmKind, &str)> = open
            .open
            .values()
            .map(|alarm| (alarm.condition.kind, alarm.condition.subject.as_str()))
            .collect_set();
        let now = cx.now;
        let seen = &mut self.seen;
        seen.retain(|about, _| conditions.0.contains_key(about));
        let mut ripe = Vec::new();
        for (about, condition) in &conditions.0 {
            let (kind, subject): &AlarmKey = about;
            if open.contains(&(*kind, subject.as_str())) {
                seen.remove(about);
                continue;
            }
            let since = *seen.entry(about.clone()).or_insert(now);
            if now.since(since) >= raise_delay(condition) {
                ripe.push((since, condition));
            }
        }
        ripe.sort_by_key(|(since, _)| *since);
        ripe
    }

    /// Returns a `more` condition for each kind that overflows its quota. An open one is updated
    /// only when its count has doubled or halved.
    fn overflow_conditions(&mut self, ledger: &Ledger, left_out: &LeftOut) -> Vec<Condition> {
        let kept = Arc::clone(ledger.alarms_kept());
        let overflow = &mut self.more;
        overflow.retain(|kind, _| left_out.contains_key(kind));
        let mut all = Vec::new();
        for (kind, count) in left_out {
            let stands = kept.about(AlarmKind::More, kind.as_str()).is_some();
            let near = overflow
                .get(kind)
                .is_some_and(|overflow| *count < 2 * overflow && *overflow < 2 * count);
            if stands && near {
                continue;
            }
            overflow.insert(*kind, *count);
            let kind = kind.as_str();
            let places = ledger_limits::ALARMS_OF_KIND;
            let text = reasons::more_alarms(&count, &kind, &places);
            let subject = kind.to_owned();
            all.push(Condition { kind: AlarmKind::More, subject, group: None, plane: None, text });
        }
        all
    }

    /// Returns the open alarms whose condition has been gone for long enough to clear them.
    pub(crate) fn newly_cleared(
        &mut self,
        cx: &Context,
        conditions: &Conditions,
        left_out: &LeftOut,
    ) -> Vec<AlarmId> {
        let kept = Arc::clone(cx.ledger.alarms_kept());
        let more: BTreeSet<&str> = left_out.keys().map(|kind| kind.as_str()).collect_set();
        let stands = |alarm: &Alarm| {
            let condition = &alarm.condition;
            let about = (condition.kind, condition.subject.clone());
            // The ledger clears a failover alarm itself when the failover ends.
            condition.kind == AlarmKind::Failover
                || conditions.0.contains_key(&about)
                || (condition.kind == AlarmKind::More && more.contains(condition.subject.as_str()))
        };
        let now = cx.now;
        let gone = &mut self.gone;
        gone.retain(|id, _| kept.open.get(id).is_some_and(|alarm| !stands(alarm)));
        let mut cleared = Vec::new();
        for (id, alarm) in &kept.open {
            if stands(alarm) {
                continue;
            }
            let since = *gone.entry(*id).or_insert(now);
            // The wait is against flapping, which an answered request or ended work cannot do.
            let is_final = alarm.condition.kind == AlarmKind::Ask
                || alarm.condition.text.is_kind(ReasonKind::WorkLasts);
            let wait = if is_final { Duration::ZERO } else { limits::ALARM_CLEARS };
            if now.since(since) >= wait {
                cleared.push(*id);
            }
        }
        cleared
    }
}

/// Returns how long a condition must last before it becomes an alarm, so that brief glitches do not
/// page an operator.
fn raise_delay(condition: &Condition) -> Duration {
    match condition.kind {
        AlarmKind::Database if is_fork(condition) => Duration::ZERO,
        AlarmKind::Database => limits::NO_GUARANTEE,
        AlarmKind::Standby if condition.text.kind() == Some("waking_alarm") => Duration::ZERO,
        AlarmKind::Ask
        | AlarmKind::SiteLost
        | AlarmKind::UsersFail
        | AlarmKind::Stuck
        | AlarmKind::Logins
        | AlarmKind::Notify
        | AlarmKind::Comparison
        | AlarmKind::DeviceFailed => Duration::ZERO,
        AlarmKind::GatewayBehind | AlarmKind::Ahead => limits::GATEWAY_BEHIND,
        AlarmKind::NotReady => limits::NOT_READY,
        AlarmKind::PathBroken => limits::PATH_BROKEN,
        AlarmKind::Agent => limits::AGENT_AWAY,
        AlarmKind::Standby => limits::STANDBY_AWAY,
        _ => limits::ALARM_RAISE_DELAY,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::Command;

    fn held() -> Conditions {
        let mut all = Conditions::default();
        all.add_of_group(AlarmKind::Held, &shop(), "held".into());
        all
    }

    #[test]
    fn condition_must_last_uninterrupted_to_raise_alarm() {
        let mut f = Fixture::new(shared());
        let mut alarming = Alarming::default();
        for (seen, raised) in [(held(), 0), (Conditions::default(), 0), (held(), 0), (held(), 1)] {
            assert_eq!(alarming.newly_raised(&f.cx, &seen).0.len(), raised);
            f.pass(limits::ALARM_RAISE_DELAY);
        }
    }

    #[test]
    fn logins_raise_alarm_only_while_they_keep_failing() {
        let mut f = Fixture::new(shared());
        let mut alarming = Alarming::default();
        let controller = MemberId(2);
        for count in 1..=limits::FAILED_LOGINS_FOR_ALARM {
            assert!(!alarming.logins_fail_at(&f.cx, controller), "before failure {count}");
            f.pass(limits::FAILED_LOGIN_ALARM_LIFE / 2);
            alarming.on_logins(&f.cx, controller, 1);
        }
        assert!(alarming.logins_fail_at(&f.cx, controller));
        f.pass(limits::FAILED_LOGIN_ALARM_LIFE);
        alarming.on_logins(&f.cx, controller, 1);
        assert!(!alarming.logins_fail_at(&f.cx, controller), "the count begins anew after a pause");
    }

    #[test]
    fn alarm_clears_after_condition_stays_absent() {
        let mut f = Fixture::new(shared());
        let mut alarming = Alarming::default();
        f.log(Command::Alarms { raised: held().0.into_values().collect(), cleared: Vec::new() });
        let none = Conditions::default;
        for (seen, cleared) in [(none(), 0), (held(), 0), (none(), 0), (none(), 1)] {
            assert_eq!(alarming.newly_cleared(&f.cx, &seen, &LeftOut::new()).len(), cleared);
            f.pass(limits::ALARM_CLEARS);
        }
    }
}
