//! Builds an incident report from the record of a switchover, and counts outages by month.
//!
//! The goals are target times from a fault until it is detected, until it is located, and until
//! users have recovered.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::controller::{StepRecord, SwitchoverRecord};
use biplane_kernel::ledger::{self, Months};
use biplane_kernel::served::UserImpact;
use biplane_kernel::switchover::{DONE_STEPS, DataLoss, FailedCheck, Kind, State, Step};
use biplane_model::{HealthState, OutageId, Verification, VerificationResult, WallTime, whole_ms};
use serde::Serialize;

use super::{Goals, data};
use crate::inspect::trouble::Trouble;
use crate::output::render::{duration, millis};
use crate::output::show::not_updated;

/// An incident report.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Incident {
    /// Current problems, whether or not this switchover caused them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) now: Vec<Trouble>,
    /// The switchover's id. Empty in the report of an outage that had no switchover.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) switchover: String,
    /// Set if the report is made from the record of an outage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) outage_id: Option<OutageId>,
    pub(super) group: String,
    /// Whether a plane had failed. False for a drill and for an ordinary planned switchover.
    pub(super) outage: bool,
    /// A summary in sentences.
    pub(super) summary: Vec<String>,
    /// The services that were down, with the observers that saw it.
    pub(super) located: Vec<FailedService>,
    /// The results of the failed checks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) failed_checks: Vec<FailedCheck>,
    /// The stages from the fault to the recovery.
    pub(super) stages: Vec<Stage>,
    /// For a database, the acknowledged writes that were lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) data: Option<DataLoss>,
    /// The requests that failed for users, and those that retries saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) users: Option<UserImpact>,
}

/// A service that was down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct FailedService {
    pub(super) service: String,
    pub(super) plane: String,
    pub(super) seen_by: Vec<String>,
}

/// One stage of an incident, and when it was reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Stage {
    pub(super) stage: &'static str,
    pub(super) at: WallTime,
    /// An upper bound on the time since the fault.
    pub(super) after_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) goal_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) in_time: Option<bool>,
}

/// Formats a time as `2026-12-21 12:00:00 UTC`.
pub(super) fn format_utc(at: WallTime) -> String {
    let text = at.to_string();
    let (day, time) = text.split_once('T').unwrap_or((&text, ""));
    format!("{day} {} UTC", time.get(..8).unwrap_or(time))
}

impl Incident {
    pub(super) fn of(record: &SwitchoverRecord, goals: &Goals) -> Self {
        let by_quorum = Kind::from_name(&record.kind).is_some_and(Kind::by_ballots);
        let detected = record.steps.iter().any(|step| step.step == Step::Detected);
        let outage = (by_quorum || detected) && record.drill.is_none();
        let mut incident = Self {
            now: Vec::new(),
            switchover: record.id.clone(),
            outage_id: None,
            failed_checks: record.impact.failed_checks.clone(),
            group: record.group.to_string(),
            outage,
            summary: Vec::new(),
            located: if by_quorum || outage { located(record) } else { Vec::new() },
            stages: stages(record, outage.then_some(goals)),
            data: record.handover.data.clone(),
            users: record.impact.users.clone(),
        };
        incident.summary = incident.sentences(record);
        incident
    }

    /// Replaces the current problems of other groups, which would precede the report, with one
    /// sentence at its end.
    pub(super) fn leave_out_other_groups(&mut self) {
        let all = self.now.len();
        self.now.retain(|it| it.group.as_str() == self.group);
        if self.now.len() < all {
            self.summary.push("Other groups have problems now: see `biplane status`.".to_owned());
        }
    }

    /// Returns the milliseconds from the fault to the named stage.
    pub(super) fn took(&self, stage: &str) -> Option<u64> {
        self.stages.iter().find(|known| known.stage == stage).map(|known| known.after_ms)
    }

