//! The rulesets that controllers support, and the setting that controls when a newer one is
//! activated.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{MemberId, Moment};
use serde::{Deserialize, Serialize};

/// Controls when the leader activates (raises) a ruleset that all controllers support.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Raise {
    /// As soon as the last controller reports support.
    #[default]
    AtOnce,
    /// After this delay, or earlier at an operator's request.
    After(Duration),
    /// Only at an operator's request.
    ByHand,
}

/// A node's view of the controllers' versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpgradeShown {
    /// The newest ruleset that each controller has reported.
    pub known: BTreeMap<MemberId, u32>,
    /// This node's setting for activating a newer ruleset.
    pub raise: Raise,
    /// A ruleset newer than the active one that all controllers support, and the time since which
    /// they have.
    pub ready: Option<(u32, Moment)>,
}
