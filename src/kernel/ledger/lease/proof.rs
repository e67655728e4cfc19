//! What is known of a plane that was fenced, and of those who were waited for.

use biplane_wire::{Decode, Encode};

use crate::kernel::domain::{GroupName, HolderName, HostName, PlaneName, SortedMap, SortedSet};
use crate::kernel::lease::Proof;

/// One agent on one host.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Unreturned {
    /// Its plane.
    pub plane: PlaneName,
    /// The groups whose service may run on there.
    pub groups: SortedSet<GroupName>,
}

/// All of them, by host and name.
pub type AllUnreturned = SortedMap<HostName, SortedMap<HolderName, Unreturned>>;

/// Why nobody acts on a plane that was fenced: what a leader says, and every node ratifies as far as the log tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FenceProof {
    /// The entry that fenced.
    pub fence: u64,
    /// How it is known.
    pub proof: Proof,
}
