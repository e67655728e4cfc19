//! Spans of time as whole milliseconds in JSON.

use std::time::Duration;

use biplane_wire::{Decode, Decoded, Encode, Sink, Source};

use super::whole_ms;

/// For `#[serde(with)]`.
pub fn encode(span: &Duration, to: Sink<'_>) {
    whole_ms(*span).encode(to);
}

/// For `#[serde(with)]`.
pub fn decode(from: &mut dyn Source) -> Decoded<Duration> {
    u64::decode(from).map(Duration::from_millis)
}

/// Writes the default of a field into its schema.
#[cfg(feature = "schemas")]
pub fn serialize<S: serde::Serializer>(span: &Duration, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_u64(whole_ms(*span))
}
