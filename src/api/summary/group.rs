//! Finds the faults of each group, and joins the groups that share one.

use biplane_kernel::controller::{AskStatus, GroupRow, SwitchoverRecord};
use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::{AlarmKind, Mode};
use biplane_kernel::policy::DecisionKind;
use biplane_kernel::switchover::{Kind as SwitchKind, State};
use biplane_model::{GroupName, PlaneName, ReasonKind};

use super::fault::{Fault, Outage, Subject, fails};
use super::remedy::Remedy;
use super::{
    CurrentProblem, DETAILS_SHOWN, Facts, Finding, GroupFacts, Severity, classes, counted, users,
};

/// One fault of one group.
struct Case<'a> {
    group: &'a GroupName,
    fault: Fault,
    remedy: Remedy,
    /// The most important one first.
    details: Vec<String>,
}

impl Case<'_> {
    fn with(mut self, details: impl IntoIterator<Item = String>) -> Self {
        self.details.extend(details.into_iter().filter(|it| !it.is_empty()));
        self
    }
}

pub(super) fn findings(facts: &Facts<'_>) -> Vec<Finding> {
    let cases: Vec<Case<'_>> =
        facts.groups.iter().flat_map(|group| Judge::new(facts, group).cases()).collect();
    // The overview lists troubled groups first. If its last one is troubled, more may follow.
    let listed = &facts.overview.groups;
    let is_partial = facts.overview.counts.matching > listed.len()
        && listed.last().is_some_and(|last| cases.iter().any(|it| *it.group == last.name));
    classes(cases, |one, other| one.fault == other.fault && one.remedy.is_like(&other.remedy))
        .iter()
        .map(|alike| joined(facts, alike, is_partial))
        .collect()
}

pub(super) fn worst(facts: &Facts<'_>, group: &GroupFacts<'_>) -> Option<CurrentProblem> {
    let cases = Judge::new(facts, group).cases().into_iter();
    let case = cases.min_by_key(|it| it.fault.severity())?;
    Some(joined(facts, &[case], false).problem)
}

fn joined(facts: &Facts<'_>, alike: &[Case<'_>], is_partial: bool) -> Finding {
    let Case { group, fault, remedy, details } = &alike[0];
    let mut groups: Vec<GroupName> = alike.iter().map(|it| it.group.clone()).collect();
    groups.dedup();
    let is_plural = groups.len() > 1;
    let words = match groups.len() {
        1 => group.to_string(),
        number if is_partial => format!("{number} or more groups"),
        number => counted(number, "group"),
    };
    let title = fault.title(&Subject { words, is_plural });
    let next = if is_plural { remedy.for_many(group) } else { remedy.for_one(group) };
    let mut finding = Finding::new(fault.kind(), fault.severity(), title, next);
    finding = finding.advising(&remedy.command(group), None);
    finding.cures = matches!(remedy, Remedy::Cure(_));
    finding.site = fault.failed_plane().and_then(|plane| facts.site_of(plane));
    finding.problem.groups = groups;
    finding.problem.details = if is_plural { examples(alike) } else { details.clone() };
    finding
}

/// Returns the details of the group with the most to say. Those that not all share get its name.
fn examples(alike: &[Case<'_>]) -> Vec<String> {
    let Some(case) = alike.iter().rev().max_by_key(|it| it.details.len()) else {
        return Vec::new();
    };
    let attributed = |detail: &String| {
        let is_shared = alike.iter().all(|it| it.details.contains(detail));
        if is_shared { detail.clone() } else { format!("{}: {detail}", case.group) }
    };
    case.details.iter().take(DETAILS_SHOWN).map(attributed).collect()
}

fn is_failover(record: &SwitchoverRecord) -> bool {
    record.drill.is_none()
        && (record.kind == SwitchKind::Automatic || record.kind == SwitchKind::Approved)
}

/// Returns whether a switchover has stopped a service or changed a route. One that its prechecks
/// refuse does neither.
pub(super) fn has_affected_users(record: &SwitchoverRecord) -> bool {
    record.epoch.is_some() || record.steps.iter().any(|it| it.step == State::Fencing)
}

const fn asks_for_failover(ask: &AskStatus) -> bool {
    ask.certifies.is_none() && ask.proposed_by.is_none() && ask.steps.is_none()
}

struct Judge<'a> {
    facts: &'a Facts<'a>,
    group: &'a GroupFacts<'a>,
    row: &'a GroupRow,
}

impl<'a> Judge<'a> {
    const fn new(facts: &'a Facts<'a>, group: &'a GroupFacts<'a>) -> Self {
        Self { facts, group, row: group.row }
    }

