//! Validated name types. A name is 1–63 characters of `a–z 0–9 -` that starts and ends with a
//! letter or digit, so it fits a DNS label (RFC 1035, section 2.3.1; RFC 1123 allows a leading
//! digit).

use std::borrow::Borrow;
use std::fmt;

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

macro_rules! names {
    ($($(#[$doc:meta])* $name:ident)*) => {$(
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(SmolStr);

        impl $name {
            /// Validates `text` as a name.
            pub fn new(text: &str) -> Result<Self, NameError> {
                if is_name(text) { Ok(Self(SmolStr::new(text))) } else { Err(NameError(text.to_owned())) }
            }

            pub fn as_str(&self) -> &str {
                &self.0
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
                name.0.as_str().to_owned()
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
                to.serialize_str(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from_text::deserialize(from, "a name", Self::new)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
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
}
