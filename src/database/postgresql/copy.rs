//! Makes a fresh copy from a backup or with `pg_basebackup`. Nothing is deleted unless that copy can follow.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::time::sleep;

use super::archive::COPY_LABEL;
use super::layout::Programs;
use super::primary::Primary;
use super::process::COPIERS;
use super::record::{Flag, Record, Rejoin, Stage};
use super::{POLL, Result, Server, files};
use crate::engine::EngineError;
use crate::tool;

/// The directory inside a tablespace's own that takes its copy. `pg_basebackup` needs an empty one, and a volume
/// has at least `lost+found`.
const STAGING: &str = "biplane-copy";

/// Time without new data after which PostgreSQL's `restore` program gives way to a copy of the primary.
const RESTORE_STALL: Duration = Duration::from_secs(600);

const TABLESPACES: &str = "SELECT oid, pg_tablespace_location(oid) AS location, pg_tablespace_size(oid) AS bytes FROM pg_tablespace";
/// Whether the primary has two WAL senders and a slot for a copy. The standby gives up its sender.
const HAS_CAPACITY: &str = "
    SELECT current_setting('max_wal_senders')::int >= 2 + (SELECT count(*) FROM pg_stat_replication
                                                           WHERE application_name NOT IN ('biplane_standby', 'biplane'))
       AND current_setting('max_replication_slots')::int > (SELECT count(*) FROM pg_replication_slots) AS it";
/// Fails like `pg_basebackup` on a file that another user has left in the primary's data directory.
const READ_FILES: &str = "
    SELECT CASE WHEN isdir THEN (SELECT count(*) FROM pg_ls_dir(name, true, false)) ELSE length(pg_read_binary_file(name, 0, 1, true)) END
    FROM pg_ls_dir('.') AS name, pg_stat_file(name, true) WHERE name NOT LIKE 'pgsql_tmp%' AND (isdir OR size > 0)";

/// A tablespace of the primary outside its data directory.
#[derive(Debug)]
pub(super) struct Tablespace {
    oid: u32,
    location: PathBuf,
}

/// The process group of the last program that replaced the data.
#[derive(Debug, Serialize, Deserialize)]
struct Copier(i32);

impl Record for Copier {
    const FILE: &str = "copier.json";
}

impl Server {
    /// Checks that a copy of the primary would succeed, and returns its tablespaces.
    pub(super) async fn check_copy(
        &self,
        primary: &Primary,
        rejoin: &Rejoin,
    ) -> Result<Vec<Tablespace>> {
        let programs = self.programs_of(primary.major)?;
        self.try_replication(&programs, &primary.address).await?;
        // A restore may fail, and the copy then comes from the primary.
        check_source(&programs, primary).await?;
        let (mut tablespaces, mut needs) = (Vec::new(), Vec::new());
        for row in primary.session.rows(TABLESPACES).await? {
            let location = PathBuf::from(row.text("location"));
            if location.is_absolute() {
                check_location(&programs, &location, primary.major, rejoin).await?;
                needs.push((location.clone(), row.get("bytes")?));
                tablespaces.push(Tablespace { oid: row.get("oid")?, location });
            } else {
                needs.push((self.data_dir().to_owned(), row.get("bytes")?));
            }
        }
        let mut freed = Vec::from_iter(rejoin.wal_dir.clone());
        if rejoin.aside.as_ref().is_none_or(|it| it.exists()) {
            freed.push(self.data_dir().to_owned());
        }
        for directory in &rejoin.tablespaces {
            freed.extend(entries(directory, &format!("PG_{}_", primary.major))?);
            freed.extend(entries(directory, STAGING)?);
        }
        freed.retain(|it| it.exists());
        for directory in &freed {
            check_removable(&programs, directory)?;
        }
        let checked = tokio::task::spawn_blocking(move || check_room(&needs, &freed)).await;
        checked.map_err(|error| EngineError(error.to_string()))?.map(|()| tablespaces)
    }

    /// Ends the program that a killed agent has left running, and returns the lock that it held.
    async fn end_copier(&self) -> Result<File> {
        self.end_processes(COPIERS).await?;
        let path = self.records.path("copier.lock");
        let lock = File::options().read(true).append(true).create(true).open(&path);
        let lock = lock.map_err(files::cannot("create", &path))?;
        while matches!(lock.try_lock(), Err(std::fs::TryLockError::WouldBlock)) {
            if let Some(group) =
                self.records.load::<Copier>()?.and_then(|it| Pid::from_raw(it.0.max(0)))
            {
                // This fails only if the group has just ended.
                kill_process_group(group, Signal::KILL).ok();
            }
            sleep(POLL * 10).await;
        }
        self.records.forget::<Copier>().map(|()| lock)
    }

