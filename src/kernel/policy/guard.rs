//! The hard guards: what must hold for an automatic switch, from replicated state alone. Every node checks
//! them when it applies a decision; the leader checks them before it proposes one.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::settings::{Budget, Mode, OutWhen, Policy};
use super::sum::PlaneSum;
use crate::domain::{Field, LedgerTime, PlaneName, Reason, RuleName, ServiceName, reasons};
use crate::mutants::{self, Mutant};

/// What is known of a group when a decision is due.
#[derive(Clone, Debug)]
pub struct Facts<'a> {
    /// The group's policy.
    pub policy: &'a Policy,
    /// When its source counts as out.
    pub out_when: OutWhen,
    /// The plane that serves it.
    pub source: PlaneSum,
    /// The other plane.
    pub target: PlaneSum,
    /// Its name.
    pub target_name: PlaneName,
    /// Ledger time.
    pub now: LedgerTime,
    /// When the change of the route was made from which the dwell counts; absent where there was none.
    pub changed_at: Option<LedgerTime>,
    /// Whether a plane on which every critical service is down is left within the dwell. Since ruleset 8.
    pub left_at_once: bool,
    /// When automatic switchovers of this group were decided, oldest first.
    pub automatic: &'a [LedgerTime],
    /// Why the group is frozen, if it is.
    pub frozen: Option<&'a Reason>,
    /// Why the target is drained, if it is.
    pub target_drained: Option<&'a Reason>,
    /// Whether the target flapped too often.
    pub target_unstable: bool,
    /// Whether a switchover of the group is under way.
    pub in_flight: bool,
    /// At how many sites observers stand, members among them.
    pub member_sites: usize,
    /// Whether the ballots against the source come from two sites, one of them not the target's.
    pub two_sites_voted: bool,
    /// Whether a person was asked and approved, before the question whose ballots these are.
    pub approved: bool,
    /// Whether drills have shown of late that moving works, where the policy wants that.
    pub licensed: bool,
    /// What both planes use and is down.
    pub shared_down: Option<&'a ServiceName>,
    /// The safety rules that the move would break, and how.
    pub rules: Vec<(&'a RuleName, Reason)>,
}

impl Facts<'_> {
    /// Whether a person stands for the move: what only bars Biplane from moving by itself does not bar it.
    const fn by_a_person(&self) -> bool {
        matches!(self.mode(), Mode::Ask) && self.approved
    }

    /// The safety rules that the move would break, and what both planes use and is down, in words.
    pub fn forbidden(&self) -> Vec<Reason> {
        let shared = self.shared_down.map(|service| Hold::SharedDown(service.clone()));
        let rules = self.rules.iter().map(|(rule, why)| Hold::Rule((*rule).clone(), why.clone()));
        shared.into_iter().chain(rules).map(|hold| hold.reason()).collect()
    }

    /// Who decides now.
    pub const fn mode(&self) -> Mode {
        self.policy.decides(self.licensed)
    }
}

/// Why an automatic switch is held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hold {
    /// A switchover of the group is under way.
    InFlight,
    /// Too few observers can say anything of the source.
    NoData,
    /// Observers see the source differently: a path is broken, not the plane.
    Partial,
    /// The source is degraded, and the policy does not count that as out.
    Degraded,
    /// Fewer critical services are down than the group demands.
    NotEnoughDown,
    /// Both planes are bad: switching would not help.
    BothDown,
    /// The target is not known to be good; the text says what is missing.
    TargetNotGood(Reason),
    /// The target is drained; the text says why.
    TargetDrained(Reason),
    /// The target flapped too often.
    TargetUnstable,
    /// The group is frozen; the text says why.
    Frozen(Reason),
    /// The last change of the route was too short a time ago.
    Dwell {
        /// Milliseconds of ledger time that are left.
        left_ms: u64,
    },
    /// The budget of automatic switchovers is used up.
    Budget {
        /// How many there were in the window.
        used: u32,
        /// Milliseconds of ledger time until the oldest of them leaves it.
        left_ms: u64,
    },
    /// The members stand at fewer than three sites: automation is off.
    TooFewSites,
    /// The ballots against the source come from one site, or from the target's only.
    OneSiteVoted,
    /// The group is only observed.
    Observed,
    /// The group asks a person first.
    Asks,
    /// A safety rule forbids the move; the text says how it would be broken.
    Rule(RuleName, Reason),
    /// This service, which both planes use, is down.
    SharedDown(ServiceName),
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
            Self::Rule(rule, why) => reasons::hold_rule(&rule, &why),
        }
    }
}

