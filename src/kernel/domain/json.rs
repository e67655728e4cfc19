//! JSON with errors as text, as refusals store them.

use biplane_wire::{Decode, json};

/// Reads a value.
///
/// # Errors
///
/// Says what is wrong, and where, if the bytes are no text or not such a value.
pub fn read_json<T: Decode>(bytes: &[u8]) -> Result<T, String> {
    json::from_slice(bytes).map_err(|error| error.to_string())
}
