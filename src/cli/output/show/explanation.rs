//! Renders why a group has switched or has not.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::controller::{Explanation, GroupStatus, GuardStatus, SwitchoverRecord};
use biplane_kernel::health::{CheckState, SampleSeen};
use biplane_kernel::policy::DecisionKind;
use biplane_model::{HealthState, PlaneName, ServiceName};

use super::{
    comparison, condition_name, database, guards, lag_words, leases, line, push, section, services,
    shares, switchover,
};
use crate::output::render::{duration, listed, millis, printable};
use crate::output::table::Table;

/// Tabulates the reports of each observer, and whether they count.
fn observers(explanation: &Explanation) -> Table {
    let mut table = Table::new(&["OBSERVER", "SITE", "COUNTS", "REPORTS", "VOTE"]);
    for (name, observer) in &explanation.observers {
        let counts =
            observer.why.as_ref().map_or_else(|| "yes".to_owned(), |why| format!("no: {why}"));
        let reports = states(&observer.reports);
        let vote = observer.ballot.as_ref().map(states);
        let name = name.to_string();
        let site = observer.site.to_string();
        table.row([name, site, counts, reports, vote.unwrap_or_default()]);
    }
    table
}

/// Formats health states as `web east down, west up; …`.
fn states(states: &BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>) -> String {
    let service = |(name, planes): (&ServiceName, &BTreeMap<PlaneName, HealthState>)| {
        let planes: Vec<String> =
            planes.iter().map(|(plane, state)| format!("{plane} {state}")).collect();
        format!("{name} {}", planes.join(", "))
    };
    states.iter().map(service).collect::<Vec<_>>().join("; ")
}

/// Tabulates every observer's latest check results, with their thresholds. Unless `all` is set,
/// passing checks are omitted; their number is returned too.
fn samples(explanation: &Explanation, all: bool) -> (Table, usize) {
    let mut well = 0;
    let head = [
        "OBSERVER",
        "SERVICE",
        "PLANE",
        "CHECK",
        "STATE",
        "FALL/RISE",
        "LAST RESULTS, NEWEST FIRST",
    ];
    let mut table = Table::new(&head);
    let asked = explanation.observers.values().any(|explained| explained.checks.is_some());
    let silent = if asked { "did not answer in time" } else { "was not asked" };
    for (observer, explained) in &explanation.observers {
        let Some(checks) = &explained.checks else {
            let cells = [observer.as_str(), "", "", "", "", "", silent];
            table.row(cells.map(str::to_owned));
            continue;
        };
        for (service, planes) in checks {
            for (plane, checks) in planes {
                for (check, seen) in checks {
                    let passes = seen.samples.first().is_some_and(|newest| newest.error.is_none());
                    if !all && passes && seen.state == CheckState::Up {
                        well += 1;
                        continue;
                    }
                    let state = format!("{}, {} in a row", seen.state, seen.streak);
                    let thresholds = format!("{}/{}", seen.fall, seen.rise);
                    let last: Vec<String> = seen.samples.iter().take(SAMPLES).map(sample).collect();
                    let names = [observer.to_string(), service.to_string(), plane.to_string()];
                    let rest = [check.to_string(), state, thresholds, last.join("; ")];
                    table.row(names.into_iter().chain(rest));
                }
            }
        }
        let more = explained.reports.len().saturating_sub(checks.len());
        if more > 0 {
            let left_out = format!("{more} more services are not shown");
            let cells = [observer.as_str(), "", "", "", "", "", left_out.as_str()];
            table.row(cells.map(str::to_owned));
        }
    }
    (table, well)
}

/// Maximum number of results per check in the text output of `explain`. `--json` shows all.
const SAMPLES: usize = 3;

fn sample(sample: &SampleSeen) -> String {
    let ago = millis(sample.ago_ms);
    let took = duration(Duration::from_micros(sample.took_us));
    match &sample.error {
        None => format!("passed {ago} ago in {took}"),
        Some(error) => format!("{error} {ago} ago"),
    }
}

/// Renders the output of `biplane explain GROUP`: the decision, and the evidence for it. It does not
/// repeat a reason that is printed `above` it.
pub(crate) fn explanation_summary(explanation: &Explanation, above: &str) -> String {
    let mut text = decision(explanation, above);
    if let Some(compared) = &explanation.comparison {
        text += &comparison::brief(compared);
    }
    if let Some(lease) = &explanation.group.lease {
        push(&mut text, &format!("\nlease: {}", printable(&lease.words())));
        if lease.holders.iter().any(|it| it.trouble.is_some() || it.silent_ms.is_some()) {
            section(&mut text, &leases::holders(lease));
        }
        section(&mut text, &leases::unreturned(lease));
    }
    section(&mut text, &failing_checks(explanation));
    let unmet = explanation.guards.iter().filter(|condition| !condition.open);
    // The reason for a hold has described these conditions already.
    if explanation.group.decision == DecisionKind::Hold {
        line(&mut text, "\nconditions not met", &listed(unmet.map(condition_name)));
        text += &conditions(explanation, []);
    } else {
        text += &conditions(explanation, unmet);
    }
    if let Some(last @ SwitchoverRecord { id, from, to, kind, .. }) = &explanation.last {
        let state = last.result();
        let at = switchover::decided_at(last).map(|at| format!(" at {at}")).unwrap_or_default();
        push(
            &mut text,
            &format!("\nlast switchover: {id}{at}, {kind}, from {from} to {to}: {state}"),
        );
    }
    text
}

