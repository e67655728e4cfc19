//! Parses `[databases]` in `agent.toml`: the stores of its groups.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use biplane_config::cluster::{named_sections, read_engine, store_rank};
use biplane_config::reader::{Section, path};
use biplane_database::{EngineSettings, Login, Tls};
use biplane_model::{EngineKind, GroupName, ServiceName};

use super::application::ApplicationSettings;
use super::{Hooks, files, mysql, patroni, postgresql};
use crate::config::files::path_or_none;

/// The database of one of the agent's groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentDatabase {
    /// The database's name. With the user's own hooks, it is the group's name.
    pub name: ServiceName,
    /// The built-in engine. `None` if the group's hooks control the server.
    pub engine: Option<EngineSettings>,
}

/// One table of `[databases]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoreSettings {
    pub(crate) name: ServiceName,
    pub(crate) engine: StoreEngine,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "a file has a few, and is read once")]
pub(crate) enum StoreEngine {
    BuiltIn(EngineSettings),
    Hooks(Hooks),
}

impl StoreEngine {
    pub(crate) const fn kind(&self) -> EngineKind {
        match self {
            Self::BuiltIn(settings) => settings.kind(),
            Self::Hooks(_) => EngineKind::Hooks,
        }
    }

    /// Returns the directories that replication writes to.
    fn directories(&self) -> Vec<&Path> {
        match self {
            Self::BuiltIn(EngineSettings::Files(it)) => {
                it.paths.iter().map(|it| it.path.as_path()).collect()
            }
            Self::BuiltIn(EngineSettings::Postgresql(it)) => vec![&it.data_dir],
            Self::BuiltIn(_) | Self::Hooks(_) => Vec::new(),
        }
    }
}

type Stores = BTreeMap<GroupName, Vec<StoreSettings>>;

/// Returns each group's first store, and all stores of the groups that have more than one built-in server. A
/// group with a `state` hook has one too. Adds the groups that only `[databases]` names to `groups`.
pub(super) fn read(
    file: &Path,
    top: &Section<'_>,
    groups: &mut BTreeMap<GroupName, Hooks>,
    applications: &BTreeMap<GroupName, ApplicationSettings>,
    data_dir: Option<&Path>,
) -> (BTreeMap<GroupName, AgentDatabase>, Stores) {
    let (mut databases, mut stores) = (BTreeMap::new(), Stores::new());
    for (group, _) in groups.iter().filter(|(_, hooks)| !hooks.state.is_empty()) {
        if let Ok(name) = ServiceName::new(group.as_str()) {
            databases.insert(group.clone(), AgentDatabase { name, engine: None });
        }
    }
    let with_hooks = BTreeSet::from_iter(groups.keys().cloned());
    for (name, section) in named_sections(top, "databases", ServiceName::new) {
        let group = section.parsed_or_none("group", "the name of a group", GroupName::new);
        let engine = read_settings(file, &section);
        let Some(group) = group.or_else(|| GroupName::new(name.value.as_str()).ok()) else {
            continue;
        };
        let refuse = |what: String, write: &str| {
            section.fault(&section.place_of("group"), "group", what, write)
        };
        if databases.contains_key(&group) {
            let write =
                "move those hooks to their own table in [databases], with engine = \"hooks\"";
            refuse(format!("the hooks of [groups.{group}] run a database already"), write);
            continue;
        }
        groups.entry(group.clone()).or_default();
        let Some(engine) = engine else { continue };
        if engine.kind() == EngineKind::Patroni && with_hooks.contains(&group) {
            let write = format!(
                "give the application its own group, with follows = \"{group}\" in the cluster file"
            );
            refuse(
                format!(
                    "group `{group}` has processes, and Patroni may choose another host for the primary"
                ),
                &write,
            );
        }
        let units = applications.values().flat_map(|it| &it.units);
        if let StoreEngine::BuiltIn(EngineSettings::Postgresql(server)) = &engine
            && let Some(unit) = units
                .into_iter()
                .find(|it| super::application::may_run_server(it, server.unit.as_deref()))
        {
            let what =
                format!("`{unit}` is in `units`, and this server must also run on the standby");
            section.fault(&section.place, "", what, "remove it from `units`");
        }
        let taken =
            stores.values().flatten().flat_map(|it| it.engine.directories()).chain(data_dir);
        if let Some(other) = taken
            .into_iter()
            .find(|other| engine.directories().iter().any(|it| files::overlaps(it, other)))
            && (engine.kind() == EngineKind::Files || Some(other) != data_dir)
        {
            let what = format!("has a directory that overlaps with {}", other.display());
            section.fault(
                &section.place,
                "",
                what,
                "keep copied files apart from databases, from other stores and from `data_dir`",
            );
        }
        stores.entry(group).or_default().push(StoreSettings { name: name.value, engine });
    }
    stores.retain(|group, all| {
        all.sort_by_key(|it| (store_rank(it.engine.kind()), it.name.clone()));
        let directories =
            Vec::from_iter(all.iter().flat_map(|it| it.engine.directories()).map(Path::to_owned));
        for StoreSettings { name, engine } in all.iter_mut() {
            let StoreEngine::BuiltIn(EngineSettings::Files(files)) = engine else { continue };
            files.label = format!("{group}-{name}");
            files.units = applications.get(group).map(|it| it.units.clone()).unwrap_or_default();
            files.members = crate::agent::list_of_units(group);
            files.other_stores.clone_from(&directories);
        }
        let engine = match &all[0].engine {
            StoreEngine::BuiltIn(settings) => Some(settings.clone()),
            StoreEngine::Hooks(_) => None,
        };
        databases.insert(group.clone(), AgentDatabase { name: all[0].name.clone(), engine });
        all.len() > 1 || matches!(all[0].engine.kind(), EngineKind::Files | EngineKind::Hooks)
    });
    (databases, stores)
}

