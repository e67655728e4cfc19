//! Decides which receivers get an alarm. Since ruleset 13.

use std::collections::BTreeSet;

use biplane_model::{GroupName, NotifyName, TeamName, named};
use serde::{Deserialize, Serialize};

use super::format::Format;
use super::kind::AlarmKind;
use super::state::{Alarm, Condition, Notice, Readers};
use crate::ledger::settings::cluster::Cluster;

named! {
    /// How soon an alarm needs a person.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Severity {
        /// At once.
        Page = "page",
        /// In the morning.
        Ticket = "ticket",
    }
}

/// The alarms that a receiver gets. The default is all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Audience {
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub teams: BTreeSet<TeamName>,
    /// The groups beside those of `teams`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
}

impl Audience {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns whether the receiver serves only some groups.
    pub fn is_limited(&self) -> bool {
        !self.teams.is_empty() || !self.groups.is_empty()
    }

    /// Returns whether the receiver serves a group of the configuration.
    pub fn serves(&self, config: &Cluster, group: &GroupName) -> bool {
        self.includes(group, config.team_of(group))
    }

    /// Returns whether the receiver gets alarms of this severity.
    pub fn takes(&self, severity: Severity) -> bool {
        self.severity.is_none_or(|only| only == severity)
    }

    fn includes(&self, group: &GroupName, team: Option<&TeamName>) -> bool {
        !self.is_limited()
            || self.groups.contains(group)
            || team.is_some_and(|team| self.teams.contains(team))
    }

    fn overlaps(&self, config: &Cluster, other: &Self) -> bool {
        let named_by =
            |one: &Self, other: &Self| one.groups.iter().any(|it| other.serves(config, it));
        !self.teams.is_disjoint(&other.teams) || named_by(self, other) || named_by(other, self)
    }
}

impl Condition {
    /// Returns the group whose team must act. `dns-behind` is about a controller, and names one group
    /// only as an example.
    pub fn owning_group(&self) -> Option<&GroupName> {
        self.group.as_ref().filter(|_| self.kind != AlarmKind::DnsBehind)
    }
}

/// One receiver of a configuration.
#[derive(Clone, Copy)]
pub(crate) struct Addressee<'a> {
    config: &'a Cluster,
    name: &'a NotifyName,
    audience: &'a Audience,
    /// Alertmanager routes and merges alerts itself, by their labels.
    merges_itself: bool,
    readers: Readers,
}

impl<'a> Addressee<'a> {
    pub(crate) fn new(config: &'a Cluster, name: &'a NotifyName) -> Option<Self> {
        let settings = config.notify.get(name)?;
        let format = settings.wording(name).format;
        let readers = if format.for_people() { Readers::People } else { Readers::Programs };
        let merges_itself = format == Format::Alertmanager;
        Some(Self { config, name, audience: &settings.audience, merges_itself, readers })
    }

    pub(crate) fn gets_incidents(self) -> bool {
        self.readers == Readers::People
    }

    pub(crate) fn gets_notice(self, notice: &Notice) -> bool {
        let is_page = notice.alarm.condition.kind.wakes();
        // A receiver that gets only a part of an incident may not have the alarm that says it all.
        let has_whole = self.audience.is_default() || (is_page && !self.audience.is_limited());
        let is_for_it = match notice.only_for {
            None => true,
            Some(Readers::Programs) => !(self.gets_incidents() && has_whole),
            Some(Readers::People) => self.gets_incidents() && has_whole,
        };
        is_for_it && self.gets(&notice.alarm, notice.covered)
    }

    /// Returns whether the receiver needs alarms that a merged one covers.
    pub(super) fn needs_each_alarm(self) -> bool {
        self.merges_itself || self.audience.is_limited()
    }

    /// Returns whether the receiver gets an alarm. A merged alarm covers it if `is_covered` is set.
    pub(crate) fn gets(self, alarm: &Alarm, is_covered: bool) -> bool {
        let Self { config, name, audience, merges_itself, .. } = self;
        let Condition { kind, subject, .. } = &alarm.condition;
        // Only an accepted message shows that a receiver works again.
        if *kind == AlarmKind::Notify && subject == name.as_str() {
            return true;
        }
        if !audience.takes(kind.severity()) {
            return false;
        }
        if !audience.is_limited() {
            return merges_itself || !is_covered;
        }
        match kind {
            // The alarms beyond the limit may be about any group.
            AlarmKind::More => true,
            AlarmKind::Notify => (config.notify.get(subject.as_str())).is_some_and(|broken| {
                broken.audience.is_limited() && broken.audience.overlaps(config, audience)
            }),
            AlarmKind::SiteLost => {
                !merges_itself && alarm.needing_person.keys().any(|it| audience.serves(config, it))
            }
            // The page about the site has named the group.
            AlarmKind::Ask | AlarmKind::Held if is_covered && !merges_itself => false,
            _ => (alarm.condition.owning_group())
                .is_some_and(|group| audience.includes(group, alarm.team.as_ref())),
        }
    }
}

impl Cluster {
    /// Returns whether any receiver needs the alarms that a merged one covers.
    pub(super) fn needs_each_alarm(&self) -> bool {
        self.notify
            .keys()
            .filter_map(|it| Addressee::new(self, it))
            .any(Addressee::needs_each_alarm)
    }

    /// Returns the team that must act on a problem: that of its group, or the only one that a broken
    /// receiver serves.
    pub fn team_for(&self, condition: &Condition) -> Option<&TeamName> {
        if condition.kind != AlarmKind::Notify {
            return self.team_of(condition.owning_group()?);
        }
        let Audience { teams, groups, .. } = &self.notify.get(condition.subject.as_str())?.audience;
        let mut all = teams.iter().map(Some).chain(groups.iter().map(|it| self.team_of(it)));
        let first = all.next()??;
        all.all(|it| it == Some(first)).then_some(first)
    }
}
