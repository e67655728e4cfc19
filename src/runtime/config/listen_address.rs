//! Reads an address at which a process listens.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use rustix::io::Errno;
use rustix::net::{AddressFamily, SocketType};

/// Parses `ADDRESS:PORT`. `[::]` stands for every address of the host, so it becomes `0.0.0.0` on a
/// kernel without IPv6. One file then works on every node of a Kubernetes cluster.
pub(super) fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let lacks_ipv6 = || {
        let opened = rustix::net::socket(AddressFamily::INET6, SocketType::DGRAM, None);
        opened.is_err_and(|error| error == Errno::AFNOSUPPORT)
    };
    biplane_config::cluster::socket(text).map(|address| usable(address, lacks_ipv6))
}

fn usable(address: SocketAddr, lacks_ipv6: impl FnOnce() -> bool) -> SocketAddr {
    if address.ip() == Ipv6Addr::UNSPECIFIED && lacks_ipv6() {
        return SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port()));
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_address_of_all_interfaces_falls_back_to_ipv4() {
        let on = |text: &str, lacks| usable(text.parse().unwrap(), || lacks).to_string();
        assert_eq!(on("[::]:53", true), "0.0.0.0:53");
        assert_eq!(on("[::]:53", false), "[::]:53");
        assert_eq!(on("[2001:db8::1]:53", true), "[2001:db8::1]:53");
    }
}
