//! Parses the keys of `[databases.NAME]` in `agent.toml` for `engine = "postgresql"`.

use std::path::Path;

use biplane_config::reader::{Section, path};
use biplane_database::Login;
use biplane_database::postgresql::PostgresqlSettings;

use crate::config::files::path_or_none;

pub(super) fn read(file: &Path, section: &Section<'_>, login: Login) -> Option<PostgresqlSettings> {
    let data_dir = path(file, section, "data_dir", "the path of PostgreSQL's data directory");
    let write = "the name of a systemd unit, for example \"postgresql@15-main\"";
    let unit = section.parsed_or_none("unit", write, name);
    let write = "the path of the directory that holds postgres and pg_rewind";
    let bin_dir = section.has("bin_dir").then(|| path(file, section, "bin_dir", write)).flatten();
    let config_file = path_or_none(file, section, "config_file");
    let database = section.parsed_or_none("database", "the name of a database", name);
    let restore = super::program(section, "restore");
    let disposable = read_disposable(section);
    Some(PostgresqlSettings {
        login,
        data_dir: data_dir?,
        unit,
        bin_dir,
        config_file,
        database: database.unwrap_or_else(|| PostgresqlSettings::DATABASE.to_owned()),
        restore,
        disposable,
    })
}

pub(super) fn read_disposable(section: &Section<'_>) -> Vec<String> {
    let write =
        "a list of unlogged tables, databases and logical slots, for example [\"public.cache\"]";
    section.list("disposable", write).into_iter().map(|it| it.value).collect()
}

fn name(text: &str) -> Result<String, &'static str> {
    if text.is_empty() {
        Err("is empty")
    } else if text.contains(char::is_control) {
        Err("contains a control character")
    } else {
        Ok(text.to_owned())
    }
}
