//! Writes any [`Encode`] to a serde format, with the calls that serde's derive would make.

use serde::ser::{
    Error, SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleVariant,
};
use serde::{Serialize, Serializer};

use super::encode::{Data, Encode, Fields, Items};
use super::shape::Names;

impl Serialize for dyn Encode + '_ {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (mut to, mut written) = (Some(to), None);
        self.encode(&mut |data| {
            written = Some(write(data, to.take().expect("`encode` gives only one value")));
        });
        written.expect("`encode` gives a value")
    }
}

/// Structs and their variants have the same methods, but no common trait.
macro_rules! write_fields {
    ($to:expr, $names:expr, $fields:expr) => {{
        let mut to = $to;
        for (name, field) in $names.iter().zip($fields) {
            match field {
                Some(value) => to.serialize_field(name, *value)?,
                None => to.skip_field(name)?,
            }
        }
        to.end()
    }};
}

fn write<S: Serializer>(data: Data<'_>, to: S) -> Result<S::Ok, S::Error> {
    match data {
        Data::Unit(value) => value.serialize(to),
        Data::Bool(value) => value.serialize(to),
        Data::U8(value) => value.serialize(to),
        Data::U16(value) => value.serialize(to),
        Data::U32(value) => value.serialize(to),
        Data::U64(value) => value.serialize(to),
        Data::Usize(value) => value.serialize(to),
        Data::I32(value) => value.serialize(to),
        Data::I64(value) => value.serialize(to),
        Data::F64(value) => value.serialize(to),
        Data::Json(value) => value.serialize(to),
        Data::Duration(value) => value.serialize(to),
        Data::Ip(value) => value.serialize(to),
        Data::Ipv4(value) => value.serialize(to),
        Data::Ipv6(value) => value.serialize(to),
        Data::Socket(value) => value.serialize(to),
        Data::Text(text) => to.serialize_str(text),
        Data::Display(text) => to.collect_str(text),
        Data::Bytes(bytes) => to.serialize_bytes(bytes),
        Data::Option(None) => to.serialize_none(),
        Data::Option(Some(value)) => to.serialize_some(value),
        Data::List(len, items) => {
            let mut to = to.serialize_seq(Some(len))?;
            try_each(items, |item| to.serialize_element(item))?;
            to.end()
        }
        Data::Map(len, items) => {
            let (mut to, mut is_key) = (to.serialize_map(Some(len))?, false);
            try_each(items, |item| {
                is_key = !is_key;
                if is_key { to.serialize_key(item) } else { to.serialize_value(item) }
            })?;
            to.end()
        }
        Data::Tuple(items) => {
            let mut to = to.serialize_tuple(items.len())?;
            items.iter().try_for_each(|item| to.serialize_element(*item))?;
            to.end()
        }
        Data::Struct(names, fields) => {
            write_fields!(to.serialize_struct(names.name, present(fields))?, names.parts, fields)
        }
        Data::Flattened(names, fields) => {
            let mut to = to.serialize_map(None)?;
            write_flattened(names, fields, &mut to)?;
            to.end()
        }
        Data::Variant(names, index, fields) => write_variant(names, index, fields, to),
        Data::StructVariant(Names { name, parts }, index, names, fields) => {
            let (variant, len) = (parts[index as usize], present(fields));
            write_fields!(to.serialize_struct_variant(name, index, variant, len)?, names, fields)
        }
        Data::Error(why) => Err(Error::custom(why)),
    }
}

fn present(fields: Fields<'_>) -> usize {
    fields.iter().flatten().count()
}

/// Writes nothing after the first error.
fn try_each<E>(
    items: &dyn Items,
    mut write: impl FnMut(&dyn Encode) -> Result<(), E>,
) -> Result<(), E> {
    let mut written = Ok(());
    items.each(&mut |item| {
        if written.is_ok() {
            written = write(item);
        }
    });
    written
}

fn write_variant<S: Serializer>(
    Names { name, parts }: &Names,
    index: u32,
    fields: &[&dyn Encode],
    to: S,
) -> Result<S::Ok, S::Error> {
    let variant = parts[index as usize];
    match fields {
        [] => to.serialize_unit_variant(name, index, variant),
        [value] => to.serialize_newtype_variant(name, index, variant, *value),
        _ => {
            let mut to = to.serialize_tuple_variant(name, index, variant, fields.len())?;
            fields.iter().try_for_each(|field| to.serialize_field(*field))?;
            to.end()
        }
    }
}

fn write_flattened<M: SerializeMap>(
    names: &Names,
    fields: Fields<'_>,
    to: &mut M,
) -> Result<(), M::Error> {
    for (name, field) in names.parts.iter().zip(fields) {
        let Some(value) = *field else { continue };
        if !name.is_empty() {
            to.serialize_entry(name, value)?;
            continue;
        }
        let mut written = Ok(());
        value.encode(&mut |data| {
            let (Data::Struct(names, fields) | Data::Flattened(names, fields)) = data else {
                unreachable!("only a struct can be flattened into {}", names.name)
            };
            written = write_flattened(names, fields, to);
        });
        written?;
    }
    Ok(())
}
