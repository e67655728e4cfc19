//! Installs packages and files on this host, so that an interruption at any point leaves a true record.

use std::fs::{self, DirBuilder, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown, fchown};
use std::path::{Path, PathBuf};

use biplane_files::Draft;
use biplane_storage::BIRTH_TOKEN_FILE;

use super::record::{self, Record};
use super::{CONTROLLER_DATA, about, output_of, package};
use crate::hosts::steps::{Digest, HostFile, Install, Need, Readers, Service};
use crate::hosts::wanted::{AGENTS_FILES, CLUSTER_FILE, SETTINGS_DIR};

/// A gateway reads these keys only when its process starts.
const GATEWAYS_FIXED_KEYS: [&str; 6] = ["name", "host", "admin", "data_dir", "kernel_gate", "log"];

pub(super) fn run(order: &Install) -> io::Result<()> {
    let _lock = record::lock()?;
    let mut record = Record::read()?;
    record.owner = Some(order.owner.clone());
    for (path, file) in &order.write {
        record.files.entry(path.clone()).or_default().insert(Digest::of(&file.bytes));
        for (service, need) in needs_after(path, &file.bytes) {
            record.add_need(service, need);
        }
    }
    record.write()?;

    package::install(order.package.as_deref(), &order.other_packages)?;
    let group = id_of_biplane("-g")?;
    for (path, file) in &order.write {
        write(path, file, group).map_err(about(path))?;
        record.files.insert(path.clone(), [Digest::of(&file.bytes)].into());
    }
    for path in &order.delete {
        fs::remove_file(path).map_err(about(path))?;
        record.files.remove(path);
    }
    if let Some(token) = &order.birth_token {
        give_birth_token(token, group).map_err(about(Path::new(CONTROLLER_DATA)))?;
    }
    record.write()
}

/// Returns what the services need once `path` has these bytes.
fn needs_after(path: &Path, bytes: &[u8]) -> Vec<(Service, Need)> {
    let is = |name: &str| path == Path::new(SETTINGS_DIR).join(name);
    let is_of = |service: Service| path == Path::new(service.file());
    if is(CLUSTER_FILE) {
        // The controllers get it through their log.
        return Vec::new();
    }
    if is_of(Service::Network) {
        return vec![(Service::Network, Need::Reload)];
    }
    if is_of(Service::Controller) {
        return vec![(Service::Controller, Need::NewProcess)];
    }
    if AGENTS_FILES.into_iter().any(is) {
        return vec![(Service::Agent, Need::NewProcess)];
    }
    if is_of(Service::Gateway) {
        let is_reloadable =
            fixed_settings(&fs::read(path).unwrap_or_default()) == fixed_settings(bytes);
        return vec![(
            Service::Gateway,
            if is_reloadable { Need::Reload } else { Need::NewProcess },
        )];
    }
    if is("tokens") {
        return vec![(Service::Controller, Need::Reload)];
    }
    // Any of them may name a certificate or a secret.
    [Service::Controller, Service::Agent, Service::Gateway].map(|it| (it, Need::Reload)).into()
}

fn fixed_settings(gateway_file: &[u8]) -> [Option<toml::Value>; 6] {
    let table: toml::Table = toml::from_slice(gateway_file).unwrap_or_default();
    GATEWAYS_FIXED_KEYS.map(|key| table.get(key).cloned())
}

fn id_of_biplane(option: &str) -> io::Result<u32> {
    output_of(&["id", option, "biplane"])?.trim().parse().map_err(io::Error::other)
}

fn write(path: &Path, HostFile { bytes, readers }: &HostFile, biplane: u32) -> io::Result<()> {
    let (mode, group) = if *readers == Readers::Root { (0o600, 0) } else { (0o640, biplane) };
    let missing = Vec::from_iter(path.ancestors().skip(1).take_while(|it| !it.exists()));
    for dir in missing.into_iter().rev() {
        fs::create_dir(dir)?;
        chown(dir, None, Some(biplane))?;
        fs::set_permissions(dir, Permissions::from_mode(0o750))?;
    }
    let draft = Draft::create(&path.with_added_extension("next"), 0o600)?;
    fchown(draft.file(), None, Some(group))?;
    draft.file().set_permissions(Permissions::from_mode(mode))?;
    draft.replace(path, bytes)
}

/// A data directory that has anything keeps it: the token may be there already, or used.
fn give_birth_token(token: &str, group: u32) -> io::Result<()> {
    if fs::read_dir(CONTROLLER_DATA).is_ok_and(|mut it| it.next().is_some()) {
        return Ok(());
    }
    let (user, next) = (id_of_biplane("-u")?, PathBuf::from(format!("{CONTROLLER_DATA}.next")));
    match DirBuilder::new().mode(0o700).create(&next) {
        Err(error)
            if error.kind() == ErrorKind::AlreadyExists
                && fs::symlink_metadata(&next)?.mode() & 0o077 == 0 => {}
        created => created?,
    }
    let file = next.join(BIRTH_TOKEN_FILE);
    biplane_files::write_through(&file, &file.with_added_extension("next"), token.as_bytes())?;
    chown(&file, Some(user), Some(group))?;
    chown(&next, Some(user), Some(group))?;
    fs::rename(&next, CONTROLLER_DATA)?;
    biplane_files::sync_parent(Path::new(CONTROLLER_DATA))
}
