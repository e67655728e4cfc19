//! Keeps what explains a failed test: its directories, and the output of its processes.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::path::Path;
use std::process::Command;
use std::thread::panicking;

use tempfile::TempDir;

use crate::process::BIPLANE;
use crate::room;

/// Number of lines of each process that a failed test prints.
const LINES_SHOWN: usize = 20;
/// Number of ended processes whose output a test remembers. The oldest are forgotten first.
const PROCESSES_KEPT: usize = 32;

struct ProcessOutput {
    command: String,
    lines: Vec<String>,
    is_shown: bool,
}

thread_local! {
    /// Each test has its own thread. A process that it has killed may explain a later failure.
    static ENDED: RefCell<VecDeque<ProcessOutput>> = const { RefCell::new(VecDeque::new()) };
}

/// Remembers the output of a process that has ended, in case the test fails.
pub(crate) fn record_output(command: String, lines: Vec<String>) {
    ENDED.with_borrow_mut(|ended| {
        if ended.len() == PROCESSES_KEPT {
            ended.pop_front();
        }
        ended.push_back(ProcessOutput { command, lines, is_shown: false });
    });
    if panicking() {
        show_last_lines();
    }
}

fn show_last_lines() {
    ENDED.with_borrow_mut(|ended| {
        for process in ended.iter_mut().filter(|process| !process.is_shown) {
            process.is_shown = true;
            println!("\nThe last lines of `{}`:", process.command);
            for line in &process.lines[process.lines.len().saturating_sub(LINES_SHOWN)..] {
                println!("    {line}");
            }
        }
    });
}

/// Writes the whole output of the ended processes to `processes.txt` in `dir`.
pub(crate) fn save_output(dir: &Path) {
    show_last_lines();
    let sections: Vec<String> = ENDED.with_borrow(|ended| {
        ended.iter().map(|it| format!("$ {}\n{}\n", it.command, it.lines.join("\n"))).collect()
    });
    if !sections.is_empty() {
        // A second panic would abort the other tests too.
        let _ = std::fs::write(dir.join("processes.txt"), sections.join("\n"));
    }
}

/// A temporary directory that stays if the test fails. Drop it after the processes that use it.
#[derive(Debug)]
pub(crate) struct TestDir(TempDir);

impl TestDir {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().expect("a temporary directory"))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl AsRef<Path> for TestDir {
    fn as_ref(&self) -> &Path {
        self.path()
    }
}

impl Drop for TestDir {
    fn drop(&mut self) {
        if !panicking() {
            return;
        }
        self.0.disable_cleanup(true);
        // A room's paths mean nothing outside it, so it reports a copy of all its files.
        if room::is_inside() {
            return;
        }
        save_output(self.path());
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/evidence.sh");
        match Command::new(script).arg(self.path()).arg(BIPLANE).output() {
            Ok(report) => print!("{}", String::from_utf8_lossy(&report.stdout)),
            Err(error) => {
                println!("The files are kept in {} ({script}: {error})", self.path().display())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::World;

    /// Set for the copy of a test that is to fail.
    const FAIL: &str = "BIPLANE_TEST_FAIL";

    fn fail_after_killing_a_controller() {
        let mut world = World::steady();
        world.kill_node(0);
        panic!("this failure is intended");
    }

    /// Runs the calling test again so that it fails, and checks what it leaves.
    fn check_failing_copy() {
        let dir = TestDir::new();
        let mut copy = Command::new(std::env::current_exe().unwrap());
        copy.args(["--include-ignored", "--exact", std::thread::current().name().unwrap()]);
        let ended = copy.env(FAIL, "1").env("TMPDIR", dir.path()).output().unwrap();
        let output = String::from_utf8_lossy(&ended.stdout);
        assert!(!ended.status.success() && output.contains("is intended"), "{output}");
        let after = |start| Vec::from_iter(output.lines().filter_map(|it| it.strip_prefix(start)));
        assert_eq!(after("The last lines of `biplane node").len(), 3, "{output}");

        let kept = Path::new(after("The files are kept in ")[0]);
        let logs = std::fs::read_to_string(kept.join("processes.txt")).unwrap();
        assert_eq!(logs.matches("controller started").count(), 3, "{logs}");

        let replay = after("To replay: ").pop().expect("a journal");
        let replayed =
            Command::new("bash").args(["-c", &format!("{replay} --json")]).output().unwrap();
        assert!(replayed.status.success(), "{replayed:?}");
        let report: serde_json::Value = serde_json::from_slice(&replayed.stdout).unwrap();
        assert!(report["segments"][0]["inputs"].as_u64() > Some(0), "{report}");
    }

    #[test]
    fn failed_test_leaves_logs_and_a_journal_that_replays() {
        match std::env::var_os(FAIL) {
            Some(_) => fail_after_killing_a_controller(),
            None => check_failing_copy(),
        }
    }

    #[test]
    #[ignore = "needs namespaces"]
    fn evidence_outlives_the_namespaces_of_a_failed_test() {
        match std::env::var_os(FAIL) {
            #[expect(clippy::redundant_closure, reason = "the closure's type names the test")]
            Some(_) => room::in_own_namespaces(|| fail_after_killing_a_controller()),
            None => check_failing_copy(),
        }
    }

    #[test]
    fn passed_test_leaves_no_directory() {
        let path = TestDir::new().path().to_owned();
        assert!(!path.exists());
    }
}
