//! Relates each open alarm to its cause.

use biplane_kernel::controller::AlarmStatus;
use biplane_kernel::ledger::AlarmKind;
use biplane_kernel::switchover::State;
use biplane_model::{ReasonKind, WallTime};

use super::{AlarmLabel, CurrentProblem, DETAILS_SHOWN, Facts, Finding, Kind, Severity, classes};

/// Time after a move within which its alarms close. One that is still open then has a cause of its own.
const OUTDATED_FOR_MS: u64 = 15_000;

/// Adds each alarm to the finding that explains it. The others become findings, one for each kind.
pub(super) fn assign(facts: &Facts<'_>, findings: &mut Vec<Finding>) {
    let mut unexplained = Vec::new();
    for alarm in &facts.alarms {
        match findings.iter_mut().find(|it| explains(it, alarm)) {
            Some(finding) => {
                finding.problem.alarms.push(alarm.id);
                finding.problem.severity = finding.problem.severity.min(severity(alarm));
            }
            None if is_outdated(facts, alarm) => {}
            None => unexplained.push(alarm),
        }
    }
    unexplained.sort_by_key(|it| !it.kind.wakes());
    let kinds = classes(unexplained, |one, other| {
        one.kind == other.kind && is_about_files(one) == is_about_files(other)
    });
    findings.extend(kinds.iter().map(|alike| of_kind(alike)));
}

/// Returns whether a finished move has ended what an alarm asks for. The alarm stays open a little longer, and its
/// command would move the group back.
fn is_outdated(facts: &Facts<'_>, alarm: &AlarmStatus) -> bool {
    let mut moves = facts.overview.switchovers.iter();
    let Some(last) = moves.find(|it| Some(&it.group) == alarm.group.as_ref()) else { return false };
    let is_recent = |at: WallTime| facts.now.is_none_or(|now| now.0 < at.0 + OUTDATED_FOR_MS);
    matches!(alarm.kind, AlarmKind::Held | AlarmKind::Stuck)
        && last.state == State::Done
        && last.steps.last().is_some_and(|it| it.wall > alarm.at && is_recent(it.wall))
}

fn explains(Finding { kind, subjects, problem, .. }: &Finding, alarm: &AlarmStatus) -> bool {
    let is_about = |wanted| *kind == wanted && subjects.contains(&alarm.subject);
    let has_group = || alarm.group.as_ref().is_some_and(|it| problem.groups.contains(it));
    let is_outage = matches!(kind, Kind::Approval | Kind::DownOnBoth | Kind::Unhealthy);
    let fits = match alarm.kind {
        AlarmKind::SiteLost => return is_about(Kind::SiteLost),
        AlarmKind::MemberLost | AlarmKind::DnsBehind => return is_about(Kind::Controller),
        AlarmKind::GatewayLost | AlarmKind::GatewayBehind => return is_about(Kind::Gateway),
        AlarmKind::NotReady if alarm.group.is_none() => return is_about(Kind::Gateway),
        AlarmKind::Work => return is_about(Kind::Alarm),
        AlarmKind::Ask => matches!(kind, Kind::Approval | Kind::DownOnBoth),
        AlarmKind::Stuck => *kind == Kind::Stuck,
        AlarmKind::PathBroken => is_outage || *kind == Kind::PathBroken,
        AlarmKind::Comparison => is_outage || matches!(kind, Kind::Slow | Kind::RequestsFail),
        AlarmKind::Held
        | AlarmKind::UsersFail
        | AlarmKind::Answers
        | AlarmKind::Failover
        | AlarmKind::Agent => {
            is_outage || matches!(kind, Kind::Stuck | Kind::Moving | Kind::NoStandby)
        }
        AlarmKind::Standby | AlarmKind::NotReady | AlarmKind::Lag | AlarmKind::Database => {
            matches!(kind, Kind::DownOnBoth | Kind::Forked | Kind::NoStandby | Kind::NotReady)
        }
        _ => false,
    };
    fits && has_group()
}

const fn severity(alarm: &AlarmStatus) -> Severity {
    if alarm.kind.wakes() || alarm.acknowledged.is_none() {
        Severity::Warning
    } else {
        Severity::Notice
    }
}

