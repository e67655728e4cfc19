//! An in-memory reference model of the store. The simulator uses it for most seeds, and the crash
//! tests compare it with redb.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_kernel::consensus::{PersistBatch, Recovered};

use super::Store;
use super::error::StoreError;

/// An in-memory store. Clones share the durable state, so a clone represents the same disk after a
/// restart.
#[derive(Clone, Debug, Default)]
pub struct ModelStore(Arc<Mutex<Model>>);

#[derive(Clone, Debug, Default)]
struct Model {
    durable: Recovered,
    crash: Option<Crash>,
    off: bool,
}

/// A scheduled power loss during a write.
#[derive(Clone, Copy, Debug)]
struct Crash {
    /// The number of writes that still succeed.
    after: u64,
    /// Whether the interrupted write becomes durable, although it reports an error.
    kept: bool,
}

impl ModelStore {
    /// Creates an empty store.
    pub fn new() -> Self {
        Self::default()
    }

    fn model(&self) -> MutexGuard<'_, Model> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the current durable state.
    pub fn durable(&self) -> Recovered {
        self.model().durable.clone()
    }

    /// Schedules a power loss after `writes` more writes. Every later write fails until the next
    /// [`Store::recover`]. If `kept` is set, the first failing write still becomes durable.
    pub fn crash_after(&self, writes: u64, kept: bool) {
        self.model().crash = Some(Crash { after: writes, kept });
    }
}

impl Model {
    fn keep(&mut self, batch: &PersistBatch) {
        let durable = &mut self.durable;
        if let Some(snapshot) = &batch.snapshot {
            durable.snapshot = Some(snapshot.clone());
        }
        if batch.reset_log {
            durable.entries.clear();
        }
        if let Some(first) = batch.first_index {
            let keep = durable.entries.partition_point(|entry| entry.index < first);
            durable.entries.drain(..keep);
        }
        if let Some(first) = batch.entries.first() {
            let keep = durable.entries.partition_point(|entry| entry.index < first.index);
            durable.entries.truncate(keep);
            durable.entries.extend(batch.entries.iter().cloned());
        }
        if let Some(state) = batch.hard_state {
            durable.hard_state = state;
        }
    }
}

impl Store for ModelStore {
    fn recover(&mut self) -> Result<Recovered, StoreError> {
        let mut model = self.model();
        model.off = false;
        model.crash = None;
        model.durable.incarnation.0 += 1;
        model.durable.check().map_err(|error| StoreError::Corrupt(error.to_string()))?;
        Ok(model.durable.clone())
    }

    fn persist(&mut self, batch: &PersistBatch) -> Result<(), StoreError> {
        let mut model = self.model();
        let lost = || Err(StoreError::Failed("simulated loss of power".to_owned()));
        if model.off {
            return lost();
        }
        match &mut model.crash {
            Some(Crash { after: 0, kept }) => {
                let kept = *kept;
                model.off = true;
                if kept {
                    model.keep(batch);
                }
                lost()
            }
            Some(Crash { after, .. }) => {
                *after -= 1;
                model.keep(batch);
                Ok(())
            }
            None => {
                model.keep(batch);
                Ok(())
            }
        }
    }
}
