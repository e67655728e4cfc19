//! Assigns the demo's addresses from a block of a hundred loopback ports.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};

use crate::exit::Failure;

/// The controllers, in order.
pub(super) const NODES: [&str; 3] = ["a", "b", "c"];
/// The planes, in the order of the cluster file. The first is the preferred plane.
pub(super) const PLANES: [&str; 2] = ["east", "west"];
/// The services of each plane, in the order of their ports.
pub(super) const SERVICES: [&str; 3] = ["web", "cart", "pay"];

/// The numbers of the demo's gateways in `http` mode. The first gateway is in `tcp` mode.
pub(super) const HTTP_GATEWAYS: [u16; 2] = [2, 3];
/// First port of the demo's first port block, which the documentation uses.
const FIRST: u16 = 7400;
/// First port of the demo's last port block. It lies below the system's ephemeral ports.
const LAST: u16 = 32_000;
/// Offset of the port that a demo keeps bound while it runs, so that two demos never share a port
/// block.
const CLAIM: u16 = 99;

const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A reserved block of ports that were free when it was claimed.
#[derive(Debug)]
pub(super) struct Block {
    base: u16,
    _claim: TcpListener,
}

impl Block {
    /// Claims the first free block, starting at port 7400.
    pub(super) fn claim() -> Result<Self, Failure> {
        (FIRST..=LAST).step_by(100).find_map(Self::claim_at).ok_or_else(|| {
            Failure::failed(
                format!("no block of a hundred ports is free on loopback from {FIRST} to {LAST}"),
                "see which processes use them: ss -lntup",
            )
        })
    }

    fn claim_at(base: u16) -> Option<Self> {
        let claim = TcpListener::bind((LOCALHOST, base + CLAIM)).ok()?;
        let block = Self { base, _claim: claim };
        let free = block.tcp().all(|address| TcpListener::bind(address).is_ok())
            && (0..NODES.len()).all(|node| UdpSocket::bind(block.dns(node)).is_ok());
        free.then_some(block)
    }

    /// Returns every TCP address of the demo.
    fn tcp(&self) -> impl Iterator<Item = SocketAddr> + '_ {
        let nodes = (0..NODES.len()).flat_map(|n| [self.api(n), self.member(n), self.dns(n)]);
        let planes = (0..PLANES.len()).flat_map(move |plane| {
            (0..SERVICES.len()).map(move |service| self.service(plane, service))
        });
        let http = HTTP_GATEWAYS.map(|it| [self.http_gateway(it), self.http_gateway_admin(it)]);
        nodes
            .chain([self.gateway(), self.gateway_admin()])
            .chain(http.into_iter().flatten())
            .chain(planes)
    }

    /// Returns the first port of the block.
    pub(super) const fn base(&self) -> u16 {
        self.base
    }

    /// Returns the API address of a controller.
    pub(super) fn api(&self, node: usize) -> SocketAddr {
        self.of_node(0, node)
    }

    /// Returns the address at which the other controllers reach a controller.
    pub(super) fn member(&self, node: usize) -> SocketAddr {
        self.of_node(10, node)
    }

    /// Returns the DNS address of a controller.
    pub(super) fn dns(&self, node: usize) -> SocketAddr {
        self.of_node(20, node)
    }

    fn of_node(&self, ten: u16, node: usize) -> SocketAddr {
        let node = u16::try_from(node).expect("there are three controllers");
        SocketAddr::new(LOCALHOST, self.base + ten + 1 + node)
    }

    /// Returns the gateway address to which users connect.
    pub(super) fn gateway(&self) -> SocketAddr {
        SocketAddr::new(LOCALHOST, self.base + 80)
    }

    /// Returns the gateway's admin address.
    pub(super) fn gateway_admin(&self) -> SocketAddr {
        SocketAddr::new(LOCALHOST, self.base + 60)
    }

    /// Returns the address at which users reach one of the [`HTTP_GATEWAYS`].
    pub(super) const fn http_gateway(&self, number: u16) -> SocketAddr {
        SocketAddr::new(LOCALHOST, self.base + 80 + number)
    }

    /// Returns the admin address of one of the [`HTTP_GATEWAYS`].
    pub(super) const fn http_gateway_admin(&self, number: u16) -> SocketAddr {
        SocketAddr::new(LOCALHOST, self.base + 60 + number)
    }

    /// Returns the loopback IP address of a plane.
    pub(super) fn plane(plane: usize) -> Ipv4Addr {
        let plane = u8::try_from(plane).expect("there are two planes");
        Ipv4Addr::new(127, 0, 0, 11 + plane)
    }

    /// Returns the address of a service on a plane.
    pub(super) fn service(&self, plane: usize, service: usize) -> SocketAddr {
        let service = u16::try_from(service).expect("there are three services");
        SocketAddr::new(Self::plane(plane).into(), self.base + 90 + service)
    }

    /// Returns the address of a plane's database server, which takes the place of a service.
    pub(super) fn database(&self, plane: usize) -> SocketAddr {
        self.service(plane, 0)
    }

    /// Returns the address of a plane's agent, which takes the place of a service.
    pub(super) fn agent(&self, plane: usize) -> SocketAddr {
        self.service(plane, 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_demos_never_share_a_block() {
        let (a, b) = (Block::claim().unwrap(), Block::claim().unwrap());
        assert_ne!(a.base(), b.base());
        assert!(Block::claim_at(a.base()).is_none());
    }

    #[test]
    fn block_with_a_port_in_use_is_skipped() {
        let block = Block::claim().unwrap();
        let (base, dns) = (block.base(), block.dns(2));
        drop(block);
        let _taken = UdpSocket::bind(dns).unwrap();
        assert!(Block::claim_at(base).is_none());
    }

    #[test]
    fn first_block_uses_the_documented_ports() {
        let claim = TcpListener::bind("127.0.0.1:0").unwrap();
        let block = Block { base: FIRST, _claim: claim };
        let output =
            [block.api(0), block.member(1), block.dns(2), block.gateway(), block.service(1, 0)]
                .map(|address| address.to_string());
        let meant = [
            "127.0.0.1:7401",
            "127.0.0.1:7412",
            "127.0.0.1:7423",
            "127.0.0.1:7480",
            "127.0.0.12:7490",
        ];
        assert_eq!(output, meant);
    }
}
