//! Reaps orphaned processes. PID 1 of a container inherits every process whose parent has exited,
//! and must reap it, or it stays in the process table for ever.
//!
//! Programs that this process starts are left to the code that waits for them. They are recognised
//! by their process group: each leads its own, in the session of this process.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use rustix::process::{Pid, WaitId, WaitIdOptions, WaitOptions, getpid, waitid, waitpid};

/// Pause after each scan for orphaned processes, and between checks while there is no child.
const PAUSE: Duration = Duration::from_millis(50);
/// Number of scans after which an exited child is reaped as an orphan even though it looks like one
/// of this process's own programs. That many scans take at least a minute.
const MAX_SCANS: u32 = 1_200;

/// Starts a thread that reaps orphans, if this process is PID 1.
pub fn start_reaper() {
    if !getpid().is_init() {
        return;
    }
    let looks = || {
        let mut seen = BTreeMap::new();
        loop {
            // Blocks until a child has exited, without reaping it.
            let ended = waitid(WaitId::All, WaitIdOptions::EXITED | WaitIdOptions::NOWAIT);
            if ended.is_ok() {
                reap_orphans(&mut seen);
            }
            std::thread::sleep(PAUSE);
        }
    };
    if let Err(error) = std::thread::Builder::new().name("orphans".to_owned()).spawn(looks) {
        tracing::warn!(
            "cannot reap orphaned processes, so they stay in the process table: {error}"
        );
    }
}

/// The fields that are needed from `/proc/PID/stat` (proc(5)).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Process {
    pid: i32,
    ended: bool,
    parent: i32,
    group: i32,
    session: i32,
}

impl Process {
    /// Parses a `stat` line. The name in parentheses may contain any character.
    fn read(stat: &str) -> Option<Self> {
        let (pid, rest) = stat.split_once(' ')?;
        let mut fields = rest.rsplit_once(") ")?.1.split(' ');
        let ended = fields.next()? == "Z";
        let mut number = || fields.next()?.parse().ok();
        let parent = number()?;
        let group = number()?;
        let session = number()?;
        Some(Self { pid: pid.parse().ok()?, ended, parent, group, session })
    }

    /// Returns whether the process looks like a program started by `me`, which then waits for it.
    const fn is_own(&self, me: &Self) -> bool {
        self.group == self.pid && self.session == me.session
    }
}

fn process(name: &str) -> Option<Process> {
    Process::read(&fs::read_to_string(format!("/proc/{name}/stat")).ok()?)
}

fn reap_orphans(seen: &mut BTreeMap<i32, u32>) {
    let (Some(me), Ok(all)) = (process("self"), fs::read_dir("/proc")) else { return };
    let names = all.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let numbers = names.filter(|name| name.bytes().all(|b| b.is_ascii_digit()));
    let ended = numbers.filter_map(|name| process(&name));
    let mut still = BTreeMap::new();
    for child in ended.filter(|child| child.ended && child.parent == me.pid) {
        let looks = seen.get(&child.pid).copied().unwrap_or_default() + 1;
        if child.is_own(&me) && looks < MAX_SCANS {
            still.insert(child.pid, looks);
        } else if let Some(pid) = Pid::from_raw(child.pid) {
            // The process may have been reaped already.
            let _ = waitpid(Some(pid), WaitOptions::NOHANG);
        }
    }
    *seen = still;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_children_are_distinguished_from_orphans() {
        let read = |stat: &str| Process::read(stat).expect("it is whole");
        let me = read("1 (biplane) S 0 0 0 0 -1 4194560");
        assert_eq!(me, Process { pid: 1, ended: false, parent: 0, group: 0, session: 0 });
        let hook = read("40 (a) Z (b) c) Z 1 40 0 0 -1 4194560");
        assert!(hook.ended && hook.is_own(&me), "it leads its group");
        assert!(!read("41 (sleep) Z 1 40 0 0 -1").is_own(&me), "started by what was started");
        assert!(!read("42 (daemon) Z 1 42 42 0 -1").is_own(&me), "it has a session of its own");
        assert_eq!(Process::read("43 (cut"), None);
        assert_eq!(process("self").expect("it runs").pid, getpid().as_raw_nonzero().get());
    }
}
