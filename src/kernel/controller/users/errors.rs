//! Keeps the gateways' latest observations of users. The leader logs them while they prove that a
//! plane fails its users.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{Collect as _, GatewayName, GroupName, Moment, PlaneName, Reason};
use serde::{Deserialize, Serialize};

use super::outages::UserOutages;
use super::records::UserRecords;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, GatewayReport, Sink, limits};
use crate::experiment::{Observation, Results};
use crate::ledger::Command;

/// One gateway's observations: for each group, one for each plane that has users.
pub(crate) type Observations = BTreeMap<GroupName, Vec<Observation>>;

/// A gateway's last observations, and when they arrived.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct ReceivedObservations {
    at: Moment,
    observations: Observations,
}

/// The observations of all gateways. Every controller keeps them, because any may lead next.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UserReports {
    #[serde(rename = "heard")]
    received: BTreeMap<GatewayName, ReceivedObservations>,
    /// The groups with failing users in a report that the leader has not judged yet.
    to_judge: BTreeSet<GroupName>,
    /// When this controller last proposed the evidence of each group.
    proposed: BTreeMap<GroupName, Moment>,
}

impl UserReports {
    /// Records a gateway's observations, and relays them to the other controllers.
    pub(crate) fn pass_on(&mut self, cx: &Context, out: &mut Sink, report: &GatewayReport) {
        let gateway = &report.gateway;
        let known = self.received.contains_key(gateway);
        self.on_observations(cx, gateway.clone(), report.users.clone());
        // Only groups with `max_errors` are kept, so controllers that lack this message never get
        // it.
        let kept = self.received.get(gateway).map(|received| received.observations.clone());
        if known || kept.is_some() {
            out.broadcast(cx, &PeerMessage::Users(gateway.clone(), kept.unwrap_or_default()));
        }
    }

    /// Records a gateway's observations of the groups that have `max_errors`.
    pub(crate) fn on_observations(
        &mut self,
        cx: &Context,
        gateway: GatewayName,
        mut observations: Observations,
    ) {
        let Some(config) = cx.ledger.config() else { return };
        let watched = |group: &GroupName| {
            config.groups.get(group).is_some_and(|it| it.policy.max_errors.is_some())
        };
        observations.retain(|group, planes| watched(group) && planes.len() <= config.planes.len());
        self.received.retain(|name, received| *name != gateway && is_fresh(cx, received));
        self.to_judge.retain(watched);
        if observations.is_empty() || self.received.len() >= limits::GATEWAYS {
            return;
        }
        let failing = observations.iter().filter(|(group, it)| {
            it.iter().any(|it| it.failing_ms > 0) || cx.ledger.user_errors(group).is_some()
        });
        self.to_judge.extend(failing.map(|(group, _)| group.clone()));
        self.received.insert(gateway, ReceivedObservations { at: cx.now, observations });
    }

    /// Proposes the observations that prove a failure or refute it, and renews a proof before it
    /// expires.
    pub(crate) fn propose(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        records: &UserRecords,
        outages: &mut UserOutages,
    ) {
        if self.to_judge.is_empty() {
            return;
        }
        let Some(config) = cx.ledger.config() else { return };
        self.proposed.retain(|_, at| cx.now.since(*at) < limits::USER_ERRORS_AGAIN);
        for group in std::mem::take(&mut self.to_judge) {
            let is_due = !self.proposed.contains_key(&group);
            let Some(route) = cx.ledger.routes().get(&group) else { continue };
            let news = config.planes.iter().find_map(|plane| {
                let gateways = self.observations(cx, &group, &plane.name);
                let gateways = gateways.map(|(name, it)| (name.clone(), it.clone())).collect_map();
                let context = records.context(cx, &group, &plane.name, route);
                let is_proven = || {
                    cx.ledger
                        .proof_against(&group, &plane.name, &gateways, context.as_ref())
                        .is_some()
                };
                let is_news = cx.ledger.is_refuted(&group, &plane.name, &gateways)
                    || (is_due
                        && is_proven()
                        && !records.has_recovered_with_needed(&cx.ledger, &group)
                        && self.failed_database(cx, &group, &plane.name).is_none());
                is_news.then(|| (plane.name.clone(), gateways, context))
            });
            if let Some((plane, gateways, context)) = news {
                self.proposed.insert(group.clone(), cx.now);
                outages.before_evidence(cx, out, records, &group);
                out.propose(Command::UsersFail { group, plane, gateways, context });
            }
        }
    }

    /// Returns each gateway's fresh observation of a plane under the current route.
    fn observations<'a>(
        &'a self,
        cx: &'a Context,
        group: &'a GroupName,
        plane: &'a PlaneName,
    ) -> impl Iterator<Item = (&'a GatewayName, &'a Observation)> {
        let epoch = cx.ledger.routes().get(group).map(|route| route.epoch);
        let applies = move |it: &&Observation| it.plane == *plane && Some(it.epoch) == epoch;
        let fresh = self.received.iter().filter(|(_, received)| is_fresh(cx, received));
        fresh.filter_map(move |(name, it)| {
            Some((name, it.observations.get(group)?.iter().find(applies)?))
        })
    }

    /// Returns the sum of the experiments that run on a plane, or `None` if none does.
    pub(super) fn results(
        &self,
        cx: &Context,
        group: &GroupName,
        plane: &PlaneName,
    ) -> Option<Results> {
        let running = self.observations(cx, group, plane).filter(|(_, it)| it.failing_ms > 0);
        running.map(|(_, it)| it.results).reduce(|mut sum, more| {
            sum += more;
            sum
        })
    }

    /// Describes a failed database that would fail the users on both planes, unless a sample does better on the other.
    pub(super) fn failed_database(
        &self,
        cx: &Context,
        group: &GroupName,
        plane: &PlaneName,
    ) -> Option<Reason> {
        let failing = self
            .observations(cx, group, plane)
            .map(|(_, it)| Duration::from_millis(it.failing_ms))
            .max();
        let is_better_there =
            self.results(cx, group, plane).is_some_and(Results::favours_other_plane);
        cx.ledger
            .failed_database(group, failing.unwrap_or(Duration::MAX))
            .filter(|_| !is_better_there)
    }

    /// Returns whether nearly all of the sample fails on the other plane too, so that a move could not help.
    pub(super) fn both_planes_fail(
        &self,
        cx: &Context,
        group: &GroupName,
        plane: &PlaneName,
    ) -> bool {
        let there = self.results(cx, group, plane).map(|it| it.there).unwrap_or_default();
        there.requests >= 10 && u64::from(there.failed) * 10 >= u64::from(there.requests) * 9
    }
}

fn is_fresh(cx: &Context, received: &ReceivedObservations) -> bool {
    cx.now.since(received.at) < limits::OBSERVATIONS_LAST
}
