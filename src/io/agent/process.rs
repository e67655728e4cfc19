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
pub fn began_at(pid: u32) -> Option<u64> {
    stat(pid).map(|(began, _)| began)
}

/// Returns whether the process with this PID and start time is still running.
pub fn lives(pid: u32, began: u64) -> bool {
    stat(pid).is_some_and(|(at, state)| at == began && !matches!(state, 'Z' | 'X'))
}

/// Fields 4 and 5 of a process's `stat`.
pub(super) struct Family {
    pub(super) parent: u32,
    pub(super) group: u32,
}

/// Returns every process of the host.
pub(super) fn all() -> impl Iterator<Item = (u32, Family)> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        let text = std::fs::read(entry.path().join("stat")).ok()?;
        let text = String::from_utf8_lossy(&text);
        let mut fields = text.rsplit_once(')')?.1.split_whitespace().skip(1).map(str::parse);
        Some((pid, Family { parent: fields.next()?.ok()?, group: fields.next()?.ok()? }))
    })
}

/// Returns a process's program and arguments.
pub fn command_line(pid: u32) -> Vec<String> {
    let bytes = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    String::from_utf8_lossy(&bytes).split_terminator('\0').map(str::to_owned).collect()
}

/// Returns a test of whether a process has one of the sockets that now listen on this TCP port.
pub fn listeners(port: u16) -> impl Fn(u32) -> bool {
    let sockets = biplane_net::listening::sockets().filter(|it| it.port == port);
    let sockets = Vec::from_iter(
        sockets.map(|it| std::path::PathBuf::from(format!("socket:[{}]", it.inode))),
    );
    move |pid| {
        let mut files =
            std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        files.any(|it| std::fs::read_link(it.path()).is_ok_and(|it| sockets.contains(&it)))
    }
}

/// Returns the processes of a process group.
pub fn in_group(leader: u32) -> Vec<u32> {
    all().filter(|(_, family)| family.group == leader).map(|(pid, _)| pid).collect()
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
