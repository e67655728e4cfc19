//! The messages between lease holders and controllers.

use std::fmt;
use std::time::Duration;

use biplane_model::{Epoch, GroupName, HolderName, PlaneName, millis};
use serde::{Deserialize, Serialize};

/// A report that an agent's `check` hook fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Unwell {
    /// The agent's plane.
    pub plane: PlaneName,
    /// The epoch at which the service runs or ran.
    pub epoch: Epoch,
    /// Whether the agent has stopped the service because of the failure. Otherwise the service
    /// keeps running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// A process id of 128 random bits, drawn at startup. It tells apart processes that have the same
/// name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(into = "String", try_from = "String")]
#[cfg_attr(feature = "schemas", schemars(with = "String", extend("pattern" = "^[0-9a-fA-F]{32}$")))]
pub struct Run(pub u128);

impl Run {
    /// Creates an id from the first 128 bits of `bytes`.
    pub fn of_entropy(bytes: [u8; 32]) -> Self {
        let mut first = [0; 16];
        first.copy_from_slice(&bytes[..16]);
        Self(u128::from_le_bytes(first))
    }
}

/// The error for a string that is not a valid process id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a process is named by 32 hexadecimal digits")]
pub struct ParseRunError;

impl From<Run> for String {
    fn from(run: Run) -> Self {
        format!("{run:?}")
    }
}

impl TryFrom<String> for Run {
    type Error = ParseRunError;

    fn try_from(text: String) -> Result<Self, ParseRunError> {
        let digits = text.len() == 32 && text.bytes().all(|b| b.is_ascii_hexdigit());
        let run = digits.then(|| u128::from_str_radix(&text, 16).ok()).flatten();
        run.map(Self).ok_or(ParseRunError)
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// One process of an agent or a gateway.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Holder {
    /// The name of the agent or gateway.
    pub name: HolderName,
    /// The id of this process among those with that name.
    pub run: Run,
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (process {:.8})", self.name, format!("{:?}", self.run))
    }
}

/// A holder's request to extend its lease. The grant echoes every field, so it cannot be mistaken
/// for the reply to another request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Renewal {
    /// The requesting process.
    pub holder: Holder,
    /// The sequence number, under which the holder remembers the send time.
    pub seq: u64,
    /// The exclusive group.
    pub group: GroupName,
    /// The plane on which the holder runs the service.
    pub plane: PlaneName,
    /// The epoch of the lease.
    pub epoch: Epoch,
    /// The lease length that the holder assumes.
    #[serde(rename = "length_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub lease: Duration,
    /// Whether the holder assumes that it may keep running until it is fenced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
}

/// The reason a renewal is refused. The holder may run until its previous grant ends, and no
/// longer.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, thiserror::Error,
)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub enum Refusal {
    /// The group has no lease.
    #[error("there is no exclusive group of this name")]
    NoGroup {},
    /// The holder's plane is fenced, and no plane is active.
    #[error("the group is fenced up to epoch {epoch}, by entry {fence}")]
    Fenced {
        /// The index of the log entry that set the fence. A holder quotes it when it confirms that
        /// it has stopped.
        fence: u64,
        /// The highest epoch that is fenced.
        epoch: Epoch,
    },
    /// The other plane is active or being fenced, or this plane is active at a different epoch.
    #[error("plane {plane} is active, or was active last, at epoch {epoch}")]
    NotActive {
        /// The plane that is active, or was active last.
        plane: PlaneName,
        /// The epoch of that plane.
        epoch: Epoch,
    },
    /// The process is not registered, or has been removed.
    #[error("this process is not registered: fence, then register")]
    NotRegistered {},
    /// The holder's terms differ from those in force.
    #[error("the lease is {lease:?}{}", if *keep { ", and is kept until a fence" } else { "" })]
    OtherTerms {
        /// The lease length in force.
        #[serde(rename = "length_ms", with = "millis")]
        #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
        lease: Duration,
        /// Whether holders keep running until they are fenced, under the terms in force.
        keep: bool,
    },
}

/// A controller's reply to a renewal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Answer"))]
pub enum RenewalReply {
    /// The lease is granted. It ends one lease length after this renewal was sent.
    Granted(Renewal),
    /// The renewal is refused, for the given reason.
    Refused(Renewal, Refusal),
}
