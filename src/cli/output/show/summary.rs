//! Renders what is wrong, what users get, and what to do.

use std::collections::BTreeMap;

use biplane_api::summary::{CurrentProblem, Severity, Summary};
use biplane_kernel::controller::{DatabaseSummary, GroupStatus, ObserverKind, Status};
use biplane_kernel::health::Verdict;
use biplane_model::GroupName;
use biplane_model::legible::shortened;

use super::{cluster_line, databases, line, no_quorum, placed, push, readiness, shares, warnings};
use crate::output::render::{listed, printable};

/// Maximum number of groups that one line names.
const NAMES_SHOWN: usize = 5;
/// Maximum length of the details of one problem in `status`, so that the worst problem and its next
/// step fit on one screen.
const DETAILS_CHARS: usize = 480;
/// Maximum number of warnings in `status` without `--all`.
const WARNINGS_SHOWN: usize = 8;
/// Maximum number of databases that `status` describes without `--all`.
const DATABASES_SHOWN: usize = 3;

/// Returns `a, b, c, d, e and 45 more`.
pub(super) fn first_names(names: &[impl std::fmt::Display]) -> String {
    let first = listed(names.iter().take(NAMES_SHOWN));
    match names.len().saturating_sub(NAMES_SHOWN) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Renders a problem with at most `room` characters of details.
fn problem(problem: &CurrentProblem, mut room: usize) -> String {
    let CurrentProblem { severity, title, details, groups, next, .. } = problem;
    let mut text = format!("{}: {}\n", severity.as_str().to_uppercase(), printable(title));
    for (shown, detail) in details.iter().map(|it| printable(it)).enumerate() {
        // A short detail takes a whole line too.
        let length = detail.chars().count().max(DETAILS_CHARS / 8);
        if shown > 0 && length > room {
            push(&mut text, &format!("  and {} more (--all)", details.len() - shown));
            break;
        }
        push(&mut text, &format!("  {}", shortened(&detail, room)));
        room = room.saturating_sub(length);
    }
    if groups.len() > 1 {
        push(&mut text, &format!("  groups: {}", first_names(groups)));
    }
    text + &format!("  next: {}\n", printable(next))
}

fn answer(summary: &Summary, room: usize) -> String {
    let mut problems = summary.problems.iter().peekable();
    let mut text = match problems.next_if(|it| it.severity <= Severity::Warning) {
        Some(worst) => problem(worst, room),
        None => format!("OK: {}\n", printable(&summary.headline)),
    };
    push(&mut text, &format!("users: {}", printable(&summary.users)));
    text.extend(problems.map(|it| format!("\n{}", problem(it, room))));
    if summary.more_problems > 0 {
        push(&mut text, &format!("\nand {} more: `biplane alarms`", summary.more_problems));
    }
    text
}

/// Renders every problem in full. The tables of `status` follow this text.
pub(crate) fn full(summary: &Summary) -> String {
    answer(summary, usize::MAX) + "\n"
}

/// Renders the problems of a group that are at least as severe as `least`.
pub(crate) fn of_group(summary: &Summary, group: &GroupName, least: Severity) -> String {
    let own =
        summary.problems.iter().filter(|it| it.severity <= least && it.groups.contains(group));
    own.map(|it| problem(it, usize::MAX) + "\n").collect()
}

/// Renders the output of plain `biplane status`.
pub(crate) fn status(summary: &Summary, status: &Status) -> String {
    let mut text = String::new();
    if status.quorum {
        text += &answer(summary, DETAILS_CHARS);
    } else {
        no_quorum(status).iter().for_each(|line| push(&mut text, &printable(line)));
        push(&mut text, &format!("users: {}", printable(&summary.users)));
    }
    text.push('\n');
    text += &groups_by_state(summary, status);
    if status.quorum {
        text += &readiness::count(&status.groups);
    }
    text += &restrictions(status);
    text += &cluster_line(status);
    text += &parts(status);
    let warnings = warnings(status);
    text.extend(warnings.iter().take(WARNINGS_SHOWN).map(String::as_str));
    if let Some(more @ 1..) = warnings.len().checked_sub(WARNINGS_SHOWN) {
        push(&mut text, &format!("warning: and {more} more"));
    }
    let mut shown: Vec<_> = status.groups.iter().filter(|it| it.database.is_some()).collect();
    if shown.len() > DATABASES_SHOWN {
        let is_notable = |it: &DatabaseSummary| {
            it.guarantee.is_none()
                || it.order.is_some()
                || it.servers.values().any(|it| !it.concerns.is_empty())
        };
        shown.retain(|it| it.database.as_ref().is_some_and(is_notable));
    }
    text += &databases(shown.into_iter().take(DATABASES_SHOWN));
    text + "`biplane status GROUP` shows one group, and `biplane status --all` everything\n"
}

/// Renders the freezes and the excluded planes.
fn restrictions(status: &Status) -> String {
    let mut text = String::new();
    let frozen = status.groups.iter().filter(|it| it.frozen.is_some()).map(|it| &it.name);
    line(&mut text, "frozen", &first_names(&Vec::from_iter(frozen)));
    for plane in &status.planes {
        let Some(why) = &plane.drained else { continue };
        let by = plane.drained_by.as_ref().map(placed).unwrap_or_default();
        let why = if why.is_empty() { "no reason given" } else { why };
        line(&mut text, "excluded", &format!("{}{by}: {why}", plane.name));
    }
    text
}

/// Renders one line with the names of the planes and processes.
fn parts(status: &Status) -> String {
    let members = |standalone: bool| {
        let own =
            status.members.iter().filter(|it| (it.kind == ObserverKind::Standalone) == standalone);
        Vec::from_iter(own.map(|it| it.name.as_str()))
    };
    let lists = [
        ("planes", status.planes.iter().map(|it| it.name.as_str()).collect()),
        ("controllers", members(false)),
        ("observers", members(true)),
        ("gateways", status.gateways.iter().map(|it| it.name.as_str()).collect()),
    ];
    let named = lists.iter().filter(|(_, names)| !names.is_empty());
    Vec::from_iter(named.map(|(label, names)| format!("{label}: {}", first_names(names))))
        .join("; ")
        + "\n"
}

/// Renders one line for all groups that are on the same plane and in the same state.
fn groups_by_state(summary: &Summary, status: &Status) -> String {
    let mut lines: BTreeMap<String, Vec<&GroupName>> = BTreeMap::new();
    for group in &status.groups {
        let state = if status.quorum { state(summary, group) } else { "last known" };
        let plane = shares(group).unwrap_or_else(|| group.plane.to_string());
        lines.entry(format!("{state} on {plane}")).or_default().push(&group.name);
    }
    lines.iter().map(|(label, names)| format!("{label}: {}\n", first_names(names))).collect()
}

fn state(summary: &Summary, group: &GroupStatus) -> &'static str {
    let fails = |critical: bool| {
        let services = group.services.iter().filter(|it| it.critical == critical);
        services.filter_map(|it| it.planes.get(&group.plane)).any(|it| it.verdict != Verdict::Up)
    };
    // The summary covers only a page of the groups.
    if summary.unhealthy.contains(&group.name) || fails(true) {
        "not healthy"
    } else if group.switchover.is_some() {
        "in a switchover, now"
    } else if fails(false) {
        "a supporting service fails"
    } else {
        "healthy"
    }
}
