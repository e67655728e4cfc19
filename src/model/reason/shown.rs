//! How the API exposes reasons. Each `Reason` field of an object is sent as rendered text. The
//! object's `reasons` field maps the names of those fields to their structured form (kind and
//! fields), for programs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::field::Field;
use super::value::Reason;

/// The structured form of an object's text fields, by field name. The map is filled only for API
/// responses, and is always empty in the replicated state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reasons(BTreeMap<String, Reason>);

impl Reasons {
    /// Creates the structured form for an object with a single text field.
    pub fn of(name: &str, reason: &dyn Field) -> Self {
        Self::default().and(name, reason)
    }

    /// Adds the field `name`, unless it is plain text.
    pub fn and(mut self, name: &str, reason: &dyn Field) -> Self {
        let reason = reason.reason();
        if reason.has_kind() {
            self.0.insert(name.to_owned(), reason);
        }
        self
    }

    /// Replaces `field` with its rendered text, and stores its structured form under `name`.
    pub fn render(&mut self, name: &str, field: &mut Reason) {
        if field.as_text().is_none() {
            let text = field.to_string().into();
            self.0.insert(name.to_owned(), std::mem::replace(field, text));
        }
    }

    /// Returns the structured form of the field `name`.
    pub fn get(&self, name: &str) -> Option<&Reason> {
        self.0.get(name)
    }

    /// Returns the field `name` as a reason: its structured form, or else `shown`, its text.
    pub fn reason(&self, name: &str, shown: &str) -> Reason {
        self.get(name).cloned().unwrap_or_else(|| shown.into())
    }

    /// Like [`Self::reason`], for each text of a list.
    pub fn list(&self, name: &str, shown: &[String]) -> Vec<Reason> {
        let structured = self.get(name).map(Reason::items).unwrap_or_default();
        let rest = shown.iter().skip(structured.len()).map(|text| text.as_str().into());
        structured.iter().cloned().chain(rest).collect()
    }

    /// Returns whether every field is plain text.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
