//! The preconditions of a switchover's steps. This module only reads the ledger.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, QuestionId};

use super::command::Move;
use crate::ledger::{Evidence, Ledger, RefusalReason};
use crate::policy::{Facts, Hold};
use crate::switchover::{Kind, Switchover};

/// Returns the `Move` that a switchover performs.
pub(crate) fn moved(switchover: &Switchover) -> Move {
    let Switchover { group, to, base, .. } = switchover;
    Move { group: group.clone(), to: to.clone(), base: *base }
}

pub(crate) fn check_base(ledger: &Ledger, moved: &Move) -> Result<(), RefusalReason> {
    match ledger.routes().get(&moved.group) {
        None => Err(RefusalReason::NoSuchGroup(moved.group.clone())),
        Some(route) if route.epoch != moved.base => {
            Err(RefusalReason::StaleEpoch { base: moved.base, current: route.epoch })
        }
        Some(_) => Ok(()),
    }
}

pub(crate) fn check_round(
    ledger: &Ledger,
    id: QuestionId,
    group: &GroupName,
) -> Result<(), RefusalReason> {
    let any = mutants::active(Mutant::M63OldQuestionStays);
    let current = |config: u64| config == ledger.config_version() || any;
    ledger
        .questions()
        .get(&id)
        .filter(|q| q.open && current(q.config) && q.groups.contains(group))
        .map(|_| ())
        .ok_or(RefusalReason::QuestionClosed(id))
}

pub(super) fn check_prepared(
    ledger: &Ledger,
    switchover: &Switchover,
) -> Result<(), RefusalReason> {
    if ledger.prepared(switchover) { Ok(()) } else { Err(RefusalReason::NotPrepared) }
}

/// Checks whether the route may change: the base epoch must be current and, unless the switchover
/// is forced, the health votes must support it.
pub(super) fn check_route(
    ledger: &Ledger,
    switchover: &Switchover,
    round: Option<QuestionId>,
) -> Result<(), RefusalReason> {
    let Switchover { kind, .. } = switchover;
    check_base(ledger, &moved(switchover))?;
    let Some(facts) = check_target(ledger, switchover, round)? else { return Ok(()) };
    let out = facts.source.out(facts.out_when, facts.policy.degraded_is_out);
    if kind.by_ballots() && !out {
        return Err(RefusalReason::Held(vec![Hold::NotEnoughDown]));
    }
    if *kind == Kind::Automatic && !facts.two_sites_voted {
        return Err(RefusalReason::Held(vec![Hold::OneSiteVoted]));
    }
    Ok(())
}

/// Checks that the health votes show the target as up, and returns the facts. A forced switchover
/// skips the check and gets `None`.
pub(super) fn check_target<'a>(
    ledger: &'a Ledger,
    switchover: &Switchover,
    round: Option<QuestionId>,
) -> Result<Option<Facts<'a>>, RefusalReason> {
    let Switchover { group, kind, .. } = switchover;
    if *kind == Kind::Forced {
        return Ok(None);
    }
    let none = QuestionId { term: 0, index: 0 };
    let round = round.ok_or(RefusalReason::QuestionClosed(none))?;
    check_round(ledger, round, group)?;
    let facts = ledger
        .facts(group, Evidence::Ballots(round))
        .ok_or_else(|| RefusalReason::NoSuchGroup(group.clone()))?;
    if facts.target.good() {
        Ok(Some(facts))
    } else {
        Err(RefusalReason::TargetNotUp(facts.target.reason()))
    }
}

/// Checks whether a rollback is allowed: the source plane's verdict must be `up`, and nothing newer
/// may have changed the route.
pub(super) fn check_way_back(
    ledger: &Ledger,
    switchover: &Switchover,
) -> Result<(), RefusalReason> {
    let current = ledger.routes().get(&switchover.group).map(|route| route.epoch);
    let own = match ledger.tenure(&switchover.group) {
        // The fenced plane may be the target, if an earlier switchover had activated it.
        Some(lease)
            if switchover.epoch.is_some()
                || lease.fence_standing().is_none_or(|fence| fence.plane != switchover.from) =>
        {
            return Err(RefusalReason::MayHaveWritten(switchover.to.clone()));
        }
        Some(_) => {
            let to = ledger.routes().get(&switchover.group).map(|route| &route.plane);
            if to.is_some_and(|to| *to != switchover.from) {
                // An earlier switchover activated the source plane, but never routed users to it.
                return Err(RefusalReason::NoWayBack(switchover.from.clone()));
            }
            Some(switchover.base)
        }
        None => switchover.epoch,
    };
    if current != own {
        let base = switchover.epoch.unwrap_or(switchover.base);
        let current = current.unwrap_or(base);
        return Err(RefusalReason::StaleEpoch { base, current });
    }
    let back = ledger.settings.plane_index(&switchover.from);
    let back = back.ok_or_else(|| RefusalReason::NoSuchPlane(switchover.from.clone()))?;
    let sum = ledger.sum(&switchover.group, back, Evidence::Reports);
    if sum.good() || mutants::active(Mutant::M80WayBackNotLookedAt) {
        Ok(())
    } else {
        Err(RefusalReason::TargetNotUp(sum.reason()))
    }
}
