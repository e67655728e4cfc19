//! How a value asks a format for its parts.

#![expect(missing_debug_implementations, reason = "requests hold trait objects")]

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;

use super::shape::{Names, Presence, Record};

/// A value that can be read.
pub trait Decode: Sized {
    /// Whether a field of this type may be missing. Only an `Option` itself may, and no type around one.
    const PRESENCE: Presence = Presence::Required;
    /// The value of a missing field.
    const ABSENT: Option<Self> = None;

    /// Calls [`Source::read`] exactly once.
    fn decode(from: &mut dyn Source) -> Decoded<Self>;
}

/// A value, or `None` if reading failed. The source then holds the error.
pub type Decoded<T> = Option<T>;

/// The input at one value.
pub trait Source {
    /// Reads the value into the places that `want` names.
    #[must_use]
    fn read(&mut self, want: Want<'_, '_>) -> Decoded<()>;

    /// Records why the value that was read is wrong.
    fn refuse(&mut self, why: &dyn Display);
}

/// A place for a part of a value.
pub trait Slot {
    /// Reads the part. A collection's slot is filled once for each item.
    #[must_use]
    fn fill(&mut self, from: &mut dyn Source) -> Decoded<()>;
}

/// A place for an enum.
pub trait VariantSlot {
    /// Reads the fields of the variant with this index, if it has any.
    #[must_use]
    fn fill(&mut self, index: usize, from: &mut dyn Source) -> Decoded<()>;
}

/// One slot for each field, in order.
pub type Slots<'a, 'b> = &'a mut [&'b mut dyn Slot];

/// What a type expects, and where it goes.
#[expect(missing_docs, reason = "plain values are named after their types")]
pub enum Want<'a, 'b> {
    Unit(&'a mut Option<()>),
    Bool(&'a mut Option<bool>),
    U8(&'a mut Option<u8>),
    U16(&'a mut Option<u16>),
    U32(&'a mut Option<u32>),
    U64(&'a mut Option<u64>),
    Usize(&'a mut Option<usize>),
    I32(&'a mut Option<i32>),
    I64(&'a mut Option<i64>),
    F64(&'a mut Option<f64>),
    Json(&'a mut Option<serde_json::Value>),
    Duration(&'a mut Option<Duration>),
    Ip(&'a mut Option<IpAddr>),
    Ipv4(&'a mut Option<Ipv4Addr>),
    Ipv6(&'a mut Option<Ipv6Addr>),
    Socket(&'a mut Option<SocketAddr>),
    Text(&'a mut Option<String>),
    Bytes(&'a mut Option<Bytes>),
    /// What is expected, and a parser that gets the text without a copy.
    Parsed(&'static str, &'a mut dyn FnMut(&str) -> Result<(), String>),
    /// The slot is filled unless the value is null.
    Option(&'a mut dyn Slot),
    List(&'a mut dyn Slot),
    /// The slot is filled with keys and values in turns.
    Map(&'a mut dyn Slot),
    /// What is expected, and a tuple, an array or the unnamed fields of a variant.
    Tuple(&'a dyn Display, Slots<'a, 'b>),
    /// A struct, or the named fields of a variant.
    Struct(&'static Record, Slots<'a, 'b>),
    /// What is expected, and the fields of several structs in one map.
    Flattened(&'static str, &'a [&'static str], &'a [Presence], Slots<'a, 'b>),
    Enum(&'static Names, &'a mut dyn VariantSlot),
    /// Whatever a self-describing format holds. A list goes to the slot, and a map to the struct.
    Any(&'a mut Found, &'a mut dyn Slot, &'static Record, Slots<'a, 'b>),
}

/// What [`Want::Any`] has read.
#[derive(Debug)]
pub enum Found {
    /// A string.
    Text(String),
    /// A whole number that is not negative.
    Number(u64),
    /// A list.
    List,
    /// A map.
    Struct,
}

impl<T: Decode> Slot for Option<T> {
    fn fill(&mut self, from: &mut dyn Source) -> Decoded<()> {
        *self = T::decode(from);
        if self.is_some() { Some(()) } else { None }
    }
}

/// A place that this function fills.
pub struct With<'a, T>(pub &'a mut Option<T>, pub fn(&mut dyn Source) -> Decoded<T>);

impl<T> Slot for With<'_, T> {
    fn fill(&mut self, from: &mut dyn Source) -> Decoded<()> {
        *self.0 = Some(self.1(from)?);
        Some(())
    }
}

/// Makes the variant with an index, and reads its fields.
type MakeVariant<T> = fn(usize, &mut dyn Source) -> Decoded<T>;

struct Variant<'a, T>(&'a mut Option<T>, MakeVariant<T>);

impl<T> VariantSlot for Variant<'_, T> {
    fn fill(&mut self, index: usize, from: &mut dyn Source) -> Decoded<()> {
        *self.0 = self.1(index, from);
        if self.0.is_some() { Some(()) } else { None }
    }
}

impl dyn Source + '_ {
    /// Reads a struct, or the named fields of a variant.
    #[must_use]
    pub fn fields(&mut self, record: &'static Record, slots: Slots<'_, '_>) -> Decoded<()> {
        self.read(Want::Struct(record, slots))
    }

    /// Reads a tuple, or the unnamed fields of a variant.
    #[must_use]
    pub fn tuple(&mut self, expected: &'static str, slots: Slots<'_, '_>) -> Decoded<()> {
        self.read(Want::Tuple(&expected, slots))
    }

    /// Reads an enum.
    pub fn variant<T>(&mut self, names: &'static Names, make: MakeVariant<T>) -> Decoded<T> {
        let mut value = None;
        self.read(Want::Enum(names, &mut Variant(&mut value, make)))?;
        value
    }

    /// Reads an enum without fields, as the index of its variant.
    pub fn plain_variant(&mut self, names: &'static Names) -> Decoded<usize> {
        self.variant(names, |index, _| Some(index))
    }

    /// Reads a text and parses it.
    pub fn parse<T, E: Display>(
        &mut self,
        expected: &'static str,
        parse: fn(&str) -> Result<T, E>,
    ) -> Decoded<T> {
        let mut value = None;
        self.read(Want::Parsed(expected, &mut |text| {
            value = Some(parse(text).map_err(|why| why.to_string())?);
            Ok(())
        }))?;
        value
    }

    /// The value, if a conversion of what was read has succeeded.
    pub fn checked<T, E: Display>(&mut self, converted: Result<T, E>) -> Decoded<T> {
        converted.map_err(|why| self.refuse(&why)).ok()
    }
}
