//! Finds the holds of a group in the replicated state. The leader checks them before it proposes a
//! decision, and every controller checks them again when it applies one.

use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Field, GroupName, LedgerTime, PlaneName, Reason, RuleName, ServiceName};

use super::hold::{Hold, MoveKind};
use super::settings::{Budget, Mode, OutWhen, Policy};
use super::sum::PlaneSum;

/// The time between the last failover that the default budget allows and the next. It doubles with each further one.
const PAST_BUDGET_WAIT: Duration = Duration::from_mins(1);

/// The inputs to the decision for one group.
#[derive(Clone, Debug)]
pub struct Facts<'a> {
    pub policy: &'a Policy,
    /// The rule for when the active plane counts as failed.
    pub out_when: OutWhen,
    /// Health of the active plane.
    pub source: PlaneSum,
    /// Health of the standby plane.
    pub target: PlaneSum,
    pub target_name: PlaneName,
    /// Why the target is not healthy, if it is asleep, is waking or has failed to wake.
    pub target_asleep: Option<Reason>,
    pub now: LedgerTime,
    /// Time of the route change that started the cooldown, if any.
    pub changed_at: Option<LedgerTime>,
    /// Whether the group may leave a plane during the cooldown if all its critical services are
    /// down there. True from ruleset 8 on.
    pub left_at_once: bool,
    /// Whether the flap limit and the default budget give way if the active plane serves nobody. True from
    /// ruleset 15 on.
    pub limits_yield: bool,
    /// Decision times of the group's automatic switchovers, oldest first.
    pub automatic: &'a [LedgerTime],
    /// The reason for the group's freeze, if it is frozen.
    pub frozen: Option<&'a Reason>,
    /// The reason for the target's exclusion (drain), if it is excluded.
    pub target_drained: Option<&'a Reason>,
    /// Whether the target has reached the flap limit.
    pub target_unstable: bool,
    /// Why the target lacks too much of the source's data, if it does.
    pub target_lacks_data: Option<Reason>,
    /// Whether the source's site may yet replace its primary by itself.
    pub awaits_local_failover: bool,
    /// Present if the application has failed on the target as well.
    pub failure_on_both: Option<Reason>,
    /// The group that this one follows, if any.
    pub follows: Option<&'a GroupName>,
    /// Whether a switchover of the group is under way.
    pub in_flight: bool,
    /// Number of sites that have an observer, including controllers.
    pub member_sites: usize,
    /// Whether the votes against the active plane come from two sites, one of which is not the
    /// target's.
    pub two_sites_voted: bool,
    /// Whether an operator approved the failover before the current confirmation round began.
    pub approved: bool,
    /// Whether the drill requirement is met, or the policy has none.
    pub licensed: bool,
    /// A failed service that both planes depend on, if any.
    pub shared_down: Option<&'a ServiceName>,
    /// The safety rules that the move would break, and how.
    pub rules: Vec<(&'a RuleName, Reason)>,
}

impl Facts<'_> {
    /// Returns the holds that stop a kind of move. The most important comes first, because operators
    /// read that one.
    pub(crate) fn holds_against(&self, kind: MoveKind) -> Vec<Hold> {
        let mut holds = Vec::from_iter(source_holds(self));
        holds.extend(target_holds(self));
        holds.extend(policy_holds(self));
        holds.extend(self.in_flight.then_some(Hold::InFlight));
        match self.mode() {
            Mode::Auto => {}
            Mode::Ask => holds.push(Hold::Asks),
            Mode::Observe => holds.push(Hold::Observed),
        }
        holds.retain(|hold| hold.stops(kind));
        holds
    }

    /// Returns a reason for the failed shared dependency, if any, and for each safety rule that the
    /// move would break.
    pub fn forbidden(&self) -> Vec<Reason> {
        let shared = self.shared_down.map(|service| Hold::SharedDown(service.clone()));
        let rules = self.rules.iter().map(|(rule, why)| Hold::Rule((*rule).clone(), why.clone()));
        shared.into_iter().chain(rules).map(|hold| hold.reason()).collect()
    }

    /// Returns the mode in effect, taking the drill requirement into account.
    pub const fn mode(&self) -> Mode {
        self.policy.decides(self.licensed)
    }
}

