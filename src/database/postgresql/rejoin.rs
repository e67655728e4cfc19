//! Replaces the server's data with the primary's, by `pg_rewind`, or else by a fresh copy.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::control::ClusterState;
use super::layout::Programs;
use super::primary::Primary;
use super::record::{Comparison, Rejoin, Remedy, Stage};
use super::session::host_of;
use super::{Result, Server, files, slots};
use crate::engine::{EngineError, Topology};
use crate::tool;

impl Server {
    /// Discards what a stopped server has beyond the primary's history.
    pub(super) async fn begin_rejoin(
        &self,
        topology: &Topology,
        primary: &Primary,
        remedy: &Remedy,
    ) -> Result<()> {
        let programs = self.programs_of(primary.major)?;
        self.try_replication(&programs, &primary.address).await?;
        self.save_own_files()?;
        let mut rejoin = self.plan()?;
        if let Remedy::SetAside(path) = remedy {
            self.check_movable(&rejoin)?;
            rejoin.aside = Some(path.clone());
        }
        if *remedy == Remedy::Rewind {
            // These two may be interrupted: the server could still resume as it was.
            self.finish_crash_recovery(&programs).await?;
            // pg_rewind reads the primary's timeline from its last checkpoint.
            primary.session.run("CHECKPOINT").await?;
            self.advance(&mut rejoin, Stage::Rewinding)?;
            match self.rewind(&programs, primary).await {
                Ok(()) => self.advance(&mut rejoin, Stage::Rewound)?,
                Err(error) => tracing::warn!(%error, "cannot rewind; making a fresh copy"),
            }
        }
        self.resume_rejoin(topology, primary, Some(rejoin)).await
    }

    /// Makes the next `follow` replace a standby's data.
    pub(super) async fn give_up_data(&self, topology: &Topology) -> Result<()> {
        let primary = self.primary_at(&topology.other).await?;
        let rejoin = match self.records.load::<Rejoin>()? {
            Some(rejoin) => rejoin,
            None if self.is_empty()? => return Ok(()),
            None => {
                let is_forked = self.records.load::<Comparison>()?.is_some_and(|it| it.waits);
                if is_forked || !self.has_standby_data()? {
                    return Err(EngineError("the former primary has to rejoin first".into()));
                }
                self.save_own_files()?;
                self.plan_rebuild(&primary).await?
            }
        };
        self.check_copy(&primary, &rejoin).await?;
        self.records.store(&Rejoin { stage: Stage::Copying, ..rejoin })
    }

    /// Continues until the server runs as a consistent standby. Without a record, the data
    /// directory is empty. An interrupted rewind cannot be repeated, so it ends in a copy.
    pub(super) async fn resume_rejoin(
        &self,
        topology: &Topology,
        primary: &Primary,
        rejoin: Option<Rejoin>,
    ) -> Result<()> {
        let mut rejoin = rejoin.map_or_else(|| self.plan(), Ok)?;
        if rejoin.stage == Stage::Rewound && !self.is_empty()? {
            match self.reach_consistency(topology, primary).await {
                // If the server runs, its data is not the problem.
                Err(error) if self.postmaster()?.is_none() => {
                    tracing::warn!(%error, "the rewound server did not start; making a fresh copy");
                }
                result => return result,
            }
        }
        if rejoin.stage != Stage::Copied || self.is_empty()? {
            self.copy(primary, &mut rejoin).await?;
        }
        self.reach_consistency(topology, primary).await
    }

    fn plan(&self) -> Result<Rejoin> {
        let links = self.file("pg_tblspc");
        let target = |link: PathBuf| link.is_symlink().then(|| link.canonicalize().ok())?;
        let names = files::names(&links)?;
        Ok(Rejoin {
            stage: Stage::Copying,
            aside: None,
            discards_aside: false,
            restore_command: None,
            wal_dir: target(self.file("pg_wal")),
            tablespaces: names.iter().filter_map(|name| target(links.join(name))).collect(),
        })
    }

    /// Keeps the old data during the copy, where that is possible: the primary may be lost meanwhile.
    async fn plan_rebuild(&self, primary: &Primary) -> Result<Rejoin> {
        let in_place = self.plan()?;
        let directory =
            self.data_dir().canonicalize().map_err(files::cannot("read", self.data_dir()))?;
        let aside = directory.with_added_extension("before-rebuild");
        let mut writable = self.programs_of(primary.major)?.as_owner("test");
        let can_move = self.check_movable(&in_place).is_ok()
            && !files::exists(&aside)?
            && tool::output(writable.arg("-w").arg(files::parent(&aside))).await.is_ok();
        let beside = Rejoin { aside: Some(aside), discards_aside: true, ..in_place.clone() };
        if can_move && self.check_copy(primary, &beside).await.is_ok() {
            return Ok(beside);
        }
        tracing::warn!(
            "the standby's data is deleted before the copy, because it cannot be kept beside that"
        );
        Ok(in_place)
    }

