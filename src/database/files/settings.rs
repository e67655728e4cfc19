//! The settings of `engine = "files"` in `agent.toml`.

use std::path::PathBuf;

/// The directories that one store copies to the other plane.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FilesSettings {
    pub paths: Vec<CopiedPath>,
    /// Patterns of rsync for what stays on its host.
    pub exclude: Vec<String>,
    /// The file with the secret that both hosts share.
    pub key: PathBuf,
}

/// One directory of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CopiedPath {
    /// The path as `agent.toml` has it, by which both hosts know the directory.
    pub name: String,
    pub path: PathBuf,
}

impl FilesSettings {
    pub const fn new(paths: Vec<CopiedPath>, exclude: Vec<String>, key: PathBuf) -> Self {
        Self { paths, exclude, key }
    }

    pub(super) fn names(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.paths.iter().map(|it| it.name.clone()));
        names.sort();
        names
    }
}

impl CopiedPath {
    pub const fn new(name: String, path: PathBuf) -> Self {
        Self { name, path }
    }
}
