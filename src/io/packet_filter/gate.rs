//! Serialises the operations on the packet filter: each `nft` run ends before the next one starts.
//!
//! Packets pass while a slot is both armed and granted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_kernel::lease::{Holder, Renewal};
use biplane_model::{Epoch, Moment, labelled};
use tokio::sync::{mpsc, oneshot};

use super::limits::{EXPIRY_MARGIN, GATE_ORDERS};
use super::pass::{GateSettings, Pass, Protocol, Way};
use super::program::Nft;
use super::slots::Slots;
use super::text::{self, WayIndex};

/// Reads the clock that leases are measured by.
type Clock = Arc<dyn Fn() -> Moment + Send + Sync>;

/// A failure to update the packet filter.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the packet-filter fence (kernel_gate) failed: {0}; it needs nftables and CAP_NET_ADMIN, and no lease is renewed until it works"
)]
pub struct GateError(String);

labelled! {
    /// The state of the fence for one group on one plane, as shown to operators.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GateStatus {
        /// Packets pass.
        Open = "open",
        /// Packets are blocked.
        Closed = "closed",
        /// The last update of the packet filter failed. Set elements that were added earlier still
        /// expire, so the fence closes by the end of the lease.
        Failed = "failed",
    }
}

/// A request to the worker.
enum FenceRequest {
    Make(oneshot::Sender<Result<(), GateError>>),
    Arm(Vec<Renewal>, oneshot::Sender<Vec<Renewal>>),
    Grant(Vec<Renewal>, oneshot::Sender<Vec<Renewal>>),
    Close(Way, oneshot::Sender<Result<(), GateError>>),
}

/// The packet-filter fence of one lease holder (an agent or a gateway). Clones share it. Its rules
/// stay in the Linux kernel, and keep blocking packets, after all clones are dropped.
#[derive(Clone)]
pub struct KernelGate {
    orders: mpsc::Sender<FenceRequest>,
    ways: Arc<Mutex<Ways>>,
    clock: Clock,
}

impl std::fmt::Debug for KernelGate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KernelGate").finish_non_exhaustive()
    }
}

/// The state of each `Way` (a group on a plane), and whether the last update of the packet filter
/// failed.
#[derive(Debug, Default)]
struct Ways {
    all: BTreeMap<Way, WayState>,
    failed: bool,
    failures: u64,
}

#[derive(Debug)]
struct WayState {
    number: WayIndex,
    protocols: Vec<Protocol>,
    slots: Slots,
    /// The epoch at which the service was started, or `None` if it has not been started since the
    /// last `close`. The service must stop before packets may pass for another epoch.
    started_epoch: Option<Epoch>,
}

impl KernelGate {
    /// Starts the fence of this process. The packet filter is not changed before [`Self::make`].
    /// Needs a tokio runtime.
    pub fn start(
        settings: &GateSettings,
        holder: &Holder,
        clock: impl Fn() -> Moment + Send + Sync + 'static,
    ) -> Self {
        let mut ways = Ways::default();
        for pass in &settings.passes {
            let number = ways.all.len();
            let new = || WayState {
                number,
                protocols: Vec::new(),
                slots: Slots::new(),
                started_epoch: None,
            };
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

    /// Installs the rules that block all fenced ports until a lease is granted. Call it before
    /// holding any lease.
    ///
    /// # Errors
    /// Fails if the rules cannot be installed.
    pub async fn make(&self) -> Result<(), GateError> {
        let gone = || Err(GateError("it has ended".to_owned()));
        self.ask(FenceRequest::Make).await.unwrap_or_else(gone)
    }

    /// Starts the expiry timer of each renewal in the packet filter. Call it before sending the
    /// renewals, and send only those that it returns. A renewal is left out if the packet filter
    /// could not be updated, or if its service was started at another epoch and `close` has not
    /// been called since.
    pub async fn arm(&self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        self.ask(|answer| FenceRequest::Arm(renewals, answer)).await.unwrap_or_default()
    }

    /// Opens the fence for granted renewals, and returns those for which packets pass. The others
    /// must be treated as not granted.
    pub async fn grant(&self, renewals: Vec<Renewal>) -> Vec<Renewal> {
        self.ask(|answer| FenceRequest::Grant(renewals, answer)).await.unwrap_or_default()
    }

    /// Records that the service of this group and plane starts at `epoch`. Until `close` is called,
    /// renewals for any other epoch are neither armed nor granted.
    pub fn starts(&self, way: &Way, epoch: Option<Epoch>) {
        if let Some(known) = locked(&self.ways).all.get_mut(way) {
            known.started_epoch = epoch;
        }
    }

    /// Blocks all packets of a group on a plane. A late grant of an earlier renewal cannot reopen
    /// the fence.
    ///
    /// # Errors
    /// Fails if the rules cannot be installed, or if the update fails while set elements that let
    /// packets pass may not have expired yet.
    pub async fn close(&self, way: Way) -> Result<(), GateError> {
        let gone = || Err(GateError("it has ended".to_owned()));
        self.ask(|answer| FenceRequest::Close(way, answer)).await.unwrap_or_else(gone)
    }

    async fn ask<T>(&self, order: impl FnOnce(oneshot::Sender<T>) -> FenceRequest) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        self.orders.send(order(answer)).await.ok()?;
        answered.await.ok()
    }

    /// Returns the state of the fence for a group on a plane, or `None` if no port is configured
    /// for that pair.
    pub fn status(&self, way: &Way) -> Option<GateStatus> {
        let ways = locked(&self.ways);
        let known = ways.all.get(way)?;
        Some(match () {
            () if ways.failed => GateStatus::Failed,
            () if known.slots.is_open((self.clock)()) => GateStatus::Open,
            () => GateStatus::Closed,
        })
    }

    /// Returns each configured group and plane, and whether its packets currently pass.
    pub fn ways(&self) -> Vec<(Way, bool)> {
        let now = (self.clock)();
        let ways = locked(&self.ways);
        ways.all.iter().map(|(way, known)| (way.clone(), known.slots.is_open(now))).collect()
    }

    /// Returns the number of failed updates of the packet filter.
    pub fn failures(&self) -> u64 {
        locked(&self.ways).failures
    }
}

fn locked(ways: &Mutex<Ways>) -> std::sync::MutexGuard<'_, Ways> {
    ways.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The task that runs `nft`.
struct Worker {
    nft: Nft,
    /// The table name. It is unique to this process, so an `nft` that an earlier process left
    /// running cannot change this table.
    table: String,
    prefix: String,
    passes: Vec<(WayIndex, Pass)>,
    made: bool,
    ways: Arc<Mutex<Ways>>,
    clock: Clock,
}

/// A renewal, with the slot that is being armed or granted for it.
struct SlotUpdate {
    renewal: Renewal,
    way: Way,
    slot: usize,
}

impl Worker {
    /// Handles requests in order. A request is completed even if its sender has gone away.
    async fn run(mut self, mut queue: mpsc::Receiver<FenceRequest>) {
        while let Some(order) = queue.recv().await {
            match order {
                FenceRequest::Make(answer) => {
                    let made = self.make().await;
                    let _ = answer.send(made);
                }
                FenceRequest::Arm(renewals, answer) => {
                    let armed = self.arm(renewals).await;
                    let _ = answer.send(armed);
                }
                FenceRequest::Grant(renewals, answer) => {
                    let granted = self.grant(renewals).await;
                    let _ = answer.send(granted);
                }
                FenceRequest::Close(way, answer) => {
                    let closed = self.close(&way).await;
                    let _ = answer.send(closed);
                }
            }
        }
    }

