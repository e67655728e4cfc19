//! IP networks in CIDR notation, such as `192.0.2.0/24`, or single addresses.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An IP address with a prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(with = "String"))]
pub struct Network(IpNet);

impl Network {
    /// Returns whether the network contains `address`. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }

    /// Returns whether the networks have an address in common.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.contains(other.0.addr()) || other.contains(self.0.addr())
    }

    /// Returns the address and the prefix length.
    pub fn parts(&self) -> (IpAddr, u8) {
        (self.0.addr(), self.0.prefix_len())
    }
}

impl From<IpAddr> for Network {
    fn from(address: IpAddr) -> Self {
        Self(address.to_canonical().into())
    }
}

impl Serialize for Network {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Network {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        crate::from_text::deserialize(from, "a network", str::parse)
    }
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("`{text}` is not an IP address or a network");
        // The parser of `ipnet` refuses `10.0.0.0 / 8`, which stored cluster files may have.
        let Some((address, bits)) = text.split_once('/') else {
            return text.trim().parse::<IpAddr>().map(Self::from).map_err(|_| wrong());
        };
        let address = address.trim().parse().map_err(|_| wrong())?;
        let bits = bits.trim().parse().map_err(|_| wrong())?;
        let network = IpNet::new(address, bits).map_err(|_| wrong())?;
        // `::ffff:192.0.2.0/120` is 192.0.2.0/24.
        if let (narrow @ IpAddr::V4(_), bits @ 96..) =
            (network.addr().to_canonical(), network.prefix_len())
        {
            return IpNet::new(narrow, bits - 96).map(Self).map_err(|_| wrong());
        }
        Ok(Self(network))
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_that_releases_have_stored_are_read() {
        for text in ["10.0.0.0 / 8", "10.0.0.0/008"] {
            assert_eq!(text.parse::<Network>().unwrap().to_string(), "10.0.0.0/8");
        }
        assert!("010.0.0.0/8".parse::<Network>().is_err());
    }

    #[test]
    fn network_contains_plain_and_ipv4_mapped_addresses() {
        for (network, inside, outside) in [
            ("192.0.2.0/24", "192.0.2.255", "192.0.3.0"),
            ("192.0.2.7", "::ffff:192.0.2.7", "192.0.2.6"),
            ("0.0.0.0/0", "203.0.113.1", "2001:db8::1"),
            ("2001:db8::/32", "2001:db8:ffff::1", "2001:db9::1"),
            ("::/0", "::1", "127.0.0.1"),
            ("::ffff:192.0.2.0/120", "192.0.2.9", "192.0.3.9"),
        ] {
            let parsed: Network = network.parse().expect(network);
            assert!(parsed.contains(inside.parse().expect("an address")), "{network}: {inside}");
            assert!(!parsed.contains(outside.parse().expect("an address")), "{network}: {outside}");
        }
        for wrong in ["", "web", "192.0.2.0/33", "192.0.2.0/", "::/129", "192.0.2.0/-1", "1.2.3"] {
            assert!(wrong.parse::<Network>().is_err(), "{wrong}");
        }
    }
}
