//! Name sources other than `/etc/hosts` and DNS, such as mDNS, LDAP and container names. See
//! nsswitch.conf(5).

use std::net::{IpAddr, SocketAddr};

use tokio::net::lookup_host;
use tokio::time::timeout;

use super::limits;
use super::lookup::ResolvedAddresses;

/// Asks the C library for a name that the name servers do not know, but only if this host has other
/// sources.
pub(super) async fn ask(name: &str) -> Option<ResolvedAddresses> {
    let text = std::fs::read_to_string("/etc/nsswitch.conf").ok()?;
    if !has_others(&text) {
        return None;
    }
    let found = timeout(limits::SERVER_TIMEOUT, lookup_host((name, 0))).await.ok()?.ok()?;
    let (v4, v6): (Vec<IpAddr>, Vec<IpAddr>) =
        found.map(|address: SocketAddr| address.ip()).partition(IpAddr::is_ipv4);
    let any = !v4.is_empty() || !v6.is_empty();
    any.then_some(ResolvedAddresses { v4: Some(v4), v6: Some(v6), good_for: limits::TTL_MOST })
}

/// Returns whether the `hosts` line of `nsswitch.conf` has sources other than `files` and `dns`.
fn has_others(text: &str) -> bool {
    let line = text.lines().find_map(|line| line.trim_start().strip_prefix("hosts:"));
    let line = line.map(|line| line.split('#').next().unwrap_or_default()).unwrap_or_default();
    // Skip the actions in brackets, which are not sources.
    let sources = line.split('[').map(|part| part.rsplit(']').next().unwrap_or_default());
    sources.flat_map(str::split_whitespace).any(|source| !matches!(source, "files" | "dns"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nsswitch_sources_beyond_files_and_dns_are_detected() {
        for (line, others) in [
            ("hosts: files dns", false),
            ("hosts:\tfiles [NOTFOUND=return] dns # mdns", false),
            ("passwd: files systemd", false),
            ("", false),
            ("passwd: files\nhosts: files mdns4_minimal [NOTFOUND=return] dns", true),
            ("hosts: files [!UNAVAIL=return] resolve", true),
        ] {
            assert_eq!(has_others(line), others, "{line}");
        }
    }
}
