//! The readiness checks that rest on drills.

use biplane_model::{PlaneName, Reason, ReasonKind, Verdict, WallTime, reasons};

use super::super::finding::{Finding, ReadinessResult, ReadinessTopic};
use super::super::survey::Survey;
use super::{Inspector, Subject};
use crate::controller::view::agent_problems::unproven_health;
use crate::drill::limits::{CROSSING_KEPT, PEAK_DAYS};
use crate::drill::{CarriedLoad, PageResult, SiteDrill, SiteDrillKind};
use crate::ledger::{Ledger, OpenFinding, Passed};

const ISOLATE: &str =
    "`biplane drill isolate` tests PLANE alone, while all users stay where they are";
const CARRY: &str = "`biplane drill site` at a busy hour moves all users to PLANE and back";
/// Maximum number of crossings or pages in one finding.
const NAMED: usize = 5;

impl Inspector<'_> {
    pub(super) fn proof(&self, group: Subject<'_>) -> Vec<Finding> {
        let ledger = self.survey.ledger;
        let proofs = ledger.proofs(group.standby);
        let open_on = |plane| {
            let open = ledger.proofs(plane).into_iter().flat_map(|it| &it.open);
            open.filter(|it| ledger.is_or_was(group.name, &it.finding.group))
                .map(|it| still_open(it, self.wall))
        };
        let on_active = open_on(group.active).map(|it| Finding::note(it.topic, it.text));
        let mut findings: Vec<Finding> = open_on(group.standby).chain(on_active).collect();
        if let Some(failed) =
            ledger.groups().get(group.name).and_then(|it| it.failed_drill.as_ref())
        {
            let text = reasons::application_drill_failed(&failed.id, &failed.why);
            findings.push(if failed.plane == *group.standby {
                // The drill has raised its own alarm.
                Finding::no(
                    ReadinessTopic::Standby,
                    text,
                    "repair the cause, and run `biplane drill start GROUP` again",
                )
                .quiet_if(true)
            } else {
                Finding::note(ReadinessTopic::Standby, text)
            });
        }
        let last = ledger
            .last_switchover(group.name)
            .filter(|it| it.to == *group.standby && it.drill.is_none());
        if let Some(last) = last.filter(|it| it.outcome.mentions(ReasonKind::ApplicationNotStarted))
        {
            let text = reasons::application_move_failed(&last.id, &last.outcome);
            findings.push(Finding::no(
                ReadinessTopic::Standby,
                text,
                "repair the cause, and run `biplane drill start GROUP`",
            ));
        }
        if let Some(text) = unproven_health(ledger, group.name) {
            // It has an alarm of its own.
            findings.push(
                Finding::no(
                    ReadinessTopic::Standby,
                    text,
                    "name a page that answers with status 200",
                )
                .quiet_if(true),
            );
        }
        let unfinished = proofs.into_iter().flat_map(|it| &it.unfinished);
        let involves = |drill: &&_| SiteDrill::involves(drill, group.name);
        findings.extend(unfinished.map(|it| &**it).filter(involves).map(not_finished));
        if let Some(passed) = proofs.and_then(|it| it.isolated.as_ref()) {
            findings.push(self.isolated(group, passed));
        }
        findings.extend(self.of_planes[group.standby_index].iter().cloned());
        findings
    }

    fn isolated(&self, group: Subject<'_>, Passed { at, drill, groups }: &Passed) -> Finding {
        let ledger = self.survey.ledger;
        let when = ago(*at, self.wall);
        if ledger.has_expired(*at, self.wall) {
            let text = reasons::isolation_expired(&drill.plane, &drill.home, &when);
            return Finding::unproven(ReadinessTopic::Standby, text, ISOLATE);
        }
        let is_about = |name: &&_| ledger.is_or_was(group.name, name);
        if !groups.contains(group.name) && !groups.iter().any(|name| is_about(&name)) {
            let text = reasons::isolation_left_out(group.name, &drill.plane, &drill.id);
            return Finding::unproven(ReadinessTopic::Standby, text, ISOLATE);
        }
        let pages: usize =
            drill.pages.keys().filter(is_about).map(|it| drill.tested(it).count()).sum();
        let own =
            drill.pages.iter().filter(|(name, _)| is_about(name)).flat_map(|(_, pages)| pages);
        let doubtful = own.filter(|(_, it)| **it == PageResult::Doubtful).map(|(page, _)| page);
        let doubtful: Vec<_> = doubtful.take(NAMED).collect();
        if !doubtful.is_empty() {
            let text = reasons::isolation_doubts(&doubtful, &drill.plane, &drill.id);
            return Finding::unproven(
                ReadinessTopic::Standby,
                text,
                "repeat `biplane drill isolate` with a longer --stay",
            );
        }
        let had_users = drill.load.as_ref().and_then(|it| it.per_minute.get(group.name)) > Some(&0);
        let what = match (drill.kind, pages) {
            (SiteDrillKind::Site, _) if had_users => "served its users".to_owned(),
            (SiteDrillKind::Site, _) => "passed its health checks".to_owned(),
            (_, 0) => {
                let text = reasons::isolation_no_page(group.name, &drill.plane, &drill.id);
                let advice = "set `mirror` for its routes and repeat the drill, or run `biplane drill site --cut`";
                return Finding::unproven(ReadinessTopic::Standby, text, advice);
            }
            (_, 1) => "served 1 page".to_owned(),
            (_, pages) => format!("served {pages} pages"),
        };
        let uncut = &drill.hosts_without_agent;
        let text = reasons::isolation_shown(
            &drill.plane,
            &what,
            &drill.stay_ms,
            &drill.home,
            &when,
            &drill.id,
            uncut,
        );
        if drill.by_hook {
            Finding::note(ReadinessTopic::Standby, reasons::isolation_by_hook(&text))
        } else if uncut.is_empty() && drill.extent.as_ref().is_none_or(|it| !it.proved.is_empty()) {
            Finding::ok(ReadinessTopic::Standby, text.to_string())
        } else {
            Finding::note(ReadinessTopic::Standby, text)
        }
    }
}

