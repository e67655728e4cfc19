//! Decides for how long a gateway injects the fault of a drill. The end needs no controller.
//!
//! | danger | protection |
//! |---|---|
//! | the controllers never withdraw the fault | it ends `for_ms` after it was first seen, on the clock of leases |
//! | a table repeats it | each drill is armed once |
//! | a restart or a takeover forgets that | only a process that saw the drill begin arms it |
//! | a stale controller tells of it long afterwards | it ends at `until` on the wall clock |
//! | the wall clock is wrong | that can only shorten it |

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use biplane_kernel::drill::limits;
use biplane_model::{DrillId, InjectedFault, Moment, RouteEntry, ServiceName};

/// The newest fault that a route has had.
#[derive(Clone, Copy, Debug)]
struct Seen {
    /// The generation of the route's epoch, since a restore may repeat the ids of drills.
    generation: u32,
    drill: DrillId,
    ends: Moment,
}

#[derive(Debug, Default)]
struct State {
    /// Whether a controller has sent the route to this process before.
    confirmed: bool,
    newest: Option<Seen>,
}

/// The end of the fault of one route.
#[derive(Debug, Default)]
pub(crate) struct FaultTimer(Mutex<State>);

impl FaultTimer {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Follows the route's entry after each table. `from_controller` is false for stored routes.
    pub(crate) fn follow(
        &self,
        route: &ServiceName,
        entry: &RouteEntry,
        from_controller: bool,
        now: Moment,
    ) {
        let mut state = self.state();
        let saw_it_begin = state.confirmed && from_controller;
        state.confirmed |= from_controller;
        let Some(fault) = &entry.fault else {
            state.newest.iter_mut().for_each(|seen| seen.ends = seen.ends.min(now));
            return;
        };
        let (generation, InjectedFault { drill, plane, percent, .. }) =
            (entry.epoch.generation, fault);
        if state.newest.is_some_and(|seen| (seen.generation, seen.drill) >= (generation, *drill)) {
            return;
        }
        let until = SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(fault.until.0));
        let left = until.and_then(|until| until.duration_since(SystemTime::now()).ok());
        let lasts = match left {
            _ if !saw_it_begin => {
                tracing::info!(%route, %drill, "a drill began before this process, which injects no fault for it");
                Duration::ZERO
            }
            None => {
                tracing::warn!(%route, %drill, "the fault of a drill is over by this host's clock, so it is not injected; check the clock");
                Duration::ZERO
            }
            Some(left) => {
                let lasts = left.min(Duration::from_millis(fault.for_ms)).min(limits::FAULT_MAX);
                let does = if fault.delay_ms.is_some() { "delays" } else { "fails" };
                tracing::warn!(%route, %drill, "a drill {does} {percent} % of the requests for {plane}, for at most {} s; `biplane drill abort` ends it", lasts.as_secs());
                lasts
            }
        };
        state.newest = Some(Seen { generation, drill: *drill, ends: now + lasts });
    }

    /// Returns the time for which the fault of this drill goes on, or `None` if it is over.
    pub(crate) fn left(&self, drill: DrillId, now: Moment) -> Option<Duration> {
        let seen = self.state().newest.filter(|seen| seen.drill == drill && now < seen.ends)?;
        Some(seen.ends.since(now))
    }
}
