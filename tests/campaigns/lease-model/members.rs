//! The transitions of the two members and their log, in the model check of leases. A fence is an
//! entry that revokes a plane's lease, and a member's fence times record when it saw each one.
//!
//! Every entry except a fence is committed as it is appended, because uncommitted entries of other
//! kinds have no effect. A third member votes, but has no other role.

use biplane_kernel::lease::Proof;
use biplane_kernel::switchover::State as Saga;

use super::book::{ModelEntry, small};
use super::desk::FenceTimesEvent;
use super::moves::{CoverageGoal, Leases};
use super::state::{Fenced, State};

impl Leases {
    /// Returns whether another entry can be committed: no uncommitted entry precedes it, and no
    /// member would fall too far behind.
    fn has_room(&self, state: &State) -> bool {
        state.appended == 0 && state.ahead() < self.bounds.behind
    }

    pub(crate) fn log(&self, state: &mut State, output: ModelEntry) -> Option<()> {
        let page = self.has_room(state).then(|| self.book.after(state.last(), output))?;
        (page > 0).then(|| state.commit(page))
    }

    pub(crate) fn append(&self, state: &mut State) -> Option<()> {
        let fenced = state.fences.iter().flatten().count();
        if !self.has_room(state) || fenced >= self.bounds.fences {
            return None;
        }
        self.book.page(state.last()).active()?;
        state.appended = self.book.after(state.last(), ModelEntry::Fence);
        let notes = &mut state.notes[usize::from(state.leader)];
        *notes = self.desk.noted(*notes, FenceTimesEvent::Appended, None);
        (state.appended > 0).then_some(())
    }

    pub(crate) fn commit(&self, state: &mut State) -> Option<()> {
        let page = std::mem::take(&mut state.appended);
        let (entry, plane, epoch) = (page > 0).then(|| self.book.page(page).fence())??;
        let nth = state.fences.iter().flatten().count();
        state.fences[nth] = Some(Fenced { entry, plane: small(plane as u64), epoch, returns: 0 });
        state.commit(page);
        Some(())
    }

    /// Activates a plane if the leader's own state and fence times prove that the fence is
    /// complete. The ledger may still refuse the entry when it is applied.
    pub(crate) fn open(&self, state: &mut State, how: fn(u8, Proof) -> ModelEntry) -> Option<()> {
        let leader = usize::from(state.leader);
        let page = self.page(state, leader);
        let stands = page.saga.as_ref().is_some_and(|(_, saga, ..)| *saga == Saga::Fencing);
        let (fence, proof) =
            stands.then(|| self.desk.proof(state.notes[leader], &page.tenure))??;
        self.log(state, how(fence, proof))?;
        self.saw(match (how(fence, proof), proof) {
            (ModelEntry::WayBack(..), _) => CoverageGoal::WayBack,
            (_, Proof::Waited) => CoverageGoal::OpenedAfterWait,
            (_, Proof::Accounted) => CoverageGoal::OpenedAfterReturns,
        });
        Some(())
    }

    pub(crate) fn apply(&self, state: &mut State, member: usize) -> Option<()> {
        (usize::from(state.applied[member]) < state.ahead()).then_some(())?;
        state.applied[member] += 1;
        let number = state.page_of(member);
        let page = self.book.page(number);
        let notes = &mut state.notes[member];
        *notes = self.desk.noted(*notes, FenceTimesEvent::Applied(number), Some(&page));
        state.trim();
        Some(())
    }

    pub(crate) fn elect(&self, state: &mut State, keeps: bool) -> Option<()> {
        let appended = state.appended > 0;
        if state.changes >= self.bounds.changes || (keeps && !appended) {
            return None;
        }
        if keeps {
            self.commit(state)?;
        }
        state.appended = 0;
        state.changes += 1;
        state.leader = 1 - state.leader;
        let notes = &mut state.notes[usize::from(state.leader)];
        *notes = match self.bounds.forgets_election {
            true => self.desk.notes_of_old_leader(),
            false => self.desk.noted(*notes, FenceTimesEvent::Elected, None),
        };
        if self.book.page(state.last()).fence().is_some() {
            self.saw(CoverageGoal::ChangedWhileFencing);
        }
        Some(())
    }
}
