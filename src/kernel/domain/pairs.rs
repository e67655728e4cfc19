//! Maps whose keys are not text, inside JSON: lists of pairs.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::kernel::domain::sorted::SortedMap;

/// For `#[serde(with)]`.
pub fn serialize<K: Serialize, V: Serialize, S: Serializer>(
    map: &SortedMap<K, V>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(map)
}

/// For `#[serde(with)]`.
pub fn deserialize<'de, K, V, D>(deserializer: D) -> Result<SortedMap<K, V>, D::Error>
where
    K: Deserialize<'de> + Ord,
    V: Deserialize<'de>,
    D: Deserializer<'de>,
{
    Ok(Vec::<(K, V)>::deserialize(deserializer)?.into_iter().collect())
}
