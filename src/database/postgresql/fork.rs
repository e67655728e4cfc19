//! Finds, counts and saves the transactions of a stopped server that the primary lacks.

use std::collections::BTreeSet;
use std::fs::{DirBuilder, File};
use std::io::{BufWriter, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use biplane_model::Fork;
use sha2::{Digest as _, Sha256};

use super::control::Stopped;
use super::primary::Primary;
use super::record::{Comparison, Remedy};
use super::timeline::{Lsn, Relation};
use super::wal::{Segment, Select, WalRecord};
use super::{Result, Server, files};

/// Maximum size of the WAL that is saved for one fork of PostgreSQL, in bytes. With more, or more than
/// half of the free space, the whole data directory is set aside.
const SAVED_WAL_BYTES: u64 = 4 << 30;

/// Maximum size of the readable listing of a fork's WAL, in bytes.
const LISTING_BYTES: usize = 64 << 20;

/// Number of forks of PostgreSQL whose WAL is kept. Older ones are deleted after `FORK_KEPT`.
const FORKS_KEPT: usize = 5;

const LISTING: &str = "records.txt";

/// The WAL after a fork point.
#[derive(Debug, Default)]
struct Tail {
    commits: u64,
    last_commit: Lsn,
    last_record: Option<Lsn>,
    segments: BTreeSet<Segment>,
}

fn digest(parts: &[&[u8]]) -> String {
    let hash = parts.iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    hex::encode(&hash[..6])
}

impl Server {
    /// Compares the stopped server with the primary, and records the result. There is none for a
    /// standby that can simply continue.
    pub(super) async fn compare(
        &self,
        primary: &Primary,
        standby: bool,
    ) -> Result<Option<Comparison>> {
        let basis = digest(&[&self.control_file()?.0, primary.lineage.name().as_bytes()]);
        let earlier = self.records.load::<Comparison>()?;
        if let Some(known) = earlier.as_ref().filter(|it| it.waits && it.basis == basis) {
            return Ok(Some(known.clone()));
        }
        let stopped = self.inspect_stopped().await?;
        let relation = stopped.lineage.relation_to(&primary.lineage);
        let point = match relation {
            Relation::Ancestor(point) | Relation::Diverged(point) => Some(point),
            Relation::Same if standby => {
                // Only a primary that was restored from a backup is behind its standby.
                let own = self.final_position(&stopped).await?;
                if own <= self.primary_at(&primary.address).await?.position {
                    return self.without_fork(earlier);
                }
                None
            }
            // Both have written on this timeline, and nothing tells from where on.
            Relation::Same | Relation::Unrelated => None,
        };
        let counted = match point {
            Some(point) => self.count(&stopped, primary, relation, point).await?,
            None => None,
        };
        let (fork, remedy) = counted.unwrap_or_else(|| {
            let id = digest(&[&stopped.file.0]);
            let aside = self.aside_path(&id);
            let saved = Some(aside.display().to_string());
            (Fork { id, transactions: None, saved }, Remedy::SetAside(aside))
        });
        if standby && remedy == Remedy::Nothing {
            return self.without_fork(earlier);
        }
        let waits = fork.transactions != Some(0);
        if standby && waits {
            self.forget_later_timelines(&stopped)?;
        }
        let comparison = Comparison { fork, basis, remedy, waits };
        self.records.store(&comparison)?;
        Ok(Some(comparison))
    }

    fn without_fork(&self, earlier: Option<Comparison>) -> Result<Option<Comparison>> {
        if earlier.is_some_and(|comparison| comparison.waits) {
            self.records.forget::<Comparison>()?;
        }
        Ok(None)
    }

    fn aside_path(&self, id: &str) -> PathBuf {
        let path = self.data_dir().canonicalize().unwrap_or_else(|_| self.data_dir().to_owned());
        path.with_added_extension(format!("fork-{id}"))
    }

    /// Returns a former data directory that was set aside. It may hold the only copy of some rows, so a person deletes it.
    pub(super) fn directory_set_aside(&self) -> Option<PathBuf> {
        let prefix = self.aside_path("");
        let (parent, start) = (prefix.parent()?, prefix.file_name()?.to_str()?);
        files::names(parent)
            .ok()?
            .iter()
            .filter(|it| it.starts_with(start))
            .min()
            .map(|it| parent.join(it))
    }

    /// Removes the history files that a forked standby has fetched. If it were started with them,
    /// it would leave its own timeline at the fork point.
    pub(super) fn forget_later_timelines(&self, stopped: &Stopped) -> Result<()> {
        for name in files::names(&self.file("pg_wal"))? {
            let number = name.strip_suffix(".history").map(|it| u32::from_str_radix(it, 16));
            if number.is_some_and(|it| it.is_ok_and(|it| it > stopped.lineage.current.number)) {
                files::remove(&self.file("pg_wal").join(name))?;
            }
        }
        Ok(())
    }

    /// Counts and saves the commits after `point`. Returns nothing if some of that WAL is gone.
    async fn count(
        &self,
        stopped: &Stopped,
        primary: &Primary,
        relation: Relation,
        point: Lsn,
    ) -> Result<Option<(Fork, Remedy)>> {
        let draft = self.records.path("fork.new");
        if files::exists(&draft)? {
            tokio::fs::remove_dir_all(&draft).await.map_err(files::cannot("remove", &draft))?;
        }
        DirBuilder::new().mode(0o700).create(&draft).map_err(files::cannot("create", &draft))?;
        let tail = self.read_tail(stopped, point, &draft.join(LISTING)).await?;
        let Some(tail) = tail else { return Ok(None) };
        let what = format!("{} {point} {}", stopped.lineage.name(), tail.last_commit);
        let id = digest(&[what.as_bytes()]);
        let (standby, sendable) = (self.has_standby_data()?, point >= primary.oldest);
        let mut remedy = match relation {
            // A standby keeps what it has, even if the primary can no longer send what it lacks.
            Relation::Ancestor(_) if tail.last_record.is_none() && (standby || sendable) => {
                Remedy::Nothing
            }
            _ if sendable => Remedy::Rewind,
            _ => Remedy::Copy,
        };
        let saved = if tail.commits == 0 {
            None
        } else if tail.segments.len() as u64 * stopped.geometry.segment.get()
            > SAVED_WAL_BYTES.min(files::free_bytes(&draft)? / 2)
        {
            remedy = Remedy::SetAside(self.aside_path(&id));
            Some(self.aside_path(&id))
        } else {
            Some(self.save(stopped, &tail, &draft, &id).await?)
        };
        if files::exists(&draft)? {
            tokio::fs::remove_dir_all(&draft).await.map_err(files::cannot("remove", &draft))?;
        }
        let saved = saved.map(|path| path.display().to_string());
        Ok(Some((Fork { id, transactions: Some(tail.commits), saved }, remedy)))
    }

    /// Reads the WAL after `point`, and lists it in a file. Returns nothing if it has a gap.
    async fn read_tail(&self, stopped: &Stopped, point: Lsn, path: &Path) -> Result<Option<Tail>> {
        let mut listing = BufWriter::new(File::create(path).map_err(files::cannot("write", path))?);
        let (mut tail, mut listed) = (Tail::default(), 0);
        let size = stopped.geometry.segment;
        for (timeline, end) in stopped.lineage.spans() {
            let from = timeline.begin.max(point);
            if end.is_some_and(|end| end <= from) {
                continue;
            }
            let mut reached = from;
            let visit = |record: WalRecord<'_>| {
                if end.is_some_and(|end| record.start >= end) {
                    return Ok(());
                }
                reached = stopped.geometry.end_of(&record);
                tail.last_record = Some(record.start);
                if record.commits {
                    (tail.commits, tail.last_commit) = (tail.commits + 1, record.start);
                }
                let numbers = record.start.0 / size..=(reached.0 - 1) / size;
                tail.segments
                    .extend(numbers.map(|number| Segment { timeline: timeline.number, number }));
                if listed > LISTING_BYTES {
                    return Ok(());
                }
                listed += record.line.len() + 1;
                let note =
                    if listed > LISTING_BYTES { "\nUse pg_waldump for the rest." } else { "" };
                writeln!(listing, "{}{note}", record.line).map_err(files::cannot("write", path))
            };
            self.scan(stopped, timeline.number, from, Select::All, visit).await?;
            // WAL before the last checkpoint may have been recycled, so the scan must get there.
            // Records begin at multiples of eight bytes.
            let whole = match end {
                Some(end) if end <= stopped.checkpoint => reached.0.next_multiple_of(8) >= end.0,
                _ => from > stopped.checkpoint || reached > stopped.checkpoint,
            };
            if !whole {
                return Ok(None);
            }
        }
        let synced = listing.flush().and_then(|()| listing.get_ref().sync_all());
        synced.map_err(files::cannot("write", path))?;
        Ok(Some(tail))
    }

    /// Adds the WAL to the listing in `draft`, and gives that directory its final name.
    async fn save(
        &self,
        stopped: &Stopped,
        tail: &Tail,
        draft: &Path,
        id: &str,
    ) -> Result<PathBuf> {
        let forks = self.records.path("forks");
        let target = forks.join(id);
        if files::exists(&target)? {
            return Ok(target);
        }
        for segment in &tail.segments {
            let source = self.segment_path(stopped, *segment);
            let copy = draft.join(segment.name(stopped.geometry.segment));
            let save = async {
                let mut from = tokio::fs::File::from_std(files::open(&source)?);
                let mut to = tokio::fs::File::create(&copy).await?;
                let mut from = tokio::io::BufReader::with_capacity(1 << 20, &mut from);
                tokio::io::copy_buf(&mut from, &mut to).await?;
                to.sync_all().await
            };
            save.await.map_err(files::cannot("save the WAL in", &copy))?;
        }
        let mut older: Vec<_> = files::names(&forks)?.iter().map(|name| forks.join(name)).collect();
        older.sort_by_cached_key(|path| path.metadata().and_then(|it| it.modified()).ok());
        let publish = || {
            std::fs::create_dir_all(&forks)?;
            biplane_files::sync_parent(&draft.join(LISTING))?;
            std::fs::rename(draft, &target)?;
            biplane_files::sync_parent(&target)
        };
        publish().map_err(files::cannot("create", &target))?;
        for path in older.iter().rev().skip(FORKS_KEPT - 1) {
            let saved_at = path.metadata().and_then(|it| it.modified());
            if saved_at.is_ok_and(|it| it.elapsed().unwrap_or_default() < crate::engine::FORK_KEPT)
            {
                continue;
            }
            tokio::fs::remove_dir_all(path).await.map_err(files::cannot("remove", path))?;
        }
        Ok(target)
    }
}
