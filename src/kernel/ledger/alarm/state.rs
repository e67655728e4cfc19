//! The open alarms, and the notifications (notices) that some receiver still lacks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use biplane_model::{
    AlarmId, EventId, GroupName, NotifyName, PlaneName, Reason, TeamName, WallTime, named,
};
use serde::{Deserialize, Serialize};

use super::incident::Incident;
use super::kind::AlarmKind;
use crate::ledger::author::{Attribution, shortened};
use crate::ledger::store::store;
use crate::ledger::{Cluster, limits};
use crate::switchover::WorsePlane;

/// The problem for which an alarm is raised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    pub kind: AlarmKind,
    /// The name of the affected group, controller, gateway or alarm kind. Together with `kind`, it
    /// identifies the alarm.
    pub subject: String,
    /// The group, if the problem concerns a single one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The plane, if the problem concerns a single one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// A one-sentence description.
    pub text: Reason,
}

/// An open alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    pub id: AlarmId,
    #[serde(flatten)]
    pub condition: Condition,
    /// The cluster time at which the alarm was raised.
    pub at: WallTime,
    /// The author and time of the acknowledgement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged: Option<Attribution>,
    /// The team when the alarm was raised. Its end goes to the same receivers, with the same labels.
    /// Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamName>,
    /// For `site-lost`, the groups whose `ask` or `held` it covers. Since ruleset 13.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub needing_person: BTreeMap<GroupName, AlarmKind>,
    /// Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident: Option<Incident>,
}

named! {
    /// A change in the life of an alarm.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Phase {
        /// The alarm was raised.
        Raised = "raised",
        /// An operator acknowledged the alarm.
        Acknowledged = "acknowledged",
        /// The alarm was cleared.
        Cleared = "cleared",
    }
}

/// A notification about a change of an alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    /// The id of the corresponding event. Receivers use it to detect duplicates.
    pub id: EventId,
    pub phase: Phase,
    /// The cluster time of the change.
    pub at: WallTime,
    /// The alarm as it was at that time.
    pub alarm: Arc<Alarm>,
    /// Whether a merged alarm covers this one. Since ruleset 13.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub covered: bool,
    /// Absent if it is for all receivers. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only_for: Option<Readers>,
}

/// The two kinds of receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Readers {
    /// Chats and pagers, which get incidents.
    People,
    /// All others, which get each alarm.
    Programs,
}

/// The open alarms and the undelivered notifications.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarms {
    pub open: BTreeMap<AlarmId, Arc<Alarm>>,
    /// The notifications that some receiver still lacks, oldest first.
    pub notices: VecDeque<Arc<Notice>>,
    /// The last notification that was delivered to each receiver.
    pub told: BTreeMap<NotifyName, EventId>,
    /// Open alarms that chats and pagers do not get, each with the merged alarm that covers it.
    /// Since ruleset 12.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub covered: BTreeMap<AlarmId, AlarmId>,
    /// The tickets that chats and pagers get only if they outlast their incident. Since ruleset 14.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub muted: BTreeSet<AlarmId>,
}

impl Alarms {
    /// Returns whether there is no open alarm, no notification and no delivery record.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty() && self.notices.is_empty() && self.told.is_empty()
    }

    /// Returns the open alarms of a kind, oldest first.
    pub fn of_kind(&self, kind: AlarmKind) -> impl Iterator<Item = &Arc<Alarm>> {
        self.open.values().filter(move |alarm| alarm.condition.kind == kind)
    }

    /// Returns the open alarm with this kind and subject.
    pub fn about(&self, kind: AlarmKind, subject: &str) -> Option<&Arc<Alarm>> {
        self.of_kind(kind).find(|alarm| alarm.condition.subject == subject)
    }

    /// Returns the plane and the problem (finding) in the group's newest `comparison` alarm.
    pub fn worse_plane(&self, group: &GroupName) -> Option<WorsePlane> {
        let all = self.of_kind(AlarmKind::Comparison).map(|alarm| &alarm.condition);
        let Condition { plane, text, .. } =
            all.filter(|it| it.group.as_ref() == Some(group)).last()?;
        let finding = text.field("finding").unwrap_or(text).clone();
        Some(WorsePlane { plane: plane.clone()?, finding })
    }

    /// Returns how many more alarms of this kind may be raised. Each kind has its own limit, so
    /// alarms that outsiders can provoke cannot displace those about controllers, groups and
    /// planes.
    pub fn room_for(&self, kind: AlarmKind) -> usize {
        limits::ALARMS_OF_KIND.saturating_sub(self.of_kind(kind).count())
    }

    /// Returns the next notification that `target` lacks.
    pub fn next_for(&self, target: &NotifyName) -> Option<&Arc<Notice>> {
        let delivered = self.told.get(target).copied().unwrap_or_default();
        self.notices.iter().find(|notice| notice.id > delivered)
    }

    pub(super) fn newest(&self) -> EventId {
        let delivered = self.told.values().max().copied().unwrap_or_default();
        self.notices.back().map_or(delivered, |notice| notice.id.max(delivered))
    }

    /// Drops the oldest notification of the most frequent kind, so that no kind can displace
    /// another.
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
    /// The open alarms and the undelivered notifications.
    AlarmStore {
        pub(super) alarms: Arc<Alarms>,
    }
}

impl AlarmStore {
    /// Replaces the text of an alarm without sending a notification.
    pub(super) fn reword(&mut self, id: AlarmId, text: Reason) {
        if let Some(alarm) = Arc::make_mut(&mut self.alarms).open.get_mut(&id) {
            Arc::make_mut(alarm).condition.text = text;
        }
    }

    /// Dates the open alarms no later than `now`. Receivers reject an alarm that ends before it
    /// began.
    pub(crate) fn rewind(&mut self, now: WallTime) {
        for alarm in Arc::make_mut(&mut self.alarms).open.values_mut().filter(|it| it.at > now) {
            Arc::make_mut(alarm).at = now;
        }
    }

    /// Updates the set of receivers. A new receiver does not get earlier notifications.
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
    /// Returns the text for display, truncated to [`limits::REASON_MAX`] characters.
    pub fn shown_text(&self) -> String {
        shortened(self.text.to_string())
    }
}
