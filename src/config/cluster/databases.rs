//! Parses `[databases]`. The first store of a group implies a service, and the group unless the file has it.

mod service;

use std::collections::BTreeMap;
use std::net::Ipv6Addr;
use std::time::Duration;

use biplane_kernel::lease::{Database, Rejoin, Store};
use biplane_kernel::ledger::{GatewayRoute, Group};
use biplane_model::{Address, Endpoint, EngineKind, GroupName, MaxLoss, PlaneName, ServiceName};

use super::addresses::Endpoints;
use super::services::Services;
use super::{endpoints_with, named_sections_or};
use crate::AGENT_PORT;
use crate::duration::duration;
use crate::host::endpoint;
use crate::limits::{self, words};
use crate::reader::{Placed, Section};

/// The part of `max_loss` in which a primary notices that its standby is silent.
const TIME_TO_NOTICE: Duration = Duration::from_secs(2);

/// Patroni needs longer than a single server to stop a site, so its defaults differ.
const PATRONI_STOP: Duration = Duration::from_secs(3);
const PATRONI_MAX_LOSS: Duration = Duration::from_secs(30);

/// The default for files whose users pass no gateway. One large upload delays every later copy.
const FILES_MAX_LOSS: Duration = Duration::from_secs(60);
const FILES_WITHIN: Duration = Duration::from_secs(45);
const FILES_PORT: u16 = 7471;

/// Maximum number of stores in one group.
const STORES_MAX: usize = 8;

/// Returns the place of a store among those of its group, which agents and controllers must agree on.
pub const fn store_rank(engine: EngineKind) -> u8 {
    match engine {
        EngineKind::Postgresql | EngineKind::Mysql | EngineKind::Patroni => 0,
        EngineKind::Hooks => 1,
        EngineKind::Files => 2,
    }
}

/// The databases, by the name of their group.
pub(super) type Databases<'a> = BTreeMap<GroupName, DatabaseTable<'a>>;

/// One `[databases.NAME]` table.
pub(super) struct DatabaseTable<'a> {
    pub(super) name: ServiceName,
    pub(super) section: Section<'a>,
    /// `None` if the table is invalid. `peer` is set later, from the group's lease.
    settings: Option<Database>,
    /// The tables of the group's further stores.
    others: Vec<Self>,
}

impl DatabaseTable<'_> {
    pub(super) fn has_store(&self, name: &str) -> bool {
        self.name.as_str() == name || self.others.iter().any(|it| it.name.as_str() == name)
    }

    /// Makes `other` a further store of this one's group.
    fn add(&mut self, other: Self) {
        let refuse = |key, what: String, write: &str| {
            other.section.fault(&other.section.place_of(key), key, what, write)
        };
        let first = &self.name;
        if let Some((own, added)) = self.settings.as_mut().zip(other.settings.as_ref()) {
            if [own.engine, added.engine].contains(&EngineKind::Patroni) {
                refuse(
                    "group",
                    "Patroni's sites have several hosts, so no other store can share its group"
                        .to_owned(),
                    "give each its own group",
                );
            } else if own.others.len() + 1 >= STORES_MAX {
                refuse(
                    "group",
                    format!("has {STORES_MAX} stores already"),
                    "give this one another group",
                );
            }
            if other.section.has("agents") && added.agents != own.agents {
                refuse(
                    "agents",
                    format!("differs from that of `{first}`: one agent runs all stores of a group"),
                    "leave it out",
                );
            }
            own.others.insert(other.name.clone(), Store::of(added));
        }
        self.others.push(other);
    }

    /// Returns the default of the group's `lease.stop`, if the engine has its own.
    pub(super) fn usual_stop(&self) -> Option<Duration> {
        let engine = self.settings.as_ref()?.engine;
        (engine == EngineKind::Patroni).then_some(PATRONI_STOP)
    }

    /// Returns the settings, and checks that a primary which needs `stop` to stop can keep
    /// `max_loss`.
    pub(super) fn with_lease(&self, stop: Duration, peer: bool) -> Option<Database> {
        self.others.iter().for_each(|it| drop(it.with_lease(stop, peer)));
        let settings = self.settings.clone()?;
        let least = stop + TIME_TO_NOTICE;
        if let MaxLoss::AtMost(span) = settings.max_loss
            && span < least
        {
            let what = format!(
                "{} is too short: a primary that is cut off needs {} to notice it and {} (lease.stop) to stop",
                words(span),
                words(TIME_TO_NOTICE),
                words(stop)
            );
            let write = format!(
                "write \"{}\" or more, or \"none\" for synchronous replication",
                words(least)
            );
            self.section.fault(&self.section.place_of("max_loss"), "max_loss", what, &write);
        }
        Some(Database { peer, ..settings })
    }
}

