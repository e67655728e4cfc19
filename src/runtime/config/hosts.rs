//! Parses lists of domains and networks: `secret_hosts`, and `except` in `[proxy]`.

use biplane_config::limits;
use biplane_config::reader::Section;
use biplane_net::outbound::Exception;
use biplane_net::secret_hosts::SecretHosts;

pub(super) fn read_secret_hosts(top: &Section<'_>) -> SecretHosts {
    let hosts = read_hosts(top, "secret_hosts");
    if top.has("secret_hosts") { SecretHosts::Only(hosts) } else { SecretHosts::Any }
}

pub(super) fn read_hosts(section: &Section<'_>, key: &'static str) -> Vec<Exception> {
    let write = "a list of domains and networks, for example [\"corp.example\", \"10.0.0.0/8\"]";
    let list = section.list(key, write);
    let most = limits::PROXY_EXCEPTIONS.max;
    if list.len() as u64 > most {
        let what = format!("has {} entries; the limit is {most}", list.len());
        section.fault(&section.place_of(key), key, what, "write larger domains");
    }
    let mut hosts = Vec::new();
    for item in list {
        match item.value.parse() {
            Ok(entry) => hosts.push(entry),
            Err(why) => section.fault(&item.place, key, why, &format!("write {write}")),
        }
    }
    hosts
}
