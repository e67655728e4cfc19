//! Allocates a block of ports to a test cluster, and generates the cluster file that uses it.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicUsize, Ordering};

use biplane_harness::cluster::file_head;

use super::NAME;

/// The range of the blocks, each of a hundred ports. It is below the ephemeral ports, and above the
/// ports in the demo's documentation.
const FIRST: u16 = 20_000;
const LAST: u16 = 31_000;
/// The offset of the port that stays bound to reserve a block.
const CLAIM: u16 = 99;

const SERVICES: [&str; 3] = ["web", "cart", "pay"];

/// A reserved block of ports.
#[derive(Debug)]
pub(super) struct Ports {
    base: u16,
    _claim: TcpListener,
}

impl Ports {
    pub(super) fn claim() -> Self {
        let claim = |base: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, base + CLAIM)).ok();
        // A browser or a client can briefly outlive its cluster, so each search starts at a
        // different block.
        static CLAIMS: AtomicUsize = AtomicUsize::new(0);
        let blocks = (FIRST..LAST).step_by(100);
        let start = std::process::id() as usize * 37 + CLAIMS.fetch_add(1, Ordering::Relaxed);
        (blocks.clone().cycle().skip(start % blocks.len()).take(blocks.len()))
            .find_map(|base| Some(Self { base, _claim: claim(base)? }))
            .expect("a free block of ports")
    }

    fn local(&self, port: u16) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.base + port))
    }

    fn of_node(&self, ten: u16, node: usize) -> SocketAddr {
        self.local(ten + 1 + u16::try_from(node).expect("small"))
    }

    pub(super) fn api(&self, node: usize) -> SocketAddr {
        self.of_node(0, node)
    }

    pub(super) fn member(&self, node: usize) -> SocketAddr {
        self.of_node(10, node)
    }

    pub(super) fn dns(&self, node: usize) -> SocketAddr {
        self.of_node(20, node)
    }

    pub(super) fn gateway_admin(&self) -> SocketAddr {
        self.local(60)
    }

    pub(super) fn gateway(&self) -> SocketAddr {
        self.local(80)
    }

    pub(super) fn service(&self, plane: usize, service: usize) -> SocketAddr {
        let last = 11 + u8::try_from(plane).expect("small");
        let port = self.base + 90 + u16::try_from(service).expect("small");
        SocketAddr::from(([127, 0, 0, last], port))
    }

    /// Returns the default cluster file: automatic failover, three sites and frequent health
    /// checks.
    pub(super) fn cluster_file(&self) -> String {
        let mut text =
            file_head("world", |node| [self.member(node), self.api(node), self.dns(node)]);
        let both = |service: usize| {
            let (east, west) = (self.service(0, service), self.service(1, service));
            format!("{{ east = \"{east}\", west = \"{west}\" }}")
        };
        let eager = "interval = \"200ms\"\nfast_interval = \"100ms\"\ntimeout = \"200ms\"\nfall = 2\nrise = 2";
        for (index, service) in SERVICES.iter().enumerate() {
            let endpoints = both(index);
            let _ = writeln!(
                text,
                "[services.{service}]\nendpoints = {endpoints}\n[services.{service}.checks.page]\nkind = \"http\"\npath = \"/\"\n{eager}"
            );
        }
        let (upstream, front_door) = (both(0), self.gateway());
        let _ = write!(
            text,
            "[groups.shop]\nservices = [\"web\", \"cart\", \"pay\"]\nmode = \"auto\"\ndwell = \"0s\"\n\
             budget = {{ switches = 500, window = \"1h\" }}\nflap_limit = {{ downs = 50, window = \"1s\" }}\n\
             [routes.shop]\ngroup = \"shop\"\nupstream = {upstream}\nfront_door = \"{front_door}\"\n\
             [zones.\"world.test\"]\nttl = 1\nname_servers = {{ \"ns1.world.test\" = [\"127.0.0.1\"] }}\n\
             mname = \"ns1.world.test\"\nrname = \"ops.world.test\"\n\
             [zones.\"world.test\".names.\"{NAME}\"]\ngroup = \"shop\"\neast = [\"127.0.0.11\"]\nwest = [\"127.0.0.12\"]\n\
             [timing]\ntick = \"10ms\"\nheartbeat = \"50ms\"\nelection_min = \"200ms\"\nelection_max = \"400ms\"\n\
             observer_silence = \"1s\"\nreference_interval = \"500ms\"\nverify_timeout = \"3s\"\nrequest_timeout = \"2s\"\n"
        );
        text
    }
}

/// A reserved block of ports, for tests that do not use a `World`.
#[derive(Debug)]
pub(crate) struct Block(Ports);

impl Block {
    pub(crate) fn claim() -> Self {
        Self(Ports::claim())
    }

    /// Replaces the default ports in `text`, 7400 to 7499, with the ports of this block.
    pub(crate) fn remap_ports(&self, text: &str) -> String {
        (0..100).fold(text.to_owned(), |text, port| {
            text.replace(&(7_400 + port).to_string(), &(self.0.base + port).to_string())
        })
    }
}
