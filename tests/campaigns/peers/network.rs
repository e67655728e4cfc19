//! The network that all peers (the compared failover tools) use. Each host is a namespace, each
//! plane's side has a bridge, and the two bridges are joined, so an address can move between hosts.
//! Packets are dropped in the bridges, where no host can detect the cut. Everything goes away with
//! this process's mount namespace.

use std::net::Ipv4Addr;
use std::process::Command;

use biplane_harness::namespace::{self, filter};
use biplane_harness::process::run;

/// One bridge for each plane's side. If two hosts answer for the same address, the one on the
/// client's side is received first.
const BRIDGES: [&str; 2] = ["east", "west"];
/// The floating address, for the peers that move one between the planes.
pub(crate) const FLOATING_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 200);

/// A host with its own network namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Host {
    /// A plane: 0 is east, and 1 is west.
    Plane(u8),
    /// One of the three nodes that decide.
    Node(u8),
    /// A gateway.
    Edge(u8),
    Client(u8),
}

impl Host {
    const ALL: [Self; 9] = [
        Self::Plane(0),
        Self::Plane(1),
        Self::Node(0),
        Self::Node(1),
        Self::Node(2),
        Self::Edge(0),
        Self::Edge(1),
        Self::Client(0),
        Self::Client(1),
    ];

    const fn number(self) -> u8 {
        match self {
            Self::Plane(plane) => 11 + plane,
            Self::Node(node) => 21 + node,
            Self::Edge(edge) => 31 + edge,
            Self::Client(client) => 41 + client,
        }
    }

    pub(crate) const fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, self.number())
    }

    /// Returns the host's MAC address.
    fn card(self) -> String {
        format!("02:00:00:00:00:{}", self.number())
    }

    const fn bridge(self) -> &'static str {
        BRIDGES[if self.number() % 10 == 1 { 0 } else { 1 }]
    }

    fn namespace(self) -> String {
        format!("h{}", self.number())
    }

    /// Returns a command that runs a program on this host. The child's pid is the program's.
    pub(crate) fn command(self) -> Command {
        namespace::command(&self.namespace())
    }

    /// Moves the calling thread onto this host.
    pub(crate) fn enter(self) -> Result<(), String> {
        namespace::enter(&self.namespace())
    }
}

/// Returns both directions between two hosts.
pub(crate) const fn between(one: Host, other: Host) -> [(Host, Host); 2] {
    [(one, other), (other, one)]
}

/// Returns both directions between each host in `side` and each in `others`.
pub(crate) fn apart(side: &[Host], others: &[Host]) -> Vec<(Host, Host)> {
    let pairs = side.iter().flat_map(|one| others.iter().map(|other| between(*one, *other)));
    pairs.flatten().collect()
}

/// Creates the namespaces. This process must have its own mount namespace.
pub(crate) fn build() -> Result<(), String> {
    namespace::make_hub()?;
    // Turn off the spanning tree and multicast snooping, so that the bridges do not adapt by
    // themselves.
    for bridge in BRIDGES {
        on_hub(&format!(
            "ip link add {bridge} type bridge stp_state 0 forward_delay 0 mcast_snooping 0 && ip link set {bridge} up"
        ))?;
    }
    let [east, west] = BRIDGES;
    on_hub(&format!(
        "ip link add to-{west} type veth peer to-{east} && \
         ip link set to-{west} master {east} up && ip link set to-{east} master {west} up"
    ))?;
    for host in Host::ALL {
        let (name, number) = (host.namespace(), host.number());
        let (bridge, card) = (host.bridge(), host.card());
        run(Command::new("ip").args(["netns", "add", &name]))?;
        on_hub(&format!(
            "ip link add p{number} type veth peer eth0 address {card} netns {name} && \
             ip link set p{number} master {bridge} up"
        ))?;
        let address = host.address();
        // Disable IPv6, because Booth searches endlessly for its own address if there are IPv6
        // addresses.
        let up = format!(
            "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6 && ip link set lo up && \
             ip addr add {address}/24 dev eth0 && ip link set eth0 up"
        );
        run(host.command().args(["sh", "-c", &up]))?;
    }
    filter(
        "add table bridge peers\nadd chain bridge peers forward { type filter hook forward priority 0; }\n",
    )
}

/// Drops all packets in these `(from, to)` directions for the rest of the round.
pub(crate) fn cut(ways: &[(Host, Host)]) -> Result<(), String> {
    let rule = |(from, to): &(Host, Host)| {
        let (from, to) = (from.card(), to.number());
        format!("add rule bridge peers forward ether saddr {from} oifname p{to} drop\n")
    };
    filter(&ways.iter().map(rule).collect::<String>())
}

fn on_hub(script: &str) -> Result<String, String> {
    run(namespace::on_hub().args(["sh", "-c", script]))
}
