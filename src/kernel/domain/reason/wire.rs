//! Serialises a reason as a string, a number, a list, or `{"kind": …, "fields": {…}}`.
//!
//! Plain text is encoded exactly like a `String`. Decoding needs a self-describing format, so
//! commands, snapshots and checkpoints are JSON even inside postcard frames.

use biplane_wire::decode::{Found, Want};
use biplane_wire::encode::Items;
use biplane_wire::shape::{Names, Presence, Record};
use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source, impl_serde};
use smol_str::SmolStr;

use super::value::{Node, Reason, Value};
use crate::kernel::domain::sorted::SortedMap;

const KIND: Record = Record {
    expected: "text or a structured reason",
    names: &["kind", "fields"],
    presence: &[Presence::Required, Presence::Defaulted],
    closed: false,
};

impl Encode for Reason {
    fn encode(&self, to: Sink<'_>) {
        match &self.0 {
            Value::Text(text) => to(Data::Text(text)),
            Value::Number(number) => number.encode(to),
            Value::List(items) => items.encode(to),
            Value::Kind(node) => to(Data::Struct(
                &Names { name: "Reason", parts: KIND.names },
                &[Some(&node.kind.as_str()), Some(&FieldsOf(node))],
            )),
        }
    }
}

impl Decode for Reason {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let (mut found, mut items) = (Found::List, Vec::new());
        let (mut kind, mut fields) = (None::<String>, Some(SortedMap::<String, Self>::new()));
        from.read(Want::Any(&mut found, &mut items, &KIND, &mut [&mut kind, &mut fields]))?;
        Some(match found {
            Found::Text(text) => text.as_str().into(),
            Found::Number(number) => Self(Value::Number(number)),
            Found::List => Self(Value::List(items.into())),
            Found::Struct => {
                let fields = fields?.into_iter().map(|(name, value)| (SmolStr::new(name), value));
                Self::of_kind(kind?.into(), fields.collect())
            }
        })
    }
}

impl_serde!(Reason);

struct FieldsOf<'a>(&'a Node);

impl Encode for FieldsOf<'_> {
    fn encode(&self, to: Sink<'_>) {
        to(Data::Map(self.0.fields.len(), self));
    }
}

impl Items for FieldsOf<'_> {
    fn each(&self, visit: &mut dyn FnMut(&dyn Encode)) {
        for (name, value) in &self.0.fields {
            visit(&name.as_str());
            visit(value);
        }
    }
}
