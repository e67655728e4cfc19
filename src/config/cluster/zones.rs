//! Parses `[zones]`: the DNS zones that the controllers serve.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_kernel::zone::{
    CutOff, DomainName, EPOCH_LABEL, Fixed, NameServer, Soa, ZoneName, ZoneSettings, is_under,
};
use biplane_model::{GroupName, PlaneName};

use super::super::limits::{self, NumberLimit};
use super::super::reader::{Placed, Section};
use super::addresses::{AddressOwner, Defaults, Endpoints, refuse_service};
use super::groups;
use super::record_text::{is_meant_as_name, target};
use super::records;
use super::zone_rules::{self, Entry, EntryKind};

pub(super) fn read(
    top: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    defaults: &Defaults<'_>,
) -> BTreeMap<String, ZoneSettings> {
    let mut zones = BTreeMap::new();
    let mut entries = BTreeMap::new();
    let Some(mut all) = top.section("zones") else { return zones };
    for key in all.keys() {
        let Some(section) = all.named(&key) else { continue };
        match domain_name(&key.value) {
            Ok(origin) => {
                let (zone, names) = read_zone(&section, &origin, planes, defaults);
                section.finish();
                entries.insert(origin.clone(), names);
                if zones.insert(origin, zone).is_some() {
                    let what = "is defined twice".to_owned();
                    all.fault(&key.place, &key.value, what, "write one table for each zone");
                }
            }
            Err(error) => all.fault(&key.place, &key.value, error, "write a zone's name"),
        }
    }
    zone_rules::check(top, &entries);
    zones
}

/// Parses a domain name into lower case without a trailing dot. Labels have at most 63 octets. The
/// name must still fit the limit of 253 (RFC 1035, section 2.3.4) with `EPOCH_LABEL` prepended.
pub fn domain_name(text: &str) -> Result<DomainName, String> {
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    let longest = 253 - EPOCH_LABEL.len() - 1;
    if name.len() <= longest && name.split('.').all(label) {
        Ok(name)
    } else {
        Err(format!(
            "`{text}` is not a domain name: use letters, digits and -, at most 63 between two dots and {longest} in all"
        ))
    }
}

fn read_zone(
    section: &Section<'_>,
    origin: &str,
    planes: Option<&[PlaneName; 2]>,
    defaults: &Defaults<'_>,
) -> (ZoneSettings, Vec<Entry>) {
    let number = |key: &'static str, limit: &NumberLimit| {
        let number = section.number(key, limit).or(limit.default);
        number.and_then(|n| u32::try_from(n).ok()).unwrap_or(0)
    };
    let ttl = number("ttl", &limits::TTL);
    let mut entries = Vec::new();
    let name_servers = read_name_servers(section, origin, &mut entries);
    let first = name_servers.first().map_or_else(|| format!("ns1.{origin}"), |s| s.name.clone());
    let named = |key: &'static str, default: String| {
        section.parsed_or_none(key, "a domain name", domain_name).unwrap_or(default)
    };
    let soa = Soa {
        mname: named("mname", first),
        rname: named("rname", format!("hostmaster.{origin}")),
        refresh: number("refresh", &limits::SOA_REFRESH),
        retry: number("retry", &limits::SOA_RETRY),
        expire: number("expire", &limits::SOA_EXPIRE),
        negative_ttl: number("negative_ttl", &limits::NEGATIVE_TTL),
    };
    let zone = ZoneSettings {
        names: read_names(section, origin, planes, defaults, &name_servers, &mut entries),
        fixed: Fixed {
            ttl: number("fixed_ttl", &limits::FIXED_TTL),
            records: records::read(section, origin, &mut entries),
        },
        cut_off: read_cut_off(section),
        origin: origin.to_owned(),
        ttl,
        soa,
        name_servers,
    };
    (zone, entries)
}

fn read_cut_off(section: &Section<'_>) -> CutOff {
    let table = section.has("cut_off").then(|| section.text_or_table("cut_off")).flatten();
    match table {
        Some(table) => {
            let after = table.time_or_none("servfail", &limits::SERVFAIL);
            table.finish();
            after.map_or(CutOff::ServeStale, CutOff::Servfail)
        }
        None => section.choice("cut_off", &[("serve-stale", CutOff::ServeStale)]),
    }
}

