//! The settings of `engine = "files"` in `agent.toml`.

use std::path::PathBuf;

/// The directories that one store copies to the other plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilesSettings {
    pub paths: Vec<CopiedPath>,
    /// Patterns of rsync for what stays on its host.
    pub exclude: Vec<String>,
    /// The file with the secret that both hosts share.
    pub key: PathBuf,
}

/// One directory of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedPath {
    /// The path as `agent.toml` has it, by which both hosts know the directory.
    pub name: String,
    pub path: PathBuf,
}

impl FilesSettings {
    pub(super) fn names(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.paths.iter().map(|it| it.name.clone()));
        names.sort();
        names
    }
}
