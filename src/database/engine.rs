//! The steps that every engine offers, and what each must guarantee.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use biplane_model::{
    Address, Concern, ConcernKind, DatabaseState, EngineKind, Epoch, LocalFacts, MaxLoss,
    PlaneName, Promotions,
};
use tokio::sync::watch;

use crate::files::{Files, FilesSettings};
use crate::mysql::{Mysql, MysqlSettings};
use crate::patroni::{Patroni, PatroniSettings};
use crate::postgresql::{Postgresql, PostgresqlSettings};

/// The settings of a built-in engine, from `agent.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EngineSettings {
    Postgresql(PostgresqlSettings),
    Mysql(MysqlSettings),
    Patroni(PatroniSettings),
    Files(FilesSettings),
}

impl EngineSettings {
    pub const fn kind(&self) -> EngineKind {
        match self {
            Self::Postgresql(_) => EngineKind::Postgresql,
            Self::Mysql(_) => EngineKind::Mysql,
            Self::Patroni(_) => EngineKind::Patroni,
            Self::Files(_) => EngineKind::Files,
        }
    }

    /// Creates the engine. This does no I/O.
    pub fn open(self, mut context: EngineContext) -> Arc<dyn Engine> {
        // A database's programs run in another working directory than the agent.
        context.directory = std::path::absolute(&context.directory).unwrap_or(context.directory);
        match self {
            Self::Postgresql(settings) => Arc::new(Postgresql::new(settings, context)),
            Self::Mysql(settings) => Arc::new(Mysql::new(settings, context)),
            Self::Patroni(settings) => Arc::new(Patroni::new(settings, context)),
            Self::Files(settings) => Files::open(settings, context.directory),
        }
    }
}

/// The agent's settings that an engine needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EngineContext {
    /// The plane of this host.
    pub plane: PlaneName,
    /// An existing directory for the engine's own files, inside the agent's `data_dir`.
    pub directory: PathBuf,
}

/// The part of the controllers' knowledge that an engine needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topology {
    /// The address at which the other plane reaches this server.
    pub own: Address,
    /// The address of the other plane's server.
    pub other: Address,
    pub max_loss: MaxLoss,
    pub promotions: Promotions,
    /// Whether `activate` must let no commit be acknowledged without the standby. Only for an engine whose
    /// `local_facts` have offered that. For `follow`, whether such a promotion is about to come.
    pub commits_wait: bool,
}

/// The ports of the connection over which a primary sends its commits to the standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    pub server: u16,
    pub client: u16,
}

#[cfg(test)]
impl Ports {
    pub(crate) fn is_connected(self) -> bool {
        let filter = format!("sport = {} and dport = {}", self.server, self.client);
        let listed = std::process::Command::new("ss").args(["-Htn", &filter]).output().unwrap();
        !listed.stdout.is_empty()
    }
}

/// The ports of the standby's connection, as of the last reading of the primary's state.
#[derive(Debug, Default)]
pub(crate) struct Replication(watch::Sender<Option<Ports>>);

impl Replication {
    pub(crate) fn watch(&self) -> watch::Receiver<Option<Ports>> {
        self.0.subscribe()
    }

    pub(crate) fn is_watched(&self) -> bool {
        !self.0.is_closed()
    }

    pub(crate) fn note(&self, ports: Option<Ports>) {
        self.0.send_if_modified(|known| std::mem::replace(known, ports) != ports);
    }
}

/// A failed step. The text says what happened and what to do, and holds no password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EngineError(pub String);

/// The weight of a preflight finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The check passed.
    Ok,
    /// Switchovers work, but with a risk or with more work than necessary.
    Warning,
    /// A switchover or a rejoin would fail or be unsafe.
    Error,
    /// A switchover would leave data behind on this server.
    StaysBehind,
}

/// The result of one preflight check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub severity: Severity,
    /// The result of the check, for operators.
    pub text: String,
    /// The remedy. Empty if the check passed.
    pub advice: String,
}

impl Finding {
    /// Returns the finding as a concern, unless its check has passed.
    pub fn into_concern(self) -> Option<Concern> {
        let kind = match self.severity {
            Severity::Ok => return None,
            Severity::Warning => ConcernKind::Warning,
            Severity::Error | Severity::StaysBehind => ConcernKind::Error,
        };
        let stays_behind = self.severity == Severity::StaysBehind;
        Some(Concern { stays_behind, ..Concern::new(kind, self.text, self.advice) })
    }
}

impl From<Concern> for Finding {
    fn from(Concern { kind, text, advice, stays_behind }: Concern) -> Self {
        let severity = match kind {
            _ if stays_behind => Severity::StaysBehind,
            ConcernKind::Loss | ConcernKind::Error => Severity::Error,
            ConcernKind::Backup | ConcernKind::Warning => Severity::Warning,
        };
        Self { severity, text, advice }
    }
}

/// Time for which a saved fork stays, however many follow. It may have been discarded without a person.
pub(crate) const FORK_KEPT: std::time::Duration = std::time::Duration::from_hours(7 * 24);

