//! The target, request and result of a probe, which is one run of a health check.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize, Serializer};

use super::{Moment, ProbeKind};

/// A host and a port. The host is an IP address or a DNS name, which is resolved for each probe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "String")]
#[cfg_attr(feature = "schemas", schemars(into = "String"))]
pub struct Endpoint {
    /// An IP address, or a DNS name, which may end with a dot.
    pub host: String,
    /// The port number.
    pub port: u16,
}

impl Endpoint {
    /// Returns the host as an IP address, or `None` if it is a DNS name.
    pub fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }

    /// Returns the authority for an HTTP request. The default port is omitted, except after an IPv6
    /// address.
    pub fn authority(&self, tls: bool) -> String {
        let usual_port = if tls { 443 } else { 80 };
        if self.port == usual_port && !self.host.contains(':') {
            self.host.clone()
        } else {
            self.to_string()
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl Serialize for Endpoint {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl TryFrom<String> for Endpoint {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let wrong = || format!("`{text}` is not HOST:PORT, for example 192.0.2.10:443");
        let (host, port) = text.rsplit_once(':').ok_or_else(wrong)?;
        let bare = host.strip_prefix('[').and_then(|h| h.strip_suffix(']')).unwrap_or(host);
        let bracketed = bare.len() != host.len();
        let port: u16 = port.parse().map_err(|_| wrong())?;
        if bare.is_empty() || port == 0 || bare.contains(':') != bracketed {
            return Err(wrong());
        }
        let known = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':');
        if !bare.chars().all(known) {
            return Err(wrong());
        }
        Ok(Self { host: bare.to_owned(), port })
    }
}

/// The full description of a probe. Health checks with equal targets share one probe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProbeTarget {
    pub endpoint: Endpoint,
    pub kind: ProbeKind,
    /// Timeout for the whole probe.
    pub timeout: Duration,
}

/// The sequence number of a probe. A process never reuses one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ProbeId(pub u64);

/// The kernel's request to run a probe immediately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeOrder {
    /// An id that the result echoes.
    pub id: ProbeId,
    pub target: std::sync::Arc<ProbeTarget>,
    #[serde(default)]
    pub connection: ProbeConnection,
}

impl ProbeOrder {
    /// Returns the order for a probe with a connection of its own.
    pub const fn new(id: ProbeId, target: std::sync::Arc<ProbeTarget>) -> Self {
        Self { id, target, connection: ProbeConnection::Own }
    }
}

/// The connection that an HTTP probe uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProbeConnection {
    /// A new one, which closes with the probe.
    #[default]
    Own,
    /// A new one, which replaces the one that is kept for this target.
    Renewed,
    /// The one that is kept for this target, or else a new one.
    Kept,
}

/// The reason a probe failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeFault {
    /// The connection was refused.
    Refused,
    /// The probe did not finish within its timeout.
    TimedOut,
    /// Name resolution failed, with the given error.
    Unresolved(String),
    /// The connection broke, with the given error.
    Broken(String),
    /// The TLS handshake failed, with the given error.
    Tls(String),
    /// The response was not the expected one. The text describes both.
    WrongAnswer(String),
    /// This node could not run the probe (out of sockets, or over its limit). This is no evidence
    /// about the target.
    NotProbed(String),
}

impl ProbeFault {
    const WRONG_ANSWER: &str = "wrong answer";
    const NOT_PROBED: &str = "not probed";

    /// Returns whether `text` is the `Display` output of a [`Self::WrongAnswer`]. The log stores
    /// faults as text.
    pub fn is_wrong_answer(text: &str) -> bool {
        text.starts_with(Self::WRONG_ANSWER)
    }

    /// Returns whether an HTTP server has answered with this unexpected status.
    pub fn has_status(&self, status: u16) -> bool {
        matches!(self, Self::WrongAnswer(what) if what.starts_with(&format!("status {status}")))
    }

    /// Returns whether `text` is the `Display` output of a [`Self::NotProbed`].
    pub fn is_not_probed(text: &str) -> bool {
        text.starts_with(Self::NOT_PROBED)
    }
}

impl std::error::Error for ProbeFault {}

impl fmt::Display for ProbeFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused => f.write_str("connection refused"),
            Self::TimedOut => f.write_str("timed out"),
            Self::Unresolved(why) => write!(f, "name not resolved: {why}"),
            Self::Broken(how) => write!(f, "connection broke: {how}"),
            Self::Tls(why) => write!(f, "TLS: {why}"),
            Self::WrongAnswer(what) => write!(f, "{}: {what}", Self::WRONG_ANSWER),
            Self::NotProbed(why) => write!(f, "{}: {why}", Self::NOT_PROBED),
        }
    }
}

/// The duration of each stage of a probe. A stage that was not reached is zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeTimings {
    /// Time to establish the connection.
    pub connect: Duration,
    /// Duration of the TLS handshake.
    pub tls: Duration,
    /// Time from the request to the first byte of the response.
    pub first_byte: Duration,
    /// Duration of the whole probe.
    pub total: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeResult {
    /// The id of the `ProbeOrder`.
    pub id: ProbeId,
    /// Start time on this process's clock, read before the first packet was sent.
    pub began: Moment,
    pub outcome: Result<(), ProbeFault>,
    pub timings: ProbeTimings,
}

/// One sample from the result of a metrics query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricSample {
    /// The values of the two requested labels. A missing label is empty.
    pub labels: [String; 2],
    /// The value in millionths, or `None` if it is negative or not a number.
    pub millionths: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_round_trip_and_invalid_ones_are_rejected() {
        for text in ["192.0.2.1:80", "[2001:db8::1]:443", "shop.example:8080"] {
            let endpoint = Endpoint::try_from(text.to_owned()).expect("a good endpoint");
            assert_eq!(endpoint.to_string(), text);
        }
        for bad in ["", "a", "a:", ":80", "a:0", "a:70000", "2001:db8::1:443", "[a:80", "a b:80"] {
            assert!(Endpoint::try_from(bad.to_owned()).is_err(), "{bad}");
        }
    }
}
