//! The versions of the members, and the setting that says when their newest ruleset comes into force.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{MemberId, Moment};

/// When a leader raises the ruleset that every member knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Raise {
    /// As soon as the last member has said so.
    #[default]
    AtOnce,
    /// After this time, or when a person says so.
    After(Duration),
    /// Only when a person says so.
    ByHand,
}

/// What a node knows about the versions of the members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpgradeShown {
    /// The newest ruleset of each member that has said it.
    pub known: BTreeMap<MemberId, u32>,
    /// This node's setting.
    pub raise: Raise,
    /// A ruleset above the one in force that every member knows, and since when.
    pub ready: Option<(u32, Moment)>,
}
