//! JSON parsing with errors as strings, the form in which refusals store them.

use biplane_wire::{Decode, json};

/// Parses a value from JSON.
///
/// # Errors
///
/// Returns a message with the cause and position if the bytes are not UTF-8 or not such a value.
pub fn read_json<T: Decode>(bytes: &[u8]) -> Result<T, String> {
    json::from_slice(bytes).map_err(|error| error.to_string())
}
