//! Lineages, which distinguish a cluster that was restored from a backup from the one that made the
//! backup.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::mutants::{self, Mutant};

/// Identifies one history of the log: 32 bits of generation, then 96 random bits. A later
/// generation therefore has the greater lineage. The default, 0, belongs to a cluster that was
/// never restored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Lineage(pub u128);

/// How another controller's lineage relates to this controller's. Controllers cooperate only if
/// their lineages are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kinship {
    /// Both share one history.
    Same,
    /// The other lineage is smaller: it has an earlier generation, or comes from a different
    /// restore to the same generation that drew smaller random bits. This raises an alarm.
    Older,
    /// The other controller comes from a different restore to the same generation that drew greater
    /// random bits, so it sees this controller as `Older`. Only an operator can know which of the
    /// two clusters is wanted.
    Rival,
    /// The other lineage has a later generation. A restore has replaced this controller, which must
    /// stop.
    Newer,
}

impl Lineage {
    /// Classifies the lineage `theirs` relative to this one.
    pub fn meets(self, theirs: Self) -> Kinship {
        if theirs == self || mutants::active(Mutant::M101LineageIgnored) {
            Kinship::Same
        } else if theirs < self {
            Kinship::Older
        } else if theirs.generation() == self.generation() {
            Kinship::Rival
        } else {
            Kinship::Newer
        }
    }

    /// Returns the lineage of a restore that begins this generation.
    pub fn new(generation: u32, random: [u8; 12]) -> Self {
        Self(random.into_iter().fold(generation.into(), |high, low| high << 8 | u128::from(low)))
    }

    /// Returns the generation of this lineage's epochs.
    pub fn generation(self) -> u32 {
        u32::try_from(self.0 >> 96).unwrap_or(u32::MAX).max(1)
    }
}

impl fmt::Display for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl FromStr for Lineage {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let digits = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u128::from_str_radix(text, 16).ok().filter(|_| digits);
        number.map(Self).ok_or_else(|| "a lineage has 32 hexadecimal digits".to_owned())
    }
}

impl TryFrom<String> for Lineage {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Lineage> for String {
    fn from(lineage: Lineage) -> Self {
        lineage.to_string()
    }
}

/// Amount by which a restore advances the log index for each generation. No lost log can have grown
/// this far.
pub const RESTORE_GAP: u64 = (1 << 32) + (1 << 24);

/// Returns a log index that every state of this generation has reached.
pub fn first_index_of(generation: u32) -> u64 {
    u64::from(generation.saturating_sub(1)).saturating_mul(RESTORE_GAP)
}

/// Returns the generation of a state with this log index.
pub fn generation_at(index: u64) -> u32 {
    u32::try_from(index / RESTORE_GAP + 1).unwrap_or(u32::MAX)
}

/// Returns whether a restore lies between two log indexes or revisions: `index` is further behind
/// `newest` than any lag could explain.
pub const fn is_before_restore(index: u64, newest: u64) -> bool {
    newest.saturating_sub(index) > RESTORE_GAP / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lineages_order_by_generation_and_round_trip_through_text() {
        let second = Lineage::new(2, [255; 12]);
        let third = Lineage::new(3, [0; 12]);
        assert!(Lineage::default() < second && second < third);
        assert_eq!([Lineage::default(), second, third].map(Lineage::generation), [1, 2, 3]);
        assert_eq!(second.to_string().parse(), Ok(second));
        for wrong in ["", "2", &format!("+{}", "0".repeat(31)), &"g".repeat(32)] {
            assert!(wrong.parse::<Lineage>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_later_generation_replaces_controller() {
        use Kinship::{Newer, Older, Rival, Same};
        let own = Lineage::new(2, [5; 12]);
        let others = [Lineage::default(), own, Lineage::new(2, [6; 12]), Lineage::new(3, [0; 12])];
        assert_eq!(others.map(|theirs| own.meets(theirs)), [Older, Same, Rival, Newer]);
        assert_eq!(others.map(|theirs| theirs.meets(own)), [Newer, Same, Older, Older]);
    }

    #[test]
    fn replication_lag_is_not_mistaken_for_restore() {
        assert_eq!([0, first_index_of(2) - 1, first_index_of(2)].map(generation_at), [1, 1, 2]);
        assert!(!is_before_restore(0, 1_000_000_000));
        assert!(is_before_restore(1_000_000_000, first_index_of(2)));
        assert!(!is_before_restore(first_index_of(3), first_index_of(2)));
    }
}
