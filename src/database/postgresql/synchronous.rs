//! Turns the primary's wait for the standby on and off. No statement here commits a write, so none
//! waits for the standby itself.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::record::Flag;
use super::session::Session;
use super::{POLL, Result, Server};
use crate::engine::EngineError;

/// The `application_name` that `follow` gives the standby.
pub(super) const STANDBY_NAME: &str = "biplane_standby";

const SETTING: &str = "synchronous_standby_names";

/// Time in which PostgreSQL must apply a changed setting.
const RELOAD_TIME: Duration = Duration::from_secs(5);

/// Time that the other agent gets to give the standby its name. Both agents begin together when they
/// adopt a database.
const RENAME_TIME: Duration = Duration::from_secs(4);

/// Lists the values of `synchronous_commit` with which a commit does not wait for the standby's
/// disk, for the server and for each user and database.
const WEAK_COMMITS: &str = "
    SELECT DISTINCT value FROM (
        SELECT current_setting('synchronous_commit')
        UNION ALL
        SELECT split_part(item, '=', 2) FROM pg_db_role_setting, unnest(setconfig) AS item
         WHERE item LIKE 'synchronous_commit=%'
    ) AS found (value)
    WHERE lower(value) NOT IN ('on', 'true', 'yes', '1', 'remote_apply')";

/// Returns whether a value of `synchronous_standby_names` is an administrator's.
pub(super) fn is_foreign(names: &str) -> bool {
    !["", STANDBY_NAME].contains(&names)
}

pub(super) async fn weak_commit_levels(session: &Session) -> Result<Vec<String>> {
    Ok(session.rows(WEAK_COMMITS).await?.iter().map(|row| row.text("value").to_owned()).collect())
}

impl Server {
    pub(super) async fn set_synchronous(&self, on: bool) -> Result<()> {
        if !on {
            // This comes first: waiting commits may have used up all connections.
            self.configure(&[(SETTING, "")])?;
            self.reload()?;
            self.records.clear(Flag::Synchronous)?;
            if self.postmaster()?.is_none() {
                return Ok(());
            }
            return wait_for_setting(&self.connect_local().await?, "").await;
        }
        let session = self.connect_local().await?;
        self.check_commit_levels(&session).await?;
        if session.setting(SETTING).await? != STANDBY_NAME {
            wait_for_named_standby(&session).await?;
        }
        self.wait_from_now_on(&session).await
    }

    /// Lets each commit wait for the standby. On a standby, that takes effect with its promotion.
    pub(super) async fn wait_from_now_on(&self, session: &Session) -> Result<()> {
        let _changing = self.changing_synchronous.lock().await;
        if session.setting(SETTING).await? != STANDBY_NAME {
            self.records.clear(Flag::Synchronous)?;
        }
        self.configure_waiting()?;
        self.reload()?;
        wait_for_setting(session, STANDBY_NAME).await?;
        self.confirm().await
    }

    pub(super) fn configure_waiting(&self) -> Result<()> {
        self.configure(&[(SETTING, STANDBY_NAME)]).map(drop)
    }

    /// Prepares a standby for a planned move, so that its promotion need not wait for the checkpoints of `confirm`.
    /// At other times the setting is off: only the checkpointer could end the wait after a failover, and it may hang in
    /// `archive_cleanup_command`.
    pub(super) async fn prepare_commits(&self, commits_wait: bool) -> Result<()> {
        let session = self.connect_local().await?;
        if self.check_commit_levels(&session).await.is_ok() && commits_wait {
            return self.wait_from_now_on(&session).await;
        }
        self.stop_waiting_for_standby()
    }

    /// Fails if some commits would not wait for the standby.
    pub(super) async fn check_commit_levels(&self, session: &Session) -> Result<()> {
        let levels = weak_commit_levels(session).await?;
        self.can_wait.store(levels.is_empty(), Ordering::SeqCst);
        let Some(level) = levels.first() else { return Ok(()) };
        Err(EngineError(format!(
            "commits would not wait for the standby, because synchronous_commit is {level} for \
             the server, a user or a database: set it to on"
        )))
    }

    /// Waits until the setting binds every commit, and records that.
    ///
    /// Commits look at a flag in shared memory, which the checkpointer sets when it reloads. It
    /// does so between two checkpoints at the latest. The postmaster accepts a new connection only
    /// after it has told all its processes to reload.
    async fn confirm(&self) -> Result<()> {
        if self.records.is_set(Flag::Synchronous)? {
            return Ok(());
        }
        let session = self.connect_local().await?;
        session.run("CHECKPOINT; CHECKPOINT").await?;
        if session.setting(SETTING).await? != STANDBY_NAME {
            return Err(EngineError(format!("{SETTING} was changed in the meantime")));
        }
        self.records.set(Flag::Synchronous)
    }

    /// Finishes a `set_synchronous` that was interrupted. Otherwise commits would wait while the
    /// state says that they do not, and the agent would not release them.
    pub(super) fn resume_confirmation(self: &Arc<Self>) {
        let server = Arc::clone(self);
        tokio::spawn(async move {
            if let Ok(_changing) = server.changing_synchronous.try_lock()
                && let Err(error) = server.confirm().await
            {
                tracing::debug!(%error, "synchronous commits are not confirmed yet");
            }
        });
    }

    /// Prepares a server that is about to become the primary, and has no standby yet.
    pub(super) fn stop_waiting_for_standby(&self) -> Result<()> {
        self.records.clear(Flag::Synchronous)?;
        self.configure(&[(SETTING, "")])?;
        self.reload()
    }
}

/// A standby with another name confirms no commit. It would still keep up, so the agent would never
/// release the commits.
async fn wait_for_named_standby(session: &Session) -> Result<()> {
    let sql = format!(
        "SELECT FROM pg_stat_replication WHERE application_name = '{STANDBY_NAME}' \
         AND state = 'streaming'"
    );
    let deadline = Instant::now() + RENAME_TIME;
    while session.rows(&sql).await?.is_empty() {
        if Instant::now() >= deadline {
            return Err(EngineError(format!(
                "no standby streams as {STANDBY_NAME}, so every commit would hang: run `biplane \
                 database check` on the standby's host"
            )));
        }
        sleep(POLL).await;
    }
    Ok(())
}

async fn wait_for_setting(session: &Session, wanted: &str) -> Result<()> {
    let deadline = Instant::now() + RELOAD_TIME;
    while session.setting(SETTING).await? != wanted {
        if Instant::now() >= deadline {
            return Err(EngineError(format!(
                "PostgreSQL has not applied {SETTING}: look for an error in its configuration \
                 files (pg_file_settings), and for this setting in its command line"
            )));
        }
        sleep(POLL).await;
    }
    Ok(())
}
