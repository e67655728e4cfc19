//! Records that follow no group, as the cluster file has them.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

/// Lower-case domain name without a trailing dot, every label 1–63 octets, 253 octets at most.
/// `config` checks it; below it is taken as given.
pub type DomainName = String;

/// TTL of what does not move, in seconds, unless the file says another: an hour.
pub const FIXED_TTL: u32 = 3600;

/// What of a zone follows no group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fixed {
    /// TTL in seconds of NS, SOA, the name servers' addresses, and of records without one of their own.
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
    /// Whether a zone has it without a word in the file.
    pub fn is_usual(&self) -> bool {
        is_usual_ttl(&self.ttl) && self.records.is_empty()
    }
}

const fn usual_ttl() -> u32 {
    FIXED_TTL
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it")]
const fn is_usual_ttl(ttl: &u32) -> bool {
    *ttl == FIXED_TTL
}

/// The records of one type at one name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FixedSet {
    /// Their TTL in seconds; [`Fixed::ttl`] when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<u32>,
    /// The records.
    pub data: FixedData,
}

/// Records of one type, never none of them. Names are full names; an empty one is the root (`.`), "no host".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FixedData {
    /// IPv4 addresses.
    A(Vec<Ipv4Addr>),
    /// IPv6 addresses.
    Aaaa(Vec<Ipv6Addr>),
    /// The name that this one stands for.
    Cname(DomainName),
    /// Servers that answer from this name down: a delegation.
    Ns(Vec<DomainName>),
    /// Who takes mail.
    Mx(Vec<Mx>),
    /// Texts: each is one record, of one or more strings. A string may be longer than the 255 octets of the wire.
    Txt(Vec<Vec<String>>),
    /// Who may issue certificates.
    Caa(Vec<Caa>),
    /// Where a service is.
    Srv(Vec<Srv>),
}

/// A mail exchanger (RFC 1035, section 3.3.9).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mx {
    /// The lowest is tried first.
    pub preference: u16,
    /// The host; the root: no mail is taken (RFC 7505).
    pub exchange: DomainName,
}

/// A certification authority's authorisation (RFC 8659).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caa {
    /// 128: an authority that does not know the tag must not issue.
    pub flags: u8,
    /// `issue`, `issuewild`, `iodef` and others: letters and digits.
    pub tag: String,
    /// The tag's value.
    pub value: String,
}

/// Where a service is (RFC 2782).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Srv {
    /// The lowest is tried first.
    pub priority: u16,
    /// Among those of one priority: its part of the clients.
    pub weight: u16,
    /// The port.
    pub port: u16,
    /// The host; the root: there is no such service.
    pub target: DomainName,
}

/// The types, as the keys of the file name them.
pub const RECORD_TYPES: [&str; 8] = ["a", "aaaa", "cname", "ns", "mx", "txt", "caa", "srv"];

impl FixedData {
    /// The type: one of [`RECORD_TYPES`].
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

    /// The names that the records lead to.
    pub fn targets(&self) -> Vec<&DomainName> {
        match self {
            Self::A(_) | Self::Aaaa(_) | Self::Txt(_) | Self::Caa(_) => Vec::new(),
            Self::Cname(target) => vec![target],
            Self::Ns(servers) => servers.iter().collect(),
            Self::Mx(all) => all.iter().map(|mx| &mx.exchange).collect(),
            Self::Srv(all) => all.iter().map(|srv| &srv.target).collect(),
        }
    }

    /// Each record as a zone file and the cluster file write it.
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

/// A full name with its final dot.
pub fn absolute(name: &str) -> String {
    format!("{name}.")
}

/// Whether a text without quotes is read as it is: see `config`.
fn is_plain(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_graphic() && first != '"') && text.trim() == text
}

/// A string in the quotes of a zone file (RFC 1035, section 5.1).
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
