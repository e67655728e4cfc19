//! Runs this binary as a child process of the demo, tied to the lifetime of its parent.

use std::ffi::{OsStr, OsString};
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{ChildStdin, ChildStdout, Command};

/// Timeout for a child process of the demo to acknowledge a command or to exit.
const CHILD_TIMEOUT: Duration = Duration::from_secs(5);

/// A running child process, killed on drop.
///
/// Linux sends the parent-death signal when the *thread* that started the child ends, so children
/// are started on the main thread only.
#[derive(Debug)]
pub(super) struct Child {
    name: String,
    process: tokio::process::Child,
    /// For a child that accepts commands: its standard input, and the output on which it echoes
    /// them.
    orders: Option<(ChildStdin, Lines<BufReader<ChildStdout>>)>,
    log: PathBuf,
}

impl Child {
    /// Starts `biplane ARGS…` and appends its output to `log`.
    pub(super) fn start<I>(name: &str, args: I, log: &Path) -> Result<Self, String>
    where
        I: IntoIterator,
        I::Item: Into<OsString>,
    {
        Self::spawn(name, args, log, false)
    }

    /// Like `start`, for a child that reads commands from standard input and echoes each once it
    /// has been executed.
    pub(super) fn start_with_commands<I>(name: &str, args: I, log: &Path) -> Result<Self, String>
    where
        I: IntoIterator,
        I::Item: Into<OsString>,
    {
        Self::spawn(name, args, log, true)
    }

    fn spawn<I>(name: &str, args: I, log: &Path, obedient: bool) -> Result<Self, String>
    where
        I: IntoIterator,
        I::Item: Into<OsString>,
    {
        let wrong = |error: std::io::Error| format!("cannot start {name}: {error}");
        let program = std::env::current_exe().map_err(wrong)?;
        let log_file = OpenOptions::new().create(true).append(true).open(log).map_err(wrong)?;
        let out =
            if obedient { Stdio::piped() } else { log_file.try_clone().map_err(wrong)?.into() };
        let mut process = Command::new(program)
            .args(args.into_iter().map(Into::into))
            .arg("--parent")
            .arg(std::process::id().to_string())
            // A separate process group keeps Ctrl-C from the children. The demo stops them itself.
            .process_group(0)
            .env_remove("BIPLANE_DIR")
            .stdin(if obedient { Stdio::piped() } else { Stdio::null() })
            .stdout(out)
            .stderr(log_file)
            .kill_on_drop(true)
            .spawn()
            .map_err(wrong)?;
        let orders = match (process.stdin.take(), process.stdout.take()) {
            (Some(input), Some(output)) => Some((input, BufReader::new(output).lines())),
            _ => None,
        };
        Ok(Self { name: name.to_owned(), process, orders, log: log.to_owned() })
    }

    /// Waits for the child's next line of output, and fails unless it equals `line`.
    pub(super) async fn expect_line(&mut self, line: &str) -> Result<(), String> {
        let Some((_, echoes)) = &mut self.orders else {
            return Err(format!("{} takes no orders", self.name));
        };
        match tokio::time::timeout(CHILD_TIMEOUT, echoes.next_line()).await {
            Ok(Ok(Some(printed))) if printed == line => Ok(()),
            Ok(Ok(Some(printed))) => {
                Err(format!("{} answered `{printed}` instead of `{line}`", self.name))
            }
            Ok(_) => Err(format!("{} ended: see {}", self.name, self.log.display())),
            Err(_) => Err(format!("{} did not answer `{line}` in time", self.name)),
        }
    }

    /// Sends a command and waits until it has been executed.
    pub(super) async fn order(&mut self, line: &str) -> Result<(), String> {
        if let Some((input, _)) = &mut self.orders {
            let sent = input.write_all(format!("{line}\n").as_bytes()).await;
            sent.map_err(|error| format!("{} takes no orders: {error}", self.name))?;
        }
        self.expect_line(line).await
    }

    fn signal(&self, signal: Signal) -> Result<(), String> {
        let pid = self.process.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        let pid = pid.ok_or_else(|| format!("{} has ended", self.name))?;
        kill_process(pid, signal).map_err(|error| format!("cannot signal {}: {error}", self.name))
    }

    /// Sends SIGKILL.
    pub(super) fn kill(&self) -> Result<(), String> {
        self.signal(Signal::KILL)
    }

    /// Sends SIGSTOP.
    pub(super) fn stop(&self) -> Result<(), String> {
        self.signal(Signal::STOP)
    }

    /// Sends SIGCONT.
    pub(super) fn go_on(&self) -> Result<(), String> {
        self.signal(Signal::CONT)
    }

    /// Waits for a killed child to exit.
    pub(super) async fn wait_for_exit(&mut self) -> Result<(), String> {
        match tokio::time::timeout(CHILD_TIMEOUT, self.process.wait()).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(format!("cannot wait for {}: {error}", self.name)),
            Err(_) => Err(format!("{} does not end", self.name)),
        }
    }

    /// Fails, with the last line of the child's log, if the child has exited.
    pub(super) fn alive(&mut self) -> Result<(), String> {
        match self.process.try_wait() {
            Ok(None) => Ok(()),
            Ok(Some(status)) => {
                let last = last_line(&self.log).unwrap_or_default();
                Err(format!(
                    "{} has ended ({status}): {last} (see {})",
                    self.name,
                    self.log.display()
                ))
            }
            Err(error) => Err(format!("{}: {error}", self.name)),
        }
    }
}

/// Returns the last line of a log that is not blank.
pub(super) fn last_line(log: &Path) -> Option<String> {
    let text = std::fs::read(log).ok()?;
    let text = String::from_utf8_lossy(&text);
    text.lines().rev().find(|line| !line.trim().is_empty()).map(str::to_owned)
}

/// Converts strings and paths into an argument list.
pub(super) fn args<const N: usize>(words: [&dyn AsRef<OsStr>; N]) -> Vec<OsString> {
    words.iter().map(|word| word.as_ref().to_owned()).collect()
}
