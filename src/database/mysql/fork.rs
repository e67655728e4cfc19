//! Counts and saves the transactions that the primary lacks.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use biplane_model::Fork;
use sha2::{Digest as _, Sha256};
use tokio::io::AsyncReadExt as _;

use super::Mysql;
use super::gtid::GtidSet;
use super::process::Process;
use super::record::Phase;
use super::session::{Session, quote};
use super::snapshot::Snapshot;
use crate::engine::EngineError;
use crate::tool;

/// The largest size of a saved fork.
const SAVED_BYTES: u64 = 1 << 30;
/// The number of saved forks that are kept. Older ones are deleted after `FORK_KEPT`.
const SAVED_FORKS: usize = 5;

impl Mysql {
    /// Compares this server with the primary, and records the result. Returns whether it has data
    /// of its own that may be discarded, and fails if that is not allowed yet.
    pub(super) async fn compare(
        &self,
        session: &mut Session,
        own: &Snapshot,
        primary: &Snapshot,
        discard: Option<&str>,
    ) -> Result<bool, EngineError> {
        let extra = own.executed.minus(&primary.logged());
        let is_replica = own.channel.as_ref().is_some_and(|it| it.source_uuid() == primary.uuid);
        let is_unrelated = !is_replica
            && !own.executed.intersects(&primary.logged())
            && (!extra.is_empty() || has_own_schemas(session, primary).await?);
        let record = self.record.read()?;
        if extra.is_empty() && !is_unrelated {
            if own.channel.is_none() || record.phase != Phase::Settled {
                let id = fork_id(&own.executed, primary);
                let fork = Fork { id, transactions: Some(0), saved: None };
                self.record.update(|record| record.fork = Some(fork.clone()))?;
            }
            return Ok(false);
        }
        let id = fork_id(&extra, primary);
        let known = record.fork.filter(|fork| fork.id == id).and_then(|fork| fork.saved);
        let saved = match known {
            _ if is_unrelated => Err("its data is unrelated to the primary's".to_owned()),
            Some(path) => Ok(path),
            None => self.save(session, &extra, &id).await.map_err(|error| {
                format!(
                    "transactions that the primary lacks ({}) are not saved: {error}",
                    extra.count()
                )
            }),
        };
        let note = match &saved {
            Ok(path) => format!("transactions that the primary lacks are saved in {path}"),
            Err(why) => why.clone(),
        };
        // Without a count, only an operator can allow the loss of what is not saved.
        let transactions = saved.is_ok().then(|| extra.count());
        let is_allowed = discard == Some(id.as_str());
        let fork = Fork { id, transactions, saved: saved.ok() };
        self.record.update(|record| {
            (record.fork, record.phase) =
                (Some(fork.clone()), Phase::Forked { note: note.clone() });
        })?;
        let advice = "`biplane database rejoin` replaces its data by a copy of the primary";
        let refusal = || EngineError(format!("the server has forked: {note}. {advice}"));
        is_allowed.then_some(true).ok_or_else(refusal)
    }

    /// Writes `extra` to a file of SQL statements, and returns its path.
    async fn save(
        &self,
        session: &mut Session,
        extra: &GtidSet,
        id: &str,
    ) -> Result<String, EngineError> {
        self.progress.set("saving the transactions that the primary lacks");
        let logs = logs_with(session, extra).await?;
        let directory = self.settings.data_dir.as_deref();
        let logs = locate(session, &logs, directory).await?;
        let program = self.mysqlbinlog_beside(self.process().ok().flatten().as_ref());
        let mut command = tool::command(&program);
        command.args(["--no-defaults", "--verbose"]).arg(format!("--include-gtids={extra}"));
        let partial = self.directory.join("fork.partial");
        let path = self.directory.join(format!("fork-{id}.sql"));
        let written = write_output(command.args(logs), &partial).await;
        if let Err(error) = written.and_then(|()| fs::rename(&partial, &path)) {
            fs::remove_file(&partial).ok();
            return Err(EngineError(format!("{}: {error}", program.display())));
        }
        if let Err(error) = remove_old_forks(&self.directory) {
            tracing::warn!("cannot remove old forks from {}: {error}", self.directory.display());
        }
        Ok(path.display().to_string())
    }

