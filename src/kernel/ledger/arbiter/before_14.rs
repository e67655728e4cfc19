//! The conditions that each kind of return had of its own. Logs of rulesets below 14 need them.

use super::Intent;
use super::steps::check_holds;
use crate::ledger::{Evidence, Ledger, Move, RefusalReason};
use crate::policy::{Hold, Mode, MoveKind, holds_in_outage};
use crate::switchover::Origin;

pub(super) fn check(ledger: &Ledger, intent: &Intent) -> Result<(), RefusalReason> {
    let Move { group, to, .. } = &intent.moved;
    let Some(facts) = ledger.facts(group, Evidence::Reports) else { return Ok(()) };
    let health = ledger.reported(group, to);
    let not_up = || Err(RefusalReason::TargetNotUp(health.reason()));
    match intent.origin {
        Origin::DrillReturn if !intent.is_urgent && ledger.unstable(group, to) => {
            check_holds([Hold::TargetUnstable])
        }
        Origin::SiteDrillReturn | Origin::EvacuationReturn
            if !health.good() && ledger.wake_hook(group).is_none() =>
        {
            not_up()
        }
        Origin::EvacuationReturn if ledger.takes_two(group) => {
            Err(RefusalReason::TwoPersons(group.clone()))
        }
        Origin::SiteDrillReturn if !ledger.owes_return(group) => {
            check_holds(facts.frozen.cloned().map(Hold::Frozen))
        }
        Origin::Failback => check_holds(facts.holds_against(MoveKind::Failback)),
        Origin::TakeBack if !health.good() => not_up(),
        Origin::TakeBack => check_holds(facts.holds_against(MoveKind::TakeBack)),
        Origin::SplitReturn => {
            let observed = (facts.mode() == Mode::Observe).then_some(Hold::Observed);
            let lasts = |hold: &Hold| matches!(hold, Hold::Dwell { .. } | Hold::Budget { .. });
            check_holds(holds_in_outage(facts).into_iter().find(lasts).or(observed))
        }
        _ => Ok(()),
    }
}
