//! A simulated disk below the real store. Driven by one seed, it loses or tears unsynced writes,
//! fails operations, fakes syncs and flips bits.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_model::bits::next_splitmix;
use redb::{BackendError, StorageBackend};

/// Size of a simulated sector, in bytes. A crash tears writes only at sector boundaries.
const SECTOR: usize = 512;

/// Fault rates of a simulated disk, per thousand operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskFaults {
    /// Syncs that fail.
    pub failed_syncs: u32,
    /// Syncs that report success and do nothing. The store is not required to survive them.
    pub lying_syncs: u32,
    /// Writes that fail.
    pub failed_writes: u32,
}

/// Counters of what happened on a simulated disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskCounts {
    /// Syncs that made writes durable.
    pub syncs: u64,
    /// Unsynced writes that a crash lost completely.
    pub lost_tails: u64,
    /// Unsynced writes that a crash tore.
    pub torn_pages: u64,
    /// Syncs that failed.
    pub failed_syncs: u64,
    /// Syncs that reported success and did nothing.
    pub lying_syncs: u64,
    /// Power cycles.
    pub crashes: u64,
}

#[derive(Debug)]
enum Unsynced {
    Write { at: usize, data: Vec<u8> },
    SetLen(usize),
}

#[derive(Debug)]
struct Platter {
    /// The content that survives a crash.
    durable: Vec<u8>,
    /// The content that reads return.
    live: Vec<u8>,
    unsynced: Vec<Unsynced>,
    random: u64,
    faults: DiskFaults,
    /// Failing reads per thousand.
    failed_reads: u32,
    counts: DiskCounts,
    operations: u64,
    crash_at: Option<u64>,
    off: bool,
}

/// A simulated disk. Clones share it, so the store can own one handle and the simulator another.
#[derive(Clone, Debug)]
pub struct SimDisk(Arc<Mutex<Platter>>);

impl SimDisk {
    /// Creates an empty disk whose faults are derived from `seed`.
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(Platter {
            durable: Vec::new(),
            live: Vec::new(),
            unsynced: Vec::new(),
            random: seed,
            faults: DiskFaults::default(),
            failed_reads: 0,
            counts: DiskCounts::default(),
            operations: 0,
            crash_at: None,
            off: false,
        })))
    }

    fn platter(&self) -> MutexGuard<'_, Platter> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the fault rates for later operations.
    pub fn set_faults(&self, faults: DiskFaults) {
        self.platter().faults = faults;
    }

    /// Schedules a power loss after this many more operations.
    pub fn crash_after(&self, operations: u64) {
        let mut platter = self.platter();
        platter.crash_at = Some(platter.operations + operations);
    }

    /// Simulates a crash and restart. Synced data survives. Unsynced writes are all kept, all lost,
    /// lost at random, or torn by sector.
    pub fn power_cycle(&self) {
        let mut platter = self.platter();
        let platter = &mut *platter;
        platter.counts.crashes += 1;
        let mood = platter.draw(4);
        for unsynced in std::mem::take(&mut platter.unsynced) {
            match unsynced {
                Unsynced::SetLen(len) => {
                    if mood != 0 && (mood == 3 || platter.draw(2) == 0) {
                        platter.durable.resize(len, 0);
                    }
                }
                Unsynced::Write { at, data } => platter.survive(mood, at, &data),
            }
        }
        platter.live = platter.durable.clone();
        platter.off = false;
        platter.crash_at = None;
    }

    /// Sets the number of reads per thousand that fail.
    pub fn fail_reads(&self, in_a_thousand: u32) {
        self.platter().failed_reads = in_a_thousand;
    }

    /// Flips a random bit of the durable content.
    pub fn rot(&self) {
        let mut platter = self.platter();
        let bits = platter.durable.len() * 8;
        if bits > 0 {
            let bit = usize::try_from(platter.draw(bits as u64)).unwrap_or(0);
            platter.flip(bit);
        }
    }

    /// Flips the bit at this offset from the start of the file. Does nothing beyond its end.
    pub fn rot_at(&self, bit: usize) {
        self.platter().flip(bit);
    }

    /// Returns the counters so far.
    pub fn counts(&self) -> DiskCounts {
        self.platter().counts
    }

    /// Returns the number of writes, syncs and resizes attempted so far.
    pub fn operations(&self) -> u64 {
        self.platter().operations
    }
}

