//! Finds the server's owner, programs and main configuration file.

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use tokio::process::Command;

use super::files::{self, Owner};
use super::{Result, Server, closed, configuration};
use crate::engine::EngineError;
use crate::tool;

/// Debian keeps the configuration in `VERSION/CLUSTER` below this directory.
const DEBIAN_CONFIGURATION: &str = "/etc/postgresql";

/// PostgreSQL's programs in one major version, and the user who runs them.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    pub(super) directory: PathBuf,
    pub(super) owner: Owner,
}

impl Programs {
    pub(super) fn command(&self, name: &str) -> Command {
        self.as_owner(self.directory.join(name))
    }

    pub(super) fn as_owner(&self, program: impl AsRef<Path>) -> Command {
        let mut command = tool::command(program.as_ref());
        if rustix::process::geteuid().is_root() {
            command.uid(self.owner.uid).gid(self.owner.gid);
        }
        command
    }

    /// Like `as_owner`, but with the owner's home and other groups, which the standard library
    /// cannot set. On Debian, the server reads its TLS key as a member of `ssl-cert`.
    pub(super) fn as_login(&self, program: impl AsRef<Path>) -> Command {
        let (setpriv, Owner { uid, gid }) = (Path::new("/usr/bin/setpriv"), self.owner);
        let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
        let user = users.lines().find(|line| line.split(':').nth(2) == Some(&uid.to_string()));
        let mut command = self.as_owner(&program);
        if rustix::process::geteuid().is_root() && user.is_some() && setpriv.exists() {
            command = tool::command(setpriv);
            command.args([format!("--reuid={uid}"), format!("--regid={gid}")]);
            command.args(["--init-groups", "--"]).arg(program.as_ref());
        }
        command.envs(user.and_then(|line| line.split(':').nth(5)).map(|home| ("HOME", home)));
        command
    }
}

impl Server {
    /// Returns the owner of the data directory, or of its parent if it is missing.
    pub(super) fn owner(&self) -> Result<Owner> {
        let path = self.data_dir();
        let metadata = path.metadata().or_else(|_| files::parent(path).metadata());
        let metadata = metadata.map_err(files::cannot("read", path))?;
        let agent = rustix::process::geteuid();
        if metadata.uid() == 0 {
            return Err(EngineError(format!(
                "{} is missing or belongs to root: create it, and give it to PostgreSQL's user",
                path.display()
            )));
        }
        if !agent.is_root() && agent.as_raw() != metadata.uid() {
            return Err(EngineError(format!(
                "{} belongs to another user: run the agent as that user, or as root",
                path.display()
            )));
        }
        Ok(Owner { uid: metadata.uid(), gid: metadata.gid() })
    }

    /// Returns whether the data directory is missing or has no files.
    pub(super) fn is_empty(&self) -> Result<bool> {
        Ok(files::names(self.data_dir())?.is_empty())
    }

    pub(super) fn major_version(&self) -> Result<u32> {
        let text = files::read_text(&self.file("PG_VERSION"))?;
        text.and_then(|text| text.trim().parse().ok()).ok_or_else(|| {
            EngineError(format!(
                "{} is not a data directory of PostgreSQL: correct `data_dir` in agent.toml",
                self.data_dir().display()
            ))
        })
    }

    pub(super) fn programs(&self) -> Result<Programs> {
        self.programs_of(self.major_version()?)
    }

    pub(super) fn programs_of(&self, major: u32) -> Result<Programs> {
        let mut places = Vec::from_iter(self.settings.bin_dir.clone());
        if places.is_empty() {
            places.extend(self.last_bin_dir());
            places.push(format!("/usr/lib/postgresql/{major}/bin").into());
            places.push(format!("/usr/pgsql-{major}/bin").into());
            let path = std::env::var_os("PATH").unwrap_or_default();
            places.extend(std::env::split_paths(&path).filter(|place| place.is_absolute()));
        }
        let directory = places.into_iter().find(|place| place.join("postgres").is_file());
        let directory = directory.ok_or_else(|| {
            EngineError(format!(
                "cannot find the programs of PostgreSQL {major}: set `bin_dir` in agent.toml to \
                 the directory that holds `postgres`"
            ))
        })?;
        Ok(Programs { directory, owner: self.owner()? })
    }

