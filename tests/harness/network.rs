//! A test network with a namespace for each host, and a hub that routes between them. Faults are
//! injected in the hub's packet filter. All of it lives in this process's mount namespace and goes
//! away with it.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::process::Command;

use crate::namespace::{self, filter, on_hub};
use crate::process::{run, run_words};

/// A host with its own network namespace and address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Host {
    /// One of three controllers.
    Node(usize),
    /// One of two planes.
    Plane(usize),
    Gateway,
    /// The host of the users and operators.
    Client,
    /// The data store that both planes write to in the fencing suite.
    Store,
}

impl Host {
    const ALL: [Self; 8] = [
        Self::Node(0),
        Self::Node(1),
        Self::Node(2),
        Self::Plane(0),
        Self::Plane(1),
        Self::Gateway,
        Self::Client,
        Self::Store,
    ];

    fn number(self) -> u8 {
        match self {
            Self::Node(node) => 1 + u8::try_from(node).expect("three nodes"),
            Self::Plane(plane) => 11 + u8::try_from(plane).expect("two planes"),
            Self::Gateway => 21,
            Self::Client => 31,
            Self::Store => 41,
        }
    }

    /// Returns the host's address. Each host has its own subnet.
    pub fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, self.number(), 2)
    }

    fn namespace(self) -> String {
        format!("h{}", self.number())
    }
}

/// A rule that drops packets on the hub.
#[derive(Clone, Copy, Debug)]
pub struct Cut {
    /// The source host, or `None` for any.
    pub from: Option<Host>,
    /// The destination host, or `None` for any.
    pub to: Option<Host>,
    /// Matches only packets with this source or destination port. `None` matches all.
    pub port: Option<u16>,
    /// The percentage of matching packets to drop.
    pub percent: u8,
}

impl Cut {
    /// Returns a rule that drops all packets from `from` to `to`.
    pub const fn all(from: Option<Host>, to: Option<Host>) -> Self {
        Self { from, to, port: None, percent: 100 }
    }

    fn rules(self, name: &str, text: &mut String) {
        let side = |word: &str, host: Option<Host>| {
            host.map_or_else(String::new, |host| format!("ip {word} {} ", host.address()))
        };
        let ends = side("saddr", self.from) + &side("daddr", self.to);
        let share = if self.percent < 100 {
            format!("numgen random mod 100 < {} ", self.percent)
        } else {
            String::new()
        };
        // A delayed packet passes the hub twice, the second time from the device `wan`, which adds
        // the latency. It must not risk being dropped twice.
        let ends = format!("iifname != \"wan\" {ends}");
        let mut rule = |port: &str| {
            let _ = writeln!(
                text,
                "add rule inet chaos forward {ends}{port}{share}counter drop comment \"{name}\""
            );
        };
        match self.port {
            None => rule(""),
            Some(port) => {
                rule(&format!("meta l4proto {{ tcp, udp }} th dport {port} "));
                rule(&format!("meta l4proto {{ tcp, udp }} th sport {port} "));
            }
        }
    }
}

/// The network of hosts, with its active cuts.
#[derive(Debug, Default)]
pub struct Network {
    cuts: BTreeMap<usize, Vec<Cut>>,
    /// For each cut number, the packets dropped before the rules were last rewritten.
    stopped: BTreeMap<usize, u64>,
}

