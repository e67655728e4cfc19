//! The arbiter: each move is stated as an [`Intent`], and [`Ledger::arbitrate`] admits it, at its
//! start and before each step that users would notice. This directory only reads the ledger.
//!
//! `docs/guides/moves.md` explains the four rules, which hold from ruleset 14 on:
//!
//! 1. A failover comes first: `failover`.
//! 2. No move goes to a plane that is down, and no unattended one to a plane without a way out:
//!    `optional` and `steps`.
//! 3. An attempt that has interrupted users is not repeated unattended: `way_back`.
//! 4. Every move has a deadline: `steps` and `way_back`.

mod before_14;
pub(super) mod cure;
mod failover;
mod optional;
mod start;
pub(super) mod steps;
pub(super) mod way_back;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{GroupName, LedgerTime, PlaneName, Reason, RuleName, SwitchoverId};

use super::switchover::admit::fail_on_first;
use super::switchover::checks::moved;
use super::{Ledger, Move, RefusalReason, limits};
use crate::ledger::Ruleset;
use crate::policy::{Facts, Hold, holds};
use crate::switchover::{
    AcceptedLoss, Handover, Impact, Kind, Origin, State, Switchover, forced_skips,
};

/// A wish to move a group.
#[derive(Clone, Debug)]
pub(crate) struct Intent {
    pub(crate) moved: Move,
    pub(crate) origin: Origin,
    /// The time at which the wish is given up. Without one, it lasts as long as its cause.
    pub(crate) deadline: Option<LedgerTime>,
    pub(crate) kind: Kind,
    pub(crate) accepted_loss: Option<AcceptedLoss>,
    /// The safety rules that the move may break.
    pub(crate) overrides: BTreeSet<RuleName>,
    /// Whether users suffer where they are, or a person has called them back. A plane that has
    /// flapped is then the smaller risk.
    pub(crate) is_urgent: bool,
}

impl Intent {
    pub(crate) const fn new(moved: Move, origin: Origin) -> Self {
        let kind = match origin {
            Origin::Failover | Origin::FailedTarget => Kind::Automatic,
            Origin::Follower | Origin::Reopening => Kind::Forced,
            _ => Kind::Planned,
        };
        Self {
            moved,
            origin,
            deadline: None,
            kind,
            accepted_loss: None,
            overrides: BTreeSet::new(),
            is_urgent: false,
        }
    }

    /// Returns the intent of a switchover under way. One from before ruleset 14 gets no further rules.
    fn of(switchover: &Switchover) -> Self {
        let origin = switchover.origin.unwrap_or(Origin::Operator);
        Self {
            deadline: switchover.deadline,
            kind: switchover.kind,
            accepted_loss: switchover.handover.accepted_loss,
            ..Self::new(moved(switchover), origin)
        }
    }
}

/// The point at which the arbiter is asked.
#[derive(Clone, Copy)]
pub(crate) enum Stage<'a> {
    /// A move without health votes against its source is to begin.
    Start,
    /// A failover is to begin, on these facts.
    Decision(&'a Facts<'a>),
    /// A failover would begin if the source failed now, and the target were healthy.
    Forecast,
    /// The source is about to be fenced, or to lose its users.
    Leaving(&'a Switchover),
    /// The target is about to get the lease.
    Opening(&'a Switchover),
    /// The source of an exclusive group is about to get the lease again.
    Undoing(&'a Switchover),
}

impl Ledger {
    /// Returns everything that is against a move at this stage, the most important first.
    pub(crate) fn arbitrate(&self, intent: &Intent, stage: Stage<'_>) -> Vec<RefusalReason> {
        let holds = match stage {
            Stage::Start => return start::obstacles(self, intent),
            Stage::Decision(facts) => holds(facts),
            Stage::Forecast => failover::forecast(self, intent),
            Stage::Leaving(switchover) => steps::leaving(self, intent, switchover),
            Stage::Opening(switchover) => steps::opening(self, switchover),
            Stage::Undoing(switchover) => steps::undoing(self, switchover),
        };
        Vec::from_iter(steps::check_holds(holds).err())
    }

    /// Returns the holds among the answers of `arbitrate`.
    pub(crate) fn holds_at(&self, intent: &Intent, stage: Stage<'_>) -> Vec<Hold> {
        let holds = self.arbitrate(intent, stage).into_iter().flat_map(|it| match it {
            RefusalReason::Held(holds) => holds,
            _ => Vec::new(),
        });
        holds.collect()
    }

    /// Returns the intent to move a group from its present route, or `None` for an unknown group.
    pub(crate) fn intent(
        &self,
        group: &GroupName,
        to: &PlaneName,
        origin: Origin,
    ) -> Option<Intent> {
        let base = self.routes().get(group)?.epoch;
        Some(Intent::new(Move { group: group.clone(), to: to.clone(), base }, origin))
    }
}

/// Returns the record of a switchover that may start.
pub(crate) fn admit(
    ledger: &Ledger,
    intent: &Intent,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    admit_at(ledger, intent, Stage::Start, by, cause)
}

/// Like `admit`, also for the decision of a failover. No other function creates a switchover.
pub(crate) fn admit_at(
    ledger: &Ledger,
    intent: &Intent,
    stage: Stage<'_>,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    fail_on_first(ledger.arbitrate(intent, stage))?;
    let Intent { moved, origin, kind, overrides, .. } = intent;
    // The route may name the target already, in a split or while the other plane has the lease.
    let from = ledger
        .settings
        .other_plane(&moved.to)
        .ok_or_else(|| RefusalReason::NoSuchPlane(moved.to.clone()))?;
    let mut skipped = if *kind == Kind::Forced { forced_skips() } else { Vec::new() };
    if !overrides.is_empty() {
        skipped.extend(start::rules_broken(ledger, moved, overrides));
    }
    let has_arbiter = ledger.has(Ruleset::V14);
    Ok(Switchover {
        id: SwitchoverId { index: ledger.index, nth: 0 },
        group: moved.group.clone(),
        from: from.clone(),
        to: moved.to.clone(),
        kind: *kind,
        origin: has_arbiter.then_some(*origin),
        deadline: has_arbiter.then(|| ledger.time + time_to_move(ledger, &moved.group)),
        state: State::Planned,
        base: moved.base,
        epoch: None,
        by: by.into(),
        cause,
        question: None,
        ballots: BTreeMap::new(),
        guards: None,
        handover: Handover { accepted_loss: intent.accepted_loss, ..Handover::default() },
        impact: Impact::default(),
        drill: None,
        shift: None,
        evacuation: None,
        stuck_in: None,
        fencing: Vec::new(),
        skipped,
        passed_over: Vec::new(),
        steps: Vec::new(),
        converging: Vec::new(),
        outcome: Reason::default(),
    })
}

/// Returns the time in which a switchover of the group must end.
fn time_to_move(ledger: &Ledger, group: &GroupName) -> Duration {
    let Some(settings) = ledger.settings.group(group) else { return limits::MOVE_WITHIN };
    let hooks = &settings.hooks;
    let waits = [
        hooks.wake.as_ref().map(|it| it.within),
        hooks.before.as_ref().map(|it| it.timeout),
        hooks.replication.as_ref().map(|it| it.within),
        // Once to catch up, and once for the promotion.
        settings.database.as_ref().map(|it| it.all_within() * 2),
        settings.exclusive.map(|it| it.terms.wait() + it.start),
        ledger.config().map(|it| it.timing.question_window + it.timing.verify_timeout),
    ];
    limits::MOVE_WITHIN + waits.into_iter().flatten().sum()
}
