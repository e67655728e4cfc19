//! The guard: a second process, which stops a service at the end of its lease if no agent does. It lets the service
//! run while its agent restarts, and covers an agent that is killed, hangs or cannot start.
//!
//! The guard reads the leases that the agent stores, and uses no network. It never races with an
//! agent that starts the service:
//!
//! - An agent adopts a service only before the lease's `stop_at`. The guard fences only after it.
//! - The guard fences under a lock, and reads the lease again once it has that lock. An agent
//!   stores its new lease, and then waits until the lock is free, before it starts the service.
//!
//! Each agent starts its own guard, which watches at once. The previous one leaves each group when it sees that the
//! new agent has renewed the lease, so it still ends that of a group which has left `agent.toml`.
//!
//! Under systemd, the guard has a unit of its own, which expires with the leases: see `unit`.

mod keeper;
mod stored;
mod unit;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_io::agent::{FileLock, RunningHooks, StoredLease, process};
use biplane_kernel::lease::{HookKind, LeaseRecord};
use biplane_model::{GroupName, Moment};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

pub(super) use self::keeper::GuardKeeper;
pub(super) use self::stored::GuardedLease;
use super::database::Extent;
use super::group::Group;
use super::hooks::{HookOrder, HookRunner};
use super::locked;
use crate::clock::Clock;
use crate::config::AgentSettings;
use crate::limits::{AGENT_ANSWER, GUARD_GRACE, GUARD_POLL, GUARD_REPLACED, LOCK_POLL};
use crate::service;

/// The file in `data_dir` that the guard in charge locks.
const LOCK: &str = "guard.lock";
/// The file in `data_dir` that a new guard locks until it is in charge.
const NEXT_LOCK: &str = "next-guard.lock";

/// The time after which systemd replaces a silent guard: during a fence, and at most.
const EXPIRY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(3));
/// Time that a guard has to begin a fence that is due.
const TO_BEGIN: Duration = Duration::from_millis(100);

/// What a guard reads from its standard input.
#[derive(Debug, Serialize, Deserialize)]
pub struct GuardInput {
    /// The text of `agent.toml`. The file may have changed since the agent read it.
    pub text: String,
    /// The agent's process, and the time at which it began.
    pid: u32,
    began: u64,
}

/// Returns whether a guard watches the leases in `data_dir`.
pub(super) fn runs(data_dir: &Path) -> bool {
    [NEXT_LOCK, LOCK].iter().any(|name| FileLock::is_taken(&data_dir.join(name)))
}

/// Runs the guard, until another one has taken over, or until its agent has exited and no service runs.
///
/// Once `stop` is cancelled, it waits a moment for another guard. If none comes, it stops the services without waiting
/// for their leases to end.
pub async fn run_guard(settings: AgentSettings, input: &GuardInput, stop: CancellationToken) {
    let settings = Arc::new(settings);
    let hooks = Arc::new(HookRunner::unrecorded(Arc::clone(&settings)));
    let groups = super::group::open(&settings, &hooks, |_| true);
    let guard = Guard {
        settings: &settings,
        agent: input,
        standing: Mutex::new(Standing::InCharge),
        due: Mutex::default(),
    };
    let watches = groups.iter().map(|(name, group)| guard.watch(name, group));
    tokio::select! {
        biased;
        () = guard.stay_in_charge(&stop) => {}
        _ = futures_util::future::join_all(watches) => {}
        () = guard.keep_unit_alive() => {}
    }
}

async fn acquire(take: impl Fn() -> io::Result<Option<FileLock>>) -> FileLock {
    loop {
        if let Ok(Some(lock)) = take() {
            return lock;
        }
        sleep(LOCK_POLL).await;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    InCharge,
    /// It was asked to stop, and waits for another guard.
    Leaving,
    Replaced,
    /// It was asked to stop, and no other guard has come.
    Abandoned,
}

struct Guard<'a> {
    settings: &'a AgentSettings,
    agent: &'a GuardInput,
    standing: Mutex<Standing>,
    /// The time at which each stored lease must be enforced.
    due: Mutex<BTreeMap<GroupName, Moment>>,
}

