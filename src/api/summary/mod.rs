//! The answer to "what is wrong, what do users get, and what do I do?".
//!
//! [`Summary::of`] is a pure function. The console, `status`, `ready`, `explain` and `alarms` all
//! show its result, so they cannot disagree.

mod alarms;
mod fault;
mod group;
mod processes;
mod remedy;
mod users;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use biplane_kernel::controller::{
    AlarmStatus, AskStatus, GroupRow, Overview, ReadinessCheck, SwitchoverRecord,
};
use biplane_kernel::ledger::{AlarmKind, ApprovalState, Cure};
use biplane_kernel::switchover::FailedCheck;
use biplane_model::{AlarmId, GroupName, PlaneName, SiteName, TeamName, WallTime, labelled, named};
use serde::{Deserialize, Serialize};

/// Maximum number of problems that a summary lists. The others are only counted.
const PROBLEMS_SHOWN: usize = 12;
/// Maximum number of details of a problem that several groups or alarms share.
const DETAILS_SHOWN: usize = 3;

/// The problems, their impact and the next steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Summary {
    /// The severity of the worst problem.
    pub severity: Severity,
    /// The state in one sentence.
    pub headline: String,
    /// The impact on users, as far as there is evidence.
    pub users: String,
    /// Those of the listed groups whose users may be without service.
    pub unhealthy: Vec<GroupName>,
    /// The problems, one for each cause, the worst first.
    pub problems: Vec<CurrentProblem>,
    /// The number of further problems.
    pub more_problems: usize,
    /// A label for each alarm that the overview lists.
    pub alarms: Vec<AlarmLabel>,
}

named! {
    /// How urgent a problem is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Severity {
        /// Users may be affected, a site is lost, or a decision waits for a person.
        Critical = "critical",
        /// A switchover is under way, or the next failure would do more harm.
        Warning = "warning",
        /// An operator has chosen or acknowledged it, or it follows from another problem.
        Notice = "notice",
        /// There is no problem.
        Ok = "ok",
    }
}

labelled! {
    /// The kinds of problem. Problems of one severity are listed in this order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Kind {
        NoQuorum = "no-quorum",
        SiteLost = "site-lost",
        Approval = "approval",
        Stuck = "stuck",
        DownOnBoth = "down-on-both",
        PathBroken = "path-broken",
        Unhealthy = "unhealthy",
        Forked = "forked",
        Moving = "moving",
        RequestsFail = "requests-fail",
        Slow = "slow",
        NoStandby = "no-standby",
        Controller = "controller",
        Gateway = "gateway",
        LastSwitchover = "last-switchover",
        NotReady = "not-ready",
        Alarm = "alarm",
    }
}

/// One cause, with everything that it affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CurrentProblem {
    /// `no-quorum`, `site-lost`, `approval`, `stuck`, `down-on-both`, `path-broken`, `unhealthy`,
    /// `forked`, `moving`, `requests-fail`, `slow`, `last-switchover`, `no-standby`, `controller`,
    /// `gateway`, `not-ready` or `alarm`. Later versions may add more.
    pub kind: String,
    /// How urgent it is.
    pub severity: Severity,
    /// The problem in one line.
    pub title: String,
    /// Evidence and consequences. They may quote a service, so treat them as untrusted text.
    pub details: Vec<String>,
    /// The affected groups, as far as the overview or an alarm names them.
    pub groups: Vec<GroupName>,
    /// The operator's next step.
    pub next: String,
    /// The command of that step, if it has one. Later steps may follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<AdvisedCommand>,
    /// The open alarms that have this cause.
    pub alarms: Vec<AlarmId>,
}

/// A command that can be typed as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AdvisedCommand {
    /// The program and its arguments.
    pub arguments: Vec<String>,
    /// The host on which to run it, such as `the host of controller a`. Absent for any client of the API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

/// How to present an alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AlarmLabel {
    /// The alarm.
    pub id: AlarmId,
    /// Its kind, in a few words.
    pub title: String,
    /// `page` or `ticket`.
    pub severity: String,
    /// The title of the problem that it belongs to.
    pub cause: String,
}

/// The part of the cluster that a summary covers. Problems of sites, controllers and gateways
/// concern every part.
#[derive(Clone, Copy, Debug)]
pub enum Scope<'a> {
    Cluster,
    Team(&'a TeamName),
    Group(&'a GroupName),
}

/// The input of a summary.
#[derive(Debug)]
pub struct Facts<'a> {
    overview: &'a Overview,
    scope: Scope<'a>,
    alarms: Vec<AlarmStatus>,
    pub(crate) groups: Vec<GroupFacts<'a>>,
    /// The number of groups that send users to each plane. Empty if it is unknown.
    pub(crate) routed: Vec<usize>,
    /// The cluster time, if it is known.
    pub(crate) now: Option<WallTime>,
}

