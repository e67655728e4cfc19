//! Reads JSON, with errors as text because refusals store them.

use serde::Deserialize;

/// Parses a value. The bytes are read as text, so that each type needs only one kind of reader.
///
/// # Errors
///
/// Describes the fault and its position if the bytes are not UTF-8 or not a valid `T`.
pub fn read_json<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    let text = std::str::from_utf8(bytes).map_err(|error| error.to_string())?;
    serde_json::from_str(text).map_err(|error| error.to_string())
}
