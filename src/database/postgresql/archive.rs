//! Keeps the WAL archive complete across a move.
//!
//! With `archive_mode = on`, a promoted standby archives nothing that it received, and the old
//! primary stops archiving. So the new primary records a *gap*: the segments that the old one had
//! not archived when it was last asked. The old primary's agent runs `archive_command` for them, and
//! then tells the new primary. A new base backup also closes a gap.

use std::num::NonZeroU64;
use std::time::Duration;

use biplane_model::{Concern, ConcernKind};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::primary::Primary;
use super::record::Record;
use super::session::Session;
use super::wal::Segment;
use super::{Result, Server, files};
use crate::engine::{EngineError, Topology};
use crate::tool;

/// Time for which a former primary archives its WAL before it becomes a standby. It does the rest
/// afterwards.
const ARCHIVE_TIME: Duration = Duration::from_secs(60);

/// Number of gaps in the WAL archive that an agent remembers. The oldest matters most, and is kept.
const GAPS_KEPT: usize = 4;

/// A file in the primary's data directory. It names the timeline whose gap the old primary has closed.
const CLOSED_GAP: &str = "biplane.archived";

const FIRST_UNARCHIVED: &str = "
    SELECT coalesce((SELECT min(left(name, 24) COLLATE \"C\") FROM pg_ls_archive_statusdir()
                      WHERE name ~ '^[0-9A-F]{24}[.]ready$'),
                    pg_walfile_name(pg_current_wal_insert_lsn())) AS segment";

/// The label of the agent's own copies. They are no backups, because they become the standby.
pub(super) const COPY_LABEL: &str = "biplane standby";

const LAST_BACKUP: &str = "
    SELECT max(left(name, 24) COLLATE \"C\") AS segment FROM pg_ls_waldir()
     WHERE CASE WHEN name LIKE '%.backup' THEN position(
         'LABEL: biplane standby'::bytea IN pg_read_binary_file('pg_wal/' || name, 0, 4096, true)
     ) = 0 END";

/// The agent's record of unarchived WAL.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Archive {
    /// On a standby, the first segment that its primary had not archived.
    unarchived: Option<String>,
    gaps: Vec<Gap>,
    /// The timeline with which this server has left out those of another, until a base backup is made on it.
    outranking: Option<u32>,
    /// On a former primary, the files that it still has to archive.
    pending: Vec<String>,
    /// On a former primary, whether it has yet to tell the new one that the gap is closed.
    owes_notice: bool,
    /// The reason why the first pending file was not archived.
    failure: Option<String>,
}

impl Record for Archive {
    const FILE: &str = "archive.json";
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Gap {
    /// The timeline that the promotion began.
    timeline: u32,
    /// Absent if the old primary was never asked.
    first: Option<String>,
    last: String,
}

/// Replaces the placeholders of `archive_command`.
fn command_for(template: &str, name: &str) -> String {
    let parts = template.split("%%");
    let filled = parts.map(|it| it.replace("%f", name).replace("%p", &format!("pg_wal/{name}")));
    filled.collect::<Vec<_>>().join("%")
}

impl Server {
    fn archive(&self) -> Result<Archive> {
        Ok(self.records.load()?.unwrap_or_default())
    }

    fn change_archive(&self, change: impl FnOnce(&mut Archive)) -> Result<()> {
        let before = self.archive()?;
        let mut archive = before.clone();
        change(&mut archive);
        if archive == before { Ok(()) } else { self.records.store(&archive) }
    }

    /// Records what the archive may lack after the promotion that has just ended.
    pub(super) async fn note_archive_gap(&self, session: &Session) -> Result<()> {
        let mode = session.setting("archive_mode").await?;
        if mode == "off" {
            return Ok(());
        }
        let sql = "SELECT bytes_per_wal_segment AS size FROM pg_control_init()";
        let size: NonZeroU64 = session.row(sql).await?.get("size")?;
        let lineage = self.progress(session).await?.lineage;
        let ancestor = lineage.spans().filter(|(_, end)| end.is_some()).last();
        // The new timeline begins with a copy of the segment in which the old one ends.
        let number = (lineage.current.begin.0 / size).checked_sub(1);
        let Some(((ancestor, _), number)) = ancestor.zip(number) else { return Ok(()) };
        if lineage.current.number > ancestor.number + 1 {
            return self
                .change_archive(|archive| archive.outranking = Some(lineage.current.number));
        }
        if mode != "on" {
            return Ok(());
        }
        // A short timeline may not have filled a segment.
        let timelines = lineage.spans().map(|(timeline, _)| timeline);
        let owner = timelines.filter(|it| it.begin.0 / size <= number).last().unwrap_or(ancestor);
        let last = Segment { timeline: owner.number, number }.name(size);
        self.change_archive(|archive| {
            let first = archive.unarchived.take();
            let first_number = first.as_ref().and_then(|it| Segment::parse(it, size));
            let timeline = lineage.current.number;
            if first_number.is_none_or(|it| it.number <= number)
                && archive.gaps.iter().all(|it| it.timeline != timeline)
            {
                archive.gaps.truncate(GAPS_KEPT - 1);
                archive.gaps.push(Gap { timeline, first, last });
            }
        })
    }

    /// Archives what a stopped former primary has not, up to the primary's fork. A failure does not
    /// keep it from becoming the standby.
    pub(super) async fn archive_last_segments(&self, primary: &Primary) -> Result<()> {
        // A mistake in the settings may be why this server has failed. Its segments are then archived after the repair.
        if self.control_file()?.system() != primary.lineage.system
            || self.setting_at_start("archive_mode").await.is_ok_and(|mode| mode != "on")
        {
            return Ok(());
        }
        let (size, fork) = (primary.segment_size, primary.lineage.current.begin);
        let statuses = files::names(&self.file("pg_wal/archive_status"))?;
        let ready = statuses.iter().filter_map(|it| it.strip_suffix(".ready"));
        let is_shared =
            |it: &&str| Segment::parse(it, size).is_none_or(|it| it.number < fork.0 / size);
        let mut pending: Vec<String> = ready.filter(is_shared).map(str::to_owned).collect();
        pending.sort();
        self.change_archive(|archive| (archive.pending, archive.owes_notice) = (pending, true))?;
        timeout(ARCHIVE_TIME, self.archive_pending(primary)).await.unwrap_or(Ok(()))
    }

    async fn archive_pending(&self, primary: &Primary) -> Result<()> {
        let _archiving = self.archiving.lock().await;
        for name in self.archive()?.pending {
            let archived = self.run_archive_command(&name).await;
            self.change_archive(|archive| {
                archive.failure = archived.as_ref().err().map(|error| error.0.clone());
                archive.pending.retain(|it| *it != name || archived.is_err());
            })?;
            archived?;
        }
        let directory = primary.session.setting("data_directory").await?;
        let path = format!("{directory}/{CLOSED_GAP}").replace('\\', "\\\\").replace('\'', "''");
        let timeline = primary.lineage.current.number;
        primary.session.run(&format!("COPY (SELECT {timeline}) TO E'{path}'")).await?;
        self.change_archive(|archive| archive.owes_notice = false)
    }

    async fn run_archive_command(&self, name: &str) -> Result<()> {
        let template = self.setting_at_start("archive_command").await?;
        if template.is_empty() {
            return Err(EngineError("the server has no archive_command".into()));
        }
        if !files::exists(&self.file("pg_wal").join(name))? {
            return Err(EngineError("the server no longer has it".into()));
        }
        let mut shell = self.as_server(&self.programs()?, "/bin/sh")?;
        // Its output could quote credentials, which do not belong in the cluster's log.
        let ended = timeout(
            ARCHIVE_TIME,
            tool::output_of_group(shell.arg("-c").arg(command_for(&template, name)), drop),
        )
        .await;
        ended.unwrap_or_else(|_| Err(EngineError("it did not end in time".into()))).map_err(
            |error| {
                tracing::warn!(%error, "archive_command failed for {name}");
                EngineError("archive_command fails: see the agent's log".into())
            },
        )?;
        let status = |end: &str| self.file("pg_wal/archive_status").join(format!("{name}.{end}"));
        // A rewind has removed the status.
        std::fs::rename(status("ready"), status("done")).ok();
        Ok(())
    }

    /// Follows the primary's archiver, closes gaps, and archives what is left over.
    pub(super) async fn tend_archive(
        &self,
        session: &Session,
        is_standby: bool,
        topology: &Topology,
    ) -> Result<()> {
        let archive = self.archive()?;
        if session.setting("archive_mode").await? == "off" {
            return self.change_archive(|archive| *archive = Archive::default());
        }
        if !is_standby {
            return if archive.gaps.is_empty() && archive.outranking.is_none() {
                Ok(())
            } else {
                self.close_gaps(session).await
            };
        }
        // Operators hear of a primary that is away in other ways.
        let Ok(primary) = self.primary_at(&topology.other).await else { return Ok(()) };
        let first = primary.session.row(FIRST_UNARCHIVED).await?.text("segment").to_owned();
        self.change_archive(|archive| archive.unarchived = Some(first))?;
        self.close_gaps(&primary.session).await?;
        let left = self.archive()?;
        if left.pending.is_empty() && !left.owes_notice {
            Ok(())
        } else {
            self.archive_pending(&primary).await
        }
    }

    /// Forgets the gaps that the primary's last base backup has made harmless.
    async fn close_gaps(&self, primary: &Session) -> Result<()> {
        let backup = Segment::timeline_of(primary.row(LAST_BACKUP).await?.text("segment"));
        self.change_archive(|archive| {
            archive.gaps.retain(|gap| Some(gap.timeline) > backup);
            archive.outranking.take_if(|it| Some(*it) <= backup);
            let is_needed = |name: &String| {
                name.get(..8).and_then(|it| u32::from_str_radix(it, 16).ok()) >= backup
            };
            archive.pending.retain(is_needed);
        })
    }

    pub(super) fn archive_concerns(&self) -> Result<Vec<Concern>> {
        let mut archive = self.archive()?;
        if !archive.gaps.is_empty() {
            let closed = files::read_text(&self.file(CLOSED_GAP))?;
            let closed: Option<u32> = closed.and_then(|text| text.trim().parse().ok());
            archive.gaps.retain(|gap| Some(gap.timeline) != closed);
            // On a full disk, the next reading tries again.
            self.records.store(&archive).ok();
        }
        let gaps = archive.gaps.iter().map(|Gap { first, last, .. }| {
            let first = first.as_ref().map_or_else(|| "up".to_owned(), |it| format!("from {it}"));
            let text = format!(
                "the archive may lack the WAL segments {first} to {last}, so an older backup \
                 would restore nothing later"
            );
            let advice = "take a new base backup on the primary, unless the old primary returns: \
                 its agent archives them";
            Concern::new(ConcernKind::Backup, text, advice)
        });
        let failed = archive.pending.first().zip(archive.failure.as_ref()).map(|(name, why)| {
            let text = format!("{name} from its time as the primary is not archived: {why}");
            Concern::new(ConcernKind::Backup, text, "repair that, or take a new base backup")
        });
        let outranking = archive.outranking.map(|timeline| {
    let text = format!("the archive may have a timeline that was given up, so an older backup may not restore the rows of timeline {timeline}");
    Concern::new(ConcernKind::Backup, text, "take a new base backup on the primary")
});
        Ok(outranking.into_iter().chain(gaps).chain(failed).collect())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn placeholders_are_replaced_as_postgresql_does() {
        assert_eq!(super::command_for("cp %p /a/%f.%%f %d", "X"), "cp pg_wal/X /a/X.%f %d");
    }
}
