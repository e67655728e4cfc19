//! Parses `[backup]` and `[upgrade]` in `controller.toml`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_config::limits;
use biplane_config::reader::{Section, path};
use biplane_kernel::controller::Raise;

/// The scheduled backups of one controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSettings {
    /// The directory to write backups to.
    pub directory: PathBuf,
    /// The time between two backups.
    pub interval: Duration,
    /// The number of backups to retain, at least one.
    pub keep: usize,
}

pub(super) fn read_backup(file: &Path, top: &Section<'_>) -> Option<BackupSettings> {
    let section = top.section("backup")?;
    let directory = path(file, &section, "directory", "the path of a directory");
    let interval = section.time("interval", &limits::BACKUP_INTERVAL);
    let keep = section.number("keep", &limits::BACKUPS_KEPT);
    section.finish();
    Some(BackupSettings { directory: directory?, interval, keep: usize::try_from(keep?).ok()? })
}

pub(super) fn read_raise(top: &Section<'_>) -> Raise {
    let Some(section) = top.section("upgrade") else {
        return Raise::After(limits::RAISE_DELAY.default.unwrap_or_default());
    };
    let delayed = Raise::After(section.time("delay", &limits::RAISE_DELAY));
    let words = [("delayed", delayed), ("by-hand", Raise::ByHand), ("at-once", Raise::AtOnce)];
    let raise = section.choice("raise", &words);
    if raise != delayed && section.has("delay") {
        let what = "has no effect".to_owned();
        let write = "remove it, or write raise = \"delayed\"";
        section.fault(&section.place_of("delay"), "delay", what, write);
    }
    section.finish();
    raise
}
