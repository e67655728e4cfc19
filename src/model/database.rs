//! The state of one database server, as an engine or the `state` hook reports it, and the settings
//! that an engine needs.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{lag_in_words, millis, named};

/// Maximum length of each text in a database's state, in bytes.
pub const DATABASE_TEXT: usize = 512;

/// Maximum number of concerns that an agent reports about one server. The worst are kept.
const CONCERNS: usize = 12;

named! {
    /// The software that an agent uses to control a database.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum EngineKind {
        Postgresql = "postgresql",
        Mysql = "mysql",
        /// A Patroni cluster at each site.
        Patroni = "patroni",
        /// The user's own hooks.
        Hooks = "hooks",
        /// Directories in a Btrfs volume, whose snapshots are copied.
        Files = "files",
    }
}

/// A limit on the acknowledged writes that a failover loses. A stricter limit compares as less.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum MaxLoss {
    /// No write is lost.
    None,
    /// At most the writes of a period of this length are lost.
    #[serde(rename = "at_most_ms")]
    AtMost(
        #[serde(with = "millis")]
        #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
        Duration,
    ),
}

impl MaxLoss {
    /// Returns the length of the period whose writes may be lost.
    pub const fn span(self) -> Duration {
        match self {
            Self::None => Duration::ZERO,
            Self::AtMost(span) => span,
        }
    }
}

impl fmt::Display for MaxLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::AtMost(span) => f.write_str(&lag_in_words(span.as_millis())),
        }
    }
}

named! {
    /// The part that a server plays in replication.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum DatabaseRole {
        /// Accepts writes.
        Primary = "primary",
        /// Runs as a replica, and could be promoted. It need not be connected to the primary.
        Standby = "standby",
        /// Is being rewound or copied. Its data is incomplete.
        Rejoining = "rejoining",
        /// Has transactions that the primary lacks, and must discard them before it can follow.
        Forked = "forked",
        /// Accepts no writes, and does not replicate.
        Stopped = "stopped",
        /// Runs, but did not answer in time.
        Unresponsive = "unresponsive",
        /// The agent could not find out, for example because its password is wrong.
        #[default]
        Unknown = "unknown",
    }
}

/// The result of comparing a former primary with the current one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Fork {
    /// Identifies what would be discarded. A permission to discard names this id, so that it does
    /// not cover a later fork.
    pub id: String,
    /// The number of committed transactions that the current primary lacks. Absent if they cannot
    /// be counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<u64>,
    /// The path on that host at which these transactions were saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved: Option<String>,
}

named! {
    /// The effect of a concern. A worse one compares as less.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ConcernKind {
        /// Acknowledged writes may not reach the standby, so there is no guarantee.
        Loss = "loss",
        /// The server could not take over in time, or could not rejoin. No planned move goes to it.
        Error = "error",
        /// A restore from the archive would lack writes.
        Backup = "backup",
        /// Moves work, but have a cost or a risk.
        Warning = "warning",
    }
}

/// A problem that an agent has found in its server's settings or state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Concern {
    pub kind: ConcernKind,
    pub text: String,
    /// The remedy.
    #[serde(default)]
    pub advice: String,
    /// Whether a move would leave data behind on this primary, so that no planned one starts. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays_behind: bool,
}

impl Concern {
    pub fn new(kind: ConcernKind, text: impl Into<String>, advice: impl Into<String>) -> Self {
        Self { kind, text: text.into(), advice: advice.into(), stays_behind: false }
    }
}

impl fmt::Display for Concern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.advice.is_empty() { "" } else { "; " };
        write!(f, "{}{separator}{}", self.text, self.advice)
    }
}

/// The state of one database server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DatabaseState {
    pub role: DatabaseRole,
    /// Names the sequence of writes that `position` counts in. Positions of different histories are
    /// never compared. Empty if unknown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub history: String,
    /// For a primary or a stopped server, a point that includes every acknowledged write. For a
    /// standby, the point up to which it has the writes and would apply them when promoted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<u64>,
    /// Whether a standby is connected to its primary.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub streaming: bool,
    /// Whether Biplane has told a primary to wait for the standby at each commit. Of files, gateways' responses wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub synchronous: bool,
    /// What a former primary found when it was compared with the current one. It is reported until
    /// this server is promoted again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork: Option<Fork>,
    /// A problem or the progress of a long step, for operators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The problems that the agent has found, the worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub concerns: Vec<Concern>,
    /// The `index` of the last operator's order that the agent has carried out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obeyed: Option<u64>,
}

impl DatabaseState {
    /// Returns a state of which only the role is known.
    pub fn of_role(role: DatabaseRole) -> Self {
        Self { role, ..Self::default() }
    }

    /// Returns whether this server has every write up to `position` in `history`.
    pub fn covers(&self, history: &str, position: u64) -> bool {
        !history.is_empty() && self.history == history && self.position >= Some(position)
    }

    /// Returns the first concern of a kind.
    pub fn concern(&self, kind: ConcernKind) -> Option<&Concern> {
        self.concerns.iter().find(|it| it.kind == kind)
    }

    /// Shortens the texts to `DATABASE_TEXT` bytes. A history that is too long is dropped, because
    /// two shortened ones could be equal.
    #[must_use]
    pub fn bounded(mut self) -> Self {
        if self.history.len() > DATABASE_TEXT {
            self.history.clear();
        }
        let fork = self.fork.iter_mut().flat_map(|it| it.saved.iter_mut().chain([&mut it.id]));
        self.concerns.sort_by_key(|it| it.kind);
        self.concerns.truncate(CONCERNS);
        let concerns = self.concerns.iter_mut().flat_map(|it| [&mut it.text, &mut it.advice]);
        for text in self.note.iter_mut().chain(fork).chain(concerns) {
            text.truncate(text.floor_char_boundary(DATABASE_TEXT));
        }
        self
    }
}

/// An agent's part in a site with several servers, each of which has its own agent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Duty {
    /// The plane has no other agent.
    #[default]
    Sole,
    /// Its server leads the site. It reports the site's state, and may make that server the primary.
    Leader,
    /// No server is known to lead. It only reports the site's state.
    Deputy,
    /// Another server leads. It only keeps its lease.
    Spare,
}

/// The facts about a server that only its own agent needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalFacts {
    pub duty: Duty,
    /// Whether a primary has restarted, and refuses writes until it is activated.
    pub awaits_opening: bool,
    /// Whether the server's disk refuses writes, or has not finished one for seconds.
    pub is_disk_stuck: bool,
    /// The position that the standby has confirmed to this primary, in the history of the last reading.
    pub confirmed: Option<u64>,
    /// The log index of the planned move for which this primary has done what shortens its stop.
    pub prepared_for: Option<u64>,
    /// Whether the server can become the primary with commits that already wait for the standby.
    #[serde(default)]
    pub can_begin_synchronous: bool,
}

/// The promotions before the present lease, so that the next history can be numbered above theirs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Promotions {
    /// The history of the last primary that was reported.
    pub history: String,
    /// The number of promotions that may have followed without a report.
    pub unreported: u32,
}

crate::text_fields!(DatabaseRole, MaxLoss);
