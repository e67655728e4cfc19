//! Writes the transaction that replaces the rules of a cut.
//!
//! The rules use no connection tracking and set no marks, which the host shares with its routing and its
//! firewall. A packet from the other plane counts as a reply unless it is shown to be for a server here,
//! so the cut also covers connections that are older than the agent.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use biplane_kernel::drill::{AddressFamily, CutOrder, CutScope, Exception};
use biplane_model::Network;

/// The prefix of the sets of the servers that have replied.
pub(super) const SEEN: &str = "seen";
/// The prefix of the sets of the servers that have replied to the agent's test of the cut.
pub(super) const PROOF: &str = "proof";
/// Time for which these sets keep a server. The agent reads them more often.
pub(super) const SEEN_FOR: Duration = Duration::from_secs(60);
/// Maximum number of servers in each set. Their list must fit into the output limit of `nft`.
const SEEN_MAX: usize = 400;
/// The prefixes of the sets of connections: those that the other plane has opened, those of
/// [`Users::own`], and those of applications to the services of the cluster file.
const CONNECTIONS: [&str; 3] = ["inbound", "own", "application"];
/// The lowest port that Linux gives to a client by default. Other systems begin higher.
pub(super) const FIRST_CLIENT_PORT: u16 = 32_768;

/// The ids of the users whose programs are not under test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Users {
    /// They reach every server.
    pub own: BTreeSet<u32>,
    /// They reach the services of the cluster file, as a database does that replicates.
    pub replicating: BTreeSet<u32>,
}

pub(super) struct Rules<'a> {
    pub(super) table: &'a str,
    pub(super) cut: &'a Wanted<'a>,
    /// The TCP ports on which this host listens.
    pub(super) listening: &'a BTreeSet<u16>,
    /// No client of this host gets a lower port.
    pub(super) first_client_port: u16,
    /// The port from which the agent tests the cut. Replies to it get no exception.
    pub(super) test_port: Option<u16>,
}

/// What the rules are to watch and to cut off.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'a> {
    pub order: &'a CutOrder,
    /// If absent, every program reaches the services of the cluster file.
    pub users: Option<&'a Users>,
    pub scope: CutScope,
    /// The time after which the cut ends by itself.
    pub lease: Duration,
}

/// Returns the word for a family in a rule.
pub(super) const fn word(family: AddressFamily) -> &'static str {
    match family {
        AddressFamily::V4 => "ip",
        AddressFamily::V6 => "ip6",
    }
}

fn family_of(network: &Network) -> AddressFamily {
    AddressFamily::of(network.parts().0)
}

/// Returns an anonymous set, or `None` if it would be empty.
fn set_of(elements: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let elements: Vec<_> = elements.into_iter().map(|it| it.to_string()).collect();
    (!elements.is_empty()).then(|| format!("{{ {} }}", elements.join(", ")))
}

/// The end of a packet that is at the other plane.
#[derive(Clone, Copy)]
enum Remote {
    Source,
    Destination,
}

impl Remote {
    /// Returns the words for the remote address, the remote port and the local port.
    const fn words(self) -> [&'static str; 3] {
        match self {
            Self::Source => ["saddr", "sport", "dport"],
            Self::Destination => ["daddr", "dport", "sport"],
        }
    }

    /// Returns the key of a connection, which is the same in both directions.
    fn connection(self, ip: &str) -> String {
        let [address, port, local_port] = self.words();
        format!("{ip} {address} . meta l4proto . th {port} . th {local_port}")
    }

    /// Returns conditions of which one holds for a packet of one of these servers.
    fn is_among(self, servers: &BTreeSet<Exception>, family: AddressFamily) -> Vec<String> {
        let (ip, [address, port, _]) = (word(family), self.words());
        let servers = servers.iter().filter(|it| family_of(&it.network) == family);
        let (single, others): (Vec<&Exception>, Vec<_>) =
            servers.partition(|it| it.server().is_some());
        let single = single.iter().filter_map(|it| it.server());
        let single = set_of(single.map(|it| format!("{} . {}", it.ip(), it.port())));
        let others = others.into_iter().map(|it| {
            let port = it.port.map(|number| format!(" th {port} {number}")).unwrap_or_default();
            format!("{ip} {address} {}{port}", it.network)
        });
        single
            .map(|set| format!("{ip} {address} . th {port} {set}"))
            .into_iter()
            .chain(others)
            .collect()
    }
}

