//! The proof that completes a fence, and the record of agents that never confirmed their stop.

use biplane_wire::{Decode, Encode};

use crate::kernel::domain::{GroupName, HolderName, HostName, PlaneName, SortedMap, SortedSet};
use crate::kernel::lease::Proof;

/// An agent that never confirmed that it had stopped.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Unreturned {
    pub plane: PlaneName,
    /// The groups whose service may still be running on its host.
    pub groups: SortedSet<GroupName>,
}

/// All agents that never confirmed their stop, by host and name.
pub type AllUnreturned = SortedMap<HostName, SortedMap<HolderName, Unreturned>>;

/// The leader's proof that the service has stopped on a fenced plane. Every node checks it as far
/// as the log allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FenceProof {
    /// The log index of the fence.
    pub fence: u64,
    pub proof: Proof,
}
