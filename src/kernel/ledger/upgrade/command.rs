//! What is logged when a person finishes an upgrade.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::domain::MemberName;
use crate::ledger::RequestKey;

/// A person wants a ruleset in force now. The leader logs `Raise` first, which every version understands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// The ruleset.
    pub ruleset: u32,
    /// The members that were not asked, because they are lost.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lost: BTreeSet<MemberName>,
}
