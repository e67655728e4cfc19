//! Parses `[planes]`.

use biplane_kernel::drill::Exception;
use biplane_kernel::ledger::Plane;
use biplane_model::{Network, PlaneName, SiteName};

use super::super::limits::{self, NumberLimit};
use super::super::reader::Section;
use super::named_sections;

pub(super) fn read(top: &Section<'_>) -> Option<[Plane; 2]> {
    let sections = named_sections(top, "planes", PlaneName::new);
    let count = sections.len();
    let mut planes: Vec<Plane> = Vec::new();
    for (name, section) in sections {
        let site = section.parsed("site", "the name of its site", SiteName::new);
        let networks = read_networks(&section, "networks", &limits::PLANE_NETWORKS);
        let may_cross = read_exceptions(&section);
        for other in &planes {
            if let Some(shared) =
                networks.iter().find(|it| other.networks.iter().any(|other| other.overlaps(it)))
            {
                let what = format!("{shared} overlaps a network of {}", other.name);
                section.fault(
                    &section.place_of("networks"),
                    "networks",
                    what,
                    "list only the addresses that are lost with this plane",
                );
            }
        }
        section.finish();
        planes.extend(site.map(|site| Plane { name: name.value, site, networks, may_cross }));
    }
    if count != 2 {
        let what = format!("Biplane needs exactly two planes, and the file has {count}");
        let place = top.place_of("planes");
        top.fault(&place, "planes", what, "write two [planes.NAME] tables, each with its site");
    }
    planes.try_into().ok()
}

fn read_exceptions(plane: &Section<'_>) -> Vec<(Exception, String)> {
    let Some(mut table) = plane.section("may_cross") else { return Vec::new() };
    let write = "\"ADDRESS:PORT\" = \"the reason\", with both in quotes";
    let keys = table.keys();
    let most = limits::MAY_CROSS.max;
    if keys.len() as u64 > most {
        let what = format!("has {} entries; the limit is {most}", keys.len());
        plane.fault(&plane.place_of("may_cross"), "may_cross", what, "combine them into networks");
    }
    let exceptions = keys.iter().filter_map(|key| {
        table.parsed_named(key, write, |why| match why.trim() {
            "" => Err("has no reason".to_owned()),
            why => Ok((key.value.parse()?, why.to_owned())),
        })
    });
    let mut exceptions: Vec<_> = exceptions.collect();
    exceptions.sort();
    exceptions
}

/// Reads a list of IP addresses and networks.
pub fn read_networks(
    section: &Section<'_>,
    key: &'static str,
    limit: &NumberLimit,
) -> Vec<Network> {
    let write = "a list of addresses or networks, for example [\"192.0.2.0/24\"]";
    let list = section.list(key, write);
    if list.len() as u64 > limit.max {
        let what = format!("names {} networks; the limit is {}", list.len(), limit.max);
        section.fault(&section.place_of(key), key, what, "combine them into larger networks");
    }
    let mut networks = Vec::new();
    for item in list {
        match item.value.parse() {
            Ok(network) => networks.push(network),
            Err(why) => section.fault(&item.place, key, why, &format!("write {write}")),
        }
    }
    networks
}
