//! Writes the transaction that replaces the rules of a cut.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use biplane_kernel::drill::{CutOrder, CutScope, Exception};
use biplane_model::Network;

/// The sets of the servers that have replied, for IPv4 and IPv6.
pub(super) const SEEN_SETS: [&str; 2] = ["seen_ip", "seen_ip6"];
/// Time for which these sets keep a server. The agent reads them more often.
pub(super) const SEEN_FOR: Duration = Duration::from_secs(60);
/// Maximum number of servers in each set. Their list must fit into the output limit of `nft`.
const SEEN_MAX: usize = 400;
/// The bit of the conntrack mark for a connection of [`Users::own`].
const OWN: u32 = 0x1000_0000;
/// The bit for a connection of any user who is not in [`Users`].
const APPLICATION: u32 = 0x2000_0000;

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
    pub(super) order: &'a CutOrder,
    /// If absent, every program reaches the services of the cluster file.
    pub(super) users: Option<&'a Users>,
    pub(super) listening: &'a BTreeSet<u16>,
    pub(super) scope: CutScope,
    pub(super) lease: Duration,
}

fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "ip" } else { "ip6" }
}

/// Returns an anonymous set, or `None` if it would be empty.
fn set_of(elements: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let elements: Vec<_> = elements.into_iter().map(|it| it.to_string()).collect();
    (!elements.is_empty()).then(|| format!("{{ {} }}", elements.join(", ")))
}

impl Rules<'_> {
    fn networks(&self, ip: &str) -> Option<String> {
        set_of(self.order.networks.iter().filter(|it| family(it.parts().0) == ip))
    }

    /// Returns the rules that mark the connections of this host's users.
    fn marks(&self) -> Vec<String> {
        let Some(Users { own, replicating }) = self.users else { return Vec::new() };
        let mark =
            |users: String, bit: u32| format!("meta skuid {users} ct mark set ct mark | {bit:#x}");
        let others = set_of(own | replicating).map(|it| mark(format!("!= {it}"), APPLICATION));
        let marks: Vec<_> = set_of(own).map(|it| mark(it, OWN)).into_iter().chain(others).collect();
        let targets = ["ip", "ip6"].into_iter().filter_map(|ip| Some((ip, self.networks(ip)?)));
        targets
            .flat_map(|(ip, networks)| {
                marks.iter().map(move |it| format!("{ip} daddr {networks} {it}"))
            })
            .collect()
    }

    /// Returns the rules for a reply from the other plane.
    fn judging(&self) -> Vec<String> {
        let mut rules = vec![format!("ct mark & {OWN:#x} != 0 return")];
        // Conntrack may have met a user's connection in its middle, and taken this host for the client.
        rules.extend(set_of(self.listening).map(|ports| format!("tcp dport {ports} return")));
        rules.extend(passing(&self.order.passes, ""));
        rules.extend(passing(&self.order.services, &format!("ct mark & {APPLICATION:#x} == 0 ")));
        for (ip, set) in ["ip", "ip6"].into_iter().zip(SEEN_SETS) {
            rules.push(format!("update @{set} {{ {ip} saddr . meta l4proto . th sport }}"));
        }
        rules.extend(match self.scope {
            CutScope::All => Some("meta nfproto @lease drop".to_owned()),
            CutScope::Only(it) => {
                let (address, port) = (it.server.ip(), it.server.port());
                Some(format!(
                    "{} saddr {address} {} sport {port} meta nfproto @lease drop",
                    family(address),
                    it.protocol
                ))
            }
            CutScope::Nothing => None,
        });
        rules
    }
}

fn passing(servers: &BTreeSet<Exception>, condition: &str) -> Vec<String> {
    let one_server = |it: &Exception| {
        let (address, _) = it.network.parts();
        Some((address, it.port.filter(|_| it.network == Network::from(address))?))
    };
    let of_hosts = ["ip", "ip6"].into_iter().filter_map(|ip| {
        let own =
            servers.iter().filter_map(one_server).filter(|(address, _)| family(*address) == ip);
        let set = set_of(own.map(|(address, port)| format!("{address} . {port}")))?;
        Some(format!("{condition}{ip} saddr . th sport {set} return"))
    });
    let of_networks =
        servers.iter().filter(|it| one_server(it).is_none()).map(|Exception { network, port }| {
            let port = port.map(|port| format!(" th sport {port}")).unwrap_or_default();
            format!("{condition}{} saddr {network}{port} return", family(network.parts().0))
        });
    of_hosts.chain(of_networks).collect()
}

impl fmt::Display for Rules<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = format!("inet {}", self.table);
        writeln!(f, "add table {table}")?;
        for (set, address) in SEEN_SETS.into_iter().zip(["ipv4_addr", "ipv6_addr"]) {
            let seconds = SEEN_FOR.as_secs();
            writeln!(
                f,
                "add set {table} {set} {{ type {address} . inet_proto . inet_service; flags dynamic, timeout; timeout {seconds}s; size {SEEN_MAX}; }}"
            )?;
        }
        writeln!(f, "add set {table} lease {{ type nf_proto; flags timeout; }}")?;
        writeln!(f, "flush set {table} lease")?;
        if self.scope != CutScope::Nothing {
            let ms = self.lease.as_millis().max(1);
            writeln!(
                f,
                "add element {table} lease {{ ipv4 timeout {ms}ms, ipv6 timeout {ms}ms }}"
            )?;
        }
        // Conntrack has seen a packet before priority -150, and NAT has not, so a reply to a container or
        // from behind a service address still shows the real server.
        let replies = ["ip", "ip6"].into_iter().filter_map(|ip| {
            let networks = self.networks(ip)?;
            Some(format!("{ip} saddr {networks} {ip} daddr != {networks} meta l4proto {{ tcp, udp }} ct direction reply jump judge"))
        });
        for (chain, hook, rules) in [
            ("judge", "", self.judging()),
            ("replies", " { type filter hook prerouting priority -150; }", replies.collect()),
            ("users", " { type filter hook output priority 0; }", self.marks()),
        ] {
            writeln!(f, "add chain {table} {chain}{hook}\nflush chain {table} {chain}")?;
            rules.iter().try_for_each(|rule| writeln!(f, "add rule {table} {chain} {rule}"))?;
        }
        Ok(())
    }
}