    /// Returns the configured program, or else the one that was installed with the server.
    pub(super) fn mysqlbinlog_beside(&self, server: Option<&Process>) -> PathBuf {
        let installed = || {
            let server = fs::read_link(server?.file("exe")).ok()?;
            let program = server.parent()?.parent()?.join("bin/mysqlbinlog");
            // The agent must not run a program that the server's user can have put there.
            let owner = fs::metadata(&program).ok()?.uid();
            [0, rustix::process::geteuid().as_raw()].contains(&owner).then_some(program)
        };
        self.settings.mysqlbinlog.clone().or_else(installed).unwrap_or_else(|| "mysqlbinlog".into())
    }
}

fn fork_id(transactions: &GtidSet, primary: &Snapshot) -> String {
    let digest = Sha256::digest(format!("{transactions} {}", primary.uuid));
    hex::encode(&digest[..6])
}

/// Returns whether a server without transactions has data that did not come from `primary`.
async fn has_own_schemas(session: &mut Session, primary: &Snapshot) -> Result<bool, EngineError> {
    let query = "SELECT 1 FROM information_schema.SCHEMATA \
         WHERE SCHEMA_NAME NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";
    let has_schemas = !session.rows(query).await?.is_empty();
    // A new replica may have received its first schema a moment ago.
    Ok(has_schemas && !Snapshot::read(session).await?.logged().intersects(&primary.logged()))
}

/// Returns the names of the binary logs from the first that has a part of `extra`.
async fn logs_with(session: &mut Session, extra: &GtidSet) -> Result<Vec<String>, EngineError> {
    let logs = session.rows("SHOW BINARY LOGS").await?;
    let names: Vec<_> = logs.iter().map(|log| log.text("Log_name").to_owned()).collect();
    let purged = session.row("SELECT @@global.gtid_purged AS purged").await?.gtids("purged")?;
    if !purged.intersects(extra) {
        for (index, name) in names.iter().enumerate().rev() {
            let head =
                session.rows(&format!("SHOW BINLOG EVENTS IN {} LIMIT 2", quote(name))).await?;
            if let Some(before) = head.iter().find(|it| it.text("Event_type") == "Previous_gtids")
                && !before.gtids("Info")?.intersects(extra)
            {
                return Ok(names[index..].to_vec());
            }
        }
    }
    Err(EngineError("the binary log no longer has all of them".to_owned()))
}

/// Returns the paths of binary logs on this host. A server in a container knows its data directory
/// by another path than `data_dir`.
async fn locate(
    session: &mut Session,
    names: &[String],
    data_dir: Option<&Path>,
) -> Result<Vec<PathBuf>, EngineError> {
    let paths = session.row("SELECT @@log_bin_basename AS base, @@datadir AS data_dir").await?;
    let base = Path::new(paths.text("base"));
    let inside = data_dir.zip(base.strip_prefix(paths.text("data_dir")).ok());
    let base = inside.map_or_else(|| base.to_owned(), |(data_dir, rest)| data_dir.join(rest));
    Ok(names.iter().map(|name| base.with_file_name(name)).collect())
}

/// Writes a program's output to a file that only the agent's user can read.
async fn write_output(command: &mut tokio::process::Command, path: &Path) -> io::Result<()> {
    let mut options = tokio::fs::OpenOptions::new();
    let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(path).await?;
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    // The server may share this disk.
    let disk = rustix::fs::fstatvfs(&file)?;
    let limit = SAVED_BYTES.min(disk.f_bavail.saturating_mul(disk.f_frsize) / 2);
    if tokio::io::copy(&mut output.take(limit), &mut file).await? == limit {
        return Err(io::Error::other(format!("they need more than {} MiB", limit >> 20)));
    }
    let status = child.wait().await?;
    if !status.success() {
        return Err(io::Error::other(format!("cannot read the binary log ({status})")));
    }
    file.sync_all().await
}

fn remove_old_forks(directory: &Path) -> io::Result<()> {
    let mut forks = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("fork-") {
            forks.push((entry.metadata()?.modified()?, entry.path()));
        }
    }
    forks.sort();
    let older = forks.iter().rev().skip(SAVED_FORKS);
    older
        .filter(|(saved_at, _)| saved_at.elapsed().is_ok_and(|it| it > crate::engine::FORK_KEPT))
        .try_for_each(|(_, path)| fs::remove_file(path))
}
