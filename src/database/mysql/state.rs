//! Reads the server's role and position.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use biplane_model::{ConcernKind, DatabaseRole, DatabaseState};
use tokio::time::timeout;

use super::binlog::Binlog;
use super::process::Process;
use super::record::{Phase, Record, Source};
use super::session::{Cause, Failure, Purpose, Session};
use super::snapshot::{Channel, Snapshot};
use super::{Mysql, clone, concerns, semisync};
use crate::engine::{EngineError, Ports};
use crate::login::LoginRenewal;
use crate::replay::ReplayWatch;

/// The time in which the state must be known.
const STATE_TIMEOUT: Duration = Duration::from_millis(1_800);
/// The part of that time in which a standby may ask its source.
const SOURCE_TIMEOUT: Duration = Duration::from_millis(1_200);
/// The pause between two such questions.
const SOURCE_PAUSE: Duration = Duration::from_secs(3);

const NOT_RUNNING: &str = "MySQL is not running";

/// The connection and the timer that last from one reading of the state to the next.
#[derive(Debug, Default)]
pub(super) struct Watch {
    session: Option<Session>,
    login: LoginRenewal,
    asked_source: Option<Instant>,
    replay: ReplayWatch,
}

impl Mysql {
    pub(super) async fn read_state(&self) -> DatabaseState {
        let began = Instant::now();
        let read = timeout(STATE_TIMEOUT, self.ask_server()).await;
        let read = read.unwrap_or_else(|_| Err(Failure::timeout(&self.settings.local)));
        self.is_closed.store(
            read.as_ref().is_ok_and(|it| it.role == DatabaseRole::Stopped),
            Ordering::SeqCst,
        );
        let is_open = read.as_ref().is_ok_and(|it| it.role == DatabaseRole::Primary);
        if !self.is_open.swap(is_open, Ordering::SeqCst) && is_open {
            let writer = self.process_id();
            // Without the record, a maintenance takes any read-only primary for a restarted one.
            self.record.update(|record| record.writer = writer).ok();
        }
        if !is_open {
            self.replication.note(None);
        }
        let mut state = read.unwrap_or_else(|failure| self.state_without_answer(failure));
        let record = match self.record.read() {
            Ok(record) => record,
            Err(error) => return DatabaseState { note: Some(error.0), ..DatabaseState::default() },
        };
        if state.role == DatabaseRole::Stopped
            && state.position.is_none()
            && let Some(binlog) = record.binlog
        {
            state = self.final_state(binlog, STATE_TIMEOUT.saturating_sub(began.elapsed())).await;
        }
        match record.phase {
            _ if state.role == DatabaseRole::Primary => {}
            Phase::Settled => {}
            Phase::Forked { note } => state = without_position(DatabaseRole::Forked, Some(note)),
            Phase::Cloning { .. } => state = without_position(DatabaseRole::Rejoining, state.note),
        }
        DatabaseState { fork: record.fork, note: self.progress.get().or(state.note), ..state }
    }

    fn state_without_answer(&self, failure: Failure) -> DatabaseState {
        let (role, note) = match failure.cause {
            Cause::Server(_) | Cause::Unusable => (DatabaseRole::Unknown, failure.text),
            Cause::Refused | Cause::Lost => match self.process() {
                Ok(None) if failure.cause == Cause::Refused => {
                    (DatabaseRole::Stopped, NOT_RUNNING.to_owned())
                }
                Err(error) if failure.cause == Cause::Refused => {
                    (DatabaseRole::Unknown, format!("{}; {error}", failure.text))
                }
                _ => (DatabaseRole::Unresponsive, failure.text),
            },
        };
        without_position(role, Some(note))
    }

    /// Returns the state of a former primary without a process. Its position lets a failover prove
    /// that it loses nothing.
    async fn final_state(&self, binlog: Binlog, limit: Duration) -> DatabaseState {
        let count = async {
            let data_dir = self.data_dir().map_err(|error| error.0)?.ok_or("set `data_dir`")?;
            self.counter.lock().await.count(&binlog, &data_dir).await
        };
        let (position, note) = match timeout(limit, count).await {
            Ok(Ok(position)) => (Some(position), NOT_RUNNING.to_owned()),
            Ok(Err(why)) => (None, format!("{NOT_RUNNING}; cannot read its binary log: {why}")),
            Err(_) => (None, format!("{NOT_RUNNING}; reading its binary log")),
        };
        let state = without_position(DatabaseRole::Stopped, Some(note));
        DatabaseState { history: binlog.uuid, position, ..state }
    }

    async fn ask_server(&self) -> Result<DatabaseState, Failure> {
        let watch = &mut *self.watch.lock().await;
        // The session is taken out, so that one with an unanswered query is never used again.
        if let Some(session) = watch.session.take()
            && let Ok(state) = self.ask_over(session, watch).await
        {
            return Ok(state);
        }
        self.ask_over(self.connect(Purpose::Control).await?, watch).await
    }

    async fn ask_over(
        &self,
        mut session: Session,
        watch: &mut Watch,
    ) -> Result<DatabaseState, Failure> {
        let snapshot = Snapshot::read(&mut session).await?;
        let record = self.remember(&snapshot)?;
        let state = if matches!(record.phase, Phase::Cloning { .. }) && !snapshot.is_writable {
            without_position(DatabaseRole::Rejoining, Some(clone::progress(&mut session).await))
        } else if let Some(channel) = snapshot.as_standby() {
            self.standby_state(&snapshot, channel, record.source, watch).await?
        } else {
            writer_state(&mut session, snapshot).await?
        };
        if state.role == DatabaseRole::Primary && self.replication.is_watched() {
            self.replication.note(ports_of_standby(&mut session).await?);
        }
        if !(state.streaming && watch.login.is_due()) {
            watch.session = Some(session);
        }
        Ok(state)
    }

