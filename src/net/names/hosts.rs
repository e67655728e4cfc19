//! Parses `/etc/hosts`. See hosts(5).

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6};

/// The addresses of each name in a hosts file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Hosts(HashMap<String, Vec<SocketAddr>>);

impl Hosts {
    /// Parses a hosts file. Invalid lines are skipped, as the C library does.
    pub(super) fn read(text: &str) -> Self {
        let mut all: HashMap<String, Vec<SocketAddr>> = HashMap::new();
        for line in text.lines() {
            let line = line.split_once('#').map_or(line, |(line, _)| line);
            let mut words = line.split_whitespace();
            let Some(address) = words.next().and_then(|word| address(word, 0)) else { continue };
            for name in words {
                let known = all.entry(bare(name).to_ascii_lowercase()).or_default();
                if !known.contains(&address) {
                    known.push(address);
                }
            }
        }
        Self(all)
    }

    /// Returns the addresses of a lower-case name, with port 0.
    pub(super) fn get(&self, name: &str) -> Option<&[SocketAddr]> {
        self.0.get(bare(name)).map(Vec::as_slice)
    }
}

/// Strips the trailing dot of a fully qualified name.
pub(super) fn bare(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}

/// Parses an IP address. A link-local one may end with `%ZONE` (RFC 4007, section 11).
pub(super) fn address(text: &str, port: u16) -> Option<SocketAddr> {
    let Some((ip, zone)) = text.split_once('%') else {
        return text.parse::<IpAddr>().ok().map(|ip| SocketAddr::new(ip, port));
    };
    let ip: Ipv6Addr = ip.parse().ok()?;
    let scope = zone.parse().ok().or_else(|| interface(zone))?;
    Some(SocketAddrV6::new(ip, port, 0, scope).into())
}

fn interface(name: &str) -> Option<u32> {
    let socket = std::net::UdpSocket::bind((std::net::Ipv4Addr::LOCALHOST, 0)).ok()?;
    rustix::net::netdevice::name_to_index(&socket, name).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_file_is_case_insensitive_and_merges_addresses() {
        let text = "127.0.0.1 localhost\r\n# 192.0.2.9 web\n192.0.2.1\tWeb.Test web #old\n\
                    2001:db8::1 web.test\n192.0.2.1 web\nnonsense web\n  192.0.2.3 other.test.\nfe80::1%1 near\n";
        let hosts = Hosts::read(text);
        let found = |name: &str| -> Vec<String> {
            let found = hosts.get(name).unwrap_or_default();
            found.iter().map(|address| address.ip().to_string()).collect()
        };
        assert_eq!(found("localhost"), ["127.0.0.1"]);
        assert_eq!(found("web.test"), ["192.0.2.1", "2001:db8::1"]);
        assert_eq!(found("web.test."), ["192.0.2.1", "2001:db8::1"]);
        assert_eq!(found("web"), ["192.0.2.1"]);
        assert_eq!(found("other.test"), ["192.0.2.3"]);
        assert_eq!(found("old"), Vec::<String>::new());
        let near: SocketAddr = SocketAddrV6::new("fe80::1".parse().unwrap(), 0, 0, 1).into();
        assert_eq!(hosts.get("near"), Some(&[near][..]));
        assert_eq!(address("fe80::1%lo", 53), address("fe80::1%1", 53));
        assert_eq!(address("fe80::1%no-such-link", 53), None);
    }
}
