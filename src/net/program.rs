//! Common handling of child programs: a clean environment, a process group that is killed as a
//! whole, and bounded output.

use std::ffi::OsStr;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, PidfdFlags, Signal, kill_process_group, pidfd_open};
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, AsyncReadExt as _, Interest};
use tokio::process::{Child, Command};
use tokio::task::JoinHandle;

/// Builds a command that leads its own process group and inherits no environment. It has a standard
/// `PATH`, no input and piped output.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command
        .env_clear()
        .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0);
    command
}

/// Describes an exit status for messages.
pub fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit status {code}"),
        (None, Some(signal)) => format!("killed by signal {signal}"),
        (None, None) => "it failed".to_owned(),
    }
}

/// A running program and its process group. Dropping it kills the group, unless the program has
/// been waited for.
#[derive(Debug)]
pub struct Group {
    /// The leader of the process group.
    pub child: Child,
}

impl Group {
    /// Starts a [`command`].
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        Ok(Self { child: command.kill_on_drop(true).spawn()? })
    }

    /// Returns `None` once the program has been waited for, because the system may then reuse its
    /// PID.
    fn pid(&self) -> Option<Pid> {
        Pid::from_raw(i32::try_from(self.child.id()?).ok()?)
    }

    /// Kills the process group. Does nothing once the program has been waited for.
    pub fn kill(&self) {
        if let Some(pid) = self.pid() {
            // The process group may be empty already.
            let _ = kill_process_group(pid, Signal::KILL);
        }
    }

    /// Returns a descriptor that becomes readable when the program exits. Unlike waiting, this does
    /// not reap the program, so [`Self::kill`] still reaches the group.
    #[allow(
        deprecated,
        reason = "the replacement is unsafe because a descriptor may be closed; this one is owned"
    )]
    pub fn exit(&self) -> io::Result<AsyncFd<OwnedFd>> {
        let pid = self.pid().ok_or(io::ErrorKind::NotFound)?;
        AsyncFd::with_interest(pidfd_open(pid, PidfdFlags::empty())?, Interest::READABLE)
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The last bytes of a program's standard output and error. The pipes are read until they close, so
/// that a daemon that inherits them neither blocks nor dies.
#[derive(Debug)]
pub struct Tail {
    kept: Arc<Mutex<Vec<u8>>>,
    readers: [Option<JoinHandle<()>>; 2],
}

impl Tail {
    /// Takes the output pipes of `child`, and retains the last `bytes` bytes read from them.
    pub fn of(child: &mut Child, bytes: usize) -> Self {
        let kept = Arc::default();
        let readers = [
            child.stdout.take().map(|pipe| tokio::spawn(drain(pipe, Arc::clone(&kept), bytes))),
            child.stderr.take().map(|pipe| tokio::spawn(drain(pipe, Arc::clone(&kept), bytes))),
        ];
        Self { kept, readers }
    }

    /// Returns the trimmed output, once both pipes are closed or `grace` has passed.
    pub async fn text(self, grace: Duration) -> String {
        let closed = async {
            for reader in self.readers.into_iter().flatten() {
                let _ = reader.await;
            }
        };
        let _ = tokio::time::timeout(grace, closed).await;
        let kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(&kept).trim().to_owned()
    }
}

async fn drain(mut pipe: impl AsyncRead + Unpin, kept: Arc<Mutex<Vec<u8>>>, bytes: usize) {
    let mut buffer = [0; 4096];
    while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
        let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.extend_from_slice(&buffer[..length]);
        let excess = kept.len().saturating_sub(bytes);
        kept.drain(..excess);
    }
}

/// Exists from the start of a hand-over until the host has shut down.
pub const HANDING_OVER: &str = "/run/biplane-handing-over";

/// Returns the further option that `systemctl` needs for a verb. During a hand-over, systemd would let a stop wait for
/// the end of that hand-over.
pub fn stop_options(verb: &str) -> Option<&'static str> {
    (verb == "stop" && std::path::Path::new(HANDING_OVER).exists())
        .then_some("--job-mode=ignore-dependencies")
}
