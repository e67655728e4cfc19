//! A node's simulated disk: pending writes, durable state, and what survives a crash.
//!
//! A batch's transaction runs when its write completes. A crash before that keeps a prefix of the
//! pending writes, possibly none, because a store promises ordered and atomic writes. The disk uses
//! either the in-memory model or the production store on a device that loses, tears and fails
//! writes and lies about syncs. After each start, the production store's contents are compared with
//! the model.

use std::collections::VecDeque;

use biplane_kernel::consensus::{PersistBatch, Recovered};
use biplane_model::MemberId;
use biplane_storage::{DiskCounts, DiskFaults, Identity, ModelStore, RedbStore, SimDisk, Store};
use redb::StorageBackend as _;

use super::queue::{MS, Micros, SECOND};
use super::rng::Rng;

/// The latency of a disk.
#[derive(Clone, Copy, Debug)]
pub struct DiskLatency {
    /// Minimum duration of a write.
    pub min: Micros,
    /// Bound on the random extra latency, which is usually much smaller.
    pub spread: Micros,
    /// Stalled writes per thousand.
    pub stalls: u32,
    /// Maximum duration of a stall.
    pub stall: Micros,
}

impl DiskLatency {
    /// A healthy disk.
    pub const FAIR: Self = Self { min: 300, spread: 2 * MS, stalls: 0, stall: 0 };

    /// Generates a random latency profile.
    pub fn draw(rng: &mut Rng, stalling: bool) -> Self {
        Self {
            min: rng.between(50, 2 * MS),
            spread: rng.between(100, 20 * MS),
            stalls: if stalling { u32::try_from(rng.between(1, 20)).unwrap_or(1) } else { 0 },
            stall: rng.between(50 * MS, 2 * SECOND),
        }
    }
}

/// The effect of a crash on the pending writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CrashOutcome {
    /// Number of writes that became durable without being acknowledged.
    pub kept: usize,
    /// Number of writes that were lost.
    pub lost: usize,
}

/// The store implementation of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// The in-memory model of the log.
    Model,
    /// redb on a simulated device, whose faults are derived from this seed.
    Redb(u64),
}

/// The production store and its simulated device.
#[derive(Debug)]
struct ProductionStore {
    disk: SimDisk,
    store: Option<RedbStore>,
    identity: Identity,
    /// The batch that may or may not be durable after a crash or an error.
    open: Option<PersistBatch>,
}

/// Number of bits flipped at once. It is this high because most of the file is unused space.
const ROTTEN_BITS: usize = 24;

/// An error that prevents a process from starting on a disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The store detected corruption and refused to open.
    #[error("{0}")]
    Refused(String),
    /// The store's contents differ from what must be durable.
    #[error("{0}")]
    Lost(String),
}

/// The latency from which waiting writes share one transaction.
const SHARED_FROM: Micros = 100 * MS;

/// Maximum time that a write waits in the queue.
const QUEUE_MAX: Micros = 6 * SECOND;
/// Approximate number of device operations in one transaction. The crash point is drawn among them.
const OPERATIONS: u64 = 24;

/// One node's disk.
#[derive(Debug)]
pub struct Disk {
    /// The current latency.
    pub pace: DiskLatency,
    /// The state that must be durable. Without `real`, this is the store itself.
    model: ModelStore,
    real: Option<ProductionStore>,
    under_way: VecDeque<PersistBatch>,
    busy_until: Micros,
    /// Whether writes fail.
    failing: bool,
    /// Whether they fail because the disk is full.
    full: bool,
    /// Number of further syncs that only pretend. Data is lost only if power fails before a real
    /// sync.
    lies: u32,
    unsynced_lie: bool,
}

impl Disk {
    /// Creates an empty disk.
    pub fn new(pace: DiskLatency, storage: Storage, member: MemberId) -> Self {
        let real = match storage {
            Storage::Model => None,
            Storage::Redb(seed) => Some(ProductionStore {
                disk: SimDisk::new(seed),
                store: None,
                identity: Identity {
                    cluster: "simulated".to_owned(),
                    member,
                    members: vec![member],
                },
                open: None,
            }),
        };
        Self {
            pace,
            model: ModelStore::new(),
            real,
            under_way: VecDeque::new(),
            busy_until: 0,
            failing: false,
            full: false,
            lies: 0,
            unsynced_lie: false,
        }
    }

