//! Reads the WAL of a stopped server with `pg_waldump`.

use std::io::Read as _;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::control::{ClusterState, Stopped};
use super::timeline::Lsn;
use super::{Result, Server, files};
use crate::engine::EngineError;

/// The messages of `pg_waldump` when the valid WAL ends. It then fails, although nothing is wrong.
const ENDS: [&str; 3] =
    ["error in WAL record at", "could not find a valid record after", "could not find file"];

/// The sizes of the WAL's pages and files, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Geometry {
    pub(super) page: NonZeroU64,
    pub(super) segment: NonZeroU64,
}

impl Geometry {
    /// Returns the end of a record. Each page that it continues on begins with a header.
    pub(super) fn end_of(self, record: &WalRecord<'_>) -> Lsn {
        let (mut at, mut left) = (record.start.0, record.length);
        loop {
            let room = self.page.get() - at % self.page;
            if left <= room {
                return Lsn(at + left);
            }
            (at, left) = (at + room, left - room);
            at += if at % self.segment == 0 { 40 } else { 24 };
        }
    }
}

/// One file of the WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Segment {
    pub(super) timeline: u32,
    pub(super) number: u64,
}

impl Segment {
    pub(super) fn timeline_of(name: &str) -> Option<u32> {
        let is_segment = name.len() == 24 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_segment.then(|| u32::from_str_radix(&name[..8], 16).ok())?
    }

    pub(super) fn parse(name: &str, size: NonZeroU64) -> Option<Self> {
        let timeline = Self::timeline_of(name)?;
        let part = |digits| u64::from_str_radix(digits, 16).ok();
        let number = part(&name[8..16])? * ((1 << 32) / size) + part(&name[16..])?;
        Some(Self { timeline, number })
    }

    pub(super) fn name(self, size: NonZeroU64) -> String {
        let per_id = ((1 << 32) / size).max(1);
        format!("{:08X}{:08X}{:08X}", self.timeline, self.number / per_id, self.number % per_id)
    }
}

/// One line of `pg_waldump`.
#[derive(Debug)]
pub(super) struct WalRecord<'a> {
    pub(super) line: &'a str,
    pub(super) start: Lsn,
    length: u64,
    /// Whether a client may have been told that its transaction is safe.
    pub(super) commits: bool,
}

impl<'a> WalRecord<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let manager = line.strip_prefix("rmgr: ")?;
        let after = |label| line.split_once(label).map(|(_, rest)| rest);
        let length =
            after("(rec/tot):")?.split_once('/')?.1.split_once(',')?.0.trim().parse().ok()?;
        let start = after("lsn: ")?.split_once(',')?.0.parse().ok()?;
        let action = after("desc: ")?;
        let commits = manager.starts_with("Transaction")
            && (action.starts_with("COMMIT") || action.starts_with("PREPARE"));
        Some(Self { line, start, length, commits })
    }
}

/// The records that a scan visits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Select {
    All,
    Transactions,
}

impl Server {
    pub(super) fn segment_path(&self, stopped: &Stopped, segment: Segment) -> PathBuf {
        self.file("pg_wal").join(segment.name(stopped.geometry.segment))
    }

    /// Returns a position that includes every commit of a stopped server, and that a standby with
    /// all of its WAL has reached.
    pub(super) async fn final_position(&self, stopped: &Stopped) -> Result<Lsn> {
        if stopped.file.state() == ClusterState::ShutDown {
            // With an archive, the shutdown pads a whole segment before its checkpoint. A slow link
            // does not carry that in time.
            let before = *self.before_unfinished_stop.lock().await;
            return match before.filter(|from| self.has_wal_until_checkpoint(stopped, *from)) {
                Some(from) => self.end_of_commits(stopped, from).await,
                None => Ok(Lsn(stopped.checkpoint.0 + 1)),
            };
        }
        let timeline = stopped.lineage.current;
        let from = stopped.checkpoint.max(timeline.begin);
        if !self.has_standby_data()? && stopped.checkpoint >= timeline.begin {
            let segment =
                Segment { timeline: timeline.number, number: from.0 / stopped.geometry.segment };
            let path = self.segment_path(stopped, segment);
            files::open(&path).map_err(files::cannot("read the last checkpoint in", &path))?;
        }
        self.end_of_commits(stopped, from).await
    }

