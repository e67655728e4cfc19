//! Maps whose keys are not text, inside JSON: lists of pairs.

use biplane_wire::{Decode, Decoded, Encode, Sink, Source};

use crate::kernel::domain::sorted::SortedMap;

/// For `#[serde(with)]`.
pub fn encode<K: Encode, V: Encode>(map: &SortedMap<K, V>, to: Sink<'_>) {
    let mut pairs: Vec<(&dyn Encode, &dyn Encode)> = Vec::with_capacity(map.len());
    for (key, value) in map {
        pairs.push((key, value));
    }
    pairs.encode(to);
}

/// For `#[serde(with)]`.
pub fn decode<K: Decode + Ord, V: Decode>(from: &mut dyn Source) -> Decoded<SortedMap<K, V>> {
    Some(Vec::<(K, V)>::decode(from)?.into_iter().collect())
}
