//! Connection strings for the standby and for PostgreSQL's tools. They name a password file, and
//! never hold the password.

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::{DirBuilderExt as _, chown, lchown};
use std::path::{Path, PathBuf};

use biplane_model::Address;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::files::{self, Owner};
use super::layout::Programs;
use super::primary::Primary;
use super::record::Record;
use super::session::host_of;
use super::{Result, Server};
use crate::tool;

/// A connection string for a tool, valid until it is dropped.
#[derive(Debug)]
pub(super) struct ToolLogin {
    pub(super) conninfo: String,
    _files: TempDir,
}

/// The keys of a connection string that name the server or the user. The agent sets them.
const IDENTITY: [&str; 15] = [
    "application_name",
    "dbname",
    "fallback_application_name",
    "host",
    "hostaddr",
    "passfile",
    "password",
    "port",
    "replication",
    "require_auth",
    "service",
    "sslcert",
    "sslkey",
    "sslpassword",
    "user",
];

/// The timers of a connection, unless the administrator has set them.
const TIMERS: [(&str, &str); 4] = [
    ("connect_timeout", "5"),
    ("keepalives_idle", "5"),
    ("keepalives_interval", "2"),
    ("keepalives_count", "5"),
];

/// The first major version whose libpq can refuse to send a password in clear text.
const REQUIRE_AUTH_SINCE: u32 = 16;

/// The administrator's other settings in `primary_conninfo`, such as `sslmode`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct KeptSettings(BTreeMap<String, String>);

impl Record for KeptSettings {
    const FILE: &str = "connection.json";
}

impl KeptSettings {
    fn of(conninfo: &str) -> Self {
        let mut kept = parse(conninfo);
        // These came from the agent's key `tls`, and must go with it.
        if kept.get("sslrootcert").is_some_and(|it| it.ends_with("biplane.sslrootcert")) {
            kept.retain(|key, _| key != "sslrootcert" && key != "sslmode");
        }
        kept.retain(|key, _| !IDENTITY.contains(&key.as_str()));
        Self(kept)
    }
}

/// Returns the settings of a connection string, or the parameters of a URI.
fn parse(conninfo: &str) -> BTreeMap<String, String> {
    if conninfo.starts_with("postgresql://") || conninfo.starts_with("postgres://") {
        let query = conninfo.split_once('?').map_or("", |(_, query)| query);
        let pairs =
            query.split('&').filter(|it| !it.contains('%')).filter_map(|it| it.split_once('='));
        return pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    }
    let (mut settings, mut rest) = (BTreeMap::new(), conninfo);
    while let Some((key, after)) = rest.split_once('=') {
        let quoted = after.trim_start().strip_prefix('\'');
        let (mut characters, mut value) =
            (quoted.unwrap_or_else(|| after.trim_start()).chars(), String::new());
        while let Some(character) = characters.next() {
            match character {
                '\\' => value.extend(characters.next()),
                '\'' if quoted.is_some() => break,
                space if space.is_whitespace() && quoted.is_none() => break,
                other => value.push(other),
            }
        }
        settings.insert(key.trim().to_owned(), value);
        rest = characters.as_str();
    }
    settings
}

