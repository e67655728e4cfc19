//! Keeps other programs from starting a server that would accept writes without a lease.
//!
//! A primary's host can lose power at any moment, so the package's start commands must be barred
//! while it runs. That cannot be done in the data directory, which backups copy. Once the agent
//! knows that the other plane has the lease, it also bars PostgreSQL itself.
//!
//! `standby.signal` would be no such bar: with a `restore_command`, a former primary would replay
//! the new timeline over pages that have its own lost writes.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::configuration::AUTO_CONF;
use super::files::{self, Owner};
use super::record::Flag;
use super::{Result, Server};

/// The line for Debian's file `environment`, which only a start reads. PostgreSQL quotes the value.
pub(super) const FOR_PACKAGES: &str =
    "PGPORT = 'Biplane lets only its agent start a primary: see biplane status'";

/// The line for `postgresql.auto.conf`. The postmaster fails on it before it touches the data, while
/// `postgres -C` and single-user mode still work.
const FOR_POSTGRESQL: &str =
    "hba_file = '/Biplane keeps this former primary closed: see biplane status'";

/// Appends a line to a file or removes it, and keeps the file's owner and mode.
fn set_line(path: &Path, line: &str, is_wanted: bool) -> Result<()> {
    let Some(old) = files::read(path)? else { return Ok(()) };
    let lines = || old.split_inclusive(|byte| *byte == b'\n');
    let is_it = |other: &[u8]| other.trim_ascii() == line.as_bytes();
    if lines().any(is_it) == is_wanted {
        return Ok(());
    }
    let mut new: Vec<u8> = lines().filter(|it| !is_it(it)).flatten().copied().collect();
    if is_wanted {
        new.extend(new.last().filter(|byte| **byte != b'\n').map(|_| b'\n'));
        new.extend(line.bytes().chain(*b"\n"));
    }
    let metadata = path.metadata().map_err(files::cannot("read", path))?;
    let owner = Owner { uid: metadata.uid(), gid: metadata.gid() };
    files::write_with_mode(path, &new, Some(owner), metadata.mode() & 0o777)
}

impl Server {
    /// Returns the file with the variables that Debian's `pg_ctlcluster` gives the server.
    pub(super) fn debian_environment(&self) -> Option<PathBuf> {
        let path = self.outside_config_file()?.with_file_name("environment");
        path.is_file().then_some(path)
    }

    /// Bars or allows a start by `pg_ctlcluster`, and by a unit that tests for the flag.
    pub(super) fn close_to_packages(&self, is_closed: bool) -> Result<()> {
        let flagged = match (self.records.is_set(Flag::Closed)?, is_closed) {
            (false, true) => self.records.set(Flag::Closed),
            (true, false) => self.records.clear(Flag::Closed),
            _ => Ok(()),
        };
        let Some(path) = self.debian_environment() else { return flagged };
        set_line(&path, FOR_PACKAGES, is_closed).and(flagged)
    }

    /// Bars or allows every start of a former primary.
    pub(super) fn close_for_good(&self, is_closed: bool) -> Result<()> {
        let path = self.file(AUTO_CONF);
        if is_closed && !files::exists(&path)? {
            files::write_with_mode(&path, b"", Some(self.owner()?), self.file_mode())?;
        }
        set_line(&path, FOR_POSTGRESQL, is_closed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_added_once_and_other_lines_stay() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), b"# \xe9\r\nA = 1").unwrap();
        for (is_wanted, end) in [(true, "B = 2\n"), (true, "B = 2\n"), (false, "")] {
            set_line(file.path(), "B = 2", is_wanted).unwrap();
            let expected = [&b"# \xe9\r\nA = 1\n"[..], end.as_bytes()].concat();
            assert_eq!(std::fs::read(file.path()).unwrap(), expected);
        }
    }
}