fn read_name_servers(
    section: &Section<'_>,
    origin: &str,
    entries: &mut Vec<Entry>,
) -> Vec<NameServer> {
    let mut servers = Vec::new();
    let Some(mut all) = section.section("name_servers") else {
        let what = "is missing: a zone needs name servers".to_owned();
        let write = "write name_servers = { \"ns1.ZONE\" = [\"ADDRESS\"] }";
        section.fault(&section.place, "name_servers", what, write);
        return servers;
    };
    for key in all.keys() {
        let addresses = addresses(&all, &key);
        match domain_name(&key.value) {
            Ok(name) => {
                if is_under(&name, origin) && all.is_empty(&key.value) {
                    let what = "is inside the zone and has no address".to_owned();
                    all.fault(&key.place, &key.value, what, "write its addresses");
                }
                if is_under(&name, origin) {
                    entries.push(entry(&all, &key, &name, EntryKind::Server));
                }
                servers.push(NameServer { name, addresses });
            }
            Err(error) => all.fault(&key.place, &key.value, error, "write a server's name"),
        }
    }
    servers
}

/// Creates the zone entry for `name` that `key` defines.
pub(super) fn entry(
    section: &Section<'_>,
    key: &Placed<String>,
    name: &str,
    has: EntryKind,
) -> Entry {
    let path = section.path_of(&key.value);
    Entry { name: name.to_owned(), place: key.place.clone(), path, has }
}

fn addresses(section: &Section<'_>, key: &Placed<String>) -> Vec<IpAddr> {
    let write = "a list of addresses, for example [\"192.0.2.1\"]";
    to_addresses(section, &key.value, section.named_texts(key, write))
}

pub(super) fn to_addresses(
    section: &Section<'_>,
    key: &str,
    list: Vec<Placed<String>>,
) -> Vec<IpAddr> {
    let mut addresses: Vec<IpAddr> = Vec::new();
    for item in list {
        match item.value.parse() {
            Ok(address) => addresses.push(address),
            Err(_) => {
                let what = format!("`{}` is not an address", item.value);
                section.fault(&item.place, key, what, "write an IPv4 or IPv6 address");
            }
        }
    }
    addresses
}

fn read_names(
    section: &Section<'_>,
    origin: &str,
    planes: Option<&[PlaneName; 2]>,
    defaults: &Defaults<'_>,
    servers: &[NameServer],
    entries: &mut Vec<Entry>,
) -> Vec<ZoneName> {
    let mut names: Vec<ZoneName> = Vec::new();
    let mut seen = BTreeSet::new();
    let Some(mut all) = section.section("names") else { return names };
    for key in all.keys() {
        let Some(entry) = all.named(&key) else { continue };
        let group = groups::read_group_name(&entry, "group", defaults.groups);
        let targets =
            planes.map(|planes| read_targets(&entry, planes, origin, group.as_ref(), defaults));
        let name = match check_name(&key.value, origin, servers, &mut seen) {
            Ok(name) => Some(name),
            Err(error) => {
                all.fault(&key.place, &key.value, error, "write a name inside the zone");
                None
            }
        };
        let (Some(name), Some(targets)) = (name, targets) else { continue };
        let Targets { addresses, aliases, all_gateways } = targets;
        let whole = addresses.len() + aliases.len() == 2;
        let has = if whole || !aliases.is_empty() {
            EntryKind::Route(aliases.values().cloned().collect())
        } else {
            EntryKind::Faulty
        };
        entries.push(self::entry(&all, &key, &name, has));
        let group = group.filter(|_| whole);
        names.extend(group.map(|group| ZoneName { name, group, addresses, aliases, all_gateways }));
    }
    names
}

/// Parses the full name of an entry in a zone. A leading `*.` makes it a wildcard, and `@` is the
/// apex.
pub fn name_inside(text: &str, origin: &str) -> Result<DomainName, String> {
    if text == "@" {
        return Ok(origin.to_owned());
    }
    let (wildcard, below) = match text.strip_prefix("*.") {
        Some(below) => ("*.", below),
        None => ("", text),
    };
    if below.contains('*') {
        return Err(format!("`{text}`: a * can only be the whole first label"));
    }
    let name = format!("{wildcard}{}", domain_name(below)?);
    if !is_under(&name, origin) {
        let meant = match text.contains('.') {
            true => String::new(),
            false => format!(": write the full name in quotes, \"{text}.{origin}\""),
        };
        return Err(format!("`{text}` is not inside the zone `{origin}`{meant}"));
    }
    if EPOCH_LABEL.len() + 1 + name.len() > 253 {
        return Err(format!("`{text}` is too long"));
    }
    if name.split('.').any(|label| label == EPOCH_LABEL) {
        return Err(format!("the label {EPOCH_LABEL} is reserved for Biplane"));
    }
    Ok(name)
}

