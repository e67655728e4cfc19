//! Carries out a step for one group: for its processes, for its stores, or for both in the right order.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_io::telemetry::names::AGENT_HOOK_FAILURES;
use biplane_kernel::lease::HookKind;
use biplane_model::GroupName;
use futures_util::future::OptionFuture;
use tokio_util::sync::CancellationToken;

use super::database::{Database, Extent};
use super::guard::GuardedLease;
use super::hooks::{HookOrder, HookRunner};
use super::units::Units;
use super::{locked, within};
use crate::clock::Clock;
use crate::config::AgentSettings;

/// The groups of an agent.
pub(super) type Groups = BTreeMap<GroupName, Arc<Group>>;

/// Time for the `fence` hook that clears up after a start or a planned stop that failed. The stop at the end of a lease
/// may wait behind it.
const CLEAR_UP: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Group {
    pub(super) database: Option<Arc<Database>>,
    pub(super) lease: Arc<GuardedLease>,
    processes: Option<Processes>,
    hooks: Arc<HookRunner>,
    /// The error of the last step for the processes.
    error: Mutex<Option<String>>,
    /// What the last step for the units was, and what it waits for.
    last_step: Mutex<HookKind>,
    progress: Mutex<String>,
}

/// The means that run a group's processes. A group whose hooks run a database has none.
#[derive(Debug)]
enum Processes {
    Units(Box<Units>),
    Hooks,
}

/// Opens the groups in `file` that `is_wanted`. This changes nothing on disk.
pub(super) fn open(
    file: &AgentSettings,
    hooks: &Arc<HookRunner>,
    is_wanted: impl Fn(&GroupName) -> bool,
) -> Groups {
    let group = |(name, own): (&GroupName, &crate::config::Hooks)| {
        let lease = Arc::new(GuardedLease::new(&file.data_dir, name));
        let processes = match file.applications.get(name).filter(|it| !it.units.is_empty()) {
            Some(settings) => {
                let others = file.applications.iter().filter(|(other, _)| *other != name);
                let of_stores = file.groups.keys().flat_map(|it| file.units_of_stores(it));
                let foreign =
                    of_stores.chain(others.flat_map(|(_, it)| it.units.clone())).collect();
                let units =
                    Units::new(name.clone(), settings.clone(), foreign, lease.files.directory());
                Some(Processes::Units(Box::new(units)))
            }
            None => (!own.activate.is_empty() && own.state.is_empty()).then_some(Processes::Hooks),
        };
        let database = Database::open(file, name, hooks, Arc::clone(&lease), None).map(Arc::new);
        (
            name.clone(),
            Arc::new(Group {
                database,
                lease,
                processes,
                hooks: Arc::clone(hooks),
                error: Mutex::default(),
                last_step: Mutex::new(HookKind::Check),
                progress: Mutex::default(),
            }),
        )
    };
    file.groups.iter().filter(|(name, _)| is_wanted(name)).map(group).collect()
}

/// What a stop of the group has to do about its processes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    All,
    /// A planned move has stopped them already.
    Done,
    /// They ran before their first agent, and are left alone.
    Spared,
}

impl Group {
    pub(super) fn error(&self) -> Option<String> {
        locked(&self.error).clone()
    }

    /// Returns why a fence has failed, or what it waits for.
    pub(super) fn fence_error(&self) -> Option<String> {
        let awaited =
            self.units().map(|_| locked(&self.progress).clone()).filter(|it| !it.is_empty());
        let of_store = self.database.as_ref().and_then(|it| it.fence_error());
        of_store.or(awaited).or_else(|| self.error())
    }

    /// Returns why the processes could not start here.
    pub(super) fn problem(&self) -> Option<String> {
        self.units()?.problem()
    }

    pub(super) fn units(&self) -> Option<&Units> {
        match self.processes.as_ref()? {
            Processes::Units(units) => Some(units),
            Processes::Hooks => None,
        }
    }

    /// Runs until the future is dropped.
    pub(super) async fn keep_tending(self: Arc<Self>) {
        if let Some(units) = self.units() {
            units.keep_tending().await;
        }
    }

    /// Returns what the guard has to stop. Until a database is adopted, the lease may be on the wrong plane.
    pub(super) fn stop_under_lease(&self) -> Stop {
        if self.database.is_some() { self.stop_without_lease() } else { Stop::All }
    }

    /// Returns what an agent that cannot start has to stop.
    pub(super) fn stop_without_lease(&self) -> Stop {
        let is_adopted = self.database.as_ref().is_some_and(|it| it.is_adopted());
        if self.units().is_some_and(|it| !it.is_taken()) && !is_adopted {
            Stop::Spared
        } else {
            Stop::All
        }
    }