    /// Writes to a new disk before any process runs on it.
    pub fn prepare(&mut self, batch: PersistBatch, rng: &mut Rng) {
        self.open().expect("a new disk opens");
        self.under_way.push_back(batch);
        self.complete().expect("a new disk takes a write");
        self.crash(rng);
    }

    /// Queues a write and returns its completion time. Writes complete in order.
    pub fn order(&mut self, now: Micros, batch: PersistBatch, rng: &mut Rng) -> Micros {
        // As in the persist thread, a write joins those that wait for the one in progress. Short writes stay
        // apart, because a crash between them is worth testing.
        if self.pace.min >= SHARED_FROM
            && now + self.pace.min < self.busy_until + self.pace.min / 20
        {
            self.under_way.push_back(batch);
            return self.busy_until;
        }
        let mut takes = self.pace.min + rng.small(self.pace.spread);
        if rng.chance(self.pace.stalls) {
            takes += rng.below(self.pace.stall);
        }
        // Cap the queueing delay, because a slower disk would count as failed.
        let at = (self.busy_until.max(now) + takes).min(self.busy_until.max(now + QUEUE_MAX));
        self.busy_until = at;
        self.under_way.push_back(batch);
        at
    }

    /// Completes the oldest write. If it fails, it is unknown until the next start whether it is
    /// durable.
    ///
    /// # Errors
    ///
    /// Returns the disk's error message.
    pub fn complete(&mut self) -> Result<Option<PersistBatch>, String> {
        if self.real.as_ref().is_some_and(|real| real.open.is_some()) {
            return Err("the store takes nothing after an error".to_owned());
        }
        let Some(batch) = self.under_way.pop_front() else { return Ok(None) };
        let lies = !self.failing && self.lies > 0;
        if let Some(real) = &mut self.real {
            let fault = |on: bool| if on { 1000 } else { 0 };
            real.disk.set_faults(DiskFaults {
                failed_syncs: fault(self.failing && !self.full),
                lying_syncs: fault(lies),
                failed_writes: fault(self.full),
            });
            if let Err(why) = real.persist(&batch) {
                real.open = Some(batch);
                return Err(why);
            }
        } else if self.failing {
            self.under_way.push_front(batch);
            let why = if self.full { "no space left on device" } else { "input/output error" };
            return Err(why.to_owned());
        }
        self.keep(&batch);
        self.lies = self.lies.saturating_sub(1);
        self.unsynced_lie = lies;
        Ok(Some(batch))
    }

    fn keep(&mut self, batch: &PersistBatch) {
        self.model.persist(batch).expect("the model takes every batch");
    }

    /// Returns whether the last sync really made its data durable.
    pub const fn honest(&self) -> bool {
        !self.unsynced_lie
    }

    /// Returns whether writes fail, or may take much longer than usual.
    pub(crate) const fn is_faulty(&self, now: Micros) -> bool {
        let is_slow = self.pace.stalls > 0 || self.pace.min + self.pace.spread > 30 * MS;
        self.failing || is_slow || self.busy_until > now + 200 * MS
    }

    /// Makes writes fail until the next start.
    pub const fn fail(&mut self) {
        self.failing = true;
    }

    /// Makes the disk full until the next start.
    pub const fn fill(&mut self) {
        self.failing = true;
        self.full = true;
    }

    /// Flips some durable bits. Returns `false` for the model, which has none.
    pub fn rot(&self) -> bool {
        if let Some(real) = &self.real {
            (0..ROTTEN_BITS).for_each(|_| real.disk.rot());
        }
        self.real.is_some()
    }

    /// Makes the next `syncs` syncs report success without making the data durable.
    pub const fn lie(&mut self, syncs: u32) {
        self.lies = syncs;
    }

    /// Delays all further writes by `span`.
    pub fn stall(&mut self, now: Micros, span: Micros) {
        self.busy_until = self.busy_until.max(now) + span;
    }

