//! Why bytes are not a message from this peer to this member.

/// The format that this version writes and reads.
pub(crate) const FORMAT: u8 = 1;

/// Why bytes are not a message from this peer to this member.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// Another format: another version.
    #[error("format {0}, this version reads {FORMAT}")]
    Format(u8),
    /// Not a message.
    #[error("not a message: {0}")]
    Garbled(String),
    /// A kind of message that no peer may send.
    #[error("a message of kind {0} is not taken from a peer")]
    Kind(u8),
    /// A snapshot that the state machine cannot take.
    #[error("the snapshot is not taken: {0}")]
    Snapshot(String),
    /// From or to somebody else.
    #[error("says it is from {from} to {to}")]
    Misaddressed {
        /// The sender it names.
        from: u64,
        /// The receiver it names.
        to: u64,
    },
    /// No correct peer sends it.
    #[error("no correct member sends it: {0}")]
    Impossible(&'static str),
    /// The leader counts on entries that this member acknowledged and does not hold. Its disk lost what it had
    /// promised to keep, so it must leave consensus: it may have forgotten its votes too.
    #[error(
        "this member acknowledged entries up to {acknowledged}, and its log ends at {last}: its disk has lost \
         what it had promised to keep, or is an old copy. Leave this member stopped and keep its data directory: \
         it must not vote again. Replace it with `biplane member replace`"
    )]
    Forgotten {
        /// What the leader counts on.
        acknowledged: u64,
        /// Where the log ends.
        last: u64,
    },
    /// A member knows more to be committed than this leader's log holds: a majority lost what it had promised to keep,
    /// or that member's disk is of another past. That member is to be told, and leaves consensus.
    #[error(
        "it knows entries up to {committed} to be committed, and this leader's log ends at {last}; it is told to \
         leave consensus: {FORGOTTEN}"
    )]
    Ahead {
        /// What it knows to be committed.
        committed: u64,
        /// Where the leader's log ends.
        last: u64,
    },
    /// The leader's log contradicts what this member knows to be committed. A majority lost what it had promised to
    /// keep, or this member's disk is of another past; it cannot tell which, so it must leave consensus.
    #[error(
        "the leader's entry {index} is of term {theirs}, and here entry {committed} of term {ours} is committed: \
         {FORGOTTEN}"
    )]
    Contradicts {
        /// The leader's entry.
        index: u64,
        /// Its term.
        theirs: u64,
        /// What is committed here.
        committed: u64,
        /// The term of that.
        ours: u64,
    },
}

/// What to do when a leader lacks what was committed; the same words wherever it shows.
pub const FORGOTTEN: &str = "a majority of the members has forgotten what it had acknowledged (old copies of their \
    disks?), or this member's disk has a different history. Compare the switchovers in both logs before you trust either \
    side; then replace the wrong controller (`biplane member replace`), or start from the right one (`biplane recover`)";
