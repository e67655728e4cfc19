//! Groups the alarms of one cause into an incident, for which people get one page. Since ruleset 14.
//!
//! The symptoms of a fault appear seconds apart, and in any order. So the first page opens the incident,
//! and related alarms join it.

use std::sync::Arc;

use biplane_model::{AlarmId, GroupName, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use super::kind::AlarmKind;
use super::state::{Alarm, Alarms, Condition};
use crate::ledger::{Ledger, Ruleset, limits};

/// The incident to which an alarm belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    /// The id of its first alarm.
    pub id: AlarmId,
    pub began: WallTime,
}

impl Incident {
    pub(super) fn is_new(self, now: WallTime) -> bool {
        now.0.saturating_sub(self.began.0) <= whole_ms(limits::INCIDENT_GATHERS)
    }
}

impl AlarmKind {
    /// Returns whether users fail, or wait for a person.
    pub(crate) const fn hurts_users(self) -> bool {
        matches!(self, Self::Ask | Self::Held | Self::Stuck | Self::UsersFail | Self::PathBroken)
    }

    /// Returns whether the loss of a host raises this kind, and so may explain any group's trouble.
    const fn is_of_a_host(self) -> bool {
        matches!(
            self,
            Self::SiteLost
                | Self::MemberLost
                | Self::MemberIsolated
                | Self::MemberApart
                | Self::DnsBehind
                | Self::GatewayLost
                | Self::GatewayBehind
        )
    }

    /// Returns whether a group has this kind while one of its planes fails.
    const fn is_of_a_plane(self) -> bool {
        self.hurts_users()
            || matches!(
                self,
                Self::Agent
                    | Self::Database
                    | Self::DeviceFailed
                    | Self::Failover
                    | Self::Standby
                    | Self::NotReady
                    | Self::Lag
                    | Self::Answers
                    | Self::Comparison
            )
    }
}

impl Alarms {
    /// Returns the open pages of an incident. It ends with the last one.
    pub(crate) fn pages_of(&self, incident: Incident) -> impl Iterator<Item = &Arc<Alarm>> {
        let is_page =
            move |it: &&Arc<Alarm>| it.page_incident().is_some_and(|it| it.id == incident.id);
        self.open.range(incident.id..).map(|(_, alarm)| alarm).filter(is_page)
    }
}

impl Alarm {
    /// Returns the incident, unless the alarm is a ticket.
    pub(crate) fn page_incident(&self) -> Option<Incident> {
        self.incident.filter(|_| self.condition.kind.wakes())
    }
}

/// Returns the incident of a new alarm. A ticket opens none.
pub(super) fn incident_of(ledger: &Ledger, id: AlarmId, new: &Condition) -> Option<Incident> {
    if !ledger.has(Ruleset::V14) {
        return None;
    }
    let mut open = ledger.alarms_kept().open.values();
    let joined = open.find_map(|it| {
        it.page_incident().filter(|incident| has_same_cause(ledger, &it.condition, *incident, new))
    });
    joined.or_else(|| new.kind.wakes().then_some(Incident { id, began: ledger.wall }))
}

fn has_same_cause(ledger: &Ledger, open: &Condition, incident: Incident, new: &Condition) -> bool {
    let is_symptom = |it: &Condition| it.kind.is_of_a_host() || it.kind.is_of_a_plane();
    let groups = open.owning_group().zip(new.owning_group());
    // A pager stays silent for an incident that is acknowledged, and keeps its first title.
    let begins_to_hurt = ledger.has(Ruleset::V15)
        && new.kind.hurts_users()
        && !ledger.alarms_kept().pages_of(incident).any(|it| it.condition.kind.hurts_users());
    if !is_symptom(open) || !is_symptom(new) || begins_to_hurt {
        false
    } else if incident.is_new(ledger.wall) {
        open.kind.is_of_a_host()
            || new.kind.is_of_a_host()
            || groups.is_some_and(|(one, other)| {
                one == other || uses(ledger, one, other) || uses(ledger, other, one)
            })
    } else {
        // A new outage must page, even if an operator has acknowledged the old incident.
        let is_at_lost_site = open.kind == AlarmKind::SiteLost
            && ledger.site_behind(new).is_some_and(|site| site.as_str() == open.subject);
        (is_at_lost_site || groups.is_some_and(|(one, other)| one == other))
            && (open.kind.hurts_users() || !new.kind.hurts_users())
    }
}

fn uses(ledger: &Ledger, group: &GroupName, other: &GroupName) -> bool {
    let settings = ledger.settings.group(group);
    settings.is_some_and(|it| it.follows.as_ref() == Some(other) || it.needs.contains(other))
}
