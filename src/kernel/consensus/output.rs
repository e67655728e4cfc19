//! The outputs of consensus, and its reasons for refusing a proposal.

use biplane_model::{Incarnation, MemberId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Membership;
use super::record::{LogEntry, PersistBatch, SnapshotRecord};

/// A globally unique id of a read round, so that a response to another round or another process
/// cannot be mistaken for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReadContext {
    /// The member that requests the read.
    pub member: MemberId,
    /// The incarnation of that member's process.
    pub incarnation: Incarnation,
    /// The number of the round within that process.
    pub counter: u64,
}

/// The bytes that a member tells the leader with each read.
pub type ReadNote = [u8; 32];

impl ReadContext {
    /// Size of an encoded read context, in bytes: three big-endian numbers.
    const LEN: usize = 24;

    pub(super) fn to_bytes(self, note: ReadNote) -> Vec<u8> {
        [self.member.0, self.incarnation.0, self.counter]
            .into_iter()
            .flat_map(u64::to_be_bytes)
            .chain(note)
            .collect()
    }

    pub(super) fn note_in(bytes: &[u8]) -> Option<ReadNote> {
        bytes.get(Self::LEN..)?.try_into().ok()
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::note_in(bytes)?;
        let word = |at: usize| {
            let bytes = bytes.get(at * 8..at * 8 + 8)?;
            Some(u64::from_be_bytes(bytes.try_into().ok()?))
        };
        Some(Self {
            member: MemberId(word(0)?),
            incarnation: Incarnation(word(1)?),
            counter: word(2)?,
        })
    }
}

/// An action that consensus requests from its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsensusOutput {
    /// Send a message.
    Send {
        to: MemberId,
        /// The encoded message.
        message: Bytes,
        /// Whether the message carries a snapshot.
        bulk: bool,
    },
    /// Write this batch, then call [`super::Consensus::persisted`].
    Persist(PersistBatch),
    /// Replace the applied state with this leader's snapshot, which is already durable here.
    Restore(SnapshotRecord),
    /// Apply these committed entries. They are in order, have no gaps, and are durable here with
    /// their commit index. They include a new leader's empty entry. After each membership change,
    /// call [`super::Consensus::changed`].
    Apply(Vec<LogEntry>),
    /// This member or another one has asked for a read round. An older version sends no note.
    ReadAsked(Option<ReadNote>),
    /// A read round is confirmed: the read may be served once `applied >= index`.
    Readable { context: ReadContext, index: u64 },
    /// The term or the known leader has changed.
    Role {
        term: u64,
        /// The leader, if one is known.
        leader: Option<MemberId>,
        /// Whether this member is the leader.
        is_leader: bool,
    },
}

/// The reason why a proposal was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotProposed {
    /// This member is not the leader. Holds the leader, if one is known.
    #[error("not the leader")]
    NotLeader(Option<MemberId>),
    /// Too much is uncommitted, or leadership is being transferred. Retry later.
    #[error("busy: too much is uncommitted, or leadership is being handed over")]
    Busy,
    /// The proposal, of this size, would never fit into a frame between members. Split it.
    #[error("{0} bytes are more than the {max} of an entry", max = super::limits::PROPOSAL_BYTES)]
    TooLarge(usize),
}

/// A change of membership that Raft cannot make in one step.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("its controllers cannot change from {from} to {to}")]
pub struct ImpossibleChange {
    pub from: Box<Membership>,
    pub to: Box<Membership>,
}
