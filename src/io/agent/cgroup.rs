//! Cgroups (version 2) for hooks. Every process that a hook starts stays in the hook's cgroup,
//! however it detaches, so all can be killed at once.
//!
//! The agent creates `biplane-DEVICE-INODE` below its own cgroup, named after its data directory,
//! which no other agent uses. Below that, each exclusive group has a cgroup, which in turn has one
//! child for each hook. Processes left running by a successful `activate` stay in its cgroup.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use biplane_kernel::lease::HookKind;
use biplane_model::GroupName;

/// The reason why hooks cannot run in cgroups.
#[derive(Debug, thiserror::Error)]
pub enum NoCgroup {
    /// The process is not in a version 2 cgroup.
    #[error("this process is not in a version 2 cgroup")]
    None,
    /// The agent may not create cgroups below its own.
    #[error("cannot make {}: {why}; under systemd, set Delegate=yes", dir.display())]
    Denied { dir: PathBuf, why: io::Error },
    /// The kernel is older than Linux 5.14.
    #[error("{} has no cgroup.kill: the kernel is older than Linux 5.14", dir.display())]
    Old { dir: PathBuf },
}

/// The cgroups of one agent's hooks.
#[derive(Debug)]
pub struct Cgroups {
    dir: PathBuf,
}

impl Cgroups {
    /// Creates the cgroup for the agent that uses `data_dir`, below the cgroup of this process.
    ///
    /// # Errors
    /// Fails if the cgroup cannot be created, or does not support `cgroup.kill`.
    pub fn make(data_dir: &Path) -> Result<Self, NoCgroup> {
        let own = own_cgroup().ok_or(NoCgroup::None)?;
        let denied = |dir: &Path| {
            let dir = dir.to_owned();
            move |why| NoCgroup::Denied { dir, why }
        };
        let known = std::fs::metadata(data_dir).map_err(denied(data_dir))?;
        let dir = own.join(format!("biplane-{:x}-{:x}", known.dev(), known.ino()));
        std::fs::create_dir_all(&dir).map_err(denied(&dir))?;
        if !dir.join("cgroup.kill").exists() {
            let _ = std::fs::remove_dir(&dir);
            return Err(NoCgroup::Old { dir });
        }
        Ok(Self { dir })
    }

    /// Creates the cgroup of one hook, if it does not exist.
    ///
    /// # Errors
    /// Fails if it cannot be created.
    pub fn of_hook(&self, group: &GroupName, hook: HookKind) -> io::Result<HookCgroup> {
        let whole = self.dir.join(group.as_str());
        let own = whole.join(hook.as_str());
        std::fs::create_dir_all(&own)?;
        // After a failed `fence` (the service must stop at once) or `activate` (it is half
        // started), the group's whole cgroup is killed.
        let takes_all = matches!(hook, HookKind::Activate | HookKind::Fence);
        let killed = if takes_all { whole } else { own.clone() };
        Ok(HookCgroup { own, killed })
    }

    /// Removes the cgroups that are empty.
    pub fn remove(&self) {
        for group in children(&self.dir) {
            for hook in children(&group) {
                let _ = std::fs::remove_dir(hook);
            }
            let _ = std::fs::remove_dir(group);
        }
        let _ = std::fs::remove_dir(&self.dir);
    }
}

/// The cgroup in which a hook runs.
#[derive(Clone, Debug)]
pub struct HookCgroup {
    own: PathBuf,
    killed: PathBuf,
}

impl HookCgroup {
    pub fn path(&self) -> &Path {
        &self.own
    }

    pub(super) fn take(&self, pid: u32) -> io::Result<()> {
        std::fs::write(self.own.join("cgroup.procs"), pid.to_string())
    }

    /// Kills the processes that must not outlive a failed hook.
    pub(super) fn kill(&self) {
        kill(&self.killed);
    }
}

/// Kills all processes in a cgroup and below it. Does nothing if the cgroup does not exist.
pub(super) fn kill(cgroup: &Path) {
    let _ = std::fs::write(cgroup.join("cgroup.kill"), "1");
}

/// Returns whether any process remains in the cgroup.
pub(super) fn is_populated(cgroup: &Path) -> bool {
    let events = std::fs::read_to_string(cgroup.join("cgroup.events")).unwrap_or_default();
    events.lines().any(|line| line == "populated 1")
}

pub(super) fn children(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter(|it| it.file_type().is_ok_and(|it| it.is_dir())).map(|it| it.path()).collect()
}

fn own_cgroup() -> Option<PathBuf> {
    let own = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
    cgroup_dir(&own, &mounts)
}

/// Returns the directory of a process's cgroup, given the content of its `cgroup` and `mountinfo`
/// files in `/proc`.
fn cgroup_dir(own: &str, mounts: &str) -> Option<PathBuf> {
    let path = Path::new(own.lines().find_map(|line| line.strip_prefix("0::"))?);
    mounts.lines().find_map(|line| {
        let (mount, kind) = line.split_once(" - ")?;
        if kind.split(' ').next() != Some("cgroup2") {
            return None;
        }
        let mut fields = mount.split(' ').skip(3);
        let root = fields.next()?;
        let at = fields.next()?;
        // The path of a cgroup outside the mounted subtree begins with `..`.
        let below = path.strip_prefix(root).ok()?;
        (!below.starts_with("..")).then(|| Path::new(at).join(below))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroup_path_is_resolved_against_cgroup2_mount() {
        let mounts = "30 22 0:25 / /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids\n\
                      31 22 0:26 / /sys/fs/cgroup/unified rw,nosuid shared:9 - cgroup2 cgroup2 rw\n";
        let at = |own: &str| cgroup_dir(own, mounts);
        let unified = Path::new("/sys/fs/cgroup/unified");
        assert_eq!(
            at("8:pids:/x\n0::/a.slice/b.service\n"),
            Some(unified.join("a.slice/b.service"))
        );
        assert_eq!(at("0::/\n"), Some(unified.join("")));
        assert_eq!(at("0::/../b\n"), None);
        assert_eq!(at("8:pids:/x\n"), None);
        let part = mounts.replace("0:26 / ", "0:26 /a.slice ");
        assert_eq!(cgroup_dir("0::/a.slice/b\n", &part), Some(unified.join("b")));
        assert_eq!(cgroup_dir("0::/c.slice\n", &part), None);
    }
}
