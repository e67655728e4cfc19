//! The leader's timers for exclusive groups: switchovers that wait for holders, and holder
//! registrations (seats) that wait to be freed.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, Moment, Reason, SwitchoverId};
use serde::{Deserialize, Serialize};

use super::waits::LeaseWaits;
use crate::controller::switchover::steps::Steps;
use crate::controller::{Context, Sink, limits};
use crate::lease::RegisteredHolder;
use crate::ledger::Command;
use crate::switchover::State;

/// The leader's waits for each switchover of an exclusive group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Fencing {
    /// The time at which each waiting switchover must be driven again.
    waiting: BTreeMap<SwitchoverId, Moment>,
    /// When this leader first saw each switchover's target open, that is, allowed to run the group.
    opened: BTreeMap<SwitchoverId, Moment>,
    /// When this leader first knew that the source of each database's switchover had stopped.
    stopped: BTreeMap<SwitchoverId, Moment>,
    /// Switchovers for whose target this leader has requested a confirmation round since the source
    /// was proven to have stopped.
    asked: BTreeSet<SwitchoverId>,
    /// For each switchover: since when and why no plane runs the group, although the wait for the
    /// source is over.
    nobody: BTreeMap<SwitchoverId, (Moment, Reason)>,
}

impl Fencing {
    pub(crate) fn next_due(&self) -> Moment {
        self.waiting.values().min().copied().unwrap_or(Moment::NEVER)
    }

    /// Resets a switchover's waits after it has taken a step.
    pub(crate) fn on_step(&mut self, id: SwitchoverId, state: State) {
        if !matches!(state, State::Fencing | State::Undoing) {
            self.nobody.remove(&id);
        }
        self.waiting.remove(&id);
        self.opened.remove(&id);
        self.stopped.remove(&id);
        self.asked.remove(&id);
    }

    /// Records a confirmation round for the target. Returns whether it is the first.
    pub(crate) fn asked_of_target(&mut self, id: SwitchoverId) -> bool {
        self.asked.insert(id)
    }

    /// Records that the observers confirmed the target as up, so that the next round counts as the
    /// first again.
    pub(crate) fn target_is_up(&mut self, id: SwitchoverId) {
        self.asked.remove(&id);
    }

    /// Makes the next round of every switchover count as its first.
    pub(crate) fn forget_rounds(&mut self) {
        self.asked.clear();
    }

    pub(crate) fn wait_until(&mut self, id: SwitchoverId, due: Moment) {
        self.waiting.insert(id, due);
    }

    /// Returns when this leader first saw the target open, and records the present time on the
    /// first call.
    pub(crate) fn opened_at(&mut self, cx: &Context, id: SwitchoverId) -> Moment {
        *self.opened.entry(id).or_insert(cx.now)
    }

    /// Returns when this leader first knew that the source had stopped, and records the present
    /// time on the first call.
    pub(crate) fn stopped_at(&mut self, cx: &Context, id: SwitchoverId) -> Moment {
        *self.stopped.entry(id).or_insert(cx.now)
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

    /// Records why neither plane runs the group. An alarm is raised if this lasts; the switchover
    /// continues by itself once the cause is gone.
    pub(crate) fn note_no_active_plane(&mut self, cx: &Context, id: SwitchoverId, why: Reason) {
        let since = self.nobody.get(&id).map_or(cx.now, |(since, _)| *since);
        self.nobody.insert(id, (since, why));
    }

    /// Notes that a switchover needs no operator after all.
    pub(crate) fn note_progress(&mut self, id: SwitchoverId) {
        self.nobody.remove(&id);
    }

    /// Returns the switchovers whose group has run on neither plane for long enough to raise an
    /// alarm, with the reason.
    pub(crate) fn long_without_active_plane(
        &self,
        cx: &Context,
    ) -> impl Iterator<Item = (SwitchoverId, &Reason)> {
        let long = |since: Moment| cx.now.since(since) >= limits::NO_ACTIVE_AGENT_AFTER;
        let all = self.nobody.iter().filter(move |(_, (since, _))| long(*since));
        all.map(|(id, (_, why))| (*id, why))
    }
}

/// Frees the registrations (seats) of removed holders, and the names of removed groups.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct HolderRelease {
    look_at: Moment,
    /// Groups with a proposed command that is not yet applied.
    proposed: BTreeSet<GroupName>,
}

