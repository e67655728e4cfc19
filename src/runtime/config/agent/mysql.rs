//! Reads the keys of a `[databases.NAME]` table with `engine = "mysql"`.

use std::path::Path;

use biplane_config::reader::{Section, path};
use biplane_database::Login;
use biplane_database::mysql::{LocalServer, MysqlSettings, Start};
use biplane_model::Address;

use super::program;

pub(super) fn read(file: &Path, section: &Section<'_>, login: Login) -> Option<MysqlSettings> {
    let optional = |key, write| section.has(key).then(|| path(file, section, key, write)).flatten();
    let address = section
        .parsed_or_none("address", "HOST:PORT", |text: &str| Address::try_from(text.to_owned()));
    let socket = optional("socket", "the path of the server's socket");
    let unit = section.text_or_none("unit", "the name of a systemd unit");
    let command = program(section, "start");
    let data_dir = optional("data_dir", "the path of the server's data directory");
    let mysqlbinlog = optional("mysqlbinlog", "the path of the program mysqlbinlog");
    let mut is_valid = true;
    for (one, other) in [("address", "socket"), ("unit", "start")] {
        if section.has(one) && section.has(other) {
            let what = format!("cannot be used together with `{one}`");
            section.fault(&section.place_of(other), other, what, "remove one of the two keys");
            is_valid = false;
        }
    }
    let local = socket.map(LocalServer::Socket).or_else(|| address.map(LocalServer::Address));
    let start = match unit {
        Some(unit) => Start::Unit(unit.value),
        None if command.is_empty() => Start::default(),
        None => Start::Command(command),
    };
    let local = local.unwrap_or_default();
    is_valid.then_some(MysqlSettings { login, local, start, data_dir, mysqlbinlog })
}
