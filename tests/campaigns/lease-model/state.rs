//! The model's state and its bounds.
//!
//! The model is a bounded state machine of one exclusive group's leases, whose states are all
//! explored. A fence is the revocation of a plane's lease in the replicated log. A `Return` is a
//! holder's acknowledgement of a fence, and a member's fence times record when it saw each fence. A
//! page is the part of a ledger that leases depend on. A read round confirms the commit index for a
//! linearizable read. A tick is the model's unit of time.

use super::book::HolderProcess;

/// Maximum number of distinct renewals of one process.
pub(crate) const RENEWALS: usize = 4;
/// Maximum number of committed entries that a member has not applied yet.
pub(crate) const BEHIND: usize = 2;
/// Maximum number of fences in one run.
pub(crate) const FENCES: usize = 2;

/// The limits of the explored state space.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// The name in the output.
    pub(crate) name: &'static str,
    /// The lease length (D), in ticks.
    pub(crate) lease: u8,
    /// The time that a holder reserves for stopping, in ticks.
    pub(crate) stop: u8,
    /// The number of fences, at most [`FENCES`].
    pub(crate) fences: usize,
    /// The number of renewals of each process, at most [`RENEWALS`].
    pub(crate) renewals: [usize; 3],
    /// The number of leader changes.
    pub(crate) changes: u8,
    /// Whether a new leader counts as if it had seen every grant, to show that the check notices.
    pub(crate) forgets_election: bool,
    /// Whether the process on the first plane may be restarted.
    pub(crate) restart: bool,
    /// The ticks for which a renewal and its grant may be in flight. This is longer than a lease on
    /// any clock. Fences and `Return`s may be in flight for ever.
    pub(crate) under_way: u8,
    /// The number of committed entries that a member may not have applied yet, at most [`BEHIND`].
    pub(crate) behind: usize,
    /// The combinations of fast clocks, each with its own initial state. The bits are the two
    /// planes' hosts and then the two members. Unset clocks run slow.
    pub(crate) clocks: &'static [u8],
}

/// A read round for a renewal. A quorum confirms it as soon as it starts, because a later
/// confirmation could only grant less.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Round {
    /// The renewal's sequence number.
    pub(crate) seq: u8,
    /// The member that started the round.
    pub(crate) member: u8,
    /// The commit index at the start of the round.
    pub(crate) index: u8,
}

/// A renewal in flight. It may arrive at any time and any number of times, until it is
/// [`Bounds::under_way`] ticks old.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct InFlightRenewal {
    pub(crate) epoch: u8,
    /// Whether the renewal was granted. The grant may also arrive at any time and any number of
    /// times.
    pub(crate) granted: bool,
    /// The ticks since the renewal was sent.
    pub(crate) age: u8,
}

/// A committed fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Fenced {
    /// The fence's log index.
    pub(crate) entry: u8,
    /// The fenced plane.
    pub(crate) plane: u8,
    /// The highest fenced epoch.
    pub(crate) epoch: u8,
    /// The processes that have acknowledged the fence, as bits. Their `Return` may be logged at any
    /// time and any number of times.
    pub(crate) returns: u8,
}

/// A state of the model. Its `u32` fields are numbers of interned values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    /// The clocks that run fast, as bits.
    pub(crate) clocks: u8,
    /// The current leader.
    pub(crate) leader: u8,
    /// The number of leader changes so far.
    pub(crate) changes: u8,
    /// The committed pages, from the oldest that is some member's current state to the newest.
    /// Unused slots are 0.
    pub(crate) log: [u32; BEHIND + 1],
    /// For each member, the index in `log` of the last page that it has applied.
    pub(crate) applied: [u8; 2],
    /// The page of a fence that the leader has appended but not committed, or 0.
    pub(crate) appended: u32,
    /// Each member's fence times.
    pub(crate) notes: [u32; 2],
    /// The holder state on each plane.
    pub(crate) holds: [u32; 2],
    /// Whether the first plane's process was restarted.
    pub(crate) again: bool,
    /// The highest fenced epoch that is stored on the first plane's disk.
    pub(crate) kept: u8,
    /// The renewals in flight, by process.
    pub(crate) sent: [[Option<InFlightRenewal>; RENEWALS]; 3],
    /// The number of renewals that each process has sent.
    pub(crate) renewals: [u8; 3],
    /// The pending read round of each process.
    pub(crate) rounds: [Option<Round>; 3],
    /// The fences committed so far.
    pub(crate) fences: [Option<Fenced>; FENCES],
}

impl State {
    /// Returns the process that runs on a plane.
    pub(crate) const fn who(&self, plane: usize) -> HolderProcess {
        match (plane, self.again) {
            (0, false) => HolderProcess::East,
            (0, true) => HolderProcess::EastAgain,
            _ => HolderProcess::West,
        }
    }

    /// Returns the newest committed page.
    pub(crate) fn last(&self) -> u32 {
        self.log.iter().copied().rfind(|page| *page > 0).unwrap_or_default()
    }

    /// Returns the number of committed pages after the oldest in `log`.
    pub(crate) fn ahead(&self) -> usize {
        self.log.iter().filter(|page| **page > 0).count() - 1
    }

    /// Returns the last page that a member has applied.
    pub(crate) const fn page_of(&self, member: usize) -> u32 {
        self.log[self.applied[member] as usize]
    }

    /// Appends a committed page.
    pub(crate) fn commit(&mut self, page: u32) {
        let next = self.ahead() + 1;
        self.log[next] = page;
    }

    /// Drops the pages that both members have moved past.
    pub(crate) fn trim(&mut self) {
        while self.applied.iter().all(|at| *at > 0) {
            self.log.rotate_left(1);
            self.log[BEHIND] = 0;
            self.applied.iter_mut().for_each(|at| *at -= 1);
        }
    }

    /// Ages the renewals by one tick, and drops those that are older than `under_way`, together
    /// with their read rounds.
    pub(crate) fn expire_renewals(&mut self, under_way: u8) {
        for (sent, round) in self.sent.iter_mut().zip(&mut self.rounds) {
            for (place, one) in sent.iter_mut().enumerate() {
                if let Some(renewal) = one {
                    renewal.age += 1;
                    if renewal.age > under_way {
                        *one = None;
                        *round = round.filter(|round| usize::from(round.seq) != place + 1);
                    }
                }
            }
        }
    }
}
