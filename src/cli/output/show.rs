//! Renders the text output of `status` and of a switchover's plan.

use std::fmt::Write as _;

mod alarms;
pub(crate) mod comparison;
pub(crate) mod database;
mod explanation;
mod leases;
mod no_quorum;
pub(crate) mod readiness;
pub(crate) mod summary;
mod switchover;

pub(crate) use alarms::alarms;
use biplane_kernel::controller::{
    GroupStatus, GuardStatus, LagStatus, MemberStatus, Plan, ServiceOnPlane, Status,
};
use biplane_kernel::ledger::{RestrictionAuthor, percentages};
use biplane_kernel::switchover::lag_in_words;
use biplane_model::{MemberName, Reason, ReasonKind};
pub(crate) use explanation::{explanation, explanation_summary};
use no_quorum::no_quorum;
pub(crate) use switchover::{not_updated, switchover, switchover_summary, switchovers};

use crate::output::render::{millis, printable, yes_no};
use crate::output::table::Table;

/// Renders the tables of `biplane status --all`.
pub(crate) fn status(status: &Status) -> String {
    let mut text = quorum_and_groups(status);
    section(&mut text, &planes(status));
    section(&mut text, &members(&status.members));
    section(&mut text, &round_trips(status));
    section(&mut text, &gateways(status));
    text + &comparison::findings(&status.groups)
}

/// Renders the tables of `biplane status GROUP`.
pub(crate) fn status_of_groups(status: &Status) -> String {
    let mut text = quorum_and_groups(status);
    if status.planes.iter().any(|plane| plane.drained.is_some()) {
        section(&mut text, &planes(status));
    }
    section(&mut text, &gateways(status));
    text + &comparison::findings(&status.groups)
}

fn cluster_line(status: &Status) -> String {
    let leader = status.leader.as_ref().map_or("none", MemberName::as_str);
    let quorum = if status.quorum { "quorum" } else { "no quorum" };
    let cluster = if status.cluster.is_empty() { "not configured yet" } else { &status.cluster };
    format!("cluster {cluster}: {quorum}, leader {leader}\n")
}

/// Returns a line for each warning, except the one that [`no_quorum()`] says at length.
fn warnings(status: &Status) -> Vec<String> {
    let is_repeated = |warning: &Reason| !status.quorum && warning.is_kind(ReasonKind::NoQuorum);
    let all = status.warnings.iter().zip(status.reasons.list("warnings", &status.warnings));
    all.filter(|(_, reason)| !is_repeated(reason))
        .map(|(warning, _)| format!("warning: {}\n", printable(warning)))
        .collect()
}

fn quorum_and_groups(status: &Status) -> String {
    let mut text = cluster_line(status);
    let Status { node, term, applied, config_version, .. } = status;
    push(
        &mut text,
        &format!("as seen by {node}: term {term}, log {applied}, configuration {config_version}"),
    );
    no_quorum(status).iter().for_each(|line| push(&mut text, &printable(line)));
    text.extend(warnings(status));
    if status.quorum {
        text.push_str(&readiness::totals(&status.groups));
    }
    text.push_str(&comparison::totals(&status.groups));
    section(&mut text, &groups(&status.groups, status.quorum));
    text += &databases(&status.groups);
    section(&mut text, &services(&status.groups));
    text
}

fn databases<'a>(groups: impl IntoIterator<Item = &'a GroupStatus>) -> String {
    let mut text = String::new();
    for group in groups {
        let Some(shown) = &group.database else { continue };
        text.push('\n');
        text.push_str(&database::summary(shown));
        let fenced = group.lease.iter().filter(|it| it.fence.is_some());
        text.extend(fenced.map(|it| database::item(&format!("lease: {}", it.words()))));
    }
    text
}

fn push(text: &mut String, line: &str) {
    text.push_str(line);
    text.push('\n');
}

fn section(text: &mut String, table: &Table) {
    if !table.is_empty() {
        text.push('\n');
        text.push_str(&table.render());
    }
}

/// Formats the author and end of a restriction, as in ` by ann until 2026-11-26 12:00:00`.
fn placed(placed: &RestrictionAuthor) -> String {
    let until = placed.until.map(|until| format!(" until {until}")).unwrap_or_default();
    format!(" by {}{until}", placed.by)
}

fn groups(groups: &[GroupStatus], quorum: bool) -> Table {
    let mut table = Table::new(&["GROUP", "PLANE", "EPOCH", "MODE", "DECISION", "BECAUSE"]);
    for group in groups {
        let mut because = group.because.clone();
        if !quorum {
            because = format!("no quorum; before: {}, {because}", group.decision);
        }
        if let Some(why) = &group.frozen {
            let why = if why.is_empty() { "no reason given" } else { why };
            let by = group.frozen_by.as_ref().map(placed).unwrap_or_default();
            let _ = write!(because, " [frozen{by}: {why}]");
        }
        if let Some(id) = &group.drill {
            let _ = write!(because, " [drill {id}]");
        }
        if let Some(id) = &group.switchover {
            let _ = write!(because, " [switchover {id}]");
        }
        // A database has its own section, where the lease fits 80 columns.
        if let Some(lease) = group.lease.as_ref().filter(|_| group.database.is_none()) {
            let _ = write!(because, " [{}]", lease.words());
        }
        table.row([
            group.name.to_string(),
            shares(group).unwrap_or_else(|| group.plane.to_string()),
            group.epoch.to_string(),
            format!("{:?}", group.mode).to_lowercase(),
            if quorum { group.decision.clone() } else { "none".to_owned() },
            because,
        ]);
    }
    table
}

