//! Carries out the steps that change a database server.

use std::panic::AssertUnwindSafe;
use std::sync::atomic::Ordering;

use biplane_database::{Engine, EngineError, Topology};
use biplane_io::telemetry::names::AGENT_HOOK_FAILURES;
use biplane_kernel::lease::HookKind;
use biplane_model::{DatabaseRole, Duty};
use futures_util::FutureExt as _;
use tokio_util::sync::CancellationToken;

use super::Database;
use crate::agent::hooks::HookOrder;
use crate::agent::locked;
use crate::clock::Clock;

const CANCELLED: &str = "it was cancelled, or did not end by its deadline";

/// The servers that a stop is for. They differ only in a site with an agent beside each of its servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::agent) enum Extent {
    OwnServer,
    Site,
}

impl Database {
    /// Runs a step until it ends or `kill` is cancelled. Returns whether it succeeded.
    pub(in crate::agent) async fn run(
        &self,
        order: HookOrder,
        extent: Extent,
        kill: CancellationToken,
    ) -> bool {
        let (hook, _running) = (order.hook, self.steps.read().await);
        let stops = matches!(hook, HookKind::Fence | HookKind::Deactivate);
        let adopted = self.is_adopted();
        if stops && !adopted {
            return true;
        }
        if hook == HookKind::Deactivate && !self.can(hook) {
            return false;
        }
        // `follow` is repeated until the standby streams, which after a first copy of files can take hours.
        let has_followed =
            self.has_followed.swap(false, Ordering::Relaxed) && hook == HookKind::Follow;
        let repeats = locked(&self.failure).as_ref().is_some_and(|(failed, _)| *failed == hook);
        if !repeats && !has_followed {
            tracing::info!(group = %self.group, hook = hook.as_str(), "{}", order.reason);
        }
        if stops && self.is_left_alone() && self.is_open() {
            self.note_interruption(true);
        }
        let result = match hook {
            HookKind::Activate if !adopted => {
                let adopted = kill.run_until_cancelled(self.adopt_primary()).await;
                adopted.unwrap_or_else(|| Err(CANCELLED.to_owned()))
            }
            HookKind::Activate | HookKind::Follow => self.start(order, &kill).await,
            _ => self.execute(order, extent, &kill).await,
        };
        let succeeded = result.is_ok();
        if hook == HookKind::Fence {
            *locked(&self.fence_error) = result.clone().err();
        }
        if succeeded && matches!(hook, HookKind::Activate | HookKind::Follow) {
            self.note_interruption(false);
        }
        self.has_followed.store(succeeded && hook == HookKind::Follow, Ordering::Relaxed);
        if !(succeeded && has_followed) {
            self.record_result(hook, result, !stops && !kill.is_cancelled());
        }
        succeeded
    }

    /// Returns whether the engine or a hook implements this step.
    pub(super) fn can(&self, hook: HookKind) -> bool {
        match &self.stores {
            // It falls back on the fence of a store that has no clean stop.
            Some(stores) => hook == HookKind::Deactivate || stores.can(hook),
            None => self.engine.is_some() || self.hooks.has(&self.group, hook),
        }
    }

    /// Returns whether a fence would stop a server. It must not delay that fence, so it does not ask the server.
    fn is_open(&self) -> bool {
        self.engine
            .as_ref()
            .and_then(|it| it.has_process())
            .unwrap_or_else(|| self.was_primary.load(Ordering::Relaxed))
    }

    /// Does not wait for the disk, which could delay a fence.
    fn note_interruption(&self, is_interrupted: bool) {
        let (files, group) = (self.files.clone(), self.group.clone());
        tokio::task::spawn_blocking(move || {
            if let Err(error) = files.set_interrupted(is_interrupted) {
                tracing::warn!(%group, "cannot change the file `interrupted` in data_dir: {error}");
            }
        });
    }

    pub(in crate::agent) fn is_adopted(&self) -> bool {
        self.cluster().is_some_and(|database| database.adopted) || self.files.is_adopted()
    }

    /// Takes over a primary as it is. Any other server is left alone, because the lease may be on
    /// the wrong plane.
    async fn adopt_primary(&self) -> Result<(), String> {
        self.lease.check_stored()?;
        let state = self.state().await;
        if state.role != DatabaseRole::Primary {
            let note = state.note.map(|note| format!(" ({note})")).unwrap_or_default();
            return Err(format!(
                "Biplane first needs a running primary, but this server's role is {}: start it, or start both agents and switch to the plane that has the primary{note}",
                state.role.as_str()
            ));
        }
        self.store_adoption().await?;
        tracing::info!(group = %self.group, "the running primary is adopted");
        Ok(())
    }

