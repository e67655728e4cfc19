//! Sets of global transaction identifiers (GTIDs), and the positions that are derived from them.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::engine::EngineError;

/// The first and the last number of a run of transactions.
type Interval = (u64, u64);

/// A set of transactions. Each key is a server's UUID, or `UUID:TAG`. Its intervals are sorted, and
/// neither overlap nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct GtidSet(BTreeMap<String, Vec<Interval>>);

impl GtidSet {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn count(&self) -> u64 {
        let lengths = self.0.values().flatten().map(|(first, last)| last - first + 1);
        lengths.fold(0, u64::saturating_add)
    }

    pub(super) fn union(&self, other: &Self) -> Self {
        let mut union = self.clone();
        for (origin, intervals) in &other.0 {
            union.0.entry(origin.clone()).or_default().extend(intervals);
        }
        union.normalized()
    }

    pub(super) fn minus(&self, other: &Self) -> Self {
        let mut rest = Self::default();
        for (origin, intervals) in &self.0 {
            let holes = other.0.get(origin).map_or(&[][..], Vec::as_slice);
            let kept = rest.0.entry(origin.clone()).or_default();
            for &(mut first, last) in intervals {
                let overlapping = &holes[holes.partition_point(|hole| hole.1 < first)..];
                for hole in overlapping.iter().take_while(|hole| hole.0 <= last) {
                    if hole.0 > first {
                        kept.push((first, hole.0 - 1));
                    }
                    first = hole.1 + 1;
                }
                if first <= last {
                    kept.push((first, last));
                }
            }
        }
        rest.normalized()
    }

    pub(super) fn contains(&self, other: &Self) -> bool {
        other.minus(self).is_empty()
    }

    pub(super) fn intersects(&self, other: &Self) -> bool {
        self.minus(other) != *self
    }

    /// Returns the transactions that began on another server than `uuid`.
    pub(super) fn foreign_to(&self, uuid: &str) -> Self {
        let mut foreign = self.clone();
        foreign.0.retain(|origin, _| origin.split(':').next() != Some(uuid));
        foreign
    }

    /// Returns the position of a replica that has this set, all of it from the server `source`.
    /// `inherited` is what that server has from other servers.
    ///
    /// A primary's position is the size of its set. Parallel appliers leave gaps after a crash, so
    /// a transaction counts only if none before it is missing.
    pub(super) fn position_behind(&self, source: &str, inherited: &Self) -> u64 {
        let foreign = self.foreign_to(source);
        if !foreign.contains(inherited) {
            return foreign.count();
        }
        let own = self.minus(&foreign);
        let unbroken = own.0.values().filter_map(|it| it.first()).filter(|(first, _)| *first == 1);
        unbroken.map(|(_, last)| *last).fold(foreign.count(), u64::saturating_add)
    }

    fn normalized(mut self) -> Self {
        for intervals in self.0.values_mut() {
            intervals.sort_unstable();
            intervals.dedup_by(|next, kept| {
                let touches = next.0 <= kept.1 + 1;
                if touches {
                    kept.1 = kept.1.max(next.1);
                }
                touches
            });
        }
        self.0.retain(|_, intervals| !intervals.is_empty());
        self
    }
}

impl FromStr for GtidSet {
    type Err = EngineError;

    /// Parses a set as the server prints it. In `gtid_owned`, `#THREAD` follows each number.
    fn from_str(text: &str) -> Result<Self, EngineError> {
        let mut set = Self::default();
        for part in text.to_ascii_lowercase().split(',').map(str::trim) {
            let mut fields = part.split(':');
            let uuid = fields.next().unwrap_or_default();
            let mut origin = uuid.to_owned();
            for field in fields {
                if !field.starts_with(|it: char| it.is_ascii_digit()) {
                    origin = format!("{uuid}:{field}");
                    continue;
                }
                let interval = parse_interval(field)
                    .ok_or_else(|| EngineError(format!("`{part}` is not a set of GTIDs")))?;
                set.0.entry(origin.clone()).or_default().push(interval);
            }
        }
        Ok(set.normalized())
    }
}

fn parse_interval(field: &str) -> Option<Interval> {
    let numbers = field.split('#').next()?;
    let (first, last) = numbers.split_once('-').unwrap_or((numbers, numbers));
    let (first, last) = (first.parse().ok()?, last.parse().ok()?);
    (0 < first && first <= last && last < u64::MAX).then_some((first, last))
}

impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (origin, intervals)) in self.0.iter().enumerate() {
            write!(f, "{}{origin}", if index == 0 { "" } else { "," })?;
            for (first, last) in intervals {
                write!(f, ":{first}")?;
                if last > first {
                    write!(f, "-{last}")?;
                }
            }
        }
        Ok(())
    }
}

impl From<GtidSet> for String {
    fn from(set: GtidSet) -> Self {
        set.to_string()
    }
}

impl TryFrom<String> for GtidSet {
    type Error = EngineError;

    fn try_from(text: String) -> Result<Self, EngineError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::collection::btree_set;
    use proptest::proptest;

    use super::*;

    fn set(text: &str) -> GtidSet {
        text.parse().unwrap()
    }

    #[test]
    fn parses_tags_line_breaks_and_owners() {
        assert_eq!(set("A:1-3:5:red:1-2,\nb:7").to_string(), "a:1-3:5,a:red:1-2,b:7");
        assert_eq!(set("a:8#41:9#42"), set("a:8-9"));
        assert!(set("").is_empty());
        assert!("a:5-2".parse::<GtidSet>().is_err());
    }

    #[test]
    fn transactions_after_a_gap_do_not_count() {
        let inherited = set("old:1-7");
        assert_eq!(set("old:1-7,new:1-5").position_behind("new", &inherited), 12);
        assert_eq!(set("old:1-7,new:1-3:5").position_behind("new", &inherited), 10);
        assert_eq!(set("old:1-5:7,new:1-5").position_behind("new", &inherited), 6);
    }

    proptest! {
        #[test]
        fn operations_agree_with_sets_of_numbers(
            one in btree_set(1..30_u64, 0..25),
            other in btree_set(1..30_u64, 0..25),
        ) {
            let of = |numbers: &BTreeSet<u64>| {
                set(&numbers.iter().map(|it| format!("a:{it}")).collect::<Vec<_>>().join(","))
            };
            assert_eq!(of(&one).minus(&of(&other)), of(&(&one - &other)));
            assert_eq!(of(&one).union(&of(&other)), of(&(&one | &other)));
            assert_eq!(of(&one).intersects(&of(&other)), !one.is_disjoint(&other));
            assert_eq!(of(&one).count(), one.len() as u64);
        }
    }
}
