//! One thing after the other: nothing is told to the kernel before what was told it before has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_kernel::domain::{Epoch, Moment, labelled};
use biplane_kernel::lease::{Holder, Renewal};
use tokio::sync::{mpsc, oneshot};

use super::limits::{EARLY, GATE_ORDERS};
use super::pass::{GateSettings, Pass, Protocol, Way};
use super::program::Nft;
use super::slots::Slots;
use super::text::{self, Number};

/// Reads the clock that leases go by.
type Clock = Arc<dyn Fn() -> Moment + Send + Sync>;

/// Why the kernel was not told.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the packet-filter fence (kernel_gate) failed: {0}; it needs nftables and CAP_NET_ADMIN, and no lease is renewed until it works"
)]
pub struct GateError(String);

labelled! {
    /// How one way stands, for people.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GateStatus {
        /// Packets pass.
        Open = "open",
        /// None pass.
        Closed = "closed",
        /// The kernel was told something last, and did not take it; what it had runs out.
        Failed = "failed",
    }
}

/// What is to be done.
enum Order {
    Make(oneshot::Sender<Result<(), GateError>>),
    Arm(Vec<Renewal>, oneshot::Sender<Vec<Renewal>>),
    Grant(Vec<Renewal>, oneshot::Sender<Vec<Renewal>>),
    Close(Way, oneshot::Sender<Result<(), GateError>>),
}

/// The gate of one holder. Copies are the same gate; it stays shut in the kernel when all are gone.
#[derive(Clone)]
pub struct KernelGate {
    orders: mpsc::Sender<Order>,
    ways: Arc<Mutex<Ways>>,
    clock: Clock,
}

impl std::fmt::Debug for KernelGate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KernelGate").finish_non_exhaustive()
    }
}

/// All ways, and whether the kernel took what it was told last.
#[derive(Debug, Default)]
struct Ways {
    all: BTreeMap<Way, Known>,
    failed: bool,
    failures: u64,
}

#[derive(Debug)]
struct Known {
    number: Number,
    protocols: Vec<Protocol>,
    slots: Slots,
    /// What was started since it was closed: it has stopped before packets pass for another epoch.
    acts: Option<Epoch>,
}

impl KernelGate {
    /// The gate of this process; nothing is told the kernel before [`Self::make`]. Needs a tokio runtime.
    pub fn start(
        settings: &GateSettings,
        holder: &Holder,
        clock: impl Fn() -> Moment + Send + Sync + 'static,
    ) -> Self {
        let mut ways = Ways::default();
        for pass in &settings.passes {
            let number = ways.all.len();
            let new = || Known { number, protocols: Vec::new(), slots: Slots::new(), acts: None };
            let known = ways.all.entry(pass.way.clone()).or_insert_with(new);
            if !known.protocols.contains(&pass.protocol) {
                known.protocols.push(pass.protocol);
            }
        }
        let numbered = |pass: &Pass| Some((ways.all.get(&pass.way)?.number, pass.clone()));
        let passes = settings.passes.iter().filter_map(numbered).collect();
        let prefix = text::prefix(holder.name.as_str());
        let (orders, queue) = mpsc::channel(GATE_ORDERS);
        let (ways, clock): (_, Clock) = (Arc::new(Mutex::new(ways)), Arc::new(clock));
        let worker = Worker {
            nft: Nft(settings.nft.clone()),
            table: format!("{prefix}{:?}", holder.run),
            prefix,
            passes,
            made: false,
            ways: Arc::clone(&ways),
            clock: Arc::clone(&clock),
        };
        tokio::spawn(worker.run(queue));
        Self { orders, ways, clock }
    }

    /// Has the kernel drop all packets of these ways until a lease is granted. Before anything is held.
    ///
    /// # Errors
    /// When the kernel does not.
    pub async fn make(&self) -> Result<(), GateError> {
        let gone = || Err(GateError("it has ended".to_owned()));
        self.ask(Order::Make).await.unwrap_or_else(gone)
    }

    /// Before renewals leave: gives those that may. The others must not be sent: the kernel did not take them, or the way was not
    /// closed since something was started at another epoch.
    pub async fn arm(&self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        self.ask(|answer| Order::Arm(renewals, answer)).await.unwrap_or_default()
    }

    /// Renewals were granted: gives those for which packets pass now. The others count for nothing.
    pub async fn grant(&self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        self.ask(|answer| Order::Grant(renewals, answer)).await.unwrap_or_default()
    }

