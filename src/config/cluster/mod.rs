//! Parses `cluster.toml` into a [`Cluster`], the settings that all controllers share.

mod across;
mod addresses;
mod checks;
mod comparison;
mod coverage;
mod databases;
mod devices;
mod drills;
mod follows;
mod freezes;
mod groups;
mod hooks;
mod leases;
mod mistakes;
mod notify;
mod observers;
mod planes;
mod public;
mod public_endpoint;
mod record_text;
mod records;
mod requests;
mod rules;
mod servers;
mod services;
mod split;
mod timing;
mod users;
mod zone_rules;
mod zones;

use std::borrow::Borrow;
use std::net::SocketAddr;

use self::addresses::{AddressOwner, Defaults};
pub use self::databases::{read_engine, store_rank};
pub use self::planes::read_networks;
pub use self::requests::{read_local_basic_auth, read_of_receiver};
pub use self::zones::{domain_name, name_inside};
use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::ledger::{Cluster, GatewayRoute, Member, Role, Timing};
use biplane_model::{
    Address, Endpoint, MemberId, MemberName, NameError, PlaneName, ProxyProtocol, ServiceName,
    SiteName,
};

use self::servers::Servers;
use super::fault::Faults;
use super::host::endpoint;
use super::limits;
use super::origins::Origins;
use super::reader::{Placed, Reader, Section};
use super::renamed::{CONTROLLERS, PEER};
use super::taken::ListenAddresses;

/// A validated cluster file, with its warnings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// The settings.
    pub cluster: Cluster,
    /// Warnings for operators, for example about a site whose loss ends the quorum.
    pub warnings: Vec<String>,
    /// Those of `warnings` that only describe the settings, and leave nothing to correct.
    pub notes: Vec<String>,
    /// Keys that have no effect. A controller accepts such a file, but `config check` does not.
    pub idle: Option<Faults>,
}

/// Parses a cluster file. `file` names it in errors.
pub fn parse_cluster(file: &str, text: &str) -> Result<Checked, Faults> {
    parse_with_origins(file, text, &Origins::default())
}

/// Like [`parse_cluster`], for a text that may be joined from several files.
pub(crate) fn parse_with_origins(
    file: &str,
    text: &str,
    origins: &Origins,
) -> Result<Checked, Faults> {
    let ((cluster, uncovered), idle) = Reader::read_all(file, text, origins, |top| {
        across::check_text(top, text);
        read_cluster(top)
    })?;
    let (mut warnings, notes) = across::warnings(&cluster);
    warnings.extend(uncovered);
    warnings.extend(mistakes::warnings(&cluster));
    Ok(Checked { cluster, warnings, notes, idle })
}

/// The named tables of one kind, such as all services. Invalid ones are remembered, so that a
/// reference to one causes no second error.
struct NamedTables<N, T> {
    sound: BTreeMap<N, Placed<T>>,
    faulty: BTreeSet<String>,
}

impl<N: Ord + Borrow<str>, T> NamedTables<N, T> {
    const fn new() -> Self {
        Self { sound: BTreeMap::new(), faulty: BTreeSet::new() }
    }

    fn note(&mut self, name: Placed<N>, value: Option<T>) {
        match value {
            Some(value) => {
                self.sound.insert(name.value, Placed { value, place: name.place });
            }
            None => {
                self.faulty.insert(name.value.borrow().to_owned());
            }
        }
    }

    /// Suggests a correction for a reference to an unknown name.
    fn instead(&self, section: &Section<'_>, unknown: &str, table: &str) -> String {
        let known =
            self.sound.keys().map(Borrow::borrow).chain(self.faulty.iter().map(String::as_str));
        match section.nearest(unknown, known) {
            Some(near) => format!("did you mean `{near}`?"),
            None => {
                format!("write a [{table}.{unknown}] table, or use the name of an existing one")
            }
        }
    }

    fn into_values(self) -> BTreeMap<N, T> {
        self.sound.into_iter().map(|(name, placed)| (name, placed.value)).collect()
    }
}