impl Guard<'_> {
    /// Takes over from the previous guard, and gives way to the next. Never returns.
    async fn stay_in_charge(&self, stop: &CancellationToken) {
        let data_dir = &self.settings.data_dir;
        let (lock, next) = (data_dir.join(LOCK), data_dir.join(NEXT_LOCK));
        let until_replaced = async {
            let waiting = acquire(|| FileLock::try_take(&next)).await;
            service::ready();
            let _in_charge = acquire(|| FileLock::try_take(&lock)).await;
            drop(waiting);
            // An agent also takes the lock for a moment, to test it. A new guard keeps it.
            let mut seen = 0;
            while seen < 3 {
                sleep(if seen == 0 { GUARD_POLL } else { LOCK_POLL }).await;
                seen = if FileLock::is_taken(&next) { seen + 1 } else { 0 };
            }
        };
        if stop.run_until_cancelled(until_replaced).await.is_some() {
            *locked(&self.standing) = Standing::Replaced;
            stop.cancelled().await;
        }
        *locked(&self.standing) = Standing::Leaving;
        let is_replaced = GuardKeeper::await_guard(data_dir, GUARD_REPLACED).await;
        *locked(&self.standing) =
            if is_replaced { Standing::Replaced } else { Standing::Abandoned };
        std::future::pending().await
    }

    /// Has systemd end this process if it is silent when a lease must be enforced. Never returns.
    async fn keep_unit_alive(&self) {
        let mut expires = Moment::ZERO;
        while service::watched_every().is_some() {
            let now = Clock.now();
            let due = locked(&self.due).values().min().copied().unwrap_or(Moment::NEVER);
            let ahead = due.since(now).min(EXPIRY.1);
            let left = if ahead.is_zero() { EXPIRY.0 } else { ahead + TO_BEGIN };
            if expires.since(now) < 2 * EXPIRY.0 || now + left < expires {
                service::alive_for(left);
                expires = now + left;
            }
            sleep((left - TO_BEGIN).min(EXPIRY.0 / 3)).await;
        }
        std::future::pending().await
    }

    async fn watch(&self, name: &GroupName, group: &Group) {
        let (mut when_replaced, mut last_read) = (None, None);
        loop {
            // This must be known before the lease is read: a living agent may store one later.
            let standing = *locked(&self.standing);
            let is_needed =
                standing == Standing::InCharge && process::lives(self.agent.pid, self.agent.began);
            let lease = match group.lease.files.lease() {
                Ok(None) if !is_needed => break,
                Ok(lease) => lease,
                // A disk that fails does not prolong a lease.
                Err(_) => last_read,
            };
            last_read = lease.clone();
            let due = lease.as_ref().map_or(Moment::NEVER, |it| self.due(it));
            if standing == Standing::Replaced
                && (due == Moment::NEVER
                    || *when_replaced.get_or_insert_with(|| lease.clone()) != lease)
            {
                break;
            }
            locked(&self.due).insert(name.clone(), due);
            if let Some(lease) = lease.filter(|_| due <= Clock.now()) {
                self.fence(name, group, lease).await;
            }
            // Tokio's timers do not count time in suspend, but leases do.
            sleep(due.since(Clock.now()).clamp(LOCK_POLL / 10, GUARD_POLL)).await;
        }
        locked(&self.due).remove(name);
    }

    fn due(&self, lease: &StoredLease) -> Moment {
        let is_abandoned = *locked(&self.standing) == Standing::Abandoned;
        lease.record.as_ref().filter(|_| !is_abandoned).map_or(Moment::ZERO, fence_at)
    }

    async fn fence(&self, name: &GroupName, group: &Group, seen: StoredLease) {
        let files = &group.lease.files;
        // An agent holds this lock only for a moment, unless it was paused in that moment.
        let _lock = timeout(LOCK_POLL * 2, acquire(|| files.lock_fence())).await;
        let lease = files.lease().unwrap_or(Some(seen));
        let Some(lease) = lease.filter(|lease| self.due(lease) <= Clock.now()) else { return };
        RunningHooks::kill_activation(&self.settings.data_dir, name);
        let time_limit = self.settings.first_fence;
        // The units that a hook waits for must be killed before the lease ends.
        let in_time = lease
            .record
            .as_ref()
            .map_or(Moment::ZERO, LeaseRecord::stopped_by)
            .max(Clock.now() + AGENT_ANSWER);
        let order = HookOrder {
            group: name.clone(),
            hook: HookKind::Fence,
            epoch: None,
            reason: "no agent has renewed its lease",
            by: in_time.min(Clock.now() + time_limit),
            commits_wait: false,
        };
        let kill = CancellationToken::new();
        let stop = group.stop_under_lease();
        if !super::within(
            time_limit,
            &kill,
            group.run(order, Extent::OwnServer, stop, kill.clone()),
        )
        .await
        {
            sleep(AGENT_ANSWER).await;
        } else if let Err(error) = files.note_fenced(&lease) {
            tracing::warn!(group = %name, "the guard cannot record its fence, and repeats it: {error}");
            sleep(AGENT_ANSWER).await;
        }
    }
}

/// Returns the time at which the guard fences. The agent goes first, but most of the time for
/// stopping is left to the guard.
fn fence_at(record: &LeaseRecord) -> Moment {
    if record.stopped_by() == Moment::NEVER {
        return Moment::NEVER;
    }
    let stop = record.stopped_by().since(record.stop_at());
    record.stop_at() + (stop / 5).min(GUARD_GRACE)
}
