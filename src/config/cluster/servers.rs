//! Parses `upstream` of a route: one server or a list of servers for each plane.

use std::collections::BTreeMap;

use biplane_model::{Endpoint, PlaneName};

use super::addresses::Endpoints;
use super::{both_endpoints, endpoint, plane_keys};
use crate::limits;
use crate::reader::{Placed, Section};

/// The servers of a route.
pub(super) struct Servers {
    pub(super) first: Endpoints,
    pub(super) more: BTreeMap<PlaneName, Vec<Endpoint>>,
}

pub(super) fn read(mut section: Section<'_>, planes: Option<&[PlaneName; 2]>) -> Option<Servers> {
    let mut first = Vec::new();
    let mut more = BTreeMap::new();
    for key in plane_keys(&mut section, planes) {
        let all = of_plane(&section, &key);
        if let ([_, rest @ ..], Ok(plane)) = (&all[..], PlaneName::new(&key.value))
            && !rest.is_empty()
        {
            more.insert(plane, rest.to_vec());
        }
        first.push((key, all.into_iter().next()));
    }
    Some(Servers { first: both_endpoints(&section, planes, &first)?, more })
}

fn of_plane(section: &Section<'_>, key: &Placed<String>) -> Vec<Endpoint> {
    let items = section.named_texts(key, "\"HOST:PORT\", or a list of them");
    let most = limits::ROUTE_SERVERS.max;
    if section.is_empty(&key.value) || items.len() as u64 > most {
        let what = format!("has {} servers", items.len());
        section.fault(&key.place, &key.value, what, &format!("write 1 to {most} servers"));
        return Vec::new();
    }
    let mut servers = Vec::new();
    for item in items {
        match endpoint(&item.value) {
            Ok(server) if servers.contains(&server) => {
                section.fault(&item.place, &key.value, format!("has {server} twice"), "remove one");
            }
            Ok(server) => servers.push(server),
            Err(why) => section.fault(&item.place, &key.value, why, "write \"HOST:PORT\""),
        }
    }
    servers
}
