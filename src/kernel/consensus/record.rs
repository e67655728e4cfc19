//! The records that consensus stores on disk. They contain no protobuf types.

use std::fmt;

use biplane_model::{Collect as _, Incarnation};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Raft's term, vote and commit index (Raft paper, figure 2: persistent state).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardState {
    /// The latest term this member has seen.
    pub term: u64,
    /// The member that it voted for in that term, or 0 for none.
    pub vote: u64,
    /// Highest index known to be committed.
    pub commit: u64,
}

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// The position in the log, starting at 1.
    pub index: u64,
    /// The term of the leader that created the entry.
    pub term: u64,
    /// 0 for a normal entry, or [`Self::CHANGE`].
    pub kind: u8,
    /// The command bytes; empty in a new leader's first entry.
    pub data: Bytes,
    /// For a membership change, the bytes that Raft generated. They are never parsed.
    pub context: Bytes,
}

impl LogEntry {
    /// The kind of a log entry that may change the membership.
    pub const CHANGE: u8 = 2;
}

/// The voters and learners of the cluster. Compare with `same_as`, because the order of ids is
/// irrelevant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    pub voters: Vec<u64>,
    /// Members that receive the log and do not vote.
    pub learners: Vec<u64>,
    /// Voters of the outgoing configuration while a joint one is in force.
    pub voters_outgoing: Vec<u64>,
    /// Voters that become learners when the joint configuration ends.
    pub learners_next: Vec<u64>,
    /// Whether the joint configuration ends by itself.
    pub auto_leave: bool,
}

impl Membership {
    /// Returns whether both have the same members. Raft keeps them in sets, so order is ignored.
    pub fn same_as(&self, other: &Self) -> bool {
        let Self { voters, learners, voters_outgoing, learners_next, auto_leave } = other;
        let same =
            |mine: &[u64], theirs: &[u64]| mine.iter().collect_set() == theirs.iter().collect_set();
        same(&self.voters, voters)
            && same(&self.learners, learners)
            && same(&self.voters_outgoing, voters_outgoing)
            && same(&self.learners_next, learners_next)
            && self.auto_leave == *auto_leave
    }

    /// Returns whether `id` is a voter, in either half of a joint membership.
    pub fn has_voter(&self, id: u64) -> bool {
        self.voters.contains(&id) || self.voters_outgoing.contains(&id)
    }

    /// Returns whether `id` is a voter or a learner.
    pub fn names(&self, id: u64) -> bool {
        self.has_voter(id) || self.learners.contains(&id)
    }

    /// Returns whether a correct leader could have produced this membership. Raft panics on others.
    pub(super) fn is_sound(&self) -> bool {
        let distinct =
            |ids: &[u64]| !ids.contains(&0) && ids.iter().collect_set().len() == ids.len();
        [&self.voters, &self.learners, &self.voters_outgoing].into_iter().all(|ids| distinct(ids))
            && !self.voters.is_empty()
            && !self.learners.iter().any(|id| self.has_voter(*id))
            && self.learners_next.is_empty()
            && !self.auto_leave
    }
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            ("voters", &self.voters),
            (" and outgoing voters", &self.voters_outgoing),
            (" and learners", &self.learners),
        ];
        for (name, ids) in parts.into_iter().filter(|(_, ids)| !ids.is_empty()) {
            write!(f, "{name} {:?}", ids.iter().collect_set())?;
        }
        Ok(())
    }
}

/// The applied state at an index, which replaces the log up to that index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRecord {
    /// Index of the last entry in the state.
    pub index: u64,
    /// Term of that entry.
    pub term: u64,
    /// The membership at that index.
    pub membership: Membership,
    /// The state, opaque to consensus.
    pub data: Bytes,
}

/// One atomic, durable write. A store applies the fields in the order of their declaration, in one
/// transaction, and acknowledges with `number` once it is durable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PersistBatch {
    /// Echoed in the acknowledgement. Increases by one with each batch of a process.
    pub number: u64,
    /// Replaces the stored snapshot.
    pub snapshot: Option<SnapshotRecord>,
    /// Whether to delete the whole log first, because a leader's snapshot replaces it.
    pub reset_log: bool,
    /// Delete the entries below this index.
    pub first_index: Option<u64>,
    /// Entries to append. They replace any stored at or after the first one's index.
    pub entries: Vec<LogEntry>,
    /// Replaces the stored hard state.
    pub hard_state: Option<HardState>,
}

