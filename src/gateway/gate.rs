//! The way to one plane for an exclusive group. It is open while this gateway holds the lease, and what is open says until when:
//! that is looked at, on a clock that was just read, before each piece is passed on.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_kernel::domain::{GroupName, Moment, PlaneName};
use tokio::sync::watch;

/// Reads the clock that leases go by.
pub(super) type Clock = Arc<dyn Fn() -> Moment + Send + Sync>;

/// One way.
#[derive(Debug)]
pub(super) struct Gate {
    /// In microseconds of the clock that leases go by; 0 while it is shut.
    until: AtomicU64,
    /// Counts its openings and shuttings; it is open at odd numbers.
    turns: watch::Sender<u64>,
    inside: watch::Sender<usize>,
    /// Those that pass while the group is shared: they need no leave.
    guests: watch::Sender<usize>,
}

impl Gate {
    fn new() -> Self {
        let (turns, inside) = (watch::Sender::new(0), watch::Sender::new(0));
        Self { until: AtomicU64::new(0), turns, inside, guests: watch::Sender::new(0) }
    }

    /// Whether somebody may pass at this moment.
    pub(super) fn is_open(&self, now: Moment) -> bool {
        now.as_micros() < self.until.load(Ordering::SeqCst)
    }

    const fn opens(turn: u64) -> bool {
        turn % 2 == 1
    }

    /// Open until then.
    pub(super) fn open(&self, until: Moment) {
        self.until.store(until.as_micros(), Ordering::SeqCst);
        self.turn(true);
    }

    /// Nobody passes any more.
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

    /// Waits until nobody is inside: of a group that is exclusive now no guest either, who came when it was shared.
    pub(super) async fn empty(&self, guests: bool) {
        // The senders live as long as the gate.
        let _ = self.inside.subscribe().wait_for(|inside| *inside == 0).await;
        if guests {
            let _ = self.guests.subscribe().wait_for(|guests| *guests == 0).await;
        }
    }

    /// Lets one in while the group is shared.
    pub(super) fn welcome(self: Arc<Self>) -> Guest {
        self.guests.send_modify(|guests| *guests += 1);
        Guest(self)
    }

    /// Lets one in when it is open, or opens within this time.
    pub(super) async fn enter(self: &Arc<Self>, patience: Duration) -> Option<Pass> {
        let mut turns = self.turns.subscribe();
        let opened = turns.wait_for(|turn| Self::opens(*turn));
        tokio::time::timeout(patience, opened).await.ok()?.ok()?;
        // Counted before it is looked at: whoever shuts the gate afterwards waits for this one.
        self.inside.send_modify(|inside| *inside += 1);
        let turn = *self.turns.borrow();
        let pass = Pass { gate: Arc::clone(self), turn };
        Self::opens(turn).then_some(pass)
    }
}

/// Somebody who passes while the group is shared.
#[derive(Debug)]
pub(super) struct Guest(Arc<Gate>);

impl Drop for Guest {
    fn drop(&mut self) {
        self.0.guests.send_modify(|guests| *guests = guests.saturating_sub(1));
    }
}

/// Somebody who is inside.
#[derive(Debug)]
pub(super) struct Pass {
    gate: Arc<Gate>,
    turn: u64,
}

impl Pass {
    /// Whether something may be passed on at this moment.
    pub(super) fn allows(&self, now: Moment) -> bool {
        self.gate.is_open(now) && *self.gate.turns.borrow() == self.turn
    }

    /// Ends when the gate is shut, though it may have been opened again.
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

/// All ways of a gateway: as many as it has exclusive groups and planes.
#[derive(Debug, Default)]
pub(super) struct Gates(Mutex<BTreeMap<(GroupName, PlaneName), Arc<Gate>>>);

impl Gates {
    /// The way of a group to a plane; shut, where nobody has opened it.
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
    async fn one_is_let_in_while_it_is_open_and_passes_nothing_after_its_time_nor_after_it_was_shut()
     {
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
    async fn whoever_shuts_it_can_wait_until_all_are_out() {
        let gate = Arc::new(Gate::new());
        gate.open(at(100));
        let pass = gate.enter(SOON).await.expect("it is open");
        gate.shut();
        assert!(tokio::time::timeout(SOON, gate.empty(false)).await.is_err(), "one is inside");
        drop(pass);
        tokio::time::timeout(SOON, gate.empty(true)).await.expect("nobody is inside");
        // Who came while the group was shared counts as soon as it is exclusive.
        let guest = Arc::clone(&gate).welcome();
        tokio::time::timeout(SOON, gate.empty(false)).await.expect("guests may stay");
        assert!(tokio::time::timeout(SOON, gate.empty(true)).await.is_err(), "a guest is there");
        drop(guest);
        assert!(gate.enter(SOON).await.is_none());
        tokio::time::timeout(SOON, gate.empty(true))
            .await
            .expect("who was not let in does not count");
    }
}
