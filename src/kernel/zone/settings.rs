//! What the cluster file says of a zone.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::records::{DomainName, Fixed};
use crate::domain::{GroupName, PlaneName};

/// What a node answers for a zone after it has been cut off from the quorum for longer than a bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CutOff {
    /// Go on with the last known records (RFC 8767 in spirit).
    ServeStale,
    /// SERVFAIL after this long.
    Servfail(Duration),
}

/// The fields of the SOA record that an operator chooses (RFC 1035, section 3.3.13).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Soa {
    /// Primary name server.
    pub mname: DomainName,
    /// Mailbox of the person responsible, as a domain name.
    pub rname: DomainName,
    /// Seconds between a secondary's checks.
    pub refresh: u32,
    /// Seconds between its retries.
    pub retry: u32,
    /// Seconds after which it stops to answer.
    pub expire: u32,
    /// Seconds for which a negative answer is kept (RFC 2308).
    pub negative_ttl: u32,
}

/// A name server of the zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameServer {
    /// Its name.
    pub name: DomainName,
    /// Its addresses, for names inside the zone.
    pub addresses: Vec<IpAddr>,
}

/// A name that follows a group's route: on each plane it has addresses, or another name that it stands for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneName {
    /// The full name; `*.NAME` for all names below NAME that there are not.
    pub name: DomainName,
    /// The group whose route it follows.
    pub group: GroupName,
    /// Addresses by plane; never empty for a plane without an alias.
    pub addresses: BTreeMap<PlaneName, Vec<IpAddr>>,
    /// By plane, the name that is answered instead of addresses, as a CNAME.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub aliases: BTreeMap<PlaneName, DomainName>,
}

impl ZoneName {
    /// Whether it is `*.NAME`.
    pub fn is_wildcard(&self) -> bool {
        self.name.starts_with("*.")
    }
}

/// A zone that every controller serves with authority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneSettings {
    /// The apex.
    pub origin: DomainName,
    /// TTL of the names that follow a route, in seconds.
    pub ttl: u32,
    /// SOA fields.
    pub soa: Soa,
    /// NS records of the apex.
    pub name_servers: Vec<NameServer>,
    /// Names that follow a route.
    pub names: Vec<ZoneName>,
    /// What follows none.
    #[serde(default, skip_serializing_if = "Fixed::is_usual")]
    pub fixed: Fixed,
    /// When cut off from the quorum.
    pub cut_off: CutOff,
}

impl ZoneSettings {
    /// Whether a member that knows nothing but addresses of single names would answer otherwise.
    pub fn has_more_than_addresses(&self) -> bool {
        let newer = |name: &ZoneName| name.is_wildcard() || !name.aliases.is_empty();
        !self.fixed.is_usual() || self.names.iter().any(newer)
    }
}