fn of_kind(alike: &[&AlarmStatus]) -> Finding {
    let first = alike[0];
    let title = match alike.len() {
        1 => format!("{}: {}", title_of(first), first.subject),
        number => format!("{}: {number} alarms", title_of(first)),
    };
    let severity = match first.kind {
        // The overview does not rank a group by its paths, so this one may be beyond the page.
        AlarmKind::PathBroken => Severity::Critical,
        _ => alike.iter().map(|it| severity(it)).min().unwrap_or(Severity::Warning),
    };
    let unseen = alike.iter().find(|it| it.acknowledged.is_none());
    let ack = unseen.map(|it| format!("biplane ack {}", it.id));
    let (command, effect) = match (first.kind, ack) {
        (AlarmKind::Budget, Some(ack)) => {
            (ack, "starts a new budget; find out first why the group moved so often")
        }
        (AlarmKind::Unstable, Some(ack)) => {
            (ack, "allows failovers to the plane again; find out first why it failed so often")
        }
        _ => (
            "biplane alarms".to_owned(),
            "shows the details; an alarm ends soon after its cause is gone",
        ),
    };
    let mut finding = Finding::new(Kind::Alarm, severity, title, format!("`{command}` {effect}"))
        .advising(&command, None);
    let CurrentProblem { details, groups, alarms, .. } = &mut finding.problem;
    details.extend(alike.iter().take(DETAILS_SHOWN).map(|it| it.text.clone()));
    alarms.extend(alike.iter().map(|it| it.id));
    groups.extend(alike.iter().filter_map(|it| it.group.clone()));
    groups.sort();
    groups.dedup();
    finding
}

/// Returns whether an alarm only asks what becomes of files that are set aside. Replication works meanwhile.
fn is_about_files(alarm: &AlarmStatus) -> bool {
    alarm.reasons.reason("text", &alarm.text).is_kind(ReasonKind::StoreFilesWait)
}

fn title_of(alarm: &AlarmStatus) -> &'static str {
    if is_about_files(alarm) { "Files set aside" } else { title(alarm.kind) }
}

pub(super) fn label(alarm: &AlarmStatus, problems: &[CurrentProblem]) -> AlarmLabel {
    let title = title_of(alarm).to_owned();
    let cause = problems.iter().find(|it| it.alarms.contains(&alarm.id));
    AlarmLabel {
        id: alarm.id,
        severity: alarm.kind.severity().to_string(),
        cause: cause.map_or(&title, |it| &it.title).clone(),
        title,
    }
}

const fn title(kind: AlarmKind) -> &'static str {
    match kind {
        AlarmKind::Ask => "Approval needed",
        AlarmKind::Held => "Failover blocked",
        AlarmKind::Budget => "Failover budget used up",
        AlarmKind::Unstable => "Plane flapping",
        AlarmKind::Stuck => "Operator needed",
        AlarmKind::MemberLost => "Controller or observer unreachable",
        AlarmKind::MemberIsolated => "Controller or observer isolated",
        AlarmKind::MemberApart => "Controller not in the quorum",
        AlarmKind::Clock => "Clocks differ",
        AlarmKind::Certificate => "Certificate or token expiring or rejected",
        AlarmKind::GatewayLost => "Gateway or driver silent",
        AlarmKind::GatewayBehind => "Gateway or driver has an old route",
        AlarmKind::Logins => "Requests with invalid tokens",
        AlarmKind::Notify => "Notifications not delivered",
        AlarmKind::DeviceFailed => "Fencing device failed",
        AlarmKind::Lag => "Replication lag high or unknown",
        AlarmKind::Drill => "Drill failed or overdue",
        AlarmKind::Agent => "Agent silent or its service failed",
        AlarmKind::Standby => "Standby unhealthy",
        AlarmKind::Failover => "Automatic switchover",
        AlarmKind::Check => "Health check cannot run",
        AlarmKind::DnsBehind => "DNS server silent or behind",
        AlarmKind::Ahead => "Gateway ahead of the cluster",
        AlarmKind::Backup => "Backup failed or too old",
        AlarmKind::Restore => "Restore needs a review",
        AlarmKind::OldController => "Controller from before a restore",
        AlarmKind::Upgrade => "Upgrade unfinished",
        AlarmKind::Comparison => "Plane worse than usual",
        AlarmKind::NotReady => "Not ready to fail over",
        AlarmKind::PathBroken => "Path to the active plane broken",
        AlarmKind::SiteLost => "Site unreachable",
        AlarmKind::Duplicate => "Two processes with one name",
        AlarmKind::Storage => "Controller's data missing or unusable",
        AlarmKind::OutdatedFile => "Old controller addresses in a file",
        AlarmKind::Database => "Database not safely replicated",
        AlarmKind::UsersFail => "Users' requests fail",
        AlarmKind::GatewayFull => "Gateway turns clients away",
        AlarmKind::PublicCertificate => "Certificate for users ends",
        AlarmKind::Answers => "Requests fail or are refused",
        AlarmKind::Work => "Absence raises no page",
        AlarmKind::More => "Too many alarms to list",
    }
}