#[derive(Debug)]
pub(crate) struct GroupFacts<'a> {
    pub(crate) row: &'a GroupRow,
    /// The open approval requests.
    pub(crate) asks: Vec<AskStatus>,
    /// The switchover that is under way or stuck.
    pub(crate) switchover: Option<SwitchoverRecord>,
    /// The first readiness check that says no.
    pub(crate) obstacle: Option<ReadinessCheck>,
    /// A broken path that users take at present.
    pub(crate) broken_path: Option<BrokenPath>,
    /// The first failed health check on each plane.
    pub(crate) failed_checks: Vec<FailedCheck>,
    /// The command that ends its outage.
    pub(crate) cure: Option<Cure>,
}

#[derive(Debug)]
pub(crate) struct BrokenPath {
    /// A sentence that names both ends of the broken path.
    pub(crate) link: String,
    pub(crate) error: String,
    /// Whether the plane accepts connections on this path, and only its answer is wrong.
    pub(crate) connects: bool,
}

impl<'a> Facts<'a> {
    /// Collects what an overview of `scope` and the open alarms tell. A controller adds more.
    pub fn new(overview: &'a Overview, mut alarms: Vec<AlarmStatus>, scope: Scope<'a>) -> Self {
        alarms.retain(|it| match scope {
            Scope::Cluster => true,
            _ if it.team.is_none() && it.group.is_none() => true,
            Scope::Team(team) => it.team.as_ref() == Some(team),
            Scope::Group(group) => it.group.as_ref() == Some(group),
        });
        // The group of a proposed switchover may be beyond the page.
        let rows = overview.groups.iter().chain(overview.asks.iter().map(|it| &it.group));
        let rows: BTreeMap<&GroupName, &GroupRow> = rows
            .filter(|row| !matches!(scope, Scope::Group(only) if *only != row.name))
            .map(|row| (&row.name, row))
            .collect();
        let of_row = |row: &'a GroupRow| GroupFacts {
            row,
            asks: (overview.asks.iter().filter(|it| it.ask.group == row.name))
                .map(|it| it.ask.clone())
                .collect(),
            switchover: (overview.switchovers.iter())
                .find(|it| row.switchover.as_ref() == Some(&it.id))
                .cloned(),
            obstacle: None,
            broken_path: None,
            failed_checks: Vec::new(),
            cure: None,
        };
        let groups = rows.into_values().map(of_row).collect();
        Self { overview, scope, alarms, groups, routed: Vec::new(), now: None }
    }

    /// Takes the approval requests from the full list, because the overview has only a few.
    #[must_use]
    pub fn with_asks(mut self, asks: &[AskStatus]) -> Self {
        for group in &mut self.groups {
            let own = asks.iter().filter(|it| it.group == group.row.name);
            group.asks = own.filter(|it| it.state == ApprovalState::Open).cloned().collect();
        }
        self
    }

    /// Returns the worst problem of one group, without regard to other groups or to its site.
    pub fn problem_of(&self, name: &GroupName) -> Option<CurrentProblem> {
        group::worst(self, self.groups.iter().find(|it| it.row.name == *name)?)
    }

    /// Returns the groups that are unhealthy, or whose users take a broken path.
    fn unhealthy(&self) -> impl Iterator<Item = &GroupRow> {
        let is_hit = |it: &&GroupFacts<'_>| {
            it.row.unhealthy
                || it.broken_path.is_some()
                || self.alarm_of(&it.row.name, AlarmKind::PathBroken).is_some()
        };
        self.groups.iter().filter(is_hit).map(|it| it.row)
    }

    fn alarm_of(&self, group: &GroupName, kind: AlarmKind) -> Option<&AlarmStatus> {
        self.alarms.iter().find(|it| it.kind == kind && it.group.as_ref() == Some(group))
    }

    fn site_of(&self, plane: &PlaneName) -> Option<SiteName> {
        self.overview.planes.iter().find(|it| it.name == *plane).map(|it| it.site.clone())
    }
}

/// A problem, with what is needed to sort it and to relate it to others.
struct Finding {
    kind: Kind,
    /// The site whose loss would explain it.
    site: Option<SiteName>,
    /// The sites or processes that it is about, as alarms name them.
    subjects: Vec<String>,
    /// Whether its command can end an outage.
    cures: bool,
    problem: CurrentProblem,
}

impl Finding {
    fn new(kind: Kind, severity: Severity, title: String, next: impl Into<String>) -> Self {
        let problem = CurrentProblem {
            kind: kind.to_string(),
            severity,
            title,
            details: Vec::new(),
            groups: Vec::new(),
            next: next.into(),
            command: None,
            alarms: Vec::new(),
        };
        Self { kind, site: None, subjects: Vec::new(), cures: false, problem }
    }

