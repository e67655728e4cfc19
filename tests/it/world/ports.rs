//! Allocates a block of ports to a test cluster, and generates the cluster file that uses it.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::ops::{Deref, Range};

use biplane_harness::cluster::file_head;
use biplane_harness::ports::PortBlock;

use super::NAME;

/// The range of the blocks, each of a hundred ports. It is above the ports in the demo's
/// documentation.
const PORTS: Range<u16> = 20_000..31_000;

const SERVICES: [&str; 3] = ["web", "cart", "pay"];

/// A reserved block of ports.
#[derive(Debug)]
pub(super) struct Ports(PortBlock);

impl Deref for Ports {
    type Target = PortBlock;

    fn deref(&self) -> &PortBlock {
        &self.0
    }
}

impl Ports {
    pub(super) fn claim() -> Self {
        Self(PortBlock::claim(PORTS, 100))
    }

    pub(super) fn gateway_admin(&self) -> SocketAddr {
        self.local(60)
    }

    pub(super) fn gateway(&self) -> SocketAddr {
        self.local(80)
    }

    /// Moves the default ports of a generated `gateway.toml` into this block: the admin port, and
    /// those of routes without `front_door`. Clusters that run side by side would share them.
    pub(super) fn gateway_file(&self, generated: String) -> String {
        let routes = (0..19).map(|route| (7480 + route, self.local(61 + route)));
        let text =
            routes.chain([(7460, self.gateway_admin())]).fold(generated, |text, (port, own)| {
                text.replace(&format!("127.0.0.1:{port}"), &own.to_string())
            });
        assert!(!text.contains("127.0.0.1:7"), "a default port is left:\n{text}");
        text
    }

    pub(super) fn service(&self, plane: usize, service: usize) -> SocketAddr {
        let last = 11 + u8::try_from(plane).expect("small");
        let port = self.port(90 + u16::try_from(service).expect("small"));
        SocketAddr::from(([127, 0, 0, last], port))
    }

    /// Returns the default cluster file: automatic failover, three sites and frequent health
    /// checks. No timeout is shorter than its default: a killed process refuses at once anyway.
    pub(super) fn cluster_file(&self) -> String {
        let mut text = file_head("world", |node| self.on_loopback(node));
        let both = |service: usize| {
            let (east, west) = (self.service(0, service), self.service(1, service));
            format!("{{ east = \"{east}\", west = \"{west}\" }}")
        };
        let eager =
            "interval = \"200ms\"\nfast_interval = \"100ms\"\ntimeout = \"1s\"\nfall = 3\nrise = 2";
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
             [timing]\nreference_interval = \"500ms\"\n"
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
            text.replace(&(7_400 + port).to_string(), &self.0.port(port).to_string())
        })
    }
}
