//! What a check sends beside its question: header fields and a user. Secrets are named by the file that holds them, so
//! that their values never enter the log.

use biplane_wire::decode::{Found, Want};
use biplane_wire::shape::{Names, Presence, Record};
use biplane_wire::{Data, Decode, Decoded, Encode, Sink, Source, impl_serde};

use crate::kernel::domain::sorted::SortedMap;

/// The value of a header field that a check sends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FieldValue {
    /// This text.
    Text(String),
    /// What a file holds. Each node reads its own.
    File {
        /// An absolute path.
        file: String,
        /// Sent before it, for example `Bearer `.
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

/// Without the name of the variant.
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

/// A user and a password (RFC 7617).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct BasicAuth {
    /// The user.
    pub user: String,
    /// The absolute path of the file that holds the password. Each node reads its own.
    pub password_file: String,
}

/// What a check sends beside its question.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct RequestFields {
    /// Header fields by their names, which are lower case.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub headers: SortedMap<String, FieldValue>,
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
