//! Reads the directory of the cluster's certificate authority, and replaces files in it safely.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use biplane_config::ClusterText;
use biplane_files::Draft;
use biplane_kernel::ledger::Cluster;
use biplane_net::identity::{Authority, IdentityError};
use biplane_runtime::clock::Clock;

use crate::client::reach;
use crate::eprint_line;
use crate::exit::Failure;
use crate::token::day_of;

/// The file with the CA certificates that every process and client must trust.
pub(crate) const BUNDLE: &str = "ca.crt";
/// The file with the signing key.
pub(crate) const KEY: &str = "ca.key";
/// Permissions of a new certificate file.
pub(crate) const PUBLIC: u32 = 0o644;
/// Permissions of a new key file.
pub(crate) const SECRET: u32 = 0o600;

impl From<IdentityError> for Failure {
    fn from(error: IdentityError) -> Self {
        Self::failed(error.to_string(), "")
    }
}

/// Loads the signing authority from `dir`.
pub(crate) fn open(dir: &Path) -> Result<Authority, Failure> {
    let read = |name: &str| {
        reach::read(&dir.join(name)).map_err(|failure| {
            if dir.join(name).try_exists().unwrap_or(true) {
                return failure;
            }
            let next = "name the directory with ca.crt and ca.key: --authority DIR. If ca.key is lost, replace the CA with \
                        `biplane certificate rotate-ca`";
            Failure { next: next.to_owned(), ..failure }
        })
    };
    let bundle = read(BUNDLE)?;
    let key = read(KEY)?;
    Ok(Authority::open(&bundle, &key)?.issuing_at(Clock.wall()))
}

/// Returns the expiry date of a new certificate: `wanted`, or that of the authority if it is
/// earlier. In that case, prints a warning.
pub(crate) fn granted_until(authority: &Authority, wanted: (i32, u8, u8)) -> String {
    if let Some(warning) = cut_short(authority, wanted) {
        eprint_line(&format!("warning: {warning}"));
    }
    let (year, month, day) = authority.ends().map_or(wanted, |ends| day_of(ends).min(wanted));
    format!("{year:04}-{month:02}-{day:02}")
}

/// Returns a warning if the authority expires before `wanted`, the expiry date of a new certificate.
pub(crate) fn cut_short(authority: &Authority, wanted: (i32, u8, u8)) -> Option<String> {
    let ends = authority.ends().filter(|ends| day_of(*ends) < wanted)?;
    Some(format!("the authority is valid only until {ends}, so its certificates end then too"))
}

/// Reads a cluster file.
pub(super) fn cluster(file: &Path) -> Result<Cluster, Failure> {
    Ok(ClusterText::read(file)?.parse()?.cluster)
}

/// Builds the error for a failed write to `path`.
pub(crate) fn unwritten(path: &Path, error: &io::Error) -> Failure {
    Failure::failed(
        format!("cannot write {}: {error}", path.display()),
        "check the permissions and the free space, then run the command again",
    )
}

/// Writes `files` (name, text, mode) into `dir`. All are synced to disk before the first is renamed
/// into place. A replaced file keeps its owner and mode.
pub(crate) fn replace(dir: &Path, files: &[(&str, &str, u32)]) -> Result<(), Failure> {
    let made = DirBuilder::new().mode(0o700).recursive(true).create(dir);
    made.map_err(|error| unwritten(dir, &error))?;
    let mut staged = Vec::new();
    for (name, text, mode) in files {
        let path = dir.join(name);
        let path = fs::canonicalize(&path).unwrap_or(path);
        staged.push((stage(&path, text, *mode).map_err(|error| unwritten(&path, &error))?, path));
    }
    for (draft, path) in staged {
        draft.rename_to(&path).map_err(|error| unwritten(&path, &error))?;
    }
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(|error| unwritten(dir, &error))
}

fn stage(path: &Path, text: &str, mode: u32) -> io::Result<Draft> {
    let next = PathBuf::from(format!("{}.new-{}", path.display(), std::process::id()));
    let mut draft = Draft::create(&next, mode)?;
    if let Ok(old) = fs::metadata(path) {
        draft.copy_access(&old)?;
    }
    draft.write(text.as_bytes())?;
    Ok(draft)
}
