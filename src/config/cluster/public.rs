//! Parses the keys of a group that say where users arrive: `gateways` and `public_name`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::num::NonZeroU16;

use biplane_model::{Endpoint, PlaneName};

use super::zones::{domain_name, to_addresses};
use crate::reader::Section;

/// The most addresses of one site. Those of both sites then fit into a DNS answer over UDP.
const ADDRESSES: usize = 6;

pub(super) fn read_gateways(
    group: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
) -> BTreeMap<PlaneName, Vec<IpAddr>> {
    let mut gateways = BTreeMap::new();
    let Some((table, planes)) = group.section("gateways").zip(planes) else { return gateways };
    let lists = table.lists_by_name(planes.iter().map(PlaneName::as_str), &[]);
    let mut seen = BTreeSet::new();
    for (plane, (place, list)) in planes.iter().zip(lists) {
        let key = plane.as_str();
        if !(1..=ADDRESSES).contains(&list.len()) {
            let what = format!("has {} addresses, and needs 1 to {ADDRESSES}", list.len());
            table.fault(&place, key, what, &format!("write {plane} = [\"ADDRESS\"]"));
        }
        let addresses = to_addresses(&table, key, list);
        if let Some(twice) = addresses.iter().find(|it| !seen.insert(**it)) {
            let write = "write each gateway once, under the plane at whose site it runs";
            table.fault(&place, key, format!("repeats {twice}"), write);
        }
        if let Some(any) = addresses.iter().find(|it| it.is_unspecified()) {
            let write = "write the address at which users reach the gateway";
            table.fault(&place, key, format!("has {any}, to which no user can connect"), write);
        }
        gateways.insert(plane.clone(), addresses);
    }
    gateways
}

pub(super) fn read_public_name(group: &Section<'_>) -> Option<Endpoint> {
    group.parsed_or_none(
        "public_name",
        "the name that users type, such as www.example.com",
        |text| {
            let (host, port) = text.rsplit_once(':').unwrap_or((text, "443"));
            if text.contains('/') || host.parse::<IpAddr>().is_ok() {
                return Err(format!("`{text}` is not a DNS name"));
            }
            let port: NonZeroU16 = port.parse().map_err(|_| format!("`{port}` is not a port"))?;
            Ok(Endpoint { host: domain_name(host)?, port: port.get() })
        },
    )
}
