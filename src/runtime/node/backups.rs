//! A controller's scheduled backups.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use biplane_api::Backend as _;
use biplane_io::telemetry::names::{BACKUP_AGE, BACKUP_FAILURES};
use biplane_kernel::controller::{Action, BackupTrouble, Response};
use biplane_kernel::ledger::{Backup, Ledger};
use biplane_model::{WallTime, whole_ms};
use biplane_storage::write_whole;

use crate::config::BackupSettings;

use crate::limits::{BACKUP_GRACE, BACKUP_RETRY};
use crate::node::backend::NodeBackend;

/// The suffix of a backup's file name.
const SUFFIX: &str = "Z.backup";

/// The backup schedule and its latest results.
#[derive(Debug)]
pub(crate) struct Backups {
    settings: BackupSettings,
    /// The prefix of this controller's backup files. Controllers may share a directory.
    prefix: String,
    started: Instant,
    last: Mutex<LastBackup>,
}

#[derive(Debug, Default)]
struct LastBackup {
    /// An instant, and the age of the newest backup at that instant.
    made: Option<(Instant, Duration)>,
    /// Why the last attempt failed.
    failure: Option<String>,
}

impl Backups {
    pub(crate) fn new(settings: BackupSettings, cluster: &str, controller: &str) -> Self {
        let prefix = format!("{cluster}-{controller}-");
        Self { settings, prefix, started: Instant::now(), last: Mutex::default() }
    }

    /// Makes each backup when it is due. Runs until the future is dropped.
    pub(crate) async fn run(self: Arc<Self>, kernel: NodeBackend) {
        metrics::counter!(BACKUP_FAILURES).increment(0);
        let this = Arc::clone(&self);
        let found = tokio::task::spawn_blocking(move || this.age_on_disk()).await.ok().flatten();
        self.last().made = found.map(|age| (Instant::now(), age));
        let interval = self.settings.interval;
        loop {
            tokio::time::sleep(interval.saturating_sub(self.age().unwrap_or(interval))).await;
            // Without a quorum the state may be stale, and must not displace good backups.
            let made = match kernel.ask(String::new(), Action::Read).await {
                Response::Read(view) => self.make(Ledger::clone(&view.ledger), view.wall).await,
                _ => false,
            };
            if !made {
                tokio::time::sleep(interval.min(BACKUP_RETRY)).await;
            }
        }
    }

    /// Writes a backup of `ledger` and returns whether it succeeded.
    async fn make(self: &Arc<Self>, ledger: Ledger, now: WallTime) -> bool {
        let Some(backup) = Backup::of(ledger, now) else { return false };
        let this = Arc::clone(self);
        let written = tokio::task::spawn_blocking(move || {
            this.write(&backup.to_bytes(), backup.header.made_at)
        });
        let written = written.await.unwrap_or_else(|panic| Err(io::Error::other(panic)));
        let failure =
            written.err().map(|why| format!("{}: {why}", self.settings.directory.display()));
        let mut last = self.last();
        match &failure {
            None => last.made = Some((Instant::now(), Duration::ZERO)),
            Some(why) => {
                metrics::counter!(BACKUP_FAILURES).increment(1);
                if last.failure != failure {
                    tracing::error!("cannot write the scheduled backup: {why}; trying again");
                }
            }
        }
        last.failure = failure;
        last.failure.is_none()
    }

    /// Writes a backup, then deletes others until `keep` are left.
    fn write(&self, bytes: &[u8], at: WallTime) -> io::Result<()> {
        let BackupSettings { directory, keep, .. } = &self.settings;
        DirBuilder::new().mode(0o700).recursive(true).create(directory)?;
        self.remove_drafts()?;
        let time: String =
            at.to_string().chars().take(19).filter(char::is_ascii_alphanumeric).collect();
        let file = directory.join(format!("{}{time}{SUFFIX}", self.prefix));
        write_whole(&file, bytes)?;
        // A name that sorts after the new one was written before the time was set back. Delete such
        // backups first, and then the oldest. Otherwise they would always count as the newest, and
        // every later backup would be deleted in their place.
        let (earlier, ahead): (Vec<_>, Vec<_>) =
            self.own_files()?.into_iter().partition(|other| *other < file);
        let others = ahead.into_iter().chain(earlier).rev().filter(|other| *other != file);
        others.skip(keep.saturating_sub(1)).try_for_each(fs::remove_file)
    }

    /// Deletes the unfinished backups that a killed process of this controller has left.
    fn remove_drafts(&self) -> io::Result<()> {
        let is_draft =
            |name: &str| name.rsplit_once(".new-").is_some_and(|(of, _)| self.is_own(of));
        self.files(is_draft)?.into_iter().try_for_each(fs::remove_file)
    }

