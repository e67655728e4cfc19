//! Hooks that have begun and not ended: on the disk before they do anything. When the agent is killed they go on, and an `activate`
//! among them could start the service after the next agent has fenced: so that one kills them before it does anything else.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use biplane_kernel::domain::GroupName;
use biplane_kernel::lease::HookKind;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::cgroup;
use super::kept::{KeptError, put, read};
use super::limits::{LEFT_LOOK, LEFT_PATIENCE};
use super::process;

/// Its name in the agent's directory.
const NAME: &str = "running.json";

/// One hook that runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HookProcess {
    /// Which hook.
    pub hook: HookKind,
    /// Its process, which leads a process group.
    pub pid: u32,
    /// When that began, in ticks since the machine started.
    pub began: u64,
    /// Which start of the machine that was.
    pub boot: String,
    /// Its cgroup, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cgroup: Option<PathBuf>,
}

impl HookProcess {
    /// Kills it with its process group, and whatever is in its cgroup. Whether there was anything to kill.
    fn kill(&self) -> bool {
        if self.boot != process::boot() {
            return false;
        }
        let known = process::began_at(self.pid) == Some(self.began);
        let caged = self.cgroup.as_deref().is_some_and(cgroup::is_populated);
        if let Some(cgroup) = &self.cgroup {
            cgroup::kill(cgroup);
        }
        if known {
            process::kill_group(self.pid);
        }
        known || caged
    }

    fn lives(&self) -> bool {
        process::lives(self.pid, self.began)
            || self.cgroup.as_deref().is_some_and(cgroup::is_populated)
    }
}

/// A hook that outlived its agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftHook {
    /// Whose.
    pub group: GroupName,
    /// Which.
    pub hook: HookKind,
    /// Whether it has ended. If not it is stuck in the kernel, and runs nothing of its own any more.
    pub ended: bool,
}

/// The file, and what it holds. One hook of a group runs at a time.
#[derive(Debug)]
pub struct Begun {
    dir: PathBuf,
    held: BTreeMap<GroupName, HookProcess>,
}

impl Begun {
    /// Reads it; nothing where there is none yet. Whoever does has the lock of [`super::Kept`].
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn open(dir: &Path) -> Result<Self, KeptError> {
        let held =
            read(&dir.join(NAME), "it is unknown which hooks ran: make sure that none is running")?;
        Ok(Self { dir: dir.to_owned(), held: held.unwrap_or_default() })
    }

    /// Kills what an agent before left of hooks that had not ended, and waits until it is gone.
    ///
    /// # Errors
    /// When the disk does not have it that they have ended.
    pub async fn end_left(&mut self) -> Result<Vec<LeftHook>, KeptError> {
        let mut left = Vec::new();
        for (group, process) in &self.held {
            if !process.kill() {
                continue;
            }
            let until = Instant::now() + LEFT_PATIENCE;
            while process.lives() && Instant::now() < until {
                tokio::time::sleep(LEFT_LOOK).await;
            }
            let (group, hook) = (group.clone(), process.hook);
            left.push(LeftHook { group, hook, ended: !process.lives() });
        }
        if !self.held.is_empty() {
            self.held.clear();
            self.write()?;
        }
        Ok(left)
    }

    /// A hook has begun, and does nothing before this returns.
    ///
    /// # Errors
    /// When the disk does not have it.
    pub fn begins(&mut self, group: &GroupName, process: HookProcess) -> Result<(), KeptError> {
        self.held.insert(group.clone(), process);
        self.write()
    }

    /// The hook of this group has ended.
    ///
    /// # Errors
    /// When the disk does not have it: the next agent kills what is left of it.
    pub fn ended(&mut self, group: &GroupName) -> Result<(), KeptError> {
        if self.held.remove(group).is_none() {
            return Ok(());
        }
        self.write()
    }

    fn write(&self) -> Result<(), KeptError> {
        put(&self.dir, NAME, &self.held)
    }
}
