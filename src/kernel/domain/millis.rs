//! Encodes a `Duration` as whole milliseconds. Use it with `#[serde(with)]`.

use std::time::Duration;

use biplane_wire::{Decode, Decoded, Encode, Sink, Source};

use super::whole_ms;

pub fn encode(span: &Duration, to: Sink<'_>) {
    whole_ms(*span).encode(to);
}

pub fn decode(from: &mut dyn Source) -> Decoded<Duration> {
    u64::decode(from).map(Duration::from_millis)
}

/// Serialises a field's default value for its JSON schema.
#[cfg(feature = "schemas")]
pub fn serialize<S: serde::Serializer>(span: &Duration, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_u64(whole_ms(*span))
}
