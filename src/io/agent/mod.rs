//! The I/O of an agent: hooks and their cgroups, the files that record running hooks and fenced
//! epochs (at which no lease may be held again), the watchdog, and the HTTP endpoint for
//! applications. For a database, also its files and the transport to the other plane's agent.

mod ask;
mod cgroup;
mod confirm;
mod database_files;
mod docker;
mod hook;
mod host_cgroups;
mod kept;
mod lease_files;
pub mod limits;
mod lock;
mod peer;
pub mod process;
mod query;
mod running_hooks;
mod watchdog;

#[cfg(test)]
mod tests;

pub use ask::{
    AgentStatus, AgentStatusSource, GroupStatus, MayAct, Ready, WatchdogStatus, serve_tcp,
    serve_unix,
};
pub use cgroup::{Cgroups, HookCgroup, NoCgroup};
pub use confirm::Confirmers;
pub use database_files::DatabaseFiles;
pub use docker::Container;
pub use hook::{HookEnd, HookRun, WaitingHook};
pub use host_cgroups::{
    cgroups_by_name, freeze_cgroup, podman_monitors, processes_in, scope_begun_by,
    scopes_of_descendants, signal_cgroup,
};
pub use kept::{AgentStoreError, FenceStore};
pub use lease_files::{LeaseFiles, StoredLease};
pub use lock::FileLock;
pub use peer::{PeerClient, PeerKey, Signed};
pub use query::query_hook;
pub use running_hooks::{HookProcess, LeftoverHook, RunningHooks};
pub use watchdog::{Watchdog, WatchdogError, WatchdogState};