    /// Returns this controller's backups, oldest first.
    fn own_files(&self) -> io::Result<Vec<PathBuf>> {
        self.files(|name| self.is_own(name))
    }

    fn is_own(&self, name: &str) -> bool {
        let time = name.strip_prefix(&self.prefix).and_then(|rest| rest.strip_suffix(SUFFIX));
        time.is_some_and(|time| {
            time.len() == 15 && time.bytes().all(|byte| byte.is_ascii_digit() || byte == b'T')
        })
    }

    /// Returns the files of the directory whose names are `wanted`, sorted.
    fn files(&self, wanted: impl Fn(&str) -> bool) -> io::Result<Vec<PathBuf>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.settings.directory)? {
            let entry = entry?;
            if wanted(&entry.file_name().to_string_lossy()) {
                files.push(entry.path());
            }
        }
        files.sort();
        Ok(files)
    }

    fn age_on_disk(&self) -> Option<Duration> {
        fs::metadata(self.own_files().ok()?.last()?).ok()?.modified().ok()?.elapsed().ok()
    }

    fn age(&self) -> Option<Duration> {
        self.last().made.map(|(at, age)| age + at.elapsed())
    }

    /// Returns the current problem with backups, if any. Also updates the age metric.
    pub(crate) fn trouble(&self) -> Option<BackupTrouble> {
        let age = self.age();
        let running = self.started.elapsed();
        if let Some(age) = age {
            metrics::gauge!(BACKUP_AGE).set(age.as_secs_f64());
        }
        let allowed = self.settings.interval * 2 + BACKUP_GRACE;
        let overdue = running > BACKUP_GRACE && age.unwrap_or(running) > allowed;
        let ms = whole_ms(allowed);
        let failed = self.last().failure.clone().map(BackupTrouble::Failed);
        failed.or_else(|| overdue.then_some(BackupTrouble::Overdue(ms)))
    }

    fn last(&self) -> MutexGuard<'_, LastBackup> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backups(directory: PathBuf, controller: &str) -> Backups {
        Backups::new(
            BackupSettings { directory, interval: Duration::from_secs(5), keep: 2 },
            "x",
            controller,
        )
    }

    #[test]
    fn only_the_oldest_backups_of_this_controller_are_deleted() {
        let temp = tempfile::tempdir().unwrap();
        let [own, other] =
            ["a", "a-2"].map(|controller| backups(temp.path().join("new"), controller));
        other.write(b"", WallTime(0)).unwrap();
        for second in [2, 3, 4, 1] {
            own.write(b"", WallTime(second * 1000)).unwrap();
        }
        let kept = ["x-a-19700101T000001Z.backup", "x-a-19700101T000004Z.backup"];
        assert_eq!(own.own_files().unwrap(), kept.map(|name| temp.path().join("new").join(name)));
        assert_eq!(other.own_files().unwrap().len(), 1);
    }

    #[test]
    fn only_the_unfinished_backups_of_this_controller_are_deleted() {
        let temp = tempfile::tempdir().unwrap();
        let draft = |of| temp.path().join(format!("x-{of}-19700101T000001Z.backup.new-7"));
        let [own, other] = ["a", "b"].map(draft);
        for file in [&own, &other] {
            fs::write(file, "").unwrap();
        }
        backups(temp.path().to_owned(), "a").write(b"", WallTime(2000)).unwrap();
        assert!(!own.exists() && other.exists());
    }

    #[test]
    fn backups_named_after_a_future_time_do_not_displace_later_ones() {
        let temp = tempfile::tempdir().unwrap();
        let own = backups(temp.path().to_owned(), "a");
        for second in [50, 51, 1, 2] {
            own.write(b"", WallTime(second * 1000)).unwrap();
        }
        let kept = ["x-a-19700101T000001Z.backup", "x-a-19700101T000002Z.backup"];
        assert_eq!(own.own_files().unwrap(), kept.map(|name| temp.path().join(name)));
    }

    #[test]
    fn old_backup_is_overdue_only_after_startup_grace() {
        let mut backups = backups(PathBuf::new(), "a");
        backups.last().made = Some((Instant::now(), Duration::from_secs(3600)));
        assert_eq!(backups.trouble(), None);
        backups.started -= BACKUP_GRACE + Duration::from_secs(1);
        assert_eq!(backups.trouble(), Some(BackupTrouble::Overdue(40_000)));
        backups.last().made = Some((Instant::now(), Duration::ZERO));
        assert_eq!(backups.trouble(), None);
    }
}
