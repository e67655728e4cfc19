//! Child processes and signals.

use std::fs::OpenOptions;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// A process of a round. Dropping this leaves it running: it must end with the round by other means.
#[derive(Debug)]
pub struct Process(Child);

impl Process {
    /// Starts it, and appends its output to a file.
    pub fn start(command: &mut Command, log: &Path) -> Result<Self, String> {
        let file = OpenOptions::new().create(true).append(true).open(log);
        let file = file.map_err(|error| format!("{}: {error}", log.display()))?;
        let again = file.try_clone().map_err(|error| error.to_string())?;
        // A group of its own. One that loses its last tie to the session while a member is stopped gets SIGHUP, and
        // nginx answers that by serving no more.
        command.stdin(Stdio::null()).stdout(file).stderr(again).process_group(0);
        command.spawn().map(Self).map_err(|error| format!("{command:?}: {error}"))
    }

    /// Its id.
    pub fn id(&self) -> u32 {
        self.0.id()
    }

    /// SIGSTOP, SIGCONT or another.
    pub fn signal(&self, signal: Signal) {
        signal_to(self.id(), signal);
    }

    /// SIGSTOP if `stop`, otherwise SIGCONT.
    pub fn stop(&self, stop: bool) {
        self.signal(if stop { Signal::STOP } else { Signal::CONT });
    }

    /// How it ended, if it did.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().ok().flatten()
    }

    /// SIGKILL.
    pub fn kill(mut self) {
        self.signal(Signal::KILL);
        let _ = self.0.wait();
    }
}

/// Sends a signal; whoever has ended hears nothing.
pub fn signal_to(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, signal);
    }
}

/// Whether a process is stopped by a signal.
pub fn is_stopped(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
}

/// Runs a program to its end and returns its standard output. An error holds both streams.
pub fn run(command: &mut Command) -> Result<String, String> {
    let ended = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let said = String::from_utf8_lossy(&ended.stdout).into_owned();
    if ended.status.success() {
        return Ok(said);
    }
    Err(format!("{command:?}: {said}{}", String::from_utf8_lossy(&ended.stderr).trim()))
}

/// Runs the program named by the first word, with the others as arguments.
pub fn run_words(words: &[&str]) -> Result<(), String> {
    run(Command::new(words[0]).args(&words[1..])).map(drop)
}

/// This program, for the parts that it plays itself.
pub fn own_program() -> PathBuf {
    std::env::current_exe().expect("a running program has a file")
}
