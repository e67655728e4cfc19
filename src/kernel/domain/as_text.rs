//! What was made for JSON (fields that may be missing), inside a format that knows no names: as JSON text.

use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source, json};

/// For `#[serde(with)]`.
pub fn encode(value: &impl Encode, to: Sink<'_>) {
    match json::to_string(value) {
        Ok(text) => to(Data::Text(&text)),
        Err(error) => to(Data::Error(&error.to_string())),
    }
}

/// For `#[serde(with)]`.
pub fn decode<T: Decode>(from: &mut dyn Source) -> Decoded<T> {
    from.parse("a string", json::from_str)
}