fn pair(key: &str, value: &str) -> String {
    format!("{key}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
}

fn passfile(password: &str) -> String {
    format!("*:*:*:*:{}\n", password.replace('\\', "\\\\").replace(':', "\\:"))
}

impl Server {
    /// Remembers the administrator's settings in this standby's `primary_conninfo`.
    pub(super) fn keep_connection_settings(&self, conninfo: &str) -> Result<()> {
        if conninfo.is_empty() { Ok(()) } else { self.records.store(&KeptSettings::of(conninfo)) }
    }

    /// Gives a server that has never been a standby the settings that the primary had as one.
    pub(super) async fn inherit_connection_settings(&self, primary: &Primary) -> Result<()> {
        if self.records.load::<KeptSettings>()?.is_some() {
            return Ok(());
        }
        let conninfo = match self.configured("primary_conninfo")? {
            Some(own) => own,
            None => primary.session.setting("primary_conninfo").await?,
        };
        self.keep_connection_settings(&conninfo)
    }

    /// Returns the directory for the standby's credentials. In the data directory, they would be in every backup.
    pub(super) fn login_directory(&self) -> Result<PathBuf> {
        let is_root = rustix::process::geteuid().is_root();
        // The server's user cannot enter the directory of an agent that runs as root.
        let directory = if is_root {
            self.data_dir().with_added_extension("biplane")
        } else {
            self.records.path("login")
        };
        let owner = self.owner()?;
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&directory);
        let owned = created.and_then(|()| lchown(&directory, Some(owner.uid), None));
        owned.map_err(files::cannot("create", &directory)).map(|()| directory)
    }

    /// Removes the credentials that a backup of 0.4.0, or its agent, has left in the data directory.
    pub(super) fn remove_login_from_data(&self) -> Result<()> {
        ["biplane.passfile", "biplane.sslkey"]
            .into_iter()
            .try_for_each(|it| files::remove(&self.file(it)))
    }

    /// Returns a connection string for `address`. The agent's own credentials may be readable only
    /// by root, so `owner` gets copies in `directory`.
    pub(super) fn conninfo(
        &self,
        address: &Address,
        application: &str,
        directory: &Path,
        owner: Owner,
    ) -> Result<String> {
        let login = &self.settings.login;
        let mut pairs =
            BTreeMap::from(TIMERS.map(|(key, value)| (key.to_owned(), value.to_owned())));
        pairs.extend(self.records.load::<KeptSettings>()?.unwrap_or_default().0);
        let mut set = |key: &str, value: &str| pairs.insert(key.to_owned(), value.to_owned());
        set("host", &host_of(address));
        set("port", &address.port().to_string());
        set("user", &login.user);
        set("application_name", application);
        // The synchronization of slots needs a database too.
        set("dbname", &self.settings.database);
        if login.tls.is_none() && self.major_version().is_ok_and(|it| it >= REQUIRE_AUTH_SINCE) {
            set("require_auth", "!password");
        }
        let mut copies = Vec::new();
        copies.extend(login.read_password()?.map(|it| ("passfile", passfile(&it).into_bytes())));
        if let Some(tls) = &login.tls {
            set("sslmode", "verify-full");
            let client = tls.client.iter().flat_map(|it| [("sslcert", &it.0), ("sslkey", &it.1)]);
            for (key, path) in client.chain([("sslrootcert", &tls.ca)]) {
                copies.push((key, std::fs::read(path).map_err(files::cannot("read", path))?));
            }
        }
        for (key, bytes) in copies {
            let path = directory.join(format!("biplane.{key}"));
            if files::read(&path)?.as_ref() != Some(&bytes) {
                files::write(&path, &bytes, Some(owner))?;
            }
            set(key, &path.to_string_lossy());
        }
        Ok(pairs.iter().map(|(key, value)| pair(key, value)).collect::<Vec<_>>().join(" "))
    }

    /// Prepares a tool's login in a temporary directory, because the tool may replace the data
    /// directory.
    pub(super) fn tool_login(&self, address: &Address, owner: Owner) -> Result<ToolLogin> {
        let directory = tempfile::Builder::new().prefix("biplane-").tempdir();
        let directory = directory.map_err(files::cannot("write in", &std::env::temp_dir()))?;
        let path = directory.path();
        let conninfo = self.conninfo(address, "biplane", path, owner)?;
        chown(path, Some(owner.uid), None).map_err(files::cannot("change the owner of", path))?;
        Ok(ToolLogin { conninfo, _files: directory })
    }

    /// Checks that the server at `address` accepts a replication connection from this host.
    pub(super) async fn try_replication(
        &self,
        programs: &Programs,
        address: &Address,
    ) -> Result<()> {
        let login = self.tool_login(address, programs.owner)?;
        let mut psql = programs.command("psql");
        psql.args(["--no-psqlrc", "--no-password", "--command=IDENTIFY_SYSTEM", "--dbname"]);
        tool::output(psql.arg(format!("{} replication=true", login.conninfo))).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_kept_without_the_login() {
        let conninfo = r"user=a password='x y\'z' sslmode = require options='-c a=b' host=h";
        let kept = KeptSettings::of(conninfo).0;
        assert_eq!(Vec::from_iter(kept.values()), ["-c a=b", "require"]);
        assert_eq!(KeptSettings::of("postgres://a:b@h/db?sslmode=require&password=c").0.len(), 1);
    }

    proptest::proptest! {
        #[test]
        fn any_value_is_read_back_and_any_text_is_parsed(value in "[ -~é]*") {
            assert_eq!(parse(&format!("{} b=1", pair("a", &value)))["a"], value);
            parse(&value);
        }
    }
}
