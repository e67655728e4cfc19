//! Parses `[[listen]]` in `gateway.toml`.

use std::net::SocketAddr;
use std::path::Path;

use biplane_config::cluster::{PROXY_WORDS, proxy_protocol, read_networks};
use biplane_config::limits;
use biplane_config::reader::Section;
use biplane_config::taken::ListenAddresses;
use biplane_gateway::Listen;
use biplane_model::Network;
use biplane_model::ServiceName;

use super::AcmeSettings;
use super::http_mode::{Upstreams, read_http};
use super::in_flight::read_priority;
use super::listen_address::listen_address;

/// Reads the listeners of a gateway, each with its address and routes.
pub(super) fn read_listen(
    file: &Path,
    top: &Section<'_>,
    admin: SocketAddr,
    acme: &mut AcmeSettings,
) -> Vec<Listen> {
    let mut listen = Vec::new();
    let mut taken = ListenAddresses::on_one_host();
    // Reserve the admin address, even if it is only the default.
    taken.take(top, "admin", "", admin.into());
    let entries = top.tables("listen");
    let upstreams = Upstreams::read(file, top);
    for entry in &entries {
        let address = entry.parsed("address", "ADDRESS:PORT", listen_address);
        let route = entry.parsed("route", "the name of a route", ServiceName::new);
        let proxies = read_proxies(entry);
        let proxy_protocol = entry.parsed_or_none("proxy_protocol", PROXY_WORDS, proxy_protocol);
        let free_bind = entry.boolean("free_bind", false);
        let priority = read_priority(entry).unwrap_or_default();
        let http = read_http(file, entry, &upstreams, acme);
        entry.finish();
        if let Some(address) = address {
            taken.take(entry, "address", &format!(" of {}", entry.path), address.into());
        }
        if let (Some(address), Some(route)) = (address, route) {
            listen.push(Listen {
                address,
                route,
                proxies,
                proxy_protocol,
                free_bind,
                priority,
                http,
            });
        }
    }
    if !top.has("listen") {
        let what = "is missing: the gateway would accept no connection".to_owned();
        top.fault(&top.place, "listen", what, "write [[listen]] with address and route");
    }
    let whole = !listen.is_empty() && listen.len() == entries.len();
    upstreams.attach(&mut listen, whole);
    listen
}

/// Reads the networks of the load balancers in front of this listener, which pass on client
/// addresses by the PROXY protocol.
fn read_proxies(entry: &Section<'_>) -> Vec<Network> {
    if entry.has("proxies") && entry.is_empty("proxies") {
        let what = "is empty: no client could connect".to_owned();
        entry.fault(
            &entry.place_of("proxies"),
            "proxies",
            what,
            "write the addresses of the load balancers, or remove this key",
        );
    }
    read_networks(entry, "proxies", &limits::PROXIES)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::parse_gateway;

    fn read(listen: &str) -> Result<super::Listen, String> {
        let text = format!(
            "name = \"g\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"ca\"\ntoken = \"t\"\n\
             [[listen]]\naddress = \"192.0.2.9:443\"\nroute = \"web\"\n{listen}\n"
        );
        let settings = parse_gateway(Path::new("gateway.toml"), &text);
        settings.map(|settings| settings.listen[0].clone()).map_err(|faults| faults.to_string())
    }

    #[test]
    fn listener_accepts_proxies_and_proxy_protocol_settings() {
        let plain = read("").expect("it is whole");
        assert!(plain.proxies.is_empty() && plain.proxy_protocol.is_none() && !plain.free_bind);
        let all = "proxies = [\"10.0.0.0/8\", \"::1\"]\nproxy_protocol = \"v1\"\nfree_bind = true";
        let all = read(all).expect("it is whole");
        assert!(all.proxies.len() == 2 && all.proxy_protocol.is_some() && all.free_bind);
        for (text, expected) in [
            ("proxies = []", "no client could connect"),
            ("proxies = [\"10.0.0.0/33\"]", "`10.0.0.0/33` is not"),
            ("proxies = [\"balancer\"]", "`balancer` is not an IP address"),
            ("proxy_protocol = \"v3\"", "`v3`"),
        ] {
            let faults = read(text).expect_err(text);
            assert!(faults.contains(expected) && faults.contains(":8"), "{faults}");
        }
    }
}
