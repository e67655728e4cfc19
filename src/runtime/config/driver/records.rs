//! Parses what a driver's target gets for each plane: IP addresses, a host name or an alias.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_config::cluster::domain_name;
use biplane_config::limits;
use biplane_config::reader::{Placed, Section};
use biplane_drivers::{Addresses, Alias, Destination};
use biplane_model::PlaneName;

const LOOP: &str = "it is the target's own name, so it would lead to itself";

/// Reads the DNS name under `key`, together with `ttl` and `addresses`. `zone` is the name's zone,
/// if the settings name it.
pub(super) fn records(
    section: &Section<'_>,
    key: &'static str,
    zone: Option<&str>,
    parse: impl FnOnce(&str) -> Result<String, String>,
) -> Option<Addresses> {
    let name = section.parsed(key, "a full DNS name", |text| match text.contains('*') {
        true => Err(format!(
            "`{text}` is a wildcard: make that a CNAME of the name that you write here"
        )),
        false => parse(text),
    });
    let ttl = section.number("ttl", &limits::TARGET_TTL);
    let planes = addresses(section, |host| match name.as_deref()? {
        name if name == host => Some(LOOP),
        name if Some(name) == zone => Some("the apex of a zone cannot be a CNAME"),
        _ => None,
    });
    Some(Addresses { name: name?, ttl: u32::try_from(ttl?).ok()?, planes })
}

/// Reads `addresses`. `objection` returns why the target cannot lead to a host name.
pub(super) fn addresses(
    section: &Section<'_>,
    objection: impl Fn(&str) -> Option<&'static str>,
) -> BTreeMap<PlaneName, Destination> {
    const WRITE: &str = "a list of IP addresses, or one host name";
    let mut planes = BTreeMap::new();
    per_plane(section, "addresses", |table, key, plane| {
        let fault = |place, what| table.fault(place, &key.value, what, &format!("write {WRITE}"));
        let texts = table.named_texts(key, WRITE);
        let most = limits::TARGET_ADDRESSES.max;
        if texts.is_empty() {
            fault(&key.place, "has no address".to_owned());
        } else if texts.len() as u64 > most {
            fault(&key.place, format!("has {} addresses; the limit is {most}", texts.len()));
        }
        let (mut ips, mut cname) = (BTreeSet::new(), None);
        for Placed { value, place } in &texts {
            match (value.parse::<IpAddr>(), host_name(value)) {
                (Ok(ip), _) if !ip.is_unspecified() => drop(ips.insert(ip)),
                (_, Ok(host)) => match objection(&host) {
                    Some(why) => {
                        let what = format!("`{value}` is a host name, but {why}");
                        table.fault(place, &key.value, what, "write a list of IP addresses");
                    }
                    None if texts.len() > 1 => {
                        let what = "has a host name beside other entries, but a CNAME stands alone";
                        fault(place, what.to_owned());
                    }
                    None => cname = Some(host),
                },
                _ => fault(
                    place,
                    format!("`{value}` is neither an IP address of a host nor a full DNS name"),
                ),
            }
        }
        planes.insert(plane, cname.map_or(Destination::Ips(ips), Destination::Cname));
    });
    planes
}

/// Reads `aliases` of a target in the hosted zone `own_zone`, and adds them to `records`.
pub(super) fn aliases(section: &Section<'_>, own_zone: Option<&str>, records: &mut Addresses) {
    per_plane(section, "aliases", |table, key, plane| {
        let Some(alias) = table.named(key) else { return };
        let name = alias.parsed("name", "the DNS name of the AWS resource", |text| {
            let name = host_name(text)?;
            if name == records.name { Err(format!("`{text}`: {LOOP}")) } else { Ok(name) }
        });
        let write = "the ID of the resource's hosted zone, such as a load balancer's \
                     CanonicalHostedZoneId";
        let zone_id = alias.parsed("zone_id", write, |text| {
            let id = hosted_zone(text)?;
            let domains = [".amazonaws.com", ".amazonaws.com.cn", ".cloudfront.net"];
            let is_of_aws = |name: &String| domains.iter().any(|it| name.ends_with(it));
            match own_zone == Some(&id) && name.as_ref().is_some_and(is_of_aws) {
                true => Err(format!("`{id}` is the target's own hosted zone")),
                false => Ok(id),
            }
        });
        let ipv6 = alias.boolean("ipv6", false);
        alias.finish();
        let (Some(name), Some(zone_id)) = (name, zone_id) else { return };
        let destination = Destination::Alias(Alias { name, zone_id, ipv6 });
        if records.planes.insert(plane, destination).is_some() {
            let what = "is in `addresses` too".to_owned();
            table.fault(&key.place, &key.value, what, "remove one of them");
        }
    });
}

/// Parses the ID of a hosted zone, with or without the prefix that AWS prints.
pub(super) fn hosted_zone(text: &str) -> Result<String, String> {
    let id = text.trim_start_matches("/hostedzone/");
    let fits = !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    fits.then(|| id.to_owned()).ok_or_else(|| format!("`{text}` is not the ID of a hosted zone"))
}

/// Parses a full DNS name. A mistyped IP address, such as `192.0.2.300`, is not one.
fn host_name(text: &str) -> Result<String, String> {
    let is_full = |name: &String| {
        name.rsplit_once('.').is_some_and(|(_, last)| last.starts_with(char::is_alphabetic))
    };
    domain_name(text).ok().filter(is_full).ok_or_else(|| format!("`{text}` is not a full DNS name"))
}

/// Visits the entries of an optional table whose keys are planes.
pub(super) fn per_plane(
    section: &Section<'_>,
    key: &'static str,
    mut visit: impl FnMut(&Section<'_>, &Placed<String>, PlaneName),
) {
    let Some(mut table) = section.section(key) else { return };
    for key in table.keys() {
        match PlaneName::new(&key.value) {
            Ok(plane) => visit(&table, &key, plane),
            Err(error) => table.fault(&key.place, &key.value, error.to_string(), "write a plane"),
        }
    }
}
