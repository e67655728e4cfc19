//! Child processes for tests. Their output is read line by line with a deadline, and they are
//! killed on drop.

use std::ffi::OsStr;
use std::io::{BufRead as _, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

pub(crate) use biplane_harness::wait::until;
use rustix::process::{
    Pid, Resource, Rlimit, Signal, WaitId, WaitIdOptions, kill_process, prlimit, waitid,
};

use crate::evidence;

/// The binary under test.
pub(crate) const BIPLANE: &str = env!("CARGO_BIN_EXE_biplane");

/// A child process whose output is captured. Dropping it kills the process.
#[derive(Debug)]
pub(crate) struct Running {
    /// The program's name and its arguments.
    command: String,
    child: Child,
    lines: Receiver<Line>,
    /// The lines read so far from standard output and standard error.
    pub(crate) said: Vec<String>,
    /// The lines read so far from standard output only.
    pub(crate) printed: Vec<String>,
}

/// A line, and whether it came from standard output.
type Line = (String, bool);

impl Running {
    /// Starts `biplane ARGS…`. The process dies with the calling thread.
    pub(crate) fn biplane(args: &[&str]) -> Self {
        let parent = std::process::id().to_string();
        let mut command = Command::new(BIPLANE);
        command.args(args).args(["--parent", &parent]).env_remove("BIPLANE_DIR");
        Self::start(&mut command)
    }

    /// Starts a command and reads its standard output and standard error.
    pub(crate) fn start(command: &mut Command) -> Self {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let (sender, lines) = channel();
        let out = child.stdout.take().expect("it is piped");
        let err = child.stderr.take().expect("it is piped");
        read(out, true, sender.clone());
        read(err, false, sender);
        let program = Path::new(command.get_program()).file_name();
        let words = program.into_iter().chain(command.get_args()).map(OsStr::to_string_lossy);
        let command = Vec::from_iter(words).join(" ");
        Self { command, child, lines, said: Vec::new(), printed: Vec::new() }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the next line, or `None` once the process has closed its output. Panics after
    /// `limit`.
    fn next_line(&mut self, limit: Duration) -> Option<String> {
        match self.lines.recv_timeout(limit) {
            Ok((line, printed)) => {
                self.said.push(line.clone());
                if printed {
                    self.printed.push(line.clone());
                }
                Some(line)
            }
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => {
                panic!("nothing more within {limit:?}; it said:\n{}", self.said.join("\n"))
            }
        }
    }

    /// Returns all output so far, without waiting.
    pub(crate) fn output_so_far(&mut self) -> &[String] {
        while let Ok((line, printed)) = self.lines.try_recv() {
            if printed {
                self.printed.push(line.clone());
            }
            self.said.push(line);
        }
        &self.said
    }

    /// Waits for a line that contains `text`, and returns it. Panics if the process exits first.
    pub(crate) fn wait_for_line(&mut self, text: &str, limit: Duration) -> String {
        let end = Instant::now() + limit;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let Some(line) = self.next_line(left) else {
                panic!("it ended without `{text}`; it said:\n{}", self.said.join("\n"));
            };
            if line.contains(text) {
                return line;
            }
        }
    }

    /// Reads all remaining output and waits for the process to exit.
    pub(crate) fn ended(&mut self, limit: Duration) -> ExitStatus {
        let end = Instant::now() + limit;
        while self.next_line(end.saturating_duration_since(Instant::now())).is_some() {}
        until(limit, || match self.child.try_wait().unwrap() {
            Some(status) => Ok(status),
            None => Err("it does not end".to_owned()),
        })
    }

    /// Waits for a line that contains `text`. Returns `false` if the process exits first.
    pub(crate) fn wait_for_line_or_exit(&mut self, text: &str, limit: Duration) -> bool {
        let end = Instant::now() + limit;
        while let Some(line) = self.next_line(end.saturating_duration_since(Instant::now())) {
            if line.contains(text) {
                return true;
            }
        }
        false
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal).unwrap();
        if signal == Signal::STOP {
            // On a busy machine, the threads of the process can run on for a while.
            let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(pid), options).unwrap();
        }
    }

    /// Sets the process's file size limit to zero, so that its writes to files fail.
    pub(crate) fn forbid_writes(&self) {
        let nothing = Rlimit { current: Some(0), maximum: Some(0) };
        prlimit(Some(Pid::from_child(&self.child)), Resource::Fsize, nothing).unwrap();
    }

    /// Sends a signal and waits for the process to exit, but not for its children.
    pub(crate) fn end_by(&mut self, signal: Signal) {
        self.signal(signal);
        self.child.wait().unwrap();
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(crate) fn kill(&mut self) {
        self.end_by(Signal::KILL);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        // The readers may lag behind. They do not end while a grandchild keeps the pipes open.
        let end = Instant::now() + Duration::from_millis(100);
        while let Some(left) = end.checked_duration_since(Instant::now())
            && let Ok((line, _)) = self.lines.recv_timeout(left)
        {
            self.said.push(line);
        }
        evidence::record_output(std::mem::take(&mut self.command), std::mem::take(&mut self.said));
    }
}

/// Spawns a thread that sends each line of `stream` to `to`.
fn read(stream: impl Read + Send + 'static, printed: bool, to: Sender<Line>) {
    std::thread::spawn(move || {
        for line in BufReader::new(stream).lines().map_while(Result::ok) {
            if to.send((line, printed)).is_err() {
                return;
            }
        }
    });
}

/// Returns the command lines of the processes that were started with `--parent PID`.
pub(crate) fn children_of(pid: u32) -> Vec<String> {
    let wanted = format!("\0--parent\0{pid}\0");
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        // A process may exit during the scan.
        let Ok(line) = std::fs::read(entry.path().join("cmdline")) else { continue };
        let line = String::from_utf8_lossy(&line).into_owned();
        if line.contains(&wanted) {
            found.push(line.replace('\0', " "));
        }
    }
    found
}

/// Fails the test unless each of `programs` is installed. Tests that call this are `#[ignore]`d.
pub(crate) fn require_programs(programs: &[&str]) {
    for program in programs {
        let found = Command::new("sh").args(["-c", "command -v \"$0\"", program]).output().unwrap();
        assert!(found.status.success(), "this test needs {program}, which is not installed");
    }
}
