//! Runs programs for exec checks and hooks. Only programs in allowed directories run, their number
//! is limited, and each is killed with its process group.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Endpoint, ExecProbe, ProbeFault};
use biplane_net::program::{Group, command, describe};
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Child;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::fault::short;
use super::limits;

/// The directories from which programs may run, and the limit on concurrent programs.
#[derive(Clone, Debug)]
pub struct Programs {
    dirs: Arc<[PathBuf]>,
    room: Arc<Semaphore>,
}

impl Programs {
    /// Allows the programs in `dirs` and their subdirectories.
    pub fn new(dirs: Vec<PathBuf>) -> Self {
        Self { dirs: dirs.into(), room: Arc::new(Semaphore::new(limits::PROGRAMS)) }
    }

    /// Returns whether `program` is in an allowed directory.
    pub fn allows(&self, program: &str) -> bool {
        allowed(&self.dirs, program).is_ok()
    }

    /// Runs an exec check to completion. Dropping the future kills the program's process group.
    pub(super) async fn run(
        &self,
        endpoint: &Endpoint,
        probe: &ExecProbe,
        timeout: Duration,
    ) -> Result<(), ProbeFault> {
        if self.dirs.is_empty() {
            let why = "exec checks are not allowed on this host: its controller.toml has no exec = [\"DIRECTORY\"]";
            return Err(ProbeFault::NotProbed(why.to_owned()));
        }
        let Ok(room) = Arc::clone(&self.room).try_acquire_owned() else {
            let why = format!("{} programs run on this host already", limits::PROGRAMS);
            return Err(ProbeFault::NotProbed(why));
        };
        let environment = vec![
            ("BIPLANE_HOST", endpoint.host.clone()),
            ("BIPLANE_PORT", endpoint.port.to_string()),
            ("BIPLANE_TIMEOUT_MS", timeout.as_millis().to_string()),
        ];
        let words = (probe.program.clone(), probe.args.clone());
        self.start(words, environment, room).await?.run().await.map(|_| ())
    }

    /// Runs a switchover hook to completion and returns the retained start of its standard output.
    /// Dropping the future kills the program's process group.
    ///
    /// # Errors
    /// Fails if the program may not run on this node or does not succeed.
    pub async fn hook(
        &self,
        program: &[String],
        environment: Vec<(&'static str, String)>,
    ) -> Result<String, HookError> {
        let Some((path, arguments)) = program.split_first() else {
            return Err(HookError::NotRun("there is no program".to_owned()));
        };
        if self.dirs.is_empty() {
            let why = "no program may run on this host: its controller.toml has no exec = [\"DIRECTORY\"]";
            return Err(HookError::NotRun(why.to_owned()));
        }
        let Ok(room) = Arc::clone(&self.room).acquire_owned().await else {
            return Err(HookError::NotRun("this process is stopping".to_owned()));
        };
        let words = (path.clone(), arguments.to_vec());
        let started = self.start(words, environment, room).await?;
        Ok(started.run().await?)
    }

    /// Starts the program on a blocking thread, because resolving its path and spawning it may wait
    /// for a disk. If the caller is gone by then, the result is dropped, which kills the process
    /// group.
    async fn start(
        &self,
        (program, args): (String, Vec<String>),
        environment: Vec<(&'static str, String)>,
        room: OwnedSemaphorePermit,
    ) -> Result<Running, ProbeFault> {
        let dirs = Arc::clone(&self.dirs);
        let start = move || {
            let mut command = command(allowed(&dirs, &program)?);
            command.arg0(&program).args(args).envs(environment).current_dir("/");
            let group = Group::spawn(&mut command).map_err(|error| cannot_run(&program, &error))?;
            Ok(Running { group, _room: room })
        };
        let started = tokio::task::spawn_blocking(start).await;
        started.map_err(|error| ProbeFault::NotProbed(short(error)))?
    }
}

/// The reason why a switchover hook did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HookError {
    /// This node may not run the program, or cannot.
    #[error("{0}")]
    NotRun(String),
    /// The program ran and failed.
    #[error("{0}")]
    Failed(String),
}

impl From<ProbeFault> for HookError {
    fn from(fault: ProbeFault) -> Self {
        match fault {
            ProbeFault::NotProbed(why) => Self::NotRun(why),
            ProbeFault::WrongAnswer(why) => Self::Failed(why),
            other => Self::Failed(other.to_string()),
        }
    }
}

/// Returns the program's canonical path if it is in an allowed directory. Symbolic links are
/// resolved before the check.
fn allowed(dirs: &[PathBuf], program: &str) -> Result<PathBuf, ProbeFault> {
    let real = fs::canonicalize(program).map_err(|error| {
        ProbeFault::NotProbed(short(format_args!("cannot run {program} on this host: {error}")))
    })?;
    let holds = |dir: &PathBuf| fs::canonicalize(dir).is_ok_and(|dir| real.starts_with(dir));
    if dirs.iter().any(holds) {
        return Ok(real);
    }
    let real = real.display();
    let why = format_args!(
        "{real} may not run on this host: it is in no directory of `exec` in its controller.toml"
    );
    Err(ProbeFault::NotProbed(short(why)))
}

/// A running program with its permit from the concurrency limit.
struct Running {
    group: Group,
    _room: OwnedSemaphorePermit,
}

impl Running {
    async fn run(mut self) -> Result<String, ProbeFault> {
        let failed = |error| cannot_run("the program", &error);
        let ended = self.group.exit().map_err(failed)?;
        let mut captured = CapturedOutput::of(&mut self.group.child);
        captured.listen(&ended).await?;
        self.group.kill();
        let status = self.group.child.wait().await.map_err(failed)?;
        // Drain the pipes, with a timeout: a child that left the process group may keep them open.
        let _ = tokio::time::timeout(limits::PIPE_GRACE, captured.rest()).await;
        captured.judge(status)
    }
}

fn cannot_run(program: &str, error: &io::Error) -> ProbeFault {
    ProbeFault::NotProbed(short(format_args!("cannot run {program} on this host: {error}")))
}

/// An output pipe of a program, with the first bytes read from it.
struct Pipe<R> {
    source: Option<R>,
    kept: Vec<u8>,
}

impl<R: AsyncRead + Unpin> Pipe<R> {
    const fn new(source: Option<R>) -> Self {
        Self { source, kept: Vec::new() }
    }

