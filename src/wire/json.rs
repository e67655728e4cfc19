//! JSON, as `serde_json` reads and writes it. Errors are those of its functions with the same names.

use std::io::{BufWriter, Write};

use serde::de::DeserializeSeed as _;
use serde_json::{Deserializer, Result};

use super::decode::{Decode, Slot};
use super::deserializer::{Seed, filled};
use super::encode::Encode;

/// Compact JSON.
#[inline(never)]
pub fn to_vec(value: &dyn Encode) -> Result<Vec<u8>> {
    serde_json::to_vec(value)
}

/// Compact JSON.
#[inline(never)]
pub fn to_string(value: &dyn Encode) -> Result<String> {
    serde_json::to_string(value)
}

/// Writes compact JSON in pieces of 16 KiB.
pub fn to_writer(to: &mut dyn Write, value: &dyn Encode) -> Result<()> {
    let mut to = BufWriter::with_capacity(16 << 10, to);
    serde_json::to_writer(&mut to, value)?;
    to.flush().map_err(serde_json::Error::io)
}

/// Reads one value, which only white space may follow.
pub fn from_str<T: Decode>(text: &str) -> Result<T> {
    let mut value = None;
    read(text, &mut value)?;
    Ok(filled(value))
}

/// Like [`from_str`]. It also fails if the bytes are not UTF-8.
pub fn from_slice<T: Decode>(bytes: &[u8]) -> Result<T> {
    from_str(text(bytes)?)
}

fn text(bytes: &[u8]) -> Result<&str> {
    std::str::from_utf8(bytes).map_err(serde::de::Error::custom)
}

fn read(text: &str, slot: &mut dyn Slot) -> Result<()> {
    let mut from = Deserializer::from_str(text);
    Seed(slot).deserialize(&mut from)?;
    from.end()
}
