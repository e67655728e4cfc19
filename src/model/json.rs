//! Reads JSON from bytes.

use serde::Deserialize;

/// The reason why bytes cannot be read as JSON.
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
    /// The bytes are not UTF-8.
    #[error(transparent)]
    Encoding(#[from] std::str::Utf8Error),
    /// The text is not JSON, or not a value of the expected type.
    #[error(transparent)]
    Content(#[from] serde_json::Error),
}

/// Parses a value. The bytes go through `from_str` instead of `from_slice`, so that each type's
/// deserialiser is compiled for only one of serde_json's readers.
///
/// # Errors
///
/// Describes the fault and its position if the bytes are not UTF-8 or not a valid `T`.
pub fn read_json<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, JsonError> {
    Ok(serde_json::from_str(std::str::from_utf8(bytes)?)?)
}
