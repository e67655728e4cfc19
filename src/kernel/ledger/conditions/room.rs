//! Keeps the room that an `at_most` rule leaves on a plane for the groups that do not yield. When a
//! plane dies, the health checks of its groups fail in any order. A group that yields must not take
//! the room only because its check failed first. Since ruleset 12.

use std::collections::BTreeSet;

use biplane_model::{GroupName, PlaneName, QuestionId, Reason, RuleName, reasons};

use super::rules::presence;
use crate::ledger::{Evidence, Ledger, Ruleset};
use crate::policy::{Demand, Hold, Mode, ProposedMove, Rule};

impl Ledger {
    /// Returns the groups to which `group` yields in a failover. They are checked together with it.
    pub(crate) fn yields_to(&self, group: &GroupName) -> BTreeSet<&GroupName> {
        rules(self).flat_map(|(_, rule)| preferred(rule, group)).collect()
    }

    /// Returns whether the group's open round may predate a failure that has just happened: its
    /// votes find no fault, or have been undecided for long. Observers would not probe the group
    /// again before its next interval, so it joins the new round of a group that yields to it.
    pub(crate) fn has_outdated_round(&self, group: &GroupName) -> bool {
        let outdated = || {
            let id = self.groups().get(group)?.question?;
            let settings = self.settings.group(group)?;
            let source = self.source_plane(group, Evidence::Ballots(id))?;
            let votes = self.sum(group, source, Evidence::Ballots(id));
            let is_out = votes.out(settings.out_when, settings.policy.degraded_is_out);
            Some(votes.good() || (!is_out && !is_in_first_half(self, id)))
        };
        !self.in_flight(group) && outdated() == Some(true)
    }

    /// Returns the rules that have room on `to` for a failover of `group`, but only room that a
    /// preferred group needs.
    pub(crate) fn rules_keeping_room(
        &self,
        group: &GroupName,
        to: &PlaneName,
        evidence: Evidence,
    ) -> Vec<(&RuleName, Reason)> {
        let Some(config) = self.config() else { return Vec::new() };
        let Some(target) = config.plane_index(to) else { return Vec::new() };
        let planes = config.planes.each_ref().map(|plane| &plane.name);
        let going = ProposedMove { group, planes, to: target, out: true };
        let keeps = |rule: &Rule| {
            let needy = preferred(rule, group).filter(|it| needs_room(self, it, target, evidence));
            let needy: Vec<&GroupName> = needy.collect();
            if needy.is_empty() || rule.against(&going, |it| presence(self, it)).is_some() {
                return None;
            }
            let expected = |other: &GroupName| {
                let mut presence = presence(self, other);
                presence.0[target] |= needy.contains(&other);
                presence
            };
            rule.against(&going, expected).map(|_| reasons::rule_room_kept(&to, &needy))
        };
        rules(self).filter_map(|(name, rule)| Some((name, keeps(rule)?))).collect()
    }
}

fn rules(ledger: &Ledger) -> impl Iterator<Item = (&RuleName, &Rule)> {
    let config = ledger.config().filter(|_| ledger.has(Ruleset::V12));
    config.into_iter().flat_map(|config| &config.rules)
}

/// Returns the groups that the rule prefers to `group`.
fn preferred<'a>(
    rule: &'a Rule,
    group: &GroupName,
) -> impl Iterator<Item = &'a GroupName> + use<'a> {
    let others = match &rule.demand {
        Demand::AtMost { yields, .. } if yields.contains(group) => Some(rule.of.difference(yields)),
        _ => None,
    };
    others.into_iter().flatten()
}

/// Returns whether the group is about to fail over to the plane `target`. For a decision by health
/// votes, that includes a group whose own votes are still expected.
fn needs_room(ledger: &Ledger, group: &GroupName, target: usize, evidence: Evidence) -> bool {
    let (Some(config), Some(state)) = (ledger.config(), ledger.groups().get(group)) else {
        return false;
    };
    let Some(settings) = config.groups.get(group) else { return false };
    let source = 1 - target;
    let is_free = || match ledger.has(Ruleset::V14) {
        // A switchover under way may be this very failover.
        true => ledger
            .holds_if_failed(group, &config.planes[target].name)
            .iter()
            .all(|it| *it == Hold::InFlight),
        false => settings.policy.mode != Mode::Observe && state.frozen.is_none(),
    };
    let may_move = ledger.is_active(group, &config.planes[source].name)
        && ledger.denied(group).is_none()
        && !ledger.sum(group, target, Evidence::Reports).fails();
    let is_out = |evidence| {
        ledger.sum(group, source, evidence).out(settings.out_when, settings.policy.degraded_is_out)
    };
    // Observers may never agree, so half of its round is left for the group that yields.
    let may_wait = matches!(evidence, Evidence::Ballots(id) if is_in_first_half(ledger, id));
    let is_undecided = |id| {
        let votes = ledger.sum(group, source, Evidence::Ballots(id));
        votes.no_data + votes.partial > 0
    };
    let by_votes = |id| is_out(Evidence::Ballots(id)) || (may_wait && is_undecided(id));
    may_move
        && (is_out(Evidence::Reports) || state.question.is_some_and(by_votes))
        && is_free()
        && !is_limited(
            ledger,
            group,
            source,
            state.question.map_or(Evidence::Reports, Evidence::Ballots),
        )
}

/// Returns whether a limit holds the group because its plane partly works. A forecast assumes a dead one.
fn is_limited(ledger: &Ledger, group: &GroupName, source: usize, evidence: Evidence) -> bool {
    let facts =
        ledger.own_facts(group, source, evidence).filter(|it| it.limits_yield && it.source.up > 0);
    facts.is_some_and(|it| it.target_unstable || it.budget_left_ms() > 0)
}

/// Returns whether less than half of a confirmation round's window has passed.
fn is_in_first_half(ledger: &Ledger, id: QuestionId) -> bool {
    let round = ledger.config().zip(ledger.questions().get(&id));
    round.is_some_and(|(config, it)| ledger.time < it.asked_at + config.timing.question_window / 2)
}