impl Hold {
    /// What would have to be true for this hold to go.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::InFlight => "the switchover under way ends",
            Self::NoData | Self::Partial => "a majority of the configured observers agree",
            Self::Degraded => "a critical service is down, or degraded_is_out is set",
            Self::NotEnoughDown => "more critical services are down (out_when)",
            Self::BothDown | Self::TargetNotGood(_) => {
                "a majority of observers see every critical service up on the target"
            }
            Self::TargetDrained(_) => "the plane is allowed as a target again (`biplane undrain`)",
            Self::TargetUnstable => "the target is stable for the flap window",
            Self::Frozen(_) => "the group is thawed",
            Self::Dwell { .. } => "the cooldown ends, or an operator switches",
            Self::Budget { .. } => "the budget's window moves on, or an operator switches",
            Self::TooFewSites => "observers run at three sites or more",
            Self::OneSiteVoted => "observers of a second site (not only the target's) see it too",
            Self::Observed => "the group's mode is ask or auto",
            Self::SharedDown(_) => "the shared dependency is up again, or an operator switches",
            Self::Rule(..) => {
                "the rule allows it, or an operator switches and names it (--override)"
            }
            Self::Asks => {
                "a person approves (`biplane pending`), or the group's mode is auto (and its drill requirement is met)"
            }
        }
    }
}

/// Everything that speaks against moving the group now by itself; empty when nothing does. The order is that
/// of importance: people read the first.
pub fn holds(facts: &Facts<'_>) -> Vec<Hold> {
    let mut holds = Vec::new();
    holds.extend(source_holds(facts));
    holds.extend(target_holds(facts));
    if !facts.by_a_person() {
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

/// Everything that speaks against a drill now. One that rehearses an outage needs all that lets Biplane move the group by itself,
/// but for the word of the observers.
pub fn drill_holds(facts: &Facts<'_>, outage: bool) -> Vec<Hold> {
    let mut holds = target_holds(facts);
    for hold in holds.iter_mut().filter(|hold| **hold == Hold::BothDown) {
        // The other one is well, or that is told by itself.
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

/// What the policy would hold back if every critical service failed now on the active plane. The health of the target is not
/// among it.
pub fn holds_in_outage(mut facts: Facts<'_>) -> Vec<Hold> {
    let critical = facts.source.critical;
    facts.source = PlaneSum { critical, down: critical, ..PlaneSum::default() };
    facts.two_sites_voted = true;
    facts.approved = true;
    let mut all = holds(&facts);
    all.retain(|hold| {
        !matches!(hold, Hold::BothDown | Hold::TargetNotGood(_) | Hold::NotEnoughDown)
    });
    all
}

/// What speaks against an exercise that moves nobody.
pub fn still_holds(facts: &Facts<'_>) -> Vec<Hold> {
    let in_flight = facts.in_flight.then_some(Hold::InFlight);
    in_flight.into_iter().chain(facts.frozen.map(|why| Hold::Frozen(why.clone()))).collect()
}

/// What bars Biplane from moving the group by itself, whatever the planes are like.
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

/// Why the source does not count as out; nothing when it does.
pub(super) fn source_holds(facts: &Facts<'_>) -> Option<Hold> {
    let source = &facts.source;
    if source.out(facts.out_when, facts.policy.degraded_is_out) {
        return None;
    }
    Some(if source.partial > 0 {
        Hold::Partial
    } else if source.no_data > 0 || source.critical == 0 {
        Hold::NoData
    } else if source.degraded > 0 {
        Hold::Degraded
    } else {
        Hold::NotEnoughDown
    })
}

/// Why the target cannot be one; nothing when it can.
pub(super) fn target_holds(facts: &Facts<'_>) -> Vec<Hold> {
    let mut holds = Vec::new();
    let target = &facts.target;
    if !target.good() {
        if target.down > 0 {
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
    /// Milliseconds of ledger time until the budget has room; zero while it has, or when there is none.
    pub fn budget_left_ms(&self) -> u64 {
        let Some(budget) = self.policy.budget else { return 0 };
        if self.used(budget) < budget.switches {
            return 0;
        }
        let left = |at: &LedgerTime| left_until(self.now, *at, budget.window);
        self.automatic.iter().map(left).find(|left| *left > 0).unwrap_or(0)
    }

    /// How many automatic switchovers count against a budget now.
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
    fn what_is_left_is_told_in_a_unit_that_people_read() {
        let spans = [1, 9_999, 10_001, 57_626, 600_000, 86_400_000].map(|ms: u64| {
            let text = reasons::hold_dwell(&ms).legacy();
            text.replace("dwell: ", "").replace(" left since the last change", "")
        });
        assert_eq!(spans, ["1 ms", "9999 ms", "11 s", "58 s", "10 min", "1440 min"]);
    }
}
