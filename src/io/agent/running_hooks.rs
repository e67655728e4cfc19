//! The on-disk record of running hooks. Each hook is recorded before it does anything.
//!
//! Hooks survive when the agent is killed, and a surviving `activate` hook could start the service
//! after the next agent process has fenced it. The next process therefore kills the recorded hooks
//! before it does anything else.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use biplane_kernel::lease::HookKind;
use biplane_model::GroupName;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::cgroup;
use super::kept::{AgentStoreError, put, read};
use super::limits::{LEFTOVER_HOOK_POLL, LEFTOVER_HOOK_TIMEOUT};
use super::process;

/// The file name in the agent's data directory.
const NAME: &str = "running.json";

/// The identity of a running hook's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HookProcess {
    pub hook: HookKind,
    /// The PID, which is also the ID of the hook's process group.
    pub pid: u32,
    /// The start time of the process, in clock ticks since boot.
    pub began: u64,
    /// The boot ID of the host when the process started.
    pub boot: String,
    /// The hook's cgroup, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cgroup: Option<PathBuf>,
}

impl HookProcess {
    /// Kills the process group and everything in the cgroup. Returns whether there was anything to
    /// kill.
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
pub struct LeftoverHook {
    pub group: GroupName,
    pub hook: HookKind,
    /// Whether the hook has exited. If not, it is stuck in the OS kernel and will run no more code
    /// of its own.
    pub ended: bool,
}

/// The file of running hooks, and its content. Each group runs one hook at a time.
#[derive(Debug)]
pub struct RunningHooks {
    dir: PathBuf,
    held: BTreeMap<GroupName, HookProcess>,
}

impl RunningHooks {
    /// Reads the file, which is treated as empty if it does not exist. The caller must hold the
    /// directory lock of `FenceStore`.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn open(dir: &Path) -> Result<Self, AgentStoreError> {
        let held =
            read(&dir.join(NAME), "it is unknown which hooks ran: make sure that none is running")?;
        Ok(Self { dir: dir.to_owned(), held: held.unwrap_or_default() })
    }

    /// Kills the group's `activate` hook, if the file names one, so that it cannot undo a fence.
    /// This needs no lock, so the agent may be alive.
    pub fn kill_activation(dir: &Path, group: &GroupName) {
        let process = Self::open(dir).ok().and_then(|mut hooks| hooks.held.remove(group));
        if let Some(process) = process.filter(|process| process.hook == HookKind::Activate) {
            process.kill();
        }
    }

    /// Kills the hooks that an earlier agent process left running, and waits a limited time for
    /// them to exit.
    ///
    /// # Errors
    /// Fails if the emptied record cannot be written.
    pub async fn end_left(&mut self) -> Result<Vec<LeftoverHook>, AgentStoreError> {
        let mut left = Vec::new();
        for (group, process) in &self.held {
            if !process.kill() {
                continue;
            }
            let until = Instant::now() + LEFTOVER_HOOK_TIMEOUT;
            while process.lives() && Instant::now() < until {
                tokio::time::sleep(LEFTOVER_HOOK_POLL).await;
            }
            let group = group.clone();
            let hook = process.hook;
            left.push(LeftoverHook { group, hook, ended: !process.lives() });
        }
        if !self.held.is_empty() {
            self.held.clear();
            self.write()?;
        }
        Ok(left)
    }

    /// Records that a hook has started. The hook must not be allowed to run (`WaitingHook::run`)
    /// before this returns.
    ///
    /// # Errors
    /// Fails if the record cannot be written.
    pub fn begins(
        &mut self,
        group: &GroupName,
        process: HookProcess,
    ) -> Result<(), AgentStoreError> {
        self.held.insert(group.clone(), process);
        self.write()
    }

    /// Records that the hook of this group has exited.
    ///
    /// # Errors
    /// Fails if the record cannot be written. The next agent process then kills whatever remains of
    /// the hook.
    pub fn ended(&mut self, group: &GroupName) -> Result<(), AgentStoreError> {
        if self.held.remove(group).is_none() {
            return Ok(());
        }
        self.write()
    }

    fn write(&self) -> Result<(), AgentStoreError> {
        put(&self.dir, NAME, &self.held)
    }
}
