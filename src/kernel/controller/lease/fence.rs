//! The leader's timers for exclusive groups: switchovers that wait for holders, and seats that wait to be freed.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::waits::LeaseWaits;
use crate::controller::switchover::steps::Steps;
use crate::controller::{Context, Sink, limits};
use crate::domain::{GroupName, Moment, Reason, SwitchoverId};
use crate::lease::RegisteredHolder;
use crate::ledger::Command;
use crate::mutants::{self, Mutant};
use crate::switchover::State;

/// What each switchover of an exclusive group waits for.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Fencing {
    /// Switchovers of this leader that wait for a time to come, and which.
    waiting: BTreeMap<SwitchoverId, Moment>,
    /// Since when a plane that this leader opened has been waited for.
    opened: BTreeMap<SwitchoverId, Moment>,
    /// Switchovers whose target this leader asked about since it is sure that nobody acts on the source.
    asked: BTreeSet<SwitchoverId>,
    /// Since when nobody acts though the source is waited for no more, and why.
    nobody: BTreeMap<SwitchoverId, (Moment, Reason)>,
}

impl Fencing {
    pub(crate) fn next_due(&self) -> Moment {
        self.waiting.values().min().copied().unwrap_or(Moment::NEVER)
    }

    /// A switchover has taken a step: it waits anew, or no more.
    pub(crate) fn on_step(&mut self, id: SwitchoverId, state: State) {
        if !matches!(state, State::Fencing | State::Undoing) {
            self.nobody.remove(&id);
        }
        self.waiting.remove(&id);
        self.opened.remove(&id);
        self.asked.remove(&id);
    }

    /// Notes that a target is asked about; whether it had not been before.
    pub(crate) fn asked_of_target(&mut self, id: SwitchoverId) -> bool {
        self.asked.insert(id)
    }

    /// The observers have said that a target is up: when they are asked again, they have not been silent before.
    pub(crate) fn target_is_up(&mut self, id: SwitchoverId) {
        self.asked.remove(&id);
    }

    pub(crate) fn wait_until(&mut self, id: SwitchoverId, due: Moment) {
        self.waiting.insert(id, due);
    }

    /// When this leader first saw the target open.
    pub(crate) fn opened_at(&mut self, cx: &Context, id: SwitchoverId) -> Moment {
        *self.opened.entry(id).or_insert(cx.now)
    }

    /// Queues the switchovers whose wait is over.
    pub(crate) fn wake_due(&mut self, cx: &Context, steps: &mut Steps) {
        self.waiting.retain(|id, at| {
            if *at <= cx.now {
                steps.wake(*id);
            }
            *at > cx.now
        });
    }

    /// Nobody acts on either plane, and this is why: what lasts is told to people. It goes on by itself when that is over.
    pub(crate) fn nobody_acts(&mut self, cx: &Context, id: SwitchoverId, why: Reason) {
        let since = self.nobody.get(&id).map_or(cx.now, |(since, _)| *since);
        self.nobody.insert(id, (since, why));
    }

    /// Switchovers for which nobody has acted for so long that people are told, and why.
    pub(crate) fn nobody_acts_for_long(
        &self,
        cx: &Context,
    ) -> impl Iterator<Item = (SwitchoverId, &Reason)> {
        let long = |since: Moment| cx.now.since(since) >= limits::NOBODY_ACTS;
        let all = self.nobody.iter().filter(move |(_, (since, _))| long(*since));
        all.map(|(id, (_, why))| (*id, why))
    }
}

/// Frees the seats of removed holders, and the names of removed groups.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SeatRelease {
    look_at: Moment,
    /// Groups with a command that was proposed and is not applied.
    proposed: BTreeSet<GroupName>,
}

impl SeatRelease {
    /// Forgets the proposals of a leader that steps down.
    pub(crate) fn vacated(self) -> Self {
        Self { proposed: BTreeSet::new(), ..self }
    }

    /// A command about this group's lease was applied or refused.
    pub(crate) fn settled(&mut self, group: &GroupName) {
        self.proposed.remove(group);
    }

    /// Seats whose last leases have ended are free, and names of groups for which nobody acts any more.
    pub(crate) fn release(&mut self, cx: &Context, out: &mut Sink, waits: &LeaseWaits) {
        if cx.now < self.look_at {
            return;
        }
        self.look_at = cx.now + limits::ALARM_LOOK;
        for (group, tenure) in cx.ledger.tenures() {
            if self.proposed.contains(group) {
                continue;
            }
            let wait = tenure.wait();
            let waited = |since| waits.waited(group, since, cx.now, wait);
            // With `keep` no time ends what somebody holds; but of a plane that stands by nobody holds anything.
            let stands_by =
                |seat: &RegisteredHolder| tenure.active().is_some_and(|(at, _)| *at != seat.plane);
            let freed = mutants::active(Mutant::M60RemovedSeatFreed);
            let ends = |seat: &RegisteredHolder| !tenure.keeps() || stands_by(seat) || freed;
            let over = tenure.buried().filter(|(seat, since)| ends(seat) && waited(*since));
            let seats: Vec<(RegisteredHolder, u64)> =
                over.take(limits::BATCH).map(|(seat, since)| (seat.clone(), since)).collect();
            if !seats.is_empty() {
                self.proposed.insert(group.clone());
                out.propose(Command::ForgetSeats { group: group.clone(), seats });
            } else if !cx.ledger.is_exclusive(group)
                && let Ok(proof) = waits.fence_proof(cx, group)
            {
                self.proposed.insert(group.clone());
                out.propose(Command::Dissolve { group: group.clone(), proof });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::domain::HolderName;

    #[test]
    fn time_without_an_active_plane_counts_from_the_first_reason_until_fencing_ends() {
        let (mut f, mut fencing) = (Fixture::new(exclusive()), Fencing::default());
        let id = SwitchoverId { index: 9, nth: 0 };
        fencing.nobody_acts(&f.cx, id, "first".into());
        assert_eq!(fencing.nobody_acts_for_long(&f.cx).next(), None);
        f.pass(limits::NOBODY_ACTS);
        fencing.nobody_acts(&f.cx, id, "second".into());
        fencing.on_step(id, State::Undoing);
        assert_eq!(fencing.nobody_acts_for_long(&f.cx).next(), Some((id, &"second".into())));
        fencing.on_step(id, State::Undone);
        assert_eq!(fencing.nobody_acts_for_long(&f.cx).next(), None);
    }

    #[test]
    fn the_seat_of_a_removed_holder_is_freed_once_after_its_lease() {
        let mut f = Fixture::new(exclusive());
        let (mut seats, mut waits) = (SeatRelease::default(), LeaseWaits::default());
        f.register();
        let (request, name) = (f.key(), HolderName::new("db").unwrap());
        f.log(Command::RemoveHolder { request, by: "ann".into(), name, reason: "gone".into() });
        waits.on_restored(&f.cx);
        for proposed in [0, 1, 1] {
            seats.release(&f.cx, &mut f.out, &waits);
            assert_eq!(f.out.commands().len(), proposed);
            f.pass(f.cx.ledger.tenure(&shop()).unwrap().wait());
        }
    }
}