/// Reads the settings, and returns them with warnings about addresses that no health check covers.
fn read_cluster(top: &Section<'_>) -> Option<(Cluster, Vec<String>)> {
    let name = top.parsed("cluster", "a name, for example \"shop-prod\"", MemberName::new);
    let planes = planes::read(top);
    let mut ids = Ids::default();
    let members = read_controllers(top, &mut ids);
    let observers = observers::read(top, &members, &mut ids);
    let plane_names = planes.as_ref().map(|[one, two]| [one.name.clone(), two.name.clone()]);
    let known = plane_names.as_ref();
    let (services, endpoints, databases) = services::read(top, known);
    let timing = timing::read(top, &services, &databases);
    let groups = groups::read(top, known, &services, &databases, timing.as_ref());
    let defaults = Defaults { groups: &groups, services: &services, endpoints: &endpoints };
    let zones = zones::read(top, known, &defaults);
    let routes = read_routes(top, known, &defaults, timing.as_ref());
    let references = read_references(top);
    let notify = notify::read(top, &groups);
    let devices = devices::read(top, &groups);
    let freezes = freezes::read(top, &groups);
    let rules = rules::read(top, known, &groups);
    let site_drills = drills::read_of_sites(top, known);
    let goals = timing::read_goals(top);
    let comparison = comparison::read(top, known, &groups);
    let mut groups = groups.into_values();
    databases::bound_files_without_route(&databases, &routes, &mut groups);
    let cluster = Cluster {
        name: name?,
        planes: planes?,
        members,
        observers,
        services: services.into_values(),
        groups,
        zones,
        routes,
        references,
        notify,
        devices,
        freezes,
        rules,
        site_drills,
        goals,
        comparison,
        timing: timing?,
    };
    across::check(top, &cluster);
    let uncovered = coverage::warnings(&cluster, &endpoints);
    Some((cluster, uncovered))
}

/// Returns the tables `[key.NAME]`, each with its parsed name.
pub fn named_sections<'a, N: Ord>(
    top: &Section<'a>,
    key: &'static str,
    parse: impl Fn(&str) -> Result<N, NameError>,
) -> Vec<(Placed<N>, Section<'a>)> {
    named_sections_or(top, key, parse, |_| {})
}

/// Like `named_sections`, and calls `unread` with each name that is invalid or does not hold a
/// table.
fn named_sections_or<'a, N: Ord>(
    top: &Section<'a>,
    key: &'static str,
    parse: impl Fn(&str) -> Result<N, NameError>,
    mut unread: impl FnMut(&str),
) -> Vec<(Placed<N>, Section<'a>)> {
    let Some(mut all) = top.section(key) else { return Vec::new() };
    let mut found = Vec::new();
    for name in all.keys() {
        let Some(section) = all.named(&name) else {
            unread(&name.value);
            continue;
        };
        match parse(&name.value) {
            Ok(value) => found.push((Placed { value, place: name.place.clone() }, section)),
            Err(error) => {
                unread(&name.value);
                all.fault(&name.place, &name.value, error.to_string(), "choose another name");
            }
        }
    }
    found
}

/// The controller ids seen so far, each with a description of its owner and its line.
#[derive(Default)]
struct Ids(BTreeMap<MemberId, (String, String)>);

impl Ids {
    /// Registers an id. If it is already in use, records an error and returns `false`.
    fn take(&mut self, section: &Section<'_>, id: MemberId, owner: String) -> bool {
        let place = section.place_of("id");
        if let Some((other, line)) = self.0.get(&id) {
            let what = format!("{id} is the id of {other} too ({line})");
            let write = "give each controller and each observer its own id";
            section.fault(&place, "id", what, write);
            return false;
        }
        self.0.insert(id, (owner, section.named_line(&place)));
        true
    }
}

