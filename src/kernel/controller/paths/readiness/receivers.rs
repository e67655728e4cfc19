//! Judges whether a person would hear of a group's outage.

use biplane_model::{GroupName, NotifyName, SiteName, reasons};

use super::{Inspector, Subject};
use crate::controller::paths::finding::ReadinessTopic::Alarms;
use crate::controller::paths::finding::{Finding, ReadinessResult};
use crate::controller::paths::survey::Survey;
use crate::ledger::{AlarmKind, Audience, Notify, Severity};

/// Whether each controller could deliver alarms to a receiver if it became the leader.
pub(super) struct CheckedReceiver<'a> {
    audience: &'a Audience,
    site: Option<SiteName>,
    findings: Vec<Finding>,
}

impl CheckedReceiver<'_> {
    fn works(&self) -> bool {
        !self.findings.iter().any(Finding::is_no)
    }

    fn pages(&self) -> bool {
        self.audience.takes(Severity::Page)
    }
}

pub(super) fn check_all<'a>(survey: &Survey<'a>) -> Vec<CheckedReceiver<'a>> {
    survey.config.notify.iter().map(|(name, receiver)| check(survey, name, receiver)).collect()
}

fn check<'a>(survey: &Survey<'_>, name: &NotifyName, receiver: &'a Notify) -> CheckedReceiver<'a> {
    let checked =
        || survey.controllers.iter().filter_map(|(id, it)| Some((*id, it.receivers.get(name)?)));
    let mut findings = Vec::new();
    for (id, why) in checked().filter_map(|(id, fault)| Some((id, fault.as_ref()?))) {
        let text = reasons::receiver_unusable(&survey.config.name_of(id), name, why);
        let advice = "correct it, then run `biplane notify test` on that controller";
        findings.push(Finding::no(Alarms, text, advice));
    }
    if let Some(alarm) = survey.ledger.alarms_kept().about(AlarmKind::Notify, name.as_str()) {
        let advice = "check the receiver's address and secret with `biplane notify test`";
        findings.push(Finding::no(Alarms, alarm.condition.text.clone(), advice).quiet_if(true));
    }
    let site = survey.site_of_receiver(receiver);
    findings.iter_mut().for_each(|finding| finding.site.clone_from(&site));
    if findings.is_empty() {
        let (able, all) = (checked().count(), survey.config.members.len());
        let text = format!("{able} of {all} controllers have what they need to notify `{name}`");
        findings.push(if able == all {
            Finding::ok(Alarms, text)
        } else {
            Finding::note(Alarms, text)
        });
    }
    CheckedReceiver { audience: &receiver.audience, site, findings }
}

impl Inspector<'_> {
    fn serving<'s>(
        &'s self,
        group: &'s GroupName,
    ) -> impl Iterator<Item = &'s CheckedReceiver<'s>> {
        self.receivers.iter().filter(|it| it.audience.serves(self.survey.config, group))
    }

    /// A broken receiver makes a group not ready only if no other would page for it.
    pub(super) fn receivers_of(&self, group: &GroupName) -> Vec<Finding> {
        if self.receivers.is_empty() {
            return vec![Finding::note(
                Alarms,
                "no receiver is configured, so alarms reach nobody",
            )];
        }
        let is_paged = self.serving(group).any(|it| it.pages() && it.works());
        let mut findings = Vec::new();
        for receiver in self.serving(group) {
            findings.extend(receiver.findings.iter().cloned().map(|mut finding| {
                if finding.is_no() && (is_paged || !receiver.pages()) {
                    finding.result = ReadinessResult::Note;
                }
                finding
            }));
        }
        if !self.serving(group).any(CheckedReceiver::pages) {
            let text = format!("no receiver gets the pages of {group}, so they reach nobody");
            let advice = "add GROUP or its team to a receiver in [notify]";
            findings.push(Finding::unproven(Alarms, text.into(), advice));
        }
        findings
    }

    /// Without a working receiver there is another finding already, so this one would add nothing.
    pub(super) fn receivers_at_site(&self, group: Subject<'_>) -> Option<Finding> {
        let site = group.active_site;
        let mut working = self.serving(group.name).filter(|it| it.pages() && it.works()).peekable();
        let advice = "add a receiver at another site, or outside all of them";
        (working.peek().is_some() && working.all(|it| it.site.as_ref() == Some(site)))
            .then(|| Finding::no(Alarms, reasons::receivers_only_at_site(site), advice))
    }
}