    /// Simulates a crash, in which a random prefix of the pending writes becomes durable.
    pub fn crash(&mut self, rng: &mut Rng) -> CrashOutcome {
        let under_way = self.under_way.len();
        let mut kept = rng.place(under_way + 1);
        if let Some(real) = &mut self.real {
            // After a sync that falsely reported success, kill only the process, and let the
            // machine write back its cache. A cluster cannot be expected to survive a power loss
            // here.
            if self.unsynced_lie {
                real.disk.set_faults(DiskFaults::default());
                real.disk
                    .sync_data()
                    .expect("the machine goes on, although its disk is healthy again");
            }
            if self.failing || real.open.is_some() {
                kept = 0;
            }
        }
        for batch in self.under_way.drain(..kept).collect::<Vec<_>>() {
            if let Some(real) = &mut self.real {
                real.disk.set_faults(DiskFaults::default());
                let _ = real.persist(&batch);
            }
            self.keep(&batch);
        }
        let next = self.under_way.pop_front();
        self.under_way.clear();
        if let Some(real) = &mut self.real {
            real.lose_power(next, rng);
        }
        self.busy_until = 0;
        CrashOutcome { kept, lost: under_way - kept }
    }

    /// Opens the store for a new process, durably raising the incarnation, and returns its
    /// contents.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot be opened, or if its contents differ from what must be durable.
    pub fn open(&mut self) -> Result<Recovered, OpenError> {
        self.failing = false;
        self.full = false;
        self.lies = 0;
        self.unsynced_lie = false;
        let mut wanted =
            self.model.recover().map_err(|error| OpenError::Lost(error.to_string()))?;
        let Some(real) = &mut self.real else { return Ok(wanted) };
        let found = real.open().map_err(OpenError::Refused)?;
        if !same(&found, &wanted)
            && let Some(batch) = real.open.take()
        {
            // This batch was in doubt, so either outcome is correct.
            self.model.persist(&batch).map_err(|error| OpenError::Lost(error.to_string()))?;
            wanted = self.model.durable();
        }
        if let Some(real) = &mut self.real {
            real.open = None;
        }
        if same(&found, &wanted) {
            return Ok(found);
        }
        let last = found.entries.last();
        let want = wanted.entries.last();
        Err(OpenError::Lost(format!(
            "the store lost what it had promised to keep: it holds entries up to {:?} and {:?}, and must \
             hold {:?} and {:?}",
            last.map(|entry| entry.index),
            found.hard_state,
            want.map(|entry| entry.index),
            wanted.hard_state
        )))
    }

    /// Returns the fault counts of the device under the production store.
    pub fn counts(&self) -> DiskCounts {
        self.real.as_ref().map(|real| real.disk.counts()).unwrap_or_default()
    }
}

fn same(a: &Recovered, b: &Recovered) -> bool {
    a.hard_state == b.hard_state && a.snapshot == b.snapshot && a.entries == b.entries
}

impl ProductionStore {
    fn persist(&mut self, batch: &PersistBatch) -> Result<(), String> {
        let store = self.store.as_mut().ok_or("the store is closed")?;
        store.persist(batch).map_err(|error| error.to_string())
    }

    /// Cuts the power, possibly in the middle of a transaction.
    fn lose_power(&mut self, next: Option<PersistBatch>, rng: &mut Rng) {
        self.disk.set_faults(DiskFaults::default());
        if let Some(batch) = next
            && self.open.is_none()
        {
            self.disk.crash_after(rng.below(OPERATIONS));
            let _ = self.persist(&batch);
            self.open = Some(batch);
        }
        // Closing the store must not write anything either.
        self.disk.crash_after(0);
        self.store = None;
        self.disk.power_cycle();
    }