    /// Runs a program that writes the data directory. Its standard input is a locked file, so that the agent's next
    /// process knows whether it still runs.
    pub(super) async fn run_copier(&self, command: &mut Command) -> Result<()> {
        let lock = self.end_copier().await?;
        command.stdin(
            lock.try_clone()
                .map_err(|error| EngineError(format!("cannot share a lock: {error}")))?,
        );
        // Without the record, the next process waits for the program's end.
        let note = |group: Pid| _ = self.records.store(&Copier(group.as_raw_nonzero().get()));
        let ended = tool::output_of_group(command, note).await;
        lock.unlock().ok();
        ended.map(drop)
    }

    pub(super) async fn copy(&self, primary: &Primary, rejoin: &mut Rejoin) -> Result<()> {
        let programs = self.programs_of(primary.major)?;
        self.end_copier().await?;
        let tablespaces = self.check_copy(primary, rejoin).await?;
        rejoin.tablespaces.extend(tablespaces.iter().map(|it| resolved(&it.location)));
        rejoin.tablespaces.sort();
        rejoin.tablespaces.dedup();
        let directory = resolved(self.data_dir());
        // An operator has moved the files, because the agent could not.
        if files::exists(&directory)? && self.is_empty()? {
            rejoin.aside = None;
        }
        self.advance(rejoin, Stage::Copying)?;
        self.halt().await?;
        if let Some(aside) = &rejoin.aside
            && !files::exists(aside)?
        {
            let moved =
                std::fs::rename(&directory, aside).and_then(|()| biplane_files::sync_parent(aside));
            moved.map_err(|error| {
                EngineError(format!(
                    "cannot set {} aside: {error}: move its files elsewhere, and the agent makes a \
                     fresh copy",
                    directory.display()
                ))
            })?;
        }
        if !files::exists(&directory)? {
            let created = DirBuilder::new().mode(0o700).create(&directory);
            let owner = programs.owner;
            let owned = created.and_then(|()| chown(&directory, Some(owner.uid), None));
            owned.map_err(files::cannot("create", &directory))?;
        }
        // The server refuses a directory that others can enter, and pg_basebackup keeps its mode.
        let restrict = directory.metadata().and_then(|metadata| {
            let mode = if metadata.permissions().mode() & 0o777 == 0o750 { 0o750 } else { 0o700 };
            std::fs::set_permissions(&directory, std::fs::Permissions::from_mode(mode))
        });
        restrict.map_err(files::cannot("change the mode of", &directory))?;
        let empty = async || {
            for path in rejoin.wal_dir.iter().chain([&directory]) {
                remove_entries(&programs, path, "").await?;
            }
            for path in &rejoin.tablespaces {
                remove_entries(&programs, path, &format!("PG_{}_", primary.major)).await?;
                remove_entries(&programs, path, STAGING).await?;
            }
            Ok::<_, EngineError>(())
        };
        empty().await?;
        let has_failed = self.records.is_set(Flag::Restored)?;
        if let Some((program, arguments)) = self.settings.restore.split_first()
            && !has_failed
        {
            let mut restore = self.as_server(&programs, program)?;
            let filled = rejoin.tablespaces.iter().chain([&directory]).cloned().collect();
            let restored = tokio::select! {
                ended = self.run_copier(restore.args(arguments)) => ended,
                error = await_standstill(filled) => Err(error),
            };
            match restored.and_then(|()| self.control_file()) {
                Ok(file) if file.system() == primary.lineage.system => {
                    // With this file, the server would promote itself at the end of the archive.
                    files::remove(&self.file("recovery.signal"))?;
                    rejoin.restore_command = self.configured("restore_command")?;
                    self.records.set(Flag::Restored)?;
                    return self.advance(rejoin, Stage::Copied);
                }
                Ok(_) => tracing::warn!("`restore` gave another database; copying the primary"),
                Err(error) => tracing::warn!(%error, "`restore` failed; copying the primary"),
            }
            empty().await?;
        }
        let login = self.tool_login(&primary.address, programs.owner)?;
        let mut backup = programs.command("pg_basebackup");
        backup.args(["--no-password", "--checkpoint=fast", "--wal-method=stream", "--no-manifest"]);
        backup
            .args(["--label", COPY_LABEL, "--dbname", &login.conninfo, "--pgdata"])
            .arg(&directory);
        if let Some(wal_dir) = &rejoin.wal_dir {
            backup.arg("--waldir").arg(wal_dir);
        }
        for Tablespace { location, .. } in &tablespaces {
            let location = location.display().to_string().replace('=', "\\=");
            backup.arg(format!("--tablespace-mapping={location}={location}/{STAGING}"));
        }
        self.run_copier(backup.current_dir(&directory)).await?;
        for tablespace in &tablespaces {
            unstage(&programs, tablespace, &directory).await?;
        }
        self.advance(rejoin, Stage::Copied)
    }
}

