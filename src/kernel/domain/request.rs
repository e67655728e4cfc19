//! Extra headers and credentials that a health check sends. Secrets are referenced by file path, so
//! their values never enter the log.

use biplane_wire::decode::{Found, Want};
use biplane_wire::shape::{Names, Presence, Record};
use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source, impl_serde};

use crate::kernel::domain::sorted::SortedMap;

/// The value of a request header that a health check sends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FieldValue {
    /// A literal value.
    Text(String),
    /// The contents of a file, which each node reads locally.
    File {
        /// An absolute path.
        file: String,
        /// Text to send before the contents, for example `Bearer `.
        prefix: String,
    },
}

const FILE: Record = Record {
    expected: "text or a file",
    names: &["file", "prefix"],
    presence: &[Presence::Required, Presence::Defaulted],
    closed: false,
};

impl_serde!(FieldValue);

/// Encodes the value untagged, without the variant name.
impl Encode for FieldValue {
    fn encode(&self, to: Sink<'_>) {
        match self {
            Self::Text(text) => text.encode(to),
            Self::File { file, prefix } => to(Data::Struct(
                &Names { name: "FieldValue", parts: FILE.names },
                &[Some(file), (!prefix.is_empty()).then_some(prefix)],
            )),
        }
    }
}

impl Decode for FieldValue {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let (mut found, mut file, mut prefix) = (Found::List, None, Some(String::new()));
        from.read(Want::Any(&mut found, &mut None::<()>, &FILE, &mut [&mut file, &mut prefix]))?;
        match found {
            Found::Text(text) => Some(Self::Text(text)),
            Found::Struct => Some(Self::File { file: file?, prefix: prefix? }),
            Found::Number(_) | Found::List => from.checked(Err("a header must be text or a file")),
        }
    }
}

/// Credentials for HTTP Basic authentication (RFC 7617).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct BasicAuth {
    pub user: String,
    /// The absolute path of the password file, which each node reads locally.
    pub password_file: String,
}

/// Extra headers and credentials for the request of a health check.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct RequestFields {
    /// Headers by lower-case name.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub headers: SortedMap<String, FieldValue>,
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
