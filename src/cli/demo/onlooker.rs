//! Polls the cluster during a switchover. Each new observation becomes a row of the client's log,
//! and the durations of the stages are computed from these rows alone.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::{Explanation, GroupStatus};
use biplane_kernel::switchover::State;
use biplane_model::{HealthState, whole_ms};
use serde::Serialize;
use tokio_util::task::AbortOnDropHandle;

use super::log::ClientLog;
use super::story::GROUP;
use crate::client::reach::Reach;

/// Pause between the demo's polls of the cluster during a switchover. Together with the response
/// time, it sets the resolution of the measured stages.
const PAUSE: Duration = Duration::from_millis(2);

/// The state of the group in one response from `/v1/explain/{group}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupObservation {
    /// Whether any observer reports a service as not up on the active plane.
    pub(super) suspected: bool,
    /// The active plane.
    pub(super) plane: String,
    /// The id and state of the group's last switchover.
    pub(super) switchover: Option<(String, String)>,
}

impl GroupObservation {
    fn of(explanation: &Explanation) -> Self {
        let Explanation { group, last, .. } = explanation;
        Self {
            suspected: suspected(group),
            plane: group.plane.to_string(),
            switchover: last.as_ref().map(|record| (record.id.clone(), record.state.clone())),
        }
    }
}

fn suspected(group: &GroupStatus) -> bool {
    let here = group.services.iter().filter_map(|service| service.planes.get(&group.plane));
    here.flat_map(|seen| seen.reports.values()).any(|state| *state != HealthState::Up)
}

impl fmt::Display for GroupObservation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reports = if self.suspected { "suspected" } else { "healthy" };
        write!(f, "{reports}; route {}", self.plane)?;
        match &self.switchover {
            Some((id, state)) => write!(f, "; {id} {state}"),
            None => Ok(()),
        }
    }
}

/// The durations of the stages of a switchover, as a client sees them. A stage that begins and ends
/// between two polls counts as zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Stages {
    /// From the fault to the first report that a service is not up.
    pub(super) detection_ms: Option<u64>,
    /// From detection to the start of a new switchover.
    pub(super) decision_ms: Option<u64>,
    /// From the start of the switchover to the new route.
    pub(super) routing_ms: Option<u64>,
    /// From the new route to the verified end of the switchover.
    pub(super) verification_ms: Option<u64>,
}

impl Stages {
    /// Computes the stages from timestamped observations. `fault` is the time of the fault, and
    /// `before` the id of the group's last switchover at that time.
    pub(super) fn of(
        sights: &[(Duration, GroupObservation)],
        fault: Duration,
        before: Option<&str>,
    ) -> Self {
        let since = || sights.iter().filter(move |(at, _)| *at >= fault);
        let new = |sight: &GroupObservation| {
            sight.switchover.as_ref().is_some_and(|(id, _)| before != Some(id.as_str()))
        };
        let done = |sight: &GroupObservation| {
            new(sight) && sight.switchover.as_ref().is_some_and(|(_, state)| *state == State::Done)
        };
        let before_it = sights.iter().rev().find(|(at, _)| *at < fault);
        let home = before_it.map(|(_, sight)| &sight.plane);
        let first = |is: &dyn Fn(&GroupObservation) -> bool| {
            since().find(|(_, s)| is(s)).map(|(at, _)| *at)
        };
        let decided = first(&new);
        let suspected = first(&|sight| sight.suspected);
        // A late poll may show the decision without an earlier report. Detection then coincides
        // with the decision.
        let detected = match (suspected, decided) {
            (Some(suspected), Some(decided)) => Some(suspected.min(decided)),
            (suspected, decided) => suspected.or(decided),
        };
        let routed = first(&|sight| Some(&sight.plane) != home);
        let verified = first(&done);
        let between = |from: Option<Duration>, to: Option<Duration>| {
            Some(whole_ms(to?.saturating_sub(from?)))
        };
        Self {
            detection_ms: between(Some(fault), detected),
            decision_ms: between(detected, decided),
            routing_ms: between(decided, routed),
            verification_ms: between(routed, verified),
        }
    }
}

/// A background task that polls the cluster. It stops on drop.
#[derive(Debug)]
pub(super) struct ClusterPoller {
    _task: AbortOnDropHandle<()>,
}

impl ClusterPoller {
    /// Starts polling, with its own API client.
    pub(super) fn start(reach: Reach, log: Arc<ClientLog>) -> Self {
        let task = tokio::spawn(async move {
            let path = format!("/v1/explain/{GROUP}");
            loop {
                let sent = log.now();
                let asked = reach.client.get_json::<Explanation>(&path).await;
                // Errors are ignored: the next poll follows shortly.
                if let Ok(explanation) = asked {
                    log.record_observation(sent, GroupObservation::of(&explanation));
                }
                tokio::time::sleep(PAUSE).await;
            }
        });
        Self { _task: AbortOnDropHandle::new(task) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sight(suspected: bool, plane: &str, id: &str, state: &str) -> GroupObservation {
        let switchover = Some((id.to_owned(), state.to_owned()));
        GroupObservation { suspected, plane: plane.to_owned(), switchover }
    }

    fn at(sights: &[(u64, GroupObservation)]) -> Vec<(Duration, GroupObservation)> {
        sights.iter().map(|(at, sight)| (Duration::from_millis(*at), sight.clone())).collect()
    }

    #[test]
    fn each_stage_of_a_switchover_is_timed_separately() {
        let sights = at(&[
            (10, sight(true, "east", "s1", "done")),
            (40, sight(false, "east", "s1", "done")),
            (150, sight(true, "east", "s1", "done")),
            (250, sight(true, "east", "s2", "routing")),
            (255, sight(false, "west", "s2", "verifying")),
            (285, sight(false, "west", "s2", "done")),
        ]);
        let stages = Stages::of(&sights, Duration::from_millis(50), Some("s1"));
        let expected = Stages {
            detection_ms: Some(100),
            decision_ms: Some(100),
            routing_ms: Some(5),
            verification_ms: Some(30),
        };
        assert_eq!(stages, expected);
    }

    #[test]
    fn stages_between_polls_are_zero_and_unreached_stages_are_none() {
        let sights = at(&[
            (40, sight(false, "east", "s1", "done")),
            (90, sight(false, "west", "s2", "verifying")),
        ]);
        let stages = Stages::of(&sights, Duration::from_millis(50), Some("s1"));
        assert_eq!(stages.detection_ms, Some(40));
        assert_eq!((stages.decision_ms, stages.routing_ms), (Some(0), Some(0)));
        assert_eq!(stages.verification_ms, None);
        assert_eq!(Stages::of(&[], Duration::ZERO, None), Stages::default());
    }
}
