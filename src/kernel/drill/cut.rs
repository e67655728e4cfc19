//! The connections that cross from one plane to the other, and the cut that stops them in a drill.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use biplane_model::{CutRound, Field, Network, Reason, Stamp, named, reasons};
use serde::{Deserialize, Serialize};

named! {
    /// The protocol of a connection.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Transport {
        /// TCP.
        Tcp = "tcp",
        /// UDP.
        Udp = "udp",
    }
}

named! {
    /// The version of IP.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum AddressFamily {
        /// IPv4.
        V4 = "IPv4",
        /// IPv6.
        V6 = "IPv6",
    }
}

impl AddressFamily {
    pub const fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }
}

/// What the agents have cut off.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CutExtent {
    /// The addresses of the other plane.
    pub networks: BTreeSet<Network>,
    /// The families in which every agent has seen its cut drop a real server's reply.
    pub proved: BTreeSet<AddressFamily>,
}

/// A server of one plane to which a host of the other plane connects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Crossing {
    /// The server's address and port.
    pub server: SocketAddr,
    /// The protocol.
    pub protocol: Transport,
}

impl fmt::Display for Crossing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.protocol {
            Transport::Tcp => self.server.fmt(f),
            Transport::Udp => write!(f, "{}/udp", self.server),
        }
    }
}

/// A crossing, with what is known to listen there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct NamedCrossing {
    /// The server.
    #[serde(flatten)]
    pub crossing: Crossing,
    /// The service of the cluster file at this address, or else the usual use of the port.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub service: String,
}

impl Field for NamedCrossing {
    fn reason(&self) -> Reason {
        reasons::crossing_named(&self.crossing.to_string(), &self.service)
    }
}

/// A key of `may_cross`: an address or a network, with one port or all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Exception {
    /// The servers.
    pub network: Network,
    /// Their port. Absent for all ports.
    pub port: Option<u16>,
}

impl Exception {
    pub fn of(address: IpAddr, port: u16) -> Self {
        Self { network: address.into(), port: Some(port) }
    }

    /// Returns the server, if the exception is for exactly one.
    pub fn server(&self) -> Option<SocketAddr> {
        let (address, _) = self.network.parts();
        self.port
            .filter(|_| self.network == Network::from(address))
            .map(|port| (address, port).into())
    }

    pub fn covers(&self, server: SocketAddr) -> bool {
        self.network.contains(server.ip()) && self.port.is_none_or(|port| port == server.port())
    }
}

impl FromStr for Exception {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // An IPv6 address has colons of its own, so it needs brackets before a port.
        let split = text.rsplit_once(':').filter(|(it, _)| it.ends_with(']') || !it.contains(':'));
        let Some((network, port)) = split else {
            return Ok(Self { network: text.parse()?, port: None });
        };
        let number = port.parse().ok().filter(|port| *port > 0);
        let port = number.ok_or_else(|| format!("`{port}` is not a port"))?;
        Ok(Self { network: network.trim_matches(['[', ']']).parse()?, port: Some(port) })
    }
}

impl fmt::Display for Exception {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (address, _) = self.network.parts();
        let is_host = self.network == Network::from(address);
        let network = if is_host { address.to_string() } else { self.network.to_string() };
        match (self.port, address) {
            (None, _) => f.write_str(&network),
            (Some(port), IpAddr::V4(_)) => write!(f, "{network}:{port}"),
            (Some(port), IpAddr::V6(_)) => write!(f, "[{network}]:{port}"),
        }
    }
}

/// The replies that a round of a drill drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum CutScope {
    /// Those of all crossings.
    All,
    /// None, so that broken pages can recover.
    Nothing,
    /// Those of one crossing, to find the pages that need it.
    Only(Crossing),
}

/// The cut of a running drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Cut {
    /// The round.
    pub round: CutRound,
    /// The replies that are dropped.
    pub scope: CutScope,
    /// When all agents had confirmed the round.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made: Option<Stamp>,
}

/// The standby plane's responses to the copies of one page in a round. Only requests that the active
/// plane has served count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PageCopies {
    /// The copies that got the active plane's status.
    pub served: u32,
    /// The other copies.
    pub failed: u32,
    /// The copies that were served since the last failure.
    pub in_a_row: u32,
    /// The status of the last failure. Absent if it had no response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// The milliseconds that a copy took, if the last failure was only a late response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_ms: Option<u64>,
}

/// A gateway's copies in one round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RoundCopies {
    /// The round.
    pub round: CutRound,
    /// The counts, by group and page.
    pub pages: super::Pages<PageCopies>,
}

/// The result of the copies of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", tag = "result")]
pub enum PageResult {
    /// The plane serves the page.
    Works,
    /// The plane does not serve the page.
    Fails {
        /// The status of the last failure. Absent if it had no response.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        status: Option<u16>,
    },
    /// The plane serves the page, but takes much longer than the active one.
    Slow {
        /// The time that a copy took.
        took_ms: u64,
    },
    /// A few copies failed.
    Doubtful,
    /// There were too few copies.
    Unsure,
}

