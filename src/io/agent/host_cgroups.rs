//! The control groups of systemd's units and of containers. Linux shows there which processes run, whatever systemd
//! or an engine believes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use rustix::process::{Pid, Signal, kill_process};

use super::cgroup::children;
use super::process;

/// The places of the hierarchy in which systemd tracks processes: beside version 1, in version 1, and alone.
const ROOTS: [&str; 3] = ["/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup"];

fn root() -> &'static Path {
    let found = ROOTS.into_iter().map(Path::new).find(|it| it.join("init.scope").is_dir());
    found.unwrap_or_else(|| Path::new(ROOTS[2]))
}

/// Returns the cgroups of all units, and of the containers that Docker keeps outside systemd, by their names.
pub fn cgroups_by_name() -> BTreeMap<String, PathBuf> {
    let (mut found, mut parents) = (BTreeMap::new(), vec![root().to_owned()]);
    while let Some(parent) = parents.pop() {
        for path in children(&parent) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            // systemd puts this before a name that could be taken for a controller's file.
            let name = name.strip_prefix('_').unwrap_or(&name).to_owned();
            if name.ends_with(".slice") || name == "docker" {
                parents.push(path);
            } else {
                found.insert(name, path);
            }
        }
    }
    found
}

/// Returns the processes in a cgroup and below it.
///
/// # Errors
/// Fails if the cgroup exists, and cannot be read.
pub fn processes_in(cgroup: &Path) -> io::Result<Vec<u32>> {
    let listed = match fs::read_to_string(cgroup.join("cgroup.procs")) {
        Ok(listed) => listed,
        // The processes of a threaded cgroup are listed by its parent.
        Err(error)
            if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Unsupported)
                || !cgroup.exists() =>
        {
            return Ok(Vec::new());
        }
        Err(error) => return Err(error),
    };
    let mut all = Vec::from_iter(listed.lines().filter_map(|it| it.parse().ok()));
    for child in children(cgroup) {
        all.extend(processes_in(&child)?);
    }
    Ok(all)
}

/// Returns the scopes into which descendants of these processes have moved, such as a container's or that of `su`.
pub fn scopes_of_descendants(ancestors: &[u32]) -> BTreeSet<PathBuf> {
    if ancestors.is_empty() {
        return BTreeSet::new();
    }
    let mut children = BTreeMap::<u32, Vec<u32>>::new();
    for (pid, family) in process::all() {
        children.entry(family.parent).or_default().push(pid);
    }
    let (known, mut left) = (BTreeSet::from_iter(ancestors), ancestors.to_vec());
    let mut scopes = BTreeSet::new();
    while let Some(pid) = left.pop() {
        for child in children.remove(&pid).into_iter().flatten().filter(|it| !known.contains(it)) {
            scopes.extend(scope_begun_by(child));
            left.push(child);
        }
    }
    scopes
}

/// Returns the processes that watch Podman's containers with these names. Each is the parent of its container.
pub fn podman_monitors(names: &[String]) -> Vec<u32> {
    if names.is_empty() {
        return Vec::new();
    }
    let is_monitor = |pid: &u32| {
        let words = process::command_line(*pid);
        words.first().is_some_and(|it| Path::new(it).ends_with("conmon"))
            && words.array_windows().any(|[option, name]| option == "-n" && names.contains(name))
    };
    process::all().map(|(pid, _)| pid).filter(is_monitor).collect()
}

/// Returns the scope in which this process is the oldest. One that it has only entered, as by `podman exec`, is
/// somebody else's.
pub fn scope_begun_by(pid: u32) -> Option<PathBuf> {
    let (scope, began) = (scope_of(pid)?, process::began_at(pid)?);
    let others = processes_in(&scope).ok()?.into_iter().filter_map(process::began_at);
    (others.min()? >= began).then_some(scope)
}

fn scope_of(pid: u32) -> Option<PathBuf> {
    let lines = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    let path = |mark: &str| lines.lines().find_map(|it| Some(it.split_once(mark)?.1));
    let cgroup = root()
        .join(path(":name=systemd:/").filter(|_| root() == ROOTS[1]).or_else(|| path("0::/"))?);
    let is_scope = |it: &&Path| {
        let name = it.file_name().unwrap_or_default().to_string_lossy();
        (name.ends_with(".scope") && name != "init.scope") || name.starts_with("libpod-")
    };
    cgroup.ancestors().find(is_scope).map(Path::to_owned)
}

/// Sends a signal to every process in a cgroup. The caller looks whether they have ended.
pub fn signal_cgroup(cgroup: &Path, signal: Signal) {
    // Unlike a list of processes, this cannot miss one that forks. Linux has it since 5.14.
    if signal == Signal::KILL && fs::write(cgroup.join("cgroup.kill"), "1").is_ok() {
        return;
    }
    let pids = processes_in(cgroup).unwrap_or_default().into_iter();
    pids.filter_map(|it| Pid::from_raw(it.try_into().ok()?))
        .for_each(|pid| _ = kill_process(pid, signal));
}

/// Stops or continues the processes of a cgroup. Returns whether they have all reached that state.
pub fn freeze_cgroup(cgroup: &Path, is_frozen: bool) -> bool {
    let wanted = u8::from(is_frozen);
    fs::write(cgroup.join("cgroup.freeze"), wanted.to_string()).is_err()
        || fs::read_to_string(cgroup.join("cgroup.events"))
            .is_ok_and(|it| it.contains(&format!("frozen {wanted}")))
}
