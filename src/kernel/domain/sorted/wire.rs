//! Sorted maps and sets in logs, snapshots and the API: the same bytes as the standard B-trees.

use biplane_wire::decode::{Slot, Want};
use biplane_wire::encode::Items;
use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::map::SortedMap;
use super::set::SortedSet;

impl<K: Encode, V: Encode> Encode for SortedMap<K, V> {
    fn encode(&self, to: Sink<'_>) {
        to(Data::Map(self.len(), self));
    }
}

impl<K: Encode, V: Encode> Items for SortedMap<K, V> {
    fn each(&self, visit: &mut dyn FnMut(&dyn Encode)) {
        for (key, value) in self {
            visit(key);
            visit(value);
        }
    }
}

impl<T: Encode> Encode for SortedSet<T> {
    fn encode(&self, to: Sink<'_>) {
        to(Data::List(self.len(), self));
    }
}

impl<T: Encode> Items for SortedSet<T> {
    fn each(&self, visit: &mut dyn FnMut(&dyn Encode)) {
        for item in self {
            visit(item);
        }
    }
}

/// A map that is being read, and a key that waits for its value.
struct Filling<'a, K, V>(&'a mut SortedMap<K, V>, &'a mut Option<K>);

impl<K: Decode + Ord, V: Decode> Slot for Filling<'_, K, V> {
    fn fill(&mut self, from: &mut dyn Source) -> Decoded<()> {
        let Some(key) = self.1.take() else { return self.1.fill(from) };
        self.0.insert(key, V::decode(from)?);
        Some(())
    }
}

impl<K: Decode + Ord, V: Decode> Decode for SortedMap<K, V> {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let mut map = Self::new();
        from.read(Want::Map(&mut Filling(&mut map, &mut None)))?;
        Some(map)
    }
}

impl<T: Decode + Ord> Slot for SortedSet<T> {
    fn fill(&mut self, from: &mut dyn Source) -> Decoded<()> {
        self.insert(T::decode(from)?);
        Some(())
    }
}

impl<T: Decode + Ord> Decode for SortedSet<T> {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let mut set = Self::new();
        from.read(Want::List(&mut set))?;
        Some(set)
    }
}

impl<K: Serialize, V: Serialize> Serialize for SortedMap<K, V> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self)
    }
}

impl<T: Serialize> Serialize for SortedSet<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self)
    }
}

impl<'de, K: Decode + Ord, V: Decode> Deserialize<'de> for SortedMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        biplane_wire::deserialize(from)
    }
}

impl<'de, T: Decode + Ord> Deserialize<'de> for SortedSet<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        biplane_wire::deserialize(from)
    }
}
