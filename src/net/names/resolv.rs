//! Parses `/etc/resolv.conf`. See resolv.conf(5).

use std::net::{Ipv4Addr, SocketAddr};

use super::{hosts, limits};

/// The settings of the system's resolver. Its timing options (`timeout`, `attempts`) are ignored,
/// because a health check has less time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResolvConf {
    /// The name servers in file order. Never empty.
    pub(super) servers: Vec<SocketAddr>,
    /// The search domains.
    pub(super) search: Vec<String>,
    /// A name with fewer dots than this is tried with the search domains first, and unchanged last.
    pub(super) ndots: usize,
    /// Whether each query starts at the next server.
    pub(super) rotate: bool,
    /// Whether queries use only TCP (`use-vc`).
    pub(super) by_tcp: bool,
    /// Whether IPv6 addresses are never queried (`no-aaaa`).
    pub(super) no_aaaa: bool,
}

/// Maximum value of `ndots`, as in the C library.
const NDOTS: usize = 15;

impl ResolvConf {
    /// Parses `resolv.conf`. Servers listen at `port`. `host` is this machine's name, whose domain
    /// is the default search domain. Invalid lines are skipped, as the C library does.
    pub(super) fn read(text: &str, port: u16, host: &str) -> Self {
        let (file, _invalid_lines) = resolv_conf::Config::parse_with_errors(text.as_bytes());

        let addresses =
            file.nameservers.iter().filter_map(|ip| hosts::address(&ip.to_string(), port));
        let mut servers: Vec<SocketAddr> = addresses.take(limits::SERVERS).collect();
        if servers.is_empty() {
            servers.push((Ipv4Addr::LOCALHOST, port).into());
        }

        let mut domains: Vec<&str> = file.get_last_search_or_domain().map(String::as_str).collect();
        if file.get_search().is_none() && file.get_domain().is_none() {
            domains.extend(host.split_once('.').map(|(_, domain)| domain));
        }
        let search = domains.iter().map(|domain| domain.trim_matches('.').to_ascii_lowercase());

        Self {
            servers,
            search: search.take(limits::SEARCH).collect(),
            ndots: usize::try_from(file.ndots).map_or(NDOTS, |ndots| ndots.min(NDOTS)),
            rotate: file.rotate,
            by_tcp: file.use_vc,
            no_aaaa: file.no_aaaa,
        }
    }

    /// Creates settings with these servers and no search list.
    pub(super) const fn of_servers(servers: Vec<SocketAddr>) -> Self {
        let search = Vec::new();
        Self { servers, search, ndots: 1, rotate: false, by_tcp: false, no_aaaa: false }
    }

    /// Returns the fully qualified candidates for a name, in the order in which they are tried.
    pub(super) fn candidates(&self, name: &str) -> Vec<String> {
        if let Some(full) = name.strip_suffix('.') {
            return vec![full.to_owned()];
        }
        let completed = |domain: &String| match domain.as_str() {
            "" => name.to_owned(),
            domain => format!("{name}.{domain}"),
        };
        let dots = name.bytes().filter(|byte| *byte == b'.').count();
        let mut all: Vec<String> = self.search.iter().map(completed).collect();
        all.retain(|completed| completed != name);
        let place = if dots >= self.ndots { 0 } else { all.len() };
        all.insert(place, name.to_owned());
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(text: &str) -> Vec<String> {
        let conf = ResolvConf::read(text, 53, "host");
        conf.servers.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn name_servers_are_parsed_as_in_c_library() {
        let text = "# nameserver 192.0.2.9\r\n;nameserver 192.0.2.9\nsearch example\nnameserver 192.0.2.1\r\n\
                    nameserver\t ::1 #x\nnameserver nonsense\nnameserver fe80::1%lo\nnameservers 192.0.2.9\n";
        assert_eq!(servers(text), ["192.0.2.1:53", "[::1]:53", "[fe80::1%1]:53"]);
        for nothing in ["", "search example\n", "nameserver\n", "nameserver nonsense"] {
            assert_eq!(servers(nothing), ["127.0.0.1:53"], "{nothing}: the local machine is asked");
        }
    }

    #[test]
    fn name_servers_beyond_limit_are_ignored() {
        let lines = |count: usize| -> String {
            (1..=count).map(|place| format!("nameserver 192.0.2.{place}\n")).collect()
        };
        assert_eq!(servers(&lines(limits::SERVERS)).len(), limits::SERVERS);
        assert_eq!(servers(&lines(limits::SERVERS + 1)), servers(&lines(limits::SERVERS)));
    }

    #[test]
    fn search_domains_beyond_limit_are_ignored() {
        let search = |count: usize| {
            let domains: String = (0..count).map(|place| format!(" d{place}.test")).collect();
            ResolvConf::read(&format!("search{domains}"), 53, "host").search.len()
        };
        assert_eq!(search(limits::SEARCH), limits::SEARCH);
        assert_eq!(search(limits::SEARCH + 1), limits::SEARCH);
    }

    #[test]
    fn candidates_follow_search_list_and_ndots() {
        let tried = |text: &str, name: &str| {
            ResolvConf::read(text, 53, "node.corp.test").candidates(name).join(" ")
        };
        // The settings of a Kubernetes pod.
        let pod =
            "search shop.svc.cluster.local svc.cluster.local\noptions ndots:5 timeout:1 edns0\n";
        assert_eq!(tried(pod, "web"), "web.shop.svc.cluster.local web.svc.cluster.local web");
        assert_eq!(
            tried(pod, "web.test"),
            "web.test.shop.svc.cluster.local web.test.svc.cluster.local web.test"
        );
        assert_eq!(tried(pod, "web.test."), "web.test");
        assert_eq!(tried("search a.test\nsearch B.test.\n", "web"), "web.b.test web");
        assert_eq!(tried("search a.test\ndomain b.test\n", "web"), "web.b.test web");
        assert_eq!(tried("search a.test", "web.test"), "web.test web.test.a.test");
        assert_eq!(tried("search a.test\noptions ndots:0", "web"), "web web.a.test");
        // systemd writes this when there is no search domain.
        assert_eq!(tried("search .", "web"), "web");
        // Without a search list, the domain of this machine's name is used.
        assert_eq!(tried("nameserver 192.0.2.1", "web"), "web.corp.test web");
    }
}
