//! Makes the server a replica of the other plane's server.

use std::path::Path;
use std::time::{Duration, Instant};

use biplane_model::Address;
use tokio::time::{sleep, timeout};

use super::fence::Haste;
use super::record::Phase;
use super::session::{Failure, Session, host_of, quote};
use super::snapshot::{Channel, Snapshot};
use super::{Mysql, POLL, promote, semisync};
use crate::engine::EngineError;

/// The time that the other server has to describe itself.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// The time that a replica has to connect, before the step fails with the replica's error.
const STREAM_TIMEOUT: Duration = Duration::from_secs(10);
/// The seconds of silence after which a replica connects again. MySQL's default is 60.
pub(super) const SILENCE_SECONDS: u64 = 5;
/// A heartbeat each second, and an attempt to connect each second, for years.
pub(super) const QUICK_RECONNECT: &str =
    "SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 1000000000";

impl Mysql {
    pub(super) async fn become_standby(
        &self,
        other: &Address,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        let mut session = self.start_step().await?;
        if let Phase::Cloning { previous } = self.record.read()?.phase {
            return self.finish_clone(session, other, &previous).await;
        }
        let mut own = Snapshot::read(&mut session).await?;
        if own.is_writable {
            // The option file may lack `super_read_only`. No lease covers this server's writes.
            self.stop_writes(Haste::DEACTIVATE).await?;
            session = self.start_step().await?;
            own = Snapshot::read(&mut session).await?;
        }
        self.remember(&own)?;
        self.record.update(|record| record.is_promoting = false)?;
        // The other server is read last, so it has all that this one has received from it.
        let source = self.read_other(other).await;
        let channel = own.channel.as_ref().filter(|channel| {
            channel.leads_to(other)
                || source.as_ref().is_ok_and(|it| it.uuid == channel.source_uuid())
        });
        let primary = match (source.and_then(|it| require_primary(it, other)), channel) {
            (Ok(primary), _) => primary,
            (Err(_), Some(channel)) => return self.resume(&mut session, channel).await,
            (Err(error), None) => return Err(error),
        };
        if primary.uuid == own.uuid {
            let advice = "stop the standby, and delete auto.cnf in its data directory";
            return Err(EngineError(format!("both servers have the same server_uuid: {advice}")));
        }
        let has = if channel.is_some() { own.held() } else { own.executed.clone() };
        let must_discard = self.compare(&mut session, &own, &primary, discard).await?;
        if must_discard || has.is_empty() && channel.is_none() || !has.contains(&primary.purged) {
            if let Some(tables) = self.uncloned_tables()? {
                return Err(EngineError(format!(
                    "the server needs a clone, which would empty tables of MyISAM or another \
                     engine than InnoDB: {tables}. Convert them on the primary, and then run \
                     `biplane database rebuild`"
                )));
            }
            let previous = self.begin_clone(&mut session, other).await?;
            return self.finish_clone(session, other, &previous).await;
        }
        self.record.update(|record| record.phase = Phase::Settled)?;
        self.remember_source(&primary)?;
        self.note_filter_of(other).await?;
        match channel {
            Some(channel) => self.reconnect(&mut session, channel).await?,
            None => self.attach(&mut session, other).await?,
        }
        self.wait_for_stream(&mut session).await
    }

    /// Makes the next `follow` clone the primary.
    pub(super) async fn give_up(
        &self,
        other: &Address,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        if matches!(self.record.read()?.phase, Phase::Cloning { .. }) {
            return Ok(());
        }
        let session = &mut self.start_step().await?;
        let own = Snapshot::read(session).await?;
        let primary = require_primary(self.read_other(other).await?, other)?;
        if own.is_writable {
            return Err(EngineError("the server accepts writes".to_owned()));
        }
        self.compare(session, &own, &primary, discard).await?;
        self.begin_clone(session, other).await.map(drop)
    }

    pub(super) async fn read_other(&self, other: &Address) -> Result<Snapshot, EngineError> {
        let read = async {
            Snapshot::read(&mut Session::remote(&self.settings.login, other).await?).await
        };
        Ok(timeout(ANSWER_TIMEOUT, read).await.map_err(|_| Failure::timeout(other))??)
    }

    /// Replaces any channel by one to `source`, and starts it.
    pub(super) async fn attach(
        &self,
        session: &mut Session,
        source: &Address,
    ) -> Result<(), EngineError> {
        let transport = self.transport_options(source).await?;
        promote::detach(session).await?;
        semisync::prepare_replica(session).await?;
        let silence = session.row("SELECT @@replica_net_timeout AS seconds").await?;
        if silence.number("seconds") > SILENCE_SECONDS {
            session.run(&format!("SET PERSIST replica_net_timeout = {SILENCE_SECONDS}")).await?;
        }
        let login = &self.settings.login;
        let statement = format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = {}, SOURCE_PORT = {}, SOURCE_USER = {}, \
             SOURCE_PASSWORD = '', SOURCE_AUTO_POSITION = 1, {QUICK_RECONNECT}, {transport}",
            quote(&host_of(source)),
            source.port(),
            quote(&login.user),
        );
        session.run(&statement).await?;
        self.start_replica(session, &login.user).await
    }

    /// Starts the threads of a channel that logs in as `user`. The server would store the agents' password in a table, and
    /// so in its backups, unless it gets it with each start.
    async fn start_replica(&self, session: &mut Session, user: &str) -> Result<(), EngineError> {
        let login = &self.settings.login;
        if user != login.user {
            return Ok(session.run("START REPLICA").await?);
        }
        let password = login.read_password()?.unwrap_or_default();
        let statement =
            format!("START REPLICA USER = {} PASSWORD = {}", quote(user), quote(&password));
        Ok(session.run_secret(&statement, &password).await?)
    }

    /// Starts the threads of a replica. This keeps the relay log.
    async fn resume(&self, session: &mut Session, channel: &Channel) -> Result<(), EngineError> {
        if semisync::prepare_replica(session).await? {
            session.run("STOP REPLICA IO_THREAD").await?;
        } else if channel.is_receiving() && channel.is_applying() {
            return Ok(());
        }
        self.start_replica(session, channel.status.text("Source_User")).await
    }

    /// Makes a replica connect now, since its source is known to be there. After a restart, it lacks the password.
    async fn reconnect(&self, session: &mut Session, channel: &Channel) -> Result<(), EngineError> {
        if !channel.is_receiving() {
            session.run("STOP REPLICA IO_THREAD").await?;
        }
        self.resume(session, channel).await
    }

    pub(super) async fn wait_for_stream(&self, session: &mut Session) -> Result<(), EngineError> {
        let began = Instant::now();
        loop {
            let snapshot = Snapshot::read(session).await?;
            self.remember(&snapshot)?;
            let removed = || Some("its replication channel was removed".to_owned());
            let Some(problem) = snapshot.channel.map_or_else(removed, |it| it.problem()) else {
                return Ok(());
            };
            if began.elapsed() >= STREAM_TIMEOUT {
                return Err(EngineError(format!("the standby does not stream: {problem}")));
            }
            sleep(POLL).await;
        }
    }
}

pub(super) fn require_primary(
    server: Snapshot,
    address: &Address,
) -> Result<Snapshot, EngineError> {
    let waiting = || EngineError(format!("waiting until MySQL at {address} is the primary"));
    server.is_writable.then_some(server).ok_or_else(waiting)
}

/// Returns a path as a literal. It is made absolute, because the server has another directory.
pub(super) fn quote_path(path: &Path) -> String {
    quote(&std::path::absolute(path).as_deref().unwrap_or(path).to_string_lossy())
}
