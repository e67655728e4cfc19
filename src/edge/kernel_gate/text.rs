//! What nft is told, one transaction each. All is `inet`: IPv4 and IPv6.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::time::Duration;

use super::limits::SLOTS;
use super::pass::{Pass, Protocol};

/// Names of sets and chains of a way: its number among those of its process.
pub(super) type Number = usize;

/// What tables of a holder are called, each with its process behind it.
pub(super) fn prefix(holder: &str) -> String {
    format!("biplane-{holder}-")
}

/// The tables that processes of this holder left, in what nft lists; but not this one's.
pub(super) fn left<'a>(listed: &'a str, prefix: &str, own: &str) -> Vec<&'a str> {
    let names = listed.lines().filter_map(|line| line.trim().strip_prefix("table inet "));
    let left = names.map(str::trim).filter(|name| {
        // Another holder's name may begin like this one's.
        let run = name.strip_prefix(prefix);
        let is_run =
            |run: &str| run.len() == 32 && run.bytes().all(|sign| sign.is_ascii_hexdigit());
        run.is_some_and(is_run) && *name != own
    });
    left.collect()
}

/// Whether nft lists this table.
pub(super) fn is_listed(listed: &str, own: &str) -> bool {
    listed.lines().any(|line| line.trim().strip_prefix("table inet ").map(str::trim) == Some(own))
}

/// Makes a table by which nothing of these passes, and takes those away that were before it. In one transaction: there is no
/// moment without one.
pub(super) fn make(own: &str, passes: &[(Number, Pass)], left: &[&str]) -> String {
    // Writing into a string does not fail, here and below.
    let mut text = format!("add table inet {own}\ndelete table inet {own}\ntable inet {own} {{\n");
    let mut ways: Vec<Number> = passes.iter().map(|(way, _)| *way).collect();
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
        // A reset carries nothing, and ends what is told of one.
        let _ = writeln!(text, "chain way{way} {{\ntcp flags & rst == rst return");
        for slot in 0..SLOTS {
            let (armed, granted) = (set(way, "armed", slot), set(way, "granted", slot));
            let _ = writeln!(text, "meta l4proto @{armed} meta l4proto @{granted} return");
        }
        // What a connection has left to send ends with it, and does not wait for the next lease.
        let _ = writeln!(text, "meta l4proto tcp counter reject with tcp reset\ncounter drop\n}}");
    }
    // Each packet is judged, those of old connections too: nothing stands above these rules.
    for hook in ["input", "forward", "output"] {
        let _ = writeln!(
            text,
            "chain {hook} {{\ntype filter hook {hook} priority filter; policy accept;"
        );
        for (way, pass) in passes {
            for rule in rules(pass, hook) {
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

/// The packets of a pass at a hook: those to its port, and those from it.
fn rules(pass: &Pass, hook: &str) -> Vec<String> {
    let (protocol, port) = (pass.protocol.as_str(), pass.port);
    match pass.address {
        Some(address) => {
            let family = if matches!(address, IpAddr::V4(_)) { "ip" } else { "ip6" };
            let to = format!("{family} daddr {address} {protocol} dport {port}");
            vec![to, format!("{family} saddr {address} {protocol} sport {port}")]
        }
        // Whatever address this host has: what is forwarded is not its own.
        None if hook == "input" => vec![format!("{protocol} dport {port}")],
        None if hook == "output" => vec![format!("{protocol} sport {port}")],
        None => Vec::new(),
    }
}

fn set(way: Number, kind: &str, slot: usize) -> String {
    format!("way{way}-{kind}-{slot}")
}

/// Arms a slot: what was granted there counts no more. Without a length it lasts until it is closed.
pub(super) fn arm(
    own: &str,
    (way, slot): (Number, usize),
    protocols: &[Protocol],
    length: Option<Duration>,
    text: &mut String,
) {
    let (armed, granted) = (set(way, "armed", slot), set(way, "granted", slot));
    let _ = writeln!(text, "flush set inet {own} {granted}\nflush set inet {own} {armed}");
    let _ = writeln!(text, "add element inet {own} {armed} {{ {} }}", elements(protocols, length));
}

/// What a slot was armed for was granted.
pub(super) fn grant(
    own: &str,
    (way, slot): (Number, usize),
    protocols: &[Protocol],
    length: Option<Duration>,
    text: &mut String,
) {
    let granted = set(way, "granted", slot);
    let _ =
        writeln!(text, "add element inet {own} {granted} {{ {} }}", elements(protocols, length));
}

/// Nothing passes any more.
pub(super) fn close(own: &str, way: Number, text: &mut String) {
    for slot in 0..SLOTS {
        for kind in ["granted", "armed"] {
            let _ = writeln!(text, "flush set inet {own} {}", set(way, kind, slot));
        }
    }
}

fn elements(protocols: &[Protocol], length: Option<Duration>) -> String {
    let timeout = length.map_or_else(String::new, |length| {
        // Rounded down.
        format!(" timeout {}ms", length.as_millis())
    });
    let each = protocols.iter().map(|protocol| format!("{}{timeout}", protocol.as_str()));
    each.collect::<Vec<_>>().join(", ")
}
