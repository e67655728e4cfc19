//! What a holder asks for, and what it is answered.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{Epoch, GroupName, HolderName, PlaneName, millis};

/// The hook `check` of an agent fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Unwell {
    /// On which plane.
    pub plane: PlaneName,
    /// Of what acts, or did, at this epoch.
    pub epoch: Epoch,
    /// Whether the agent has stopped it for that; else it acts on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// 128 random bits, drawn when a process starts: no two processes are one holder, whatever they are called.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(into = "String", try_from = "String")]
#[cfg_attr(feature = "schemas", schemars(with = "String", extend("pattern" = "^[0-9a-fA-F]{32}$")))]
pub struct Run(pub u128);

impl Run {
    /// Of 128 of these random bits.
    pub fn of_entropy(bytes: [u8; 32]) -> Self {
        let mut first = [0; 16];
        first.copy_from_slice(&bytes[..16]);
        Self(u128::from_le_bytes(first))
    }
}

/// A text that is no process.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a process is named by 32 hexadecimal digits")]
pub struct NoRun;

impl From<Run> for String {
    fn from(run: Run) -> Self {
        format!("{run:?}")
    }
}

impl TryFrom<String> for Run {
    type Error = NoRun;

    fn try_from(text: String) -> Result<Self, NoRun> {
        let digits = text.len() == 32 && text.bytes().all(|b| b.is_ascii_hexdigit());
        let run = digits.then(|| u128::from_str_radix(&text, 16).ok()).flatten();
        run.map(Self).ok_or(NoRun)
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
    /// What it is called.
    pub name: HolderName,
    /// Which process of that name.
    pub run: Run,
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (process {:.8})", self.name, format!("{:?}", self.run))
    }
}

/// A holder asks to go on. The grant echoes all of it, so that an answer to another question is never taken for this one's.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Renewal {
    /// Who.
    pub holder: Holder,
    /// Which of its renewals; it keeps when it sent each.
    pub seq: u64,
    /// For which group.
    pub group: GroupName,
    /// On which plane.
    pub plane: PlaneName,
    /// At which epoch.
    pub epoch: Epoch,
    /// D, as the holder goes by it.
    #[serde(rename = "length_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub lease: Duration,
    /// See [`super::Terms::keep`], as the holder goes by it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
}

/// Why a renewal is refused. The holder goes on for as long as it was granted before, and no longer.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, thiserror::Error,
)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub enum Refusal {
    /// The group has no lease at all.
    #[error("there is no exclusive group of this name")]
    NoGroup {},
    /// A fence stands: nobody may act.
    #[error("the group is fenced up to epoch {epoch}, by entry {fence}")]
    Fenced {
        /// The entry that fenced: a Return names it.
        fence: u64,
        /// Nobody acts at this epoch or an older one.
        epoch: Epoch,
    },
    /// Another plane may act, or this one at another epoch; or none, while the other one is being fenced.
    #[error("plane {plane} is active, or was active last, at epoch {epoch}")]
    NotActive {
        /// The plane that may, or was the last.
        plane: PlaneName,
        /// At this epoch.
        epoch: Epoch,
    },
    /// The log does not know this process, or no longer.
    #[error("this process is not registered: fence, then register")]
    NotRegistered {},
    /// It goes by other terms.
    #[error("the lease is {lease:?}{}", if *keep { ", and is kept until a fence" } else { "" })]
    OtherTerms {
        /// D in force.
        #[serde(rename = "length_ms", with = "millis")]
        #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
        lease: Duration,
        /// See [`super::Terms::keep`].
        keep: bool,
    },
}

/// What a controller answers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub enum Answer {
    /// Granted: until D after this renewal was sent.
    Granted(Renewal),
    /// Not granted.
    Refused(Renewal, Refusal),
}