/// Returns every hold that blocks an automatic switchover, or none if it may proceed.
pub fn holds(facts: &Facts<'_>) -> Vec<Hold> {
    let is_approved = facts.mode() == Mode::Ask && facts.approved;
    facts.holds_against(if is_approved { MoveKind::Approved } else { MoveKind::Failover })
}

/// Returns every hold that blocks a drill. An outage drill, which simulates a failure of the active
/// plane, must meet all conditions for an automatic failover, except for the observers' votes.
pub fn drill_holds(facts: &Facts<'_>, outage: bool) -> Vec<Hold> {
    // In `ask` mode, the failover that the drill causes is an approved one.
    let tests_policy = outage && facts.mode() != Mode::Ask;
    let kind = if tests_policy { MoveKind::OutageDrill } else { MoveKind::Drill };
    let mut holds = policy_last(facts.holds_against(kind));
    if holds.contains(&Hold::Observed) {
        // The limits of automation mean nothing while it is off.
        holds.retain(|hold| hold.stops(MoveKind::Approved) || *hold == Hold::Observed);
    }
    for hold in holds.iter_mut().filter(|hold| **hold == Hold::BothDown) {
        // Report only the unhealthy target. If the active plane is unhealthy too, that is reported
        // separately.
        *hold = Hold::TargetNotGood(facts.target.reason());
    }
    holds
}

/// Puts the holds of the policy last. A refused drill stores its holds, so their order is fixed.
fn policy_last(mut holds: Vec<Hold>) -> Vec<Hold> {
    holds.sort_by_key(|hold| !hold.stops(MoveKind::Approved));
    holds
}

/// Returns the holds that would apply if every critical service failed on the active plane. The
/// target's health is ignored.
pub fn holds_in_outage(mut facts: Facts<'_>) -> Vec<Hold> {
    let critical = facts.source.critical;
    facts.source = PlaneSum { critical, down: critical, ..PlaneSum::default() };
    facts.two_sites_voted = true;
    facts.approved = true;
    let mut all = holds(&facts);
    all.retain(|hold| !hold.is_about_target_health() && *hold != Hold::NotEnoughDown);
    all
}

/// Returns the holds that a move without an operator must pass, apart from the planes' health.
pub fn automatic_holds(facts: &Facts<'_>) -> Vec<Hold> {
    facts.holds_against(MoveKind::Relief)
}

/// Returns the holds that block a drill that moves no users.
pub fn stationary_drill_holds(facts: &Facts<'_>) -> Vec<Hold> {
    policy_last(facts.holds_against(MoveKind::StationaryDrill))
}

/// Returns the holds that apply only to automatic moves, whatever the health of the planes.
fn policy_holds(facts: &Facts<'_>) -> Vec<Hold> {
    let mut holds = Vec::new();
    if let Some(why) = facts.frozen
        && !mutants::active(Mutant::M38FreezeIgnored)
    {
        holds.push(Hold::Frozen(why.clone()));
    }
    holds.extend(cooldown(facts));
    holds.extend(budget(facts));
    if facts.member_sites < 3 {
        holds.push(Hold::TooFewSites);
    } else if !facts.two_sites_voted {
        holds.push(Hold::OneSiteVoted);
    }
    holds
}

/// Returns why the active plane does not count as failed, or `None` if it does.
pub(super) fn source_holds(facts: &Facts<'_>) -> Option<Hold> {
    let source = &facts.source;
    if source.out(facts.out_when, facts.policy.degraded_is_out) {
        return None;
    }
    Some(if let Some(service) = &source.unproven {
        Hold::Unproven(service.clone())
    } else if source.partial > 0 {
        Hold::Partial
    } else if source.no_data > 0 || source.critical == 0 {
        Hold::NoData
    } else if source.degraded > 0 {
        Hold::Degraded
    } else {
        Hold::NotEnoughDown
    })
}

