//! Builds the JSON values for the tables, strings and durations of the cluster file.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::span_words;
use serde_json::Value;

pub(super) fn table(entries: impl Iterator<Item = (String, Value)>) -> Value {
    // `collect` would instantiate a sort for each caller, which slows the build.
    let mut table = serde_json::Map::new();
    table.extend(entries);
    Value::Object(table)
}

pub(super) fn named<N: ToString, T>(all: &BTreeMap<N, T>, words: impl Fn(&T) -> Value) -> Value {
    table(all.iter().map(|(name, one)| (name.to_string(), words(one))))
}

/// Inserts `key` if `what` is `Some`.
pub(super) fn put(value: &mut Value, key: &str, what: Option<Value>) {
    if let (Some(table), Some(what)) = (value.as_object_mut(), what) {
        table.insert(key.to_owned(), what);
    }
}

pub(super) fn filled(text: &str) -> Option<Value> {
    (!text.is_empty()).then(|| Value::from(text))
}

pub(super) fn span(span: Duration) -> Value {
    Value::from(span_words(span))
}
