//! What is known of a plane that was fenced, and of those who were waited for.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::domain::{GroupName, HolderName, HostName, PlaneName};
use crate::lease::Proof;

/// One agent on one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreturned {
    /// Its plane.
    pub plane: PlaneName,
    /// The groups whose service may run on there.
    pub groups: BTreeSet<GroupName>,
}

/// All of them, by host and name.
pub type AllUnreturned = BTreeMap<HostName, BTreeMap<HolderName, Unreturned>>;

/// Why nobody acts on a plane that was fenced: what a leader says, and every node ratifies as far as the log tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceProof {
    /// The entry that fenced.
    pub fence: u64,
    /// How it is known.
    pub proof: Proof,
}
