//! Connection strings for the standby and for PostgreSQL's tools. They name a password file, and
//! never hold the password.

use std::os::unix::fs::chown;
use std::path::Path;

use biplane_model::Address;
use tempfile::TempDir;

use super::files::{self, Owner};
use super::layout::Programs;
use super::session::host_of;
use super::{Result, Server};
use crate::tool;

/// A connection string for a tool, valid until it is dropped.
#[derive(Debug)]
pub(super) struct ToolLogin {
    pub(super) conninfo: String,
    _files: TempDir,
}

fn pair(key: &str, value: &str) -> String {
    format!("{key}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
}

fn passfile(password: &str) -> String {
    format!("*:*:*:*:{}\n", password.replace('\\', "\\\\").replace(':', "\\:"))
}

impl Server {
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
        let mut pairs = vec![
            pair("host", &host_of(address)),
            pair("port", &address.port().to_string()),
            pair("user", &login.user),
            pair("application_name", application),
            "connect_timeout=5 keepalives_idle=5 keepalives_interval=2 keepalives_count=5".into(),
        ];
        let mut copies = Vec::new();
        copies.extend(login.read_password()?.map(|it| ("passfile", passfile(&it).into_bytes())));
        if let Some(tls) = &login.tls {
            pairs.push(pair("sslmode", "verify-full"));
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
            pairs.push(pair(key, &path.to_string_lossy()));
        }
        Ok(pairs.join(" "))
    }

    /// Prepares a tool's login in a temporary directory, because the tool may replace the data
    /// directory.
    pub(super) fn tool_login(&self, address: &Address, owner: Owner) -> Result<ToolLogin> {
        let directory = tempfile::Builder::new().prefix("biplane-").tempdir();
        let directory = directory.map_err(files::cannot("write in", &std::env::temp_dir()))?;
        let path = directory.path();
        let conninfo = self.conninfo(address, "biplane", path, owner)?;
        chown(path, Some(owner.uid), None).map_err(files::cannot("change the owner of", path))?;
        let conninfo = format!("{conninfo} {}", pair("dbname", &self.settings.database));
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