    /// Records what a fence must know when the server no longer answers.
    pub(super) fn remember(&self, snapshot: &Snapshot) -> Result<Record, EngineError> {
        let data_dir = Path::new(&snapshot.data_dir);
        let is_new = self.settings.data_dir.is_none()
            && self.record.read()?.data_dir.as_deref() != Some(data_dir)
            && matches!(Process::find(Some(data_dir)), Ok(Some(_)));
        self.record.update(|record| {
            record.is_standby = snapshot.as_standby().is_some();
            record.binlog.clone_from(&snapshot.binlog);
            if let Some(channel) =
                snapshot.channel.as_ref().filter(|_| self.settings.login.tls.is_none())
            {
                record.tls = super::encryption::options_of(channel);
            }
            if is_new {
                record.data_dir = Some(data_dir.to_owned());
            }
        })
    }

    async fn standby_state(
        &self,
        snapshot: &Snapshot,
        channel: &Channel,
        known: Option<Source>,
        watch: &mut Watch,
    ) -> Result<DatabaseState, EngineError> {
        let uuid = match (channel.source_uuid(), &known) {
            ("", Some(source)) => source.uuid.clone(),
            (uuid, _) => uuid.to_owned(),
        };
        let mut source = known.filter(|source| source.uuid == uuid);
        // A count proves nothing if it includes transactions that the source never had.
        let unconfirmed = snapshot.executed.foreign_to(&uuid).minus(&channel.received);
        let is_confirmed = |source: Option<&Source>| {
            source.map_or_else(|| unconfirmed.is_empty(), |it| it.inherited.contains(&unconfirmed))
        };
        if !is_confirmed(source.as_ref())
            && watch.asked_source.is_none_or(|at| at.elapsed() >= SOURCE_PAUSE)
        {
            watch.asked_source = Some(Instant::now());
            if let Ok(Some(answer)) = timeout(SOURCE_TIMEOUT, self.ask_source(channel)).await
                && answer.uuid == uuid
            {
                source = self.remember_source(&answer)?.source;
            }
        }
        let mut state = without_position(DatabaseRole::Standby, channel.problem());
        let is_confirmed = is_confirmed(source.as_ref());
        let inherited = source.map(|it| it.inherited).unwrap_or_default();
        if is_confirmed {
            let is_stuck = channel.applier_error().is_some();
            let held = if is_stuck { snapshot.executed.clone() } else { snapshot.held() };
            state.position = Some(held.position_behind(&uuid, &inherited));
            state.streaming = channel.is_receiving() && channel.is_applying();
        } else {
            let errant = unconfirmed.minus(&inherited);
            state.note = Some(format!("the source is not known to have the transactions {errant}"));
        }
        let (received, applied) = (snapshot.held().count(), snapshot.executed.count());
        state.concerns = concerns::of_channel("this server", channel);
        if state.concern(ConcernKind::Loss).is_some() {
            // On a full disk, the next reading tries again.
            self.note_filter().ok();
        } else {
            state.concerns.extend(self.missing_rows());
        }
        state.concerns.extend(watch.replay.judge(received, applied, concerns::SLOW_APPLIER));
        Ok(DatabaseState { history: uuid, ..state })
    }

    async fn ask_source(&self, channel: &Channel) -> Option<Snapshot> {
        let address = channel.source_address()?;
        let mut session = Session::remote(&self.settings.login, &address).await.ok()?;
        Snapshot::read(&mut session).await.ok()
    }

    pub(super) fn remember_source(&self, source: &Snapshot) -> Result<Record, EngineError> {
        let inherited = source.executed.foreign_to(&source.uuid);
        let source = Source { uuid: source.uuid.clone(), inherited };
        self.record.update(|record| record.source = Some(source.clone()))
    }
}

/// Other programs may read the binary log too, but only the standby offers to acknowledge transactions.
async fn ports_of_standby(session: &mut Session) -> Result<Option<Ports>, Failure> {
    let query = "SELECT @@port AS server, SUBSTRING_INDEX(HOST, ':', -1) AS client \
        FROM information_schema.PROCESSLIST JOIN performance_schema.threads ON PROCESSLIST_ID = ID \
        JOIN performance_schema.user_variables_by_thread USING (THREAD_ID) \
        WHERE COMMAND LIKE 'Binlog Dump%' AND VARIABLE_NAME LIKE 'rpl_semi_sync%' ORDER BY ID DESC LIMIT 1";
    let rows = session.rows(query).await?;
    let port = |name| rows.first()?.text(name).parse().ok();
    Ok(port("server").zip(port("client")).map(|(server, client)| Ports { server, client }))
}

/// Returns the state of a primary, or of a server that was one.
async fn writer_state(session: &mut Session, snapshot: Snapshot) -> Result<DatabaseState, Failure> {
    let mut state = DatabaseState::of_role(DatabaseRole::Stopped);
    let mut position = snapshot.logged().count();
    if snapshot.is_writable {
        state.role = DatabaseRole::Primary;
        let waiting = semisync::Waiting::read(session).await?;
        state.synchronous = waiting.is_some();
        let filter = concerns::binlog_filter(session, "this server", ConcernKind::Loss).await?;
        state.concerns.extend(filter);
        // A standby that receives but does not acknowledge must not look as if it kept up.
        position += u64::from(waiting.is_some_and(|it| it.sessions > 0 && it.replicas == 0));
    }
    Ok(DatabaseState { history: snapshot.uuid, position: Some(position), ..state })
}

fn without_position(role: DatabaseRole, note: Option<String>) -> DatabaseState {
    DatabaseState { note, ..DatabaseState::of_role(role) }
}
