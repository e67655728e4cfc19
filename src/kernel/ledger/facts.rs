//! Collects, from all parts of the ledger, the facts on which the policy decides about a group.
//! This module only reads the ledger.
//!
//! The *flap limit* is the number of failures within a set time after which a plane is not a
//! target.

use std::collections::BTreeSet;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Collect as _, GroupName, HealthState, PlaneName, Reason, RuleName, ServiceName, SiteName,
};

use super::round::verdicts::Evidence;
use super::{AskState, Ledger, Ruleset};
use crate::health::Verdict;
use crate::policy::{Decision, Facts, decide};
use crate::switchover::State;

impl Ledger {
    /// Returns the facts for a decision about `group`, or `None` if the group is unknown.
    pub fn facts(&self, group: &GroupName, evidence: Evidence) -> Option<Facts<'_>> {
        self.facts_leaving(group, self.source_plane(group, evidence)?, evidence)
    }

    /// Like [`Self::facts`], but a split group, which can move either way, is judged for a move to
    /// `to`.
    pub fn facts_toward(
        &self,
        group: &GroupName,
        to: &PlaneName,
        evidence: Evidence,
    ) -> Option<Facts<'_>> {
        match self.settings.plane_index(to).filter(|_| self.is_split(group)) {
            Some(target) => self.facts_leaving(group, 1 - target, evidence),
            None => self.facts(group, evidence),
        }
    }

    fn facts_leaving(
        &self,
        group: &GroupName,
        source: usize,
        evidence: Evidence,
    ) -> Option<Facts<'_>> {
        let mut facts = self.own_facts(group, source, evidence)?;
        if !facts.source.rehearsed && facts.source.out(facts.out_when, facts.policy.degraded_is_out)
        {
            facts.rules.extend(self.rules_keeping_room(group, &facts.target_name, evidence));
        }
        Some(facts)
    }

    /// Returns the facts without the room that other groups need, which depends on their own facts.
    pub(super) fn own_facts(
        &self,
        group: &GroupName,
        source: usize,
        evidence: Evidence,
    ) -> Option<Facts<'_>> {
        let config = self.config()?;
        let settings = config.groups.get(group)?;
        let route = self.routes().get(group)?;
        let state = self.groups().get(group)?;
        let target = &config.planes[1 - source];
        let mut active = self.sum(group, source, evidence);
        // Compute this before a drill makes the plane count as failed. A simulated outage must not
        // exempt the group from safety rules, such as a limit on the number of groups on a plane.
        let out = active.out(settings.out_when, settings.policy.degraded_is_out);
        if self.rehearsed(group).is_some() && route.plane != target.name {
            active.rehearse();
        }
        let rehearsed = active.rehearsed;
        // The evidence of users has its own points of view: the gateways, or the controllers.
        let users_confirmed = match self.way_in_against(group, source, evidence) {
            Some(dead) => dead.from_two_sites,
            None => active.users_fail.is_some(),
        };
        let rules = self.rules_against(group, &target.name, out);
        let takes_over = out && self.yields_to_failover(group);
        let is_trial = self.is_trial_from(&active);
        let needs_approval = self.errors_need_approval(group, &active);
        // A forced switchover may await a start on the users' own plane, whose failure must still count.
        let awaits_start = self.is_starting_late(group)
            && (!self.has(Ruleset::V13)
                || self.last_switchover(group).is_some_and(|it| it.to != route.plane))
            && self.failed_target(group, evidence).is_none();
        let facts = Facts {
            policy: &settings.policy,
            out_when: settings.out_when,
            source: active,
            target: self.sum(group, 1 - source, evidence),
            target_name: target.name.clone(),
            target_asleep: self.why_asleep(group, &target.name),
            now: self.time,
            changed_at: state.changed_at,
            left_at_once: self.has(Ruleset::V8),
            limits_yield: self.has(Ruleset::V15),
            automatic: &state.automatic,
            frozen: state.frozen.as_ref(),
            target_drained: self.drained().get(&target.name),
            target_unstable: self.unstable(group, &target.name),
            target_lacks_data: match takes_over
                && self.tenure(group).is_some_and(|it| it.active().is_none())
            {
                true => self.against_fenced_failover(group, &target.name),
                false => self.against_fence(group, &target.name, None),
            },
            awaits_local_failover: out && self.awaits_local_failover(group, &route.plane),
            failure_on_both: self.failure_on_both(group, source).filter(|_| out),
            follows: settings.follows.as_ref(),
            in_flight: (self.in_flight(group) && !takes_over) || awaits_start,
            member_sites: self.member_sites(),
            two_sites_voted: users_confirmed
                || two_sites_voted(self, group, source, rehearsed, &target.site, evidence),
            approved: approved(self, group, &target.name, evidence),
            licensed: self.licensed(group) && !needs_approval,
            shared_down: settings.shared.iter().find(|service| {
                self.verdicts(service).into_iter().all(|verdict| verdict == Verdict::Down)
                    && !mutants::active(Mutant::M71SharedIgnored)
            }),
            rules,
        };
        Some(if is_trial { self.counting_trials(group, facts) } else { facts })
    }

    /// Returns the policy's current decision for `group`, or `None` if the group is unknown.
    pub fn decision(&self, group: &GroupName, evidence: Evidence) -> Option<Decision> {
        self.facts(group, evidence).map(|facts| decide(&facts))
    }
}

