//! Encodes a map with non-string keys as a JSON list of pairs. Use it with `#[serde(with)]`.

use biplane_wire::{Decode, Decoded, Encode, Sink, Source};

use crate::kernel::domain::sorted::SortedMap;

pub fn encode<K: Encode, V: Encode>(map: &SortedMap<K, V>, to: Sink<'_>) {
    let mut pairs: Vec<(&dyn Encode, &dyn Encode)> = Vec::with_capacity(map.len());
    for (key, value) in map {
        pairs.push((key, value));
    }
    pairs.encode(to);
}

pub fn decode<K: Decode + Ord, V: Decode>(from: &mut dyn Source) -> Decoded<SortedMap<K, V>> {
    Some(Vec::<(K, V)>::decode(from)?.into_iter().collect())
}