    /// Returns whether `from` is on the current timeline, and no segment after it was recycled.
    fn has_wal_until_checkpoint(&self, stopped: &Stopped, from: Lsn) -> bool {
        let (timeline, size) = (stopped.lineage.current, stopped.geometry.segment);
        let exists = |number| {
            let segment = Segment { timeline: timeline.number, number };
            files::exists(&self.segment_path(stopped, segment)) == Ok(true)
        };
        (timeline.begin..=stopped.checkpoint).contains(&from)
            && (from.0 / size..=stopped.checkpoint.0 / size).all(exists)
    }

    /// Returns the end of the last commit after `from`, or `from` if there is none.
    async fn end_of_commits(&self, stopped: &Stopped, from: Lsn) -> Result<Lsn> {
        let (timeline, mut position) = (stopped.lineage.current, from);
        let visit = |record: WalRecord<'_>| {
            if record.commits {
                position = stopped.geometry.end_of(&record);
            }
            Ok(())
        };
        self.scan(stopped, timeline.number, from, Select::Transactions, visit).await?;
        Ok(position)
    }

    /// Visits the records of a timeline from `from` to the first gap. There may be none.
    pub(super) async fn scan(
        &self,
        stopped: &Stopped,
        timeline: u32,
        from: Lsn,
        select: Select,
        mut visit: impl FnMut(WalRecord<'_>) -> Result<()>,
    ) -> Result<()> {
        let size = stopped.geometry.segment;
        let first = Segment { timeline, number: from.0 / size };
        let path = self.segment_path(stopped, first);
        if !files::exists(&path)? {
            return Ok(());
        }
        let mut magic = [0; 2];
        let read = files::open(&path).and_then(|mut file| file.read_exact(&mut magic));
        read.map_err(files::cannot("read", &path))?;
        if magic == [0; 2] {
            return Ok(());
        }
        // With both files named, pg_waldump neither waits for a missing one, nor takes the segment
        // size from one that is still empty.
        let mut last = first;
        while files::exists(
            &self.segment_path(stopped, Segment { number: last.number + 1, ..last }),
        )? {
            last.number += 1;
        }
        let mut command = stopped.programs.command("pg_waldump");
        command.arg("--path").arg(self.file("pg_wal")).arg(format!("--start={from}"));
        command.args((select == Select::Transactions).then_some("--rmgr=Transaction"));
        command.args([first.name(size), last.name(size)]);
        let failed = |error| EngineError(format!("cannot run pg_waldump: {error}"));
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.map_err(failed)?;
        if let Some(stdout) = child.stdout.take() {
            let mut lines = BufReader::new(stdout).split(b'\n');
            while let Some(line) = lines.next_segment().await.map_err(failed)? {
                let line = String::from_utf8_lossy(&line);
                match WalRecord::parse(&line) {
                    Some(record) => visit(record)?,
                    None if line.starts_with("rmgr: ") => {
                        return Err(EngineError("pg_waldump prints an unknown format".into()));
                    }
                    None => {}
                }
            }
        }
        let output = child.wait_with_output().await.map_err(failed)?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        if output.status.success() || ENDS.iter().any(|end| stderr.contains(end)) {
            return Ok(());
        }
        Err(EngineError(format!("pg_waldump failed ({}): {}", output.status, stderr.trim())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_ends_after_the_headers_of_the_pages_that_it_crosses() {
        let size = |bytes| NonZeroU64::new(bytes).unwrap();
        let geometry = Geometry { page: size(0x2000), segment: size(0x100_0000) };
        for (start, end) in
            [("0/00001000", 0x1022), ("0/00001FF0", 0x202A), ("0/00FFFFF0", 0x100_003A)]
        {
            let line = format!(
                "rmgr: Transaction len (rec/tot):     34/    34, tx:        735, lsn: {start}, \
                 prev 0/00000F00, desc: COMMIT 2026-01-01 00:00:00.000000 UTC"
            );
            let record = WalRecord::parse(&line).unwrap();
            assert_eq!((record.commits, geometry.end_of(&record)), (true, Lsn(end)));
        }
    }
}
