//! Stops the server: at once for a fence, or so that the standby receives everything.

use std::sync::atomic::Ordering;
use std::time::Duration;

use biplane_net::program::stop_options;
use rustix::process::Signal;
use tokio::time::{Instant, sleep, timeout};

use super::control::{ClusterState, ControlFile};
use super::process::SERVER;
use super::record::Flag;
use super::{POLL, Result, Server, files};
use crate::engine::EngineError;
use crate::tool;

/// Time that PostgreSQL's immediate shutdown gets before its processes are killed.
const QUIT_TIME: Duration = Duration::from_millis(250);

/// Time after which a fence of PostgreSQL has failed.
const FENCE_TIME: Duration = Duration::from_millis(900);

/// Time that a planned stop of PostgreSQL waits for a checkpoint and for a standby that
/// reconnects, while writes continue.
const PREPARATION_TIME: Duration = Duration::from_secs(1);

/// Time that a planned stop of PostgreSQL waits for the clean shutdown, before it fences.
const SHUTDOWN_TIME: Duration = Duration::from_secs(2);

/// Age up to which a checkpoint leaves so little for the shutdown's own that another one would gain nothing.
const CHECKPOINT_FRESH: Duration = Duration::from_secs(3);

/// Time that a former primary's archiver gets for its last segment. One that is killed may leave half a file.
const ARCHIVER_TIME: Duration = Duration::from_secs(10);

const ARCHIVE_IS_BEHIND: &str = "
    SELECT EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready')
           AND current_setting('archive_mode') <> 'off' AS behind";

/// The standby's agent creates its slot just before it restarts the WAL receiver, so an unused slot
/// means that the present connection is about to end.
const STANDBY_IS_CONNECTED: &str = "
    SELECT EXISTS (SELECT FROM pg_stat_replication WHERE state IN ('catchup', 'streaming'))
           AND NOT EXISTS (SELECT FROM pg_replication_slots
                            WHERE slot_name = 'biplane_standby' AND NOT active) AS connected";

impl Server {
    pub(super) async fn fence(&self) -> Result<()> {
        if self.is_spared() || self.leave_to_drain(QUIT_TIME).await {
            Ok(())
        } else {
            self.halt().await
        }
    }

    /// Lets a primary that has lost its clients send the rest of its WAL, and returns whether it does. The next
    /// start or `follow` ends it.
    async fn leave_to_drain(&self, systemd_time: Duration) -> bool {
        if self.records.is_set(Flag::Promoting) != Ok(false) || !self.is_draining() {
            return false;
        }
        if let Some(unit) = &self.settings.unit {
            // Otherwise systemd might start it again when it has ended.
            let mut stop = tool::command("systemctl");
            stop.args(["--no-ask-password", "--no-block", "stop", "--", unit]);
            if !matches!(timeout(systemd_time, tool::output(&mut stop)).await, Ok(Ok(_))) {
                return false;
            }
        }
        self.is_left_to_drain.store(true, Ordering::SeqCst);
        true
    }

    pub(super) async fn deactivate(&self) -> Result<()> {
        if self.is_spared() {
            return Ok(());
        }
        if self.hangs.load(Ordering::SeqCst) {
            return self.fence().await;
        }
        if let Ok(Err(error)) = timeout(PREPARATION_TIME, self.prepare_stop()).await {
            tracing::debug!(%error, "no checkpoint before the shutdown");
        }
        self.await_shutdown(SHUTDOWN_TIME, Self::only_archives).await?;
        if self.postmaster()?.is_none() || self.only_archives() {
            *self.before_unfinished_stop.lock().await = None;
        }
        if self.only_archives() && self.leave_to_drain(FENCE_TIME).await {
            return Ok(());
        }
        self.fence().await
    }

    /// Returns whether a shutdown has sent the standby its last record. A WAL sender ends when that is confirmed.
    pub(super) fn only_archives(&self) -> bool {
        self.has_written_last_record() && !self.sends_wal()
    }

    /// Lets a stop that has left only the archiver come to its end.
    pub(super) async fn await_archiver(&self) {
        let deadline = Instant::now() + ARCHIVER_TIME;
        while self.only_archives() && Instant::now() < deadline {
            sleep(POLL).await;
        }
    }

