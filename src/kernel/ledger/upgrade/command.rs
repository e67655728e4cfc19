//! The log command that finishes an upgrade.

use biplane_wire::{Decode, Encode};

use crate::kernel::domain::{MemberName, SortedSet};
use crate::kernel::ledger::RequestKey;

/// An operator's request to put a ruleset in force at once. The leader logs `Raise` first, which
/// every version understands.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct UpgradeCommand {
    pub request: RequestKey,
    /// The operator who made the request.
    pub by: String,
    pub ruleset: u32,
    /// The members that were not consulted because they are lost.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub lost: SortedSet<MemberName>,
}
