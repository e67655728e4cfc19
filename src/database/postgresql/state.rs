//! Reads the server's role and position.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use biplane_model::{Concern, DatabaseRole, DatabaseState};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::control::ControlFile;
use super::process::{Phase, SERVER};
use super::record::{Comparison, Flag, Rejoin, Stage};
use super::session::Session;
use super::synchronous::STANDBY_NAME;
use super::timeline::{Lineage, Lsn};
use super::wal::Segment;
use super::{Result, Server, concerns, start};
use crate::engine::{EngineError, Ports};
use crate::login::LoginRenewal;
use crate::replay::ReplayWatch;

/// Time after which PostgreSQL counts as unresponsive.
const STATE_TIME: Duration = Duration::from_millis(1_800);

/// Time that one reading of the state waits for the scan of a stopped server's WAL.
const SCAN_TIME: Duration = Duration::from_millis(500);

/// Time after which a failed scan of a stopped server's WAL is repeated.
const RESCAN_TIME: Duration = Duration::from_secs(5);

const PROGRESS: &str = "
    SELECT CASE WHEN NOT standby THEN pg_current_wal_flush_lsn() END AS flushed,
           CASE WHEN NOT standby THEN pg_walfile_name(pg_current_wal_flush_lsn()) END AS segment,
           greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) AS received,
           pg_last_wal_replay_lsn() AS replayed,
           EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AS streaming,
           (SELECT min(flush_lsn) FROM pg_stat_replication
             WHERE application_name = 'biplane_standby' AND state = 'streaming') AS confirmed,
           (SELECT client_port FROM pg_stat_replication WHERE application_name = 'biplane_standby'
             ORDER BY backend_start DESC LIMIT 1) AS client_port,
           current_setting('port') AS server_port,
           current_setting('synchronous_standby_names') AS waits_for,
           standby
      FROM pg_is_in_recovery() AS standby";

/// The WAL that a running server has written or received.
#[derive(Debug)]
pub(super) struct Progress {
    pub(super) standby: bool,
    pub(super) lineage: Lineage,
    pub(super) position: Lsn,
    /// Bytes that a standby has received but not applied.
    pub(super) backlog: u64,
    pub(super) streaming: bool,
    waits_for_standby: bool,
    /// The end of the WAL that a primary's standby has on its disk.
    confirmed: Option<Lsn>,
    replication: Option<Ports>,
}

/// The connection and the scan, which are kept between readings to make them cheap.
#[derive(Debug, Default)]
pub(super) struct Observer {
    session: Option<Session>,
    login: LoginRenewal,
    scan: Option<Scan>,
    replay: ReplayWatch,
}

/// The search for a stopped server's position. It may outlast many readings.
#[derive(Debug)]
struct Scan {
    file: ControlFile,
    began: Instant,
    task: JoinHandle<Result<(String, Lsn)>>,
    result: Option<Result<(String, Lsn)>>,
}

impl Drop for Scan {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn noted(role: DatabaseRole, note: impl Into<String>) -> DatabaseState {
    DatabaseState { note: Some(note.into()), ..DatabaseState::of_role(role) }
}

async fn replay_concern(
    session: &Session,
    progress: &Progress,
    watch: &mut ReplayWatch,
) -> Option<Concern> {
    // Without a primary, the WAL may end in a part of a record, which is never replayed.
    let backlog = if progress.streaming { progress.backlog } else { 0 };
    let received = progress.position.0;
    let slow = watch.judge(received, received - backlog, concerns::SLOW_REPLAY);
    // The query fails if a promotion has just ended.
    let paused = session.row("SELECT pg_is_wal_replay_paused() AS paused").await;
    paused.is_ok_and(|row| row.is("paused")).then(concerns::paused_replay).or(slow)
}

impl Server {
    pub(super) async fn state(self: &Arc<Self>) -> DatabaseState {
        let observed = timeout(STATE_TIME, self.observe()).await;
        self.hangs.store(observed.is_err(), Ordering::SeqCst);
        let mut state = match observed {
            Ok(Ok(state)) => state,
            Ok(Err(error)) => noted(DatabaseRole::Unknown, error.0),
            Err(_) => noted(DatabaseRole::Unresponsive, "PostgreSQL did not answer in time"),
        };
        if state.role != DatabaseRole::Primary {
            self.replication.note(None);
        }
        match self.records.load::<Comparison>() {
            Ok(Some(comparison)) => {
                if comparison.waits && state.role == DatabaseRole::Stopped {
                    state.role = DatabaseRole::Forked;
                }
                state.fork = Some(comparison.fork);
            }
            Ok(None) => {}
            Err(error) => state.note = Some(error.0),
        }
        match self.archive_concerns() {
            Ok(concerns) => state.concerns.extend(concerns),
            Err(error) => state.note = Some(error.0),
        }
        state.bounded()
    }

