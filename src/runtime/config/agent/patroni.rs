//! Reads the keys of a `[databases.NAME]` table with `engine = "patroni"`.

use std::num::NonZeroU16;
use std::path::Path;

use biplane_config::reader::{Section, path};
use biplane_database::Login;
use biplane_database::patroni::{PatroniSettings, parse_api_url};
use biplane_model::Url;

use super::databases::{read_tls, read_user};
use super::program;

const DEFAULT_PORT: u16 = 5432;

pub(super) fn read(file: &Path, section: &Section<'_>, login: Login) -> Option<PatroniSettings> {
    let optional = |key, write| section.has(key).then(|| path(file, section, key, write)).flatten();
    let api = read_api(section);
    let api_login = section.section("api_login").map(|table| read_user(file, section, &table));
    let api_tls = section.section("api_tls").and_then(|table| read_tls(file, &table));
    let port = section.scalar_or_none("port", "a port from 1 to 65535", str::parse::<NonZeroU16>);
    let config = optional("config", "the path of Patroni's configuration file");
    let patronictl = optional("patronictl", "the path of the program patronictl");
    let start = program(section, "start");
    let bin_dir = optional("bin_dir", "the path of the directory with pg_waldump");
    if !section.has("api_tls") && api.iter().any(|url| url.tls) {
        let what = "is missing: `api` has an https URL".to_owned();
        let write = "write api_tls = { ca = \"patroni-ca.crt\" }";
        section.fault(&section.place_of("api"), "api_tls", what, write);
    }
    if !section.has("config") && !start.is_empty() {
        let what = "is missing: the agent must fence the site before it starts Patroni".to_owned();
        let write = "write the path of Patroni's configuration file";
        section.fault(&section.place_of("start"), "config", what, write);
    }
    let disposable = super::postgresql::read_disposable(section);
    (!api.is_empty()).then(|| PatroniSettings {
        login,
        api,
        api_login,
        api_tls,
        port: port.map_or(DEFAULT_PORT, NonZeroU16::get),
        config,
        patronictl: patronictl.unwrap_or_else(|| "patronictl".into()),
        start,
        bin_dir,
        disposable,
    })
}

fn read_api(section: &Section<'_>) -> Vec<Url> {
    let example = "a URL for each member of this site, for example [\"http://192.0.2.51:8008\"]";
    let write = format!("write {example}");
    let mut urls: Vec<Url> = Vec::new();
    for text in section.list("api", example) {
        match parse_api_url(&text.value) {
            Ok(url) if urls.iter().any(|it| it.host == url.host) => {
                let what = format!("names the host {} twice", url.host);
                section.fault(&text.place, "api", what, "give each member its own address");
            }
            Ok(url) => urls.push(url),
            // An error quotes the line that it points at, and this one may hold a password.
            Err(_) if text.value.contains('@') => {
                let what = "has a URL with a user".to_owned();
                section.fault(&section.place, "api", what, "write the user in `api_login`");
            }
            Err(error) => section.fault(&text.place, "api", error.to_string(), &write),
        }
    }
    if !section.has("api") || section.is_empty("api") {
        section.fault(&section.place_of("api"), "api", "is missing".to_owned(), &write);
    }
    urls
}

#[cfg(test)]
mod tests {
    use biplane_database::EngineSettings;

    use super::*;
    use crate::config::agent::parse_agent;

    fn parsed(keys: &str) -> Result<PatroniSettings, String> {
        let text = format!(
            "name = \"a\"\nplane = \"east\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"ca\"\n\
             token = \"t\"\ndata_dir = \"d\"\n[databases.orders]\nengine = \"patroni\"\n\
             login = {{ user = \"biplane\" }}\n{keys}\n"
        );
        let agent =
            parse_agent(Path::new("/etc/agent.toml"), &text).map_err(|it| it.to_string())?;
        match agent.databases.into_values().next().and_then(|database| database.engine) {
            Some(EngineSettings::Patroni(settings)) => Ok(settings),
            other => Err(format!("{other:?}")),
        }
    }

    #[test]
    fn patroni_needs_each_member_once_and_what_its_keys_depend_on() {
        let keys = "api = ['http://a:8008', 'http://b:8008']\nconfig = 'patroni.yml'";
        let settings = parsed(keys).unwrap();
        assert_eq!((settings.api.len(), settings.port), (2, 5432));
        assert_eq!(settings.config, Some("/etc/patroni.yml".into()));
        for (keys, expected) in [
            ("", "is missing"),
            ("api = ['a:8008']", "http://HOST:PORT"),
            ("api = ['http://a:8008', 'http://a:8009']", "twice"),
            ("api = ['https://a:8008']", "api_tls"),
            ("api = ['http://me:secret@a:8008']", "api_login"),
            ("api = ['http://a:8008']\nstart = ['/start']", "before it starts Patroni"),
            ("api = ['http://a:8008']\nport = 0", "a port from 1"),
        ] {
            let faults = parsed(keys).unwrap_err();
            assert!(faults.contains(expected) && !faults.contains("secret"), "{faults}");
        }
    }
}