    /// Runs a step until it ends or `kill` is cancelled, and returns whether it succeeded.
    pub(super) async fn run(
        &self,
        order: HookOrder,
        extent: Extent,
        stop: Stop,
        kill: CancellationToken,
    ) -> bool {
        let is_stopped = stop == Stop::Done;
        if stop == Stop::Spared && matches!(order.hook, HookKind::Deactivate | HookKind::Fence) {
            let Some(database) = &self.database else { return true };
            return database.run(order, extent, kill).await;
        }
        if self.database.is_none() && order.hook == HookKind::Activate {
            let guarded = kill.run_until_cancelled(self.lease.await_guard()).await;
            if let Err(why) = guarded.unwrap_or_else(|| Err("its lease has ended".to_owned())) {
                tracing::error!(group = %order.group, "the service is not started: {why}");
                return false;
            }
        }
        if let Some(database) = self.database.as_ref().filter(|_| order.hook == HookKind::Start) {
            let prepare = async {
                let _frozen = OptionFuture::from(self.units().map(Units::freeze_if_adopted)).await;
                database.prepare_start().await
            };
            let prepared = kill.run_until_cancelled(prepare).await;
            if let Err(why) =
                prepared.unwrap_or_else(|| Err("its files were not ready in time".to_owned()))
            {
                *locked(&self.error) = Some(why);
                return false;
            }
        }
        let is_for_processes =
            matches!(order.hook, HookKind::Start | HookKind::Stop | HookKind::Check);
        let Some(database) = self.database.as_ref().filter(|_| !is_for_processes) else {
            return (is_stopped && order.hook == HookKind::Deactivate)
                || self.run_processes(order, kill).await;
        };
        let fence = HookOrder { hook: HookKind::Fence, ..order.clone() };
        match order.hook {
            // It runs beside the other steps, so the state machine does not kill it.
            HookKind::Asynchronous => {
                within(
                    order.by.since(Clock.now()),
                    &kill,
                    database.run(order, extent, kill.clone()),
                )
                .await
            }
            _ if self.processes.is_none() => database.run(order, extent, kill).await,
            // Neither may wait for the other, because only a second is left.
            HookKind::Fence => {
                let (processes, stores) = tokio::join!(
                    self.run_processes(fence, kill.clone()),
                    database.run(order, extent, kill)
                );
                database.on_processes_stopped().await;
                processes && stores
            }
            // The stores get most of the time, because only their clean stop loses nothing.
            HookKind::Deactivate => {
                let hurried = kill.child_token();
                let graceful = self.run_processes(order.clone(), hurried.clone());
                let has_stopped = is_stopped
                    || within(order.by.since(Clock.now()) / 3, &hurried, graceful).await
                    || self.run_processes(fence, kill.clone()).await;
                has_stopped && database.run(order, extent, kill).await
            }
            _ => database.run(order, extent, kill).await,
        }
    }

    async fn run_processes(&self, order: HookOrder, kill: CancellationToken) -> bool {
        let hook = order.hook;
        let result = match self.units() {
            // `Start` follows.
            Some(_) if hook == HookKind::Activate => return true,
            Some(units) if hook != HookKind::Check || !self.hooks.has(&order.group, hook) => {
                self.run_units(units, order, kill).await
            }
            Some(units) => kill
                .run_until_cancelled(units.restore())
                .await
                .unwrap_or(Ok(()))
                .and(self.run_hook(order, kill).await),
            None => self.run_hook(order, kill).await,
        };
        let succeeded = result.is_ok();
        if hook != HookKind::Deactivate {
            *locked(&self.error) = result.err();
        }
        succeeded
    }

    async fn run_hook(&self, order: HookOrder, kill: CancellationToken) -> Result<(), String> {
        let hook = match order.hook {
            HookKind::Start => HookKind::Activate,
            HookKind::Stop if self.hooks.has(&order.group, HookKind::Deactivate) => {
                HookKind::Deactivate
            }
            HookKind::Stop => HookKind::Fence,
            hook => hook,
        };
        // A hook that is not configured cannot confirm anything, so it counts as failed.
        if !self.hooks.has(&order.group, hook) {
            return Err(format!("there is no hook `{}`", hook.as_str()));
        }
        // Hooks know a planned stop by the reason that it had before it came ahead of the fence.
        let reason =
            if order.hook == HookKind::Stop { "the group is fenced" } else { order.reason };
        let end = self.hooks.run(HookOrder { hook, reason, ..order.clone() }, kill).await;
        if end.well {
            return Ok(());
        }
        // The lease goes on, and the next start must not find half of the service.
        if matches!(order.hook, HookKind::Start | HookKind::Stop) {
            let fence =
                HookOrder { hook: HookKind::Fence, reason, by: Clock.now() + CLEAR_UP, ..order };
            let kill = CancellationToken::new();
            within(CLEAR_UP, &kill, self.hooks.run(fence, kill.clone())).await;
        }
        let last_line =
            end.said.lines().next_back().map(|it| format!(": {it}")).unwrap_or_default();
        Err(format!("the hook `{}` failed ({}){last_line}", hook.as_str(), end.how))
    }

    async fn run_units(
        &self,
        units: &Units,
        order: HookOrder,
        kill: CancellationToken,
    ) -> Result<(), String> {
        let HookOrder { group, hook, reason, .. } = order;
        let (name, repeats) = (hook.as_str(), self.error().is_some());
        if hook != HookKind::Check
            && !(repeats && hook != HookKind::Stop && hook == *locked(&self.last_step))
        {
            tracing::info!(%group, hook = name, "units: {reason}");
        }
        *locked(&self.last_step) = hook;
        let progress = &self.progress;
        *locked(progress) = "the units did not finish in time".to_owned();
        let step = async {
            match hook {
                HookKind::Start => units.start(progress).await,
                HookKind::Stop | HookKind::Deactivate => units.stop(progress).await,
                HookKind::Check => units.restore().await.and(units.check().await),
                _ => units.kill(progress).await,
            }
        };
        let result =
            kill.run_until_cancelled(step).await.unwrap_or_else(|| Err(locked(progress).clone()));
        match &result {
            Ok(()) if hook == HookKind::Check => {}
            Ok(()) => {
                locked(progress).clear();
                tracing::info!(%group, hook = name, "units: ended well");
            }
            Err(why) => {
                if self.error().as_ref() != Some(why) {
                    tracing::error!(%group, hook = name, "units: {why}");
                }
                metrics::counter!(AGENT_HOOK_FAILURES, "group" => group.to_string(), "hook" => name).increment(1);
            }
        }
        result
    }
}
