//! What is logged when a person finishes an upgrade.

use biplane_wire::{Decode, Encode};

use crate::kernel::domain::{MemberName, SortedSet};
use crate::kernel::ledger::RequestKey;

/// A person wants a ruleset in force now. The leader logs `Raise` first, which every version understands.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct UpgradeCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// The ruleset.
    pub ruleset: u32,
    /// The members that were not asked, because they are lost.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub lost: SortedSet<MemberName>,
}