    fn sentences(&self, record: &SwitchoverRecord) -> Vec<String> {
        let SwitchoverRecord { group, from, to, by, cause, state, outcome, .. } = record;
        let began = record.steps.first().map_or_else(String::new, |step| format_utc(step.wall));
        let reason = if cause.is_empty() { String::new() } else { format!(" ({cause})") };
        let by_force = record.kind == Kind::Forced;
        let mut sentences = Vec::new();
        if let Some(drill) = record.drill {
            sentences.push(format!("This was a drill, {drill}: no plane had failed."));
        }
        if self.outage {
            let what: BTreeSet<&str> = self.located.iter().map(|it| it.service.as_str()).collect();
            let what: Vec<&str> = what.into_iter().collect();
            sentences.push(if what.is_empty() {
                // Without votes against it, the source may be a plane that never ran the group.
                let by_quorum = Kind::from_name(&record.kind).is_some_and(Kind::by_ballots);
                let reason = if by_quorum || record.shift.is_some() { reason.as_str() } else { "" };
                format!("From {began}, {group} had an outage{reason}.")
            } else {
                format!(
                    "From {began}, {group} had an outage on its active plane. Unhealthy on {from}: {}.",
                    what.join(", ")
                )
            });
            sentences.extend(self.users.as_ref().map(super::outage::impact_sentence));
            sentences.extend(super::outage::failed_check_sentences(&self.failed_checks));
        } else {
            sentences.push(format!(
                "At {began}, a switchover of {group} from {from} to {to} was started by {by}{reason}."
            ));
        }
        sentences.extend(
            record
                .impact
                .advice
                .as_ref()
                .map(|it| format!("At the time of the decision: {}.", it.text)),
        );
        let who = match Kind::from_name(&record.kind) {
            Some(Kind::Approved) => format!("{by} approved the failover to {to}"),
            Some(Kind::Automatic) => format!("Biplane switched the route to {to}"),
            _ if by_force => format!("The route was switched to {to} by force, without prechecks"),
            _ => format!("The route was switched to {to}"),
        };
        match State::from_name(state) {
            Some(State::Done) => {
                let after = self.took("recovered").map_or_else(String::new, |ms| {
                    match self.took("detected").filter(|_| self.outage) {
                        Some(unseen) => format!(" {}", after_fault(ms.saturating_sub(unseen), ms)),
                        None => format!(" within {}", duration(Duration::from_millis(ms))),
                    }
                });
                sentences.push(format!("{who}."));
                sentences.extend(arrival(record, &after));
            }
            Some(State::Undone) => sentences.push(rolled_back(record)),
            Some(State::Overtaken) => {
                sentences.push(format!("Another switchover replaced this one: {outcome}."))
            }
            Some(State::Stuck) => sentences
                .push(format!("The switchover is stuck, and an operator must act: {outcome}.")),
            _ => sentences.push(format!("The switchover is not over yet ({state}).")),
        }
        if let Some(delay) = &record.impact.delayed {
            let why = &delay.why;
            let ms = millis(delay.ms);
            sentences.push(format!("Before that, the switchover was blocked for {ms}: {why}."));
        }
        let skipped = data::other_skips(record);
        if !skipped.is_empty() {
            // Without force, the switchover's author has skipped nothing. A lease may have expired,
            // or another operator may have intervened.
            let by = if by_force { format!(" by {by}") } else { String::new() };
            sentences.push(format!("Skipped{by}: {}.", skipped.join(", ")));
        }
        sentences.extend(data::sentences(record));
        // Beside the impact on users, no lost connection would only reassure.
        let lost = record.impact.connections_lost.filter(|it| *it > 0 || self.users.is_none());
        if let Some(lost) = lost {
            let missed =
                if self.outage { " Users who reached no gateway are not counted." } else { "" };
            sentences.push(connections_lost(lost) + missed);
        }
        sentences.extend((*state == State::Done).then(|| next_step(record)));
        sentences
    }
}

fn rolled_back(SwitchoverRecord { steps, from, outcome, .. }: &SwitchoverRecord) -> String {
    let moved = steps.iter().any(|step| step.step == Step::Routed);
    let users = if moved { "was switched back to" } else { "stayed on" };
    format!("The switchover failed, and the route {users} {from}: {outcome}.")
}

