//! What a check sends beside its question: header fields and a user. Secrets are named by the file that holds them, so
//! that their values never enter the log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The value of a header field that a check sends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(untagged, expecting = "a header must be text or a file")]
pub enum FieldValue {
    /// This text.
    Text(String),
    /// What a file holds. Each node reads its own.
    File {
        /// An absolute path.
        file: String,
        /// Sent before it, for example `Bearer `.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        prefix: String,
    },
}

/// A user and a password (RFC 7617).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BasicAuth {
    /// The user.
    pub user: String,
    /// The absolute path of the file that holds the password. Each node reads its own.
    pub password_file: String,
}

/// What a check sends beside its question.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestFields {
    /// Header fields by their names, which are lower case.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, FieldValue>,
    /// Who asks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basic_auth: Option<BasicAuth>,
}

impl RequestFields {
    /// The files that hold its secrets.
    pub fn secret_files(&self) -> impl Iterator<Item = &str> {
        let of_headers = self.headers.values().filter_map(|value| match value {
            FieldValue::Text(_) => None,
            FieldValue::File { file, .. } => Some(file.as_str()),
        });
        of_headers.chain(self.basic_auth.iter().map(|auth| auth.password_file.as_str()))
    }
}