/// Returns once the size of these directories has stayed the same for `RESTORE_STALL`.
async fn await_standstill(directories: Vec<PathBuf>) -> EngineError {
    let mut last = None;
    loop {
        let directories = directories.clone();
        let size = tokio::task::spawn_blocking(move || {
            directories.iter().map(|it| files::used_bytes(it)).sum::<u64>()
        })
        .await
        .ok();
        if std::mem::replace(&mut last, size) == size {
            return EngineError(format!(
                "it has written nothing for {} s",
                RESTORE_STALL.as_secs()
            ));
        }
        sleep(RESTORE_STALL).await;
    }
}

async fn check_source(programs: &Programs, primary: &Primary) -> Result<()> {
    tool::output(programs.command("pg_basebackup").arg("--version")).await?;
    if !primary.session.row(HAS_CAPACITY).await?.is("it") {
        return Err(EngineError("a copy needs two WAL senders and a slot on the primary: raise max_wal_senders or max_replication_slots there".into()));
    }
    primary.session.run(READ_FILES).await.map_err(|error| {
        EngineError(format!(
            "the primary cannot send its data directory ({error}): move that file elsewhere"
        ))
    })
}

/// Checks that a tablespace can be copied to `location`, where only this server's files may be deleted.
async fn check_location(
    programs: &Programs,
    location: &Path,
    major: u32,
    rejoin: &Rejoin,
) -> Result<()> {
    let place = location.display();
    if tool::output(programs.as_owner("test").arg("-w").arg(nearest_existing(location)))
        .await
        .is_err()
    {
        return Err(EngineError(format!(
            "the primary has a tablespace in {place}: create that directory here, and give it to PostgreSQL's user"
        )));
    }
    let is_own = rejoin.tablespaces.contains(&resolved(location));
    match entries(location, &format!("PG_{major}_"))?.first().filter(|_| !is_own) {
        Some(other) => Err(EngineError(format!(
            "{} is in the way of a tablespace, and is not this server's: move it elsewhere",
            other.display()
        ))),
        None => Ok(()),
    }
}

/// Checks for another user's directory with files, such as a used `lost+found`.
fn check_removable(programs: &Programs, directory: &Path) -> Result<()> {
    let is_foreign = |path: &PathBuf| {
        path.symlink_metadata().is_ok_and(|it| it.is_dir() && it.uid() != programs.owner.uid)
            && files::names(path).is_ok_and(|it| !it.is_empty())
    };
    match entries(directory, "")?.into_iter().find(is_foreign) {
        Some(path) => Err(EngineError(format!(
            "{} belongs to another user, and is in the way of a copy: move it elsewhere",
            path.display()
        ))),
        None => Ok(()),
    }
}

/// Checks that each disk has room for the bytes in `needs`, once the directories in `freed` are empty.
fn check_room(needs: &[(PathBuf, u64)], freed: &[PathBuf]) -> Result<()> {
    let device = |path: &Path| nearest_existing(path).metadata().map(|it| it.dev()).ok();
    let disks: BTreeMap<_, _> = needs.iter().map(|(path, _)| (device(path), path)).collect();
    for (disk, path) in disks {
        let needed: u64 =
            needs.iter().filter(|(it, _)| device(it) == disk).map(|(_, bytes)| bytes).sum();
        let own: u64 =
            freed.iter().filter(|it| device(it) == disk).map(|it| files::used_bytes(it)).sum();
        let room = own + files::free_bytes(nearest_existing(path))?;
        if room < needed {
            return Err(EngineError(format!(
                "a copy needs {} MB in {}, and that disk would have {} MB: make room there",
                needed >> 20,
                path.display(),
                room >> 20
            )));
        }
    }
    Ok(())
}

/// Moves the copy of a tablespace to its place, and corrects its link in `data_dir`.
async fn unstage(programs: &Programs, tablespace: &Tablespace, data_dir: &Path) -> Result<()> {
    let Tablespace { oid, location } = tablespace;
    let staging = location.join(STAGING);
    tool::output(programs.as_owner("mv").arg("--").args(entries(&staging, "")?).arg(location))
        .await?;
    let links = data_dir.join("pg_tblspc");
    tool::output(
        programs.as_owner("ln").arg("-sfn").arg(location).arg(links.join(oid.to_string())),
    )
    .await?;
    remove_entries(programs, location, STAGING).await?;
    tool::output(programs.as_owner("sync").arg(location).arg(links)).await.map(drop)
}

fn nearest_existing(path: &Path) -> &Path {
    path.ancestors().find(|it| it.exists()).unwrap_or(path)
}

fn resolved(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

fn entries(directory: &Path, prefix: &str) -> Result<Vec<PathBuf>> {
    Ok(files::names(directory)?
        .iter()
        .filter(|it| it.starts_with(prefix))
        .map(|it| directory.join(it))
        .collect())
}

/// Deletes the entries of a directory whose names begin with `prefix`. The data's owner does that,
/// because that user can choose where the links in the data directory lead.
async fn remove_entries(programs: &Programs, directory: &Path, prefix: &str) -> Result<()> {
    let paths = entries(directory, prefix)?;
    tool::output(programs.as_owner("rm").args(["-rf", "--"]).args(paths)).await.map(drop)
}