    const fn case(&self, fault: Fault, remedy: Remedy) -> Case<'a> {
        Case { group: &self.row.name, fault, remedy, details: Vec::new() }
    }

    fn cases(&self) -> Vec<Case<'a>> {
        let acute = (self.stuck())
            .or_else(|| self.moving())
            .or_else(|| self.down_on_both())
            .or_else(|| self.failover_request())
            .or_else(|| self.unhealthy());
        let mut cases = Vec::from_iter(acute);
        cases.extend(self.broken_path().filter(|_| !self.row.unhealthy));
        // The risks of a group in an outage would only repeat that outage.
        if cases.is_empty() {
            cases.extend(self.served_badly());
            cases.extend(self.last_switchover());
            cases.extend(self.no_standby().or_else(|| self.not_ready()));
        }
        cases.extend(self.group.asks.iter().filter_map(|ask| self.other_request(ask)));
        cases.extend(self.forked());
        cases
    }

    /// Returns what gateways or health checks have seen on a plane.
    fn evidence(&self, plane: &PlaneName) -> Option<String> {
        let health = self.row.health.get(plane)?;
        match self.group.failed_checks.iter().find(|it| it.plane == *plane) {
            // Services that use their site's gateway fail when it stops, which would hide the cause.
            _ if health.verdict == Verdict::Up || health.no_way_in => health.users_fail.clone(),
            Some(check) => {
                Some(format!("the check of {} on {plane}: {}", check.service, check.saw))
            }
            None => Some(format!("{} is {} on {plane}", health.worst.as_ref()?, health.verdict)),
        }
    }

    fn stuck(&self) -> Option<Case<'a>> {
        if let Some(record) = &self.group.switchover {
            let switchover = record.id.clone();
            if record.state == State::Stuck {
                let case = self.case(Fault::Stuck, Remedy::Retry { switchover });
                return Some(case.with([record.outcome.clone()]));
            }
            if record.state == State::Paused {
                let detail = format!("the switchover to {} is paused", record.to);
                return Some(self.case(Fault::Stuck, Remedy::Resume { switchover }).with([detail]));
            }
        }
        let alarm = self.facts.alarm_of(&self.row.name, AlarmKind::Stuck)?;
        let reason = alarm.reasons.reason("text", &alarm.text);
        // Only a switchover that has given up waiting can be retried.
        let remedy = match reason.field_of(ReasonKind::SwitchoverStuck, "id") {
            // The alarm outlasts a retry by a few seconds.
            Some(_) if self.group.switchover.is_some() || self.row.switchover.is_none() => {
                return None;
            }
            Some(switchover) => Remedy::Retry { switchover },
            // A waiting shift must not hide the request that would end an outage.
            None if self.group.asks.iter().any(asks_for_failover) => return None,
            None => Remedy::Unblock,
        };
        Some(self.case(Fault::Stuck, remedy).with([alarm.text.clone()]))
    }

    fn moving(&self) -> Option<Case<'a>> {
        let switchover = self.row.switchover.clone()?;
        let record = self.group.switchover.as_ref();
        let fault = Fault::Moving { is_failover: record.is_some_and(is_failover) };
        let step = record.map(|it| format!("from {} to {}: {}", it.from, it.to, it.state));
        Some(self.case(fault, Remedy::Follow { switchover }).with(step))
    }

    fn down_on_both(&self) -> Option<Case<'a>> {
        let health = &self.row.health;
        let is_down = health.values().all(|it| it.verdict == Verdict::Down && it.sleep.is_none());
        let evidence = health.keys().filter_map(|plane| self.evidence(plane));
        let remedy = self.group.cure.clone().map_or(Remedy::RepairEither, Remedy::Cure);
        is_down.then(|| self.case(Fault::DownOnBoth, remedy).with(evidence))
    }

    fn failover_request(&self) -> Option<Case<'a>> {
        let ask = self.group.asks.iter().find(|ask| asks_for_failover(ask))?;
        let (outage, to) = (Outage::of(self.row), ask.to.clone());
        let evidence = outage.as_ref().and_then(|it| self.evidence(&it.plane));
        let fault = if outage.is_none() && self.row.drill.is_some() {
            Fault::AsksInDrill { from: self.row.plane.clone(), to }
        } else {
            Fault::AsksToFailOver { outage, to }
        };
        let obstacle = self.row.readiness.as_ref().and_then(|it| it.because.as_ref());
        let futile = ask.advice.as_ref().filter(|it| it.helps == Some(false));
        let case = (self.case(fault, Remedy::ApproveFailover))
            .with(ask.data_loss.clone())
            .with(obstacle.map(|why| format!("not ready to fail over: {why}")))
            .with(futile.map(|it| it.text.clone()));
        Some(case.with(evidence))
    }

    fn other_request(&self, ask: &AskStatus) -> Option<Case<'a>> {
        let to = ask.to.clone();
        let fault = match (&ask.certifies, &ask.proposed_by) {
            _ if asks_for_failover(ask) => return None,
            (Some(certifies), _) => Fault::AsksToCertify { plane: certifies.plane.clone() },
            (None, Some(by)) => Fault::Proposed { by: by.clone(), to },
            (None, None) => Fault::AsksToTry { from: self.row.plane.clone(), to },
        };
        let case = self.case(fault, Remedy::Answer(ask.id));
        Some(case.with(ask.data_loss.clone()).with([ask.cause.clone()]))
    }

    fn unhealthy(&self) -> Option<Case<'a>> {
        let Self { facts, row, .. } = self;
        let outage = Outage::of(row)?;
        let remedy = self
            .group
            .cure
            .clone()
            .map_or_else(|| Remedy::of_outage(facts, row, &outage), Remedy::Cure);
        let kinds = [AlarmKind::UsersFail, AlarmKind::Answers];
        let why = match kinds.into_iter().find_map(|kind| facts.alarm_of(&row.name, kind)) {
            _ if row.decision == DecisionKind::Hold => {
                format!("failover is blocked: {}", row.because)
            }
            // The alarm also says why the group stays.
            Some(alarm) if row.decision == DecisionKind::Stay => alarm.text.clone(),
            _ => row.because.clone(),
        };
        let evidence = self.evidence(&outage.plane).filter(|it| !row.because.contains(it));
        Some(self.case(Fault::Unhealthy(outage), remedy).with([why]).with(evidence))
    }

    fn broken_path(&self) -> Option<Case<'a>> {
        let path = self.group.broken_path.as_ref();
        let error = match path {
            Some(path) => &path.error,
            None => &self.facts.alarm_of(&self.row.name, AlarmKind::PathBroken)?.text,
        };
        let fault = Fault::PathBroken { link: path.map(|it| it.link.clone()) };
        let remedy = match path {
            Some(path) if path.connects => Remedy::PassCheck(None),
            _ => Remedy::RepairPath,
        };
        Some(self.case(fault, remedy).with([error.clone()]))
    }

    fn forked(&self) -> Option<Case<'a>> {
        let database = self.row.database.as_ref().filter(|it| it.forked().is_some())?;
        let remedy = Remedy::DecideOnFork { database: database.name.clone() };
        Some(self.case(Fault::Forked { database: database.name.clone() }, remedy))
    }

    fn served_badly(&self) -> Option<Case<'a>> {
        if let Some(rates) = self.row.users.filter(users::are_failing) {
            let remedy = match users::counted_switchover(self.facts) {
                Some(record) => Remedy::CountAgain { moved: record.group.clone() },
                None => Remedy::ReadLogs(self.row.plane.clone()),
            };
            let case = self.case(Fault::RequestsFail, remedy);
            return Some(case.with([users::rate_words(&rates, "")]));
        }
        let comparison = self.row.comparison.as_ref()?;
        Some(self.case(Fault::Slow, Remedy::Compare).with(comparison.finding.clone()))
    }

    fn last_switchover(&self) -> Option<Case<'a>> {
        let last = self.facts.overview.switchovers.iter().find(|it| it.group == self.row.name)?;
        let is_broken = last.impact.verification.as_ref().is_some_and(|it| it.is_broken());
        let fault = match State::from_name(&last.state)? {
            State::Undone if has_affected_users(last) => Fault::RolledBack,
            State::Done if is_broken && is_failover(last) => Fault::UsersLeftBehind,
            _ => return None,
        };
        let case = self.case(fault, Remedy::Follow { switchover: last.id.clone() });
        Some(case.with([last.outcome.clone()]))
    }

    fn no_standby(&self) -> Option<Case<'a>> {
        let (plane, health) = self.row.health.iter().find(|(it, _)| **it != self.row.plane)?;
        (fails(health) && health.sleep.is_none()).then(|| {
            let remedy = if health.no_way_in { Remedy::OpenWayIn } else { Remedy::Repair };
            self.case(Fault::NoStandby { plane: plane.clone() }, remedy(plane.clone()))
                .with(self.evidence(plane))
        })
    }

    fn not_ready(&self) -> Option<Case<'a>> {
        let Self { facts, group, row } = self;
        let readiness = row.readiness.as_ref().filter(|it| !it.ready)?;
        // `not_ready` leaves out the obstacles that an operator chose, or that have another alarm.
        let is_chosen = row.frozen.is_some() || row.mode == Mode::Observe;
        let is_fault = facts.alarm_of(&row.name, AlarmKind::NotReady).is_some()
            || (facts.overview.counts.not_ready > 0 && !is_chosen);
        let severity = if is_fault { Severity::Warning } else { Severity::Notice };
        let remedy = Remedy::PassCheck(group.obstacle.clone());
        Some(self.case(Fault::NotReady { severity }, remedy).with(readiness.because.clone()))
    }
}