fn read_controllers(top: &Section<'_>, ids: &mut Ids) -> BTreeMap<MemberId, Member> {
    let mut controllers: BTreeMap<MemberId, Member> = BTreeMap::new();
    let key = top.key(CONTROLLERS);
    let sections = named_sections(top, key, MemberName::new);
    let count = u64::try_from(sections.len()).unwrap_or(u64::MAX);
    let mut taken = ListenAddresses::default();
    for (name, section) in sections {
        if let Some(controller) = read_controller(&section, name.value) {
            ids.take(&section, controller.id, format!("controller `{}`", controller.name));
            register_addresses(&section, &controller, &mut taken);
            controllers.insert(controller.id, controller);
        }
        section.finish();
    }
    if !controllers.is_empty()
        && controllers.values().all(|controller| controller.role == Role::Witness)
    {
        let what =
            "all controllers are witnesses: none of them would answer DNS or the API".to_owned();
        let place = top.place_of(key);
        top.fault(&place, key, what, "remove `role` from at least one, and give it api and dns");
    }
    let limit = limits::MEMBERS;
    if count.is_multiple_of(2) || count < limit.min || count > limit.max {
        let min = limit.min;
        let max = limit.max;
        let what = format!(
            "a cluster needs an odd number of controllers from {min} to {max}, and the file has {count}"
        );
        let write = "write three [controllers.NAME] tables, at three sites if you can";
        let place = top.place_of(key);
        top.fault(&place, key, what, write);
    }
    controllers
}

fn read_controller(section: &Section<'_>, name: MemberName) -> Option<Member> {
    let address = |key| {
        section.parsed(key, "HOST:PORT, for example \"192.0.2.1:7410\"", |text| {
            Address::try_from(text.to_owned())
        })
    };
    let id = section.number("id", &limits::ID);
    let site = section.parsed("site", "the name of its site", SiteName::new);
    let roles = [Role::Controller, Role::Witness].map(|role| (role.as_str(), role));
    let role = section.choice("role", &roles);
    let controller = address(section.key(PEER));
    let serves = |key| match role {
        Role::Controller => address(key).map(Some),
        Role::Witness => {
            if section.has(key) {
                let what = "a witness votes and probes, and serves neither DNS nor the API";
                let write = format!("remove {key}, or leave `role` out");
                section.fault(&section.place_of(key), key, what.to_owned(), &write);
            }
            Some(None)
        }
    };
    let api = serves("api");
    let dns = serves("dns");
    Some(Member {
        id: MemberId(id?),
        name,
        site: site?,
        role,
        member_address: controller?,
        api_address: api?,
        dns_address: dns?,
    })
}

/// Registers the listen addresses of a controller. Raft, the API and DNS (which also uses TCP) each
/// need their own.
fn register_addresses(section: &Section<'_>, controller: &Member, taken: &mut ListenAddresses) {
    let of = format!(" of controller `{}`", controller.name);
    let own = [
        (section.key(PEER), Some(&controller.member_address)),
        ("api", controller.api_address.as_ref()),
        ("dns", controller.dns_address.as_ref()),
    ];
    for (key, address) in own {
        if let Some(address) = address {
            taken.take(section, key, &of, address.clone());
        }
    }
}

pub fn socket(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| format!("`{text}` is not ADDRESS:PORT, an IP address and a port"))
}

/// Collects the endpoints of both planes, and records an error for each that is missing.
fn both_endpoints(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    found: &[(Placed<String>, Option<Endpoint>)],
) -> Option<BTreeMap<PlaneName, Endpoint>> {
    let planes = planes?;
    let mut endpoints = BTreeMap::new();
    for plane in planes {
        match found.iter().find(|(name, _)| name.value == plane.as_str()) {
            Some((_, Some(endpoint))) => {
                endpoints.insert(plane.clone(), endpoint.clone());
            }
            Some((_, None)) => {}
            None => section.fault(
                &section.place,
                plane.as_str(),
                "is missing: each plane needs its endpoint".to_owned(),
                &format!("write {plane} = \"HOST:PORT\""),
            ),
        }
    }
    (endpoints.len() == 2).then_some(endpoints)
}

