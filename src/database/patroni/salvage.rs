//! Saves and counts the transactions of a fork. The WAL is read over SQL, so the member that has it
//! need not be on the agent's host.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use biplane_model::Fork;
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

use super::progress::{Progress, Stretch};
use super::server::{Server, missed};
use super::{Patroni, miss};
use crate::engine::EngineError;
use crate::postgresql::files::free_bytes;
use crate::postgresql::timeline::Lsn;
use crate::tool;

/// The most WAL that is saved for one fork. A longer fork is neither saved nor counted.
const FORK_BYTES: u64 = 4 << 30;
/// The number of forks of a Patroni site whose WAL is kept.
const FORKS_KEPT: usize = 5;
/// The number of bytes that one query reads.
const CHUNK_BYTES: u64 = 1 << 20;

/// Names what a rejoin would discard. `complete` is whether all members that matter have answered.
pub(super) fn fork_id(own: &Progress, extra: &[Stretch], complete: bool) -> String {
    let begin = extra.first().map(|it| it.begin).unwrap_or_default();
    let digest = Sha256::digest(format!("{} {begin} {complete}", own.name()));
    hex::encode(&digest[..6])
}

impl Patroni {
    pub(super) async fn salvage(
        &self,
        id: String,
        server: &Server,
        own: &Progress,
        extra: &[Stretch],
        complete: bool,
    ) -> Result<Fork, EngineError> {
        if extra.is_empty() {
            return Ok(Fork { id, transactions: complete.then_some(0), saved: None });
        }
        let directory = self.context.directory.join(format!("fork-{id}"));
        let bytes: u64 = extra.iter().map(|it| it.end.saturating_sub(it.begin)).sum();
        // The server may share this disk.
        let limit = FORK_BYTES.min(free_bytes(&self.context.directory)? / 2);
        let major = if bytes > limit { None } else { save(server, extra, &directory).await? };
        let Some(major) = major else {
            tracing::warn!("the WAL of fork {id} in {} is too long, or gone", own.history());
            remove(&directory).await;
            return Ok(Fork { id, transactions: None, saved: None });
        };
        let counted = count(&self.waldump(major), extra, &directory).await;
        let counted =
            counted.inspect_err(|error| tracing::warn!("cannot count fork {id}: {error}"));
        let transactions = counted.ok().filter(|_| complete);
        if transactions == Some(0) {
            remove(&directory).await;
            return Ok(Fork { id, transactions, saved: None });
        }
        remove_oldest(&self.context.directory).await;
        Ok(Fork { id, transactions, saved: Some(directory.display().to_string()) })
    }

    /// Finds the `pg_waldump` of a major version in `bin_dir`, a usual directory or `PATH`.
    pub(super) fn waldump(&self, major: i32) -> PathBuf {
        let usual = [format!("/usr/lib/postgresql/{major}/bin"), format!("/usr/pgsql-{major}/bin")];
        let found =
            || usual.into_iter().map(PathBuf::from).find(|it| it.join("pg_waldump").exists());
        self.settings.bin_dir.clone().or_else(found).unwrap_or_default().join("pg_waldump")
    }
}

async fn remove_oldest(parent: &Path) {
    let entries = std::fs::read_dir(parent).into_iter().flatten().flatten();
    let mut forks: Vec<_> =
        entries.filter(|it| it.file_name().to_string_lossy().starts_with("fork-")).collect();
    forks.sort_by_cached_key(|it| it.metadata().and_then(|it| it.modified()).ok());
    for fork in forks.iter().rev().skip(FORKS_KEPT) {
        remove(&fork.path()).await;
    }
}

async fn remove(directory: &Path) {
    if let Err(error) = tokio::fs::remove_dir_all(directory).await {
        tracing::debug!("cannot remove {}: {error}", directory.display());
    }
}

/// Copies the segments that hold `extra`. Returns the server's major version, or nothing if it has
/// already removed a segment.
async fn save(server: &Server, extra: &[Stretch], to: &Path) -> Result<Option<i32>, EngineError> {
    let unread = |error| miss::of(server)(missed(error));
    let unwritten = |error| EngineError(format!("cannot save WAL in {}: {error}", to.display()));
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(to).map_err(unwritten)?;
    let client = server.connect().await.map_err(miss::of(server))?;
    let facts = "SELECT setting::bigint, current_setting('server_version_num')::int / 10000
        FROM pg_settings WHERE name = 'wal_segment_size'";
    let facts = client.query_one(facts, &[]).await.map_err(unread)?;
    let size = facts.try_get::<_, i64>(0).map_err(unread)?.cast_unsigned().max(CHUNK_BYTES);
    let per_log = (1 << 32) / size;
    // With archiving, a promotion renames the last segment of the old timeline.
    let read = "SELECT coalesce(pg_read_binary_file('pg_wal/' || $1, $2, $3, true),
        pg_read_binary_file('pg_wal/' || $1 || '.partial', $2, $3, true))";
    for stretch in extra {
        for segment in stretch.begin / size..stretch.end.div_ceil(size) {
            let (timeline, log, part) = (stretch.timeline, segment / per_log, segment % per_log);
            let name = format!("{timeline:08X}{log:08X}{part:08X}");
            let mut file = tokio::fs::File::create(to.join(&name)).await.map_err(unwritten)?;
            for chunk in 0..size / CHUNK_BYTES {
                let (offset, length) =
                    ((chunk * CHUNK_BYTES).cast_signed(), CHUNK_BYTES.cast_signed());
                let row =
                    client.query_one(read, &[&name, &offset, &length]).await.map_err(unread)?;
                let Some(bytes) = row.try_get::<_, Option<&[u8]>>(0).map_err(unread)? else {
                    return Ok(None);
                };
                file.write_all(bytes).await.map_err(unwritten)?;
            }
            file.flush().await.map_err(unwritten)?;
            file.sync_all().await.map_err(unwritten)?;
        }
    }
    std::fs::File::open(to).and_then(|it| it.sync_all()).map_err(unwritten)?;
    facts.try_get(1).map(Some).map_err(unread)
}

/// Counts the committed and the prepared transactions of `extra`.
async fn count(waldump: &Path, extra: &[Stretch], directory: &Path) -> Result<u64, EngineError> {
    let unrun = |error| EngineError(format!("cannot run {}: {error}", waldump.display()));
    let mut commits = 0;
    for stretch in extra {
        let mut command = tool::command(waldump);
        command.arg("--path").arg(directory).arg("--rmgr=Transaction");
        command.arg(format!("--timeline={}", stretch.timeline));
        command.arg(format!("--start={}", Lsn(stretch.begin)));
        command.arg(format!("--end={}", Lsn(stretch.end)));
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(unrun)?;
        if let Some(output) = child.stdout.take() {
            let mut lines = BufReader::new(output).split(b'\n');
            while let Some(line) = lines.next_segment().await.map_err(unrun)? {
                let line = String::from_utf8_lossy(&line);
                commits +=
                    u64::from(line.contains("desc: COMMIT") || line.contains("desc: PREPARE"));
            }
        }
        let ended = child.wait_with_output().await.map_err(unrun)?;
        if !ended.status.success() {
            return Err(EngineError(String::from_utf8_lossy(&ended.stderr).trim().to_owned()));
        }
    }
    Ok(commits)
}
