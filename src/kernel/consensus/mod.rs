//! Consensus: orders opaque commands, and knows nothing about failover.
//!
//! This is a thin, deterministic driver around the `raft` crate (tikv/raft-rs 0.7.0). `driver` runs
//! the ready loop, `log` is the in-memory log, `codec` encodes messages between members, `admit`
//! validates them before Raft sees them, and `record` defines what is stored on disk.

mod admit;
mod codec;
mod driver;
mod election;
mod log;
mod output;
mod record;
mod settings;
mod wire_error;

#[cfg(test)]
mod tests;

pub use codec::is_answer;
pub use driver::Consensus;
pub(crate) use driver::Patience;
pub use output::{ConsensusOutput, ImpossibleChange, NotProposed, ReadContext, ReadNote};
pub use record::{
    HardState, LogEntry, LogError, Membership, PersistBatch, Recovered, SnapshotRecord,
};
pub use settings::{ConsensusError, ConsensusSettings};
pub use wire_error::{FORGOTTEN, WireError};

/// Limits of consensus.
pub mod limits {
    /// Maximum size of the entries in one append message, in bytes. A larger entry is sent alone.
    pub const MESSAGE_BYTES: u64 = 1 << 20;
    /// Maximum number of append messages in flight to one follower. Further ones wait.
    pub const INFLIGHT_MESSAGES: usize = 256;
    /// Maximum size of a proposal, in bytes. An entry must fit into one frame between controllers,
    /// or no follower could receive it.
    pub const PROPOSAL_BYTES: usize = 24 << 20;
    /// Maximum size of a leader's uncommitted entries, in bytes. Further proposals are refused.
    pub const UNCOMMITTED_BYTES: u64 = 32 << 20;
    /// Maximum size of the committed entries that are handed over for applying at once, in bytes.
    pub const COMMITTED_BYTES: u64 = 8 << 20;
    /// Maximum number of Raft writes in progress. At the limit, nothing new is taken from Raft
    /// until a write is confirmed. Each write may be accompanied by a second one that compacts the
    /// log.
    pub const PERSISTS: usize = 16;
    /// Maximum number of Raft steps (readies) that wait behind a write. Most have no write of their
    /// own. At the limit, nothing new is taken from Raft until a write is confirmed.
    pub const READIES: usize = 1_024;
    /// Maximum number of messages that Raft holds back while [`PERSISTS`] writes are in progress.
    /// Beyond this, messages from other controllers are dropped.
    pub const HELD_MESSAGES: usize = 4_096;
    /// Maximum size of the entries that Raft holds back while [`PERSISTS`] writes are in progress,
    /// in bytes. Beyond this, messages from other controllers are dropped.
    pub const HELD_BYTES: usize = 64 << 20;
    /// Maximum number of pending read rounds at a leader. Further ones are dropped.
    pub const READS: usize = 4_096;
    /// Maximum number of entries that remain in the log below a snapshot, for followers that are
    /// slightly behind.
    pub const TAIL: u64 = 512;
    /// Maximum size of the entries that remain in the log below a snapshot, in bytes.
    pub const TAIL_BYTES: usize = 4 << 20;
    /// Maximum number of entries in one message from another controller. A leader of this version
    /// fits fewer into [`MESSAGE_BYTES`].
    pub const MESSAGE_ENTRIES: usize = 1 << 18;
    /// Maximum number of controllers in each list (voters, learners) of a snapshot's membership.
    pub const MEMBERS: usize = 64;
    /// Maximum size of Raft's context in a message, in bytes.
    pub const CONTEXT_BYTES: usize = 64;
    /// Upper bound for indexes and terms, beyond any real log. A message with a number this high is
    /// refused.
    pub const NUMBER: u64 = 1 << 62;
}
