//! Checks the clients' history against the cluster's final records: nothing acknowledged is lost,
//! nothing refused took effect, and the history is linearizable.

use std::collections::{BTreeMap, BTreeSet};

use biplane_harness::cluster::PLANES;
use serde_json::Value;

use super::admin_model::{
    DrainOp, Group, GroupOp, GroupRecords, SwitchoverOutcome, check_drain, check_group,
};
use super::api::counter;
use super::files::GROUPS;
use super::history::{AdminRequest, AdminResponse, Operation};
use super::linear::Timed;
use super::users::{ReportedRoute, source_name};
use super::witness::Claim;

/// The cluster's records at the end of a run.
#[derive(Debug)]
pub(crate) struct Records {
    /// The result of `GET /v1/switchovers`.
    pub(crate) switchovers: Vec<Value>,
    /// All events from `GET /v1/events`.
    pub(crate) events: Vec<Value>,
    /// The epoch and plane of each group before the first operation.
    pub(crate) first: [(u64, String); 2],
}

impl Records {
    /// Reconstructs the epochs and switchovers of a group.
    pub(crate) fn truth(&self, group: usize) -> Result<GroupRecords, String> {
        let name = GROUPS[group].0;
        let mut truth = GroupRecords::default();
        let (epoch, plane) = &self.first[group];
        truth.planes.insert(*epoch, plane.clone());
        for event in self.of("route").filter(|event| event["group"] == name) {
            let text = event["text"].as_str().unwrap_or_default();
            let reported = text.strip_prefix(&format!("{name} on ")).and_then(|rest| {
                let (plane, epoch) = rest.split_once(" since epoch ")?;
                Some((plane, counter(&Value::from(epoch))?))
            });
            let (plane, epoch) = reported.ok_or_else(|| format!("an event that says: {text}"))?;
            if let Some(other) = truth.planes.insert(epoch, plane.to_owned())
                && other != plane
            {
                return Err(format!("epoch {epoch} of {name} was on {other}, and on {plane}"));
            }
        }
        for record in self.switchovers.iter().filter(|record| record["group"] == name) {
            let id = record["id"].as_str().unwrap_or_default().to_owned();
            let fate = SwitchoverOutcome {
                base: counter(&record["base"]).ok_or("a record without a base")?,
                to: record["to"].as_str().unwrap_or_default().to_owned(),
                made: counter(&record["epoch"]),
            };
            truth.switchovers.insert(id, fate);
        }
        Ok(truth)
    }

    /// Returns the switchovers that the cluster reports as verified. For each, the cluster claims
    /// that users reach the new plane.
    pub(crate) fn claims(&self) -> Vec<Claim> {
        let verified =
            self.switchovers.iter().filter(|record| record["verification"]["result"] == "verified");
        let claim = |record: &Value| {
            Some(Claim {
                id: record["id"].clone(),
                group: GROUPS.iter().position(|(name, ..)| record["group"] == *name)?,
                epoch: counter(&record["epoch"])?,
                to: PLANES.iter().position(|plane| record["to"] == *plane)?,
            })
        };
        verified.filter_map(claim).collect()
    }

    fn of<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.events.iter().filter(move |event| event["kind"] == kind)
    }

    /// Returns the id of the switchover that was requested with this reason.
    fn switchover(&self, reason: &str) -> Option<&str> {
        let found = self
            .switchovers
            .iter()
            .find(|record| record["cause"].as_str().is_some_and(|cause| cause.contains(reason)));
        found?["id"].as_str()
    }

    /// Returns whether a freeze or a drain with this reason took effect.
    fn carried_out(&self, reason: &str) -> bool {
        let mut both = self.of("freeze").chain(self.of("drain"));
        both.any(|event| event["text"].as_str().is_some_and(|text| text.contains(reason)))
    }
}

/// Checks the clients' operations against the records, and returns a message for each violation.
pub(crate) fn audit(operations: &[Operation], records: &Records) -> Vec<String> {
    let mut findings: Vec<String> = operations
        .iter()
        .filter_map(|operation| check_acknowledgement(operation, records))
        .collect();
    for (group, (name, ..)) in GROUPS.iter().enumerate() {
        let of_group = |operation: &Operation| group_op(operation, group, records);
        let history = timed(operations, of_group);
        let checked = records.truth(group).and_then(|truth| {
            let first = Group { epoch: records.first[group].0, frozen: None, pending: None };
            check_group(&truth, &first, &history)
        });
        findings.extend(checked.err().map(|why| format!("history of group {name}: {why}")));
    }
    for (plane, name) in PLANES.iter().enumerate() {
        let history = timed(operations, |operation| drain_op(operation, plane, records));
        let checked = check_drain(&history);
        findings.extend(checked.err().map(|why| format!("history of plane {name}: {why}")));
    }
    findings
}

