//! The rulesets that members support, and the setting that controls when a newer one is activated.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{MemberId, Moment};
use serde::{Deserialize, Serialize};

/// Controls when the leader activates (raises) a ruleset that all members support.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Raise {
    /// As soon as the last member reports support.
    #[default]
    AtOnce,
    /// After this delay, or earlier at an operator's request.
    After(Duration),
    /// Only at an operator's request.
    ByHand,
}

/// A node's view of the members' versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpgradeShown {
    /// The newest ruleset that each member has reported.
    pub known: BTreeMap<MemberId, u32>,
    /// This node's setting for activating a newer ruleset.
    pub raise: Raise,
    /// A ruleset newer than the active one that all members support, and the time since which they
    /// have.
    pub ready: Option<(u32, Moment)>,
}