    pub(super) async fn prepare_move(&self) -> Result<()> {
        let session = self.connect_local().await?;
        session.run("CHECKPOINT").await?;
        *self.checkpointed_at.lock().await = Some(Instant::now());
        while session.row(ARCHIVE_IS_BEHIND).await?.is("behind") {
            sleep(POLL * 5).await;
        }
        Ok(())
    }

    pub(super) async fn prepare_stop(&self) -> Result<()> {
        let session = self.connect_local().await?;
        let end = session.row("SELECT pg_current_wal_insert_lsn() AS lsn").await?.get("lsn")?;
        *self.before_unfinished_stop.lock().await = Some(end);
        // This leaves little for the shutdown's own checkpoint, during which writes fail.
        let last = self.checkpointed_at.lock().await.take();
        if last.is_none_or(|at| at.elapsed() > CHECKPOINT_FRESH) {
            session.run("CHECKPOINT").await?;
        }
        // A server that shuts down refuses new connections, also those of its standby.
        while !session.row(STANDBY_IS_CONNECTED).await?.is("connected") {
            sleep(POLL).await;
        }
        Ok(())
    }

    /// Returns whether the server certainly is a standby, and stays one.
    fn is_spared(&self) -> bool {
        let in_recovery = |file: ControlFile| file.state() != ClusterState::InProduction;
        self.records.is_set(Flag::Promoting) == Ok(false)
            && files::exists(&self.file("promote")) == Ok(false)
            && files::exists(&self.file("standby.signal")) == Ok(true)
            && self.control_file().is_ok_and(in_recovery)
    }

    /// Asks for a fast shutdown, and halts the server if that takes longer than `time_limit`. It
    /// hangs, for example, while the link to the standby is cut.
    pub(super) async fn shut_down(&self, time_limit: Duration) -> Result<()> {
        self.await_shutdown(time_limit, |_| false).await?;
        self.halt().await
    }

    async fn await_shutdown(
        &self,
        time_limit: Duration,
        is_enough: fn(&Self) -> bool,
    ) -> Result<()> {
        if let Some(postmaster) = self.postmaster()? {
            self.signal(postmaster.pid, SERVER, Signal::INT);
            let deadline = Instant::now() + time_limit;
            while self.postmaster()?.is_some() && !is_enough(self) && Instant::now() < deadline {
                sleep(POLL).await;
            }
        }
        Ok(())
    }

    /// Ends every process of the server, and makes sure that systemd starts no new one.
    pub(super) async fn halt(&self) -> Result<()> {
        self.is_left_to_drain.store(false, Ordering::SeqCst);
        let Some(unit) = &self.settings.unit else { return self.end_processes(SERVER).await };
        let stop = timeout(FENCE_TIME, systemctl("stop", unit));
        let (ended, stopped) = tokio::join!(self.end_processes(SERVER), stop);
        ended?;
        stopped.map_err(|_| {
            EngineError(format!("systemd has not stopped {unit} yet: see `systemctl status`"))
        })??;
        // A start that was under way may have produced a process in the meantime.
        self.end_processes(SERVER).await
    }

    /// Ends the processes with one of `names`, and waits until they are gone.
    pub(super) async fn end_processes(&self, names: &[&str]) -> Result<()> {
        let began = Instant::now();
        let mut signal = (names == SERVER).then_some(Signal::QUIT);
        let mut late = false;
        loop {
            let processes = self.processes(names)?;
            let Some(first) = processes.first() else { return Ok(()) };
            if late {
                return Err(EngineError(format!(
                    "process {} of PostgreSQL has not ended after SIGKILL: check the disk of {}",
                    first.as_raw_nonzero(),
                    self.data_dir().display()
                )));
            }
            if names != SERVER || began.elapsed() >= QUIT_TIME {
                late = began.elapsed() >= FENCE_TIME;
                signal = Some(Signal::KILL);
            }
            if let Some(signal) = signal.take() {
                processes.iter().for_each(|pid| self.signal(*pid, names, signal));
            }
            sleep(POLL).await;
        }
    }
}

pub(super) async fn systemctl(verb: &str, unit: &str) -> Result<String> {
    tool::output(tool::command("systemctl").args(stop_options(verb)).args([
        "--no-ask-password",
        verb,
        "--",
        unit,
    ]))
    .await
}