/// Tabulates the checks whose latest probe failed. Observers that saw the same error share a row.
fn failing_checks(explanation: &Explanation) -> Table {
    let mut failures: BTreeMap<[&str; 4], Vec<&str>> = BTreeMap::new();
    for (observer, explained) in &explanation.observers {
        for (service, planes) in explained.checks.iter().flatten() {
            for (plane, checks) in planes {
                for (check, seen) in checks {
                    let Some(error) = seen.samples.first().and_then(|it| it.error.as_ref()) else {
                        continue;
                    };
                    let failure = [service.as_str(), plane.as_str(), check.as_str(), error];
                    failures.entry(failure).or_default().push(observer.as_str());
                }
            }
        }
    }
    let mut table = Table::new(&["SERVICE", "PLANE", "CHECK", "FAILS FOR", "ERROR"]);
    for ([service, plane, check, error], observers) in failures {
        table.row([service, plane, check, &observers.join(", "), error]);
    }
    table
}

fn decision(explanation: &Explanation, above: &str) -> String {
    let mut text = String::new();
    let GroupStatus { name, plane, epoch, decision, because, .. } = &explanation.group;
    let plane = shares(&explanation.group).unwrap_or_else(|| plane.to_string());
    push(&mut text, &format!("{name} has been on {plane} since epoch {epoch}"));
    let because = printable(because);
    if !above.contains(&because) {
        push(&mut text, &format!("decision now: {decision}, because {because}"));
    }
    let next = explanation.group.next_drill.as_ref().map(|next| next.local.clone());
    line(&mut text, "next drill", &next.unwrap_or_default());
    if let Some(shown) = &explanation.group.database {
        text.push('\n');
        text.push_str(&database::summary(shown));
    }
    text
}

/// Renders some conditions of a failover, and what would have to change.
fn conditions<'a>(
    explanation: &Explanation,
    shown: impl IntoIterator<Item = &'a GuardStatus>,
) -> String {
    let mut text = String::new();
    section(&mut text, &guards(shown));
    match explanation.would_switch_if.len() {
        0 => {}
        1 => push(&mut text, "\nthe group would switch if:"),
        _ => push(&mut text, "\nthe group would switch if all of these were true:"),
    }
    for condition in &explanation.would_switch_if {
        push(&mut text, &format!("  - {}", printable(condition)));
    }
    text
}

/// Renders the output of `biplane explain GROUP --details`. `all` includes the results of passing
/// checks.
pub(crate) fn explanation(explanation: &Explanation, all: bool) -> String {
    let mut text = decision(explanation, "");
    if let Some(compared) = &explanation.comparison {
        text.push('\n');
        text.push_str(&comparison::group(compared));
    }
    text += &conditions(explanation, &explanation.guards);
    if let Some(lease) = &explanation.group.lease {
        push(&mut text, &format!("\nlease: {}", printable(&lease.words())));
        let known = explanation.group.lag.as_ref().map(lag_words).unwrap_or_default();
        line(&mut text, "lag", &known);
        section(&mut text, &leases::holders(lease));
        section(&mut text, &leases::unreturned(lease));
    }
    section(&mut text, &services(std::slice::from_ref(&explanation.group)));
    section(&mut text, &observers(explanation));
    let (samples, well) = samples(explanation, all);
    section(&mut text, &samples);
    if well > 0 {
        push(&mut text, &format!("\n{well} checks pass; --samples lists their results too"));
    }
    // Without results from the observers, show those of the responding controller.
    if all || explanation.observers.values().all(|explained| explained.checks.is_none()) {
        section(&mut text, &own_probes(explanation));
    }
    if let Some(last) = &explanation.last {
        text.push('\n');
        text.push_str(&switchover(last));
    }
    text
}

/// Tabulates the check results of the responding controller.
fn own_probes(explanation: &Explanation) -> Table {
    let mut probes = Table::new(&["SERVICE", "PLANE", "CHECK", "LAST RESULT OF THIS CONTROLLER"]);
    for (service, planes) in &explanation.probes {
        for (plane, checks) in planes {
            for (check, results) in checks {
                let cells = [service.as_str(), plane.as_str(), check.as_str(), results];
                probes.row(cells.map(str::to_owned));
            }
        }
    }
    probes
}
