//! Process information from `/proc`. PIDs are reused, so a process is identified by its PID
//! together with its start time.

use rustix::process::{Pid, Signal, kill_process_group};

/// Returns the start time of a process, in clock ticks since boot, and its state. `None` if there
/// is no such process.
fn stat(pid: u32) -> Option<(u64, char)> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    parse_stat(&text)
}

/// Parses fields 22 (start time) and 3 (state). Field 2 is a name in parentheses, which may contain
/// any character.
fn parse_stat(text: &str) -> Option<(u64, char)> {
    let (_, rest) = text.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?.chars().next()?;
    let began = fields.nth(18)?.parse().ok()?;
    Some((began, state))
}

/// Returns the start time of a process, in clock ticks since boot.
pub(super) fn began_at(pid: u32) -> Option<u64> {
    stat(pid).map(|(began, _)| began)
}

/// Returns whether the process with this PID and start time is still running.
pub(super) fn lives(pid: u32, began: u64) -> bool {
    stat(pid).is_some_and(|(at, state)| at == began && !matches!(state, 'Z' | 'X'))
}

/// Returns the boot ID of the host. No process survives from a boot with another ID.
pub(super) fn boot() -> String {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    text.trim().to_owned()
}

/// Kills every process of a process group.
pub(super) fn kill_group(leader: u32) {
    // 0 and 1 are never the process group of a hook.
    let leader = i32::try_from(leader).ok().filter(|leader| *leader > 1).and_then(Pid::from_raw);
    if let Some(leader) = leader {
        // The process group may be empty already.
        let _ = kill_process_group(leader, Signal::KILL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_is_identified_by_pid_and_start_time() {
        let own = std::process::id();
        let began = began_at(own).expect("this one runs");
        assert!(lives(own, began) && !lives(own, began + 1));
        assert!(!boot().is_empty());
        let fields: Vec<String> = (4..=30).map(|field| field.to_string()).collect();
        let text = format!("7 (a) Z (b) S {}", fields.join(" "));
        assert_eq!(parse_stat(&text), Some((22, 'S')));
        assert_eq!(parse_stat("7 (a) S 4 5"), None);
    }
}