    /// Refuses to set aside a data directory that one rename does not move completely.
    fn check_movable(&self, rejoin: &Rejoin) -> Result<()> {
        let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
        let mounted = device(self.data_dir()) != device(&self.file(".."));
        if mounted || rejoin.wal_dir.is_some() || !rejoin.tablespaces.is_empty() {
            return Err(EngineError(format!(
                "cannot set {} aside, because it is a mount point or links to other directories: \
                 move its files and theirs elsewhere, and the agent makes a fresh copy",
                self.data_dir().display()
            )));
        }
        Ok(())
    }

    pub(super) fn advance(&self, rejoin: &mut Rejoin, stage: Stage) -> Result<()> {
        rejoin.stage = stage;
        self.records.store(rejoin)?;
        match self.records.load::<Comparison>()? {
            Some(comparison) => self.records.store(&Comparison { waits: false, ..comparison }),
            None => Ok(()),
        }
    }

    /// Gives a crashed primary the clean shutdown that `pg_rewind` needs. In single-user mode, no
    /// client can connect.
    pub(super) async fn finish_crash_recovery(&self, programs: &Programs) -> Result<()> {
        if self.control_file()?.state() == ClusterState::ShutDown || self.has_standby_data()? {
            return Ok(());
        }
        files::remove(&self.file("standby.signal"))?;
        let mut postgres = programs.command("postgres");
        postgres.arg("--single").args(self.server_arguments()).current_dir(self.data_dir());
        // Its checkpoint must not recycle the WAL that pg_rewind reads.
        postgres.args(["-c", "wal_keep_size=1000000000", "template1"]);
        if let Err(error) = tool::output(&mut postgres).await {
            tracing::warn!(%error, "crash recovery failed");
        }
        Ok(())
    }

    async fn rewind(&self, programs: &Programs, primary: &Primary) -> Result<()> {
        let login = self.tool_login(&primary.address, programs.owner)?;
        let mut rewind = programs.command("pg_rewind");
        rewind.args(["--no-ensure-shutdown", "--source-server", &login.conninfo]);
        rewind.arg("--target-pgdata").arg(self.data_dir()).current_dir(self.data_dir());
        self.run_copier(&mut rewind).await?;
        // pg_rewind succeeds without doing anything if both timelines have the same number.
        let label = files::read_text(&self.file("backup_label"))?.unwrap_or_default();
        let first = label.split_once("(file ").and_then(|(_, rest)| rest.get(8..24));
        let first = first.ok_or_else(|| EngineError("pg_rewind saw no fork".into()))?;
        if !files::names(&self.file("pg_wal"))?.iter().any(|name| name.get(8..) == Some(first)) {
            return Err(EngineError(
                "the WAL that recovery needs is gone: raise wal_keep_size".into(),
            ));
        }
        Ok(())
    }

    /// Starts the server on the new data. It accepts connections once that is consistent.
    async fn reach_consistency(&self, topology: &Topology, primary: &Primary) -> Result<()> {
        if self.postmaster()?.is_none() {
            let has_own_files = self.restore_own_files()?;
            if !has_own_files && self.outside_config_file().is_none() {
                // The only configuration is the primary's, which names the primary's address.
                let listen = format!("localhost, {}", host_of(&topology.own));
                let port = topology.own.port().to_string();
                self.configure(&[("listen_addresses", &listen), ("port", &port)])?;
            }
            if let Some(command) = self.records.load::<Rejoin>()?.and_then(|it| it.restore_command)
            {
                if !has_own_files {
                    self.unconfigure("restore_command")?;
                }
                // A standby that streams needs no archive, which may be lost with the primary.
                self.override_setting("restore_command", &command)?;
            }
            let slot = self.configured("primary_slot_name")?.filter(|_| has_own_files);
            let slot = slot.unwrap_or_default();
            if slot.is_empty() || slots::provide(&primary.session, &slot).await.is_err() {
                self.configure(&[("primary_slot_name", "")])?;
            }
        }
        self.start_standby(&topology.other).await?;
        if let Some(Rejoin { aside: Some(old), discards_aside: true, .. }) = self.records.load()? {
            let mut remove = self.programs_of(primary.major)?.as_owner("rm");
            if let Err(error) = tool::output(remove.args(["-rf", "--"]).arg(&old)).await {
                tracing::warn!("the rebuild has ended, so delete {}: {error}", old.display());
            }
        }
        self.records.forget::<Rejoin>()
    }
}
