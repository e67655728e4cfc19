//! Makes the server the primary.

use tokio::time::sleep;

use super::process::Phase;
use super::record::{Comparison, Flag, Rejoin};
use super::session::Session;
use super::{POLL, Result, Server, files};
use crate::engine::EngineError;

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
            }
            self.start().await?;
        }
        let session = self.wait_until_ready().await?;
        if in_recovery(&session).await? {
            if !standby {
                // A former primary that had `standby.signal` has started as a standby.
                self.records.set(Flag::Promoting)?;
            }
            // Its own wait would poll only ten times a second, and has a deadline.
            let asked = session.run("SELECT pg_promote(wait => false)").await;
            while in_recovery(&session).await? {
                asked.clone()?;
                sleep(POLL).await;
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

async fn in_recovery(session: &Session) -> Result<bool> {
    Ok(session.row("SELECT pg_is_in_recovery() AS standby").await?.is("standby"))
}