    /// Reads once and returns the number of bytes. Never completes once the pipe is closed.
    async fn read(&mut self) -> usize {
        let mut buffer = [0; 4096];
        let Some(source) = &mut self.source else { return std::future::pending().await };
        match source.read(&mut buffer).await {
            Ok(0) | Err(_) => {
                self.source = None;
                0
            }
            Ok(length) => {
                let room = limits::PROGRAM_WORDS.saturating_sub(self.kept.len()).min(length);
                self.kept.extend_from_slice(&buffer[..room]);
                length
            }
        }
    }
}

/// The captured standard output and standard error of a program.
struct CapturedOutput {
    out: Pipe<tokio::process::ChildStdout>,
    err: Pipe<tokio::process::ChildStderr>,
    bytes: usize,
}

impl CapturedOutput {
    fn of(child: &mut Child) -> Self {
        let out = child.stdout.take();
        let err = child.stderr.take();
        Self { out: Pipe::new(out), err: Pipe::new(err), bytes: 0 }
    }

    const fn exceeds_limit(&self) -> bool {
        self.bytes > limits::PROGRAM_BYTES
    }

    /// Reads until the program exits or exceeds the output limit.
    async fn listen(&mut self, ended: &AsyncFd<OwnedFd>) -> Result<(), ProbeFault> {
        while !self.exceeds_limit() {
            tokio::select! {
                biased;
                ready = ended.readable() => {
                    let _ = ready.map_err(|error| cannot_run("the program", &error))?;
                    break;
                }
                length = self.err.read() => self.bytes += length,
                length = self.out.read() => self.bytes += length,
            }
        }
        Ok(())
    }

    /// Reads until both pipes are closed or the output limit is exceeded.
    async fn rest(&mut self) {
        while !self.exceeds_limit() && (self.out.source.is_some() || self.err.source.is_some()) {
            tokio::select! {
                length = self.err.read() => self.bytes += length,
                length = self.out.read() => self.bytes += length,
            }
        }
    }

    fn judge(&self, status: ExitStatus) -> Result<String, ProbeFault> {
        if self.exceeds_limit() {
            let most = limits::PROGRAM_BYTES >> 10;
            let what = format!("it wrote more than {most} KiB, and was killed");
            return Err(ProbeFault::WrongAnswer(what));
        }
        if status.success() {
            return Ok(String::from_utf8_lossy(&self.out.kept).trim().to_owned());
        }
        let ended = describe(status);
        let kept = if self.err.kept.is_empty() { &self.out.kept } else { &self.err.kept };
        let words = String::from_utf8_lossy(kept);
        match words.trim() {
            "" => Err(ProbeFault::WrongAnswer(ended)),
            words => Err(ProbeFault::WrongAnswer(short(format_args!("{ended}: {words}")))),
        }
    }
}
