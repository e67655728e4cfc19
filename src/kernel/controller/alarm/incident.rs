//! Words an incident for chats and pagers: what users get, what Biplane did, the cause, and the next step.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::{GroupName, Reason, VerificationResult, reasons, whole_ms};

use super::bodies::MessageContext;
use super::site::clause;
use crate::ledger::{Alarm, AlarmKind, Incident, Ledger, Notice, Phase, limits};
use crate::switchover::{Kind, State};

/// A failover that ended this long before an incident's first page belongs to the incident.
const FAILOVER_BEFORE: Duration = Duration::from_secs(60);

/// An incident as one receiver may see it now.
pub(super) struct IncidentState<'a> {
    pub(super) phase: Phase,
    /// The alarm that says most about the cause.
    pub(super) lead: &'a Alarm,
    incident: Incident,
    pages: Vec<&'a Alarm>,
}

impl<'a> IncidentState<'a> {
    /// Returns `None` if the receiver gets the notice's alarm by itself.
    pub(super) fn of(sender: MessageContext<'a>, notice: &'a Notice) -> Option<Self> {
        let incident =
            notice.alarm.page_incident().filter(|_| sender.addressee.gets_incidents())?;
        let kept = sender.cx.ledger.alarms_kept();
        let is_limited = sender.receiver.audience.is_limited();
        let is_own = |it: &&Alarm| {
            sender.addressee.gets(it, is_limited && kept.covered.contains_key(&it.id))
        };
        let pages: Vec<&Alarm> = kept.pages_of(incident).map(|it| &**it).filter(is_own).collect();
        let rank = |it: &&Alarm| {
            (it.condition.kind != AlarmKind::SiteLost, !it.condition.kind.hurts_users())
        };
        let lead = pages.iter().copied().min_by_key(rank);
        // A notice that was held up is sent as it was, or its page would be lost.
        let phase = if lead.is_some() && notice.phase == Phase::Cleared {
            Phase::Raised
        } else {
            notice.phase
        };
        Some(Self { phase, lead: lead.unwrap_or(&notice.alarm), incident, pages })
    }

    /// Puts the state of the users before the text of the leading alarm, and the next step after it.
    pub(super) fn text(&self, sender: MessageContext<'_>, cause: &str) -> String {
        let ledger = &sender.cx.ledger;
        let is_own = |it: &&GroupName| sender.receiver.audience.serves(sender.config, it);
        if self.phase == Phase::Cleared {
            let groups = ledger.routes().keys().filter(is_own);
            let is_related = |it: &&GroupName| {
                self.incident.id != self.lead.id
                    || self.lead.condition.owning_group().is_none_or(|own| own == *it)
            };
            let served = groups.filter(is_related).filter(|it| self.is_served_again(ledger, it));
            let served = Vec::from_iter(served);
            return clause(&served, limits::FAILOVERS_NAMED, reasons::incident_served_again)
                .map_or_else(
                    || cause.to_owned(),
                    |it| format!("{it}. The last alarm was: {cause}"),
                );
        }
        if self.pages.is_empty() || self.phase != Phase::Raised {
            return cause.to_owned();
        }
        let named: BTreeSet<_> =
            self.pages.iter().filter_map(|it| it.condition.owning_group()).collect();
        let is_of_all = self.pages.iter().any(|it| it.condition.owning_group().is_none());
        let groups = ledger.routes().keys().filter(|it| is_of_all || named.contains(it));
        let groups = groups.filter(is_own);
        let (failing, others): (Vec<&GroupName>, Vec<_>) =
            groups.partition(|it| self.fails(ledger, it));
        let served =
            Vec::from_iter(others.into_iter().filter(|it| self.is_served_again(ledger, it)));
        let (saved, hurt): (Vec<&GroupName>, Vec<_>) =
            failing.iter().copied().partition(|it| is_saved_by_retries(ledger, it));
        let users = [
            clause(&served, limits::FAILOVERS_NAMED, reasons::incident_served_again),
            clause(&hurt, limits::FAILOVERS_NAMED, reasons::incident_users_fail),
            clause(&saved, limits::FAILOVERS_NAMED, reasons::incident_retries_serve),
        ];
        let mut users: Vec<Reason> = users.into_iter().flatten().collect();
        if users.is_empty() {
            users.push(reasons::incident_no_outage());
        }
        let has_request = self.pages.iter().any(|it| it.condition.kind == AlarmKind::Ask);
        // The outage of a database explains that of its callers, so its cure comes first.
        let needs_others = |group: &&GroupName| {
            sender.config.groups.get(*group).is_some_and(|it| it.needed().next().is_some())
        };
        let (callers, needed): (Vec<_>, Vec<_>) = failing.into_iter().partition(needs_others);
        let next = match needed.into_iter().chain(callers).find_map(|it| ledger.cure(it)) {
            Some(cure) => cure.arguments().join(" "),
            None if has_request => "biplane pending".to_owned(),
            None => "biplane status".to_owned(),
        };
        let users: String = users.iter().map(|it| format!("{it}. ")).collect();
        format!("{users}Cause: {cause}. Next: `{next}`")
    }

    fn fails(&self, ledger: &Ledger, group: &GroupName) -> bool {
        let is_about = |it: &&&Alarm| it.condition.group.as_ref() == Some(group);
        ledger.open_outage(group).is_some()
            || self
                .pages
                .iter()
                .filter(is_about)
                .any(|it| it.condition.kind == AlarmKind::PathBroken)
    }

    fn is_served_again(&self, ledger: &Ledger, group: &GroupName) -> bool {
        let since = self.incident.began.0.saturating_sub(whole_ms(FAILOVER_BEFORE));
        ledger.last_switchover(group).is_some_and(|last| {
            last.state == State::Done
                && last.kind != Kind::Planned
                && last.steps.last().is_some_and(|it| it.wall.0 >= since)
                && last
                    .impact
                    .verification
                    .as_ref()
                    .is_some_and(|it| it.result == VerificationResult::Verified)
        })
    }
}

/// Returns whether all gateways have counted the group's outage, and no user has seen a failure.
fn is_saved_by_retries(ledger: &Ledger, group: &GroupName) -> bool {
    let counts = ledger.open_outage(group).and_then(|it| it.users.as_ref());
    counts.is_some_and(|it| it.saved > 0 && it.failed == 0 && it.unknown.is_empty())
}
