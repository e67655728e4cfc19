//! The epoch of a group's route.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The version of a group's route, written `generation.counter`. It grows with every change of the
/// route, is never reused for a group name, and is passed to everything that applies the route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(into = "String", try_from = "String")]
pub struct Epoch {
    /// The generation, which a restore or an emergency recovery (break-glass) raises. It is 1 in a
    /// new cluster.
    pub generation: u32,
    /// A counter that every change of the route raises.
    pub counter: u64,
}

impl Epoch {
    /// Returns the epoch after this one.
    pub const fn next(self) -> Self {
        Self { generation: self.generation, counter: self.counter + 1 }
    }

    /// Returns the epoch before this one in its generation.
    pub const fn previous(self) -> Self {
        Self { generation: self.generation, counter: self.counter.saturating_sub(1) }
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.generation, self.counter)
    }
}

/// The error for text that is not an epoch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not an epoch: write GENERATION.COUNTER, for example 1.7")]
pub struct EpochError(pub String);

impl FromStr for Epoch {
    type Err = EpochError;

    fn from_str(text: &str) -> Result<Self, EpochError> {
        let wrong = || EpochError(text.to_owned());
        let (generation, counter) = text.split_once('.').ok_or_else(wrong)?;
        Ok(Self {
            generation: generation.parse().map_err(|_| wrong())?,
            counter: counter.parse().map_err(|_| wrong())?,
        })
    }
}

impl TryFrom<String> for Epoch {
    type Error = EpochError;

    fn try_from(text: String) -> Result<Self, EpochError> {
        text.parse()
    }
}

impl From<Epoch> for String {
    fn from(epoch: Epoch) -> Self {
        epoch.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epoch_round_trips_through_text() {
        let epoch = Epoch { generation: 2, counter: 40 };
        assert_eq!(epoch.to_string().parse(), Ok(epoch));
        assert!("2".parse::<Epoch>().is_err());
        assert!("1.-1".parse::<Epoch>().is_err());
    }

    #[test]
    fn new_generation_outranks_every_counter() {
        let old = Epoch { generation: 1, counter: u64::MAX };
        let new = Epoch { generation: 2, counter: 0 };
        assert!(new > old);
    }
}
