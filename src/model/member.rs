//! Controller (member) ids and quorum arithmetic.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The Raft id of a controller. It is bound to one disk permanently, and is never zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct MemberId(pub u64);

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A counter in the data directory that is durably incremented each time the process starts.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Incarnation(pub u64);

/// Majority arithmetic for a fixed number of configured voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    configured: usize,
}

impl Quorum {
    /// Creates a quorum. `configured` counts all configured voters, not only the reachable ones.
    pub const fn of(configured: usize) -> Self {
        Self { configured }
    }

    pub const fn configured(self) -> usize {
        self.configured
    }

    /// Returns n / 2 + 1, the smallest size at which any two sets of voters overlap.
    pub fn majority(self) -> usize {
        if crate::mutants::active(crate::mutants::Mutant::M39HalfIsAMajority) {
            return self.configured / 2;
        }
        self.configured / 2 + 1
    }

    /// Returns whether `votes` is a majority.
    pub fn reached(self, votes: usize) -> bool {
        votes >= self.majority()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_two_majorities_overlap() {
        for n in 1..20 {
            assert!(2 * Quorum::of(n).majority() > n, "{n}");
            assert!(Quorum::of(n).majority() <= n, "{n}");
        }
    }
}
