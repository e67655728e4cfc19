//! The network address of a process of the cluster.

use std::fmt;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize, Serializer};

use super::Endpoint;

/// An IP address or a DNS name, and a port. A name is looked up for each new connection, so that a
/// process may come back at another address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "String")]
#[cfg_attr(feature = "schemas", schemars(with = "String"))]
pub enum Address {
    /// An IP address and a port.
    Socket(SocketAddr),
    /// A DNS name in lower case and a port.
    Named(Endpoint),
}

impl Address {
    /// Returns the socket address, or `None` for a DNS name.
    pub const fn socket(&self) -> Option<SocketAddr> {
        match self {
            Self::Socket(address) => Some(*address),
            Self::Named(_) => None,
        }
    }

    /// Returns whether this is a DNS name, which must be resolved.
    pub const fn is_named(&self) -> bool {
        matches!(self, Self::Named(_))
    }

    pub const fn port(&self) -> u16 {
        match self {
            Self::Socket(address) => address.port(),
            Self::Named(endpoint) => endpoint.port,
        }
    }

    /// Converts the address to an `Endpoint`, as health checks use it.
    pub fn endpoint(&self) -> Endpoint {
        match self {
            Self::Socket(address) => {
                Endpoint { host: address.ip().to_string(), port: address.port() }
            }
            Self::Named(endpoint) => endpoint.clone(),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(address) => address.fmt(f),
            Self::Named(endpoint) => endpoint.fmt(f),
        }
    }
}

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self::Socket(address)
    }
}

impl TryFrom<String> for Address {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if let Ok(address) = text.parse() {
            return Ok(Self::Socket(address));
        }
        let wrong = || {
            format!(
                "`{text}` is not HOST:PORT, for example 192.0.2.1:7410 or biplane-1.example.com:7410"
            )
        };
        let endpoint = Endpoint::try_from(text.clone()).map_err(|_| wrong())?;
        let host = endpoint.host.to_ascii_lowercase();
        // Reject text such as 192.0.2.256, which is neither a name nor an address.
        let last = host.rsplit('.').find(|label| !label.is_empty()).unwrap_or_default();
        let number = last.bytes().all(|byte| byte.is_ascii_digit());
        if number || host.contains(':') {
            return Err(wrong());
        }
        Ok(Self::Named(Endpoint { host, ..endpoint }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Address, String> {
        Address::try_from(text.to_owned())
    }

    #[test]
    fn ip_address_serialises_like_socket_addr() {
        for text in ["192.0.2.1:7410", "[2001:db8::1]:7410", "[fe80::1%2]:7410", "0.0.0.0:0"] {
            let socket: SocketAddr = text.parse().expect("an address");
            let address = read(text).expect("an address");
            assert_eq!(address.socket(), Some(socket));
            let json = serde_json::to_string(&socket).expect("text");
            assert_eq!(serde_json::to_string(&address).expect("text"), json);
            assert_eq!(serde_json::from_str::<Address>(&json).expect("the same"), address);
        }
    }

    #[test]
    fn dns_name_is_lowercased_and_invalid_addresses_are_refused() {
        let address = read("Biplane-1.Control.example:7410").expect("a name");
        assert_eq!(address.to_string(), "biplane-1.control.example:7410");
        assert!(address.is_named() && address.port() == 7410);
        for bad in
            ["192.0.2.256:7410", "1.2.3:80", "a", "a:", "a:x", "a b:1", "::1:80", "[::g]:1", ":1"]
        {
            assert!(read(bad).is_err(), "{bad}");
        }
    }
}