    async fn observe(self: &Arc<Self>) -> Result<DatabaseState> {
        if let Some(rejoin) = self.records.load::<Rejoin>()? {
            let note = match rejoin.stage {
                Stage::Rewinding => "pg_rewind has not finished".to_owned(),
                Stage::Copying => "the fresh copy has not finished".to_owned(),
                Stage::Rewound | Stage::Copied => self.recovery_note(),
            };
            return Ok(noted(DatabaseRole::Rejoining, note));
        }
        let mut observer = self.observer.lock().await;
        let Some(postmaster) = self.postmaster()? else {
            observer.session = None;
            if !self.processes(SERVER)?.is_empty() {
                observer.scan = None;
                return Ok(noted(
                    DatabaseRole::Unresponsive,
                    "PostgreSQL runs without a postmaster",
                ));
            }
            self.is_left_to_drain.store(false, Ordering::SeqCst);
            return self.observe_stopped(&mut observer).await;
        };
        if postmaster.phase == Phase::Stopping && self.is_left_to_drain.load(Ordering::SeqCst) {
            let note = Some("PostgreSQL has no clients left, and sends its last WAL".to_owned());
            return Ok(DatabaseState { note, ..self.observe_stopped(&mut observer).await? });
        }
        observer.scan = None;
        match postmaster.phase {
            Phase::Ready => {}
            Phase::Starting => return Ok(noted(DatabaseRole::Unresponsive, self.recovery_note())),
            Phase::Stopping => {
                return Ok(noted(DatabaseRole::Unresponsive, "PostgreSQL is stopping"));
            }
            Phase::Closed => return Err(start::closed()),
        }
        match self.observe_running(&mut observer).await {
            Err(error) if self.postmaster()? != Some(postmaster) => {
                Ok(noted(DatabaseRole::Unresponsive, error.0))
            }
            result => result,
        }
    }

    fn recovery_note(&self) -> String {
        self.recovering_segment().map_or_else(
            || "PostgreSQL has not finished its start".to_owned(),
            |segment| format!("PostgreSQL is replaying WAL segment {segment}"),
        )
    }

    async fn observe_running(self: &Arc<Self>, observer: &mut Observer) -> Result<DatabaseState> {
        // Read before the position, so that every commit after that position has waited.
        let confirmed = self.records.is_set(Flag::Synchronous)?;
        // The session is put back only after an answer, so one that hangs is closed.
        let session = match observer.session.take().filter(|it| !it.client.is_closed()) {
            Some(session) => session,
            None => self.connect_local().await?,
        };
        let progress = self.progress(&session).await?;
        self.confirmed.store(progress.confirmed.map_or(0, |it| it.0), Ordering::SeqCst);
        self.replication.note(progress.replication);
        let waits = progress.waits_for_standby && !progress.standby;
        let concerns = if progress.standby {
            Vec::from_iter(replay_concern(&session, &progress, &mut observer.replay).await)
        } else {
            concerns::of_primary(&session, waits).await?
        };
        if !(progress.streaming && observer.login.is_due()) {
            observer.session = Some(session);
        }
        if waits && !confirmed {
            self.resume_confirmation();
        }
        let promoting = progress.standby && self.records.is_set(Flag::Promoting)?;
        let megabytes = progress.backlog.div_ceil(1 << 20);
        Ok(DatabaseState {
            role: if progress.standby { DatabaseRole::Standby } else { DatabaseRole::Primary },
            history: progress.lineage.name(),
            position: Some(progress.position.0),
            streaming: progress.streaming,
            synchronous: waits && confirmed,
            concerns,
            note: promoting
                .then(|| format!("promoting, with {megabytes} MB of WAL left to replay")),
            ..DatabaseState::default()
        })
    }

    pub(super) async fn progress(&self, session: &Session) -> Result<Progress> {
        let row = session.row(PROGRESS).await?;
        let standby = row.is("standby");
        let position: Lsn = row.get(if standby { "received" } else { "flushed" })?;
        let lineage = match Segment::timeline_of(row.text("segment")) {
            Some(timeline) => self.lineage(timeline)?,
            None => self.standby_lineage(position)?,
        };
        let ports = row.get("server_port").ok().zip(row.get("client_port").ok());
        Ok(Progress {
            standby,
            lineage,
            position,
            backlog: position.0.saturating_sub(row.get("replayed").unwrap_or(position).0),
            streaming: standby && row.is("streaming"),
            waits_for_standby: row.text("waits_for") == STANDBY_NAME,
            confirmed: row.get("confirmed").ok(),
            replication: ports.map(|(server, client)| Ports { server, client }),
        })
    }

    async fn observe_stopped(self: &Arc<Self>, observer: &mut Observer) -> Result<DatabaseState> {
        if self.is_empty().is_ok_and(|is_empty| is_empty) {
            return Ok(noted(DatabaseRole::Stopped, "the data directory is empty"));
        }
        // The server has stopped, even if its files are damaged.
        let file = match self.control_file() {
            Ok(file) => file,
            // If this is the wrong directory, the server may run in another.
            Err(error) if !self.file("PG_VERSION").exists() => return Err(error),
            Err(error) => return Ok(noted(DatabaseRole::Stopped, error.0)),
        };
        observer.scan.take_if(|scan| {
            let failed = matches!(scan.result, Some(Err(_)));
            scan.file != file || (failed && scan.began.elapsed() > RESCAN_TIME)
        });
        let scan = observer.scan.get_or_insert_with(|| {
            let server = Arc::clone(self);
            let task = tokio::spawn(async move {
                let stopped = server.inspect_stopped().await?;
                Ok((stopped.lineage.name(), server.final_position(&stopped).await?))
            });
            Scan { file, began: Instant::now(), task, result: None }
        });
        if scan.result.is_none()
            && let Ok(joined) = timeout(SCAN_TIME, &mut scan.task).await
        {
            scan.result = Some(joined.unwrap_or_else(|error| Err(EngineError(error.to_string()))));
        }
        Ok(match scan.result.clone() {
            Some(Ok((history, position))) => DatabaseState {
                history,
                position: Some(position.0),
                ..DatabaseState::of_role(DatabaseRole::Stopped)
            },
            Some(Err(error)) => noted(DatabaseRole::Stopped, error.0),
            None => noted(DatabaseRole::Stopped, "reading the WAL to find the last commit"),
        })
    }
}
