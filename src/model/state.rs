//! The health of one service on one plane, as seen by one observer.

use std::convert::Infallible;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::from_text;

/// The health of a service on a plane, according to an observer's report or health vote.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub enum HealthState {
    /// There is no evidence: after a start or restart, or without a probe that is valid for the
    /// confirmation round. This state is not counted.
    #[default]
    #[serde(rename = "unknown")]
    Unknown,
    /// Every check of the service passes within its latency limit.
    #[serde(rename = "up")]
    Up,
    /// Enough checks pass to meet the service's `require`, but a check fails or exceeds its latency
    /// limit.
    #[serde(rename = "degraded")]
    Degraded,
    /// Too few checks pass to meet the service's `require`.
    #[serde(rename = "down")]
    Down,
}

impl HealthState {
    /// Returns the character that represents the state in the log: `u`, `g`, `d` or `?`.
    pub const fn letter(self) -> char {
        match self {
            Self::Unknown => '?',
            Self::Up => 'u',
            Self::Degraded => 'g',
            Self::Down => 'd',
        }
    }

    /// The inverse of `letter`. Any other character yields `Unknown`.
    pub const fn from_letter(letter: char) -> Self {
        match letter {
            'u' => Self::Up,
            'g' => Self::Degraded,
            'd' => Self::Down,
            _ => Self::Unknown,
        }
    }
}

impl fmt::Display for HealthState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Unknown => "unknown",
            Self::Up => "up",
            Self::Degraded => "degraded",
            Self::Down => "down",
        })
    }
}

/// The states of one service on both planes, in the configured order of the planes. It is encoded
/// as two letters, such as `"du"`, so that ten thousand pairs fit in a log entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StatePair(pub [HealthState; 2]);

/// Encodes without allocating, because the replicated state holds thousands of pairs.
impl Serialize for StatePair {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut letters = [0; 2];
        for (letter, state) in letters.iter_mut().zip(self.0) {
            state.letter().encode_utf8(std::slice::from_mut(letter));
        }
        to.serialize_str(std::str::from_utf8(&letters).unwrap_or_default())
    }
}

impl From<StatePair> for String {
    fn from(pair: StatePair) -> Self {
        pair.0.iter().map(|state| state.letter()).collect()
    }
}

impl<'de> Deserialize<'de> for StatePair {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from_text::deserialize(from, "a string", |text| Ok::<_, Infallible>(Self::from(text)))
    }
}

impl From<&str> for StatePair {
    fn from(text: &str) -> Self {
        let mut letters = text.chars();
        let mut next = || HealthState::from_letter(letters.next().unwrap_or('?'));
        Self([next(), next()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_pair_round_trips_through_text() {
        use HealthState::{Degraded, Down, Unknown, Up};
        for a in [Unknown, Up, Degraded, Down] {
            for b in [Unknown, Up, Degraded, Down] {
                let pair = StatePair([a, b]);
                assert_eq!(StatePair::from(String::from(pair).as_str()), pair);
            }
        }
    }
}
