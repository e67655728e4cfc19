//! Builds reports from outage records, which exist with or without a switchover.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::ledger::{Outage, OutageResult};
use biplane_kernel::served::UserImpact;
use biplane_kernel::switchover::FailedCheck;
use biplane_model::{GatewayName, Stamp, whole_ms};

use super::incident::{FailedService, Incident, Stage, after_fault, format_utc};
use super::months::table;
use super::{Format, Goals};
use crate::output::page;
use crate::output::render::millis;

/// Returns one sentence for each failed check.
pub(super) fn failed_check_sentences(checks: &[FailedCheck]) -> impl Iterator<Item = String> {
    checks.iter().map(|check| format!("Failed {check}."))
}

/// Describes what users got.
pub(super) fn impact_sentence(users: &UserImpact) -> String {
    let UserImpact { requests, failed, saved, unknown, .. } = users;
    let mut sentences = Vec::new();
    if let Some((first, last)) = users.first_failure.zip(users.last_failure) {
        let (from, saved) = (format_utc(first), Some(*saved).filter(|saved| *saved > 0));
        let saved = saved.map(|it| format!(", and retries saved {it} more")).unwrap_or_default();
        let until = if users.ongoing().is_some() {
            "so far".to_owned()
        } else {
            format!("to {}", format_utc(last))
        };
        sentences.push(format!(
            "From {from} {until}, {failed} of {requests} requests failed for users{saved}."
        ));
    } else if *requests > 0 && unknown.is_empty() {
        sentences.push(format!(
            "None of the {} that gateways counted failed.",
            count_of(*requests, "request")
        ));
    }
    sentences.extend(users.failing.as_ref().map(|it| format!("On the plane, {}.", it.reason())));
    if !unknown.is_empty() {
        let names: Vec<&str> = unknown.iter().map(GatewayName::as_str).collect();
        sentences.push(format!(
            "The counts of {} are unknown, because of a restart or missing reports.",
            names.join(", ")
        ));
    }
    sentences.join(" ")
}

fn count_of(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Returns an upper bound on the milliseconds from the fault to `until`.
fn since_fault(outage: &Outage, until: Stamp) -> u64 {
    outage.seen_within_ms + since_detection(outage, until)
}

fn since_detection(outage: &Outage, until: Stamp) -> u64 {
    whole_ms(until.at.since(outage.detected.at))
}

/// Returns how long an outage lasted. Only gateways measure when it began.
fn lasted(outage: &Outage, end: Stamp) -> String {
    let bound = millis(since_fault(outage, end));
    if outage.found_by_gateways {
        bound
    } else {
        format!("{} to {bound}", millis(since_detection(outage, end)))
    }
}

impl Incident {
    pub(super) fn of_outage(outage: &Outage, goals: &Goals) -> Self {
        Self {
            now: Vec::new(),
            switchover: outage.switchover.map(|id| id.to_string()).unwrap_or_default(),
            outage_id: Some(outage.id),
            group: outage.group.to_string(),
            outage: true,
            summary: summary(outage),
            located: located(outage),
            failed_checks: outage.failed_checks.clone(),
            stages: stages(outage, goals),
            data: None,
            users: outage.users.clone(),
        }
    }
}

fn summary(outage: &Outage) -> Vec<String> {
    let Outage { group, plane, .. } = outage;
    let began = format_utc(outage.detected.wall);
    let mut sentences = vec![if outage.found_by_gateways {
        format!("At {began}, gateways found that users of {group} failed on {plane}.")
    } else {
        format!("From {began}, {group} failed on its active plane, {plane}.")
    }];
    sentences.extend(outage.users.as_ref().map(impact_sentence));
    sentences.extend(failed_check_sentences(&outage.failed_checks));
    sentences
        .extend(outage.setback.iter().map(|why| format!("Users tried the other plane: {why}.")));
    for delay in &outage.held {
        sentences.push(format!("It was not moved for {}: {}.", millis(delay.ms), delay.why));
    }
    sentences.push(match outage.switchover {
        Some(id) => {
            format!("Switchover {id} began during the outage: `biplane report {id}` shows it.")
        }
        None if outage.end.is_some() => "There was no switchover.".to_owned(),
        None => "There has been no switchover.".to_owned(),
    });
    sentences.push(outage.end.map_or_else(
        || format!("The outage is not over: `biplane explain {group}` says what to do."),
        |end| {
            let after =
                after_fault(since_detection(outage, end.when), since_fault(outage, end.when));
            match end.result {
                OutageResult::Recovered if outage.found_by_gateways => {
                    format!("Users were served again on {plane} {after}.")
                }
                OutageResult::Recovered => format!("The checks on {plane} passed again {after}."),
                OutageResult::Moved => format!("The group had left {plane} {after}."),
                OutageResult::Removed => {
                    format!("The group was removed from the configuration {after}.")
                }
            }
        },
    ));
    sentences
}

fn located(outage: &Outage) -> Vec<FailedService> {
    let mut seen: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for check in &outage.failed_checks {
        let observers = check.observers.iter().map(ToString::to_string);
        seen.entry((&check.service, &check.plane)).or_default().extend(observers);
    }
    let located = seen.into_iter().map(|((service, plane), seen_by)| FailedService {
        service: service.to_string(),
        plane: plane.to_string(),
        seen_by: seen_by.into_iter().collect(),
    });
    located.collect()
}

fn stages(outage: &Outage, goals: &Goals) -> Vec<Stage> {
    let stage = |stage, when: Stamp, goal: Duration| {
        let after_ms = since_fault(outage, when);
        let goal = whole_ms(goal);
        Stage {
            stage,
            at: when.wall,
            after_ms,
            goal_ms: Some(goal),
            in_time: Some(after_ms <= goal),
        }
    };
    let mut stages = vec![
        stage("detected", outage.detected, goals.detect),
        stage("located", outage.located, goals.locate),
    ];
    let end = outage.end.filter(|end| end.result != OutageResult::Removed);
    stages.extend(end.map(|end| stage("recovered", end.when, goals.recover)));
    stages
}

/// Renders a table with one row per outage.
pub(super) fn list(outages: &[Outage], format: Format) -> String {
    if outages.is_empty() {
        return "no stored outages\n".to_owned();
    }
    let rows = outages.iter().map(|outage| {
        [
            outage.id.to_string(),
            outage.group.to_string(),
            outage.plane.to_string(),
            format_utc(outage.detected.wall),
            outage.end.map(|end| lasted(outage, end.when)).unwrap_or_default(),
            outage.end.map_or("not over", |end| end.result.as_str()).to_owned(),
        ]
    });
    let text = table(["OUTAGE", "GROUP", "PLANE", "DETECTED", "LASTED", "END"], rows, format);
    if format == Format::Html {
        page::page("Outages", &format!("<h1>Outages</h1>\n{text}"))
    } else {
        text
    }
}
