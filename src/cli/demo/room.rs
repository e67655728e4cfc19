//! Creates and cleans up the working directory of a demo.

use std::fs::Permissions;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use super::files;
use super::tether::Account;
use crate::exit::Failure;

/// The file with the log of the demo's client.
const CLIENT_LOG: &str = "client.csv";

/// The demo's working directory, created with mode 0700.
#[derive(Debug)]
pub(super) struct DemoDir {
    path: PathBuf,
    keep: bool,
}

impl DemoDir {
    /// Creates the directory `keep`, where all files are retained, or else a temporary directory,
    /// where only the logs are.
    pub(super) fn make(keep: Option<PathBuf>, base: u16) -> Result<Self, Failure> {
        let kept = keep.is_some();
        let path = keep.unwrap_or_else(|| {
            let name = format!("biplane-demo-{base}-{}", std::process::id());
            std::env::temp_dir().join(name)
        });
        let wrong = |error: std::io::Error| {
            Failure::failed(
                format!("cannot create {}: {error}", path.display()),
                "use --keep DIR with a directory that is missing or empty",
            )
        };
        let made = std::fs::DirBuilder::new().mode(0o700).create(&path);
        match made {
            Ok(()) => {}
            Err(error) if kept && error.kind() == std::io::ErrorKind::AlreadyExists => {
                if std::fs::read_dir(&path).map_err(wrong)?.next().is_some() {
                    return Err(wrong(std::io::Error::other("it is not empty")));
                }
            }
            Err(error) => return Err(wrong(error)),
        }
        let path = path.canonicalize().map_err(wrong)?;
        std::fs::create_dir(path.join(files::LOGS)).map_err(wrong)?;
        Ok(Self { path, keep: kept })
    }

    /// Returns the absolute path.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn client_log(&self) -> PathBuf {
        self.path.join(CLIENT_LOG)
    }

    /// Lets `account` pass through this directory, to the subdirectories that it owns.
    pub(super) fn admit(&self, account: Account) -> Result<(), Failure> {
        let closed = |dir: &&Path| {
            dir.metadata().is_ok_and(|it| {
                let group = if it.gid() == account.gid { 0o010 } else { 0o001 };
                it.mode() & if it.uid() == account.uid { 0o100 } else { group } == 0
            })
        };
        let next = "use --keep DIR with another directory, or run the demo as another user";
        if let Some(dir) = self.path.ancestors().skip(1).find(closed) {
            let what = format!(
                "PostgreSQL does not run as root, and its user cannot enter {}",
                dir.display()
            );
            return Err(Failure::failed(what, next));
        }
        if !closed(&self.path()) {
            return Ok(());
        }
        let opened = chown(&self.path, None, Some(account.gid))
            .and_then(|()| std::fs::set_permissions(&self.path, Permissions::from_mode(0o710)));
        opened.map_err(|error| {
            let what = format!("cannot open {} to PostgreSQL's user: {error}", self.path.display());
            Failure::failed(what, next)
        })
    }

    /// Removes keys and data, unless `--keep` was given.
    pub(super) fn leave(&self) {
        if self.keep {
            return;
        }
        // Files that cannot be removed do no harm: only this user can read them.
        for entry in std::fs::read_dir(&self.path).into_iter().flatten().flatten() {
            let name = entry.file_name();
            if name == files::LOGS || name == CLIENT_LOG {
                continue;
            }
            let _ = std::fs::remove_dir_all(entry.path())
                .or_else(|_| std::fs::remove_file(entry.path()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_empty_directory_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("precious"), "").unwrap();
        let failure = DemoDir::make(Some(dir.path().to_owned()), 7400).unwrap_err();
        assert!(failure.what.contains("not empty"), "{failure}");
        assert!(dir.path().join("precious").exists());
    }

    #[test]
    fn directory_that_the_server_cannot_reach_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::set_permissions(dir.path(), Permissions::from_mode(0o700)).unwrap();
        let room = DemoDir::make(Some(dir.path().join("demo")), 7400).unwrap();
        let failure = room.admit(Account { uid: 54_321, gid: 54_321 }).unwrap_err();
        assert!(failure.what.contains("cannot enter"), "{failure}");
    }

    #[test]
    fn cleanup_removes_keys_and_data_but_keeps_logs() {
        let dir = tempfile::tempdir().unwrap();
        let room = DemoDir { path: dir.path().to_owned(), keep: false };
        for name in ["client.csv", "ca.key"] {
            std::fs::write(room.path().join(name), "").unwrap();
        }
        for name in [files::LOGS, "data"] {
            std::fs::create_dir(room.path().join(name)).unwrap();
        }
        room.leave();
        let left = |name: &str| room.path().join(name).exists();
        assert!(left("client.csv") && left(files::LOGS) && !left("ca.key") && !left("data"));
    }
}
