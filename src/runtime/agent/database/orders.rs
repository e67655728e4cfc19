//! Carries out operators' orders, and the engine's upkeep while there is no maintenance.

use std::sync::Arc;

use biplane_database::{Engine, EngineError, Topology};
use biplane_kernel::lease::{DatabaseOrder, OrderKind};
use tokio::time::sleep;

use super::Database;
use crate::agent::locked;
use crate::limits::{AGENT_POLL_EVERY, TEND_EVERY};

impl Database {
    /// Returns the order for this server, unless it has been carried out.
    pub(super) fn open_order(&self) -> Option<DatabaseOrder> {
        let order = self.cluster()?.order?;
        (order.is_for(&self.plane) && *locked(&self.obeyed) != Some(order.index)).then_some(order)
    }

    pub(super) fn is_left_alone(&self) -> bool {
        self.cluster().is_some_and(|database| database.leaves_alone(&self.plane))
    }

    /// Returns whether a primary runs a replaced program, and a planned move could restart it as the standby.
    pub(in crate::agent) fn needs_move_for_update(&self) -> bool {
        let is_active =
            self.entry.borrow().as_ref().is_some_and(|it| it.plane.as_ref() == Some(&self.plane));
        is_active
            && self.cluster().is_some_and(|it| it.order.is_none())
            && self.engine.as_ref().is_some_and(|it| it.runs_replaced_program())
    }

    /// Makes the server a standby, after an ordered restart or rebuild. An order that fails does not
    /// keep the standby down, and is tried again with the next `follow`.
    pub(super) async fn obey_and_follow(
        &self,
        engine: &dyn Engine,
        topology: &Topology,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        let order = self.open_order().filter(|it| it.kind != OrderKind::Maintenance);
        let mut obeyed = Ok(());
        if let Some(DatabaseOrder { index, kind, .. }) = order {
            tracing::info!(group = %self.group, "an operator has ordered a {}", kind.as_str());
            obeyed = match kind {
                OrderKind::Rebuild => engine.give_up_data(topology, discard).await,
                OrderKind::Restart | OrderKind::Maintenance => engine.stop_standby().await,
            };
            if obeyed.is_ok() {
                *locked(&self.obeyed) = Some(index);
            }
        }
        engine.follow(topology, discard).await.and(obeyed)
    }

    /// Runs until the future is dropped.
    pub(in crate::agent) async fn keep_tending(self: Arc<Self>) {
        let (mut changes, mut last_failure) = (self.entry.subscribe(), None);
        loop {
            changes.mark_unchanged();
            let rounds = async {
                loop {
                    let failure = self.tend().await.err();
                    if let Some(why) = failure.as_ref().filter(|_| failure != last_failure) {
                        tracing::warn!(group = %self.group, "the server's upkeep failed: {why}");
                    }
                    last_failure = failure;
                    sleep(TEND_EVERY).await;
                }
            };
            tokio::select! {
                () = rounds => {}
                // The sender lives as long as `self`.
                _ = changes.changed() => {}
            }
        }
    }

    async fn tend(&self) -> Result<(), EngineError> {
        let Some(entry) = self.entry.borrow().clone() else { return Ok(()) };
        if let Some(order) = self.open_order().filter(|it| it.kind == OrderKind::Maintenance) {
            // The state machine cancels `follow`. The order is confirmed only when it has ended.
            while self.steps.try_write().is_err() {
                sleep(AGENT_POLL_EVERY).await;
            }
            if entry.plane.as_ref() == Some(&self.plane) {
                self.engine.iter().try_for_each(|engine| engine.hand_over())?;
            }
            *locked(&self.obeyed) = Some(order.index);
        }
        let is_due = entry.fence.is_none() && entry.database.is_some_and(|it| it.adopted);
        let Some(engine) = self.engine.as_ref().filter(|_| is_due) else { return Ok(()) };
        let bounded = engine.enforce_bounds().await;
        match self
            .topology()
            .ok()
            .filter(|_| !self.is_left_alone() && self.steps.try_write().is_ok())
        {
            // `follow` starts it again. A fence changes the entry, which ends this wait.
            Some(_)
                if entry.plane.as_ref() != Some(&self.plane) && engine.runs_replaced_program() =>
            {
                tracing::info!(group = %self.group, "the standby is restarted, because an update has replaced its program");
                engine.stop_standby().await.and(bounded)
            }
            Some(topology) => engine.tend(&topology).await.and(bounded),
            None => bounded,
        }
    }
}
