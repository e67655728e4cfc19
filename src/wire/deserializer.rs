//! Reads any [`Decode`] from a serde format, with the errors that serde's derive would give.

use std::fmt::{self, Display};

use serde::de::{
    DeserializeSeed, EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected,
    VariantAccess, Visitor,
};
use serde::{Deserialize, Deserializer};

use super::decode::{Decode, Decoded, Found, Slot, Slots, Source, VariantSlot, Want};
use super::shape::{Names, Presence, Record};

/// Reads a value.
///
/// # Errors
/// Those of the format.
pub fn deserialize<'de, T: Decode, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    let mut value = None;
    Seed(&mut value).deserialize(from)?;
    Ok(filled(value))
}

pub(super) fn filled<T>(value: Option<T>) -> T {
    value.expect("a slot that was filled has a value")
}

/// An input that can be read once, and the error that this gave.
struct Once<I, E, F> {
    input: Option<I>,
    error: Option<E>,
    read: F,
}

impl<I, E: Error, F> Once<I, E, F> {
    const fn new(input: I, read: F) -> Self {
        Self { input: Some(input), error: None, read }
    }

    fn result(&mut self, decoded: Decoded<()>) -> Result<(), E> {
        decoded.ok_or_else(|| self.error.take().unwrap_or_else(|| E::custom("invalid value")))
    }
}

impl<I, E: Error, F: Fn(I, Want<'_, '_>) -> Result<(), E>> Source for Once<I, E, F> {
    fn read(&mut self, want: Want<'_, '_>) -> Decoded<()> {
        let Some(input) = self.input.take() else { unreachable!("`decode` reads only one value") };
        (self.read)(input, want).map_err(|error| self.error = Some(error)).ok()
    }

    fn refuse(&mut self, why: &dyn Display) {
        self.error = Some(E::custom(why));
    }
}

/// Fills a slot from any format.
#[expect(missing_debug_implementations, reason = "it holds a trait object")]
pub struct Seed<'a>(pub &'a mut dyn Slot);

impl<'de> DeserializeSeed<'de> for Seed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        let mut source = Once::new(from, read_value::<D>);
        let decoded = self.0.fill(&mut source);
        source.result(decoded)
    }
}

fn read_value<'de, D: Deserializer<'de>>(from: D, want: Want<'_, '_>) -> Result<(), D::Error> {
    match want {
        Want::Unit(place) => plain(from, place),
        Want::Bool(place) => plain(from, place),
        Want::U8(place) => plain(from, place),
        Want::U16(place) => plain(from, place),
        Want::U32(place) => plain(from, place),
        Want::U64(place) => plain(from, place),
        Want::Usize(place) => plain(from, place),
        Want::I32(place) => plain(from, place),
        Want::I64(place) => plain(from, place),
        Want::F64(place) => plain(from, place),
        Want::Json(place) => plain(from, place),
        Want::Duration(place) => plain(from, place),
        Want::Ip(place) => plain(from, place),
        Want::Ipv4(place) => plain(from, place),
        Want::Ipv6(place) => plain(from, place),
        Want::Socket(place) => plain(from, place),
        Want::Text(place) => plain(from, place),
        Want::Bytes(place) => plain(from, place),
        Want::Parsed(expected, parse) => from.deserialize_str(Parsed(expected, parse)),
        Want::Option(slot) => from.deserialize_option(Nullable(slot)),
        Want::List(slot) => from.deserialize_seq(List(slot)),
        Want::Map(slot) => from.deserialize_map(Map(slot)),
        Want::Tuple(expected, slots) => from.deserialize_tuple(slots.len(), Tuple(expected, slots)),
        Want::Struct(record, slots) => {
            from.deserialize_struct(record.expected, record.names, Struct::new(record, slots))
        }
        Want::Flattened(expected, names, presence, slots) => {
            from.deserialize_map(Struct { expected, names, presence, only: None, slots })
        }
        Want::Enum(names, slot) => {
            from.deserialize_enum(names.name, names.parts, Enum(names, slot))
        }
        Want::Any(found, items, record, slots) => {
            *found = from.deserialize_any(Any(List(items), Struct::new(record, slots)))?;
            Ok(())
        }
    }
}

