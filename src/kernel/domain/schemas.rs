//! The JSON schemas that cannot be derived.

use std::borrow::Cow;
use std::collections as standard;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::reason::{Reason, Reasons};
use super::sorted::{SortedMap, SortedSet};

/// The schema is a string, because the API exposes a `Reason` field only after [`Reasons::render`].
impl JsonSchema for Reason {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        String::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        String::json_schema(generator)
    }
}

impl JsonSchema for Reasons {
    fn schema_name() -> Cow<'static, str> {
        "Reasons".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let reason = json_schema!({
            "type": "object",
            "required": ["kind", "fields"],
            "properties": {
                "kind": { "type": "string", "description": "A stable name. Later versions add kinds." },
                "fields": {
                    "type": "object",
                    "description": "Each is a string, a number, a list or another reason. Empty fields are left out.",
                },
            },
        });
        json_schema!({
            "type": "object",
            "description": "The structured form of text fields, by field name. Plain text has no entry. A list of texts has a list in the same order.",
            "additionalProperties": {
                "anyOf": [reason, { "type": "array", "items": { "anyOf": [reason, { "type": "string" }] } }],
            },
        })
    }
}

macro_rules! schema_of {
    ($ours:ident as $theirs:ident<$($parameter:ident),+>) => {
        #[allow(clippy::disallowed_types, reason = "only its schema is used")]
        impl<$($parameter: JsonSchema),+> JsonSchema for $ours<$($parameter),+> {
            fn inline_schema() -> bool {
                standard::$theirs::<$($parameter),+>::inline_schema()
            }

            fn schema_name() -> Cow<'static, str> {
                standard::$theirs::<$($parameter),+>::schema_name()
            }

            fn schema_id() -> Cow<'static, str> {
                standard::$theirs::<$($parameter),+>::schema_id()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                standard::$theirs::<$($parameter),+>::json_schema(generator)
            }
        }
    };
}

schema_of!(SortedMap as BTreeMap<K, V>);
schema_of!(SortedSet as BTreeSet<T>);
