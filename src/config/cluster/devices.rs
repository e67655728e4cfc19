//! Parses `[devices]`: the fencing devices, with the hosts that each cuts off and the exclusive
//! groups that use it.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::ledger::Device;
use biplane_model::{DeviceName, GroupName, HostName};

use super::super::limits;
use super::super::reader::Section;
use super::groups::Groups;
use super::named_sections;

pub(super) fn read(top: &Section<'_>, groups: &Groups) -> BTreeMap<DeviceName, Device> {
    let mut all: BTreeMap<DeviceName, Device> = BTreeMap::new();
    for (name, section) in named_sections(top, "devices", DeviceName::new) {
        let hosts = hosts(&section, &all);
        let groups = served(&section, groups);
        let timeout = section.time("timeout", &limits::DEVICE_TIMEOUT);
        let after = section.time("after", &limits::DEVICE_AFTER);
        section.finish();
        all.insert(name.value, Device { hosts, groups, timeout, after });
    }
    let count = all.len();
    let hosts = all.values().map(|device| device.hosts.len()).sum::<usize>();
    for (what, count, most) in [
        ("devices", count, limits::DEVICES.max),
        ("hosts in all devices together", hosts, limits::DEVICE_HOSTS.max),
    ] {
        if u64::try_from(count).is_ok_and(|count| count > most) {
            let what = format!("there are {count} {what}, more than {most}");
            let write = "let one program cut off more hosts (BIPLANE_HOST names the host), or split the cluster";
            top.fault(&top.place_of("devices"), "devices", what, write);
        }
    }
    all
}

/// Reads the hosts of a device. A host may belong to only one device, because two devices would
/// have to agree on the result.
fn hosts(section: &Section<'_>, before: &BTreeMap<DeviceName, Device>) -> BTreeSet<HostName> {
    let list =
        section.list("hosts", "a list of the hosts that it cuts off, for example [\"db-1\"]");
    if section.is_empty("hosts") {
        let place = section.place_of("hosts");
        let write =
            "write the hosts of the agents and gateways, with the names from `host` in their files";
        section.fault(&place, "hosts", "has no hosts".to_owned(), write);
    }
    let mut hosts = BTreeSet::new();
    for item in list {
        let host = match HostName::new(&item.value) {
            Ok(host) => host,
            Err(error) => {
                section.fault(&item.place, "hosts", error.to_string(), "write the host's name");
                continue;
            }
        };
        let other = before.iter().find(|(_, device)| device.hosts.contains(&host));
        if let Some((other, _)) = other {
            let what = format!("device `{other}` already cuts off host `{host}`");
            section.fault(
                &item.place,
                "hosts",
                what,
                "name the host in one device only, and let its program do all the steps",
            );
            continue;
        }
        hosts.insert(host);
    }
    hosts
}

/// Reads the groups that use a device. They must be exclusive.
fn served(section: &Section<'_>, groups: &Groups) -> BTreeSet<GroupName> {
    let mut served = BTreeSet::new();
    for item in section.list("groups", "a list of exclusive groups, for example [\"ledger\"]") {
        let named = GroupName::new(&item.value).ok();
        let known = named.as_ref().and_then(|name| groups.sound.get(name));
        match (named, known) {
            (Some(name), Some(group)) if group.value.exclusive.is_some() => {
                served.insert(name);
            }
            (Some(name), Some(_)) => {
                let what =
                    format!("group `{name}` is shared, and only exclusive groups need fencing");
                section.fault(&item.place, "groups", what, "name exclusive groups only");
            }
            _ if groups.faulty.contains(&item.value) => {}
            _ => {
                let what = format!("there is no group `{}`", item.value);
                section.fault(
                    &item.place,
                    "groups",
                    what,
                    &groups.instead(section, &item.value, "groups"),
                );
            }
        }
    }
    served
}
