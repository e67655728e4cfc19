//! Embeds a byte-heavy value in JSON as the hex string of its binary encoding. Use it with
//! `#[serde(with)]`.

use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source, binary};

use super::bits::hex;

pub fn encode(value: &impl Encode, to: Sink<'_>) {
    match binary::to_vec(value) {
        Ok(bytes) => to(Data::Text(&hex(&bytes))),
        Err(error) => to(Data::Error(&error.to_string())),
    }
}

pub fn decode<T: Decode>(from: &mut dyn Source) -> Decoded<T> {
    let bytes = from.parse("a string", from_hex)?;
    from.checked(binary::from_bytes(&bytes))
}

fn from_hex(text: &str) -> Result<Vec<u8>, &'static str> {
    let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let byte = |pair: &[u8]| match pair {
        [high, low] => Some(digit(*high)? << 4 | digit(*low)?),
        _ => None,
    };
    text.as_bytes().chunks(2).map(byte).collect::<Option<_>>().ok_or("not hexadecimal")
}
