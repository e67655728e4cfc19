//! Starts the server, and waits until it accepts connections.

use std::fs::OpenOptions;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::{Duration, SystemTime};

use tokio::process::Child;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use super::process::{Phase, SERVER};
use super::session::Session;
use super::stop::systemctl;
use super::{POLL, Result, Server, files};
use crate::engine::EngineError;
use crate::{packages, tool};

/// The output of a server that has no unit.
const LOG: &str = "server.log";

/// Size of PostgreSQL's `server.log` above which the agent begins a new one, in bytes.
const LOG_BYTES: u64 = 16 << 20;

/// Number of bytes from the end of PostgreSQL's `server.log` that are searched for an error.
const LOG_TAIL_BYTES: u64 = 4_096;

/// Number of lines from the end of PostgreSQL's log or journal that are searched for an error.
const LOG_TAIL_LINES: usize = 16;

/// Time for which the agent waits for the journal of a PostgreSQL that did not start.
const JOURNAL_TIME: Duration = Duration::from_secs(1);

/// A new postmaster. If the step is dropped before a fence could find it, it is killed.
struct Launch {
    child: Option<Child>,
    /// Whether it has written `postmaster.pid`.
    visible: bool,
}

impl Drop for Launch {
    fn drop(&mut self) {
        let Some(mut child) = self.child.take() else { return };
        if !self.visible {
            // This fails only if it has ended.
            child.start_kill().ok();
        }
        // PostgreSQL takes an unreaped postmaster for a running one.
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move { child.wait().await });
        }
    }
}

impl Server {
    /// Starts the server, unless it runs.
    pub(super) async fn start(&self) -> Result<()> {
        let runs = || {
            Ok::<_, EngineError>(self.postmaster()?.is_some_and(|it| it.phase != Phase::Stopping))
        };
        if runs()? {
            return Ok(());
        }
        if let Ok(programs) = self.programs() {
            packages::await_installed(&programs.directory.join("postgres")).await;
        }
        // The package may have started it.
        if runs()? {
            return Ok(());
        }
        self.halt().await?;
        *self.before_unfinished_stop.lock().await = None;
        self.close_for_good(false)?;
        self.remove_unused_placeholders()?;
        if let Err(error) = self.close_to_packages(false) {
            tracing::warn!(%error, "the package may refuse to start PostgreSQL");
        }
        match &self.settings.unit {
            Some(unit) => start_unit(unit).await,
            None => self.spawn().await,
        }
    }

    /// Begins a new log once it is too large. The server keeps the file open, so it is copied and emptied.
    pub(super) fn rotate_log(&self) -> Result<()> {
        let path = self.records.path(LOG);
        if !path.metadata().is_ok_and(|metadata| metadata.len() > LOG_BYTES) {
            return Ok(());
        }
        // On a full disk, the room matters more than the copy.
        let copied = std::fs::copy(&path, path.with_extension("log.1")).map(drop);
        std::fs::write(&path, b"").and(copied).map_err(files::cannot("rotate", &path))
    }

    /// Runs `postgres` directly. Through `pg_ctl`, a shell would start it a moment later, and a
    /// fence in that moment would find nothing to stop.
    async fn spawn(&self) -> Result<()> {
        let path = self.records.path(LOG);

        let log = OpenOptions::new().create(true).append(true).mode(0o600).open(&path);
        let log = log.and_then(|log| Ok((log.try_clone()?, log)));
        let (stdout, stderr) = log.map_err(files::cannot("write", &path))?;
        let programs = self.programs()?;
        let mut command = programs.as_login(programs.directory.join("postgres"));
        command.args(self.server_arguments()).current_dir(self.data_dir());
        let child = command.stdout(stdout).stderr(stderr).kill_on_drop(false).spawn();
        let child = child.map_err(files::cannot("run postgres in", &programs.directory))?;
        let mut launch = Launch { child: Some(child), visible: false };
        while self.postmaster()?.is_none() {
            if !matches!(launch.child.as_mut().map(Child::try_wait), Some(Ok(None))) {
                return Err(self.why_it_ended());
            }
            sleep(POLL).await;
        }
        launch.visible = true;
        Ok(())
    }

    /// Waits, however long recovery takes, until the server accepts connections.
    pub(super) async fn wait_until_ready(&self) -> Result<Session> {
        let mut pause = POLL;
        loop {
            match self.postmaster()?.map(|postmaster| postmaster.phase) {
                Some(Phase::Ready) => return self.connect_local().await,
                Some(Phase::Closed) => return Err(closed()),
                None if self.processes(SERVER)?.is_empty() => return Err(self.why_it_ended()),
                _ => sleep(pause).await,
            }
            pause = (pause + POLL / 10).min(POLL * 10);
        }
    }

    fn why_it_ended(&self) -> EngineError {
        if let Some(unit) = &self.settings.unit {
            return EngineError(format!("PostgreSQL did not start: see the log of {unit}"));
        }
        let path = self.records.path(LOG);
        let mut tail = Vec::new();
        let read = files::open(&path).and_then(|mut log| {
            log.seek(SeekFrom::Start(log.metadata()?.len().saturating_sub(LOG_TAIL_BYTES)))?;
            log.read_to_end(&mut tail)
        });
        let tail = read.map(|_| String::from_utf8_lossy(&tail)).unwrap_or_default();
        let reason = fatal_error(&tail).map(|text| format!(" ({text})")).unwrap_or_default();
        EngineError(format!("PostgreSQL did not start{reason}: see {}", path.display()))
    }
}

/// Starts the server's unit. `systemctl` only says that it has failed, so the error is taken from the journal.
async fn start_unit(unit: &str) -> Result<()> {
    let began = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let Err(error) = systemctl("start", unit).await else { return Ok(()) };
    let mut journal = tool::command("journalctl");
    journal.args(["--quiet", "--output=cat", &format!("--lines={LOG_TAIL_LINES}")]);
    journal.args([format!("--unit={unit}"), format!("--since=@{began}")]);
    let lines = timeout(JOURNAL_TIME, tool::output(&mut journal)).await;
    let lines = lines.ok().and_then(Result::ok).unwrap_or_default();
    Err(fatal_error(&lines).map_or(error, |text| {
        EngineError(format!("PostgreSQL did not start ({text}): see the log of {unit}"))
    }))
}

/// Returns the error with which the last run in a log has ended.
fn fatal_error(log: &str) -> Option<&str> {
    let last_run = log.lines().rev().take_while(|line| !line.contains("starting PostgreSQL"));
    let mut last_lines = last_run.take(LOG_TAIL_LINES);
    let found =
        last_lines.find_map(|line| line.split_once("FATAL:").or_else(|| line.split_once("PANIC:")));
    found.map(|(_, text)| text.trim())
}

/// The error for a standby that accepts no connections.
pub(super) fn closed() -> EngineError {
    EngineError("the standby accepts no connections: set hot_standby = on, and restart it".into())
}