fn not_finished(drill: &SiteDrill) -> Finding {
    let verdict = drill.verdict.unwrap_or(Verdict::Interrupted);
    let text = reasons::site_drill_unfinished(&drill.kind, &drill.id, &verdict, &drill.why);
    let advice = match drill.kind {
        SiteDrillKind::Isolation => "run `biplane drill isolate PLANE` again",
        SiteDrillKind::Site => "run `biplane drill site PLANE` again",
    };
    // The operator has seen the end of a manual drill, and a scheduled one has its own alarm.
    Finding::no(ReadinessTopic::Standby, text, advice).quiet_if(true)
}

fn still_open(open: &OpenFinding, now: WallTime) -> Finding {
    let text = reasons::drill_found(&open.finding.text, &open.drill, &ago(open.at, now));
    let advice = match (open.kind, open.finding.under_cut) {
        _ if open.is_untested => {
            let advice = "later drills saw no request for this page: request it during `biplane drill isolate`";
            return Finding::unproven(ReadinessTopic::Standby, text, advice);
        }
        (SiteDrillKind::Isolation, _) if open.stay_ms > 0 => {
            "give PLANE its own server for this, and repeat `biplane drill isolate` with the same --stay"
        }
        (SiteDrillKind::Isolation, _) => {
            "give PLANE its own server for this, and run `biplane drill isolate` again"
        }
        (SiteDrillKind::Site, true) => {
            "repair PLANE, and repeat `biplane drill site --cut` with the same --stay"
        }
        (SiteDrillKind::Site, false) => {
            "repair or enlarge PLANE, and run `biplane drill site` again"
        }
    };
    Finding::no(ReadinessTopic::Standby, text, advice)
}

