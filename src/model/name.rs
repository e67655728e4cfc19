//! Validated name types. A name is 1–63 characters of `a–z 0–9 -` that starts and ends with a
//! letter or digit, so it fits a DNS label (RFC 1035, section 2.3.1; RFC 1123 allows a leading
//! digit).

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::from_text;
#[cfg(feature = "schemas")]
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use smol_str::SmolStr;

/// The error for a string that is not a valid name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a name: use 1 to 63 of the characters a-z 0-9 and -, with a letter or digit at both ends"
)]
pub struct NameError(pub String);

fn is_name(text: &str) -> bool {
    let bytes = text.as_bytes();
    let inner = |b: &u8| b.is_ascii_lowercase() || b.is_ascii_digit() || *b == b'-';
    (1..=63).contains(&bytes.len())
        && bytes.iter().all(inner)
        && bytes.first() != Some(&b'-')
        && bytes.last() != Some(&b'-')
}

/// The text of a name, in the order of `str`. The state is ordered maps of names, so a large failover
/// compares millions of them. Most comparisons end at `key`.
#[derive(Clone, PartialEq, Eq)]
struct Text {
    /// The first [`KEY_CHARS`] characters, as the digits of a number.
    key: u64,
    text: SmolStr,
}

/// The base of a key: the 37 characters of names, and zero for the end of the name.
const KEY_BASE: u64 = 38;
/// Number of a name's characters that fit into the number by which names are compared.
const KEY_CHARS: usize = 12;

impl Text {
    fn new(name: &str) -> Self {
        let digit = |at| match name.as_bytes().get(at) {
            None => 0,
            Some(digit @ b'0'..=b'9') => digit - b'0' + 2,
            Some(letter @ b'a'..=b'z') => letter - b'a' + 12,
            Some(_) => 1,
        };
        let key = (0..KEY_CHARS).fold(0, |key, at| key * KEY_BASE + u64::from(digit(at)));
        Self { key, text: SmolStr::new(name) }
    }
}

impl Ord for Text {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match self.key.cmp(&other.key) {
            Ordering::Equal if !self.key.is_multiple_of(KEY_BASE) => self.text.cmp(&other.text),
            decided => decided,
        }
    }
}

impl PartialOrd for Text {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// `Borrow<str>` requires the hash of the text.
impl Hash for Text {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

macro_rules! names {
    ($($(#[$doc:meta])* $name:ident)*) => {$(
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Text);

        impl $name {
            /// Validates `text` as a name.
            pub fn new(text: &str) -> Result<Self, NameError> {
                if is_name(text) { Ok(Self(Text::new(text))) } else { Err(NameError(text.to_owned())) }
            }

            pub fn as_str(&self) -> &str {
                &self.0.text
            }
        }

        impl TryFrom<String> for $name {
            type Error = NameError;

            fn try_from(text: String) -> Result<Self, NameError> {
                Self::new(&text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.as_str().to_owned()
            }
        }

        #[cfg(feature = "schemas")]
        impl JsonSchema for $name {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "string", "pattern": "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$" })
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_str(&self.0.text)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from_text::deserialize(from, "a name", Self::new)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0.text
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0.text)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0.text)
            }
        }
    )*};
}

names! {
    /// The name of a plane, one of the two parallel copies of the stack.
    PlaneName
    /// The name of a site, the location of controllers and planes.
    SiteName
    /// The name of a service, which has endpoints on each plane.
    ServiceName
    /// The name of a group of services that move together.
    GroupName
    /// The name of a team, which owns groups.
    TeamName
    /// The name of a service's health check.
    CheckName
    /// The name of a controller.
    MemberName
    /// The name of a gateway, Biplane's own proxy.
    GatewayName
    /// The name of an API client, either a person or a program.
    PrincipalName
    /// The name of a lease holder: an agent or a gateway.
    HolderName
    /// The name of a machine that a fencing device can cut off.
    HostName
    /// The name of an alarm receiver: a webhook or a program.
    NotifyName
    /// The name of a fencing device.
    DeviceName
    /// The name of a freeze, a period without automatic switchovers.
    FreezeName
    /// The name of a safety rule, which restricts where several groups may be or in which order
    /// they move.
    RuleName
}

impl CheckName {
    /// The check of a database's service that fails only if the agent stays unready.
    pub const LASTING: &str = "agent-lasting";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_fit_a_dns_label() {
        for good in ["a", "east", "pay-2", "0x", &"a".repeat(63)] {
            assert!(GroupName::new(good).is_ok(), "{good}");
        }
        for bad in ["", "-a", "a-", "A", "a_b", "a.b", "ä", &"a".repeat(64)] {
            assert!(GroupName::new(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn names_have_the_order_of_their_texts() {
        let starts = [0, KEY_CHARS - 3, KEY_CHARS - 2, KEY_CHARS - 1, KEY_CHARS, 30];
        let ends = ["0", "9", "a", "z", "a-0", "a0", "a00", "a9", "aa", "az", "z-z", "zz", "zzz"];
        let texts = starts.iter().flat_map(|length| ends.map(|end| "z".repeat(*length) + end));
        let names: Vec<GroupName> = texts.map(|text| GroupName::new(&text).unwrap()).collect();
        for one in &names {
            for other in &names {
                assert_eq!(one.cmp(other), one.as_str().cmp(other.as_str()), "{one} {other}");
            }
        }
    }
}
