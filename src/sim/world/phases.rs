//! Finds the steps that long operations take from one published ledger to the next, so that a
//! scenario can act on each of them.

use biplane_kernel::ledger::{AskState, Ledger};
use biplane_kernel::{drill, shift, switchover};
use biplane_model::PlaneName;

use super::watching::Mark;

/// A step of a long operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Switchover(switchover::State),
    Drill(drill::State),
    /// A gradual shift entered this state, or changed its share in it.
    Shift(shift::State),
    /// An evacuation began, or one of its groups began or ceased to move.
    Evacuating,
    /// The waking of a standby began.
    Waking,
    /// The waking of a standby succeeded or failed.
    Woken,
    /// An approval request was made.
    Asked,
    /// An approval request was approved, and waits for a confirmation round.
    Approved,
    /// The wait for the leases of a fenced plane ended.
    Fenced,
    /// A new cluster started from a backup.
    Restored,
}

impl Phase {
    /// Like `==`, but usable in a `const fn`.
    pub(crate) const fn is(self, other: Self) -> bool {
        match (self, other) {
            (Self::Switchover(one), Self::Switchover(other)) => one as u8 == other as u8,
            (Self::Drill(one), Self::Drill(other)) => one as u8 == other as u8,
            (Self::Shift(one), Self::Shift(other)) => one as u8 == other as u8,
            (Self::Evacuating, Self::Evacuating)
            | (Self::Waking, Self::Waking)
            | (Self::Woken, Self::Woken)
            | (Self::Asked, Self::Asked)
            | (Self::Approved, Self::Approved)
            | (Self::Fenced, Self::Fenced)
            | (Self::Restored, Self::Restored) => true,
            _ => false,
        }
    }
}

/// Returns a mark for each step that `now` has taken since `before`.
pub(super) fn entered(before: &Ledger, now: &Ledger) -> Vec<Mark> {
    let Some(config) = now.config().filter(|_| now.index() > before.index()) else {
        return Vec::new();
    };
    let mut marks = Vec::new();
    let mut enter = |phase, to: Option<usize>| marks.push(Mark::Entered(phase, to));
    let to = |plane: &PlaneName| config.plane_index(plane);
    let away_from = |plane: &PlaneName| to(plane).map(|plane| 1 - plane);
    for (id, it) in now.switchovers() {
        if before.switchovers().get(id).is_none_or(|was| was.state != it.state) {
            enter(Phase::Switchover(it.state), to(&it.to));
        }
    }
    for (id, it) in &now.drills().kept {
        if before.drills().kept.get(id).is_none_or(|was| was.state != it.state) {
            enter(Phase::Drill(it.state), to(&it.to));
        }
    }
    for (id, it) in &now.shifts().kept {
        let was = before.shifts().kept.get(id);
        if was.is_none_or(|was| (was.state, was.rungs.len()) != (it.state, it.rungs.len())) {
            enter(Phase::Shift(it.state), to(&it.to));
        }
    }
    if let Some((id, it)) = now.evacuations().last_key_value()
        && before.evacuations().get(id).is_none_or(|was| was.moving != it.moving)
    {
        enter(Phase::Evacuating, away_from(&it.plane));
    }
    for (id, it) in now.asks().iter() {
        let is_approved = |state: &AskState| matches!(state, AskState::Approved { .. });
        let was_approved = || before.asks().get(id).is_some_and(|was| is_approved(&was.state));
        if is_approved(&it.state) && !was_approved() {
            enter(Phase::Approved, to(&it.to));
        }
    }
    for group in config.groups.keys() {
        let (was, is) = (before.waking(group), now.waking(group));
        if was.map(|it| it.index) != is.map(|it| it.index) {
            was.iter().for_each(|it| enter(Phase::Woken, to(&it.plane)));
            is.iter().for_each(|it| enter(Phase::Waking, to(&it.plane)));
        }
        let fence = |ledger: &Ledger| {
            let fence = ledger.tenure(group)?.fence_standing()?;
            fence.done.is_none().then(|| (fence.index, away_from(&fence.plane)))
        };
        if let Some((_, target)) = fence(before).filter(|waited| Some(*waited) != fence(now)) {
            enter(Phase::Fenced, target);
        }
    }
    marks
}