fn plain<'de, D: Deserializer<'de>>(
    from: D,
    place: &mut Option<impl Deserialize<'de>>,
) -> Result<(), D::Error> {
    *place = Some(Deserialize::deserialize(from)?);
    Ok(())
}

fn read_variant<'de, A: VariantAccess<'de>>(from: A, want: Want<'_, '_>) -> Result<(), A::Error> {
    match want {
        Want::Tuple(_, [slot]) => from.newtype_variant_seed(Seed(*slot)),
        Want::Tuple(expected, slots) => from.tuple_variant(slots.len(), Tuple(expected, slots)),
        Want::Struct(record, slots) => {
            from.struct_variant(record.names, Struct::new(record, slots))
        }
        _ => unreachable!("the fields of a variant are a tuple or a struct"),
    }
}

/// The two items with which every visitor begins.
macro_rules! yields {
    ($value:ty, $self:ident expects $($text:tt)*) => {
        type Value = $value;

        fn expecting(&$self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, $($text)*)
        }
    };
}

struct Parsed<'a>(&'static str, &'a mut dyn FnMut(&str) -> Result<(), String>);

impl Visitor<'_> for Parsed<'_> {
    yields!((), self expects "{}", self.0);

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.1(text).map_err(E::custom)
    }
}

struct Nullable<'a>(&'a mut dyn Slot);

impl<'de> Visitor<'de> for Nullable<'_> {
    yields!((), self expects "option");

    fn visit_none<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        Seed(self.0).deserialize(from)
    }
}

struct List<'a>(&'a mut dyn Slot);

impl<'de> Visitor<'de> for List<'_> {
    yields!((), self expects "a sequence");

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(Seed(self.0))?.is_some() {}
        Ok(())
    }
}

struct Map<'a>(&'a mut dyn Slot);

impl<'de> Visitor<'de> for Map<'_> {
    yields!((), self expects "a map");

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        while entries.next_key_seed(Seed(self.0))?.is_some() {
            entries.next_value_seed(Seed(self.0))?;
        }
        Ok(())
    }
}

struct Tuple<'a, 'b>(&'a dyn Display, Slots<'a, 'b>);

impl<'de> Visitor<'de> for Tuple<'_, '_> {
    yields!((), self expects "{}", self.0);

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        for at in 0..self.1.len() {
            if items.next_element_seed(Seed(self.1[at]))?.is_none() {
                return Err(Error::invalid_length(at, &&*with_length(self.0, self.1.len())));
            }
        }
        Ok(())
    }
}

/// Tuples and arrays name their length themselves.
fn with_length(expected: &dyn Display, len: usize) -> String {
    let expected = expected.to_string();
    match len {
        _ if expected.ends_with(&format!(" {len}")) => expected,
        1 => format!("{expected} with 1 element"),
        _ => format!("{expected} with {len} elements"),
    }
}

struct Struct<'a, 'b> {
    expected: &'static str,
    names: &'a [&'static str],
    presence: &'a [Presence],
    /// The names, if no others are allowed.
    only: Option<&'static [&'static str]>,
    slots: Slots<'a, 'b>,
}

impl<'a, 'b> Struct<'a, 'b> {
    fn new(&Record { expected, names, presence, closed }: &Record, slots: Slots<'a, 'b>) -> Self {
        Self { expected, names, presence, only: closed.then_some(names), slots }
    }
}

