//! The log command that finishes an upgrade.

use std::collections::BTreeSet;

use biplane_model::MemberName;
use serde::{Deserialize, Serialize};

use crate::ledger::RequestKey;

/// An operator's request to put a ruleset in force at once. The leader logs `Raise` first, which
/// every version understands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeCommand {
    pub request: RequestKey,
    /// The operator who made the request.
    pub by: String,
    pub ruleset: u32,
    /// The controllers that were not consulted because they are lost.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lost: BTreeSet<MemberName>,
}
