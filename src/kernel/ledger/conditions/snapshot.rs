//! Captures the current state of each condition (guard) of a group.

use biplane_model::{GroupName, PlaneName, whole_ms};

use crate::ledger::{Evidence, Ledger};
use crate::switchover::Guards;

impl Ledger {
    /// Returns the group's conditions, from replicated state alone, or `None` if the group is
    /// unknown.
    pub fn guards(&self, group: &GroupName, evidence: Evidence) -> Option<Guards> {
        self.conditions_toward(group, self.failover_planes(group, evidence)?[1], evidence)
    }

    /// Like [`Self::guards`], but a split group is judged for a move to `to`.
    pub(crate) fn conditions_toward(
        &self,
        group: &GroupName,
        to: &PlaneName,
        evidence: Evidence,
    ) -> Option<Guards> {
        let facts = self.facts_toward(group, to, evidence)?;
        let policy = facts.policy;
        Some(Guards {
            ruleset: self.ruleset(),
            config: self.config_version(),
            mode: facts.mode().as_str().to_owned(),
            approved: facts.approved,
            source: facts.source.reason(),
            source_out: facts.source.out(facts.out_when, policy.degraded_is_out),
            target: facts.target.reason(),
            target_good: facts.target.good(),
            drained: facts.target_drained.cloned(),
            unstable: facts.target_unstable,
            frozen: facts.frozen.cloned(),
            dwell_ms: whole_ms(policy.dwell),
            dwell_left_ms: facts.dwell_left_ms(),
            dwell_waived: facts.dwell_waived(),
            flap_waived: facts.target_unstable && facts.waives_limits(),
            budget: policy.budget.map(|budget| budget.switches),
            budget_window_ms: policy.budget.map_or(0, |budget| whole_ms(budget.window)),
            budget_used: policy.budget.map_or(0, |budget| facts.used(budget)),
            budget_left_ms: facts.budget_left_ms(),
            forbidden: facts.forbidden(),
            in_flight: facts.in_flight,
            sites: u64::try_from(facts.member_sites).unwrap_or(u64::MAX),
            two_sites_voted: facts.two_sites_voted,
        })
    }
}
