//! The JSON schemas that cannot be derived.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::reason::{Reason, Reasons};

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