/// Describes the evidence that users reached the new plane after a completed switchover. `after` is
/// a phrase for the time it took.
fn arrival(record: &SwitchoverRecord, after: &str) -> Vec<String> {
    let to = &record.to;
    let list = |what: &str, all: &[String]| {
        (!all.is_empty()).then(|| format!("{what}: {}.", all.join("; ")))
    };
    let Some(found) = &record.impact.verification else {
        let routed =
            format!("The route pointed there{after}. This record has no evidence about users.");
        return [routed]
            .into_iter()
            .chain(list("These had not followed yet", &not_updated(record)))
            .collect();
    };
    let served = match found {
        Verification { result: VerificationResult::Verified, users_served: true, .. } => Some(
            format!("Every path to {to} was verified{after}, and gateways counted users there."),
        ),
        Verification { result: VerificationResult::Verified, .. } => {
            Some(format!("Every path to {to} was verified{after}."))
        }
        Verification { result: VerificationResult::Broken, .. }
        | Verification { proven: 0, .. } => None,
        _ => Some(format!("The paths that could be checked led to {to}{after}.")),
    };
    let [broken, unproven] = [&found.broken, &found.unproven]
        .map(|all| all.iter().map(ToString::to_string).collect::<Vec<_>>());
    served
        .into_iter()
        .chain(list(&format!("Not all users were served on {to}"), &broken))
        .chain(list("Not verified", &unproven))
        .collect()
}

/// Returns the next step after a completed switchover. It points to `biplane ready`, because the
/// record does not show the current state.
fn next_step(SwitchoverRecord { group, from, impact, .. }: &SwitchoverRecord) -> String {
    if impact.verification.as_ref().is_some_and(Verification::is_broken) {
        return format!(
            "`biplane ready {group}` shows whether these paths are still broken, and what to do."
        );
    }
    format!("`biplane ready {group}` shows whether {from} could take over again.")
}

fn connections_lost(lost: u64) -> String {
    match lost {
        0 => "The gateways counted no refused or cut connection.".to_owned(),
        1 => "One connection was lost at the gateways: this user must connect again.".to_owned(),
        lost => {
            format!("{lost} connections were lost at the gateways: these users must connect again.")
        }
    }
}

/// Returns the services that the health votes reported as down or degraded on the old plane.
fn located(record: &SwitchoverRecord) -> Vec<FailedService> {
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (observer, services) in &record.ballots {
        for (service, planes) in services {
            let state = planes.get(&record.from);
            if matches!(state, Some(HealthState::Down | HealthState::Degraded)) {
                found.entry(service.to_string()).or_default().push(observer.to_string());
            }
        }
    }
    let plane = record.from.to_string();
    let located = |(service, seen_by)| FailedService { service, plane: plane.clone(), seen_by };
    found.into_iter().map(located).collect()
}

/// Says when something happened: first as measured from the detection, and then as a bound.
pub(super) fn after_fault(since_detection_ms: u64, bound_ms: u64) -> String {
    let [measured, bound] = [since_detection_ms, bound_ms].map(Duration::from_millis).map(duration);
    format!("{measured} after the detection, and at most {bound} after the fault")
}

