//! Errors for messages received from other members.

/// The format of Raft messages that this version writes and reads.
pub(crate) const FORMAT: u8 = 1;

/// The reason why a peer's message is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The message has another format, so the peer runs another version.
    #[error("format {0}, this version reads {FORMAT}")]
    Format(u8),
    /// The bytes cannot be decoded.
    #[error("not a message: {0}")]
    Garbled(String),
    /// A kind of message that no peer may send.
    #[error("a message of kind {0} is not taken from a peer")]
    Kind(u8),
    /// The state machine cannot read the snapshot.
    #[error("the snapshot is not taken: {0}")]
    Snapshot(String),
    /// The message names another sender or receiver.
    #[error("says it is from {from} to {to}")]
    Misaddressed { from: u64, to: u64 },
    /// No correct peer could send this message.
    #[error("no correct controller sends it: {0}")]
    Impossible(&'static str),
    /// The leader relies on entries that this member acknowledged but does not have. Its disk has
    /// lost durable data, possibly including votes, so it must leave consensus.
    #[error(
        "this controller acknowledged entries up to {acknowledged}, and its log ends at {last}: its disk has lost \
         what it had promised to keep, or is an old copy. Leave this controller stopped and keep its data directory: \
         it must not vote again. Replace it with `biplane controller replace`"
    )]
    Forgotten {
        /// The commit index that the leader sent.
        acknowledged: u64,
        /// The last index of this member's log.
        last: u64,
    },
    /// A member's commit index is beyond this leader's log. Either a majority lost durable data, or
    /// that member's disk has a different history. That member must be notified, and then leaves
    /// consensus.
    #[error(
        "it knows entries up to {committed} to be committed, and this leader's log ends at {last}; it is told to \
         leave consensus: {FORGOTTEN}"
    )]
    Ahead {
        /// The other member's commit index.
        committed: u64,
        /// The last index of the leader's log.
        last: u64,
    },
    /// The leader's log contradicts this member's committed entries. Either a majority lost durable
    /// data, or this member's disk has a different history. It cannot tell which, so it must leave
    /// consensus.
    #[error(
        "the leader's entry {index} is of term {theirs}, and here entry {committed} of term {ours} is committed: \
         {FORGOTTEN}"
    )]
    Contradicts {
        /// The index of the leader's conflicting entry.
        index: u64,
        /// The term of the leader's entry.
        theirs: u64,
        /// This member's commit index.
        committed: u64,
        /// The term of the entry at this member's commit index.
        ours: u64,
    },
}

/// The advice for operators when a leader lacks committed entries. All errors for that case share
/// it.
pub const FORGOTTEN: &str = "a majority of the controllers has forgotten what it had acknowledged (old copies of their \
    disks?), or this controller's disk has a different history. Compare the switchovers in both logs before you trust either \
    side; then replace the wrong controller (`biplane controller replace`), or start from the right one (`biplane recover`)";
