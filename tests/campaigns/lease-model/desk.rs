//! Runs the kernel's real [`HeldLease`] (a holder) and [`FenceTimes`] (a member's "notes" of when
//! it saw each fence) on a clock that always shows [`NOW`], and caches their transitions.
//!
//! The model is a bounded state machine of one exclusive group's leases, whose states are all
//! explored. A fence is the revocation of a plane's lease in the replicated log. A page is the part
//! of a ledger that leases depend on, and a tick is the model's unit of time.

use std::time::Duration;

use biplane_kernel::lease::{
    FenceTimes, GroupLease, HeldLease, HolderAction, Phase, Proof, Renewal, RenewalTimes, Renewers,
    Terms,
};
use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use super::book::{HolderProcess, epoch, group, plane, small};
use super::shelf::{Interner, Memo, NOW, older};

/// An event at a holder. The actions that the holder orders in response happen immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum HolderEvent {
    /// The holder sends a renewal at this epoch.
    Renews(u8),
    /// The holder receives a grant for a renewal, given by process, sequence number and epoch. It
    /// may be another process's renewal.
    Granted(HolderProcess, u8, u8),
    /// The holder learns of a fence, given by epoch and log index.
    Fenced(u8, u8),
    /// The holder learns that its plane has no pending fence.
    Told,
    /// The holder's service has stopped.
    Stopped,
    /// Time passes, in tenths of a tick of the holder's clock.
    Passes(u8),
}

/// The facts about a holder that the model needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HolderStatus {
    /// The epoch at which the service may still run: it is starting, active or stopping, and its
    /// lease has not ended.
    pub(crate) may_act: Option<u8>,
    /// Whether the service is being stopped.
    pub(crate) stopping: bool,
    /// The log index of the fence that the holder acknowledges, once its service has stopped.
    pub(crate) answers: Option<u8>,
    /// The highest fenced epoch. The holder never again holds a lease up to this epoch.
    pub(crate) fenced: u8,
}

/// Interns every holder state and fence-time state that the model reaches, and caches the
/// transitions between them.
#[derive(Debug)]
pub(crate) struct LeaseStateCache {
    terms: Terms,
    holds: Interner<HeldLease>,
    stands: Memo<u32, HolderStatus>,
    happened: Memo<(u32, HolderEvent), u32>,
    notes: Interner<Notes>,
    no_notes: u32,
    noted: Memo<(u32, FenceTimesEvent), u32>,
}

/// The times from which a member counts its waits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Notes {
    fences: FenceTimes,
    renewals: RenewalTimes,
}

/// An event that changes a member's fence times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum FenceTimesEvent {
    /// The member appended a fence as the leader.
    Appended,
    /// The member became the leader.
    Elected,
    /// The member was asked to confirm a read for a renewal of this process.
    Asked(HolderProcess),
    /// The member applied an entry that leads to this page. It records the times of the pending
    /// fence and of removed holders whose leases may still run, and forgets all other times.
    Applied(u32),
    /// Time passes, in tenths of a tick of the member's clock.
    Passes(u8),
}

/// Converts tenths of a tick to a duration.
const fn tenths(count: u8) -> Duration {
    Duration::from_millis(100 * count as u64)
}

impl LeaseStateCache {
    pub(crate) fn new(terms: Terms) -> Self {
        let (holds, notes) = (Interner::new(), Interner::new());
        let (stands, happened, noted) = (Memo::new(), Memo::new(), Memo::new());
        let no_notes = notes.put(Notes::default());
        Self { terms, holds, stands, happened, notes, no_notes, noted }
    }

    /// Returns the state of a new process whose disk says that epochs up to `kept` are fenced.
    pub(crate) fn starts(&self, who: HolderProcess, kept: u8) -> u32 {
        let own = (who.holder(), group(), plane(who.plane()));
        let fenced = (kept > 0).then(|| epoch(kept));
        self.holds.put(HeldLease::new(own, self.terms, fenced))
    }

    /// Reconstructs a renewal as its holder sent it.
    pub(crate) fn renewal(&self, who: HolderProcess, seq: u8, at: u8) -> Renewal {
        let Terms { lease, keep, .. } = self.terms;
        let (group, plane) = (group(), plane(who.plane()));
        Renewal {
            holder: who.holder(),
            seq: seq.into(),
            group,
            plane,
            epoch: epoch(at),
            lease,
            keep,
        }
    }

    /// Returns the holder's state after an event.
    pub(crate) fn then(&self, hold: u32, happens: HolderEvent) -> u32 {
        self.happened.get((hold, happens), || {
            let mut hold = HeldLease::clone(&self.holds.get(hold));
            match happens {
                HolderEvent::Renews(at) => {
                    hold.renew(epoch(at), NOW);
                }
                HolderEvent::Granted(who, seq, at) => {
                    hold.granted(&self.renewal(who, seq, at), NOW)
                }
                HolderEvent::Fenced(at, entry) => hold.fence(epoch(at), entry.into()),
                HolderEvent::Told => hold.told(u64::MAX),
                HolderEvent::Stopped => hold.stopped(),
                // Clamp the age at one lease length, because beyond that it only matters that the
                // lease has ended.
                HolderEvent::Passes(time) => hold = older(&hold, tenths(time), self.terms.lease),
            }
            turn(&mut hold);
            self.holds.put(hold)
        })
    }