impl PageResult {
    pub const fn fails(self) -> bool {
        matches!(self, Self::Fails { .. } | Self::Slow { .. })
    }
}

impl PageCopies {
    /// A page works after this many copies in a row were served.
    pub const ENOUGH: u32 = 3;

    /// Adds the counts of another gateway.
    pub fn add(&mut self, other: &Self) {
        self.served = self.served.saturating_add(other.served);
        self.failed = self.failed.saturating_add(other.failed);
        self.in_a_row = self.in_a_row.saturating_add(other.in_a_row);
        self.status = self.status.or(other.status);
        self.slow_ms = self.slow_ms.or(other.slow_ms);
    }

    /// Joins the counts of several gateways, or of several pages with one name. The copies of one that
    /// works must not hide those of one that does not.
    pub fn together(parts: &[Self]) -> Self {
        let mut sum = Self::default();
        parts.iter().for_each(|part| sum.add(part));
        let fails = |it: &Self| it.result(CutScope::All).fails();
        let troubled = parts.iter().filter(|it| fails(it) || (it.failed > 0 && it.in_a_row == 0));
        let worst = troubled.max_by_key(|it| (fails(it), it.failed));
        worst.copied().filter(|it| fails(it) || !fails(&sum)).unwrap_or(sum)
    }

    /// Judges the page. It may fail for a moment after a cut has ended.
    pub fn result(&self, scope: CutScope) -> PageResult {
        let (served, failed) = (u64::from(self.served), u64::from(self.failed));
        let rarely_fails = failed * 50 <= served || scope == CutScope::Nothing;
        if self.in_a_row >= Self::ENOUGH && rarely_fails {
            PageResult::Works
        } else if failed >= 2 && (failed * 3 >= served || (failed >= 3 && self.in_a_row == 0)) {
            let fails = PageResult::Fails { status: self.status };
            self.slow_ms.map_or(fails, |took_ms| PageResult::Slow { took_ms })
        } else if failed > 0 {
            PageResult::Doubtful
        } else {
            PageResult::Unsure
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exception_is_a_network_with_an_optional_port() {
        for (text, inside, outside) in [
            ("192.0.2.7:514", "192.0.2.7:514", "192.0.2.7:515"),
            ("192.0.2.0/24", "192.0.2.9:1", "192.0.3.9:1"),
            ("192.0.2.0/24:53", "192.0.2.9:53", "192.0.2.9:54"),
            ("2001:db8::7", "[2001:db8::7]:1", "[2001:db8::8]:1"),
            ("[2001:db8::/32]:53", "[2001:db8::7]:53", "[2001:db8::7]:54"),
        ] {
            let exception: Exception = text.parse().expect(text);
            let covers = |server: &str| exception.covers(server.parse().expect("a server"));
            assert!(covers(inside) && !covers(outside), "{text}");
            assert_eq!(exception.to_string(), text);
        }
        for wrong in ["", "logs:514", "192.0.2.7:0", "192.0.2.7:", "[::1]:x", "192.0.2.7:70000"] {
            assert!(wrong.parse::<Exception>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn busy_page_that_works_does_not_hide_its_neighbour() {
        let copies = |[served, failed, in_a_row]: [u32; 3]| PageCopies {
            served,
            failed,
            in_a_row,
            ..PageCopies::default()
        };
        let result = |parts: &[[u32; 3]]| {
            let parts = Vec::from_iter(parts.iter().copied().map(copies));
            PageCopies::together(&parts).result(CutScope::All)
        };
        assert!(result(&[[500, 0, 500], [0, 2, 0]]).fails());
        assert_eq!(result(&[[500, 0, 500], [0, 1, 0]]), PageResult::Doubtful);
        assert!(result(&[[0, 1, 0]; 2]).fails());
        assert_eq!(result(&[[1, 0, 1]; 3]), PageResult::Works);
    }

    #[test]
    fn page_counts_as_tested_only_with_enough_copies_and_hardly_a_failure() {
        let fails = PageResult::Fails { status: None };
        for ([served, failed, in_a_row], expected) in [
            ([3, 0, 3], PageResult::Works),
            ([100, 2, 3], PageResult::Works),
            ([2, 0, 2], PageResult::Unsure),
            ([0, 1, 0], PageResult::Doubtful),
            ([40, 2, 9], PageResult::Doubtful),
            ([0, 2, 0], fails),
            ([9, 3, 3], fails),
            // A cache has expired near the end.
            ([100, 3, 0], fails),
        ] {
            let copies = PageCopies { served, failed, in_a_row, ..PageCopies::default() };
            assert_eq!(copies.result(CutScope::All), expected, "{copies:?}");
        }
        let recovered = PageCopies { served: 3, failed: 5, in_a_row: 3, ..PageCopies::default() };
        assert_eq!(recovered.result(CutScope::Nothing), PageResult::Works);
    }
}
