//! Creates and cleans up the working directory of a demo.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use super::files;
use crate::exit::Failure;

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

    /// Removes keys and data, unless `--keep` was given.
    pub(super) fn leave(&self) {
        if self.keep {
            return;
        }
        // Files that cannot be removed do no harm: only this user can read them.
        for entry in std::fs::read_dir(&self.path).into_iter().flatten().flatten() {
            let name = entry.file_name();
            if name == files::LOGS || name == "client.csv" {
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
