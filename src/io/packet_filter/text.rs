//! Generates the nft commands for each transaction. All use the `inet` family, which covers IPv4
//! and IPv6.
//!
//! Packets pass while a slot is both armed and granted.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::time::Duration;

use super::limits::SLOTS;
use super::pass::{Pass, Protocol};

/// The index of a `Way` (a group on a plane) within this process. It appears in the names of that
/// way's nftables sets and chains.
pub(super) type WayIndex = usize;

/// Returns the prefix of a lease holder's table names. The rest of a name is the ID of the process
/// (`Run`), as 32 hex digits.
pub(super) fn prefix(holder: &str) -> String {
    format!("biplane-{holder}-")
}

/// Returns the tables in nft's listing that other processes of this holder have left behind.
pub(super) fn leftover_tables<'a>(listed: &'a str, prefix: &str, own: &str) -> Vec<&'a str> {
    let names = listed.lines().filter_map(|line| line.trim().strip_prefix("table inet "));
    let left = names.map(str::trim).filter(|name| {
        // The prefix is not enough: that of holder `a` also matches the tables of holder `a-b`.
        let run = name.strip_prefix(prefix);
        let is_run =
            |run: &str| run.len() == 32 && run.bytes().all(|sign| sign.is_ascii_hexdigit());
        run.is_some_and(is_run) && *name != own
    });
    left.collect()
}

/// Returns whether nft's listing contains this table.
pub(super) fn is_listed(listed: &str, own: &str) -> bool {
    listed.lines().any(|line| line.trim().strip_prefix("table inet ").map(str::trim) == Some(own))
}

/// Returns the transaction that creates the table `own`, which blocks the ports in `passes`, and
/// deletes the tables in `left`. It is atomic, so there is no moment without a table.
pub(super) fn make(own: &str, passes: &[(WayIndex, Pass)], left: &[&str]) -> String {
    // Writing to a `String` cannot fail, so the results are ignored here and below.
    let mut text = format!("add table inet {own}\ndelete table inet {own}\ntable inet {own} {{\n");
    let mut ways: Vec<WayIndex> = passes.iter().map(|(way, _)| *way).collect();
    ways.sort();
    ways.dedup();
    for way in ways {
        for slot in 0..SLOTS {
            for kind in ["armed", "granted"] {
                let _ = writeln!(
                    text,
                    "set {} {{ type inet_proto; flags timeout; }}",
                    set(way, kind, slot)
                );
            }
        }
        // Let resets pass: they carry no data, and they end the connection at the receiver.
        let _ = writeln!(text, "chain way{way} {{\ntcp flags & rst == rst return");
        for slot in 0..SLOTS {
            let armed = set(way, "armed", slot);
            let granted = set(way, "granted", slot);
            let _ = writeln!(text, "meta l4proto @{armed} meta l4proto @{granted} return");
        }
        // Reset blocked TCP connections, so that their unsent data is discarded instead of waiting
        // for the next lease.
        let _ = writeln!(text, "meta l4proto tcp counter reject with tcp reset\ncounter drop\n}}");
    }
    // These chains have no exception for established connections, so their packets are filtered
    // too.
    for hook in ["input", "forward", "output"] {
        let _ = writeln!(
            text,
            "chain {hook} {{\ntype filter hook {hook} priority filter; policy accept;"
        );
        for (way, pass) in passes {
            for (rule, client) in rules(pass, hook) {
                // nft rejects a rule with addresses of both families.
                let fits = |network| pass.address.is_none_or(|own| family(own) == family(network));
                for (network, bits) in pass.allow_from.iter().filter(|(it, _)| fits(*it)) {
                    let family = family(*network);
                    let _ = writeln!(text, "{rule} {family} {client} {network}/{bits} accept");
                }
                let _ = writeln!(text, "{rule} goto way{way}");
            }
        }
        let _ = writeln!(text, "}}");
    }
    let _ = writeln!(text, "}}");
    for table in left {
        let _ = writeln!(text, "delete table inet {table}");
    }
    text
}

/// Returns the nft match expressions for packets to and from a fenced port, at one netfilter hook
/// (`input`, `forward` or `output`). Each comes with the field that holds the client's address.
fn rules(pass: &Pass, hook: &str) -> Vec<(String, &'static str)> {
    let protocol = pass.protocol.as_str();
    let port = pass.port;
    match pass.address {
        Some(address) => {
            let family = family(address);
            let to = format!("{family} daddr {address} {protocol} dport {port}");
            let from = format!("{family} saddr {address} {protocol} sport {port}");
            vec![(to, "saddr"), (from, "daddr")]
        }
        // Without an address, match only this host's own traffic, not forwarded packets.
        None if hook == "input" => vec![(format!("{protocol} dport {port}"), "saddr")],
        None if hook == "output" => vec![(format!("{protocol} sport {port}"), "daddr")],
        None => Vec::new(),
    }
}

const fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "ip" } else { "ip6" }
}

fn set(way: WayIndex, kind: &str, slot: usize) -> String {
    format!("way{way}-{kind}-{slot}")
}

/// Appends the commands that arm a slot, which cancels its earlier grant. Without a `length`, it
/// stays armed until it is closed.
pub(super) fn arm(
    own: &str,
    (way, slot): (WayIndex, usize),
    protocols: &[Protocol],
    length: Option<Duration>,
    text: &mut String,
) {
    let armed = set(way, "armed", slot);
    let granted = set(way, "granted", slot);
    let _ = writeln!(text, "flush set inet {own} {granted}\nflush set inet {own} {armed}");
    let _ = writeln!(text, "add element inet {own} {armed} {{ {} }}", elements(protocols, length));
}

/// Appends the command that marks a slot's renewal as granted.
pub(super) fn grant(
    own: &str,
    (way, slot): (WayIndex, usize),
    protocols: &[Protocol],
    length: Option<Duration>,
    text: &mut String,
) {
    let granted = set(way, "granted", slot);
    let _ =
        writeln!(text, "add element inet {own} {granted} {{ {} }}", elements(protocols, length));
}

/// Appends the commands that empty all sets of a group on a plane, which blocks its packets.
pub(super) fn close(own: &str, way: WayIndex, text: &mut String) {
    for slot in 0..SLOTS {
        for kind in ["granted", "armed"] {
            let _ = writeln!(text, "flush set inet {own} {}", set(way, kind, slot));
        }
    }
}

fn elements(protocols: &[Protocol], length: Option<Duration>) -> String {
    let timeout = length.map_or_else(String::new, |length| {
        // Milliseconds are rounded down, so the element never lasts too long.
        format!(" timeout {}ms", length.as_millis())
    });
    let each = protocols.iter().map(|protocol| format!("{}{timeout}", protocol.as_str()));
    each.collect::<Vec<_>>().join(", ")
}
