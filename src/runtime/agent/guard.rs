//! The guard: a second process, which stops a database's primary at the end of its lease if no
//! agent does. It lets a primary run while its agent restarts, and covers a killed or paused agent.
//!
//! The guard reads the leases that the agent stores, and uses no network. It never races with an
//! agent that starts the server:
//!
//! - An agent adopts a primary only before the lease's `stop_at`. The guard fences only after it.
//! - The guard fences under a lock, and reads the lease again once it has that lock. An agent
//!   stores its new lease, and then waits until the lock is free, before it starts the server.
//!
//! Each agent starts its own guard, which watches at once and then makes the previous one exit.

mod keeper;

use std::io;
use std::path::Path;
use std::sync::Arc;

use biplane_io::agent::{FileLock, RunningHooks, StoredLease};
use biplane_kernel::lease::{HookKind, LeaseRecord};
use biplane_model::{GroupName, Moment};

use crate::config::AgentSettings;
pub use keeper::GuardCommand;
pub(super) use keeper::GuardKeeper;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::database::{self, Database};
use super::group::{Group, PlannedStop};
use super::hooks::{HookOrder, HookRunner};
use crate::clock::Clock;
use crate::limits::{AGENT_ANSWER, GUARD_GRACE, GUARD_POLL};

/// The file in `data_dir` that the guard in charge locks.
const LOCK: &str = "guard.lock";
/// The file in `data_dir` that a new guard locks until it is in charge.
const NEXT_LOCK: &str = "next-guard.lock";

/// Returns whether a guard watches the leases in `data_dir`.
pub(super) fn runs(data_dir: &Path) -> bool {
    [NEXT_LOCK, LOCK].iter().any(|name| FileLock::is_taken(&data_dir.join(name)))
}

/// Runs the guard, until another one takes over, or until its agent has exited and no primary runs.
///
/// `orphaned` is cancelled when the agent has exited. `stop` is cancelled when the guard is asked
/// to exit. Once both are, it stops the primaries without waiting for their leases to end.
pub async fn run_guard(
    settings: AgentSettings,
    orphaned: CancellationToken,
    stop: CancellationToken,
) {
    let settings = Arc::new(settings);
    let hooks = Arc::new(HookRunner::unrecorded(Arc::clone(&settings)));
    let groups = super::group::open(&settings, &hooks, |_| true);
    let replaced = CancellationToken::new();
    let guard = Guard { settings: &settings, orphaned, stop, replaced: replaced.clone() };
    let watches = groups
        .iter()
        .filter_map(|(name, group)| Some(guard.watch(name, group, group.database.as_ref()?)));
    tokio::select! {
        _ = futures_util::future::join_all(watches) => {}
        () = stay_in_charge(&settings.data_dir, &replaced) => {}
    }
}

/// Takes over from the previous guard, and cancels `replaced` when the next one has come. Never
/// returns, because the lock must be held while a fence is in progress.
async fn stay_in_charge(data_dir: &Path, replaced: &CancellationToken) {
    let (lock, next) = (data_dir.join(LOCK), data_dir.join(NEXT_LOCK));
    let waiting = acquire(|| FileLock::try_take(&next)).await;
    let _in_charge = acquire(|| FileLock::try_take(&lock)).await;
    drop(waiting);
    // An agent also takes the lock for a moment, to test it. A new guard keeps it.
    let mut seen = 0;
    while seen < 3 {
        sleep(GUARD_POLL).await;
        seen = if FileLock::is_taken(&next) { seen + 1 } else { 0 };
    }
    replaced.cancel();
    std::future::pending().await
}

async fn acquire(take: impl Fn() -> io::Result<Option<FileLock>>) -> FileLock {
    loop {
        if let Ok(Some(lock)) = take() {
            return lock;
        }
        sleep(GUARD_POLL).await;
    }
}

struct Guard<'a> {
    settings: &'a AgentSettings,
    orphaned: CancellationToken,
    stop: CancellationToken,
    replaced: CancellationToken,
}

impl Guard<'_> {
    async fn watch(&self, name: &GroupName, group: &Group, database: &Database) {
        while !self.replaced.is_cancelled() {
            // This must be known before the lease is read: a living agent may store one later.
            let orphaned = self.orphaned.is_cancelled();
            match database.files.lease() {
                Ok(None) if orphaned => return,
                Ok(Some(lease)) if self.is_due(&lease) => {
                    self.fence(name, group, database, lease).await
                }
                Ok(_) | Err(_) => {}
            }
            sleep(GUARD_POLL).await;
        }
    }

    fn is_due(&self, lease: &StoredLease) -> bool {
        let abandoned = self.orphaned.is_cancelled() && self.stop.is_cancelled();
        abandoned || lease.record.as_ref().is_none_or(|record| Clock.now() >= fence_at(record))
    }

    async fn fence(
        &self,
        group: &GroupName,
        parts: &Group,
        database: &Database,
        seen: StoredLease,
    ) {
        // An agent holds this lock only for a moment, unless it was paused in that moment.
        let _lock = timeout(GUARD_POLL * 2, acquire(|| database.files.lock_fence())).await;
        let lease = database.files.lease().unwrap_or(Some(seen));
        let Some(lease) = lease.filter(|lease| self.is_due(lease)) else { return };
        RunningHooks::kill_activation(&self.settings.data_dir, group);
        let time_limit = self.settings.first_fence;
        let order = HookOrder {
            group: group.clone(),
            hook: HookKind::Fence,
            epoch: None,
            reason: "no agent has renewed its lease",
            by: Clock.now() + time_limit,
        };
        let kill = CancellationToken::new();
        let fenced = super::within(
            time_limit,
            &kill,
            parts.run(order, database::Extent::OwnServer, PlannedStop::NotDone, kill.clone()),
        )
        .await;
        if !fenced {
            sleep(AGENT_ANSWER).await;
        } else if let Err(error) = database.files.note_fenced(&lease) {
            tracing::warn!(%group, "the guard cannot record its fence, and repeats it: {error}");
            sleep(AGENT_ANSWER).await;
        }
    }
}

/// Returns the time at which the guard fences. The agent goes first, but most of the time for
/// stopping is left to the guard.
fn fence_at(record: &LeaseRecord) -> Moment {
    let stop = record.stopped_by().since(record.stop_at());
    record.stop_at() + (stop / 5).min(GUARD_GRACE)
}
