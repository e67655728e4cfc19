//! Templates of alarm messages, with `${…}` placeholders for the fields. In a JSON template, values
//! are escaped so that they stay inside their quotes.

use serde_json::Value;

/// The placeholders that a template may use.
const NAMES: [&str; 18] = [
    "alarm",
    "at",
    "cluster",
    "group",
    "id",
    "kind",
    "message",
    "phase",
    "plane",
    "raised_at",
    "severity",
    "sign",
    "subject",
    "team",
    "text",
    "timestamp",
    "token",
    "url",
];

/// The reason why a template is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    /// An unknown placeholder.
    #[error("there is no `${{{0}}}`: there are {list}", list = NAMES.join(", "))]
    Unknown(String),
    /// A `${` without its `}`.
    #[error("a `${{` has no `}}`")]
    Open,
    /// The template begins like JSON, but is not valid JSON once filled.
    #[error("it begins like JSON, but is not valid JSON: {0}")]
    Json(String),
    #[error("it is empty")]
    Empty,
}

/// Returns whether a template is treated as JSON.
pub fn is_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}

/// Replaces each placeholder with the result of `value`.
pub fn filled(text: &str, value: impl Fn(&str) -> String) -> Result<String, TemplateError> {
    let mut whole = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        let (name, after) = after.split_once('}').ok_or(TemplateError::Open)?;
        if !NAMES.contains(&name) {
            return Err(TemplateError::Unknown(name.to_owned()));
        }
        whole.push_str(before);
        let value = value(name);
        if is_json(text) {
            let quoted = Value::from(value).to_string();
            whole.push_str(&quoted[1..quoted.len() - 1]);
        } else {
            whole.push_str(&value);
        }
        rest = after;
    }
    whole.push_str(rest);
    Ok(whole)
}

/// Validates a template.
///
/// # Errors
/// Fails if it is empty, has an invalid placeholder, or begins like JSON without being valid JSON.
pub fn check(text: &str) -> Result<(), TemplateError> {
    if text.trim().is_empty() {
        return Err(TemplateError::Empty);
    }
    // Fill in plain text, so that a placeholder without quotes makes the JSON invalid.
    let filled = filled(text, |_| "words".to_owned())?;
    if is_json(text) {
        let read: Result<Value, _> = serde_json::from_str(&filled);
        read.map_err(|error| {
            let bare = "put quotes around each `${…}`";
            TemplateError::Json(format!("{error}; {bare}"))
        })?;
    }
    Ok(())
}