/// Computes the stages. The fault may have begun up to one check interval before its detection, and
/// this worst case is assumed.
fn stages(record: &SwitchoverRecord, goals: Option<&Goals>) -> Vec<Stage> {
    let Some(first) = record.steps.first() else { return Vec::new() };
    let before = record.impact.seen_within_ms.filter(|_| goals.is_some()).unwrap_or_default();
    let mut stages = Vec::new();
    let mut stage = |stage, step: &StepRecord, goal: Option<Duration>| {
        let after_ms = before + whole_ms(step.at.since(first.at));
        let goal_ms = goal.map(whole_ms);
        let in_time = goal_ms.map(|goal| after_ms <= goal);
        stages.push(Stage { stage, at: step.wall, after_ms, goal_ms, in_time });
    };
    let find =
        |names: &[&str]| record.steps.iter().find(|step| names.contains(&step.step.as_str()));
    if goals.is_some() {
        stage("detected", first, goals.map(|goals| goals.detect));
    }
    // Older records have no `located` step. Use `decided` instead, because the health votes behind
    // the decision show where the fault is.
    if let Some(located) = find(&["located"]).or_else(|| find(&["decided"]))
        && goals.is_some()
    {
        stage("located", located, goals.map(|goals| goals.locate));
    }
    if let Some(decided) = find(&["decided"]) {
        stage("decided", decided, None);
    }
    if let Some(routed) = find(&["routed", "verifying"]) {
        stage("switched", routed, None);
    }
    // Report a recovery only if some path was proven to work and none is broken, or if the record
    // has no verification.
    let serves =
        record.impact.verification.as_ref().is_none_or(|it| it.proven > 0 && !it.is_broken())
            && record.impact.users.as_ref().is_none_or(|it| it.ongoing().is_none());
    if let Some(done) = find(&DONE_STEPS).filter(|_| record.state == State::Done && serves) {
        stage("recovered", done, goals.map(|goals| goals.recover));
    }
    stages
}

/// Outage statistics for one month.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Month {
    /// The month, as in `2026-12`.
    pub(super) month: String,
    pub(super) outages: u64,
    /// This field and the next two count the outages that met each goal.
    pub(super) detected_in_time: u64,
    pub(super) located_in_time: u64,
    pub(super) recovered_in_time: u64,
    /// The longest time from a fault to the recovery.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) longest_ms: Option<u64>,
    /// How long groups were without service, summed over all groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) with_failover_ms: Option<u64>,
    /// The same total if each group had stayed on the plane that failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) without_failover_ms: Option<u64>,
}

impl Month {
    /// Converts the cluster's own counts, which use the goals in force at the time. The newest
    /// month comes first.
    pub(super) fn counted(months: Months) -> Vec<Self> {
        let newest_first = months.into_iter().rev();
        let month = |(month, counts): (String, ledger::Month)| {
            let ledger::Month { outages, detected_in_time, .. } = counts;
            let ledger::Month { located_in_time, recovered_in_time, longest_ms, .. } = counts;
            Self {
                month,
                outages,
                detected_in_time,
                located_in_time,
                recovered_in_time,
                longest_ms,
                with_failover_ms: counts.with_failover_ms,
                without_failover_ms: counts.without_failover_ms,
            }
        };
        newest_first.map(month).collect()
    }

    /// Copies the cluster's outage durations, which do not depend on any goal.
    pub(super) fn add_times(&mut self, counted: &Months) {
        if let Some(counts) = counted.get(&self.month) {
            self.with_failover_ms = counts.with_failover_ms;
            self.without_failover_ms = counts.without_failover_ms;
        }
    }

    /// Counts the stored switchovers against other goals. The newest month comes first.
    pub(super) fn of(all: &[SwitchoverRecord], goals: &Goals) -> Vec<Self> {
        let mut months: BTreeMap<String, Self> = BTreeMap::new();
        for record in all {
            let incident = Incident::of(record, goals);
            let Some(first) = record.steps.first().filter(|_| incident.outage) else { continue };
            let month: String = first.wall.to_string().chars().take(7).collect();
            let counts =
                months.entry(month.clone()).or_insert_with(|| Self { month, ..Self::default() });
            counts.outages += 1;
            let kept = |stage: &str| {
                incident.stages.iter().any(|it| it.stage == stage && it.in_time == Some(true))
            };
            counts.detected_in_time += u64::from(kept("detected"));
            counts.located_in_time += u64::from(kept("located"));
            counts.recovered_in_time += u64::from(kept("recovered"));
            counts.longest_ms = counts.longest_ms.max(incident.took("recovered"));
        }
        months.into_values().rev().collect()
    }
}
