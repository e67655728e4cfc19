//! A map in the order of its keys.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Bound, Index, RangeBounds};

use super::entry::Entry;
use super::iter::{
    IntoIter, IntoKeys, IntoValues, Iter, IterMut, KeyRange, Keys, Range, Values, ValuesMut,
};
use super::runs::{Position, Runs};

/// A map in the order of its keys. A lookup takes logarithmic time. An insertion or a removal also
/// moves at most 64 entries, and rarely the list of runs, which has one pointer for about 32 entries.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    all: Runs<(K, V)>,
}

impl<K, V> SortedMap<K, V> {
    /// An empty map. It allocates nothing.
    pub const fn new() -> Self {
        Self { all: Runs::new() }
    }

    /// The number of entries.
    pub const fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether it has no entry.
    pub const fn is_empty(&self) -> bool {
        self.all.len() == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.all = Runs::new();
    }

    /// The entries.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter::new(&self.all)
    }

    /// The entries, with values that may change.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut::new(&mut self.all)
    }

    /// The keys.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys::new(&self.all)
    }

    /// The values, in the order of their keys.
    pub fn values(&self) -> Values<'_, K, V> {
        Values::new(&self.all)
    }

    /// The values, which may change.
    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut::new(&mut self.all)
    }

    /// Consumes the map for its keys.
    pub fn into_keys(self) -> IntoKeys<K, V> {
        IntoKeys::new(self.all)
    }

    /// Consumes the map for its values.
    pub fn into_values(self) -> IntoValues<K, V> {
        IntoValues::new(self.all)
    }

    /// The entry with the lowest key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.all.runs().first()?.first()?;
        Some((key, value))
    }

    /// The entry with the highest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.all.last()?;
        Some((key, value))
    }

    /// Removes the entry with the lowest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.all.remove(Position::default())) }
    }

    /// Keeps the entries for which `keep` is true. It is called in the order of the keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.all.retain(&mut |(key, value)| keep(key, value));
    }

    /// Panics unless the runs are well formed.
    #[cfg(test)]
    pub(super) fn check(&self) {
        self.all.check();
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// The position of a key, or as `Err` where it would be inserted. The two binary searches are
    /// written out, because the standard one would be compiled twice for each type of map.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        let runs = self.all.runs();
        if runs.is_empty() {
            return Err(Position::default());
        }
        let (mut run, mut after) = (0, runs.len());
        while after - run > 1 {
            let middle = run.midpoint(after);
            match runs[middle].as_slice()[0].0.borrow().cmp(key) {
                Ordering::Greater => after = middle,
                Ordering::Less | Ordering::Equal => run = middle,
            }
        }
        let entries = runs[run].as_slice();
        let (mut at, mut after) = (0, entries.len());
        while at < after {
            let middle = at.midpoint(after);
            match entries[middle].0.borrow().cmp(key) {
                Ordering::Less => at = middle + 1,
                Ordering::Equal => return Ok(Position { run, at: middle }),
                Ordering::Greater => after = middle,
            }
        }
        Err(Position { run, at })
    }

    /// Like `find`, but with one comparison for keys that come in ascending order.
    fn find_new(&self, key: &K) -> Result<Position, Position> {
        match self.all.last() {
            Some((last, _)) if last.cmp(key).is_ge() => self.find(key),
            _ => Err(self.all.end()),
        }
    }

    /// The position of the first key within these bounds, and that after the last.
    fn span<Q: Ord + ?Sized>(&self, from: Bound<&Q>, to: Bound<&Q>) -> (Position, Position)
    where
        K: Borrow<Q>,
    {
        let border = |key, after| match self.find(key) {
            Ok(Position { run, at }) if after => Position { run, at: at + 1 },
            Ok(position) | Err(position) => position,
        };
        let from = match from {
            Bound::Included(key) => border(key, false),
            Bound::Excluded(key) => border(key, true),
            Bound::Unbounded => Position::default(),
        };
        let to = match to {
            Bound::Included(key) => border(key, true),
            Bound::Excluded(key) => border(key, false),
            Bound::Unbounded => self.all.end(),
        };
        (from, to)
    }

    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Ok(position) = self.find(key) else { return None };
        Some(&self.all.get(position).1)
    }

    /// The value of a key, which may change.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(position) = self.find(key) else { return None };
        Some(&mut self.all.get_mut(position).1)
    }

    /// The stored key that equals this one, and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let Ok(position) = self.find(key) else { return None };
        let (key, value) = self.all.get(position);
        Some((key, value))
    }

    /// Whether it has this key.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    /// The entries whose keys are in a range. A range that ends before its start is empty.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, keys: R) -> Range<'_, K, V>
    where
        K: Borrow<Q>,
    {
        Range::new(&self.all, self.span(keys.start_bound(), keys.end_bound()))
    }

    /// The keys that are in a range.
    pub(super) fn key_range<Q: Ord + ?Sized>(&self, keys: impl RangeBounds<Q>) -> KeyRange<'_, K, V>
    where
        K: Borrow<Q>,
    {
        KeyRange::new(&self.all, self.span(keys.start_bound(), keys.end_bound()))
    }

    /// Sets the value of a key, and returns the one that it replaces.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find_new(&key) {
            Ok(position) => Some(std::mem::replace(&mut self.all.get_mut(position).1, value)),
            Err(position) => {
                self.all.insert(position, (key, value));
                None
            }
        }
    }

    /// The place of a key, to read or fill it.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        Entry { found: self.find(&key), all: &mut self.all, key }
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let Ok(position) = self.find(key) else { return None };
        Some(self.all.remove(position).1)
    }

    /// Takes the entries of this key and of all higher ones.
    #[must_use]
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let (Ok(position) | Err(position)) = self.find(key);
        Self { all: self.all.split_off(position) }
    }

    /// Takes the entries for which `take` is true.
    #[must_use]
    pub fn take_if(&mut self, mut take: impl FnMut(&K, &mut V) -> bool) -> Self {
        let (mut kept, mut taken) = (Self::new(), Self::new());
        for (key, mut value) in std::mem::take(self) {
            if take(&key, &mut value) { &mut taken } else { &mut kept }.insert(key, value);
        }
        *self = kept;
        taken
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut map = f.debug_map();
        for (key, value) in self {
            map.entry(key, value);
        }
        map.finish()
    }
}

// Equal maps can be cut into different runs, so the next four look at the entries.
impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        if self.len() != other.len() {
            return false;
        }
        let (mut ours, mut theirs) = (self.iter(), other.iter());
        while let (Some(our), Some(their)) = (ours.next(), theirs.next()) {
            if *our.0 != *their.0 || *our.1 != *their.1 {
                return false;
            }
        }
        true
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        for entry in self {
            entry.hash(state);
        }
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    /// Panics if the map does not have the key.
    #[track_caller]
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has no such key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

/// Of several values for one key, the last one stays.
impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> IntoIter<K, V> {
        IntoIter::new(self.all)
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}
