//! Encodes a `Duration` as whole milliseconds. Use it with `#[serde(with)]`.
//!
//! `serde_with` rounds where this truncates, which would change stored bytes.

use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::whole_ms;

pub fn serialize<S: Serializer>(span: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    whole_ms(*span).serialize(serializer)
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    u64::deserialize(deserializer).map(Duration::from_millis)
}
