//! `biplane demo-tether`: runs a program, and ends it with all its descendants when the demo is
//! gone, even if the demo was killed.
//!
//! A database server and an agent's guard are made to outlive their parents, so the parent-death
//! signal of `child` cannot end them. The tether adopts such orphans, and watches its standard
//! input, which closes with the demo. It signals only its own children, whose process ids cannot be
//! reused before it has reaped them.

use std::ffi::OsString;
use std::fs::OpenOptions;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, set_child_subreaper, wait};
use tokio::io::AsyncWriteExt as _;

use super::child::last_line;
use crate::exit::{Exit, Failure};

/// Interval at which a tether reaps its children.
const REAP_INTERVAL: Duration = Duration::from_millis(10);
/// Time that PostgreSQL gets to release its shared memory before a tether kills it.
const QUIT_TIME: Duration = Duration::from_secs(1);
/// Timeout for a tether to end its processes.
const END_TIME: Duration = Duration::from_secs(10);

/// Arguments of `biplane demo-tether`.
#[derive(Clone, Debug, clap::Args)]
pub struct TetherArgs {
    /// Run the program with this user id
    #[arg(long, requires = "gid")]
    uid: Option<u32>,
    /// Run the program with this group id
    #[arg(long, requires = "uid")]
    gid: Option<u32>,
    /// The program
    program: PathBuf,
    /// Its arguments
    #[arg(last = true)]
    arguments: Vec<OsString>,
}

/// Runs the program until it exits or standard input closes. A line on standard input kills
/// everything without warning.
pub(crate) fn run(args: &TetherArgs) -> Result<Exit, Failure> {
    let failed = |error: std::io::Error| {
        Failure::failed(format!("cannot run {}: {error}", args.program.display()), "")
    };
    set_child_subreaper(Some(getpid())).map_err(|error| failed(error.into()))?;
    let mut command = Command::new(&args.program);
    if let Some((uid, gid)) = args.uid.zip(args.gid) {
        command.uid(uid).gid(gid);
    }
    let program = command.args(&args.arguments).stdin(Stdio::null()).spawn().map_err(failed)?;
    let program = Pid::from_child(&program);
    let input = std::thread::spawn(|| std::io::stdin().lines().next().is_some());
    let mut status = None;
    while status.is_none() && !input.is_finished() {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((pid, ended))) => status = (pid == program).then_some(ended),
            Ok(None) | Err(_) => std::thread::sleep(REAP_INTERVAL),
        }
    }
    let abrupt = input.is_finished() && input.join().unwrap_or(true);
    end_children(if abrupt { Duration::ZERO } else { QUIT_TIME });
    Ok(if status.is_none_or(|it| it.exit_status() == Some(0)) { Exit::Done } else { Exit::Failed })
}

/// Kills the children, then the orphans that they leave, until none is left. During `time_limit`,
/// PostgreSQL is asked for its immediate shutdown instead.
fn end_children(time_limit: Duration) {
    let began = Instant::now();
    loop {
        for (pid, name) in children() {
            let asks = name == "postgres" && began.elapsed() < time_limit;
            // This fails only for a child that has just exited.
            let _ = kill_process(pid, if asks { Signal::QUIT } else { Signal::KILL });
        }
        std::thread::sleep(REAP_INTERVAL / 5);
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some(_)) => {}
                Err(Errno::CHILD) => return,
                Ok(None) | Err(_) => break,
            }
        }
    }
}

/// Returns the id and the name of each child of this process.
fn children() -> Vec<(Pid, String)> {
    let own = std::process::id().to_string();
    let child = |entry: std::fs::DirEntry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let stat = std::fs::read(entry.path().join("stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        let (name, fields) = stat.split_once('(')?.1.rsplit_once(") ")?;
        (fields.split(' ').nth(1)? == own).then(|| (pid, name.to_owned()))
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(child).collect()
}

/// A user and a group, by their ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Account {
    pub(super) uid: u32,
    pub(super) gid: u32,
}

/// A program that runs under a tether. Dropping it ends the program, but does not wait.
#[derive(Debug)]
pub(super) struct Tethered {
    name: String,
    process: tokio::process::Child,
    input: Option<tokio::process::ChildStdin>,
    log: PathBuf,
}

impl Tethered {
    /// Starts `program`, as `account` if one is given, and appends its output to `log`.
    pub(super) fn start(
        name: &str,
        program: &Path,
        arguments: &[OsString],
        account: Option<Account>,
        log: &Path,
    ) -> Result<Self, String> {
        let wrong = |error: std::io::Error| format!("cannot start {name}: {error}");
        let log_file = OpenOptions::new().create(true).append(true).open(log).map_err(wrong)?;
        let mut command = tokio::process::Command::new(std::env::current_exe().map_err(wrong)?);
        command.arg("demo-tether");
        if let Some(Account { uid, gid }) = account {
            command.args([format!("--uid={uid}"), format!("--gid={gid}")]);
        }
        // The user's settings for another PostgreSQL must not reach these programs.
        let theirs = |name: &OsString| name.as_encoded_bytes().starts_with(b"PG");
        for name in std::env::vars_os().map(|(name, _)| name).filter(theirs) {
            command.env_remove(name);
        }
        let mut process = command
            .arg(program)
            .arg("--")
            .args(arguments)
            .env("LC_ALL", "C")
            .current_dir("/")
            // A separate process group keeps Ctrl-C from the tether.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(log_file.try_clone().map_err(wrong)?)
            .stderr(log_file)
            .spawn()
            .map_err(wrong)?;
        // `wait` would close an input that is left in `process`.
        let input = process.stdin.take();
        Ok(Self { name: name.to_owned(), process, input, log: log.to_owned() })
    }

    /// Waits until the program exits, and fails unless it succeeded.
    pub(super) async fn finish(&mut self) -> Result<(), String> {
        match self.process.wait().await {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(self.ended(status)),
            Err(error) => Err(format!("cannot wait for {}: {error}", self.name)),
        }
    }

    /// Fails, with the last line of the log, if the program has exited.
    pub(super) fn alive(&mut self) -> Result<(), String> {
        let status = self.process.try_wait().map_err(|error| format!("{}: {error}", self.name))?;
        status.map_or(Ok(()), |status| Err(self.ended(status)))
    }

    fn ended(&self, status: ExitStatus) -> String {
        let how = if status.success() { "ended" } else { "failed" };
        let last = last_line(&self.log).unwrap_or_default();
        format!("{} has {how}: {last} (see {})", self.name, self.log.display())
    }

    /// Has the program and its descendants killed without warning. [`Self::end`] waits for that.
    pub(super) async fn kill(&mut self) {
        if let Some(input) = &mut self.input {
            // This fails only if the program has ended.
            let _ = input.write_all(b"kill\n").await;
        }
    }

    /// Ends the program and its descendants, and waits until they are gone.
    pub(super) async fn end(&mut self) -> Result<(), String> {
        self.input = None;
        let ended = tokio::time::timeout(END_TIME, self.process.wait()).await;
        ended.map(drop).map_err(|_| format!("{} does not end", self.name))
    }
}
