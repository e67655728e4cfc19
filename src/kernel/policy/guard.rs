//! The conditions (guards) for an automatic switchover, evaluated from replicated state alone. The
//! leader checks them before it proposes a decision, and every member checks them again when it
//! applies one.
//!
//! A plane that has reached the flap limit has gone down too often recently to be a target. Safety
//! rules are the cluster file's limits on how many groups may or must be on a plane, and on the
//! order in which they move.

use std::fmt;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Field, GroupName, LedgerTime, PlaneName, Reason, RuleName, ServiceName, reasons,
};
use serde::{Deserialize, Serialize};

use super::settings::{Budget, Mode, OutWhen, Policy};
use super::sum::PlaneSum;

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
    /// Returns whether an operator approved the move, which lifts the holds that apply only to
    /// automatic moves.
    const fn approved_by_operator(&self) -> bool {
        matches!(self.mode(), Mode::Ask) && self.approved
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

/// A hold: a reason that blocks an automatic switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hold {
    /// A switchover of the group is under way.
    InFlight,
    /// Too few observers have a result for the active plane.
    NoData,
    /// Observers disagree about the active plane, which points to a broken network path.
    Partial,
    /// The active plane is degraded, and the policy does not count that as a failure.
    Degraded,
    /// Fewer critical services are down than `out_when` requires.
    NotEnoughDown,
    /// Both planes are unhealthy, so switching would not help.
    BothDown,
    /// The target is not known to be healthy. The text says what is missing.
    TargetNotGood(Reason),
    /// The target is excluded (drained), for this reason.
    TargetDrained(Reason),
    /// The target has reached the flap limit.
    TargetUnstable,
    /// The group is frozen, for this reason.
    Frozen(Reason),
    /// The group is in its cooldown.
    Dwell {
        /// Remaining milliseconds of ledger time.
        left_ms: u64,
    },
    /// The budget of automatic switchovers is used up.
    Budget {
        /// Number of automatic switchovers in the budget's window.
        used: u32,
        /// Milliseconds of ledger time until the oldest of them leaves the window.
        left_ms: u64,
    },
    /// Observers run at fewer than three sites, which disables automatic failover.
    TooFewSites,
    /// The votes against the active plane come from one site, or only from the target's site.
    OneSiteVoted,
    /// The group is in `observe` mode.
    Observed,
    /// The group needs an operator's approval.
    Asks,
    /// A safety rule forbids the move. The text says how it would be broken.
    Rule(RuleName, Reason),
    /// This service, which both planes use, is down.
    SharedDown(ServiceName),
    /// This service's checks have changed, and have not passed on the active plane since. Since
    /// ruleset 12.
    Unproven(ServiceName),
    /// The target lacks more of the source's data than may be lost. Since ruleset 12.
    TargetLacksData(Reason),
    /// The group moves only with this one, which it follows. Since ruleset 12.
    Follows(GroupName),
    /// A group that follows this one is not up on the target. Since ruleset 12.
    FollowerNotUp(Reason),
    /// The target is scaled down. The text says whether it is waking. Since ruleset 12.
    TargetAsleep(Reason),
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason().fmt(f)
    }
}

impl Field for Hold {
    fn reason(&self) -> Reason {
        match self {
            Self::InFlight => reasons::hold_in_flight(),
            Self::NoData => reasons::hold_no_data(),
            Self::Partial => reasons::hold_partial(),
            Self::Degraded => reasons::hold_degraded(),
            Self::NotEnoughDown => reasons::hold_not_enough_down(),
            Self::BothDown => reasons::hold_both_down(),
            Self::TargetNotGood(what) => reasons::hold_target_not_good(&what),
            Self::TargetDrained(why) => reasons::hold_target_drained(&why),
            Self::TargetUnstable => reasons::hold_target_unstable(),
            Self::Frozen(why) => reasons::hold_frozen(&why),
            Self::Dwell { left_ms } => reasons::hold_dwell(&left_ms),
            Self::Budget { used, left_ms } => reasons::hold_budget(&used, &left_ms),
            Self::TooFewSites => reasons::hold_too_few_sites(),
            Self::OneSiteVoted => reasons::hold_one_site_voted(),
            Self::Observed => reasons::hold_observed(),
            Self::Asks => reasons::hold_asks(),
            Self::SharedDown(service) => reasons::hold_shared_down(&service),
            Self::Unproven(service) => reasons::hold_unproven(&service),
            Self::TargetLacksData(why) => reasons::hold_target_lacks_data(&why),
            Self::Follows(leader) => reasons::hold_follows(&leader),
            Self::FollowerNotUp(why) | Self::TargetAsleep(why) => why.clone(),
            Self::Rule(rule, why) => reasons::hold_rule(&rule, &why),
        }
    }
}