/// Returns the findings about a plane that are the same for every group.
pub(super) fn of_plane(survey: &Survey<'_>, plane: usize, now: WallTime) -> Vec<Finding> {
    let [plane, other] = [plane, 1 - plane].map(|index| &survey.config.planes[index].name);
    let mut findings = Vec::from_iter(capacity(survey.ledger, plane, now));
    for agent in survey.agents_on(plane) {
        if let Some(fault) = &agent.report.fault {
            let text = reasons::cut_agent_fails(&agent.report.agent, fault);
            findings.push(Finding::note(ReadinessTopic::Agents, text));
        }
    }
    for agent in survey.agents_on(plane).chain(survey.agents_on(other)) {
        if let Some(percent) = agent.report.conntrack_percent {
            let text = reasons::conntrack_filling(&agent.report.agent, &percent);
            let advice = "raise net.netfilter.nf_conntrack_max on that host";
            findings.push(Finding { advice, ..Finding::note(ReadinessTopic::Agents, text) });
        }
    }
    let proofs = survey.ledger.proofs(plane);
    let passed = proofs.and_then(|it| it.isolated.as_ref());
    let mut untested = survey.crossings(plane, CROSSING_KEPT);
    // A server that fell silent before the drill was not needed in it.
    let since = passed.map(|it| std::time::Duration::from_millis(now.0.saturating_sub(it.at.0)));
    if let Some((passed, since)) = passed.zip(since) {
        untested = survey.crossings(plane, since);
        untested.retain(|it| passed.drill.crossings.iter().all(|cut| cut.crossing != *it));
    }
    let is_explained = proofs.is_some_and(|it| it.open.iter().any(|it| it.finding.under_cut));
    if !untested.is_empty() && !is_explained {
        let servers = survey.servers(other);
        let more = untested.len().saturating_sub(NAMED);
        let named: Vec<_> = untested.into_iter().take(NAMED).map(|it| servers.name(it)).collect();
        let text = reasons::crossings_untested(plane, other, &named, &(more > 0).then_some(more));
        findings.push(Finding::unproven(ReadinessTopic::Standby, text, ISOLATE));
    }
    findings
}

/// Judges whether a plane has carried the peak of all groups. Returns `None` if there is no peak.
fn capacity(ledger: &Ledger, plane: &PlaneName, now: WallTime) -> Option<Finding> {
    // Only a note, so that an ordinary drill is enough to verify a group.
    let not_shown =
        |text: Reason| Finding { advice: CARRY, ..Finding::note(ReadinessTopic::Users, text) };
    let carried = ledger.proofs(plane).and_then(|it| it.carried.as_ref());
    let Some(Passed { at, drill, .. }) = carried else {
        let has_peak = ledger.peaks().values().any(|it| it.highest(now) > 0);
        let text = reasons::capacity_never_shown(plane);
        return has_peak.then(|| not_shown(text));
    };
    let (share, when) = (ledger.peak_share(drill, now)?, ago(*at, now));
    if ledger.has_expired(*at, now) {
        return Some(not_shown(reasons::capacity_expired(plane, &when)));
    }
    let (lowest, group) = &share.least;
    let least = (!share.is_enough() && *lowest < share.percent)
        .then(|| reasons::capacity_of_group(lowest, group));
    let limit = drill.load.as_ref().and_then(CarriedLoad::suggested_limit);
    let text = reasons::capacity_shown(plane, &share.percent, &PEAK_DAYS, &when, &least, &limit);
    Some(if share.is_enough() {
        Finding::ok(ReadinessTopic::Users, text.to_string())
    } else {
        not_shown(text)
    })
}

/// Returns a warning unless a site drill has shown that the plane carries the peak.
pub(crate) fn capacity_warning(
    ledger: &Ledger,
    plane: &PlaneName,
    now: WallTime,
) -> Option<Reason> {
    capacity(ledger, plane, now).filter(|it| it.result != ReadinessResult::Ok).map(|it| it.text)
}

/// The text stays the same for a day, so that it does not change an alarm.
fn ago(at: WallTime, now: WallTime) -> String {
    match now.0.saturating_sub(at.0) / (24 * 3_600_000) {
        0 => "less than a day ago".to_owned(),
        1 => "a day ago".to_owned(),
        days => format!("{days} days ago"),
    }
}
