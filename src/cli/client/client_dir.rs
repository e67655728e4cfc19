//! Locates the directory that holds a client's files.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::exit::Failure;

/// The environment variable that names the directory.
pub(crate) const VARIABLE: &str = "BIPLANE_DIR";
/// Name of the client's configuration file in that directory.
pub(crate) const CLIENT_FILE: &str = "client.toml";

/// The possible sources of the client directory.
#[derive(Clone, Debug, Default)]
pub(crate) struct DirSources {
    /// `--dir`.
    pub(crate) option: Option<PathBuf>,
    /// `$BIPLANE_DIR`.
    pub(crate) variable: Option<OsString>,
    /// `$HOME`.
    pub(crate) home: Option<OsString>,
}

impl DirSources {
    /// Reads the environment variables of this process.
    pub(crate) fn of_this_process(option: Option<PathBuf>) -> Self {
        Self { option, variable: std::env::var_os(VARIABLE), home: std::env::var_os("HOME") }
    }

    pub(crate) fn default_directory(&self) -> Option<PathBuf> {
        let home = self.home.as_ref().filter(|home| !home.is_empty())?;
        Some(Path::new(home).join(".config/biplane"))
    }

    /// Returns the first of `--dir`, `$BIPLANE_DIR` and `~/.config/biplane` that is set. It must
    /// contain `client.toml`: a mistyped directory must not fall back to another cluster.
    pub(crate) fn directory(&self) -> Result<PathBuf, Failure> {
        let filled = |value: &Option<OsString>| value.clone().filter(|value| !value.is_empty());
        let (dir, source) = if let Some(dir) = &self.option {
            (dir.clone(), "--dir")
        } else if let Some(dir) = filled(&self.variable) {
            (PathBuf::from(dir), "$BIPLANE_DIR")
        } else if let Some(dir) = self.default_directory() {
            (dir, "the default")
        } else {
            return Err(Failure::usage(
                "no directory with client.toml: neither --dir, $BIPLANE_DIR nor $HOME is set",
                "use --dir DIR with the directory that `biplane init` created",
            ));
        };
        if dir.join(CLIENT_FILE).is_file() {
            return Ok(dir);
        }
        let cause = if matches!(dir.try_exists(), Ok(false)) { ": no such directory" } else { "" };
        Err(Failure::usage(
            format!("{} ({source}) has no {CLIENT_FILE}{cause}", dir.display()),
            "use --dir DIR, or set BIPLANE_DIR, with the directory that `biplane init` created. If that is on another machine, run the command there",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place_with_client_file() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(CLIENT_FILE), "").unwrap();
        dir
    }

    #[test]
    fn dir_option_overrides_variable_which_overrides_home() {
        let a = place_with_client_file();
        let b = place_with_client_file();
        let home = tempfile::tempdir().unwrap();
        let at_home = home.path().join(".config/biplane");
        std::fs::create_dir_all(&at_home).unwrap();
        std::fs::write(at_home.join(CLIENT_FILE), "").unwrap();
        let mut around = DirSources {
            option: Some(a.path().to_owned()),
            variable: Some(b.path().into()),
            home: Some(home.path().into()),
        };
        assert_eq!(around.directory().unwrap(), a.path());
        around.option = None;
        assert_eq!(around.directory().unwrap(), b.path());
        around.variable = Some(OsString::new());
        assert_eq!(around.directory().unwrap(), at_home);
    }

    #[test]
    fn mistyped_directory_does_not_fall_back_to_another_cluster() {
        let good = place_with_client_file();
        let around = DirSources {
            option: Some(PathBuf::from("/nowhere")),
            variable: Some(good.path().into()),
            home: None,
        };
        let failure = around.directory().unwrap_err();
        assert!(failure.what.contains("/nowhere") && failure.what.contains("--dir"), "{failure}");
        assert!(DirSources::default().directory().is_err());
    }
}
