//! The proof that completes a fence, and the record of agents that never confirmed their stop.
//!
//! It is complete once the service there is proven stopped.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{GroupName, HolderName, HostName, PlaneName};
use serde::{Deserialize, Serialize};

use crate::lease::Proof;

/// An agent that never confirmed that it had stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreturned {
    pub plane: PlaneName,
    /// The groups whose service may still be running on its host.
    pub groups: BTreeSet<GroupName>,
}

/// All agents that never confirmed their stop, by host and name.
pub type AllUnreturned = BTreeMap<HostName, BTreeMap<HolderName, Unreturned>>;

/// The leader's proof that the service has stopped on a fenced plane. Every node checks it as far
/// as the log allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceProof {
    /// The log index of the fence.
    pub fence: u64,
    pub proof: Proof,
}
