//! Finds the problems of the quorum, of sites, and of controllers, observers and gateways.

use biplane_kernel::controller::{
    AlarmStatus, ControllerState, GatewayRow, MemberStatus, ObserverKind,
};
use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::AlarmKind;
use biplane_model::{ReasonKind, SiteName};

use super::{Facts, Finding, Kind, Severity, classes};

pub(super) fn findings(facts: &Facts<'_>) -> Vec<Finding> {
    let overview = facts.overview;
    if !overview.quorum {
        let title = "No quorum: nothing can be switched".to_owned();
        let next =
            "bring a majority of the controllers back; `biplane status` names the missing ones";
        let finding = Finding::new(Kind::NoQuorum, Severity::Critical, title, next);
        return vec![finding.advising("biplane status", None)];
    }
    let sites = facts.alarms.iter().filter(|it| it.kind == AlarmKind::SiteLost);
    let sites = sites.filter_map(|alarm| SiteName::new(&alarm.subject).ok());
    let sites =
        sites.map(|it| if is_back(facts, &it) { returned_site(&it) } else { lost_site(it) });
    let controllers = overview.members.iter().filter(|it| it.role == ControllerState::Lost);
    // A silent gateway that carries no group has no alarm, and is no problem.
    let gateways = overview.gateways.iter().filter(|gateway| {
        let mut lost = facts.alarms.iter().filter(|it| it.kind == AlarmKind::GatewayLost);
        gateway.silent && lost.any(|it| it.subject == gateway.name.as_str())
    });
    let gateways =
        classes(gateways, |one, other| one.site == other.site && one.driver == other.driver);
    sites
        .chain(controllers.map(lost_controller))
        .chain(gateways.iter().map(|alike| silent_gateways(alike)))
        .chain(facts.alarms.iter().filter_map(stopped_gateway))
        .collect()
}

/// Replaces the findings that announced work explains by one about that work.
pub(super) fn gather_at_work(facts: &Facts<'_>, findings: &mut Vec<Finding>) {
    for alarm in &facts.alarms {
        let reason = alarm.reasons.reason("text", &alarm.text);
        let site = SiteName::new(&alarm.subject).ok();
        let Some(site) = site.filter(|_| reason.is_kind(ReasonKind::WorkLasts)) else { continue };
        let has_plane = facts.overview.planes.iter().any(|it| it.site == site);
        let command = format!("biplane work {site} --end");
        let next = format!(
            "when the work is done, or users need the site, switch it on and run `{command}`"
        );
        let title = format!("Work is announced at site {site}");
        let mut work =
            Finding::new(Kind::Alarm, Severity::Warning, title, next).advising(&command, None);
        work.subjects.push(alarm.subject.clone());
        work.problem.details.push(alarm.text.clone());
        let is_explained = |it: &mut Finding| {
            it.problem.severity != Severity::Critical
                && (it.site.as_ref() == Some(&site) || (has_plane && it.kind == Kind::NotReady))
        };
        for Finding { problem, .. } in findings.extract_if(.., is_explained) {
            work.problem.details.push(problem.title);
            work.problem.groups.extend(problem.groups);
        }
        findings.push(work);
    }
}

fn stopped_gateway(alarm: &AlarmStatus) -> Option<Finding> {
    let reason = alarm.reasons.reason("text", &alarm.text);
    let name = reason.field_of(ReasonKind::GatewayStaysAway, "name")?;
    let (title, command) =
        (format!("Gateway {name} is stopped"), "systemctl start biplane-gateway");
    let next = format!(
        "on its host, run `{command}`; if it is gone for good, run `biplane gateway remove {name}`"
    );
    let finding = Finding::new(Kind::Gateway, Severity::Warning, title, next);
    let finding = finding.advising(command, Some(format!("the host of {name}")));
    Some(Finding { subjects: vec![alarm.subject.clone()], ..finding })
}

/// Returns whether a controller and a group run at a site. Alarms outlast their cause by some seconds.
fn is_back(facts: &Facts<'_>, site: &SiteName) -> bool {
    let mut controllers = facts.overview.members.iter().filter(|it| it.site == *site);
    let mut planes = facts.groups.iter().flat_map(|it| &it.row.health);
    controllers.any(|it| it.role == ControllerState::Leader || it.role == ControllerState::Follower)
        && planes.any(|(plane, health)| {
            health.verdict == Verdict::Up && facts.site_of(plane).as_ref() == Some(site)
        })
}

fn returned_site(site: &SiteName) -> Finding {
    let title = format!("Site {site} answers again");
    let next = "wait a few seconds for its alarms to end, then run `biplane ready`";
    Finding {
        subjects: vec![site.to_string()],
        ..Finding::new(Kind::SiteLost, Severity::Warning, title, next)
            .advising("biplane ready", None)
    }
}

fn lost_site(site: SiteName) -> Finding {
    let title = format!("Site {site} is unreachable");
    let next = format!(
        "check the power and the network of site {site}; when it is back, run `biplane ready`"
    );
    Finding {
        subjects: vec![site.to_string()],
        site: Some(site),
        ..Finding::new(Kind::SiteLost, Severity::Critical, title, next)
            .advising("biplane ready", None)
    }
}

fn lost_controller(MemberStatus { name, site, kind, .. }: &MemberStatus) -> Finding {
    let what = if *kind == ObserverKind::Standalone { "Observer" } else { "Controller" };
    let title = format!("{what} {name} is unreachable");
    let unit =
        if *kind == ObserverKind::Standalone { "biplane-observer" } else { "biplane-controller" };
    let command = format!("systemctl status {unit}");
    let next =
        format!("on its host at site {site}, `{command}` shows whether it runs, and its log");
    let host = format!("the host of {} {name}", what.to_lowercase());
    Finding {
        site: Some(site.clone()),
        subjects: vec![name.to_string()],
        ..Finding::new(Kind::Controller, Severity::Warning, title, next)
            .advising(&command, Some(host))
    }
}

fn silent_gateways(alike: &[&GatewayRow]) -> Finding {
    let GatewayRow { name, driver, site, .. } = alike[0];
    let subjects: Vec<String> = alike.iter().map(|it| it.name.to_string()).collect();
    let (what, unit) =
        if *driver { ("Driver target", "biplane-driver") } else { ("Gateway", "biplane-gateway") };
    let (command, host) = (format!("systemctl status {unit}"), format!("the host of {name}"));
    let title = match &subjects[..] {
        [only] => format!("{what} {only} has stopped reporting"),
        all => format!("{what}s {} have stopped reporting", all.join(", ")),
    };
    let next = format!(
        "on its host, `{command}` shows whether it runs and reaches the controllers; if it is gone for good, run \
         `biplane gateway remove {name}`"
    );
    Finding {
        site: site.clone(),
        subjects,
        ..Finding::new(Kind::Gateway, Severity::Warning, title, next).advising(&command, Some(host))
    }
}