impl Hold {
    /// Returns whether the hold says that the target is not healthy.
    pub const fn is_about_target_health(&self) -> bool {
        matches!(self, Self::BothDown | Self::TargetNotGood(_) | Self::TargetAsleep(_))
    }

    /// Returns what must become true for this hold to be lifted.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::InFlight => "the switchover under way ends",
            Self::NoData | Self::Partial => "a majority of the configured observers agree",
            Self::Degraded => "a critical service is down, or degraded_is_out is set",
            Self::NotEnoughDown => "more critical services are down (out_when)",
            Self::BothDown | Self::TargetNotGood(_) => {
                "a majority of observers see every critical service up on the target"
            }
            Self::TargetDrained(_) => "the plane is allowed as a target again (`biplane include`)",
            Self::TargetAsleep(_) => "the target has woken, and is healthy",
            Self::TargetUnstable => "the target is stable for the flap window",
            Self::Frozen(_) => "the group is thawed",
            Self::Dwell { .. } => "the cooldown ends, or an operator switches",
            Self::Budget { .. } => "the budget's window moves on, or an operator switches",
            Self::TooFewSites => "observers run at three sites or more",
            Self::OneSiteVoted => "observers of a second site (not only the target's) see it too",
            Self::Observed => "the group's mode is ask or auto",
            Self::SharedDown(_) => "the shared dependency is up again, or an operator switches",
            Self::Unproven(_) => {
                "the checks pass once (if they have a mistake, `biplane config apply` corrects it), or an operator switches"
            }
            Self::TargetLacksData(_) => {
                "the target catches up, or an operator switches and accepts the loss (--forced --accept-loss)"
            }
            Self::Follows(_) => "the group that it follows moves",
            Self::FollowerNotUp(_) => "that group is up on the target, or an operator forces it",
            Self::Rule(..) => {
                "the rule allows it, or an operator switches and names it (--override)"
            }
            Self::Asks => {
                "a person approves (`biplane pending`), or the group's mode is auto (and its drill requirement is met)"
            }
        }
    }
}

/// Returns every hold that blocks an automatic switchover, or none if it may proceed. The most
/// important comes first, because operators read that one.
pub fn holds(facts: &Facts<'_>) -> Vec<Hold> {
    let mut holds = Vec::new();
    holds.extend(source_holds(facts));
    holds.extend(target_holds(facts));
    if !facts.approved_by_operator() {
        holds.extend(own_holds(facts));
    }
    if facts.in_flight {
        holds.push(Hold::InFlight);
    }
    match facts.mode() {
        Mode::Auto => {}
        Mode::Ask if facts.approved => {}
        Mode::Ask => holds.push(Hold::Asks),
        Mode::Observe => holds.push(Hold::Observed),
    }
    holds
}