    /// Records the result of an update, and logs when failures begin and end.
    fn record_result(&self, done: Result<(), String>) -> Result<(), GateError> {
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
        let made = self.create_table().await;
        self.record_result(made)
    }

    async fn create_table(&mut self) -> Result<(), String> {
        let listed = self.nft.tables(&self.prefix).await?;
        let left = text::leftover_tables(&listed, &self.prefix, &self.table);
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

    /// Applies a transaction. If it fails because another program removed the table, recreates the
    /// table with all ports blocked, and still returns the error.
    async fn apply(&mut self, text: &str) -> Result<(), String> {
        let Err(why) = self.nft.apply(text).await else { return Ok(()) };
        let gone = self
            .nft
            .tables(&self.prefix)
            .await
            .is_ok_and(|all| !text::is_listed(&all, &self.table));
        if gone {
            self.made = false;
            self.create_table().await?;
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
        let mut text = String::new();
        let mut aims = Vec::new();
        let mut sent = Vec::new();
        for renewal in renewals {
            let way = (renewal.group.clone(), renewal.plane.clone());
            let mut ways = locked(&self.ways);
            let Some(known) = ways.all.get_mut(&way) else {
                sent.push(renewal);
                continue;
            };
            if known.started_epoch.is_some_and(|epoch| epoch != renewal.epoch) {
                continue;
            }
            let slot = known.slots.next();
            let number = known.number;
            let length = length(&renewal);
            text::arm(&self.table, (number, slot), &known.protocols, length, &mut text);
            known.slots.arming(slot);
            aims.push(SlotUpdate { renewal, way, slot });
        }
        if aims.is_empty() {
            return sent;
        }
        let armed = self.apply(&text).await;
        let armed = self.record_result(armed).is_ok();
        // Read the clock after `nft` has exited, so that `ends` is an upper bound for any element
        // it added, even if it was killed.
        let now = (self.clock)();
        let mut ways = locked(&self.ways);
        for SlotUpdate { renewal, way, slot } in aims {
            let ends =
                length(&renewal).map_or(Moment::NEVER, |length| now + length + EXPIRY_MARGIN);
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
        let mut text = String::new();
        let mut aims = Vec::new();
        let mut open = Vec::new();
        for renewal in renewals {
            let way = (renewal.group.clone(), renewal.plane.clone());
            let ways = locked(&self.ways);
            let Some(WayState { number, protocols, slots, started_epoch: acts }) =
                ways.all.get(&way)
            else {
                open.push(renewal);
                continue;
            };
            // Open nothing if a service runs at another epoch, or if the slot was closed or rearmed
            // for another renewal.
            if acts.is_some_and(|epoch| epoch != renewal.epoch) {
                continue;
            }
            let Some(slot) = slots.of(renewal.seq) else { continue };
            text::grant(&self.table, (*number, slot), protocols, length(&renewal), &mut text);
            aims.push(SlotUpdate { renewal, way, slot });
        }
        if aims.is_empty() {
            return open;
        }
        let granted = self.apply(&text).await;
        if self.record_result(granted).is_err() {
            return open;
        }
        let mut ways = locked(&self.ways);
        for SlotUpdate { renewal, way, slot } in aims {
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
        // A failure does not matter if all elements have already expired.
        let over = (self.clock)() >= end;
        let closed = self.record_result(closed);
        if closed.is_err() && !over {
            return closed;
        }
        if let Some(known) = locked(&self.ways).all.get_mut(way) {
            known.slots.clear();
            known.started_epoch = None;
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

/// Returns the timeout of a renewal's set elements. `None` means no timeout, for a lease that does
/// not expire (`on_loss = "keep"`).
fn length(renewal: &Renewal) -> Option<Duration> {
    (!renewal.keep).then(|| renewal.lease.saturating_sub(EXPIRY_MARGIN))
}
