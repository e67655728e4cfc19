//! Alarms that stand, and the notices that somebody still lacks.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::kind::AlarmKind;
use crate::domain::{AlarmId, EventId, GroupName, NotifyName, PlaneName, Reason, WallTime, named};
use crate::ledger::author::{Done, shortened};
use crate::ledger::store::store;
use crate::ledger::{Cluster, limits};
use crate::switchover::WorsePlane;

/// What an alarm is raised for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// What kind of thing.
    pub kind: AlarmKind,
    /// Which one: a group, a member, a gateway, a kind of alarm; with the kind it names the alarm.
    pub subject: String,
    /// The group that it concerns, if it is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The plane that it concerns, if it is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// A sentence.
    pub text: Reason,
}

/// An open alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// Its id.
    pub id: AlarmId,
    /// What it was raised for.
    #[serde(flatten)]
    pub condition: Condition,
    /// When, by the wall clock of the leader.
    pub at: WallTime,
    /// By whom it was acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged: Option<Done>,
}

named! {
    /// What happened to an alarm.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Phase {
        /// It was raised.
        Raised = "raised",
        /// A person acknowledged it.
        Acknowledged = "acknowledged",
        /// It is over.
        Cleared = "cleared",
    }
}

/// What somebody is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    /// The id of the event that says the same. Who is told twice knows it by this.
    pub id: EventId,
    /// What happened.
    pub phase: Phase,
    /// When, by the wall clock of the leader.
    pub at: WallTime,
    /// The alarm as it is then.
    pub alarm: Arc<Alarm>,
}

/// Open alarms, and what others are still to be told.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarms {
    /// By id.
    pub open: BTreeMap<AlarmId, Arc<Alarm>>,
    /// Oldest first; those that everybody has are gone.
    pub notices: VecDeque<Arc<Notice>>,
    /// The last notice that each has.
    pub told: BTreeMap<NotifyName, EventId>,
    /// Open alarms that receivers are not sent, each with the alarm `site-lost` that speaks for it. Since ruleset 12.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub covered: BTreeMap<AlarmId, AlarmId>,
}

impl Alarms {
    /// Nothing stands and nobody was ever told anything.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty() && self.notices.is_empty() && self.told.is_empty()
    }

    /// The open alarms of a kind, oldest first.
    pub fn of_kind(&self, kind: AlarmKind) -> impl Iterator<Item = &Arc<Alarm>> {
        self.open.values().filter(move |alarm| alarm.condition.kind == kind)
    }

    /// The open alarm about this.
    pub fn about(&self, kind: AlarmKind, subject: &str) -> Option<&Arc<Alarm>> {
        self.of_kind(kind).find(|alarm| alarm.condition.subject == subject)
    }

    /// What the newest alarm `comparison` of a group says.
    pub fn worse_plane(&self, group: &GroupName) -> Option<WorsePlane> {
        let all = self.of_kind(AlarmKind::Comparison).map(|alarm| &alarm.condition);
        let Condition { plane, text, .. } =
            all.filter(|it| it.group.as_ref() == Some(group)).last()?;
        let finding = text.field("finding").unwrap_or(text).clone();
        Some(WorsePlane { plane: plane.clone()?, finding })
    }

    /// How many more alarms of a kind there is room for. Each kind has places of its own, so that what outsiders can
    /// make up takes none of what is said of members, groups and planes.
    pub fn room_for(&self, kind: AlarmKind) -> usize {
        limits::ALARMS_OF_KIND.saturating_sub(self.of_kind(kind).count())
    }

    /// The next notice that somebody lacks.
    pub fn next_for(&self, target: &NotifyName) -> Option<&Arc<Notice>> {
        let told = self.told.get(target).copied().unwrap_or_default();
        self.notices.iter().find(|notice| notice.id > told)
    }

    pub(super) fn newest(&self) -> EventId {
        let told = self.told.values().max().copied().unwrap_or_default();
        self.notices.back().map_or(told, |notice| notice.id.max(told))
    }

    /// One notice too many: the oldest of the kind that has the most goes, so that no kind pushes out another.
    pub(super) fn forget_a_notice(&mut self) {
        let mut counts: BTreeMap<AlarmKind, usize> = BTreeMap::new();
        for notice in &self.notices {
            *counts.entry(notice.alarm.condition.kind).or_default() += 1;
        }
        let most = counts.into_iter().max_by_key(|(_, count)| *count).map(|(kind, _)| kind);
        let of_most = |notice: &Arc<Notice>| Some(notice.alarm.condition.kind) == most;
        if let Some(oldest) = self.notices.iter().position(of_most) {
            self.notices.remove(oldest);
        }
    }
}

store! {
    /// Open alarms and undelivered notices.
    AlarmStore {
        pub(super) alarms: Arc<Alarms>,
    }
}

impl AlarmStore {
    /// Replaces the text of an alarm. Nobody is notified.
    pub(super) fn reword(&mut self, id: AlarmId, text: Reason) {
        if let Some(alarm) = Arc::make_mut(&mut self.alarms).open.get_mut(&id) {
            Arc::make_mut(alarm).condition.text = text;
        }
    }

    /// Who is to be told is another: history is not for those who are new.
    pub(crate) fn configure(&mut self, config: &Cluster) {
        if self.alarms.told.is_empty() && config.notify.is_empty() {
            return;
        }
        let newest = self.alarms.newest();
        let alarms = Arc::make_mut(&mut self.alarms);
        alarms.told.retain(|name, _| config.notify.contains_key(name));
        for name in config.notify.keys() {
            alarms.told.entry(name.clone()).or_insert(newest);
        }
        if config.notify.is_empty() {
            alarms.notices.clear();
        }
    }
}

impl Condition {
    /// The text shown to people, of at most [`limits::REASON_MAX`] characters.
    pub fn shown_text(&self) -> String {
        shortened(self.text.to_string())
    }
}
