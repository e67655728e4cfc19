//! Encodings of fields, for `#[serde(with)]`.

use serde_with::json::JsonString;
use serde_with::{As, Same, Seq};

/// Encodes a value as JSON text inside a format without field names, such as postcard. Such a
/// format cannot decode a type that omits some fields when serialised.
pub type AsText = As<JsonString>;

/// Encodes a map with non-string keys as a JSON list of pairs.
pub type Pairs = As<Seq<(Same, Same)>>;