    /// Runs a step that may start the server.
    async fn start(&self, order: HookOrder, kill: &CancellationToken) -> Result<(), String> {
        let prepared = async {
            if order.hook == HookKind::Activate {
                self.lease.check_stored()?;
            }
            // The guard fences only a database that it knows to be adopted.
            self.store_adoption().await?;
            self.lease.await_fence().await
        };
        kill.run_until_cancelled(prepared).await.ok_or(CANCELLED)??;
        if Clock.now() >= order.by {
            return Err(CANCELLED.to_owned());
        }
        if !self.is_left_alone() {
            return self.execute(order, Extent::Site, kill).await;
        }
        // In a maintenance, the agent only undoes its own fence. The lease covers a start by the administrator.
        if order.hook == HookKind::Activate
            && (self.files.is_interrupted() || self.local_facts().awaits_opening)
        {
            self.execute(order, Extent::Site, kill).await?;
            if let Some(Err(error)) = self.engine.as_ref().map(|it| it.hand_over()) {
                tracing::warn!(group = %self.group, "the package may refuse to restart the server: {error}");
            }
        }
        Ok(())
    }

    async fn execute(
        &self,
        order: HookOrder,
        extent: Extent,
        kill: &CancellationToken,
    ) -> Result<(), String> {
        let discard = self.cluster().and_then(|database| database.discard);
        if let Some(engine) = &self.engine {
            self.stores.iter().for_each(|it| it.begin(&order));
            let step = self.engine_step(engine.as_ref(), &order, extent, discard.as_deref());
            // The state machine waits for the end of every step, even after a panic.
            let ended = kill.run_until_cancelled(AssertUnwindSafe(step).catch_unwind()).await;
            let ended =
                ended.ok_or(CANCELLED)?.map_err(|_| "it ended in a panic: this is a bug")?;
            return ended.map_err(|error| error.0);
        }
        if let Some(why) = self.unlisted_endpoint().filter(|_| order.hook == HookKind::Follow) {
            return Err(why.to_string());
        }
        let mut environment = self.environment();
        environment.extend(match order.hook {
            HookKind::Follow => Some(("BIPLANE_DISCARD", discard.unwrap_or_default())),
            HookKind::Synchronous => Some(("BIPLANE_SYNCHRONOUS", "on".to_owned())),
            HookKind::Asynchronous => Some(("BIPLANE_SYNCHRONOUS", "off".to_owned())),
            _ => None,
        });
        self.hooks.execute(order, environment, kill.clone()).await.into_result()
    }

    /// Logs the result of a step. If `lasting`, a failure is kept for the state's note, and is not
    /// logged again when it repeats.
    fn record_result(&self, hook: HookKind, result: Result<(), String>, lasting: bool) {
        let (group, name) = (&self.group, hook.as_str());
        let failure = result.err().map(|why| (hook, why));
        let repeats =
            lasting && std::mem::replace(&mut *locked(&self.failure), failure.clone()) == failure;
        let Some((_, why)) = failure else {
            tracing::info!(%group, hook = name, "ended well");
            return;
        };
        if !repeats {
            tracing::error!(%group, hook = name, "the step failed: {why}");
        }
        let group = group.to_string();
        metrics::counter!(AGENT_HOOK_FAILURES, "group" => group, "hook" => name).increment(1);
    }

    async fn engine_step(
        &self,
        engine: &dyn Engine,
        &HookOrder { hook, commits_wait, .. }: &HookOrder,
        extent: Extent,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        match hook {
            HookKind::Activate => {
                engine.activate(&Topology { commits_wait, ..self.topology_for_activation()? }).await
            }
            HookKind::Fence if extent == Extent::OwnServer => engine.fence_own().await,
            HookKind::Deactivate
                if extent == Extent::OwnServer && engine.local_facts().duty != Duty::Sole =>
            {
                engine.fence_own().await
            }
            // A clean stop has to write.
            HookKind::Deactivate if self.storage_concern().is_none() => engine.deactivate().await,
            HookKind::Deactivate | HookKind::Fence => engine.fence().await,
            HookKind::Follow => self.obey_and_follow(engine, &self.topology()?, discard).await,
            HookKind::Synchronous => engine.set_synchronous(true).await,
            HookKind::Asynchronous => engine.set_synchronous(false).await,
            HookKind::Check
            | HookKind::State
            | HookKind::Mark
            | HookKind::Start
            | HookKind::Stop => {
                Err(EngineError(format!("an engine has no step `{}`", hook.as_str())))
            }
        }
    }
}
