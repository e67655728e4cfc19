//! The settings of a DNS zone, as configured in the cluster file.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use biplane_model::{GroupName, PlaneName};
use serde::{Deserialize, Serialize};

use super::records::{DomainName, Fixed};

/// How a controller answers for a zone while it is cut off from the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CutOff {
    /// Keep serving the last known records, in the spirit of RFC 8767.
    ServeStale,
    /// Answer SERVFAIL after being cut off for this long.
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
    /// Seconds between a secondary's retries.
    pub retry: u32,
    /// Seconds after which a secondary stops answering.
    pub expire: u32,
    /// Seconds for which a negative answer is cached (RFC 2308).
    pub negative_ttl: u32,
}

/// A name server of the zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameServer {
    pub name: DomainName,
    /// The server's addresses, published only if its name is inside the zone.
    pub addresses: Vec<IpAddr>,
}

/// A name that follows a group's route. On each plane it has addresses or an alias.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneName {
    /// The full name. `*.NAME` matches all names below `NAME` that do not exist.
    pub name: DomainName,
    /// The group whose route the name follows.
    pub group: GroupName,
    /// Addresses by plane. Never empty for a plane without an alias.
    pub addresses: BTreeMap<PlaneName, Vec<IpAddr>>,
    /// CNAME targets by plane, served instead of addresses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub aliases: BTreeMap<PlaneName, DomainName>,
    /// Whether `addresses` are the group's `gateways`, so that an answer has those of both planes.
    /// Since ruleset 14.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_gateways: bool,
}

impl ZoneName {
    /// Returns whether the name has the form `*.NAME`.
    pub fn is_wildcard(&self) -> bool {
        self.name.starts_with("*.")
    }
}

/// A zone for which every controller is authoritative.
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
    /// Static records, which follow no route.
    #[serde(default, skip_serializing_if = "Fixed::is_usual")]
    pub fixed: Fixed,
    /// The behaviour while the controller is cut off from the quorum.
    pub cut_off: CutOff,
}