impl PersistBatch {
    /// Returns whether there is nothing to write.
    pub const fn is_empty(&self) -> bool {
        self.snapshot.is_none()
            && !self.reset_log
            && self.first_index.is_none()
            && self.entries.is_empty()
            && self.hard_state.is_none()
    }

    /// Adds the next batch to this one, so that one transaction has the effect of both. Returns a batch that
    /// does more than append, because the order of its deletions matters.
    pub fn absorb(&mut self, next: Self) -> Option<Self> {
        if next.snapshot.is_some() || next.reset_log || next.first_index.is_some() {
            return Some(next);
        }
        if let Some(first) = next.entries.first() {
            self.entries.retain(|entry| entry.index < first.index);
        }
        self.entries.extend(next.entries);
        (self.number, self.hard_state) = (next.number, next.hard_state.or(self.hard_state));
        None
    }

    /// Returns the payload size in bytes, for limits and metrics.
    pub fn payload_bytes(&self) -> usize {
        let entries: usize = self.entries.iter().map(|entry| entry.data.len()).sum();
        entries + self.snapshot.as_ref().map_or(0, |snapshot| snapshot.data.len())
    }
}

/// The content of a store when a process starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovered {
    /// The incarnation of this start, already incremented durably.
    pub incarnation: Incarnation,
    /// The last hard state, or the default in a new store.
    pub hard_state: HardState,
    /// The last snapshot.
    pub snapshot: Option<SnapshotRecord>,
    /// The log, without gaps. It may begin with entries retained below the snapshot.
    pub entries: Vec<LogEntry>,
}

/// The reason why a stored log breaks Raft's assumptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    #[error("the log has an entry 0")]
    EntryZero,
    #[error("entries {first} to {last} are missing")]
    Missing { first: u64, last: u64 },
    #[error("the log has a gap before entry {index}")]
    Gap { index: u64 },
    #[error("the term falls at entry {index}")]
    TermFalls { index: u64 },
    #[error("entry {index} changes the membership in a way that this version cannot follow")]
    UnknownKind { index: u64 },
    #[error("snapshot and log differ at entry {index}")]
    SnapshotDiffers { index: u64 },
    #[error("entry {commit} was committed, and the log ends at {last}")]
    CommitBeyondLog { commit: u64, last: u64 },
    #[error("the snapshot ends at {snapshot}, and only {commit} was committed")]
    SnapshotBeyondCommit { snapshot: u64, commit: u64 },
    #[error("the term is {term}, and the log has reached {logged}")]
    TermBehindLog { term: u64, logged: u64 },
}

impl Recovered {
    /// Returns the snapshot's index and term, or zeros if there is none.
    pub fn floor(&self) -> (u64, u64) {
        self.snapshot.as_ref().map_or((0, 0), |snapshot| (snapshot.index, snapshot.term))
    }

    /// Checks Raft's assumptions about a log: no gaps, terms that never decrease, and a commit
    /// index within the log.
    pub fn check(&self) -> Result<(), LogError> {
        let floor = self.floor();
        let first = self.entries.first().map_or(floor.0 + 1, |entry| entry.index);
        if first == 0 {
            return Err(LogError::EntryZero);
        }
        if first > floor.0 + 1 {
            return Err(LogError::Missing { first: floor.0 + 1, last: first - 1 });
        }
        let mut last = (first - 1, 0);
        for entry in &self.entries {
            if entry.index != last.0 + 1 {
                return Err(LogError::Gap { index: entry.index });
            }
            if entry.term < last.1 || entry.term == 0 {
                return Err(LogError::TermFalls { index: entry.index });
            }
            if !matches!(entry.kind, 0 | LogEntry::CHANGE) {
                return Err(LogError::UnknownKind { index: entry.index });
            }
            if entry.index == floor.0 && entry.term != floor.1 {
                return Err(LogError::SnapshotDiffers { index: entry.index });
            }
            last = (entry.index, entry.term);
        }
        let end = if last.0 < floor.0 { floor } else { last };
        self.check_hard_state(floor.0, end)
    }

    fn check_hard_state(&self, floor: u64, end: (u64, u64)) -> Result<(), LogError> {
        let HardState { term, vote: _, commit } = self.hard_state;
        if commit > end.0 {
            return Err(LogError::CommitBeyondLog { commit, last: end.0 });
        }
        if commit < floor {
            return Err(LogError::SnapshotBeyondCommit { snapshot: floor, commit });
        }
        if term < end.1 {
            return Err(LogError::TermBehindLog { term, logged: end.1 });
        }
        Ok(())
    }
}