/// Reads the tables, and adds the service that each implies to `services` and `endpoints`.
pub(super) fn read<'a>(
    top: &Section<'a>,
    planes: Option<&[PlaneName; 2]>,
    services: &mut Services,
    endpoints: &mut BTreeMap<ServiceName, Endpoints>,
) -> Databases<'a> {
    let mut databases = Databases::new();
    let mut unread = Vec::new();
    let note = |name: &str| unread.push(name.to_owned());
    let mut tables = Vec::new();
    for (name, section) in named_sections_or(top, "databases", ServiceName::new, note) {
        let group = section.parsed_or_none("group", "the name of a group", GroupName::new);
        let settings = read_settings(&section, &name.value, planes);
        section.finish();
        let Some(group) = group.or_else(|| group_named_after(&section, &name)) else { continue };
        tables.push((group, name, section, settings));
    }
    tables.sort_by_key(|(_, name, _, settings)| {
        (settings.as_ref().map(|it| store_rank(it.engine)), name.value.clone())
    });
    for (group, name, section, settings) in tables {
        if services.sound.contains_key(&name.value) || services.faulty.contains(name.value.as_str())
        {
            let what = format!("implies the service `{}`, which the file has already", name.value);
            let write = format!("remove [services.{}], or choose another name", name.value);
            section.fault(&name.place, "", what, &write);
        } else if !databases.contains_key(&group) {
            services.note(name.clone(), settings.as_ref().map(|it| service::implied(it, &group)));
        }
        if let Some(settings) = &settings {
            let each = settings.endpoints.iter().map(|(plane, at)| (plane.clone(), at.endpoint()));
            endpoints.insert(name.value.clone(), each.collect());
        }
        let table = DatabaseTable { name: name.value, section, settings, others: Vec::new() };
        match databases.get_mut(&group) {
            Some(first) => first.add(table),
            None => drop(databases.insert(group, table)),
        }
    }
    services.faulty.extend(unread);
    databases
}

/// Gives a time to the files of each group without a route, because only a gateway can make their users wait.
pub(super) fn bound_files_without_route(
    databases: &Databases<'_>,
    routes: &BTreeMap<ServiceName, GatewayRoute>,
    groups: &mut BTreeMap<GroupName, Group>,
) {
    for (group, first) in databases {
        let database = groups.get_mut(group).and_then(|it| it.database.as_mut());
        let Some(database) = database.filter(|_| routes.values().all(|it| it.group != *group))
        else {
            continue;
        };
        for table in [first].into_iter().chain(&first.others) {
            if !table.settings.as_ref().is_some_and(|it| Store::of(it).needs_gateways()) {
                continue;
            }
            let section = &table.section;
            if section.has("max_loss") {
                let what = format!(
                    "files lose nothing only behind a gateway, and no route has the group {group}"
                );
                let write = "add a [routes.NAME] table for it, or write a time";
                section.fault(&section.place_of("max_loss"), "max_loss", what, write);
            }
            let max_loss = match database.others.get_mut(&table.name) {
                Some(store) => &mut store.max_loss,
                None => &mut database.max_loss,
            };
            *max_loss = MaxLoss::AtMost(FILES_MAX_LOSS);
        }
    }
}

fn group_named_after(section: &Section<'_>, name: &Placed<ServiceName>) -> Option<GroupName> {
    let report = |error: &dyn ToString| {
        section.fault(&name.place, "", error.to_string(), "choose another name, or write `group`");
    };
    GroupName::new(name.value.as_str()).inspect_err(|error| report(error)).ok()
}

fn read_settings(
    section: &Section<'_>,
    name: &ServiceName,
    planes: Option<&[PlaneName; 2]>,
) -> Option<Database> {
    let engine = read_engine(section);
    let port = match engine {
        // Without a valid engine, any port avoids a second error.
        Some(EngineKind::Postgresql | EngineKind::Patroni) | None => Some(5432),
        Some(EngineKind::Mysql) => Some(3306),
        Some(EngineKind::Files) => Some(FILES_PORT),
        Some(EngineKind::Hooks) => None,
    };
    if !section.has("endpoints") {
        let what = "is missing: where the server listens on each plane".to_owned();
        let write = "write endpoints = { PLANE = \"HOST:PORT\", … }";
        section.fault(&section.place, "endpoints", what, write);
    }
    let endpoints = read_addresses(section, "endpoints", planes, port);
    let agents = if section.has("agents") {
        read_addresses(section, "agents", planes, Some(AGENT_PORT))
    } else {
        endpoints.as_ref().and_then(|endpoints| usual_agents(section, endpoints))
    };
    let max_loss = read_max_loss(section, engine);
    let (mut rejoins, mut within) =
        ([("ask", Rejoin::Ask), ("auto", Rejoin::Auto)], limits::DATABASE_WITHIN);
    if engine == Some(EngineKind::Files) {
        // A rejoin discards no file, so it need not wait for anyone.
        rejoins.reverse();
        within.default = Some(FILES_WITHIN);
    }
    let rejoin = section.choice("rejoin", &rejoins);
    let within = section.time("within", &within);
    refuse_keys_of_agent(section);
    Some(Database {
        name: name.clone(),
        engine: engine?,
        endpoints: endpoints?,
        agents: agents?,
        max_loss: max_loss?,
        rejoin,
        within,
        peer: false,
        others: BTreeMap::new(),
    })
}

