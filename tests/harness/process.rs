//! Helpers that start child processes and send them signals.

use std::fs::OpenOptions;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

/// A child process of a round, which is one run of a test suite. Dropping the handle does not kill
/// it, so the round must end it by other means.
#[derive(Debug)]
pub struct Process(Child);

impl Process {
    /// Starts a command and appends its output to `log`.
    pub fn start(command: &mut Command, log: &Path) -> Result<Self, String> {
        let file = OpenOptions::new().create(true).append(true).open(log);
        let file = file.map_err(|error| format!("{}: {error}", log.display()))?;
        let again = file.try_clone().map_err(|error| error.to_string())?;
        // Use a separate process group. A group that is orphaned while one of its members is
        // stopped gets SIGHUP, after which nginx stops serving.
        command.stdin(Stdio::null()).stdout(file).stderr(again).process_group(0);
        command.spawn().map(Self).map_err(|error| format!("{command:?}: {error}"))
    }

    pub fn id(&self) -> u32 {
        self.0.id()
    }

    pub fn signal(&self, signal: Signal) {
        signal_to(self.id(), signal);
    }

    /// Sends SIGSTOP if `stop` is true, and SIGCONT otherwise.
    pub fn stop(&self, stop: bool) {
        self.signal(if stop { Signal::STOP } else { Signal::CONT });
    }

    /// Returns the exit status if the process has exited.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().ok().flatten()
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(mut self) {
        self.signal(Signal::KILL);
        let _ = self.0.wait();
    }
}

/// A process that is killed when its handle is dropped.
#[derive(Debug)]
pub struct KilledOnDrop(pub Process);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.0.kill();
        let _ = self.0.0.wait();
    }
}

/// Returns a launcher that runs its arguments on this host, in the launcher's own process.
pub fn here() -> Command {
    Command::new("env")
}

/// Sends a signal. Does nothing if the process has exited.
pub fn signal_to(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, signal);
    }
}

/// Lets a process run for only 10 ms in each 100 ms, until it is dropped.
#[derive(Debug)]
pub struct Starvation {
    ended: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Starvation {
    pub fn begin(pid: u32) -> Self {
        let ended = Arc::new(AtomicBool::new(false));
        let has_ended = Arc::clone(&ended);
        let thread = std::thread::spawn(move || {
            while !has_ended.load(Ordering::Relaxed) {
                for (signal, ms) in [(Signal::STOP, 90), (Signal::CONT, 10)] {
                    signal_to(pid, signal);
                    std::thread::sleep(Duration::from_millis(ms));
                }
            }
        });
        Self { ended, thread: Some(thread) }
    }
}

impl Drop for Starvation {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Returns whether a process is stopped by a signal.
pub fn is_stopped(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
}

/// Runs a program to completion and returns its standard output. An error contains both output
/// streams.
pub fn run(command: &mut Command) -> Result<String, String> {
    let ended = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let output = String::from_utf8_lossy(&ended.stdout).into_owned();
    if ended.status.success() {
        return Ok(output);
    }
    Err(format!("{command:?}: {output}{}", String::from_utf8_lossy(&ended.stderr).trim()))
}

/// Runs the program `words[0]` with the remaining words as arguments.
pub fn run_words(words: &[&str]) -> Result<(), String> {
    run(Command::new(words[0]).args(&words[1..])).map(drop)
}

/// Returns the path of the running executable, whose subcommands serve as helper programs.
pub fn own_program() -> PathBuf {
    std::env::current_exe().expect("a running program has a file")
}