/// Returns every hold that blocks a drill. An outage drill, which simulates a failure of the active
/// plane, must meet all conditions for an automatic failover, except for the observers' votes.
pub fn drill_holds(facts: &Facts<'_>, outage: bool) -> Vec<Hold> {
    let mut holds = target_holds(facts);
    for hold in holds.iter_mut().filter(|hold| **hold == Hold::BothDown) {
        // Report only the unhealthy target. If the active plane is unhealthy too, that is reported
        // separately.
        *hold = Hold::TargetNotGood(facts.target.reason());
    }
    holds.extend(facts.in_flight.then_some(Hold::InFlight));
    if !outage {
        holds.extend(facts.frozen.map(|why| Hold::Frozen(why.clone())));
        return holds;
    }
    match facts.mode() {
        Mode::Auto => {
            let own = own_holds(facts).into_iter().filter(|hold| *hold != Hold::OneSiteVoted);
            holds.extend(own);
        }
        Mode::Ask => holds.extend(facts.frozen.map(|why| Hold::Frozen(why.clone()))),
        Mode::Observe => holds.push(Hold::Observed),
    }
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
    let mut holds = own_holds(facts);
    match facts.mode() {
        Mode::Auto => {}
        Mode::Ask => holds.push(Hold::Asks),
        Mode::Observe => holds.push(Hold::Observed),
    }
    holds
}

/// Returns the holds that block a drill that moves no users.
pub fn stationary_drill_holds(facts: &Facts<'_>) -> Vec<Hold> {
    let in_flight = facts.in_flight.then_some(Hold::InFlight);
    in_flight.into_iter().chain(facts.frozen.map(|why| Hold::Frozen(why.clone()))).collect()
}

/// Returns the holds that apply only to automatic moves, whatever the health of the planes.
fn own_holds(facts: &Facts<'_>) -> Vec<Hold> {
    let mut holds = Vec::new();
    if let Some(why) = facts.frozen
        && !mutants::active(Mutant::M38FreezeIgnored)
    {
        holds.push(Hold::Frozen(why.clone()));
    }
    holds.extend(dwell(facts));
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
pub(super) fn target_holds(facts: &Facts<'_>) -> Vec<Hold> {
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
    if facts.target_unstable {
        holds.push(Hold::TargetUnstable);
    }
    holds.extend(facts.target_lacks_data.clone().map(Hold::TargetLacksData));
    holds.extend(facts.shared_down.map(|service| Hold::SharedDown(service.clone())));
    let broken = facts.rules.iter();
    holds.extend(broken.map(|(rule, why)| Hold::Rule((*rule).clone(), why.clone())));
    holds
}

fn dwell(facts: &Facts<'_>) -> Option<Hold> {
    if mutants::active(Mutant::M34NoDwell) {
        return None;
    }
    let left_ms = facts.dwell_left_ms();
    (left_ms > 0).then_some(Hold::Dwell { left_ms })
}

impl Facts<'_> {
    /// Returns the milliseconds of ledger time until the budget allows another switchover. Returns
    /// zero if it already does, or if there is no budget.
    pub fn budget_left_ms(&self) -> u64 {
        let Some(budget) = self.policy.budget else { return 0 };
        if self.used(budget) < budget.switches {
            return 0;
        }
        let left = |at: &LedgerTime| left_until(self.now, *at, budget.window);
        self.automatic.iter().map(left).find(|left| *left > 0).unwrap_or(0)
    }

    /// Returns the number of automatic switchovers within the budget's window.
    pub fn used(&self, budget: Budget) -> u32 {
        let counts = |at: &&LedgerTime| left_until(self.now, **at, budget.window) > 0;
        u32::try_from(self.automatic.iter().filter(counts).count()).unwrap_or(u32::MAX)
    }
}

fn budget(facts: &Facts<'_>) -> Option<Hold> {
    let budget = facts.policy.budget?;
    let used = facts.used(budget);
    (used >= budget.switches).then(|| Hold::Budget { used, left_ms: facts.budget_left_ms() })
}

pub(super) fn left_until(now: LedgerTime, from: LedgerTime, span: Duration) -> u64 {
    (from + span).0.saturating_sub(now.0)
}

#[cfg(test)]
mod tests {
    use super::reasons;

    #[test]
    fn remaining_cooldown_is_shown_in_readable_unit() {
        let spans = [1, 9_999, 10_001, 57_626, 600_000, 86_400_000].map(|ms: u64| {
            let text = reasons::hold_dwell(&ms).legacy();
            text.replace("dwell: ", "").replace(" left since the last change", "")
        });
        assert_eq!(spans, ["1 ms", "9999 ms", "11 s", "58 s", "10 min", "1440 min"]);
    }
}