    fn open(&mut self) -> Result<Recovered, String> {
        let opened = RedbStore::open_backend(self.disk.clone(), &self.identity);
        let store = self.store.insert(opened.map_err(|error| error.to_string())?);
        store.recover().map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use biplane_kernel::consensus::{HardState, LogEntry};

    use super::*;
    use crate::rng::Stream;

    fn batch(number: u64, index: u64, term: u64) -> PersistBatch {
        let entry = LogEntry {
            index,
            term,
            kind: 0,
            data: bytes::Bytes::from(number.to_string()),
            context: bytes::Bytes::new(),
        };
        PersistBatch {
            number,
            entries: vec![entry],
            hard_state: Some(HardState { term, vote: 1, commit: index - 1 }),
            ..PersistBatch::default()
        }
    }

    fn disk(storage: Storage) -> Disk {
        let mut disk = Disk::new(DiskLatency::FAIR, storage, MemberId(1));
        assert!(disk.open().expect("an empty disk").entries.is_empty());
        disk
    }

    #[test]
    fn writes_complete_in_order_and_only_then_are_durable() {
        let mut rng = Rng::stream(1, Stream::Disk);
        let mut disk = disk(Storage::Model);
        disk.pace = DiskLatency::draw(&mut rng, true);
        let times: Vec<Micros> = (1..20).map(|n| disk.order(n, batch(n, n, 1), &mut rng)).collect();
        assert!(times.windows(2).all(|pair| pair[0] < pair[1]));
        assert!(disk.open().expect("a good disk").entries.is_empty());
        let done = disk.complete().expect("a good disk").expect("a batch");
        assert_eq!(done.number, 1);
        assert_eq!(disk.open().expect("a good disk").entries.len(), 1);
    }

    /// Runs the crash test on one kind of store, and returns the distinct numbers of writes that
    /// survived.
    fn crashes(storage: impl Fn(u64) -> Storage) -> BTreeSet<usize> {
        let mut held = BTreeSet::new();
        for seed in 0..60 {
            let mut rng = Rng::stream(seed, Stream::Disk);
            let mut disk = disk(storage(seed));
            let mut last = 0;
            for _ in 0..4 {
                for n in last + 1..=last + 3 {
                    disk.order(0, batch(n, n, 1), &mut rng);
                }
                disk.complete().expect("a good disk");
                disk.crash(&mut rng);
                let found = disk.open().expect("what was acknowledged is there");
                let now = found.entries.last().map_or(0, |entry| entry.index);
                assert!((last + 1..=last + 3).contains(&now), "seed {seed}: {now} after {last}");
                held.insert(usize::try_from(now - last).unwrap());
                last = now;
            }
        }
        held
    }

    #[test]
    fn crash_keeps_prefix_of_pending_writes_in_both_stores() {
        assert_eq!(crashes(|_| Storage::Model).len(), 3);
        assert_eq!(crashes(Storage::Redb).len(), 3);
    }

    #[test]
    fn failing_disk_rejects_writes_until_restart() {
        for storage in [Storage::Model, Storage::Redb(5)] {
            let mut rng = Rng::stream(1, Stream::Disk);
            let mut disk = disk(storage);
            disk.order(0, batch(1, 1, 1), &mut rng);
            disk.order(0, batch(2, 2, 1), &mut rng);
            disk.fail();
            assert!(disk.complete().is_err(), "{storage:?}");
            assert!(disk.complete().is_err(), "{storage:?}");
            disk.crash(&mut rng);
            let before = disk.open().expect("a mended disk").incarnation;
            disk.order(0, batch(3, 1, 2), &mut rng);
            assert!(disk.complete().is_ok());
            disk.crash(&mut rng);
            assert_eq!(disk.open().expect("a good disk").incarnation.0, before.0 + 1);
        }
    }

    #[test]
    fn lying_sync_is_harmless_if_only_the_process_dies() {
        for seed in 0..20 {
            let mut rng = Rng::stream(seed, Stream::Disk);
            let mut disk = disk(Storage::Redb(seed));
            disk.lie(1);
            disk.order(0, batch(1, 1, 1), &mut rng);
            disk.complete().expect("it says so");
            assert!(!disk.honest());
            disk.crash(&mut rng);
            assert_eq!(disk.open().expect("nothing is lost").entries.len(), 1);
            assert!(disk.counts().lying_syncs > 0);
        }
    }

    #[test]
    fn power_loss_after_lying_sync_is_detected() {
        let noticed = (0..40).filter(|seed| {
            let mut rng = Rng::stream(*seed, Stream::Disk);
            let mut disk = disk(Storage::Redb(*seed));
            disk.lie(5);
            for n in 1..=3 {
                disk.order(0, batch(n, n, 1), &mut rng);
                disk.complete().expect("it says so");
            }
            disk.unsynced_lie = false;
            disk.crash(&mut rng);
            disk.open().is_err()
        });
        assert!(noticed.count() > 5);
    }
}
