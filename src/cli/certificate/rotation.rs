//! The files of a rotation in the authority's directory. They are its only state, and each step can
//! be repeated after a crash.
//!
//! | after | `ca.crt` | `ca.key` | also there |
//! |---|---|---|---|
//! | `prepare` | old and new | old | `ca-next.crt`, `ca-next.key` |
//! | `issue` | old and new | new | `ca-next.crt`, `ca-previous.key` |
//! | `finish` | new | new | |

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use biplane_kernel::ledger::Cluster;
use biplane_model::Fingerprint;
use biplane_net::identity::{Authority, Trust};

use super::authority_dir::{BUNDLE, KEY, PUBLIC, SECRET, replace, unwritten};
use crate::client::reach;
use crate::exit::Failure;

const NEXT: &str = "ca-next.crt";
const NEXT_KEY: &str = "ca-next.key";
const PREVIOUS_KEY: &str = "ca-previous.key";

/// The progress of a CA rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Idle,
    Prepared,
    Issued,
}

/// A CA rotation in the given authority directory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rotation<'a>(pub(super) &'a Path);

impl Rotation<'_> {
    pub(super) fn stage(self) -> Stage {
        match (self.0.join(NEXT).exists(), self.0.join(NEXT_KEY).exists()) {
            (false, _) => Stage::Idle,
            (true, true) => Stage::Prepared,
            (true, false) => Stage::Issued,
        }
    }

    /// Returns whether this is the authority's directory. `ca.crt` is no evidence, because clients
    /// and controllers have one too.
    pub(super) fn is_at_authority(self) -> bool {
        [KEY, "cluster.toml"].iter().any(|file| self.0.join(file).exists())
    }

    /// Reads the authorities in `ca.crt`.
    pub(super) fn bundle(self) -> Result<Trust, Failure> {
        Ok(Trust::read(&self.0.join(BUNDLE))?)
    }

    /// Returns the fingerprint of the new authority.
    pub(super) fn next(self) -> Result<Fingerprint, Failure> {
        let first = Trust::read(&self.0.join(NEXT))?.fingerprints().into_iter().next();
        first.ok_or_else(|| Failure::failed(format!("{NEXT} holds no certificate"), ""))
    }

    /// Creates the new authority unless it exists, and adds it to the bundle.
    pub(super) fn prepare(self, cluster: &Cluster) -> Result<(), Failure> {
        if self.stage() == Stage::Idle {
            let new = Authority::successor(cluster.name.as_str())?.issued;
            replace(self.0, &[(NEXT_KEY, &new.key, SECRET), (NEXT, &new.certificate, PUBLIC)])?;
        }
        let mut bundle = reach::read(&self.0.join(BUNDLE))?;
        if !self.bundle()?.includes(&Trust::read(&self.0.join(NEXT))?) {
            bundle = format!("{}\n{}", bundle.trim_end(), reach::read(&self.0.join(NEXT))?);
        }
        self.publish(&bundle, cluster)
    }

    /// Makes the new key the signing key. This also works if the old key has been lost.
    pub(super) fn promote(self) -> Result<(), Failure> {
        if self.stage() != Stage::Prepared {
            return Ok(());
        }
        Authority::open(
            &reach::read(&self.0.join(BUNDLE))?,
            &reach::read(&self.0.join(NEXT_KEY))?,
        )?;
        for (from, to) in [(KEY, PREVIOUS_KEY), (NEXT_KEY, KEY)] {
            self.unless_missing(from, |from| fs::rename(from, self.0.join(to)))?;
        }
        Ok(())
    }

    /// Removes the old authority from the bundle, and deletes its key.
    pub(super) fn finish(self, cluster: &Cluster) -> Result<(), Failure> {
        let new = reach::read(&self.0.join(NEXT))?;
        Authority::open(&new, &reach::read(&self.0.join(KEY))?)?;
        self.publish(&new, cluster)?;
        self.unless_missing(PREVIOUS_KEY, |path| fs::remove_file(path))?;
        self.unless_missing(NEXT, |path| fs::remove_file(path))
    }

    /// Writes `ca.crt`, and its copies in the directories of controllers and observers.
    fn publish(self, bundle: &str, cluster: &Cluster) -> Result<(), Failure> {
        let copies = cluster.all_observers().map(|(_, name, _)| self.0.join(name.as_str()));
        let mut dirs = [self.0.to_owned()].into_iter().chain(copies);
        dirs.try_for_each(|dir| {
            if dir.join(BUNDLE).exists() {
                replace(&dir, &[(BUNDLE, bundle, PUBLIC)])
            } else {
                Ok(())
            }
        })
    }

    fn unless_missing(
        self,
        name: &str,
        change: impl FnOnce(&Path) -> std::io::Result<()>,
    ) -> Result<(), Failure> {
        let path = self.0.join(name);
        match change(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(unwritten(&path, &error)),
            _ => Ok(()),
        }
    }
}
