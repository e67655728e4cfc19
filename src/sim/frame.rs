//! Classifies a frame between controllers or observers by its first bytes. Like the `one_vote`
//! oracle, it parses frames independently of the kernel.

use biplane_model::labelled;

labelled! {
    /// The kinds of frame that the network can delay or drop selectively.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Kind {
        /// Raft vote requests and responses.
        Votes = "votes",
        /// Raft pre-vote requests and responses.
        PreVotes = "prevotes",
        /// Raft appends and their responses.
        Appends = "appends",
        /// Raft snapshots.
        Snapshots = "snapshots",
        /// Raft heartbeats and their responses.
        Heartbeats = "heartbeats",
        /// Read-index requests.
        Reads = "reads",
        /// Read-index responses.
        Answers = "answers",
        /// Reports, health votes and requests that are forwarded to the leader.
        Commands = "commands",
        /// Notices that a plane has begun to fail its checks.
        Suspicions = "suspicions",
        /// Liveness and status messages of controllers and observers.
        Presence = "presence",
        /// State updates for standalone observers.
        Briefs = "briefs",
        /// Forwarded reports of gateways, and their notices of a failure on the way to a plane.
        Gateways = "gateways",
        /// Everything else, such as digests, leadership transfers and requests for explanations.
        Others = "others",
    }
}

impl Kind {
    /// Returns the kind of a frame.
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

/// A frame's first fields: its format and its kind.
type Head = (u8, u32);
/// The next fields of a Raft frame: length, Raft format and message type.
type Raft = (u64, u8, u8);

/// Returns a name for the frame's type, or `frame` if it is unknown.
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

/// Returns the name of a Raft message type.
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
