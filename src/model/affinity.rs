//! How gateways tell the users of a group apart while both planes have a share of them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::PlaneName;

/// The part of an HTTP request that identifies its user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum StickyKey {
    /// The cookie with this name.
    Cookie(String),
    /// The header with this name, in lower case.
    Header(String),
}

impl fmt::Display for StickyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cookie(name) => write!(f, "cookie {name}"),
            Self::Header(name) => write!(f, "header {name}"),
        }
    }
}

/// The keys `sticky` and `pin` of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Affinity {
    /// What identifies a user. If it is absent, or a request lacks it, the client's address does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sticky: Option<StickyKey>,
    /// The plane of each pinned user: a value of `sticky`, or an IP address if there is no `sticky`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pins: BTreeMap<String, PlaneName>,
}

impl Affinity {
    /// Returns whether users are told apart by address, and none is pinned.
    pub fn is_default(&self) -> bool {
        self.sticky.is_none() && self.pins.is_empty()
    }

    /// Returns the plane to which a user is pinned. `key` is the request's value of `sticky`.
    pub fn pinned(&self, address: IpAddr, key: Option<&[u8]>) -> Option<&PlaneName> {
        match self.sticky {
            _ if self.pins.is_empty() => None,
            Some(_) => self.pins.get(str::from_utf8(key?).ok()?),
            None => self.pins.get(&address.to_canonical().to_string()),
        }
    }
}
