//! Collects iterators into B-trees without compiling a sort.

use std::collections::{BTreeMap, BTreeSet};

/// `collect()` sorts the items first. The compiler copies that sort for each call that makes a map,
/// and for each type of set. These methods insert one item at a time, which is slower only for
/// large collections.
pub trait Collect: Iterator + Sized {
    /// If a key repeats, the map keeps its last value, as with `collect()`.
    fn collect_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        map.extend(self);
        map
    }

    fn collect_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        set.extend(self);
        set
    }
}

impl<I: Iterator> Collect for I {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsorted_items_with_duplicates_give_what_collect_gives() {
        let pairs = || [(2, 'a'), (1, 'b'), (2, 'c'), (1, 'b')].into_iter();
        assert_eq!(pairs().collect_map(), BTreeMap::from_iter(pairs()));
        assert_eq!(pairs().collect_set(), BTreeSet::from_iter(pairs()));
    }
}