/// Returns a violation (finding) if an operation was acknowledged but is not in the records, or was
/// refused but is in them.
fn check_acknowledgement(operation: &Operation, records: &Records) -> Option<String> {
    let (reason, found) = match &operation.ask {
        AdminRequest::Switch { reason, .. } => (reason, records.switchover(reason).is_some()),
        AdminRequest::Freeze { reason, .. } | AdminRequest::Drain { reason, .. } => {
            (reason, records.carried_out(reason))
        }
        AdminRequest::Group { .. } | AdminRequest::Planes => return None,
    };
    match &operation.told {
        AdminResponse::Accepted(_) | AdminResponse::Done if !found => {
            Some(format!("acknowledged and lost ({reason}): {}", operation.words()))
        }
        AdminResponse::Refused(..) | AdminResponse::NotSent(_) if found => {
            Some(format!("refused and done ({reason}): {}", operation.words()))
        }
        _ => None,
    }
}

/// Builds the history of one group or plane. `of` maps an operation to that of the sequential
/// model, against which linearizability is checked, and a flag for whether it was answered, or to
/// `None` if it is irrelevant.
fn timed<O>(
    operations: &[Operation],
    of: impl Fn(&Operation) -> Option<(O, bool)>,
) -> Vec<Timed<O>> {
    let one = |operation: &Operation| {
        let (op, answered) = of(operation)?;
        let answer = answered.then_some(operation.end);
        Some(Timed { call: operation.call, answer, op, words: operation.words() })
    };
    operations.iter().filter_map(one).collect()
}

/// Maps an operation to the group's model, with a flag for whether it was answered. Returns `None`
/// if it reveals nothing about the group.
fn group_op(operation: &Operation, group: usize, records: &Records) -> Option<(GroupOp, bool)> {
    match (&operation.ask, &operation.told) {
        (AdminRequest::Group { group: of }, AdminResponse::Group { epoch, plane, frozen })
            if *of == group =>
        {
            let (plane, frozen) = (plane.clone(), frozen.clone());
            Some((GroupOp::Read { epoch: *epoch, plane, frozen }, true))
        }
        (AdminRequest::Switch { group: of, base, to, reason, .. }, reported) if *of == group => {
            let (base, to) = (*base, PLANES[*to].to_owned());
            match reported {
                AdminResponse::Accepted(id) => {
                    Some((GroupOp::Switched { base, to, id: id.clone() }, true))
                }
                // The records show that the request took effect, but not when.
                AdminResponse::Unknown(_) => {
                    let id = records.switchover(reason)?.to_owned();
                    Some((GroupOp::Switched { base, to, id }, false))
                }
                AdminResponse::Refused(412, _) => Some((GroupOp::Stale { base }, true)),
                AdminResponse::Refused(409, why) if why.contains("already") => {
                    Some((GroupOp::There { base, to }, true))
                }
                _ => None,
            }
        }
        (AdminRequest::Freeze { group: of, on, reason }, reported) if *of == group => {
            let op = GroupOp::Freeze { reason: on.then(|| reason.clone()) };
            set(op, reported, reason, records)
        }
        _ => None,
    }
}

fn drain_op(operation: &Operation, plane: usize, records: &Records) -> Option<(DrainOp, bool)> {
    match (&operation.ask, &operation.told) {
        (AdminRequest::Planes, AdminResponse::Planes(drained)) => {
            Some((DrainOp::Read(drained[plane].clone()), true))
        }
        (AdminRequest::Drain { plane: of, on, reason }, reported) if *of == plane => {
            set(DrainOp::Set(on.then(|| reason.clone())), reported, reason, records)
        }
        _ => None,
    }
}

fn set<O>(op: O, reported: &AdminResponse, reason: &str, records: &Records) -> Option<(O, bool)> {
    match reported {
        AdminResponse::Done => Some((op, true)),
        AdminResponse::Unknown(_) if records.carried_out(reason) => Some((op, false)),
        _ => None,
    }
}

/// Returns a finding for each route that a DNS server or the gateway served, but that is not in the
/// records.
pub(crate) fn shown(all: &[ReportedRoute], records: &Records) -> Vec<String> {
    let truths: Vec<GroupRecords> =
        (0..GROUPS.len()).filter_map(|group| records.truth(group).ok()).collect();
    let wrong = all.iter().filter(|(_, group, epoch, plane)| {
        let known = truths.get(*group).and_then(|truth| truth.planes.get(epoch));
        known.is_some_and(|known| known != plane) || known.is_none()
    });
    let reported: BTreeSet<String> = wrong
        .map(|(who, group, epoch, plane)| {
            format!("{} showed {} on {plane} at epoch {epoch}", source_name(*who), GROUPS[*group].0)
        })
        .collect();
    reported.into_iter().collect()
}

/// Counts the operations by outcome: `ok`, `refused`, `unreached` or `unknown`.
pub(crate) fn tally(operations: &[Operation]) -> BTreeMap<&'static str, u64> {
    let mut counts = BTreeMap::new();
    for operation in operations {
        let word = match operation.told {
            AdminResponse::Group { .. }
            | AdminResponse::Planes(_)
            | AdminResponse::Accepted(_)
            | AdminResponse::Done => "ok",
            AdminResponse::Refused(..) => "refused",
            AdminResponse::NotSent(_) => "unreached",
            AdminResponse::Unknown(_) => "unknown",
        };
        *counts.entry(word).or_default() += 1;
    }
    counts
}