impl Rules<'_> {
    fn networks(&self, family: AddressFamily) -> Option<String> {
        set_of(self.cut.order.networks.iter().filter(|it| family_of(it) == family))
    }

    /// Returns the rule that selects the packets to judge.
    fn entry(&self, family: AddressFamily) -> Option<String> {
        let ip = word(family);
        let sources = match self.networks(family) {
            Some(networks) => format!("{ip} saddr {networks} {ip} daddr != {networks}"),
            // Any server of this family might be the other plane's. The drill must know of them.
            None if self.cut.scope == CutScope::All => {
                let local = match family {
                    AddressFamily::V4 => "169.254.0.0/16",
                    AddressFamily::V6 => "fe80::/10",
                };
                format!("{ip} saddr != {local} meta iiftype != loopback meta pkttype host")
            }
            None => return None,
        };
        // A later fragment has no port, and is useless without the first.
        Some(format!("{sources} meta l4proto {{ tcp, udp }} th sport != 0 jump judge_{ip}"))
    }

    /// Returns the rules for a packet from the other plane.
    fn judging(&self, family: AddressFamily) -> Vec<String> {
        let (ip, order) = (word(family), self.cut.order);
        let connection = Remote::Source.connection(ip);
        let note = |set| format!("update @{set}_{ip} {{ {ip} saddr . meta l4proto . th sport }}");
        let mut rules =
            Vec::from_iter(set_of(self.listening).map(|it| format!("tcp dport {it} return")));
        // A container's server or a router's has no socket here.
        rules.extend([
            format!("th sport >= {FIRST_CLIENT_PORT} th dport < {} return", self.first_client_port),
            format!(
                "tcp flags & (syn | ack) == syn update @inbound_{ip} {{ {connection} }} return"
            ),
            format!("{connection} @inbound_{ip} update @inbound_{ip} {{ {connection} }} return"),
        ]);
        rules.extend(
            self.test_port.map(|it| format!("tcp dport {it} {} goto cut_{ip}", note(PROOF))),
        );
        rules.push(format!("{connection} @own_{ip} return"));
        let passes = Remote::Source.is_among(&order.passes, family).into_iter();
        rules.extend(passes.map(|it| format!("{it} return")));
        let services = Remote::Source.is_among(&order.services, family).into_iter();
        rules.extend(services.map(|it| format!("{it} {connection} != @application_{ip} return")));
        rules.extend([note(SEEN), format!("goto cut_{ip}")]);
        rules
    }

    fn dropping(&self, family: AddressFamily) -> Option<String> {
        self.networks(family)?;
        let only = match self.cut.scope {
            CutScope::All => String::new(),
            CutScope::Only(it) if AddressFamily::of(it.server.ip()) == family => {
                let (address, port) = (it.server.ip(), it.server.port());
                format!("{} saddr {address} {} sport {port} ", word(family), it.protocol)
            }
            CutScope::Only(_) | CutScope::Nothing => return None,
        };
        Some(format!("{only}meta nfproto @lease drop"))
    }

    /// Returns the rules that note whose connection a packet of this host belongs to. A port passes from
    /// one user to another, so each rule that adds a connection has one that deletes it.
    fn owners(&self, family: AddressFamily) -> Vec<String> {
        let Some(Users { own, replicating }) = self.cut.users else { return Vec::new() };
        let (ip, order) = (word(family), self.cut.order);
        let connection = Remote::Destination.connection(ip);
        let change = |verb, set| format!("{verb} @{set}_{ip} {{ {connection} }}");
        let passes = Remote::Destination.is_among(&order.passes, family).into_iter();
        let mut rules = Vec::from_iter(passes.map(|it| format!("{it} return")));
        let spared = set_of(own | replicating);
        for service in Remote::Destination.is_among(&order.services, family) {
            let (add, delete) = (change("update", "application"), change("delete", "application"));
            rules.extend(match &spared {
                Some(users) => vec![
                    format!("{service} meta skuid {users} {delete}"),
                    format!("{service} meta skuid != {users} {add}"),
                ],
                None => vec![format!("{service} {add}")],
            });
            rules.push(format!("{service} return"));
        }
        if let Some(users) = set_of(own) {
            rules.push(format!("meta skuid {users} {}", change("update", "own")));
            rules.push(format!("meta skuid != {users} {}", change("delete", "own")));
        }
        rules
    }

    /// Returns the rule that selects the packets for `owners`.
    fn exit(&self, family: AddressFamily) -> Option<String> {
        let ip = word(family);
        let targets = match self.networks(family) {
            Some(networks) => format!("{ip} daddr {networks} "),
            None if self.cut.scope == CutScope::All => String::new(),
            None => return None,
        };
        // A server's responses to its many clients would fill the sets.
        let of_clients =
            set_of(self.listening).map(|it| format!("th sport != {it} ")).unwrap_or_default();
        self.cut
            .users
            .map(|_| format!("{targets}meta l4proto {{ tcp, udp }} {of_clients}jump owners_{ip}"))
    }

    fn write_sets(&self, f: &mut fmt::Formatter<'_>, table: &str) -> fmt::Result {
        for family in AddressFamily::ALL {
            let ip = word(family);
            let address = if family == AddressFamily::V4 { "ipv4_addr" } else { "ipv6_addr" };
            let (server, seconds) =
                (format!("{address} . inet_proto . inet_service"), SEEN_FOR.as_secs());
            for set in [SEEN, PROOF] {
                writeln!(
                    f,
                    "add set {table} {set}_{ip} {{ type {server}; flags dynamic, timeout; timeout {seconds}s; size {SEEN_MAX}; }}"
                )?;
            }
            writeln!(f, "flush set {table} {PROOF}_{ip}")?;
            for set in CONNECTIONS {
                writeln!(
                    f,
                    "add set {table} {set}_{ip} {{ type {server} . inet_service; flags dynamic, timeout; timeout 10m; size 65535; }}"
                )?;
            }
        }
        writeln!(f, "add set {table} lease {{ type nf_proto; flags timeout; }}")?;
        writeln!(f, "flush set {table} lease")?;
        if self.cut.scope != CutScope::Nothing {
            let ms = self.cut.lease.as_millis().max(1);
            writeln!(
                f,
                "add element {table} lease {{ ipv4 timeout {ms}ms, ipv6 timeout {ms}ms }}"
            )?;
        }
        Ok(())
    }
}

impl fmt::Display for Rules<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = format!("inet {}", self.table);
        // Flushing a table empties its chains, also those of an earlier version, and keeps its sets.
        writeln!(f, "add table {table}\nflush table {table}")?;
        self.write_sets(f, &table)?;
        let mut chain = |name: &str, hook: &str, rules: Vec<String>| {
            writeln!(f, "add chain {table} {name}{hook}")?;
            rules.iter().try_for_each(|rule| writeln!(f, "add rule {table} {name} {rule}"))
        };
        for family in AddressFamily::ALL {
            let ip = word(family);
            chain(&format!("cut_{ip}"), "", Vec::from_iter(self.dropping(family)))?;
            chain(&format!("judge_{ip}"), "", self.judging(family))?;
            chain(&format!("owners_{ip}"), "", self.owners(family))?;
        }
        let families = || AddressFamily::ALL.into_iter();
        // NAT has not seen a packet at priority -150, so a reply to a container or from behind a service
        // address still shows the real server.
        let hook = " { type filter hook prerouting priority -150; }";
        chain("replies", hook, families().filter_map(|it| self.entry(it)).collect())?;
        let hook = " { type filter hook output priority 0; }";
        chain("users", hook, families().filter_map(|it| self.exit(it)).collect())
    }
}
