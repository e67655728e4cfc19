//! Makes the server the primary.

use std::time::Duration;

use biplane_model::Promotions;
use tokio::time::{Instant, sleep};

use super::process::Phase;
use super::record::{Comparison, Flag, Rejoin};
use super::renumber::timeline_to_outrank;
use super::state::Progress;
use super::{POLL, Result, Server, files};
use crate::engine::{EngineError, Topology};

/// Time for which queries on a PostgreSQL standby may hold up its promotion.
const CONFLICT_TIME: Duration = Duration::from_secs(1);

/// Time for which a program that PostgreSQL's recovery has started may hold up its promotion.
const PROGRAM_TIME: Duration = Duration::from_secs(2);
/// Time for which PostgreSQL's `recovery_end_command` may go on after the promotion.
const END_COMMAND_TIME: Duration = Duration::from_secs(600);

/// Ends the open transactions of a standby whose replay waits for one of them.
const END_CONFLICTS: &str = "
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
     WHERE backend_type = 'client backend' AND xact_start IS NOT NULL
       AND application_name <> 'biplane'
       AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
           AND (wait_event LIKE 'RecoveryConflict%' OR wait_event_type IN ('Lock', 'BufferPin')))";

/// Returns a shell command that starts `command`, and waits for it for at most a second.
fn in_background(command: &str) -> String {
    let (seconds, quoted) = (END_COMMAND_TIME.as_secs(), command.replace('\'', r"'\''"));
    format!(
        "timeout {seconds} sh -c '{quoted}' & timeout 1 tail --pid=$! -s 0.02 -f /dev/null; true"
    )
}

impl Server {
    pub(super) async fn activate(&self, topology: &Topology) -> Result<()> {
        if self.records.load::<Rejoin>()?.is_some() || self.is_empty()? {
            return Err(EngineError(format!(
                "the data in {} is incomplete, so this server cannot become the primary: run the \
                 primary on the other plane until this one has rejoined",
                self.data_dir().display()
            )));
        }
        if !self.has_standby_data()? {
            self.prepare_new_timeline(&topology.promotions).await?;
        }
        tokio::select! {
            promoted = self.promote(topology) => return promoted,
            () = self.await_hung_program() => {}
        }
        // PostgreSQL cannot go on if that program is killed, and it calls none after a restart.
        tracing::warn!(
            "restarting PostgreSQL, because its promotion waits for a program such as restore_command"
        );
        self.halt().await?;
        self.promote(topology).await
    }

    /// Makes a stopped former primary resume through a promotion, if the other server may have been promoted since.
    async fn prepare_new_timeline(&self, promotions: &Promotions) -> Result<()> {
        if promotions.history.is_empty()
            || self.postmaster()?.is_some_and(|it| it.phase != Phase::Stopping)
        {
            return Ok(());
        }
        self.halt().await?;
        let stopped = self.inspect_stopped().await?;
        if timeline_to_outrank(&stopped.lineage, promotions).is_none() {
            return Ok(());
        }
        self.records.set(Flag::Promoting)?;
        // It must not replay the other server's timeline over its own last writes.
        self.override_setting("primary_conninfo", "")?;
        self.override_setting("restore_command", "")?;
        self.forget_later_timelines(&stopped)?;
        self.prepare_recovery()?;
        self.finish_crash_recovery(&stopped.programs).await?;
        self.write_standby_signal()
    }

    /// Returns once a recovery that will end in a promotion has waited for one program for `PROGRAM_TIME`.
    async fn await_hung_program(&self) {
        let (mut last, mut since) = (None, Instant::now());
        while since.elapsed() < PROGRAM_TIME || last.is_none() {
            sleep(POLL * 25).await;
            let program =
                self.program_of_recovery().filter(|_| self.file("standby.signal").exists());
            if std::mem::replace(&mut last, program) != program {
                since = Instant::now();
            }
        }
    }

    /// Keeps a promotion from waiting for the archive, which may be at the lost site, and for the administrator's programs.
    async fn set_programs_aside(&self) -> Result<()> {
        let session = self.connect_local().await;
        let value = async |name| match &session {
            Ok(session) => session.setting(name).await,
            Err(_) => self.setting_at_start(name).await,
        };
        if !value("restore_command").await?.is_empty() {
            self.override_setting("restore_command", "")?;
        }
        let command = value("recovery_end_command").await?;
        if !command.is_empty() && !self.is_overridden("recovery_end_command")? {
            self.override_setting("recovery_end_command", &in_background(&command))?;
        }
        Ok(())
    }

    async fn promote(&self, Topology { promotions, commits_wait, .. }: &Topology) -> Result<()> {
        let standby = self.has_standby_data()?;
        // This is read before any wait, so that a server that the guard stops meanwhile is not started again.
        let phase = self.postmaster()?.map(|postmaster| postmaster.phase);
        let is_down = matches!(phase, None | Some(Phase::Stopping));
        if standby || self.file("standby.signal").exists() {
            // If the agent is paused from here on, the guard must stop the server. Otherwise the
            // agent could wake up after its lease, and promote it.
            self.records.set(Flag::Promoting)?;
            if let Err(error) = self.set_programs_aside().await {
                tracing::warn!(%error, "the promotion may wait for restore_command");
            }
        }

        if standby || phase != Some(Phase::Ready) {
            if *commits_wait {
                self.configure_waiting()?;
            } else {
                self.stop_waiting_for_standby()?;
            }
            if standby && is_down {
                // Without a promotion, it would continue a timeline that another server has used.
                self.write_standby_signal()?;
                if let Err(error) = self.raise_capacities().await {
                    tracing::warn!(%error, "cannot compare the settings with the former primary's");
                }
            }
            if is_down {
                self.start().await?;
            }
        }
        let session = self.wait_until_ready().await?;
        if *commits_wait {
            self.check_commit_levels(&session).await?;
            self.wait_from_now_on(&session).await?;
        }
        if let Err(error) = self.close_to_packages(true) {
            tracing::warn!(%error, "the package could start this primary without a lease");
        }
        if session.is_in_recovery().await? {
            self.records.set(Flag::Promoting)?;
            if let Ok(Progress { lineage, .. }) = self.progress(&session).await
                && let Some(highest) = timeline_to_outrank(&lineage, promotions)
            {
                self.write_placeholders(&lineage, highest)?;
            }
            // Its own wait would poll only ten times a second, and has a deadline.
            let asked = session.run("SELECT pg_promote(wait => false)").await;
            let mut patient_until = Instant::now() + CONFLICT_TIME;
            while session.is_in_recovery().await? {
                asked.clone()?;
                if Instant::now() >= patient_until {
                    session.run(END_CONFLICTS).await?;
                    patient_until += CONFLICT_TIME;
                }
                sleep(POLL).await;
            }
        }
        if self.records.is_set(Flag::Promoting)? {
            let noted = self.note_archive_gap(&session).await;
            if let Err(error) = self.reserve_former_slot(&session).await.and(noted) {
                tracing::warn!(%error, "the promotion could not prepare for the old primary");
            }
        }
        self.records.forget::<Comparison>()?;
        self.records.clear(Flag::Promoting)?;
        if let Err(error) = self.end_overrides().and_then(|()| self.save_own_files()) {
            tracing::warn!(%error, "cannot save PostgreSQL's configuration");
        }
        Ok(())
    }

    pub(super) fn write_standby_signal(&self) -> Result<()> {
        let path = self.file("standby.signal");
        if files::exists(&path)? {
            return Ok(());
        }
        files::write_with_mode(&path, b"", Some(self.owner()?), self.file_mode())
    }
}