    /// Returns the directory of the program that last ran the server.
    fn last_bin_dir(&self) -> Option<PathBuf> {
        let options = files::read_text(&self.file("postmaster.opts")).ok()??;
        Some(Path::new(options.split(" \"").next()?.trim_end()).parent()?.to_owned())
    }

    /// Returns `postgresql.conf` if it is outside the data directory.
    pub(super) fn outside_config_file(&self) -> Option<PathBuf> {
        let debian = || debian_config_file(Path::new(DEBIAN_CONFIGURATION), self.data_dir());
        self.settings.config_file.clone().or_else(debian)
    }

    /// Builds the command for one of the administrator's programs, with the server's user, working
    /// directory and variables. Backup tools take their credentials from those.
    pub(super) fn as_server(&self, programs: &Programs, program: &str) -> Result<Command> {
        let mut command = programs.as_login(program);
        let text = self.debian_environment().map(|it| files::read_text(&it)).transpose()?;
        let text = text.flatten().unwrap_or_default();
        for line in text.lines().filter(|line| *line != closed::FOR_PACKAGES) {
            let (name, _) = configuration::split(line);
            let is_name = name.starts_with(|it: char| it.is_ascii_alphabetic());
            command.envs(configuration::value(line, name).filter(|_| is_name).map(|it| (name, it)));
        }
        command.env("PGDATA", self.data_dir()).current_dir(self.data_dir());
        Ok(command)
    }

    /// Returns the arguments that tell `postgres` where its data and configuration are.
    pub(super) fn server_arguments(&self) -> Vec<OsString> {
        let mut arguments = vec!["-D".into(), self.data_dir().into()];
        if let Some(file) = self.outside_config_file() {
            let mut setting = OsString::from("config_file=");
            setting.push(file);
            arguments.extend(["-c".into(), setting]);
        }
        arguments
    }
}

/// Returns a data directory, and those of its WAL and its tablespaces that lie elsewhere.
pub(crate) fn directories_of(data_dir: &Path) -> Vec<PathBuf> {
    let tablespaces = std::fs::read_dir(data_dir.join("pg_tblspc")).into_iter().flatten().flatten();
    let links = tablespaces
        .map(|it| it.path())
        .chain([data_dir.join("pg_wal")])
        .filter(|it| it.is_symlink());
    links.filter_map(|it| it.canonicalize().ok()).chain([data_dir.to_owned()]).collect()
}

/// Finds the Debian cluster whose `data_directory` is `data_dir`.
fn debian_config_file(root: &Path, data_dir: &Path) -> Option<PathBuf> {
    let children = |path: &Path| {
        std::fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path())
    };
    let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let clusters = children(root).flat_map(|version| children(&version).collect::<Vec<_>>());
    clusters.map(|cluster| cluster.join("postgresql.conf")).find(|file| {
        let text = std::fs::read(file).unwrap_or_default();
        configuration::value(&String::from_utf8_lossy(&text), "data_directory")
            .is_some_and(|named| resolved(Path::new(&named)) == resolved(data_dir))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debian_cluster_is_found_by_its_data_directory() {
        let root = tempfile::tempdir().unwrap();
        for name in ["main", "other"] {
            let cluster = root.path().join("15").join(name);
            std::fs::create_dir_all(&cluster).unwrap();
            let text = format!("#data_directory = '/x'\ndata_directory = '/srv/{name}'\t# here\n");
            std::fs::write(cluster.join("postgresql.conf"), text).unwrap();
        }
        let find = |data_dir: &str| debian_config_file(root.path(), Path::new(data_dir));
        assert_eq!(find("/srv/other/"), Some(root.path().join("15/other/postgresql.conf")));
        assert_eq!(find("/x"), None);
    }
}
