//! What a frame between members or observers is, read from its first bytes by a reader of its own, as the oracle of votes
//! does.

use biplane_kernel::domain::labelled;

labelled! {
    /// Kinds of frame that the network can hold up or lose by themselves.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Kind {
        /// Votes, and requests for them.
        Votes = "votes",
        /// Questions whether there would be a vote, and the answers.
        PreVotes = "prevotes",
        /// Entries for other logs, and the answers.
        Appends = "appends",
        /// Whole states for other nodes.
        Snapshots = "snapshots",
        /// A leader's sign of life, and the answers.
        Heartbeats = "heartbeats",
        /// Questions to a leader: is what I hold the newest?
        Reads = "reads",
        /// The answers to those.
        Answers = "answers",
        /// Reports, ballots and requests on their way to a leader.
        Commands = "commands",
        /// "Something began to speak against a plane."
        Suspicions = "suspicions",
        /// What members and observers say of themselves.
        Presence = "presence",
        /// What observers beside the members are told.
        Briefs = "briefs",
        /// What a gateway said, passed on.
        Gateways = "gateways",
        /// Everything else: digests, leaders that hand over, what is asked for an explanation.
        Others = "others",
    }
}

impl Kind {
    /// The kind of a frame.
    pub fn of(frame: &[u8]) -> Self {
        match name_of(frame) {
            "vote request" | "vote" => Self::Votes,
            "pre-vote request" | "pre-vote" => Self::PreVotes,
            "append" | "append answer" => Self::Appends,
            "snapshot" => Self::Snapshots,
            "heartbeat" | "heartbeat answer" => Self::Heartbeats,
            "read index" => Self::Reads,
            "read index answer" => Self::Answers,
            "commands" => Self::Commands,
            "suspect" => Self::Suspicions,
            "alive" | "present" | "card" => Self::Presence,
            "brief" => Self::Briefs,
            "gateway report" | "hint" => Self::Gateways,
            _ => Self::Others,
        }
    }
}

/// A frame's first fields: format, kind of frame.
type Head = (u8, u32);
/// What follows in a frame of consensus: length, raft's format, kind of message.
type Raft = (u64, u8, u8);

/// A fixed word for a frame; `frame` for one that this reader does not know.
pub fn name_of(frame: &[u8]) -> &'static str {
    let Ok(((_, kind), rest)) = postcard::take_from_bytes::<Head>(frame) else { return "frame" };
    match kind {
        0 => {
            postcard::take_from_bytes::<Raft>(rest).map_or("frame", |((_, _, kind), _)| raft(kind))
        }
        1 => "alive",
        2 => "commands",
        3 => "suspect",
        4 => "gateway report",
        5 => "hint",
        6 => "ahead",
        7 => "digest",
        8 => "card",
        9 => "want seen",
        10 => "seen",
        11 => "present",
        12 => "brief",
        13 => "holders",
        14 => "losses",
        15 => "traffic",
        16 => "credentials",
        17 => "upkeep",
        18 => "awaited",
        19 => "gateway paths",
        20 => "paths",
        21 => "round trips",
        _ => "frame",
    }
}

/// Raft's numbers of its messages.
const fn raft(kind: u8) -> &'static str {
    match kind {
        3 => "append",
        4 => "append answer",
        5 => "vote request",
        6 => "vote",
        7 => "snapshot",
        8 => "heartbeat",
        9 => "heartbeat answer",
        13 => "transfer",
        14 => "timeout now",
        15 => "read index",
        16 => "read index answer",
        17 => "pre-vote request",
        18 => "pre-vote",
        _ => "raft",
    }
}
