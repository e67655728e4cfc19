//! Finds the alarms that the loss of a site explains. They are listed and counted as usual, but
//! chats and pagers get only the `site-lost` alarm.

use std::collections::BTreeMap;

use biplane_model::{AlarmId, Collect as _, GroupName, SiteName};

use super::apply::needs_each_alarm;
use super::kind::AlarmKind;
use super::state::{Alarm, Condition};
use crate::ledger::{Evidence, Ledger};

impl Ledger {
    /// Returns the site whose loss would cause this problem.
    pub fn site_behind(&self, condition: &Condition) -> Option<&SiteName> {
        let config = self.config()?;
        let Condition { kind, subject, group, .. } = condition;
        // Only an alarm whose subject is the group itself can stem from an outage. Alarms about
        // drills and proposals have other subjects.
        let group = group.as_ref().filter(|group| group.as_str() == subject);
        let active = || Some(self.failover_planes(group?, Evidence::Reports)?[0]);
        match kind {
            AlarmKind::MemberLost | AlarmKind::DnsBehind => {
                let mut observers = config.all_observers();
                observers.find(|(_, name, _)| name.as_str() == subject).map(|(.., site)| site)
            }
            AlarmKind::Ask | AlarmKind::Held => config.plane_site(active()?),
            AlarmKind::Standby => config.plane_site(config.other_plane(active()?)?),
            _ => None,
        }
    }
}

/// Returns the open `site-lost` alarm that suppresses the notifications of a new alarm, if any.
pub(super) fn covering(ledger: &Ledger, alarm: &Alarm) -> Option<AlarmId> {
    let site = ledger.site_behind(&alarm.condition)?;
    let lost = ledger.alarms_kept().about(AlarmKind::SiteLost, site.as_str())?.id;
    // The `site-lost` notification names only the groups that needed an operator when it was sent.
    // A group that needs one later gets its own notification.
    let needs_person = matches!(alarm.condition.kind, AlarmKind::Ask | AlarmKind::Held);
    (!needs_person || lost.index == alarm.id.index).then_some(lost)
}

/// Returns the groups whose `ask` or `held` a new `site-lost` alarm covers, among the alarms that are
/// `raised` with it.
pub(super) fn needing_person(
    ledger: &Ledger,
    lost: &Condition,
    raised: &[Condition],
) -> BTreeMap<GroupName, AlarmKind> {
    if lost.kind != AlarmKind::SiteLost || !needs_each_alarm(ledger) {
        return BTreeMap::new();
    }
    let is_covered = |it: &&Condition| {
        matches!(it.kind, AlarmKind::Ask | AlarmKind::Held)
            && ledger.site_behind(it).is_some_and(|site| site.as_str() == lost.subject)
            && ledger.alarms_kept().about(it.kind, &it.subject).is_none()
    };
    raised
        .iter()
        .filter(is_covered)
        .filter_map(|it| Some((it.group.clone()?, it.kind)))
        .collect_map()
}
