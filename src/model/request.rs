//! Extra headers and credentials that a health check sends. Secrets are referenced by file path, so
//! their values never enter the log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The value of a request header that a health check sends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(untagged, expecting = "a header must be text or a file")]
pub enum FieldValue {
    /// A literal value.
    Text(String),
    /// The contents of a file, which each node reads locally.
    File {
        /// An absolute path.
        file: String,
        /// Text to send before the contents, for example `Bearer `.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        prefix: String,
    },
}

/// Credentials for HTTP Basic authentication (RFC 7617).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BasicAuth {
    pub user: String,
    /// The absolute path of the password file, which each node reads locally.
    pub password_file: String,
}

/// Extra headers and credentials for the request of a health check.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestFields {
    /// Headers by lower-case name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, FieldValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basic_auth: Option<BasicAuth>,
}

impl RequestFields {
    /// Returns the paths of all files from which secrets are read.
    pub fn secret_files(&self) -> impl Iterator<Item = &str> {
        let of_headers = self.headers.values().filter_map(|value| match value {
            FieldValue::Text(_) => None,
            FieldValue::File { file, .. } => Some(file.as_str()),
        });
        of_headers.chain(self.basic_auth.iter().map(|auth| auth.password_file.as_str()))
    }
}