/// Returns the holds that rule out the target, or none if it is eligible.
fn target_holds(facts: &Facts<'_>) -> Vec<Hold> {
    let mut holds = Vec::from_iter(facts.follows.cloned().map(Hold::Follows));
    let target = &facts.target;
    if !target.good() {
        if let Some(why) = &facts.target_asleep {
            holds.push(Hold::TargetAsleep(why.clone()));
        } else if target.down > 0 {
            holds.push(Hold::BothDown);
        } else {
            holds.push(Hold::TargetNotGood(target.reason()));
        }
    }
    if let Some(why) = facts.target_drained {
        holds.push(Hold::TargetDrained(why.clone()));
    }
    if facts.target_unstable && !facts.waives_limits() {
        holds.push(Hold::TargetUnstable);
    }
    holds.extend(facts.awaits_local_failover.then_some(Hold::LocalFailover));
    holds.extend(facts.failure_on_both.clone().map(Hold::FailedOnBoth));
    holds.extend(facts.target_lacks_data.clone().map(Hold::TargetLacksData));
    holds.extend(facts.shared_down.map(|service| Hold::SharedDown(service.clone())));
    let broken = facts.rules.iter();
    holds.extend(broken.map(|(rule, why)| Hold::Rule((*rule).clone(), why.clone())));
    holds
}

fn cooldown(facts: &Facts<'_>) -> Option<Hold> {
    if mutants::active(Mutant::M34NoDwell) {
        return None;
    }
    let left_ms = facts.dwell_left_ms();
    (left_ms > 0).then_some(Hold::Dwell { left_ms })
}

impl Facts<'_> {
    /// Returns whether staying is certain to be the worst choice, so that no default may enforce it.
    pub const fn waives_limits(&self) -> bool {
        self.limits_yield && self.source.serves_nobody()
    }

    /// Returns the milliseconds of ledger time until the budget allows another switchover. Returns
    /// zero if it already does, or if there is no budget.
    pub fn budget_left_ms(&self) -> u64 {
        let Some(budget) = self.policy.budget else { return 0 };
        let Some(excess) = self.used(budget).checked_sub(budget.switches) else { return 0 };
        let left = |at: &LedgerTime| left_until(self.now, *at, budget.window);
        let until_free = self.automatic.iter().map(left).find(|left| *left > 0).unwrap_or(0);
        if budget != Budget::DEFAULT || !self.waives_limits() {
            return until_free;
        }
        let wait = PAST_BUDGET_WAIT.saturating_mul(2_u32.saturating_pow(excess)).min(budget.window);
        until_free.min(self.automatic.last().map_or(0, |at| left_until(self.now, *at, wait)))
    }

    /// Returns the number of automatic switchovers within the budget's window.
    pub fn used(&self, budget: Budget) -> u32 {
        let counts = |at: &&LedgerTime| left_until(self.now, **at, budget.window) > 0;
        u32::try_from(self.automatic.iter().filter(counts).count()).unwrap_or(u32::MAX)
    }
}

fn budget(facts: &Facts<'_>) -> Option<Hold> {
    let budget = facts.policy.budget?;
    let left_ms = facts.budget_left_ms();
    (left_ms > 0).then(|| Hold::Budget { used: facts.used(budget), left_ms })
}

pub(super) fn left_until(now: LedgerTime, from: LedgerTime, span: Duration) -> u64 {
    (from + span).0.saturating_sub(now.0)
}

#[cfg(test)]
mod tests {
    use biplane_model::reasons;

    #[test]
    fn remaining_cooldown_is_shown_in_readable_unit() {
        let spans = [1, 9_999, 10_001, 57_626, 600_000, 86_400_000].map(|ms: u64| {
            let text = reasons::hold_dwell(&ms).legacy();
            text.replace("dwell: ", "").replace(" left since the last change", "")
        });
        assert_eq!(spans, ["1 ms", "9999 ms", "11 s", "58 s", "10 min", "1440 min"]);
    }
}
