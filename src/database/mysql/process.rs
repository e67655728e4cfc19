//! Finds, starts and kills the server's process.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::session::{Cause, Failure, Purpose, Session};
use super::settings::Start;
use super::{Mysql, POLL, fence};
use crate::engine::EngineError;
use crate::tool;

/// The time that a killed server has to end. Only a stuck disk takes longer.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a start waits until the parent of an ended server has reaped it.
const REAP_TIMEOUT: Duration = Duration::from_secs(3);

/// A running `mysqld`. The handle keeps a signal from reaching a later process with the same id.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) pid: Pid,
    handle: OwnedFd,
}

impl Process {
    /// Finds the server that uses `data_dir`, which `mysqld` makes its working directory. Without
    /// `data_dir`, only the absence of all servers is certain.
    pub(super) fn find(data_dir: Option<&Path>) -> Result<Option<Self>, EngineError> {
        let failed = |why: &dyn std::fmt::Display| {
            let advice = "set `data_dir`, and run the agent as root on the server's host";
            EngineError(format!("cannot find the process of MySQL ({why}): {advice}"))
        };
        let identity = |path: &Path| fs::metadata(path).map(|it| (it.dev(), it.ino()));
        let wanted = data_dir.map(identity).transpose().map_err(|error| failed(&error))?;
        let mut doubt = None;
        for entry in fs::read_dir("/proc").map_err(|error| failed(&error))?.flatten() {
            let number = entry.file_name().to_str().and_then(|name| name.parse().ok());
            let Some(pid) = number.and_then(Pid::from_raw) else { continue };
            let name = fs::read_to_string(entry.path().join("comm")).unwrap_or_default();
            if !matches!(name.trim_end(), "mysqld" | "mysqld-debug") {
                continue;
            }
            let handle = pidfd_open(pid, PidfdFlags::empty()).map_err(io::Error::from);
            match (identity(&entry.path().join("cwd")), handle) {
                (Err(error), _) if error.kind() == io::ErrorKind::NotFound => {}
                (Ok(_), _) if wanted.is_none() => doubt = Some(failed(&"it has never answered")),
                (Ok(found), _) if Some(found) != wanted => {}
                (Ok(_), Ok(handle)) => return Ok(Some(Self { pid, handle })),
                (Err(error), _) | (_, Err(error)) => doubt = Some(failed(&error)),
            }
        }
        doubt.map_or(Ok(None), Err)
    }

    /// Returns the path of one of the process's files in `/proc`.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/{name}", self.pid.as_raw_nonzero()))
    }

    /// Kills the process, and waits until all its threads have ended.
    pub(super) async fn kill(self) -> Result<(), EngineError> {
        let pid = self.pid.as_raw_nonzero();
        let failed = |why: io::Error| EngineError(format!("cannot kill mysqld ({pid}): {why}"));
        match pidfd_send_signal(&self.handle, Signal::KILL) {
            Ok(()) | Err(Errno::SRCH) => {}
            Err(error) => return Err(failed(error.into())),
        }
        let began = Instant::now();
        while !self.has_ended() {
            if began.elapsed() >= EXIT_TIMEOUT {
                return Err(failed(io::ErrorKind::TimedOut.into()));
            }
            tokio::time::sleep(POLL / 4).await;
        }
        Ok(())
    }

    /// Asks the server to shut down, and waits for as long as that takes.
    pub(super) async fn shut_down(self) -> Result<(), EngineError> {
        if let Err(error) = pidfd_send_signal(&self.handle, Signal::TERM)
            && error != Errno::SRCH
        {
            return Err(EngineError(format!("cannot stop mysqld: {error}")));
        }
        while !self.has_ended() {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    fn has_ended(&self) -> bool {
        poll(&mut [PollFd::new(&self.handle, PollFlags::IN)], Some(&Timespec::default())) == Ok(1)
    }
}

impl Mysql {
    /// Finds the process of this engine's server.
    pub(super) fn process(&self) -> Result<Option<Process>, EngineError> {
        Process::find(self.data_dir()?.as_deref())
    }

    pub(super) fn process_id(&self) -> Option<i32> {
        Some(self.process().ok()??.pid.as_raw_nonzero().get())
    }

    /// Returns the server's data directory on this host, if it is known.
    pub(super) fn data_dir(&self) -> Result<Option<PathBuf>, EngineError> {
        match &self.settings.data_dir {
            Some(data_dir) => Ok(Some(data_dir.clone())),
            None => Ok(self.record.read()?.data_dir),
        }
    }

    /// Opens the session of a step. It first starts the server if necessary, and waits for as long
    /// as crash recovery takes.
    pub(super) async fn start_step(&self) -> Result<Session, EngineError> {
        let mut has_started = false;
        loop {
            let failure = match self.begin_step().await {
                Ok(session) => return Ok(session),
                Err(failure) => failure,
            };
            let is_running = matches!(self.process(), Ok(Some(_)));
            match failure.cause {
                Cause::Refused | Cause::Lost if is_running => {
                    self.progress.set("waiting for MySQL to accept connections");
                    tokio::time::sleep(POLL * 5).await;
                }
                Cause::Refused if !has_started => {
                    self.progress.set("starting MySQL");
                    wait_for_reaper().await;
                    self.run_start_command().await?;
                    has_started = true;
                }
                _ => return Err(failure.into()),
            }
        }
    }

    /// Opens the session of a step, and ends those of dropped steps.
    pub(super) async fn begin_step(&self) -> Result<Session, Failure> {
        let mut session = self.connect(Purpose::Step).await?;
        fence::end_steps(&mut session).await?;
        Ok(session)
    }

    async fn run_start_command(&self) -> Result<(), EngineError> {
        crate::packages::await_installed(Path::new("/usr/sbin/mysqld")).await;
        let words = match &self.settings.start {
            Start::Unit(unit) => vec!["systemctl", "start", "--", unit],
            Start::Command(words) => words.iter().map(String::as_str).collect(),
        };
        let (program, arguments) = words
            .split_first()
            .ok_or_else(|| EngineError("`start` is empty: name a program".to_owned()))?;
        tool::output(tool::command(program).args(arguments)).await.map(drop)
    }
}

/// Waits a moment while an ended `mysqld` still has its process id. A new server finds that id in
/// the lock file of its socket, and refuses to start.
async fn wait_for_reaper() {
    let is_zombie = |entry: fs::DirEntry| {
        fs::read_to_string(entry.path().join("stat")).is_ok_and(|it| it.contains(" (mysqld) Z "))
    };
    let began = Instant::now();
    while began.elapsed() < REAP_TIMEOUT
        && fs::read_dir("/proc").is_ok_and(|entries| entries.flatten().any(is_zombie))
    {
        tokio::time::sleep(POLL * 5).await;
    }
}