fn check_name(
    text: &str,
    origin: &str,
    servers: &[NameServer],
    seen: &mut BTreeSet<String>,
) -> Result<DomainName, String> {
    let name = name_inside(text, origin)?;
    if servers.iter().any(|server| server.name == name) {
        return Err(format!("`{text}` is a name server of the zone: it cannot follow a group"));
    }
    if !seen.insert(name.clone()) {
        return Err(format!("`{text}` is defined twice"));
    }
    Ok(name)
}

/// The addresses or CNAME target of a name on each plane.
#[derive(Default)]
struct Targets {
    addresses: BTreeMap<PlaneName, Vec<IpAddr>>,
    aliases: BTreeMap<PlaneName, DomainName>,
    all_gateways: bool,
}

/// Reads the addresses or the CNAME target of a name on each plane. A plane with neither would get
/// an empty answer, so it is left out and an error is recorded.
fn read_targets(
    entry: &Section<'_>,
    planes: &[PlaneName; 2],
    origin: &str,
    group: Option<&GroupName>,
    defaults: &Defaults<'_>,
) -> Targets {
    let keys = planes.iter().map(PlaneName::as_str);
    let found = entry.lists_by_name(keys.clone(), &["group", "service"]);
    if !keys.clone().any(|plane| entry.has_name(plane)) {
        let settings = group.and_then(|it| defaults.groups.sound.get(it));
        let addresses = settings.map(|it| it.value.gateways.clone()).unwrap_or_default();
        if !addresses.is_empty() && !entry.has_name("service") {
            return Targets { addresses, all_gateways: true, ..Targets::default() };
        }
        let endpoints = defaults.of(entry, group, AddressOwner::Name);
        return endpoints.map(|endpoints| hosts_of(entry, endpoints, origin)).unwrap_or_default();
    }
    if !keys.clone().any(|plane| plane == "service") {
        refuse_service(entry);
    }
    let mut targets = Targets::default();
    for (plane, (place, list)) in planes.iter().zip(found) {
        if list.iter().any(|item| is_meant_as_name(&item.value)) {
            let alias = read_alias(entry, plane, &list, origin);
            targets.aliases.extend(alias.map(|alias| (plane.clone(), alias)));
            continue;
        }
        let addresses = to_addresses(entry, plane.as_str(), list);
        if entry.is_empty(plane.as_str()) {
            let what = "has no address: the answer would be empty on this plane".to_owned();
            entry.fault(&place, plane.as_str(), what, &format!("write {plane} = [\"ADDRESS\"]"));
        }
        if !addresses.is_empty() {
            targets.addresses.insert(plane.clone(), addresses);
        }
    }
    targets
}

/// Converts the hosts of a service's endpoints into the targets of a name.
fn hosts_of(entry: &Section<'_>, endpoints: &Endpoints, origin: &str) -> Targets {
    let mut targets = Targets::default();
    let write = "write PLANE = [\"ADDRESS\"] for each plane";
    let hosts: BTreeSet<_> = endpoints.values().map(|endpoint| &endpoint.host).collect();
    if hosts.len() == 1 {
        let what = "has no addresses, and its service has the same host on both planes: a DNS answer has no port, so it would move nobody";
        entry.fault(&entry.place, "", what.to_owned(), write);
        return targets;
    }
    for (plane, endpoint) in endpoints {
        if let Ok(address) = endpoint.host.parse() {
            targets.addresses.insert(plane.clone(), vec![address]);
            continue;
        }
        match target(&endpoint.host, origin) {
            Ok(alias) => drop(targets.aliases.insert(plane.clone(), alias)),
            Err(error) => {
                let what = format!("is missing, and the service's host cannot be a CNAME: {error}");
                entry.fault(&entry.place, plane.as_str(), what, write);
            }
        }
    }
    targets
}

/// Reads the single CNAME target that a plane has instead of addresses.
fn read_alias(
    entry: &Section<'_>,
    plane: &PlaneName,
    list: &[Placed<String>],
    origin: &str,
) -> Option<DomainName> {
    let key = plane.as_str();
    let name = list.iter().find(|item| is_meant_as_name(&item.value))?;
    if list.len() > 1 {
        let what = format!(
            "has the name `{}` and other values, but it is answered as a CNAME, which has only one",
            name.value
        );
        entry.fault(&name.place, key, what, "write one name, or addresses");
        return None;
    }
    match target(&name.value, origin) {
        Ok(alias) => Some(alias),
        Err(error) => {
            let write = "write a full name, with a final dot, or addresses";
            entry.fault(&name.place, key, error, write);
            None
        }
    }
}