impl Ledger {
    /// Returns whether the group's switchover is stuck while its target has the lease and may yet
    /// start. It then continues by itself, and another failover would only stop that target.
    pub(crate) fn is_starting_late(&self, group: &GroupName) -> bool {
        let stuck = self.last_switchover(group).filter(|it| it.stuck_in == Some(State::Activating));
        let active = self.tenure(group).and_then(|lease| lease.active());
        self.has(Ruleset::V12)
            && stuck.zip(active).is_some_and(|(stuck, (_, epoch))| stuck.epoch == Some(epoch))
    }

    /// Returns the number of sites that have an observer, including controllers.
    pub fn member_sites(&self) -> usize {
        let Some(config) = self.config() else { return 0 };
        config.sites().len()
    }

    /// Returns whether a critical service of the group has reached the flap limit on `plane`.
    pub fn unstable(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let Some(config) = self.config() else { return false };
        let Some(settings) = config.groups.get(group) else { return false };
        let (Some(limit), Some(plane)) = (settings.policy.flap_limit, config.plane_index(plane))
        else {
            return false;
        };
        let too_often = |service: &ServiceName| {
            let Some(downs) = self.votes.flaps().get(service) else { return false };
            let recent = downs[plane].iter().filter(|at| **at + limit.window > self.time).count();
            recent >= usize::try_from(limit.downs).unwrap_or(usize::MAX)
        };
        settings
            .services
            .iter()
            .filter(|name| config.services.get(*name).is_some_and(|service| service.critical))
            .any(too_often)
    }

    /// Returns the (group, plane) pairs in which the plane has flapped too often to be the group's
    /// target.
    pub fn unstable_planes(&self) -> BTreeSet<(GroupName, PlaneName)> {
        let Some(config) = self.config() else { return BTreeSet::new() };
        let flapping: BTreeSet<&GroupName> =
            self.votes.flaps().keys().filter_map(|service| self.group_of(service)).collect();
        let both = |group: &GroupName| {
            let planes = config.planes.each_ref().map(|plane| (group.clone(), plane.name.clone()));
            planes.into_iter().filter(|(group, plane)| self.unstable(group, plane))
        };
        flapping.into_iter().flat_map(both).collect_set()
    }
}

/// Returns whether observers at two or more sites, not all at the target's site, vote against the
/// source plane.
fn two_sites_voted(
    ledger: &Ledger,
    group: &GroupName,
    source: usize,
    rehearsed: bool,
    target_site: &SiteName,
    evidence: Evidence,
) -> bool {
    let Some(config) = ledger.config() else { return false };
    let Some(settings) = config.groups.get(group) else { return false };
    let against = |state: HealthState| {
        state == HealthState::Down
            || (state == HealthState::Degraded && settings.policy.degraded_is_out)
            || (rehearsed && state == HealthState::Up)
    };
    let critical = || {
        settings
            .services
            .iter()
            .filter(|name| config.services.get(*name).is_some_and(|service| service.critical))
    };
    let sites: BTreeSet<&SiteName> = config
        .all_observers()
        .filter(|(id, ..)| {
            critical().any(|name| against(ledger.voice(*id, name, source, evidence)))
        })
        .map(|(_, _, site)| site)
        .collect_set();
    sites.len() >= 2 && sites.iter().any(|site| *site != target_site)
}

/// Returns whether the group has really failed on its active plane, according to the observers'
/// reports.
pub(super) fn is_out(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.facts(group, Evidence::Reports).is_some_and(|facts| {
        !facts.source.rehearsed && facts.source.out(facts.out_when, facts.policy.degraded_is_out)
    })
}

/// Returns the safety rules that a manual switchover would break. The observers' reports determine
/// whether the group has failed.
pub(super) fn rules_against_manual_move<'a>(
    ledger: &'a Ledger,
    group: &GroupName,
    to: &PlaneName,
) -> Vec<(&'a RuleName, Reason)> {
    let ruled = ledger.config().is_some_and(|config| !config.rules.is_empty());
    if !ruled {
        return Vec::new();
    }
    let source =
        ledger.settings.plane_index(to).filter(|_| ledger.is_split(group)).map(|to| 1 - to);
    let out = source.map_or_else(|| is_out(ledger, group), |it| ledger.has_failed_on(group, it));
    ledger.rules_against(group, to, out)
}

/// Returns whether an operator has approved a move of the group. For health votes, the approval
/// must precede their confirmation round.
fn approved(ledger: &Ledger, group: &GroupName, to: &PlaneName, evidence: Evidence) -> bool {
    let ask = ledger.groups().get(group).and_then(|state| ledger.asks().get(&state.ask?));
    // An approval is for one direction. A split can fail over either way, and a rollback reverses it.
    let is_directed = ledger.is_split(group) || ledger.has(Ruleset::V13);
    let ask = ask.filter(|ask| ask.to == *to || !is_directed);
    match (ask.map(|ask| &ask.state), evidence) {
        (Some(AskState::Approved { index, .. }), Evidence::Ballots(round)) => {
            // An approval closes the group's round, so one of the same entry was opened after it.
            *index < round.index || (*index == round.index && ledger.has(Ruleset::V13))
        }
        (state, Evidence::Reports) => matches!(state, Some(AskState::Approved { .. })),
        _ => false,
    }
}
