//! Creates a store from a one-time birth token, which binds a Raft id to one disk.
//!
//! `biplane init` puts a token into each data directory, and the first start turns it into a store.
//! A node that has neither refuses to start.
//!
//! The token, and later the store, also records the founding controllers. Until the first snapshot
//! the voters come from the cluster file, so a controller whose file omits the others would
//! otherwise elect itself.

use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use biplane_model::MemberId;

use super::error::StoreError;
use super::redb_store::{Identity, RedbStore};

/// The name of the birth token's file in a data directory.
pub const BIRTH_TOKEN_FILE: &str = "birth-token";
/// The name of the store's file in a data directory.
pub const STORE_FILE: &str = "biplane.redb";
/// The temporary name of a store that is being created.
const NEW_STORE_FILE: &str = "biplane.redb.new";
/// The separator between a token's random part and the ids of the founding controllers.
const MEMBERS: &str = " members=";
/// The separator in the token of a controller that joins a running cluster.
const JOINS: &str = " joins=";
/// Maximum size of a birth token, in bytes.
pub(super) const TOKEN_BYTES: u64 = 256;

/// Formats a birth token: `entropy` (at least 16 bytes) in hexadecimal, followed by the
/// controllers' ids.
pub fn birth_token(entropy: &[u8], controllers: impl IntoIterator<Item = MemberId>) -> String {
    let mut token = hex::encode(entropy);
    token.push_str(MEMBERS);
    for (place, controller) in controllers.into_iter().enumerate() {
        let _ = write!(token, "{}{controller}", if place == 0 { "" } else { "," });
    }
    token
}

/// Formats the birth token of a controller that joins a running cluster. The token lists no
/// founders, so the controller votes only once the log makes it a voter.
pub fn join_token(entropy: &[u8], controller: MemberId) -> String {
    format!("{}{JOINS}{controller}", hex::encode(entropy))
}

/// Returns the joining controller's id, if this is a join token.
fn joiner_of(token: &str) -> Option<MemberId> {
    let (_, rest) = token.split_once(JOINS)?;
    rest.split(' ').next()?.parse().ok().map(MemberId)
}

/// Returns the founding controllers that a token lists.
fn controllers_of(token: &str) -> Option<Vec<MemberId>> {
    let (_, controllers) = token.split_once(MEMBERS)?;
    controllers.split(',').map(|id| id.parse().ok().map(MemberId)).collect()
}

/// Opens the store in a data directory. If there is none yet, creates it and consumes the birth
/// token.
///
/// The store is created under a temporary name, with the token in it, and then renamed. A crash
/// therefore leaves the token, the store or both, but never neither. An existing store is never
/// recreated, even if its file is empty.
pub fn open_dir(dir: &Path, identity: &Identity) -> Result<RedbStore, StoreError> {
    let failed = |error: io::Error| StoreError::of_path(dir, &error);
    if !dir.try_exists().map_err(failed)? {
        return Err(StoreError::NoBirth(dir.to_owned()));
    }
    // Only one process may create the store. Closing the handle releases the lock.
    let handle = File::open(dir).map_err(failed)?;
    handle.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => StoreError::InUse,
        TryLockError::Error(error) => failed(error),
    })?;
    let path = dir.join(STORE_FILE);
    let token = read_token(&dir.join(BIRTH_TOKEN_FILE)).map_err(failed)?;
    if !path.try_exists().map_err(failed)? {
        let token = token.as_ref().ok_or_else(|| StoreError::NoBirth(dir.to_owned()))?;
        create_store(dir, &path, identity, token)?;
        handle.sync_all().map_err(failed)?;
    }
    // Older versions left the file readable by others. Only its owner can change that, so ignore a
    // failure.
    let _ = fs::set_permissions(&path, Permissions::from_mode(0o600));
    let store = RedbStore::open_file(&path, identity)?;
    if let Some(token) = token {
        if store.birth()? != token {
            return Err(StoreError::OtherBirth(dir.to_owned()));
        }
        fs::remove_file(dir.join(BIRTH_TOKEN_FILE)).map_err(failed)?;
        handle.sync_all().map_err(failed)?;
    }
    Ok(store)
}

/// Predicts whether [`open_dir`] would refuse a directory as empty or as another controller's. It
/// neither locks nor writes, so the controller may run or start meanwhile. Without `identity`, it
/// checks only that there is a store or a birth token.
///
/// # Errors
/// Returns the refusal. Files that cannot be read or seem damaged are not reported, because a
/// running controller may be writing them.
pub fn check_dir(dir: &Path, identity: Option<&Identity>) -> Result<(), StoreError> {
    let path = dir.join(STORE_FILE);
    let (Ok(has_store), Ok(token)) = (path.try_exists(), read_token(&dir.join(BIRTH_TOKEN_FILE)))
    else {
        let wrong = || StoreError::WrongPath(format!("{} is a file", dir.display()));
        return if dir.is_file() { Err(wrong()) } else { Ok(()) };
    };
    if !has_store {
        let token = token.ok_or_else(|| StoreError::NoBirth(dir.to_owned()))?;
        return identity.map_or(Ok(()), |it| identity_from_token(dir, it, &token).map(drop));
    }
    let Some(identity) = identity else { return Ok(()) };
    match RedbStore::open_copy(&path, identity).and_then(|store| store.birth()) {
        Ok(birth) if token.is_some_and(|token| token != birth) => {
            Err(StoreError::OtherBirth(dir.to_owned()))
        }
        Err(
            refusal @ (StoreError::Foreign { .. }
            | StoreError::OtherMembers { .. }
            | StoreError::Sealed(_)
            | StoreError::Newer(_)),
        ) => Err(refusal),
        _ => Ok(()),
    }
}

/// Checks the token against this node's identity, and returns the identity to record in the new
/// store.
fn identity_from_token(
    dir: &Path,
    identity: &Identity,
    token: &str,
) -> Result<Identity, StoreError> {
    match joiner_of(token) {
        Some(controller) if controller == identity.member => {
            Ok(Identity { members: Vec::new(), ..identity.clone() })
        }
        Some(token) => Err(StoreError::OtherJoiner { token, file: identity.member }),
        None => {
            let born = controllers_of(token).ok_or_else(|| StoreError::NoToken(dir.to_owned()))?;
            identity.check_members(&born).map(|()| identity.clone())
        }
    }
}

fn create_store(
    dir: &Path,
    path: &Path,
    identity: &Identity,
    token: &str,
) -> Result<(), StoreError> {
    let failed = |error: io::Error| StoreError::of_path(dir, &error);
    let identity = &identity_from_token(dir, identity, token)?;
    let unborn = dir.join(NEW_STORE_FILE);
    match fs::remove_file(&unborn) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(failed(error)),
    }
    // The store holds the log, so make it private regardless of the umask.
    let made = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unborn);
    drop(made.map_err(failed)?);
    drop(RedbStore::make_file(&unborn, identity, token)?);
    File::open(&unborn).and_then(|file| file.sync_all()).map_err(failed)?;
    fs::rename(&unborn, path).map_err(failed)
}

/// Reads the token, or returns `None` if its file does not exist.
fn read_token(path: &Path) -> io::Result<Option<String>> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut token = String::new();
    file.take(TOKEN_BYTES + 1).read_to_string(&mut token)?;
    if token.len() as u64 > TOKEN_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "{BIRTH_TOKEN_FILE} is longer than {TOKEN_BYTES} bytes, so it is not a birth token"
            ),
        ));
    }
    Ok(Some(token.trim().to_owned()))
}