/// Reads the key `engine`. Other names of known databases get their own advice.
pub fn read_engine(section: &Section<'_>) -> Option<EngineKind> {
    const ENGINES: &str = "\"postgresql\", \"mysql\", \"patroni\", \"files\" or \"hooks\"";
    let text = section.text("engine", ENGINES)?;
    let kinds = [
        EngineKind::Postgresql,
        EngineKind::Mysql,
        EngineKind::Patroni,
        EngineKind::Hooks,
        EngineKind::Files,
    ];
    if let Some(kind) = kinds.into_iter().find(|kind| kind.as_str() == text.value) {
        return Some(kind);
    }
    let any = format!("write {ENGINES}");
    let hooks = "write \"hooks\" in the cluster file, and see docs/guides/database-hooks.md";
    let (what, write) = match text.value.to_ascii_lowercase().as_str() {
        "postgres" | "postgresql" | "pg" | "pgsql" => ("is not known here", "write \"postgresql\""),
        "redis" | "valkey" => ("has no built-in engine", hooks),
        "mariadb" => (
            "is not supported, because its replication differs from MySQL's",
            "use a MySQL or PostgreSQL server",
        ),
        _ => ("is not known here", any.as_str()),
    };
    section.fault(&text.place, "engine", format!("`{}` {what}", text.value), write);
    None
}

/// Reads one address for each plane. With `port`, an address may be a host alone.
fn read_addresses(
    section: &Section<'_>,
    key: &'static str,
    planes: Option<&[PlaneName; 2]>,
    port: Option<u16>,
) -> Option<BTreeMap<PlaneName, Address>> {
    let parse = |text: &str| match port {
        Some(port) if text.parse::<Ipv6Addr>().is_ok() => endpoint(&format!("[{text}]:{port}")),
        Some(port) if !text.contains(':') || text.ends_with(']') => {
            endpoint(&format!("{text}:{port}"))
        }
        _ => endpoint(text),
    };
    addresses(section, key, endpoints_with(section.section(key)?, planes, parse)?)
}

/// Returns the agents' default addresses: the servers' hosts, at the default port.
fn usual_agents(
    section: &Section<'_>,
    servers: &BTreeMap<PlaneName, Address>,
) -> Option<BTreeMap<PlaneName, Address>> {
    let beside = |server: &Address| Endpoint { port: AGENT_PORT, ..server.endpoint() };
    let agents = servers.iter().map(|(plane, server)| (plane.clone(), beside(server)));
    addresses(section, "agents", agents.collect())
}

/// Converts the endpoints of both planes, which must differ.
fn addresses(
    section: &Section<'_>,
    key: &'static str,
    endpoints: Endpoints,
) -> Option<BTreeMap<PlaneName, Address>> {
    let place = section.place_of(key);
    let mut found = BTreeMap::new();
    for (plane, endpoint) in endpoints {
        let what = match Address::try_from(endpoint.to_string()) {
            Ok(address) if found.values().any(|other| *other == address) => {
                format!("is {address} on both planes")
            }
            Ok(address) => {
                found.insert(plane, address);
                continue;
            }
            Err(error) => error,
        };
        let write = format!("write {key} = {{ PLANE = \"HOST:PORT\", … }}, with each plane's own");
        section.fault(&place, key, what, &write);
        return None;
    }
    Some(found)
}

fn read_max_loss(section: &Section<'_>, engine: Option<EngineKind>) -> Option<MaxLoss> {
    let limit = limits::MAX_LOSS;
    if !section.has("max_loss") {
        return match engine {
            Some(EngineKind::Postgresql | EngineKind::Mysql | EngineKind::Files) => {
                Some(MaxLoss::None)
            }
            Some(EngineKind::Patroni) => Some(MaxLoss::AtMost(PATRONI_MAX_LOSS)),
            // Only `agent.toml` says whether there is a hook `synchronous`.
            Some(EngineKind::Hooks) | None => limit.default.map(MaxLoss::AtMost),
        };
    }
    let write =
        format!("\"none\" for synchronous replication, or a time up to {}", words(limit.max));
    section.parsed_or_none("max_loss", &write, |text| match duration(text) {
        _ if text == "none" => Ok(MaxLoss::None),
        Some(Duration::ZERO) => Err("only synchronous replication loses nothing".to_owned()),
        Some(span) if span <= limit.max => Ok(MaxLoss::AtMost(span)),
        Some(_) => Err(format!("{text} is out of range")),
        None => Err(format!("`{text}` is not a time")),
    })
}

/// Rejects the keys that belong in the table of the same name in `agent.toml`. The error points at
/// the table's header, so that it quotes no password.
fn refuse_keys_of_agent(section: &Section<'_>) {
    for key in ["login", "tls", "data_dir", "paths", "exclude", "key"] {
        if section.has_name(key) && section.has(key) {
            let what = "is a setting of the agent: controllers never log in to a database, or read its files";
            let write =
                format!("move it to [{}] in agent.toml on each database host", section.path);
            section.fault(&section.place, key, what.to_owned(), &write);
        }
    }
}
