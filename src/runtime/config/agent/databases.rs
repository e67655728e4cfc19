//! Parses `[databases]` in `agent.toml`: the servers that a built-in engine controls.

use std::collections::BTreeMap;
use std::path::Path;

use biplane_config::cluster::{named_sections, read_engine};
use biplane_config::reader::{Section, path};
use biplane_database::{EngineSettings, Login, Tls};
use biplane_model::{EngineKind, GroupName, ServiceName};

use super::{Hooks, mysql, patroni, postgresql};
use crate::config::files::path_or_none;

/// The database of one of the agent's groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentDatabase {
    /// The database's name. With the user's own hooks, it is the group's name.
    pub name: ServiceName,
    /// The built-in engine. `None` if the group's hooks control the server.
    pub engine: Option<EngineSettings>,
}

/// Returns the databases of the groups that have a `state` hook, and those in `[databases]`. Adds
/// each of the latter to `groups`, without hooks.
pub(super) fn read(
    file: &Path,
    top: &Section<'_>,
    groups: &mut BTreeMap<GroupName, Hooks>,
) -> BTreeMap<GroupName, AgentDatabase> {
    let mut databases = BTreeMap::new();
    for (group, _) in groups.iter().filter(|(_, hooks)| !hooks.state.is_empty()) {
        if let Ok(name) = ServiceName::new(group.as_str()) {
            databases.insert(group.clone(), AgentDatabase { name, engine: None });
        }
    }
    for (name, section) in named_sections(top, "databases", ServiceName::new) {
        let group = section.parsed_or_none("group", "the name of a group", GroupName::new);
        let engine = read_settings(file, &section);
        let Some(group) = group.or_else(|| GroupName::new(name.value.as_str()).ok()) else {
            continue;
        };
        if groups.contains_key(&group) {
            let what = format!("group `{group}` has hooks or another database in this file");
            let write = format!(
                "keep one table for the group; give an application its own group, with follows = \"{group}\" in the cluster file"
            );
            section.fault(&section.place_of("group"), "group", what, &write);
            continue;
        }
        groups.insert(group.clone(), Hooks::default());
        if engine.is_some() {
            databases.insert(group, AgentDatabase { name: name.value, engine });
        }
    }
    databases
}

/// Reads the engine and its keys. After a misspelt engine, no key is reported as unknown.
fn read_settings(file: &Path, section: &Section<'_>) -> Option<EngineSettings> {
    let login = read_login(file, section);
    let settings = match read_engine(section) {
        Some(EngineKind::Postgresql) => {
            postgresql::read(file, section, login).map(EngineSettings::Postgresql)
        }
        Some(EngineKind::Mysql) => mysql::read(file, section, login).map(EngineSettings::Mysql),
        Some(EngineKind::Patroni) => {
            patroni::read(file, section, login).map(EngineSettings::Patroni)
        }
        None if section.has("engine") => return None,
        None => None,
        Some(EngineKind::Hooks) => {
            let what = "a database with your own hooks has no table here".to_owned();
            let write = "write [groups.NAME] with activate, fence, state and follow";
            section.fault(&section.place_of("engine"), "engine", what, write);
            None
        }
    };
    section.finish();
    settings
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
