//! The I/O of an agent: hooks and their cgroups, the files that record running hooks and fenced
//! epochs (at which no lease may be held again), the watchdog, and the HTTP endpoint for
//! applications.

mod ask;
mod begun;
mod cgroup;
mod hook;
mod kept;
pub mod limits;
mod process;
mod watchdog;

#[cfg(test)]
mod tests;

pub use ask::{
    AgentStatus, AgentStatusSource, GroupStatus, MayAct, Ready, WatchdogStatus, serve_tcp,
    serve_unix,
};
pub use begun::{HookProcess, LeftoverHook, RunningHooks};
pub use cgroup::{Cgroups, HookCgroup, NoCgroup};
pub use hook::{HookEnd, HookRun, WaitingHook};
pub use kept::{AgentStoreError, FenceStore};
pub use watchdog::{Watchdog, WatchdogError, WatchdogState};