impl HolderRelease {
    /// Forgets the proposals of a leader that steps down.
    pub(crate) fn vacated(self) -> Self {
        Self { proposed: BTreeSet::new(), ..self }
    }

    /// Called when a command about this group's lease was applied or refused.
    pub(crate) fn settled(&mut self, group: &GroupName) {
        self.proposed.remove(group);
    }

    /// Proposes to free the seats whose last lease has expired, and the names of removed groups
    /// that no holder can still be running.
    pub(crate) fn release(&mut self, cx: &Context, out: &mut Sink, waits: &LeaseWaits) {
        if cx.now < self.look_at {
            return;
        }
        self.look_at = cx.now + limits::ALARM_CHECK_INTERVAL;
        for (group, lease) in cx.ledger.tenures() {
            if self.proposed.contains(group) {
                continue;
            }
            let wait = lease.wait();
            let waited = |since| waits.waited(group, since, cx.now, wait);
            // With `on_loss = "keep"`, a lease never expires, so only a holder on the standby
            // plane, which has no lease, can be freed by waiting.
            let stands_by = |holder: &RegisteredHolder| {
                lease.active().is_some_and(|(at, _)| *at != holder.plane)
            };
            let freed = mutants::active(Mutant::M60RemovedSeatFreed);
            let ends = |holder: &RegisteredHolder| !lease.keeps() || stands_by(holder) || freed;
            let over = lease.buried().filter(|(holder, since)| ends(holder) && waited(*since));
            let seats: Vec<(RegisteredHolder, u64)> =
                over.take(limits::BATCH).map(|(holder, since)| (holder.clone(), since)).collect();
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
    use biplane_model::HolderName;

    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn time_without_active_plane_counts_from_first_reason_until_fencing_ends() {
        let mut f = Fixture::new(exclusive());
        let mut fencing = Fencing::default();
        let id = SwitchoverId { index: 9, nth: 0 };
        fencing.note_no_active_plane(&f.cx, id, "first".into());
        assert_eq!(fencing.long_without_active_plane(&f.cx).next(), None);
        f.pass(limits::NO_ACTIVE_AGENT_AFTER);
        fencing.note_no_active_plane(&f.cx, id, "second".into());
        fencing.on_step(id, State::Undoing);
        assert_eq!(fencing.long_without_active_plane(&f.cx).next(), Some((id, &"second".into())));
        fencing.on_step(id, State::Undone);
        assert_eq!(fencing.long_without_active_plane(&f.cx).next(), None);
    }

    #[test]
    fn removed_holders_seat_is_freed_once_after_lease_expires() {
        let mut f = Fixture::new(exclusive());
        let mut holders = HolderRelease::default();
        let mut waits = LeaseWaits::default();
        f.register();
        let request = f.key();
        let name = HolderName::new("db").unwrap();
        f.log(Command::RemoveHolder { request, by: "ann".into(), name, reason: "gone".into() });
        waits.on_restored(&f.cx);
        for proposed in [0, 1, 1] {
            holders.release(&f.cx, &mut f.out, &waits);
            assert_eq!(f.out.commands().len(), proposed);
            f.pass(f.cx.ledger.tenure(&shop()).unwrap().wait());
        }
    }

    #[test]
    fn removed_holder_of_a_lease_that_never_ends_keeps_its_seat() {
        let mut cluster = exclusive();
        cluster.groups.get_mut(&shop()).unwrap().exclusive.as_mut().unwrap().terms.keep = true;
        let mut f = Fixture::new(cluster);
        let mut waits = LeaseWaits::default();
        f.register();
        let (request, name) = (f.key(), HolderName::new("db").unwrap());
        f.log(Command::RemoveHolder { request, by: "ann".into(), name, reason: "gone".into() });
        waits.on_restored(&f.cx);
        f.pass(f.cx.ledger.tenure(&shop()).unwrap().wait() * 2);
        HolderRelease::default().release(&f.cx, &mut f.out, &waits);
        assert_eq!(f.out.commands(), []);
    }

    #[test]
    fn switchover_is_driven_once_when_its_wait_is_over() {
        let mut f = Fixture::new(exclusive());
        let (mut fencing, mut steps) = (Fencing::default(), Steps::default());
        fencing.wait_until(SwitchoverId { index: 9, nth: 0 }, f.cx.now + MS);
        for driven in [0, 1, 0] {
            fencing.wake_due(&f.cx, &mut steps);
            assert_eq!(steps.take_due().len(), driven);
            f.pass(MS);
        }
    }
}
