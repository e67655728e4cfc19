//! The compact format without names, as `postcard` reads and writes it. Errors are those of its functions with the same names.

use postcard::{Deserializer, Result};
use serde::de::DeserializeSeed as _;

use super::decode::{Decode, Slot};
use super::deserializer::{Seed, filled};
use super::encode::Encode;

/// Appends a value.
#[inline(never)]
pub fn to_extend(value: &dyn Encode, bytes: Vec<u8>) -> Result<Vec<u8>> {
    postcard::to_extend(value, bytes)
}

/// The bytes of a value.
pub fn to_vec(value: &dyn Encode) -> Result<Vec<u8>> {
    to_extend(value, Vec::new())
}

/// Reads a value, and returns the bytes after it too.
pub fn take_from_bytes<T: Decode>(bytes: &[u8]) -> Result<(T, &[u8])> {
    let mut value = None;
    let rest = read(bytes, &mut value)?;
    Ok((filled(value), rest))
}

/// Reads a value, and ignores the bytes after it.
pub fn from_bytes<T: Decode>(bytes: &[u8]) -> Result<T> {
    Ok(take_from_bytes(bytes)?.0)
}

fn read<'a>(bytes: &'a [u8], slot: &mut dyn Slot) -> Result<&'a [u8]> {
    let mut from = Deserializer::from_bytes(bytes);
    Seed(slot).deserialize(&mut from)?;
    from.finalize()
}
