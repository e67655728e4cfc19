//! Serialises a reason (a structured explanation) as a string, a number, a list, or
//! `{"kind": …, "fields": {…}}`.
//!
//! Plain text is encoded exactly like a `String`. Decoding needs a self-describing format, so
//! commands, snapshots and checkpoints are JSON even inside postcard frames.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use super::value::{Node, Reason, Value};

impl Serialize for Reason {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Value::Text(text) => to.serialize_str(text),
            Value::Number(number) => to.serialize_u64(*number),
            Value::List(items) => to.collect_seq(items.iter()),
            Value::Kind(node) => {
                let mut to = to.serialize_struct("Reason", 2)?;
                to.serialize_field("kind", node.kind.as_str())?;
                to.serialize_field("fields", &FieldsOf(node))?;
                to.end()
            }
        }
    }
}

struct FieldsOf<'a>(&'a Node);

impl Serialize for FieldsOf<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.0.fields.iter().map(|(name, value)| (name.as_str(), value)))
    }
}

impl<'de> Deserialize<'de> for Reason {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Reader)
    }
}

struct Reader;

impl<'de> Visitor<'de> for Reader {
    type Value = Reason;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("text or a structured reason")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Reason, E> {
        Ok(text.into())
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Reason, E> {
        Ok(Reason(Value::Number(number)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Reason, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = seq.next_element()? {
            items.push(item);
        }
        Ok(Reason(Value::List(items.into())))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Reason, A::Error> {
        let (mut kind, mut fields) = (None, BTreeMap::<String, Reason>::new());
        while let Some(key) = map.next_key::<String>()? {
            match key.as_str() {
                "kind" => kind = Some(map.next_value::<String>()?),
                "fields" => fields = map.next_value()?,
                _ => _ = map.next_value::<IgnoredAny>()?,
            }
        }
        let kind = kind.ok_or_else(|| Error::missing_field("kind"))?;
        let fields = fields.into_iter().map(|(name, value)| (SmolStr::new(name), value));
        Ok(Reason::of_kind(kind.into(), fields.collect()))
    }
}
