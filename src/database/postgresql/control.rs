//! Reads `global/pg_control`, in which PostgreSQL records its last checkpoint.

use super::layout::Programs;
use super::timeline::{Lineage, Lsn, history_file_name};
use super::wal::{Geometry, Segment};
use super::{Result, Server, files};
use crate::engine::EngineError;
use crate::tool;

/// A setting of which a standby needs at least as much as its primary has.
pub(super) struct Capacity {
    pub(super) setting: &'static str,
    /// Its name in the output of `pg_controldata`.
    label: &'static str,
}

pub(super) const CAPACITIES: [Capacity; 5] = [
    Capacity { setting: "max_connections", label: "max_connections" },
    Capacity { setting: "max_wal_senders", label: "max_wal_senders" },
    Capacity { setting: "max_worker_processes", label: "max_worker_processes" },
    Capacity { setting: "max_prepared_transactions", label: "max_prepared_xacts" },
    Capacity { setting: "max_locks_per_transaction", label: "max_locks_per_xact" },
];

/// The bytes of the file. They change whenever the server starts or stops.
///
/// Only the first fields have the same place in every version. `pg_controldata` reads the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ControlFile(pub(super) Vec<u8>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterState {
    /// A primary that has stopped cleanly.
    ShutDown,
    /// A standby, running or not.
    InRecovery,
    /// A primary that runs or has crashed.
    InProduction,
    /// A server that is stopping, or recovering from a crash.
    Changing,
}

impl ControlFile {
    fn field<const N: usize>(&self, offset: usize) -> [u8; N] {
        self.0.get(offset..).and_then(<[u8]>::first_chunk).copied().unwrap_or([0; N])
    }

    pub(super) fn system(&self) -> u64 {
        u64::from_ne_bytes(self.field(0))
    }

    pub(super) fn state(&self) -> ClusterState {
        match u32::from_ne_bytes(self.field(16)) {
            1 => ClusterState::ShutDown,
            2 | 5 => ClusterState::InRecovery,
            6 => ClusterState::InProduction,
            _ => ClusterState::Changing,
        }
    }
}

/// The state of a stopped server's WAL, according to its files.
#[derive(Clone, Debug)]
pub(super) struct Stopped {
    pub(super) programs: Programs,
    pub(super) file: ControlFile,
    pub(super) lineage: Lineage,
    /// The start of the last checkpoint record. All WAL after it is still there.
    pub(super) checkpoint: Lsn,
    pub(super) geometry: Geometry,
}

impl Server {
    pub(super) fn control_file(&self) -> Result<ControlFile> {
        files::read(&self.file("global/pg_control"))?.map(ControlFile).ok_or_else(|| {
            EngineError(format!(
                "{} has no global/pg_control: correct `data_dir` in agent.toml. It must be the \
                 directory that `SHOW data_directory` names",
                self.data_dir().display()
            ))
        })
    }

    /// Returns whether the data is that of a standby. A promotion that was interrupted may have
    /// removed `standby.signal` already. Crashed or not, a primary with that file is no standby,
    /// because it may have writes of its own.
    pub(super) fn has_standby_data(&self) -> Result<bool> {
        let signal = files::exists(&self.file("standby.signal"))?;
        Ok(match self.control_file()?.state() {
            ClusterState::InRecovery => true,
            ClusterState::Changing => signal,
            // A base backup has the primary's control file until its first start.
            ClusterState::InProduction | ClusterState::ShutDown => {
                signal && files::exists(&self.file("backup_label"))?
            }
        })
    }

    pub(super) fn lineage(&self, timeline: u32) -> Result<Lineage> {
        let history = files::read_text(&self.file("pg_wal").join(history_file_name(timeline)))?;
        Lineage::parse(self.control_file()?.system(), timeline, &history.unwrap_or_default())
    }

    /// Returns the lineage of a standby that has the WAL up to `position`.
    ///
    /// SQL does not tell the timeline of a disconnected standby, and a history file alone proves
    /// nothing: a standby also fetches that of a timeline which it cannot follow. But it has
    /// segments only of timelines that it does follow.
    pub(super) fn standby_lineage(&self, position: Lsn) -> Result<Lineage> {
        let names = files::names(&self.file("pg_wal"))?;
        let mut timelines: Vec<u32> =
            names.iter().filter_map(|it| Segment::timeline_of(it)).collect();
        timelines.sort_unstable();
        timelines.dedup();
        let mut lineages = timelines.into_iter().rev().filter_map(|it| self.lineage(it).ok());
        lineages.find(|lineage| lineage.current.begin <= position).ok_or_else(|| {
            EngineError("the standby's timeline is unknown: pg_wal lacks its history file".into())
        })
    }

    /// Raises the settings of a stopped standby to those that its primary had. It would not start
    /// with less.
    pub(super) async fn raise_capacities(&self) -> Result<()> {
        let mut controldata = self.programs()?.command("pg_controldata");
        let text = tool::output(controldata.arg(self.data_dir())).await?;
        for Capacity { setting, label } in CAPACITIES {
            let needed: u64 = field(&text, &format!("{label} setting"))?;
            if self.setting_at_start(setting).await?.parse().is_ok_and(|own: u64| own < needed) {
                tracing::warn!("raising {setting} to the former primary's {needed}");
                self.configure(&[(setting, &needed.to_string())])?;
            }
        }
        Ok(())
    }

    pub(super) async fn inspect_stopped(&self) -> Result<Stopped> {
        let (programs, file) = (self.programs()?, self.control_file()?);
        let text = tool::output(programs.command("pg_controldata").arg(self.data_dir())).await?;
        if text.contains("WARNING") {
            return Err(EngineError(format!(
                "pg_controldata does not trust {}: check `bin_dir` in agent.toml",
                self.file("global/pg_control").display()
            )));
        }
        let checkpoint_timeline: u32 = field(&text, "Latest checkpoint's TimeLineID")?;
        let lineage = if self.has_standby_data()? {
            self.standby_lineage(Lsn(u64::MAX))?
        } else {
            // Until the first checkpoint after a promotion, only this field has the new timeline.
            let promoted = field(&text, "Min recovery ending loc's timeline")?;
            self.lineage(checkpoint_timeline.max(promoted))?
        };
        let geometry = Geometry {
            page: field(&text, "WAL block size")?,
            segment: field(&text, "Bytes per WAL segment")?,
        };
        let checkpoint = field(&text, "Latest checkpoint location")?;
        Ok(Stopped { programs, file, lineage, checkpoint, geometry })
    }
}

fn field<T: std::str::FromStr>(text: &str, name: &str) -> Result<T> {
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let value = value.and_then(|value| value.trim().parse().ok());
    value.ok_or_else(|| EngineError(format!("pg_controldata did not print \"{name}\"")))
}
