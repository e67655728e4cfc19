//! Opens the store of a stopped controller for `biplane recover`.

use std::path::Path;

use biplane_kernel::consensus::Recovered;
use biplane_model::Lineage;
use redb::ReadableDatabase as _;

use super::{
    FORMAT, IDENTITY, INCARNATION, Identity, META, RedbStore, builder, failed, get, guarded, must,
    opened, put, writing,
};
use crate::restored::lineage_of;
use crate::{STORE_FILE, StoreError, limits};

/// The key that marks a store as sealed, so that it never starts again. Its value is the lineage
/// (the generation of the restore) of the cluster that replaced it.
pub(super) const SEALED: &str = "sealed";

/// The store of a surviving controller, with its content. It stays locked, so the controller cannot
/// run meanwhile.
#[derive(Debug)]
pub struct Survivor {
    store: RedbStore,
    /// The cluster and controller that the store belongs to.
    pub identity: Identity,
    /// The lineage that the store belongs to.
    pub lineage: Lineage,
    /// Whether an earlier recovery has sealed the store.
    pub sealed: bool,
    /// The store's snapshot and log.
    pub recovered: Recovered,
}

impl Survivor {
    /// Opens the store in a data directory, even if it is sealed.
    ///
    /// # Errors
    /// Fails if the store is missing, in use or damaged, or if a newer version wrote it.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        guarded(|| {
            let database = opened(builder(limits::CACHE_BYTES).open(dir.join(STORE_FILE)))?;
            let read = database.begin_read().map_err(failed)?;
            let meta = read.open_table(META).map_err(|why| StoreError::Corrupt(why.to_string()))?;
            let sealed = get::<Lineage>(&meta, SEALED)?.is_some();
            let format: u64 = must(get(&meta, FORMAT)?, FORMAT)?;
            if format > limits::FORMAT && !sealed {
                return Err(StoreError::Newer(format));
            }
            let (cluster, member, members) = must(get(&meta, IDENTITY)?, IDENTITY)?;
            let incarnation = must(get(&meta, INCARNATION)?, INCARNATION)?;
            drop((meta, read));
            let store = RedbStore { database, broken: None };
            let lineage = lineage_of(&store.birth()?)?;
            let recovered = store.read(incarnation)?;
            let identity = Identity { cluster, member, members };
            Ok(Self { store, identity, lineage, sealed, recovered })
        })
    }

    /// Returns the term and index of the last entry. The log with the greater pair is more up to
    /// date (Raft, section 5.4.1).
    pub fn last(&self) -> (u64, u64) {
        let (index, term) = self.recovered.floor();
        let last = self.recovered.entries.last().map(|entry| (entry.term, entry.index));
        last.unwrap_or_default().max((term, index))
    }

    /// Seals the store, so that no node starts on it again. The format number changes too, so that
    /// an older version, which ignores the seal, also refuses the store.
    ///
    /// # Errors
    /// Fails if the write fails.
    pub fn seal(&self, by: Lineage) -> Result<(), StoreError> {
        guarded(|| {
            let write = writing(&self.store.database)?;
            {
                let mut meta = write.open_table(META).map_err(failed)?;
                put(&mut meta, SEALED, &by)?;
                put(&mut meta, FORMAT, &u64::MAX)?;
            }
            write.commit().map_err(failed)
        })
    }
}
