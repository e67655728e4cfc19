//! One network for all peers: a host is a namespace, each plane's side has a bridge, and the two are joined. Addresses can move from
//! host to host there. What is cut is cut in the bridges, so no host can tell. All of it ends with this process's mount namespace.

use std::net::Ipv4Addr;
use std::process::Command;

use biplane_harness::namespace::{self, filter};
use biplane_harness::process::run;

/// One for each plane's side. Of two that answer, whoever stands on the side of him who asks is heard first.
const BRIDGES: [&str; 2] = ["east", "west"];
/// The address that moves between the planes, where a peer moves one.
pub(crate) const MOVED: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 200);

/// A host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Host {
    /// A plane's: east, then west.
    Plane(u8),
    /// Of three that decide.
    Node(u8),
    /// A gateway's.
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

    /// The address of its network card.
    fn card(self) -> String {
        format!("02:00:00:00:00:{}", self.number())
    }

    const fn bridge(self) -> &'static str {
        BRIDGES[if self.number() % 10 == 1 { 0 } else { 1 }]
    }

    fn namespace(self) -> String {
        format!("h{}", self.number())
    }

    /// A command that runs there. It becomes the program: its process id is the program's.
    pub(crate) fn command(self) -> Command {
        namespace::command(&self.namespace())
    }

    /// Puts this thread there.
    pub(crate) fn enter(self) -> Result<(), String> {
        namespace::enter(&self.namespace())
    }
}

/// Both ways between two hosts.
pub(crate) const fn between(one: Host, other: Host) -> [(Host, Host); 2] {
    [(one, other), (other, one)]
}

/// Every way between one side and the other.
pub(crate) fn apart(side: &[Host], others: &[Host]) -> Vec<(Host, Host)> {
    let pairs = side.iter().flat_map(|one| others.iter().map(|other| between(*one, *other)));
    pairs.flatten().collect()
}

/// Makes the namespaces. This process must have a mount namespace of its own.
pub(crate) fn build() -> Result<(), String> {
    namespace::make_hub()?;
    // They learn nothing by themselves: no spanning tree, no groups of multicast.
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
        // Booth looks for its own address without end where there are some of IPv6.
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

/// From now on nothing passes these ways.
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