/// Returns the percentages of a group whose users are split between the planes.
fn shares(group: &GroupStatus) -> Option<String> {
    group.split.as_ref().filter(|split| split.uses_both()).map(|split| percentages(&split.current))
}

fn services(groups: &[GroupStatus]) -> Table {
    let mut table =
        Table::new(&["SERVICE", "GROUP", "WEIGHT", "PLANE", "VERDICT", "OBSERVER REPORTS"]);
    for group in groups {
        for service in &group.services {
            for (plane, seen) in &service.planes {
                table.row([
                    service.name.to_string(),
                    group.name.to_string(),
                    if service.critical { "critical" } else { "supporting" }.to_owned(),
                    plane.to_string(),
                    seen.sleep.map_or_else(|| seen.verdict.clone(), |sleep| sleep.to_string()),
                    reports(seen),
                ]);
            }
        }
    }
    table
}

fn reports(seen: &ServiceOnPlane) -> String {
    let each: Vec<String> =
        seen.reports.iter().map(|(controller, state)| format!("{controller} {state}")).collect();
    each.join(", ")
}

fn planes(status: &Status) -> Table {
    let mut table = Table::new(&["PLANE", "SITE", "EXCLUDED"]);
    for plane in &status.planes {
        let by = plane.drained_by.as_ref().map(placed).unwrap_or_default();
        let excluded = match plane.drained.as_deref() {
            None => "no".to_owned(),
            Some("") => format!("yes{by}"),
            Some(why) => format!("{why}{by}"),
        };
        table.row([plane.name.to_string(), plane.site.to_string(), excluded]);
    }
    table
}

fn members(controllers: &[MemberStatus]) -> Table {
    let mut table = Table::new(&[
        "CONTROLLER",
        "ID",
        "SITE",
        "KIND",
        "ROLE",
        "ISOLATED",
        "CLOCK",
        "CERTIFICATE",
    ]);
    for controller in controllers {
        table.row([
            controller.name.to_string(),
            controller.id.to_string(),
            controller.site.to_string(),
            controller.kind.clone(),
            controller.role.clone(),
            yes_no(controller.isolated).to_owned(),
            controller.clock_ms.map_or_else(String::new, crate::output::render::offset),
            controller.certificate_days.map_or_else(String::new, |days| format!("{days} days")),
        ]);
    }
    table
}

fn round_trips(status: &Status) -> Table {
    let mut table = Table::new(&["BETWEEN", "AND", "ROUND TRIP"]);
    for pair in &status.round_trips {
        let time = match pair.round_trip_ms {
            0 => "<1 ms".to_owned(),
            ms => format!("{ms} ms"),
        };
        table.row([pair.from.to_string(), pair.to.to_string(), time]);
    }
    table
}

fn gateways(status: &Status) -> Table {
    let mut table = Table::new(&["GATEWAY", "SITE", "LAST SEEN", "ROUTES"]);
    for gateway in &status.gateways {
        let follows: Vec<String> =
            gateway.groups.iter().map(|(group, epoch)| format!("{group} {epoch}")).collect();
        table.row([
            gateway.name.to_string(),
            gateway.site.as_ref().map_or_else(|| "unknown".to_owned(), ToString::to_string),
            format!("{} ago", millis(gateway.silent_ms)),
            if follows.is_empty() { "none".to_owned() } else { follows.join(", ") },
        ]);
    }
    table
}

/// Renders the output of `biplane switch --dry-run`.
pub(crate) fn plan(plan: &Plan) -> String {
    let mut text = String::new();
    let Plan { group, epoch, from, to, steps, obstacles, warnings, advice } = plan;
    if from == to {
        push(&mut text, &format!("{group} would stay on {to}, at epoch {epoch}"));
    } else {
        let moves = format!("{group} would switch from {from} to {to}; its epoch is {epoch} now");
        push(&mut text, &moves);
    }
    for (index, step) in steps.iter().enumerate() {
        push(&mut text, &format!("  {}. {}", index + 1, printable(step)));
    }
    if obstacles.is_empty() {
        push(&mut text, "no obstacles now");
    }
    for obstacle in obstacles {
        push(&mut text, &format!("obstacle: {}", printable(obstacle)));
    }
    text.push_str(&comparison::advice(advice.as_ref(), None));
    text.extend(warnings.iter().map(|warning| format!("warning: {}\n", printable(warning))));
    text
}

/// Formats the replication lag of a plane and the time of its measurement.
fn lag_words(lag: &LagStatus) -> String {
    let behind = lag_in_words(lag.lag_ms.into());
    let at = lag.wall;
    format!("{} was {behind} behind at {at}", lag.plane)
}

/// The API keeps the old names.
fn condition_name(condition: &GuardStatus) -> &str {
    match condition.guard.as_str() {
        "dwell" => "cooldown",
        "drain" => "exclusion",
        name => name,
    }
}

fn guards<'a>(conditions: impl IntoIterator<Item = &'a GuardStatus>) -> Table {
    let mut table = Table::new(&["CONDITION", "MET", "VALUE"]);
    for condition in conditions {
        table.row([condition_name(condition), yes_no(condition.open), &condition.value]);
    }
    table
}

fn line(text: &mut String, label: &str, value: &str) {
    if !value.is_empty() {
        push(text, &format!("{label}: {}", printable(value)));
    }
}

#[cfg(test)]
mod tests;