    /// Something is started at this epoch: until the way is closed, packets pass for no other.
    pub fn starts(&self, way: &Way, epoch: Option<Epoch>) {
        if let Some(known) = locked(&self.ways).all.get_mut(way) {
            known.acts = epoch;
        }
    }

    /// Nothing passes any more; no grant that is under way changes that.
    ///
    /// # Errors
    /// When the kernel does not take it, and what it has has not run out.
    pub async fn close(&self, way: Way) -> Result<(), GateError> {
        let gone = || Err(GateError("it has ended".to_owned()));
        self.ask(|answer| Order::Close(way, answer)).await.unwrap_or_else(gone)
    }

    async fn ask<T>(&self, order: impl FnOnce(oneshot::Sender<T>) -> Order) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        self.orders.send(order(answer)).await.ok()?;
        answered.await.ok()
    }

    /// How a way stands; none where it is not gated.
    pub fn status(&self, way: &Way) -> Option<GateStatus> {
        let ways = locked(&self.ways);
        let known = ways.all.get(way)?;
        Some(match () {
            () if ways.failed => GateStatus::Failed,
            () if known.slots.is_open((self.clock)()) => GateStatus::Open,
            () => GateStatus::Closed,
        })
    }

    /// All ways, and whether packets pass there.
    pub fn ways(&self) -> Vec<(Way, bool)> {
        let now = (self.clock)();
        let ways = locked(&self.ways);
        ways.all.iter().map(|(way, known)| (way.clone(), known.slots.is_open(now))).collect()
    }

    /// How often the kernel did not take what it was told.
    pub fn failures(&self) -> u64 {
        locked(&self.ways).failures
    }
}

fn locked(ways: &Mutex<Ways>) -> std::sync::MutexGuard<'_, Ways> {
    ways.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Who tells the kernel.
struct Worker {
    nft: Nft,
    /// Of this process alone: what a process before it still has under way finds no table.
    table: String,
    prefix: String,
    passes: Vec<(Number, Pass)>,
    made: bool,
    ways: Arc<Mutex<Ways>>,
    clock: Clock,
}

/// A way's slot that is to be armed, or was.
struct Aim {
    renewal: Renewal,
    way: Way,
    slot: usize,
}

impl Worker {
    /// Whoever asks may have gone away: what was begun is ended all the same.
    async fn run(mut self, mut queue: mpsc::Receiver<Order>) {
        while let Some(order) = queue.recv().await {
            match order {
                Order::Make(answer) => {
                    let made = self.make().await;
                    let _ = answer.send(made);
                }
                Order::Arm(renewals, answer) => {
                    let armed = self.arm(renewals).await;
                    let _ = answer.send(armed);
                }
                Order::Grant(renewals, answer) => {
                    let granted = self.grant(renewals).await;
                    let _ = answer.send(granted);
                }
                Order::Close(way, answer) => {
                    let closed = self.close(&way).await;
                    let _ = answer.send(closed);
                }
            }
        }
    }

    /// Tells people when that begins and ends.
    fn tell(&self, done: Result<(), String>) -> Result<(), GateError> {
        let mut ways = locked(&self.ways);
        let failed = std::mem::replace(&mut ways.failed, done.is_err());
        let done = done.map_err(GateError);
        match &done {
            Err(error) => {
                ways.failures += 1;
                if !failed {
                    tracing::error!(table = self.table, "{error}");
                }
            }
            Ok(()) if failed => {
                tracing::info!(table = self.table, "the packet-filter fence works again")
            }
            Ok(()) => {}
        }
        done
    }

    async fn make(&mut self) -> Result<(), GateError> {
        if self.made {
            return Ok(());
        }
        let made = self.make_anew().await;
        self.tell(made)
    }

    async fn make_anew(&mut self) -> Result<(), String> {
        let listed = self.nft.tables().await?;
        let left = text::left(&listed, &self.prefix, &self.table);
        let made = self.nft.apply(&text::make(&self.table, &self.passes, &left)).await;
        made?;
        self.made = true;
        let mut ways = locked(&self.ways);
        ways.all.values_mut().for_each(|known| known.slots.clear());
        tracing::info!(
            table = self.table,
            "the packet-filter fence drops the traffic that the file names, until a lease is granted"
        );
        Ok(())
    }

