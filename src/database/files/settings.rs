//! The settings of `engine = "files"` in `agent.toml`.

use std::path::{Path, PathBuf};

use globset::{GlobBuilder, GlobSet};

/// Directories with a host's identity or system, which must differ between hosts.
const OF_THE_HOST: [&str; 14] = [
    "/",
    "/boot",
    "/dev",
    "/etc",
    "/etc/biplane",
    "/etc/ssh",
    "/etc/systemd",
    "/home",
    "/proc",
    "/run",
    "/sys",
    "/usr",
    "/var",
    "/var/lib",
];

/// The directories that one store copies to the other plane.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FilesSettings {
    pub paths: Vec<CopiedPath>,
    /// Patterns for the directories that stay on their host.
    pub exclude: Vec<String>,
    /// Places outside `paths` whose loss in a move the operator accepts.
    pub outside: Vec<PathBuf>,
    /// An empty device, or a directory on the disk that is to hold the volume.
    pub volume: Option<PathBuf>,
    pub owners: OwnersBy,
    /// The file with the secret that both hosts share.
    pub key: PathBuf,
    /// The names of the group and of the store, which tell volumes apart.
    pub label: String,
    /// `agent.toml` itself, for advice.
    pub file: PathBuf,
    /// The group's systemd units.
    pub units: Vec<String>,
    /// The file in which the agent lists them, with those that they pull in.
    pub members: PathBuf,
    /// The directories of the group's other stores.
    pub other_stores: Vec<PathBuf>,
}

/// What stays the same about a file's owner on the other host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OwnersBy {
    #[default]
    Name,
    Number,
}

/// One directory of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedPath {
    /// The path as `agent.toml` has it, by which both hosts know the directory.
    pub name: String,
    pub path: PathBuf,
}

/// Returns whether a directory also holds files that belong to each host.
pub fn is_of_the_host(directory: &Path) -> bool {
    OF_THE_HOST.iter().any(|it| directory == Path::new(it))
}

impl FilesSettings {
    pub(super) fn names(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.paths.iter().map(|it| it.name.clone()));
        names.sort();
        names
    }

    /// Returns a command of `biplane files` for this host.
    pub(super) fn command(&self, action: &str) -> String {
        format!("biplane files {action} {}", self.file.display())
    }

    /// Returns the matcher of `exclude`, for paths below one of the store's directories.
    pub(super) fn excluded(&self) -> GlobSet {
        let glob = |pattern: &String| {
            // `/cache/*` names all that is in a directory, which is to exclude that directory.
            let content = pattern.rsplit_once('/').filter(|(_, it)| it.chars().all(|it| it == '*'));
            let pattern = content.map_or(pattern.as_str(), |(directory, _)| directory);
            let anchored =
                pattern.strip_prefix('/').map_or_else(|| format!("**/{pattern}"), str::to_owned);
            GlobBuilder::new(&anchored).literal_separator(true).build().ok()
        };
        GlobSet::new(self.exclude.iter().filter_map(glob)).unwrap_or_default()
    }

    /// Returns the directories that `exclude` names without a wildcard, such as `log` for `/log/`.
    pub(super) fn excluded_by_name(&self) -> impl Iterator<Item = &str> {
        let names = self.exclude.iter().filter_map(|it| it.strip_prefix('/')?.strip_suffix('/'));
        names.filter(|it| !it.contains(['*', '?', '[', '{']) && !it.contains(".."))
    }
}
