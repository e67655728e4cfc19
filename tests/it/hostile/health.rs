//! Checks that an attack leaves a process as it was: the same memory, threads and descriptors, an
//! idle CPU, and no panic in its log.

use std::time::Duration;

use crate::process::{Running, until};

/// Maximum growth of resident memory, which allows for retained buffers and pools.
const GROWTH_KIB: u64 = 48 * 1024;
/// Tolerance for the numbers of descriptors and threads, which vary in normal operation.
const SLACK: usize = 8;
/// The time after which every timeout of every port has expired.
const SETTLED: Duration = Duration::from_secs(45);
/// Maximum CPU time of an idle process in one second, in hundredths of a second.
const IDLE_TICKS: u64 = 60;

/// The resource usage of a process before an attack.
#[derive(Debug)]
pub(super) struct ResourceBaseline {
    pid: u32,
    resident: u64,
    threads: usize,
    files: usize,
}

impl ResourceBaseline {
    pub(super) fn of(process: &Running) -> Self {
        let pid = process.pid();
        Self {
            pid,
            resident: resident(pid),
            threads: entries(pid, "task"),
            files: entries(pid, "fd"),
        }
    }

    /// Waits until the descriptors and threads are back to their earlier counts, and then checks
    /// memory, CPU time and the log.
    pub(super) fn assert_recovered(&self, process: &mut Running) {
        assert_eq!(process.pid(), self.pid, "the same process");
        until(SETTLED, || {
            let (threads, files) = (entries(self.pid, "task"), entries(self.pid, "fd"));
            if threads <= self.threads + SLACK && files <= self.files + SLACK {
                return Ok(());
            }
            Err(format!("{threads} threads and {files} descriptors, before: {self:?}"))
        });
        let grown = resident(self.pid).saturating_sub(self.resident);
        assert!(grown < GROWTH_KIB, "{grown} KiB grown, before: {self:?}");
        let before = processor_ticks(self.pid);
        std::thread::sleep(Duration::from_secs(1));
        let busy = processor_ticks(self.pid) - before;
        assert!(busy < IDLE_TICKS, "{busy} hundredths of processor time in an idle second");
        let panics: Vec<String> = process
            .output_so_far()
            .iter()
            .filter(|line| line.contains("panicked"))
            .cloned()
            .collect();
        assert_eq!(panics, Vec::<String>::new());
    }
}

fn proc_file(pid: u32, name: &str) -> String {
    std::fs::read_to_string(format!("/proc/{pid}/{name}")).expect("the process lives")
}

fn resident(pid: u32) -> u64 {
    let status = proc_file(pid, "status");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("it has memory");
    line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number of KiB")
}

fn entries(pid: u32, name: &str) -> usize {
    std::fs::read_dir(format!("/proc/{pid}/{name}")).expect("the process lives").count()
}

/// Returns the user and system CPU time, in hundredths of a second.
fn processor_ticks(pid: u32) -> u64 {
    let stat = proc_file(pid, "stat");
    // The process name in parentheses may contain spaces, but the fields after it cannot.
    let after = stat.rsplit(')').next().expect("split gives one at least");
    let field = |at: usize| -> u64 {
        after.split_whitespace().nth(at).and_then(|ticks| ticks.parse().ok()).expect("ticks")
    };
    field(11) + field(12)
}