impl Network {
    /// Creates the namespaces. This process must have its own mount namespace.
    pub fn build() -> Result<Self, String> {
        namespace::make_hub()?;
        // libfaketime leaves files in `/dev/shm` when its process is killed.
        run_words(&["mount", "-t", "tmpfs", "none", "/dev/shm"])?;
        let hub = |words: &[&str]| run(on_hub().args(words));
        hub(&["sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"])?;
        for host in Host::ALL {
            let (name, number) = (host.namespace(), host.number());
            let outer = format!("v{number}");
            let inside = |words: &[&str]| run(Self::command(host).args(words));
            run_words(&["ip", "netns", "add", &name])?;
            hub(&["ip", "link", "add", &outer, "type", "veth", "peer", "eth0", "netns", &name])?;
            hub(&["ip", "addr", "add", &format!("10.77.{number}.1/24"), "dev", &outer])?;
            hub(&["ip", "link", "set", &outer, "up"])?;
            inside(&["ip", "link", "set", "lo", "up"])?;
            // Disable IPv6, so that names resolve to addresses of both families while only one is
            // usable.
            let without = "for file in /proc/sys/net/ipv6/conf/*/disable_ipv6; do [ ! -e \"$file\" ] || echo 1 > \"$file\"; done";
            inside(&["sh", "-c", without])?;
            inside(&["ip", "addr", "add", &format!("10.77.{number}.2/24"), "dev", "eth0"])?;
            inside(&["ip", "link", "set", "eth0", "up"])?;
            let gate = format!("10.77.{number}.1");
            inside(&["ip", "route", "add", "default", "via", &gate])?;
        }
        filter(
            "add table inet chaos\nadd chain inet chaos forward { type filter hook forward priority 0; policy accept; }\n",
        )?;
        Ok(Self::default())
    }

    /// Moves this thread, and any threads that it spawns later, onto a host.
    pub fn enter(host: Host) -> Result<(), String> {
        namespace::enter(&host.namespace())
    }

    /// Returns a command that runs a program on a host. The child's pid is the program's.
    pub fn command(host: Host) -> Command {
        namespace::command(&host.namespace())
    }

    /// Installs cuts under `number`, by which `mend` removes them.
    pub fn cut(&mut self, number: usize, cuts: Vec<Cut>) -> Result<(), String> {
        self.count()?;
        self.cuts.insert(number, cuts);
        self.apply()
    }

    /// Removes the cuts under `number`, and returns how many packets they dropped.
    pub fn mend(&mut self, number: usize) -> Result<u64, String> {
        if !self.cuts.contains_key(&number) {
            return Ok(0);
        }
        self.count()?;
        self.cuts.remove(&number);
        self.apply()?;
        Ok(self.stopped.remove(&number).unwrap_or(0))
    }

    /// Starts or stops sending the gateway's TCP packets for each plane to the other plane, as a
    /// wrong NAT rule would.
    pub fn swap_planes(on: bool) -> Result<(), String> {
        if !on {
            return filter("delete table ip swap\n");
        }
        let [gateway, east, west] =
            [Host::Gateway, Host::Plane(0), Host::Plane(1)].map(Host::address);
        let swapped = format!("map {{ {east} : {west}, {west} : {east} }}");
        // A delayed packet passes the hub twice, the second time from the device `wan`.
        let [coming, going] =
            ["iifname", "oifname"].map(|side| format!("{side} != \"wan\" meta l4proto tcp"));
        filter(&format!(
            "add table ip swap\n\
             add chain ip swap before {{ type filter hook prerouting priority -400; }}\n\
             add rule ip swap before {coming} ip saddr {gateway} ip daddr set ip daddr {swapped}\n\
             add chain ip swap after {{ type filter hook postrouting priority 400; }}\n\
             add rule ip swap after {going} ip daddr {gateway} ip saddr set ip saddr {swapped}\n"
        ))
    }

    /// Rewrites all rules in one transaction. This resets their counters, so call `count` first.
    fn apply(&self) -> Result<(), String> {
        let mut text = String::from("flush chain inet chaos forward\n");
        for (number, cuts) in &self.cuts {
            for cut in cuts {
                cut.rules(&number.to_string(), &mut text);
            }
        }
        filter(&text)
    }

    fn count(&mut self) -> Result<(), String> {
        let mut command = on_hub();
        command.args(["nft", "list", "chain", "inet", "chaos", "forward"]);
        let listed = command.output().map_err(|error| format!("nft: {error}"))?;
        let text = String::from_utf8_lossy(&listed.stdout).into_owned();
        for (number, stopped) in text.lines().filter_map(counted) {
            *self.stopped.entry(number).or_default() += stopped;
        }
        Ok(())
    }
}

/// Parses a listed rule into its cut number and the number of packets that it dropped.
fn counted(rule: &str) -> Option<(usize, u64)> {
    let (_, rest) = rule.split_once("counter packets ")?;
    let packets = rest.split(' ').next()?.parse().ok()?;
    let (_, rest) = rule.split_once("comment \"")?;
    Some((rest.split('"').next()?.parse().ok()?, packets))
}
