//! Parses `[secondaries.NAME]` in `controller.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use biplane_config::cluster::{named_sections, socket};
use biplane_config::limits;
use biplane_config::reader::{Section, path};
use biplane_model::HostName;
use biplane_model::Network;

use super::pull::read_allow;

/// DNS servers that may transfer zones from this controller. At least one of `allow` and `key`
/// restricts them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondarySettings {
    /// The addresses to send NOTIFY messages to.
    pub notify: Vec<SocketAddr>,
    /// The networks that requests may come from. If empty, all are allowed.
    pub allow: Vec<Network>,
    /// The file with the TSIG key that must sign requests.
    pub key: Option<PathBuf>,
    /// The origins of the zones that may be transferred. If empty, all may.
    pub zones: BTreeSet<String>,
}

pub(super) fn read_secondaries(
    file: &Path,
    top: &Section<'_>,
) -> BTreeMap<String, SecondarySettings> {
    let mut all = BTreeMap::new();
    for (name, section) in named_sections(top, "secondaries", HostName::new) {
        let write = "a list of addresses, for example [\"192.0.2.53\", \"192.0.2.54:5353\"]";
        let notify = read_list(&section, "notify", write, notify_address);
        at_most(&section, "notify", notify.len(), limits::NOTIFIED_SECONDARIES.max);
        let zones = read_list(&section, "zones", "a list of zones of the cluster file", origin);
        if section.has("zones") && section.is_empty("zones") {
            let write = "write the zones, or remove this key to allow all";
            section.fault(&section.place_of("zones"), "zones", "is empty".to_owned(), write);
        }
        let allow = read_allow(&section);
        let key = section
            .has("key")
            .then(|| path(file, &section, "key", "the path of a file with a TSIG key"));
        if key.is_none() && !section.has("allow") {
            let what = "would let anybody transfer the zones".to_owned();
            section.fault(&section.place, "", what, "write `key`, `allow`, or both");
        }
        section.finish();
        let key = key.flatten();
        let zones = zones.into_iter().collect();
        all.insert(name.value.to_string(), SecondarySettings { notify, allow, key, zones });
    }
    at_most(top, "secondaries", all.len(), limits::SECONDARIES.max);
    all
}

fn at_most(section: &Section<'_>, key: &str, count: usize, most: u64) {
    if u64::try_from(count).unwrap_or(u64::MAX) > most {
        let what = format!("has {count} entries; the limit is {most}");
        section.fault(&section.place_of(key), key, what, "remove some");
    }
}

fn read_list<T, E: ToString>(
    section: &Section<'_>,
    key: &'static str,
    write: &str,
    parse: fn(&str) -> Result<T, E>,
) -> Vec<T> {
    let mut values = Vec::new();
    for item in section.list(key, write) {
        match parse(&item.value) {
            Ok(value) => values.push(value),
            Err(why) => section.fault(&item.place, key, why.to_string(), &format!("write {write}")),
        }
    }
    values
}

/// Normalises a zone origin to the form that the cluster file stores. The controller warns later if
/// that file has no such zone.
fn origin(text: &str) -> Result<String, &'static str> {
    let origin = text.trim().trim_end_matches('.').to_ascii_lowercase();
    if !origin.is_ascii() {
        return Err("has letters outside ASCII: use its form with xn--");
    }
    if origin.is_empty() { Err("is empty") } else { Ok(origin) }
}

/// Parses an IP address with an optional port, which defaults to 53.
fn notify_address(text: &str) -> Result<SocketAddr, String> {
    let address = match text.trim().parse::<IpAddr>() {
        Ok(ip) => SocketAddr::new(ip, 53),
        Err(_) => socket(text)
            .map_err(|_| format!("`{text}` is not an IP address, with or without a port"))?,
    };
    if address.ip().is_unspecified() || address.port() == 0 {
        return Err(format!("`{text}` is not the address of a server"));
    }
    Ok(address)
}

#[cfg(test)]
mod tests {
    use super::super::parse_node;
    use super::*;

    fn read(keys: &str) -> Result<SecondarySettings, String> {
        let text =
            format!("{}[secondaries.ns]\n{keys}", include_str!("../../../config/controller.toml"));
        let node =
            parse_node(Path::new("/etc/controller.toml"), &text).map_err(|it| it.to_string())?;
        Ok(node.secondaries["ns"].clone())
    }

    #[test]
    fn secondary_needs_a_key_or_allowed_networks() {
        let found =
            read("key = 'ns.key'\nnotify = ['::1', '192.0.2.1:54']\nzones = ['Shop.Test.']")
                .unwrap();
        assert_eq!(found.notify, ["[::1]:53", "192.0.2.1:54"].map(|it| it.parse().unwrap()));
        assert_eq!(
            (found.key, found.zones),
            (Some("/etc/ns.key".into()), ["shop.test".to_owned()].into())
        );
        for (keys, expected) in [
            ("notify = ['192.0.2.1']", "would let anybody"),
            ("allow = []", "no client could connect"),
            ("key = 'k'\nzones = []", "is empty"),
            ("key = 'k'\nnotify = ['ns.example.com']", "is not an IP address"),
            ("key = 'k'\nnotify = ['0.0.0.0']", "is not the address of a server"),
        ] {
            let faults = read(keys).unwrap_err();
            assert!(faults.contains(expected), "{keys}: {faults}");
        }
    }
}
