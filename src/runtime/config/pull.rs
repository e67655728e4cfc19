//! Parses `[pull]` in `controller.toml`.

use std::net::SocketAddr;
use std::time::Duration;

use biplane_config::cluster::socket;
use biplane_config::limits;
use biplane_config::reader::Section;
use biplane_config::taken::ListenAddresses;
use biplane_model::Network;

/// The pull interfaces of one controller, which proxies poll for the active plane. At least one of
/// the two listeners is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullSettings {
    /// The listen address for health URLs, Envoy and Traefik.
    pub http: Option<SocketAddr>,
    /// The listen address for HAProxy's `agent-check`.
    pub agent_check: Option<SocketAddr>,
    /// The networks that may connect. If empty, all may.
    pub allow: Vec<Network>,
    /// How long HAProxy keeps the old plane of a shared group after a switchover.
    pub overlap: Duration,
}

pub(super) fn read_pull(top: &Section<'_>, taken: &mut ListenAddresses) -> Option<PullSettings> {
    let section = top.section("pull")?;
    let [http, agent_check] = ["http", "agent_check"].map(|key| {
        let address = section.parsed_or_none(key, "ADDRESS:PORT", socket)?;
        taken.take(&section, key, " of [pull]", address.into());
        Some(address)
    });
    if !section.has("http") && !section.has("agent_check") {
        let write =
            "write http = \"ADDRESS:PORT\" or agent_check = \"ADDRESS:PORT\", or remove the table";
        section.fault(&section.place, "", "has no listener".to_owned(), write);
    }
    let allow = read_allow(&section);
    let overlap = section.time("overlap", &limits::PULL_OVERLAP);
    section.finish();
    Some(PullSettings { http, agent_check, allow, overlap })
}

/// Reads the networks under `allow`. The result is empty if the key is absent.
pub(super) fn read_allow(section: &Section<'_>) -> Vec<Network> {
    let write = "a list of addresses or networks, for example [\"192.0.2.0/24\"]";
    let list = section.list("allow", write);
    let place = section.place_of("allow");
    let most = limits::ALLOWED_NETWORKS.max;
    if u64::try_from(list.len()).unwrap_or(u64::MAX) > most {
        let what = format!("names {} networks; the limit is {most}", list.len());
        section.fault(&place, "allow", what, "combine them into larger networks");
    }
    if section.has("allow") && section.is_empty("allow") {
        let what = "is empty: no client could connect".to_owned();
        section.fault(
            &place,
            "allow",
            what,
            "write the networks of the clients, or remove this key",
        );
    }
    let mut networks = Vec::new();
    for item in list {
        match item.value.parse() {
            Ok(network) => networks.push(network),
            Err(why) => section.fault(&item.place, "allow", why, &format!("write {write}")),
        }
    }
    networks
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::parse_node;

    fn read(table: &str) -> Result<Option<super::PullSettings>, String> {
        let text = format!(
            "dns_listen = '0.0.0.0:53'\n{}{table}",
            include_str!("../../../config/controller.toml")
        );
        parse_node(Path::new("controller.toml"), &text)
            .map(|node| node.pull)
            .map_err(|it| it.to_string())
    }

    #[test]
    fn pull_is_off_by_default_and_invalid_keys_are_reported() {
        assert_eq!(read(""), Ok(None));
        let pull = read("[pull]\nagent_check = '[::1]:7431'\nallow = ['::1']").unwrap().unwrap();
        assert!(pull.http.is_none() && pull.agent_check.is_some() && pull.allow.len() == 1);
        for (keys, expected) in [
            ("", "has no listener"),
            ("http = '127.0.0.1:53'", "`dns_listen`"),
            ("http = '127.0.0.1:1'\nagent_check = '127.0.0.1:1'", "is `http` too"),
            ("http = '127.0.0.1:1'\nallow = []", "no client could connect"),
            ("http = '127.0.0.1:1'\nallow = ['proxy']", "`proxy` is not an IP address"),
        ] {
            let faults = read(&format!("[pull]\n{keys}")).unwrap_err();
            assert!(faults.contains(expected), "{keys}: {faults}");
        }
    }
}