impl Platter {
    /// Returns a pseudo-random number below `bound` (SplitMix64).
    fn draw(&mut self, bound: u64) -> u64 {
        next_splitmix(&mut self.random) % bound.max(1)
    }

    fn happens(&mut self, in_a_thousand: u32) -> bool {
        in_a_thousand > 0 && self.draw(1000) < u64::from(in_a_thousand)
    }

    fn flip(&mut self, bit: usize) {
        for side in [&mut self.durable, &mut self.live] {
            if let Some(byte) = side.get_mut(bit / 8) {
                *byte ^= 1 << (bit % 8);
            }
        }
    }

    fn survive(&mut self, mood: u64, at: usize, data: &[u8]) {
        let keep = match mood {
            0 => false,
            1 => self.draw(2) == 0,
            3 => true,
            _ => return self.tear(at, data),
        };
        if keep {
            overwrite(&mut self.durable, at, data);
        } else {
            self.counts.lost_tails += 1;
        }
    }

    fn tear(&mut self, at: usize, data: &[u8]) {
        self.counts.torn_pages += 1;
        let mut from = 0;
        while from < data.len() {
            let len = (SECTOR - (at + from) % SECTOR).min(data.len() - from);
            if self.draw(2) == 0 {
                overwrite(&mut self.durable, at + from, &data[from..from + len]);
            }
            from += len;
        }
    }

    fn operate(&mut self) -> io::Result<()> {
        self.operations += 1;
        if self.off || self.crash_at.is_some_and(|at| self.operations > at) {
            self.off = true;
            return Err(io::Error::other("simulated loss of power"));
        }
        Ok(())
    }
}

fn overwrite(bytes: &mut Vec<u8>, at: usize, data: &[u8]) {
    if bytes.len() < at + data.len() {
        bytes.resize(at + data.len(), 0);
    }
    bytes[at..at + data.len()].copy_from_slice(data);
}

fn place(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(io::Error::other)
}

impl StorageBackend for SimDisk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.platter().live.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut platter = self.platter();
        let failed_reads = platter.failed_reads;
        if platter.happens(failed_reads) {
            return Err(io::Error::other("simulated failure of a read").into());
        }
        let at = place(offset)?;
        let found = platter.live.get(at..at + out.len());
        out.copy_from_slice(found.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut platter = self.platter();
        platter.operate()?;
        let len = place(len)?;
        platter.live.resize(len, 0);
        platter.unsynced.push(Unsynced::SetLen(len));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut platter = self.platter();
        platter.operate()?;
        let faults = platter.faults;
        if platter.happens(faults.failed_syncs) {
            platter.counts.failed_syncs += 1;
            return Err(io::Error::other("simulated failure of a sync").into());
        }
        if platter.happens(faults.lying_syncs) {
            platter.counts.lying_syncs += 1;
            return Ok(());
        }
        platter.counts.syncs += 1;
        let platter = &mut *platter;
        for unsynced in platter.unsynced.drain(..) {
            match unsynced {
                Unsynced::SetLen(len) => platter.durable.resize(len, 0),
                Unsynced::Write { at, data } => overwrite(&mut platter.durable, at, &data),
            }
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut platter = self.platter();
        platter.operate()?;
        let faults = platter.faults;
        if platter.happens(faults.failed_writes) {
            return Err(io::Error::other("simulated failure of a write").into());
        }
        let at = place(offset)?;
        overwrite(&mut platter.live, at, data);
        platter.unsynced.push(Unsynced::Write { at, data: data.to_vec() });
        Ok(())
    }
}
