//! Finds the PostgreSQL that is installed on this machine, and the user who can run it.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::demo::tether::Account;
use crate::exit::Failure;

/// The programs that the demo and the agents run.
const PROGRAMS: [&str; 7] =
    ["postgres", "initdb", "psql", "pg_basebackup", "pg_controldata", "pg_rewind", "pg_waldump"];
/// The oldest major version that the engine supports.
const OLDEST: u32 = 13;
/// The users who run the servers for root, which PostgreSQL refuses, in order of preference.
const USERS: [&str; 2] = ["postgres", "nobody"];

const INSTALL: &str = "install the server: `apt install postgresql` on Debian and Ubuntu,\n        \
    `dnf install postgresql-server postgresql-contrib` on Fedora and RHEL;\n        \
    or add the directory with `postgres` to PATH";

/// An installation of PostgreSQL.
#[derive(Clone, Debug)]
pub(in crate::demo) struct Installed {
    /// The directory with all of `PROGRAMS`.
    pub(super) bin_dir: PathBuf,
    /// The major version.
    pub(super) version: u32,
    /// The user who runs the servers, if it is not the user of the demo.
    pub(super) account: Option<Account>,
}

impl Installed {
    /// Takes the first usable installation in `PATH`, or else the newest in the places of Debian
    /// and Red Hat.
    pub(in crate::demo) fn find() -> Result<Self, Failure> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let mut unusable = None;
        for bin_dir in candidates(&path, Path::new("/usr")) {
            match version_in(&bin_dir) {
                Ok(version) => return Ok(Self { bin_dir, version, account: account()? }),
                Err(why) => unusable = unusable.or(Some(why)),
            }
        }
        let why = unusable.unwrap_or_else(|| {
            "none is in PATH, /usr/lib/postgresql/*/bin or /usr/pgsql-*/bin".to_owned()
        });
        let what = format!("`demo --database` needs PostgreSQL {OLDEST} or newer:\n  {why}");
        Err(Failure::failed(what, INSTALL))
    }
}

/// Returns the directories that hold a program `postgres`, in order of preference.
fn candidates(path: &OsStr, usr: &Path) -> Vec<PathBuf> {
    let numbered = |parent: PathBuf, prefix: &'static str| {
        std::fs::read_dir(parent).into_iter().flatten().flatten().filter_map(move |entry| {
            let version: u32 = entry.file_name().to_str()?.strip_prefix(prefix)?.parse().ok()?;
            Some((version, entry.path().join("bin")))
        })
    };
    let mut packaged: Vec<_> = numbered(usr.join("lib/postgresql"), "").collect();
    packaged.extend(numbered(usr.to_owned(), "pgsql-"));
    packaged.sort();
    let places = std::env::split_paths(path).chain(packaged.into_iter().rev().map(|(_, it)| it));
    // `PATH` may hold links to only some of the programs.
    let home = |place: PathBuf| Some(place.join("postgres").canonicalize().ok()?.parent()?.into());
    places.filter_map(home).collect()
}

/// Returns the major version of the programs in `bin_dir`, or why the demo cannot use them.
fn version_in(bin_dir: &Path) -> Result<u32, String> {
    let place = bin_dir.display();
    if let Some(missing) = PROGRAMS.iter().find(|name| !bin_dir.join(name).is_file()) {
        return Err(format!("the one in {place} lacks `{missing}`"));
    }
    let output = Command::new(bin_dir.join("postgres")).arg("--version").output();
    let output = output.map_err(|error| format!("cannot run {place}/postgres: {error}"))?;
    match major(&String::from_utf8_lossy(&output.stdout)) {
        Some(version) if version >= OLDEST => Ok(version),
        Some(version) => Err(format!("the one in {place} has version {version}")),
        None => Err(format!("`{place}/postgres --version` prints no version")),
    }
}

fn major(output: &str) -> Option<u32> {
    output.split(|c: char| !c.is_ascii_digit()).find(|part| !part.is_empty())?.parse().ok()
}

fn account() -> Result<Option<Account>, Failure> {
    if !rustix::process::geteuid().is_root() {
        return Ok(None);
    }
    let found = account_in(&std::fs::read_to_string("/etc/passwd").unwrap_or_default());
    let what = "PostgreSQL does not run as root, and there is no user `postgres` or `nobody`";
    found.map(Some).ok_or_else(|| Failure::failed(what, "run the demo as another user"))
}

fn account_in(passwd: &str) -> Option<Account> {
    USERS.iter().find_map(|user| {
        let line = passwd.lines().find(|line| line.split(':').next() == Some(user))?;
        let id = |field| line.split(':').nth(field)?.parse().ok();
        Some(Account { uid: id(2)?, gid: id(3)? })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_comes_first_with_links_followed_and_then_the_newest_package() {
        let usr = tempfile::tempdir().unwrap();
        let usr = usr.path().canonicalize().unwrap();
        let order = ["opt", "lib/postgresql/17/bin", "pgsql-16/bin", "lib/postgresql/9/bin"];
        for place in order.iter().chain(&["links", "lib/postgresql/18/bin"]) {
            std::fs::create_dir_all(usr.join(place)).unwrap();
        }
        for place in order {
            std::fs::write(usr.join(place).join("postgres"), "").unwrap();
        }
        std::os::unix::fs::symlink(usr.join("opt/postgres"), usr.join("links/postgres")).unwrap();
        let found = candidates(usr.join("links").as_os_str(), &usr);
        assert_eq!(found, order.map(|place| usr.join(place)));
        assert!(version_in(&found[0]).unwrap_err().contains("lacks `initdb`"));
    }

    #[test]
    fn major_version_is_read_from_releases_and_betas() {
        assert_eq!(major("postgres (PostgreSQL) 15.8 (Debian 15.8-0+deb12u1)\n"), Some(15));
        assert_eq!(major("postgres (PostgreSQL) 19beta1\n"), Some(19));
        assert_eq!(major(""), None);
    }

    #[test]
    fn root_prefers_the_user_postgres_to_nobody() {
        let nobody = "root:x:0:0::/:/bin/sh\nnobody:x:65534:65533::/:/bin/false\n";
        assert_eq!(account_in(nobody), Some(Account { uid: 65_534, gid: 65_533 }));
        let both = format!("{nobody}postgres:x:101:104::/:/bin/sh\n");
        assert_eq!(account_in(&both), Some(Account { uid: 101, gid: 104 }));
        assert_eq!(account_in("root:x:0:0::/:/bin/sh\n"), None);
    }
}