/// The servers about which a check reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Both,
    /// This host's server. A standby also reports how it differs from its primary.
    Own,
}

/// Controls the database server of one plane.
///
/// `state`, `mark`, `review`, `tend` and the release of waiting commits run beside the other steps, which run one at a
/// time. The agent cancels a step by dropping its future, and may itself be killed at any point, so each step can be repeated
/// after any interruption. No step may make the server writable after it was dropped and `fence`
/// has succeeded. A second process, the guard, may call `state` and `fence` at any time.
#[async_trait]
pub trait Engine: fmt::Debug + Send + Sync {
    /// Reads the server's state. The agent calls this four times a second, and more often during a
    /// switchover. It returns within two seconds, and describes failures by `role` and `note`. Its
    /// `concerns` are those that cannot wait for the next `review`.
    async fn state(&self) -> DatabaseState;

    /// Stops all writes at once, within a second. It succeeds only if the server acknowledges no
    /// write until the next `activate`. It spares a standby, unless its promotion has begun.
    async fn fence(&self) -> Result<(), EngineError>;

    /// Like `fence`, but lets the standby receive every write, and may take a few seconds.
    async fn deactivate(&self) -> Result<(), EngineError>;

    /// Makes the server the primary, however long that takes. A standby first applies all that it
    /// has received. A primary that already accepts writes is not restarted. Any other server
    /// begins with commits that do not wait for a standby, unless `topology.commits_wait`.
    async fn activate(&self, topology: &Topology) -> Result<(), EngineError>;

    /// Makes the server a standby of `topology.other`, and never a primary on the way.
    ///
    /// A standby of that server is started if necessary, and otherwise keeps all that it has
    /// received, also if the other server is away. Any other server changes only while the other
    /// one is a primary. If it has transactions that the primary lacks, they are counted and saved,
    /// `state` reports the role `forked`, and this step fails until `discard` is the fork's id.
    async fn follow(&self, topology: &Topology, discard: Option<&str>) -> Result<(), EngineError>;

    /// Turns on or off the primary's wait for the standby at each commit. Once `on` has succeeded,
    /// no commit is acknowledged without the standby, however long it is away. Turning it off
    /// releases the commits that wait.
    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError>;

    /// Commits a test row for `drill` and `epoch` on the primary, unless it exists. Returns the
    /// epochs of all rows of that drill.
    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError>;

    /// Checks, without changing anything, whether a switchover and a rejoin would work.
    async fn preflight(&self, topology: &Topology) -> Vec<Finding>;

    /// Like `preflight`, without what the other plane's agent reports. It is repeated while
    /// replication runs.
    async fn review(&self, topology: &Topology) -> Vec<Finding>;

    /// Returns what the last `state` has found beside the state.
    fn local_facts(&self) -> LocalFacts {
        LocalFacts::default()
    }

    /// Follows the standby's connection to this primary, as `state` finds it, if the engine can tell.
    fn replication(&self) -> Option<watch::Receiver<Option<Ports>>> {
        None
    }

    /// Like `fence`, but the site's other servers may go on.
    async fn fence_own(&self) -> Result<(), EngineError> {
        self.fence().await
    }

    /// Returns whether the server runs, if the engine can tell without asking it.
    fn has_process(&self) -> Option<bool> {
        None
    }

    /// Returns whether the server still runs a program that an update has replaced.
    fn runs_replaced_program(&self) -> bool {
        false
    }

    /// Returns the directories on this host in which the server writes its data.
    fn directories(&self) -> Vec<PathBuf>;

    /// Returns why the server's storage takes no writes, if the engine knows that without a test in `directories`.
    fn unwritable(&self) -> Option<String> {
        None
    }

    /// Returns the concern of a primary whose archive fails at this moment.
    async fn archive_failure(&self) -> Option<Concern> {
        None
    }

    /// Returns the data that a move would leave behind on this primary at this moment, or why that is unknown.
    async fn left_behind(&self) -> Vec<Finding> {
        Vec::new()
    }

    /// Does what shortens a primary's next `deactivate`, while users are still served. It runs beside the other steps.
    async fn prepare_move(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Keeps what the agent has created from filling a disk. Unlike `tend`, it also runs in a maintenance.
    async fn enforce_bounds(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Does the upkeep that no change of role triggers. It is repeated every few seconds.
    async fn tend(&self, _: &Topology) -> Result<(), EngineError> {
        Ok(())
    }

    /// Lets an administrator start the primary by hand, until the next `tend`.
    fn hand_over(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Shuts a standby down cleanly, so that the next `follow` starts it.
    async fn stop_standby(&self) -> Result<(), EngineError> {
        Err(EngineError("this engine restarts no standby".to_owned()))
    }

    /// Gives up a standby's data, so that the next `follow` makes a fresh copy. It fails if there is
    /// no primary to copy, or the server has transactions that may not be discarded.
    async fn give_up_data(&self, _: &Topology, _discard: Option<&str>) -> Result<(), EngineError> {
        Err(EngineError("this engine rebuilds no standby".to_owned()))
    }
}