    /// Returns the facts about a holder's state.
    pub(crate) fn stand(&self, hold: u32) -> HolderStatus {
        self.stands.get(hold, || {
            let hold = self.holds.get(hold);
            let runs = hold.ends().is_some_and(|ends| NOW < ends);
            let at = match hold.phase() {
                Phase::Stopped {} => None,
                Phase::Starting { epoch } | Phase::Acting { epoch } | Phase::Stopping { epoch } => {
                    runs.then_some(small(epoch.counter))
                }
            };
            let still = hold.phase() == (Phase::Stopped {});
            // Every holder with the right to act must count as `may_act`. The invariants are
            // stricter, because they also count a service that is still stopping.
            assert!(
                hold.right(NOW).is_none() || at.is_some(),
                "a right outlasts its lease: {hold:?}"
            );
            HolderStatus {
                may_act: at,
                stopping: matches!(hold.phase(), Phase::Stopping { .. }),
                answers: hold.owed().filter(|_| still).map(small),
                fenced: hold.fenced().map_or(0, |fenced| small(fenced.counter)),
            }
        })
    }

    /// Returns the state of a member without fence times.
    pub(crate) const fn no_notes(&self) -> u32 {
        self.no_notes
    }

    /// Returns the state of a member that has led for longer than any wait.
    pub(crate) fn notes_of_old_leader(&self) -> u32 {
        let renewals = older(&RenewalTimes::of_leader(NOW), self.terms.wait(), self.terms.wait());
        self.notes.put(Notes { renewals, ..Notes::default() })
    }

    /// Returns a member's fence times after an event.
    pub(crate) fn noted(
        &self,
        notes: u32,
        what: FenceTimesEvent,
        page: Option<&super::book::Page>,
    ) -> u32 {
        self.noted.get((notes, what), || {
            let mut notes = Notes::clone(&self.notes.get(notes));
            match (what, page) {
                (FenceTimesEvent::Appended, _) => notes.fences.appended(&group(), NOW),
                (FenceTimesEvent::Elected, _) => notes.renewals = RenewalTimes::of_leader(NOW),
                (FenceTimesEvent::Asked(who), _) => {
                    let mut renewers = Renewers::default();
                    renewers.add(&who.holder().name);
                    notes.renewals.asked(renewers, NOW);
                }
                (FenceTimesEvent::Passes(time), _) => {
                    notes = older(&notes, tenths(time), self.terms.wait())
                }
                (FenceTimesEvent::Applied(_), Some(page)) => {
                    apply(&mut notes.fences, &page.tenure, page.index)
                }
                (FenceTimesEvent::Applied(_), None) => {}
            }
            self.notes.put(notes)
        })
    }

    /// Returns the fence's log index and the proof that the fenced plane has stopped, if these
    /// fence times provide one.
    pub(crate) fn proof(&self, notes: u32, tenure: &GroupLease) -> Option<(u8, Proof)> {
        let notes = self.notes.get(notes);
        let (fence, proof) =
            notes.fences.proof(&group(), tenure, Some(&notes.renewals), NOW).ok()?;
        Some((small(fence), proof))
    }

    /// Returns the numbers of distinct holder states and fence-time states.
    pub(crate) fn len(&self) -> (usize, usize) {
        (self.holds.len(), self.notes.len())
    }
}

/// Updates the fence times as the controller does on `Applied::Lease` and `Applied::Waits`.
fn apply(notes: &mut FenceTimes, tenure: &GroupLease, index: u64) {
    let fence = tenure.fence_standing().map(|fence| fence.index);
    let waits: Vec<u64> = tenure.buried().map(|(_, since)| since).chain(fence).collect();
    notes.forget(&group(), index, |of| waits.contains(&of));
    for of in waits {
        notes.applied(&group(), of, NOW);
    }
}

/// Performs what an agent does immediately: start the service, begin to stop it, and kill it when
/// the lease ends. A slow stop hook is modelled by `Stopping`, which lasts until `Stopped`. A slow
/// start needs no model, because it only makes the service act later.
fn turn(hold: &mut HeldLease) {
    loop {
        match hold.order(NOW) {
            Some(HolderAction::Start { .. }) => hold.started(),
            Some(HolderAction::Stop { .. } | HolderAction::Return { .. }) | None => {}
        }
        let killed = matches!(hold.phase(), Phase::Stopping { .. })
            && hold.ends().unwrap_or(Moment::ZERO) <= NOW;
        if !killed {
            return;
        }
        hold.stopped();
    }
}
