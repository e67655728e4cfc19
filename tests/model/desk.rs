//! Holders and notes: the kernel's own [`HeldLease`] and [`FenceTimes`], asked on a clock that always shows [`NOW`].

use std::time::Duration;

use biplane::kernel::domain::Moment;
use biplane::kernel::lease::{
    FenceTimes, GroupLease, HeldLease, Order, Phase, Proof, Renewal, Terms,
};

use super::book::{Who, epoch, group, plane, small};
use super::shelf::{Known, NOW, Shelf, older};

/// What can happen to a holder. Each is followed by what it orders at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Happens {
    /// It sends a renewal at this epoch.
    Renews(u8),
    /// It hears that its renewal of this number, at this epoch, or another process's, was granted.
    Granted(Who, u8, u8),
    /// It hears of a fence: the epoch, the entry.
    Fenced(u8, u8),
    /// It hears that no fence of its plane stands.
    Told,
    /// Nothing of it runs any more.
    Stopped,
    /// Time passes, in tenths of a tick of its clock.
    Passes(u8),
}

/// What the model asks of a holder.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stand {
    /// The epoch at which it may still act: it acts or is being stopped, and has not come to its end.
    pub(crate) may_act: Option<u8>,
    /// Whether it is being stopped.
    pub(crate) stopping: bool,
    /// The fence that it answers, when nothing of it runs.
    pub(crate) answers: Option<u8>,
    /// What it never holds again.
    pub(crate) fenced: u8,
}

/// All holders and notes that were met.
#[derive(Debug)]
pub(crate) struct Desk {
    terms: Terms,
    holds: Shelf<HeldLease>,
    stands: Known<u32, Stand>,
    happened: Known<(u32, Happens), u32>,
    notes: Shelf<FenceTimes>,
    noted: Known<(u32, Noted), u32>,
}

/// What happens to the notes of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Noted {
    /// It appended a fence, as the leader.
    Appended,
    /// It applied an entry, and the page is of this number: the fence that stands and the seats that are waited for are noted,
    /// what nobody waits for is forgotten.
    Applied(u32),
    /// Time passes, in tenths of a tick of its clock.
    Passes(u8),
}

/// Tenths of a tick as a span.
const fn tenths(count: u8) -> Duration {
    Duration::from_millis(100 * count as u64)
}

impl Desk {
    /// Nobody was met yet.
    pub(crate) fn new(terms: Terms) -> Self {
        let (holds, notes) = (Shelf::new(), Shelf::new());
        let (stands, happened, noted) = (Known::new(), Known::new(), Known::new());
        Self { terms, holds, stands, happened, notes, noted }
    }

    /// A process that starts; its disk has it that nothing up to this epoch is held again.
    pub(crate) fn starts(&self, who: Who, kept: u8) -> u32 {
        let own = (who.holder(), group(), plane(who.plane()));
        let fenced = (kept > 0).then(|| epoch(kept));
        self.holds.put(HeldLease::new(own, self.terms, fenced))
    }

    /// A renewal as its holder sent it.
    pub(crate) fn renewal(&self, who: Who, seq: u8, at: u8) -> Renewal {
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

    /// The holder afterwards.
    pub(crate) fn then(&self, hold: u32, happens: Happens) -> u32 {
        self.happened.get((hold, happens), || {
            let mut hold = HeldLease::clone(&self.holds.get(hold));
            match happens {
                Happens::Renews(at) => {
                    hold.renew(epoch(at), NOW);
                }
                Happens::Granted(who, seq, at) => hold.granted(&self.renewal(who, seq, at), NOW),
                Happens::Fenced(at, entry) => hold.fence(epoch(at), entry.into()),
                Happens::Told => hold.told(u64::MAX),
                Happens::Stopped => hold.stopped(),
                // Of a lease only whether it has ended counts.
                Happens::Passes(time) => hold = older(&hold, tenths(time), self.terms.lease),
            }
            turn(&mut hold);
            self.holds.put(hold)
        })
    }

    /// Where a holder stands.
    pub(crate) fn stand(&self, hold: u32) -> Stand {
        self.stands.get(hold, || {
            let hold = self.holds.get(hold);
            let runs = hold.ends().is_some_and(|ends| NOW < ends);
            let at = match hold.phase() {
                Phase::Stopped {} => None,
                Phase::Starting { epoch } | Phase::Acting { epoch } | Phase::Stopping { epoch } => {
                    Some(small(epoch.counter)).filter(|_| runs)
                }
            };
            let still = hold.phase() == (Phase::Stopped {});
            // Whoever has the right may act: what is checked is the more that may still run.
            assert!(
                hold.right(NOW).is_none() || at.is_some(),
                "a right outlasts its lease: {hold:?}"
            );
            Stand {
                may_act: at,
                stopping: matches!(hold.phase(), Phase::Stopping { .. }),
                answers: hold.owed().filter(|_| still).map(small),
                fenced: hold.fenced().map_or(0, |fenced| small(fenced.counter)),
            }
        })
    }

    /// A member that has noted nothing.
    pub(crate) fn no_notes(&self) -> u32 {
        self.notes.put(FenceTimes::default())
    }

    /// The notes afterwards.
    pub(crate) fn noted(&self, notes: u32, what: Noted, page: Option<&super::book::Page>) -> u32 {
        self.noted.get((notes, what), || {
            let mut notes = FenceTimes::clone(&self.notes.get(notes));
            match (what, page) {
                (Noted::Appended, _) => notes.appended(&group(), NOW),
                (Noted::Passes(time), _) => notes = older(&notes, tenths(time), self.terms.wait()),
                (Noted::Applied(_), Some(page)) => apply(&mut notes, &page.tenure, page.index),
                (Noted::Applied(_), None) => {}
            }
            self.notes.put(notes)
        })
    }

    /// Why nobody acts on the plane that is fenced, as far as these notes tell.
    pub(crate) fn proof(&self, notes: u32, tenure: &GroupLease) -> Option<(u8, Proof)> {
        let (fence, proof) = self.notes.get(notes).proof(&group(), tenure, NOW).ok()?;
        Some((small(fence), proof))
    }

    /// How many holders and notes were met.
    pub(crate) fn len(&self) -> (usize, usize) {
        (self.holds.len(), self.notes.len())
    }
}

/// As the controller does on `Applied::Lease` and `Applied::Waits`.
fn apply(notes: &mut FenceTimes, tenure: &GroupLease, index: u64) {
    let fence = tenure.fence_standing().map(|fence| fence.index);
    let waits: Vec<u64> = tenure.buried().map(|(_, since)| since).chain(fence).collect();
    notes.forget(&group(), index, |of| waits.contains(&of));
    for of in waits {
        notes.applied(&group(), of, NOW);
    }
}

/// What a holder's agent does at once: start, begin to stop, and kill what runs at its end. That hooks take their time is a
/// `Stopping` that lasts until `Stopped`; a start that takes time only acts later.
fn turn(hold: &mut HeldLease) {
    loop {
        match hold.order(NOW) {
            Some(Order::Start { .. }) => hold.started(),
            Some(Order::Stop { .. } | Order::Return { .. }) | None => {}
        }
        let killed = matches!(hold.phase(), Phase::Stopping { .. })
            && hold.ends().unwrap_or(Moment::ZERO) <= NOW;
        if !killed {
            return;
        }
        hold.stopped();
    }
}
