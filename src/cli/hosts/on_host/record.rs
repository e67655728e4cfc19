//! A host's record of what `apply` has written, and of the services that have not taken it up yet.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::about;
use crate::hosts::steps::{Digest, Need, Service};

const FILE: &str = "/var/lib/biplane-host/applied.json";

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) owner: Option<String>,
    /// A file has several digests while it is being replaced. Any other content is an edit made on the host.
    pub(super) files: BTreeMap<PathBuf, BTreeSet<Digest>>,
    pub(super) needs: BTreeMap<Service, Need>,
}

/// Waits for a step that still runs, after its command was interrupted. The lock lasts until the result is dropped.
pub(super) fn lock() -> io::Result<File> {
    let path = Path::new("/run/biplane-host.lock");
    let file = File::create(path).map_err(about(path))?;
    file.lock().map(|()| file)
}

impl Record {
    pub(super) fn read() -> io::Result<Self> {
        match fs::read(FILE) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            bytes => bytes
                .and_then(|it| Ok(serde_json::from_slice(&it)?))
                .map_err(about(Path::new(FILE))),
        }
    }

    pub(super) fn write(&self) -> io::Result<()> {
        let path = Path::new(FILE);
        path.parent().map(fs::create_dir_all).transpose().map_err(about(path))?;
        biplane_files::write_through(path, &path.with_extension("next"), &serde_json::to_vec(self)?)
            .map_err(about(path))
    }

    pub(super) fn add_need(&mut self, service: Service, need: Need) {
        self.needs.entry(service).and_modify(|it| *it = need.max(*it)).or_insert(need);
    }
}
