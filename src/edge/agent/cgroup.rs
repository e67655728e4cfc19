//! Cgroups of hooks (version 2): whatever a hook starts stays in its own, however it detaches itself, and is killed there at once.
//!
//! Below the agent's own cgroup stands one of this agent, `biplane-DEVICE-INODE` of its data directory, which no other agent runs
//! on; in it one for each group, and in that one for each hook. What an `activate` that ended well left running stays where it is.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use biplane_kernel::domain::GroupName;
use biplane_kernel::lease::HookKind;

/// Why hooks do not run in cgroups.
#[derive(Debug, thiserror::Error)]
pub enum NoCgroup {
    /// This machine has none of version 2.
    #[error("this process is not in a version 2 cgroup")]
    None,
    /// It may make none below its own.
    #[error("cannot make {}: {why}; under systemd, set Delegate=yes", dir.display())]
    Denied {
        /// Which.
        dir: PathBuf,
        /// Why.
        why: io::Error,
    },
    /// The kernel is older than Linux 5.14.
    #[error("{} has no cgroup.kill: the kernel is older than Linux 5.14", dir.display())]
    Old {
        /// Where it was looked for.
        dir: PathBuf,
    },
}

/// The cgroups of one agent's hooks.
#[derive(Debug)]
pub struct Cgroups {
    dir: PathBuf,
}

impl Cgroups {
    /// Below the cgroup of this process, for the agent that runs on this directory.
    ///
    /// # Errors
    /// Where it may make none, or could not kill what is in it.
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

    /// The cgroup of one hook.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn of_hook(&self, group: &GroupName, hook: HookKind) -> io::Result<HookCgroup> {
        let whole = self.dir.join(group.as_str());
        let own = whole.join(hook.as_str());
        std::fs::create_dir_all(&own)?;
        // Where the service is to be stopped at once, or was only half started, nothing of it is spared.
        let takes_all = matches!(hook, HookKind::Activate | HookKind::Fence);
        let killed = if takes_all { whole } else { own.clone() };
        Ok(HookCgroup { own, killed })
    }

    /// Takes away those that hold nothing.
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
    /// Where it stands.
    pub fn path(&self) -> &Path {
        &self.own
    }

    pub(super) fn take(&self, pid: u32) -> io::Result<()> {
        std::fs::write(self.own.join("cgroup.procs"), pid.to_string())
    }

    /// Kills whatever a hook that did not end well must not leave.
    pub(super) fn kill(&self) {
        kill(&self.killed);
    }
}

/// Kills whatever is in a cgroup and below it; nothing where there is none.
pub(super) fn kill(cgroup: &Path) {
    let _ = std::fs::write(cgroup.join("cgroup.kill"), "1");
}

/// Whether anything is left in it.
pub(super) fn is_populated(cgroup: &Path) -> bool {
    let events = std::fs::read_to_string(cgroup.join("cgroup.events")).unwrap_or_default();
    events.lines().any(|line| line == "populated 1")
}

fn children(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect()
}

fn own_cgroup() -> Option<PathBuf> {
    let own = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
    found(&own, &mounts)
}

/// From what the kernel says of this process and of its mounts.
fn found(own: &str, mounts: &str) -> Option<PathBuf> {
    let path = Path::new(own.lines().find_map(|line| line.strip_prefix("0::"))?);
    mounts.lines().find_map(|line| {
        let (mount, kind) = line.split_once(" - ")?;
        if kind.split(' ').next() != Some("cgroup2") {
            return None;
        }
        let mut fields = mount.split(' ').skip(3);
        let (root, at) = (fields.next()?, fields.next()?);
        // One outside of what is mounted has a path that begins with dots.
        let below = path.strip_prefix(root).ok()?;
        (!below.starts_with("..")).then(|| Path::new(at).join(below))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cgroup_of_a_process_is_found_where_version_2_is_mounted() {
        let mounts = "30 22 0:25 / /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids\n\
                      31 22 0:26 / /sys/fs/cgroup/unified rw,nosuid shared:9 - cgroup2 cgroup2 rw\n";
        let at = |own: &str| found(own, mounts);
        let unified = Path::new("/sys/fs/cgroup/unified");
        assert_eq!(
            at("8:pids:/x\n0::/a.slice/b.service\n"),
            Some(unified.join("a.slice/b.service"))
        );
        assert_eq!(at("0::/\n"), Some(unified.join("")));
        assert_eq!(at("0::/../b\n"), None);
        assert_eq!(at("8:pids:/x\n"), None);
        let part = mounts.replace("0:26 / ", "0:26 /a.slice ");
        assert_eq!(found("0::/a.slice/b\n", &part), Some(unified.join("b")));
        assert_eq!(found("0::/c.slice\n", &part), None);
    }
}
