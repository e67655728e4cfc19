//! Blocks of loopback ports, which let clusters run side by side without namespaces.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The offset of the port that stays bound to reserve a block.
const CLAIM: u16 = 99;

/// A block of ports that is reserved until it is dropped.
#[derive(Debug)]
pub struct PortBlock {
    first: u16,
    _claim: TcpListener,
}

impl PortBlock {
    /// Reserves `size` ports, at least a hundred. `range` must lie below the ephemeral ports.
    pub fn claim(range: Range<u16>, size: usize) -> Self {
        // A browser or a client can briefly outlive its cluster, so each search starts at a
        // different block.
        static CLAIMS: AtomicUsize = AtomicUsize::new(0);
        let start = std::process::id() as usize * 37 + CLAIMS.fetch_add(1, Ordering::Relaxed);
        let claim = |first: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, first + CLAIM)).ok();
        let blocks = range.step_by(size);
        (blocks.clone().cycle().skip(start % blocks.len()).take(blocks.len()))
            .find_map(|first| Some(Self { first, _claim: claim(first)? }))
            .expect("a free block of ports")
    }

    pub const fn port(&self, offset: u16) -> u16 {
        self.first + offset
    }

    pub fn local(&self, offset: u16) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.port(offset)))
    }

    pub fn api(&self, node: usize) -> SocketAddr {
        self.of_node(0, node)
    }

    pub fn member(&self, node: usize) -> SocketAddr {
        self.of_node(10, node)
    }

    pub fn dns(&self, node: usize) -> SocketAddr {
        self.of_node(20, node)
    }

    /// Returns the addresses that [`crate::cluster::file_head`] needs.
    pub fn on_loopback(&self, node: usize) -> [SocketAddr; 3] {
        [self.member(node), self.api(node), self.dns(node)]
    }

    fn of_node(&self, ten: u16, node: usize) -> SocketAddr {
        self.local(ten + 1 + u16::try_from(node).expect("three nodes"))
    }
}