    /// No argument of a command has a space, because names have none.
    fn advising(mut self, line: &str, host: Option<String>) -> Self {
        let arguments = line.split(' ').map(str::to_owned).collect();
        self.problem.command = Some(AdvisedCommand { arguments, host });
        self
    }
}

impl Summary {
    /// Judges the facts.
    pub fn of(facts: &Facts<'_>) -> Self {
        let mut findings = processes::findings(facts);
        // Without a quorum, the health of the groups is out of date.
        if facts.overview.quorum {
            findings.extend(group::findings(facts));
        }
        processes::gather_at_work(facts, &mut findings);
        alarms::assign(facts, &mut findings);
        // The outage of a database explains that of its callers, and only its own has a cure.
        findings.sort_by_key(|it| {
            (it.problem.severity, it.kind > Kind::Approval && !it.cures, it.kind)
        });
        let headline = headline(facts, &findings);
        let mut problems = gather_at_lost_sites(findings);
        let alarms = facts.overview.alarms.iter().map(|it| alarms::label(it, &problems)).collect();
        let more_problems = problems.len().saturating_sub(PROBLEMS_SHOWN);
        problems.truncate(PROBLEMS_SHOWN);
        Self {
            severity: problems.first().map_or(Severity::Ok, |it| it.severity),
            headline,
            users: users::describe(facts),
            unhealthy: facts.unhealthy().map(|row| row.name.clone()).collect(),
            problems,
            more_problems,
            alarms,
        }
    }
}

/// Makes the consequences of a lost site a part of that problem. `findings` must be sorted.
fn gather_at_lost_sites(findings: Vec<Finding>) -> Vec<CurrentProblem> {
    let (sites, mut others): (Vec<_>, Vec<_>) =
        findings.into_iter().partition(|it| it.kind == Kind::SiteLost && it.site.is_some());
    let mut problems = Vec::new();
    for Finding { site, problem: mut lost, .. } in sites {
        let mut steps = Vec::new();
        for Finding { problem, .. } in others.extract_if(.., |it| it.site == site) {
            lost.details.push(problem.title);
            lost.groups.extend(problem.groups);
            lost.alarms.extend(problem.alarms);
            if problem.severity == Severity::Critical {
                lost.details.extend(problem.details.into_iter().take(1));
                if steps.is_empty() {
                    lost.command = problem.command;
                }
                steps.push(problem.next);
            }
        }
        if !steps.is_empty() {
            steps.dedup();
            lost.next = steps.join(". Then: ");
        }
        lost.groups.sort();
        lost.groups.dedup();
        problems.push(lost);
    }
    problems.extend(others.into_iter().map(|it| it.problem));
    problems
}

fn headline(facts: &Facts<'_>, findings: &[Finding]) -> String {
    let counts = &facts.overview.counts;
    let sentence = |it: &Finding| match facts.scope {
        Scope::Cluster | Scope::Team(_) if it.kind == Kind::Approval && counts.asks > 1 => {
            format!("{} decisions are waiting for an answer", counts.asks)
        }
        _ => it.problem.title.clone(),
    };
    match findings {
        [site, next, ..]
            if site.kind == Kind::SiteLost && next.problem.severity == Severity::Critical =>
        {
            let next = sentence(next);
            let stop = if next.starts_with(char::is_uppercase) { '.' } else { ':' };
            format!("{}{stop} {next}", site.problem.title)
        }
        [first, ..] if first.problem.severity <= Severity::Warning => sentence(first),
        _ => match (facts.scope, &facts.groups[..]) {
            _ if counts.groups == 0 => "The cluster has no groups yet".to_owned(),
            (_, [only]) => format!("{} is healthy", only.row.name),
            (Scope::Team(team), _) => {
                format!("All {} of team {team} are healthy", counted(counts.groups, "group"))
            }
            _ => format!("All {} are healthy", counted(counts.groups, "group")),
        },
    }
}

/// Returns `1 group` or `2 groups`.
fn counted(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Sorts items into classes, in the order of their first members.
pub fn classes<T>(
    items: impl IntoIterator<Item = T>,
    are_alike: impl Fn(&T, &T) -> bool,
) -> Vec<Vec<T>> {
    let mut classes: Vec<Vec<T>> = Vec::new();
    for item in items {
        match classes.iter_mut().find(|class| are_alike(&class[0], &item)) {
            Some(class) => class.push(item),
            None => classes.push(vec![item]),
        }
    }
    classes
}

/// Returns whether two groups fail a readiness check in the same way.
pub fn is_same_finding(one: &ReadinessCheck, other: &ReadinessCheck) -> bool {
    let kinds = [one, other].map(|it| it.reasons.get("text").and_then(|text| text.kind()));
    (one.topic, one.result) == (other.topic, other.result)
        && match kinds {
            [None, None] => one.text == other.text || one.next == other.next,
            [kind, other_kind] => kind == other_kind,
        }
}
