//! Makes the server the primary.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::process::Phase;
use super::record::{Comparison, Flag, Rejoin};
use super::{POLL, Result, Server, files};
use crate::engine::EngineError;

/// Time for which queries on a PostgreSQL standby may hold up its promotion.
const CONFLICT_TIME: Duration = Duration::from_secs(1);

/// Ends the open transactions of a standby whose replay waits for one of them.
const END_CONFLICTS: &str = "
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
     WHERE backend_type = 'client backend' AND xact_start IS NOT NULL
       AND application_name <> 'biplane'
       AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
           AND (wait_event LIKE 'RecoveryConflict%' OR wait_event_type IN ('Lock', 'BufferPin')))";

impl Server {
    pub(super) async fn activate(&self) -> Result<()> {
        if self.records.load::<Rejoin>()?.is_some() || self.is_empty()? {
            return Err(EngineError(format!(
                "the data in {} is incomplete, so this server cannot become the primary: run the \
                 primary on the other plane until this one has rejoined",
                self.data_dir().display()
            )));
        }
        let standby = self.has_standby_data()?;
        if standby {
            // If the agent is paused from here on, the guard must stop the server. Otherwise the
            // agent could wake up after its lease, and promote it.
            self.records.set(Flag::Promoting)?;
        }
        let phase = self.postmaster()?.map(|postmaster| postmaster.phase);
        if standby || phase != Some(Phase::Ready) {
            self.stop_waiting_for_standby()?;
            if standby && matches!(phase, None | Some(Phase::Stopping)) {
                // Without a promotion, it would continue a timeline that another server has used.
                self.write_standby_signal()?;
                if let Err(error) = self.raise_capacities().await {
                    tracing::warn!(%error, "cannot compare the settings with the former primary's");
                }
            }
            self.start().await?;
        }
        let session = self.wait_until_ready().await?;
        if let Err(error) = self.close_to_packages(true) {
            tracing::warn!(%error, "the package could start this primary without a lease");
        }
        if session.is_in_recovery().await? {
            if !standby {
                // A former primary that had `standby.signal` has started as a standby.
                self.records.set(Flag::Promoting)?;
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
        if let Err(error) = self.save_own_files() {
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