/// Reads a table of endpoints keyed by plane.
fn endpoints(
    section: Section<'_>,
    planes: Option<&[PlaneName; 2]>,
) -> Option<BTreeMap<PlaneName, Endpoint>> {
    endpoints_with(section, planes, endpoint)
}

/// Like `endpoints`, with `parse` for each value.
fn endpoints_with(
    mut section: Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    parse: impl Fn(&str) -> Result<Endpoint, String>,
) -> Option<BTreeMap<PlaneName, Endpoint>> {
    let mut found = Vec::new();
    for key in plane_keys(&mut section, planes) {
        let endpoint = section.parsed_named(&key, "\"HOST:PORT\"", &parse);
        found.push((key, endpoint));
    }
    both_endpoints(&section, planes, &found)
}

/// Returns the keys of a table that name a plane, and reports the others.
fn plane_keys(section: &mut Section<'_>, planes: Option<&[PlaneName; 2]>) -> Vec<Placed<String>> {
    let mut keys = section.keys();
    keys.retain(|key| {
        let known = planes.is_none_or(|planes| planes.iter().any(|p| p.as_str() == key.value));
        if !known {
            let what = "is not one of the two planes".to_owned();
            section.fault(&key.place, &key.value, what, "write the name of a plane from [planes]");
        }
        known
    });
    keys
}

/// The valid values of `proxy_protocol`, for error messages.
pub const PROXY_WORDS: &str = "\"v1\" or \"v2\"";

/// Parses a version of the PROXY protocol.
pub fn proxy_protocol(text: &str) -> Result<ProxyProtocol, String> {
    match text.to_ascii_lowercase().as_str() {
        "v1" | "1" => Ok(ProxyProtocol::V1),
        "v2" | "2" => Ok(ProxyProtocol::V2),
        _ => Err(format!("`{text}` is not a version of the PROXY protocol")),
    }
}

fn read_routes(
    top: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    defaults: &Defaults<'_>,
    timing: Option<&Timing>,
) -> BTreeMap<ServiceName, GatewayRoute> {
    let in_time = timing.map(|timing| timing.verify_timeout);
    let mut routes = BTreeMap::new();
    for (name, section) in named_sections(top, "routes", ServiceName::new) {
        let group = groups::read_group_name(&section, "group", defaults.groups);
        let servers = if section.has("upstream") {
            addresses::refuse_service(&section);
            section.section("upstream").and_then(|table| servers::read(table, planes))
        } else {
            let first = defaults.of(&section, group.as_ref(), AddressOwner::Route(&name.value));
            first.map(|first| Servers { first: first.clone(), more: BTreeMap::new() })
        };
        let (front_door, door_check) = public_endpoint::read(&section, in_time);
        let proxy_protocol = section.parsed_or_none("proxy_protocol", PROXY_WORDS, proxy_protocol);
        section.finish();
        if let (Some(group), Some(Servers { first, more })) = (group, servers) {
            let route = GatewayRoute {
                group,
                upstream: first,
                more_servers: more,
                front_door,
                door_check,
                proxy_protocol,
            };
            routes.insert(name.value, route);
        }
    }
    routes
}

fn read_references(top: &Section<'_>) -> BTreeMap<SiteName, Vec<Endpoint>> {
    let mut references = BTreeMap::new();
    let Some(mut section) = top.section("references") else { return references };
    for key in section.keys() {
        let list = section.named_list(&key, "a list of \"HOST:PORT\"");
        let site = match SiteName::new(&key.value) {
            Ok(site) => site,
            Err(error) => {
                section.fault(
                    &key.place,
                    &key.value,
                    error.to_string(),
                    "write the name of a site",
                );
                continue;
            }
        };
        let mut targets = Vec::new();
        for item in list {
            match endpoint(&item.value) {
                Ok(endpoint) => targets.push(endpoint),
                Err(error) => section.fault(&item.place, &key.value, error, "write \"HOST:PORT\""),
            }
        }
        references.insert(site, targets);
    }
    references
}