/// Reads the engine and its keys. After a misspelt engine, no key is reported as unknown.
fn read_settings(file: &Path, section: &Section<'_>) -> Option<StoreEngine> {
    let login = || read_login(file, section);
    let settings = match read_engine(section) {
        Some(EngineKind::Postgresql) => {
            postgresql::read(file, section, login()).map(EngineSettings::Postgresql)
        }
        Some(EngineKind::Mysql) => mysql::read(file, section, login()).map(EngineSettings::Mysql),
        Some(EngineKind::Patroni) => {
            patroni::read(file, section, login()).map(EngineSettings::Patroni)
        }
        Some(EngineKind::Files) => files::read(file, section).map(EngineSettings::Files),
        Some(EngineKind::Hooks) => {
            let hooks = super::read_hooks(section);
            super::require_programs(section, &["state", "follow", "activate", "fence"]);
            section.finish();
            return Some(StoreEngine::Hooks(hooks));
        }
        None => {
            login();
            if section.has("engine") {
                return None;
            }
            None
        }
    };
    section.finish();
    settings.map(StoreEngine::BuiltIn)
}

/// Reads `login` and `tls`. After an error it returns what it could read, so that the engine's keys
/// are still checked.
fn read_login(file: &Path, section: &Section<'_>) -> Login {
    let tls = section.section("tls").and_then(|table| read_tls(file, &table));
    if !section.has("login") {
        let write = "write login = { user = \"biplane\", password = { file = \"db.password\" } }";
        section.fault(&section.place, "login", "is missing".to_owned(), write);
    }
    let Some(table) = section.section("login") else {
        return Login { user: String::new(), password: None, tls };
    };
    Login { tls, ..read_user(file, section, &table) }
}

/// Reads `user` and `password` from `table`, which is in `section`.
pub(super) fn read_user(file: &Path, section: &Section<'_>, table: &Section<'_>) -> Login {
    let user = table.parsed("user", "the name of a database user", |text| {
        let is_valid = !text.is_empty() && !text.contains(char::is_control);
        if is_valid { Ok(text.to_owned()) } else { Err("is empty or has control characters") }
    });
    let password = table.text_or_table("password").and_then(|password| {
        let found = path(file, &password, "file", "the path of a file that holds the password");
        password.finish();
        found
    });
    if table.has("password") && table.text_or_table("password").is_none() {
        // An error quotes the line that it points at, so this one points at the table's header.
        let what = "must name a file: a password is never written here".to_owned();
        let write = "write password = { file = \"db.password\" }";
        table.fault(&section.place, "password", what, write);
    }
    table.finish();
    Login { user: user.unwrap_or_default(), password, tls: None }
}

pub(super) fn read_tls(file: &Path, table: &Section<'_>) -> Option<Tls> {
    let ca = path(file, table, "ca", "the path of a CA certificate");
    let (cert, key) = (path_or_none(file, table, "cert"), path_or_none(file, table, "key"));
    if table.has("cert") != table.has("key") {
        let missing = if table.has("cert") { "key" } else { "cert" };
        table.fault(&table.place, missing, "is missing".to_owned(), "write both `cert` and `key`");
    }
    table.finish();
    Some(Tls { ca: ca?, client: cert.zip(key) })
}
