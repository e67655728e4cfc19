//! Static DNS records from the cluster file, which do not depend on any route.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

/// A lower-case domain name without a trailing dot, with labels of 1–63 octets and at most 253
/// octets in total. `config` validates this, and lower layers rely on it.
pub type DomainName = String;

/// Default TTL of records that do not follow a route, in seconds.
pub const FIXED_TTL: u32 = 3600;

/// The static part of a zone, which does not depend on any route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fixed {
    /// TTL in seconds of NS and SOA records, of the name servers' addresses, and of static records
    /// without their own TTL.
    #[serde(default = "usual_ttl", skip_serializing_if = "is_usual_ttl")]
    pub ttl: u32,
    /// Records by full name; one set of each type.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub records: BTreeMap<DomainName, Vec<FixedSet>>,
}

impl Default for Fixed {
    fn default() -> Self {
        Self { ttl: FIXED_TTL, records: BTreeMap::new() }
    }
}

impl Fixed {
    /// Returns whether this equals the default.
    pub fn is_usual(&self) -> bool {
        is_usual_ttl(&self.ttl) && self.records.is_empty()
    }
}

const fn usual_ttl() -> u32 {
    FIXED_TTL
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_usual_ttl(ttl: &u32) -> bool {
    *ttl == FIXED_TTL
}

/// The records of one type at one name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FixedSet {
    /// The TTL in seconds. Defaults to [`Fixed::ttl`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<u32>,
    pub data: FixedData,
}

/// A non-empty list of records of one type. Names are fully qualified, and an empty name is the
/// root (`.`), meaning "no host".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FixedData {
    /// IPv4 addresses.
    A(Vec<Ipv4Addr>),
    /// IPv6 addresses.
    Aaaa(Vec<Ipv6Addr>),
    /// The canonical name.
    Cname(DomainName),
    /// The name servers to which this name is delegated.
    Ns(Vec<DomainName>),
    /// Mail exchangers.
    Mx(Vec<Mx>),
    /// Text records, each of one or more strings. A string may exceed the wire format's 255 octets.
    Txt(Vec<Vec<String>>),
    /// The authorities that may issue certificates.
    Caa(Vec<Caa>),
    /// Service locations.
    Srv(Vec<Srv>),
}

/// A mail exchanger (RFC 1035, section 3.3.9).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mx {
    /// Lower values are tried first.
    pub preference: u16,
    /// The mail host. The root means that the domain accepts no mail (RFC 7505).
    pub exchange: DomainName,
}

/// A certification authority authorisation (RFC 8659).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caa {
    /// With 128 (critical), an authority that does not know the tag must not issue.
    pub flags: u8,
    /// A tag of letters and digits, such as `issue`, `issuewild` or `iodef`.
    pub tag: String,
    pub value: String,
}

/// A service location (RFC 2782).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Srv {
    /// Lower values are tried first.
    pub priority: u16,
    /// The relative share of clients among records of equal priority.
    pub weight: u16,
    pub port: u16,
    /// The host. The root means that the service is not available.
    pub target: DomainName,
}

/// The record types, as keys of the cluster file.
pub const RECORD_TYPES: [&str; 8] = ["a", "aaaa", "cname", "ns", "mx", "txt", "caa", "srv"];

impl FixedData {
    /// Returns the record type, one of [`RECORD_TYPES`].
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::A(_) => "a",
            Self::Aaaa(_) => "aaaa",
            Self::Cname(_) => "cname",
            Self::Ns(_) => "ns",
            Self::Mx(_) => "mx",
            Self::Txt(_) => "txt",
            Self::Caa(_) => "caa",
            Self::Srv(_) => "srv",
        }
    }

    /// Returns the names that the records point to.
    pub fn targets(&self) -> Vec<&DomainName> {
        match self {
            Self::A(_) | Self::Aaaa(_) | Self::Txt(_) | Self::Caa(_) => Vec::new(),
            Self::Cname(target) => vec![target],
            Self::Ns(servers) => servers.iter().collect(),
            Self::Mx(all) => all.iter().map(|mx| &mx.exchange).collect(),
            Self::Srv(all) => all.iter().map(|srv| &srv.target).collect(),
        }
    }

    /// Formats each record as in a zone file or the cluster file.
    pub fn to_texts(&self) -> Vec<String> {
        fn texts<T>(all: &[T], text: impl Fn(&T) -> String) -> Vec<String> {
            all.iter().map(text).collect()
        }
        match self {
            Self::A(all) => texts(all, ToString::to_string),
            Self::Aaaa(all) => texts(all, ToString::to_string),
            Self::Cname(target) => vec![absolute(target)],
            Self::Ns(all) => texts(all, |server| absolute(server)),
            Self::Mx(all) => {
                texts(all, |mx| format!("{} {}", mx.preference, absolute(&mx.exchange)))
            }
            Self::Txt(all) => texts(all, |strings| match &strings[..] {
                [text] if is_plain(text) => text.clone(),
                _ => strings.iter().map(|text| quoted(text)).collect::<Vec<_>>().join(" "),
            }),
            Self::Caa(all) => {
                texts(all, |caa| format!("{} {} {}", caa.flags, caa.tag, quoted(&caa.value)))
            }
            Self::Srv(all) => texts(all, |srv| {
                let Srv { priority, weight, port, target } = srv;
                format!("{priority} {weight} {port} {}", absolute(target))
            }),
        }
    }
}

/// Returns `name` with a trailing dot.
pub fn absolute(name: &str) -> String {
    format!("{name}.")
}

/// Returns whether `config` would read `text` back unchanged without quotes.
fn is_plain(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_graphic() && first != '"') && text.trim() == text
}

/// Quotes a string for a zone file (RFC 1035, section 5.1).
fn quoted(text: &str) -> String {
    let mut quoted = String::from("\"");
    for sign in text.chars() {
        match sign {
            '"' | '\\' => quoted.extend(['\\', sign]),
            _ if sign.is_ascii_control() => quoted.push_str(&format!("\\{:03}", u32::from(sign))),
            _ => quoted.push(sign),
        }
    }
    quoted.push('"');
    quoted
}
