//! Adds lost disks and controller replacements to some runs, on top of their other faults.
//!
//! A generated run injects faults, and then heals a quorum, which must recover.

use super::{END, FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, Frames, MemberAction, ProcessSelector, Ways};
use crate::frame::Kind;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

/// Runs with replacements, per thousand runs without standalone observers.
const SHARE: u32 = 200;

impl Plan {
    /// Draws the replacements. Returns whether this run has any.
    pub(super) fn draw_controllers(&mut self, rng: &mut Rng) -> bool {
        if self.params.cluster.is_some() || !self.cluster.observers.is_empty() || !rng.chance(SHARE)
        {
            return false;
        }
        let mut at = FAULTS_FROM + rng.below(4 * SECOND);
        while at + 3 * SECOND < HEALED_AT {
            at += self.strike_replacement(rng, at);
            self.struck += 1;
        }
        for at in (HEALED_AT + 2 * SECOND..END).step_by(2_000_000) {
            self.member(at, MemberAction::Mend);
        }
        true
    }

    fn member(&mut self, at: Micros, action: MemberAction) {
        self.put_before_healing(at, Action::Member(action));
    }

    /// Schedules an action, unless it would start after the faults are healed. `Mend` is always
    /// scheduled.
    fn put_before_healing(&mut self, at: Micros, action: Action) {
        if at < HEALED_AT || action == Action::Member(MemberAction::Mend) {
            self.put(at, action);
        }
    }

    /// Injects one replacement, and returns its duration.
    pub(super) fn strike_replacement(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let holder = rng.place(self.nodes());
        let who =
            if rng.chance(300) { ProcessSelector::Leader } else { ProcessSelector::Node(holder) };
        let hold = rng.chance(300);
        if rng.chance(500) {
            self.member(at, MemberAction::LoseDisk(who));
            self.member(at + rng.between(300 * MS, 1_500 * MS), MemberAction::Mend);
        } else {
            self.member(at, MemberAction::Replace { who, hold });
        }
        let promoted = at + rng.between(1_800 * MS, 7 * SECOND);
        let next = if rng.chance(150) { MemberAction::Cancel } else { MemberAction::Mend };
        self.member(promoted, next);
        if rng.chance(400) {
            self.member(at + rng.below(9 * SECOND), MemberAction::OldDiskReturns);
        }
        self.strike_step(rng, (at, promoted), holder);
        promoted - at + rng.between(2 * SECOND, 6 * SECOND)
    }

    /// Injects a fault around the steps that follow the promotion of a learner to a voter.
    fn strike_step(&mut self, rng: &mut Rng, (begun, promoted): (Micros, Micros), holder: usize) {
        let other = (holder + 1 + rng.place(2)) % self.nodes();
        let soon = promoted + rng.below(40 * MS);
        let span = rng.between(100 * MS, 4 * SECOND);
        let down = Some(span);
        match rng.below(7) {
            0 => {
                self.put_before_healing(soon, Action::Crash { who: ProcessSelector::Leader, down })
            }
            1 => self.put_before_healing(
                begun + rng.below(soon - begun),
                Action::Crash { who: ProcessSelector::Node(holder), down },
            ),
            // One member misses the change of membership, and then the leader dies.
            2 => {
                let who = ProcessSelector::Node(other);
                let ways = Ways::In;
                self.put_before_healing(
                    promoted - 100 * MS,
                    Action::CutOff { who, ways, span: down },
                );
                self.put_before_healing(
                    promoted + span,
                    Action::Crash { who: ProcessSelector::Leader, down },
                );
            }
            // A stalled disk delays the change of membership, and a snapshot overtakes it.
            3 => {
                let who = ProcessSelector::Node(other);
                self.put_before_healing(promoted - 100 * MS, Action::DiskStall { who, span });
                self.put_before_healing(
                    soon,
                    Action::CutOff { who, ways: Ways::In, span: Some(span / 2) },
                );
            }
            // A departing leader cannot transfer its leadership.
            4 => {
                let frames = Frames::all(Kind::Others);
                self.put_before_healing(begun, Action::Lose { frames, lost: 1_000 });
                self.put_before_healing(promoted + 2 * SECOND, Action::Lose { frames, lost: 0 });
            }
            _ => {}
        }
    }
}