impl<'de> Visitor<'de> for Struct<'_, '_> {
    yields!((), self expects "{}", self.expected);

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        for (at, presence) in self.presence.iter().enumerate() {
            let read = items.next_element_seed(Seed(self.slots[at]))?;
            if read.is_none() && *presence != Presence::Defaulted {
                let expected = with_length(&self.expected, self.slots.len());
                return Err(Error::invalid_length(at, &&*expected));
            }
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let Self { names, presence, only, slots, .. } = self;
        assert!(names.len() <= u128::BITS as usize, "{} has too many fields", self.expected);
        let (mut seen, mut next) = (0_u128, 0);
        while let Some(field) =
            entries.next_key_seed(Identifier(FieldName { names, next, only }))?
        {
            let Some(at) = field else {
                entries.next_value::<IgnoredAny>()?;
                continue;
            };
            if seen & 1 << at != 0 {
                return Err(Error::duplicate_field(names[at]));
            }
            entries.next_value_seed(Seed(slots[at]))?;
            (seen, next) = (seen | 1 << at, at + 1);
        }
        first_missing(presence, seen).map_or(Ok(()), |at| Err(Error::missing_field(names[at])))
    }
}

fn first_missing(presence: &[Presence], seen: u128) -> Option<usize> {
    (0..presence.len()).find(|at| presence[*at] == Presence::Required && seen & 1 << at == 0)
}

/// Fields mostly come in order, so the search begins at `next`.
fn position(names: &[&str], next: usize, name: &str) -> Option<usize> {
    (next..names.len()).chain(0..next).find(|at| names[*at] == name)
}

struct Identifier<V>(V);

impl<'de, V: Visitor<'de>> DeserializeSeed<'de> for Identifier<V> {
    type Value = V::Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        from.deserialize_identifier(self.0)
    }
}

struct FieldName<'a> {
    names: &'a [&'static str],
    next: usize,
    only: Option<&'static [&'static str]>,
}

impl Visitor<'_> for FieldName<'_> {
    yields!(Option<usize>, self expects "field identifier");

    fn visit_str<E: Error>(self, name: &str) -> Result<Option<usize>, E> {
        match (position(self.names, self.next, name), self.only) {
            (None, Some(names)) => Err(E::unknown_field(name, names)),
            (at, _) => Ok(at),
        }
    }
}

struct VariantName(&'static [&'static str]);

impl Visitor<'_> for VariantName {
    yields!(usize, self expects "variant identifier");

    fn visit_str<E: Error>(self, name: &str) -> Result<usize, E> {
        position(self.0, 0, name).ok_or_else(|| E::unknown_variant(name, self.0))
    }

    fn visit_u64<E: Error>(self, index: u64) -> Result<usize, E> {
        usize::try_from(index).ok().filter(|index| *index < self.0.len()).ok_or_else(|| {
            let expected = format!("variant index 0 <= i < {}", self.0.len());
            E::invalid_value(Unexpected::Unsigned(index), &&*expected)
        })
    }
}

struct Enum<'a>(&'static Names, &'a mut dyn VariantSlot);

impl<'de> Visitor<'de> for Enum<'_> {
    yields!((), self expects "enum {}", self.0.name);

    fn visit_enum<A: EnumAccess<'de>>(self, from: A) -> Result<(), A::Error> {
        let (index, fields) = from.variant_seed(Identifier(VariantName(self.0.parts)))?;
        let mut source = Once::new(fields, read_variant::<A::Variant>);
        let decoded = self.1.fill(index, &mut source);
        source.result(decoded)?;
        // A variant without fields has read nothing.
        source.input.map_or(Ok(()), VariantAccess::unit_variant)
    }
}

struct Any<'a, 'b>(List<'a>, Struct<'a, 'b>);

impl<'de> Visitor<'de> for Any<'_, '_> {
    yields!(Found, self expects "{}", self.1.expected);

    fn visit_str<E: Error>(self, text: &str) -> Result<Found, E> {
        Ok(Found::Text(text.to_owned()))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Found, E> {
        Ok(Found::Number(number))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Found, A::Error> {
        self.0.visit_seq(items).map(|()| Found::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Found, A::Error> {
        self.1.visit_map(entries).map(|()| Found::Struct)
    }
}
