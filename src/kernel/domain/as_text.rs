//! Encodes a value as JSON text inside a format without field names. This is needed for types that
//! omit fields when serialised.

use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source, json};

/// Encodes `value` as a JSON string. For `#[serde(with)]`.
pub fn encode(value: &impl Encode, to: Sink<'_>) {
    match json::to_string(value) {
        Ok(text) => to(Data::Text(&text)),
        Err(error) => to(Data::Error(&error.to_string())),
    }
}

/// Decodes a value from a JSON string. For `#[serde(with)]`.
pub fn decode<T: Decode>(from: &mut dyn Source) -> Decoded<T> {
    from.parse("a string", json::from_str)
}