    /// Somebody may have emptied the packet filter: then it is made anew, and is shut.
    async fn apply(&mut self, text: &str) -> Result<(), String> {
        let Err(why) = self.nft.apply(text).await else { return Ok(()) };
        let gone = self.nft.tables().await.is_ok_and(|all| !text::is_listed(&all, &self.table));
        if gone {
            self.made = false;
            self.make_anew().await?;
            tracing::error!(
                table = self.table,
                "the packet filter's table was missing and has been restored: another program removed it"
            );
        }
        Err(why)
    }

    async fn arm(&mut self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        if self.make().await.is_err() {
            return self.ungated(renewals);
        }
        let (mut text, mut aims, mut sent) = (String::new(), Vec::new(), Vec::new());
        for renewal in renewals {
            let way = (renewal.group.clone(), renewal.plane.clone());
            let mut ways = locked(&self.ways);
            let Some(known) = ways.all.get_mut(&way) else {
                sent.push(renewal);
                continue;
            };
            if known.acts.is_some_and(|epoch| epoch != renewal.epoch) {
                continue;
            }
            let (slot, number) = (known.slots.next(), known.number);
            let length = length(&renewal);
            text::arm(&self.table, (number, slot), &known.protocols, length, &mut text);
            known.slots.arming(slot);
            aims.push(Aim { renewal, way, slot });
        }
        if aims.is_empty() {
            return sent;
        }
        let armed = self.apply(&text).await;
        let armed = self.tell(armed).is_ok();
        // Read when it has ended: what was put in, killed or not, runs out no later.
        let now = (self.clock)();
        let mut ways = locked(&self.ways);
        for Aim { renewal, way, slot } in aims {
            let ends = length(&renewal).map_or(Moment::NEVER, |length| now + length + EARLY);
            let Some(known) = ways.all.get_mut(&way) else { continue };
            if armed {
                known.slots.armed(slot, renewal.seq, ends);
                sent.push(renewal);
            } else {
                known.slots.failed(slot, ends);
            }
        }
        drop(ways);
        sent
    }

    fn ungated(&self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        let ways = locked(&self.ways);
        let gated: BTreeSet<&Way> = ways.all.keys().collect();
        let free =
            |renewal: &Renewal| !gated.contains(&(renewal.group.clone(), renewal.plane.clone()));
        renewals.into_iter().filter(free).collect()
    }

    async fn grant(&mut self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        let (mut text, mut aims, mut open) = (String::new(), Vec::new(), Vec::new());
        for renewal in renewals {
            let way = (renewal.group.clone(), renewal.plane.clone());
            let ways = locked(&self.ways);
            let Some(Known { number, protocols, slots, acts }) = ways.all.get(&way) else {
                open.push(renewal);
                continue;
            };
            // Armed for another by now, or closed, or another acts: this one opens nothing.
            if acts.is_some_and(|epoch| epoch != renewal.epoch) {
                continue;
            }
            let Some(slot) = slots.of(renewal.seq) else { continue };
            text::grant(&self.table, (*number, slot), protocols, length(&renewal), &mut text);
            aims.push(Aim { renewal, way, slot });
        }
        if aims.is_empty() {
            return open;
        }
        let granted = self.apply(&text).await;
        if self.tell(granted).is_err() {
            return open;
        }
        let mut ways = locked(&self.ways);
        for Aim { renewal, way, slot } in aims {
            let Some(known) = ways.all.get_mut(&way) else { continue };
            known.slots.granted(slot);
            open.push(renewal);
        }
        drop(ways);
        open
    }

    async fn close(&mut self, way: &Way) -> Result<(), GateError> {
        let mut text = String::new();
        let Some(end) = self.forget(way, &mut text) else { return Ok(()) };
        self.make().await?;
        let closed = self.apply(&text).await;
        // What has run out needs nobody to take it out.
        let over = (self.clock)() >= end;
        let closed = self.tell(closed);
        if closed.is_err() && !over {
            return closed;
        }
        if let Some(known) = locked(&self.ways).all.get_mut(way) {
            known.slots.clear();
            known.acts = None;
        }
        Ok(())
    }

    fn forget(&self, way: &Way, text: &mut String) -> Option<Moment> {
        let mut ways = locked(&self.ways);
        let known = ways.all.get_mut(way)?;
        known.slots.forget();
        text::close(&self.table, known.number, text);
        Some(known.slots.end())
    }
}

/// How long what is put in for a renewal lasts; for ever, where the lease is kept until a fence.
fn length(renewal: &Renewal) -> Option<Duration> {
    (!renewal.keep).then(|| renewal.lease.saturating_sub(EARLY))
}
