//! The data types of the timeline of a simulated run.

use crate::queue::Micros;

/// The finished timeline of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Picture {
    /// When the run ended.
    pub ended: Micros,
    /// All lanes. Other types refer to a lane by its index here.
    pub lanes: Vec<Lane>,
    /// The events, in order of time.
    pub events: Vec<Event>,
    /// The faults, in order of their start.
    pub bands: Vec<Band>,
    /// The messages, in order of sending.
    pub messages: Vec<Message>,
}

/// The header of a timeline: the name and the result of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Head {
    pub title: String,
    /// Whether the run had no violation and met all expectations.
    pub passed: bool,
    /// A hash of all events of the run.
    pub digest: u64,
    /// The failures, one sentence each.
    pub wrong: Vec<String>,
}

/// The subject of a lane. The page shows lanes in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LaneKind {
    /// A group: its route, and its switchovers with their reasons, as in the ledger.
    Group,
    /// A controller: its role and its published routes.
    Member,
    /// A standalone observer.
    Observer,
    /// A plane: how many controllers route each group to it.
    Plane,
    /// A gateway: where it sends users.
    Gateway,
    /// The network between controllers.
    Network,
    /// The API clients.
    Clients,
}

impl LaneKind {
    /// Returns the stable name used in the output.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Group => "group",
            Self::Member => "member",
            Self::Observer => "observer",
            Self::Plane => "plane",
            Self::Gateway => "gateway",
            Self::Network => "network",
            Self::Clients => "clients",
        }
    }
}

/// One row of the timeline, such as a controller or a plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lane {
    /// A unique name, such as `member east` or `plane east`.
    pub name: String,
    pub kind: LaneKind,
    /// The states that change over time in this lane.
    pub strips: Vec<Strip>,
}

/// A value that changes over time within a lane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strip {
    /// The name, such as `role` or the name of a group.
    pub name: String,
    /// Each state with its start time, in order of time. Consecutive states differ, and an empty
    /// text means no state.
    pub states: Vec<(Micros, String)>,
}

/// The importance of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A confirmation round, decision, switchover or leader change, with its reason.
    Decision,
    /// A fault began or ended.
    Fault,
    /// Any other notable event.
    Word,
    /// A low-level detail, such as a disk write, a controller's publication of its state, or a
    /// health vote.
    Detail,
}

impl Class {
    /// Returns the stable name used in the output.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Decision => "decision",
            Self::Fault => "fault",
            Self::Word => "word",
            Self::Detail => "detail",
        }
    }
}

/// An event at one instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub at: Micros,
    /// The index of the lane.
    pub lane: usize,
    pub class: Class,
    /// A stable identifier, such as `question`, `hold`, `switchover`, `leader` or `crash`.
    pub kind: &'static str,
    /// A description for readers.
    pub text: String,
}

/// A fault that lasts for some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Band {
    pub from: Micros,
    /// When the fault ended, or the end of the run if it never did.
    pub until: Micros,
    /// The index of the lane.
    pub lane: usize,
    /// A stable identifier, such as `dead`, `paused`, `cut`, `blind`, `disk` or `sick`.
    pub kind: &'static str,
    /// A description for readers.
    pub text: String,
}

/// The outcome of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Arrived,
    /// The message arrived, and reports a failure.
    Failed,
    /// The network dropped the message.
    Lost,
    /// The link was cut.
    Cut,
    /// The receiver was not running.
    Nobody,
    /// The run ended before the message arrived.
    UnderWay,
}

impl Fate {
    /// Returns the stable name used in the output.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Arrived => "arrived",
            Self::Failed => "failed",
            Self::Lost => "lost",
            Self::Cut => "cut",
            Self::Nobody => "nobody",
            Self::UnderWay => "under-way",
        }
    }
}

/// A message from one lane to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    pub sent: Micros,
    /// When the message arrived or would have arrived. Equals `sent` if it was dropped at once.
    pub ended: Micros,
    /// The index of the sender's lane.
    pub from: usize,
    /// The index of the receiver's lane.
    pub to: usize,
    /// A stable identifier, such as `append`, `vote`, `heartbeat` or `probe`.
    pub kind: &'static str,
    pub fate: Fate,
    /// Further details, usually empty.
    pub text: String,
}
