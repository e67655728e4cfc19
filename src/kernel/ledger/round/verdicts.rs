//! Counts reports or health votes to produce verdicts. This module only reads the ledger.

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Collect as _, GroupName, HealthState, MemberId, QuestionId, ServiceName, StatePair,
};

use crate::health::{Verdict, verdict};
use crate::ledger::Ledger;
use crate::policy::PlaneSum;

/// The evidence from which a verdict is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The observers' current reports, which operators see between confirmation rounds.
    Reports,
    /// The health votes of this confirmation round, on which decisions are based.
    Ballots(QuestionId),
}

impl Ledger {
    /// Returns one observer's state for a service on a plane, or `Unknown` if it has none that
    /// counts.
    pub fn voice(
        &self,
        observer: MemberId,
        service: &ServiceName,
        plane: usize,
        evidence: Evidence,
    ) -> HealthState {
        voices(self, observer, service, evidence).0[plane]
    }

    /// Returns the quorum's verdict on a service on a plane.
    pub fn verdict(&self, service: &ServiceName, plane: usize, evidence: Evidence) -> Verdict {
        let Some(config) = self.config() else { return Verdict::NoData };
        let voters = config.all_observers().map(|(id, ..)| id).chain(counted_learner(self));
        let votes = voters.map(|id| self.voice(id, service, plane, evidence));
        if mutants::active(Mutant::M26OneBallotSwitches) {
            let known = votes.into_iter().find(|state| *state != HealthState::Unknown);
            return verdict(biplane_model::Quorum::of(1), known);
        }
        if let (true, Evidence::Ballots(_)) = (mutants::active(Mutant::M28CountedTwice), evidence) {
            let voted = |id| self.voice(id, service, plane, evidence) != HealthState::Unknown;
            let again = config.all_observers().filter(|(id, ..)| voted(*id));
            let again = again.map(|(id, ..)| self.voice(id, service, plane, Evidence::Reports));
            return verdict(config.observing(), votes.chain(again));
        }
        verdict(config.observing(), votes)
    }

    /// Returns a summary of the verdicts on a group's critical services on a plane.
    pub fn sum(&self, group: &GroupName, plane: usize, evidence: Evidence) -> PlaneSum {
        let mut sum = PlaneSum::default();
        let Some(config) = self.config() else { return sum };
        let Some(settings) = config.groups.get(group) else { return sum };
        for name in &settings.services {
            if config.services.get(name).is_some_and(|service| service.critical) {
                match self.verdict(name, plane, evidence) {
                    bad @ (Verdict::Down | Verdict::Degraded) if self.is_unproven(name, plane) => {
                        sum.add_unproven(name, bad);
                    }
                    verdict => sum.add(name, verdict),
                }
            }
        }
        if settings.policy.max_errors.is_some() {
            sum.users_fail = self.users_against(group, plane, evidence);
        }
        if let Some(dead) = self.way_in_against(group, plane, evidence) {
            (sum.users_fail, sum.no_way_in) = (Some(dead.text.clone()), true);
        }
        sum
    }
}

impl Ledger {
    /// Returns whether the reports and health votes of this controller or observer count. Those of
    /// a learner do not.
    pub fn votes_on_health(&self, id: MemberId) -> bool {
        self.config().is_some_and(|config| config.is_observer(id))
            || counted_learner(self) == Some(id)
    }

    /// Returns the quorum's verdicts on a service on both planes, from the current reports.
    pub fn verdicts(&self, service: &ServiceName) -> [Verdict; 2] {
        let Some(config) = self.config() else { return [Verdict::NoData; 2] };
        let voices =
            config.all_observers().map(|(id, ..)| voices(self, id, service, Evidence::Reports));
        let voices: Vec<StatePair> = voices.collect();
        [0, 1].map(|plane| verdict(config.observing(), voices.iter().map(|pair| pair.0[plane])))
    }
}

fn counted_learner(ledger: &Ledger) -> Option<MemberId> {
    let counts = mutants::active(Mutant::M94LearnerVotesOnHealth);
    ledger.members().change.as_ref().filter(|_| counts).map(|change| change.new.id)
}

/// Like `Ledger::voice`, for both planes.
fn voices(
    ledger: &Ledger,
    observer: MemberId,
    service: &ServiceName,
    evidence: Evidence,
) -> StatePair {
    let counted = ledger.observers().get(&observer).filter(|state| !state.lost);
    let pair = counted.and_then(|state| match evidence {
        Evidence::Reports if state.isolated => None,
        Evidence::Reports => state.states.get(service).copied(),
        Evidence::Ballots(round) => ledger.votes.vote_states(round, observer, service),
    });
    pair.unwrap_or_default()
}

pub(crate) fn votes_about(
    ledger: &Ledger,
    round: QuestionId,
    group: &GroupName,
) -> BTreeMap<MemberId, BTreeMap<ServiceName, StatePair>> {
    let services = ledger.settings.group(group).map_or(&[][..], |group| &group.services);
    let Some(round) = ledger.questions().get(&round) else { return BTreeMap::new() };
    let about = |states: &BTreeMap<ServiceName, StatePair>| {
        let pair = |service: &ServiceName| states.get(service).map(|p| (service.clone(), *p));
        services.iter().filter_map(pair).collect_map()
    };
    round
        .ballots
        .iter()
        .filter(|(_, vote)| !vote.isolated)
        .map(|(controller, vote)| (*controller, about(&vote.states)))
        .collect_map()
}
