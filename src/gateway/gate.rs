//! The gate that fences an exclusive group's traffic to one plane. It is open while this gateway
//! holds the lease. The lease's expiry is compared with a fresh clock reading before each chunk is
//! forwarded.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_model::{GroupName, Moment, PlaneName};
use tokio::sync::watch;

/// Reads the clock on which leases are measured.
pub(super) type Clock = Arc<dyn Fn() -> Moment + Send + Sync>;

/// The gate for one group and plane.
#[derive(Debug)]
pub(super) struct Gate {
    /// The lease's expiry, in microseconds on the lease clock. 0 while the gate is shut.
    until: AtomicU64,
    /// Incremented on each opening and shutting. Odd while the gate is open.
    turns: watch::Sender<u64>,
    inside: watch::Sender<usize>,
    /// The number of connections admitted while the group was shared. They need no lease.
    shared_passes: watch::Sender<usize>,
}

impl Gate {
    fn new() -> Self {
        let turns = watch::Sender::new(0);
        let inside = watch::Sender::new(0);
        Self { until: AtomicU64::new(0), turns, inside, shared_passes: watch::Sender::new(0) }
    }

    /// Returns whether traffic may pass at `now`.
    pub(super) fn is_open(&self, now: Moment) -> bool {
        now.as_micros() < self.until.load(Ordering::SeqCst)
    }

    const fn opens(turn: u64) -> bool {
        turn % 2 == 1
    }

    /// Opens the gate, or extends the opening, until `until`.
    pub(super) fn open(&self, until: Moment) {
        self.until.store(until.as_micros(), Ordering::SeqCst);
        self.turn(true);
    }

    /// Shuts the gate and revokes the `Pass` of every connection that it has admitted.
    pub(super) fn shut(&self) {
        self.until.store(0, Ordering::SeqCst);
        self.turn(false);
    }

    fn turn(&self, open: bool) {
        self.turns.send_if_modified(|turn| {
            let turns = Self::opens(*turn) != open;
            *turn += u64::from(turns);
            turns
        });
    }

    /// Waits until all passes are dropped. With `shared_passes`, which is for a group that has become
    /// exclusive, also waits for the connections admitted while it was shared.
    pub(super) async fn empty(&self, shared_passes: bool) {
        // Waiting cannot fail, because the senders live as long as the gate.
        let _ = self.inside.subscribe().wait_for(|inside| *inside == 0).await;
        if shared_passes {
            let _ = self.shared_passes.subscribe().wait_for(|count| *count == 0).await;
        }
    }

    /// Registers a connection of a shared group.
    pub(super) fn enter_shared(self: Arc<Self>) -> SharedPass {
        self.shared_passes.send_modify(|count| *count += 1);
        SharedPass(self)
    }

    /// Admits a connection if the gate is open or opens within `time_limit`.
    pub(super) async fn enter(self: &Arc<Self>, time_limit: Duration) -> Option<Pass> {
        let mut turns = self.turns.subscribe();
        let opened = turns.wait_for(|turn| Self::opens(*turn));
        tokio::time::timeout(time_limit, opened).await.ok()?.ok()?;
        // Count the connection before checking the gate, so that a later shutting waits for it.
        self.inside.send_modify(|inside| *inside += 1);
        let turn = *self.turns.borrow();
        let pass = Pass { gate: Arc::clone(self), turn };
        Self::opens(turn).then_some(pass)
    }
}

/// A guard that counts a connection admitted while the group is shared.
#[derive(Debug)]
pub(super) struct SharedPass(Arc<Gate>);

impl Drop for SharedPass {
    fn drop(&mut self) {
        self.0.shared_passes.send_modify(|count| *count = count.saturating_sub(1));
    }
}

/// A guard for a connection admitted under the lease. It is valid until the gate is next shut.
#[derive(Debug)]
pub(super) struct Pass {
    gate: Arc<Gate>,
    turn: u64,
}

impl Pass {
    /// Returns whether data may be forwarded at `now`.
    pub(super) fn allows(&self, now: Moment) -> bool {
        self.gate.is_open(now) && *self.gate.turns.borrow() == self.turn
    }

    /// Completes once the gate has been shut, even if it has reopened since.
    pub(super) async fn shut(&self) {
        let mut turns = self.gate.turns.subscribe();
        let _ = turns.wait_for(|turn| *turn != self.turn).await;
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.gate.inside.send_modify(|inside| *inside = inside.saturating_sub(1));
    }
}

/// All gates of a gateway, one for each group and plane.
#[derive(Debug, Default)]
pub(super) struct Gates(Mutex<BTreeMap<(GroupName, PlaneName), Arc<Gate>>>);

impl Gates {
    /// Returns the gate of a group and plane. A new gate is shut.
    pub(super) fn of(&self, group: &GroupName, plane: &PlaneName) -> Arc<Gate> {
        let mut gates = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let gate = gates.entry((group.clone(), plane.clone()));
        Arc::clone(gate.or_insert_with(|| Arc::new(Gate::new())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOON: Duration = Duration::from_millis(20);

    fn at(micros: u64) -> Moment {
        Moment::from_micros(micros)
    }

    #[tokio::test]
    async fn pass_is_valid_until_expiry_or_gate_is_shut() {
        let gate = Arc::new(Gate::new());
        assert!(gate.enter(SOON).await.is_none(), "it is shut in the beginning");
        gate.open(at(100));
        let pass = gate.enter(SOON).await.expect("it is open");
        assert!(pass.allows(at(99)) && !pass.allows(at(100)));
        gate.open(at(200));
        assert!(pass.allows(at(199)), "what is open may be open for longer");
        gate.shut();
        assert!(!pass.allows(at(1)));
        gate.open(at(300));
        assert!(!pass.allows(at(250)), "who was inside when it was shut stays outside");
        tokio::time::timeout(SOON, pass.shut()).await.expect("it was shut meanwhile");
    }

    #[tokio::test]
    async fn shut_gate_can_be_awaited_until_empty() {
        let gate = Arc::new(Gate::new());
        gate.open(at(100));
        let pass = gate.enter(SOON).await.expect("it is open");
        gate.shut();
        assert!(tokio::time::timeout(SOON, gate.empty(false)).await.is_err(), "one is inside");
        drop(pass);
        tokio::time::timeout(SOON, gate.empty(true)).await.expect("nobody is inside");
        // A connection admitted while the group was shared counts once the group is exclusive.
        let pass = Arc::clone(&gate).enter_shared();
        tokio::time::timeout(SOON, gate.empty(false)).await.expect("shared passes may stay");
        assert!(
            tokio::time::timeout(SOON, gate.empty(true)).await.is_err(),
            "a shared pass is held"
        );
        drop(pass);
        assert!(gate.enter(SOON).await.is_none());
        tokio::time::timeout(SOON, gate.empty(true))
            .await
            .expect("who was not let in does not count");
    }
}
