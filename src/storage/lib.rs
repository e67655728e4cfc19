//! A controller's data directory: the store, the [`audit`] log and the replay [`journal`]. The store
//! holds the Raft log, snapshot and hard state in one file, with one transaction per batch.
//!
//! [`Store`] lets the simulator substitute its own disks. [`RedbStore`] is the production store. It
//! also runs in the simulator, over a [`redb::StorageBackend`] that loses, tears and fails writes.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "this crate does I/O, so it may use real clocks, sleeps and hash maps"
)]

pub mod audit;
mod backup_file;
mod birth;
mod error;
mod incarnation;
pub mod journal;
mod model;
mod record;
mod redb_store;
mod restored;
mod sim_disk;
mod watched;

#[cfg(test)]
mod tests;

pub use backup_file::{read_backup, read_backup_from, write_whole};
pub use birth::{BIRTH_TOKEN_FILE, STORE_FILE, birth_token, check_dir, join_token, open_dir};
pub use error::StoreError;
pub use incarnation::{Incarnations, last_incarnation, raise_incarnation};
pub use model::ModelStore;
pub use redb_store::survivor::Survivor;
pub use redb_store::{Identity, RedbStore};
pub use restored::{restore_dir, with_lineage};
pub use sim_disk::{DiskCounts, DiskFaults, SimDisk};
pub use watched::{StoreCheck, WatchedStore};

use biplane_kernel::consensus::{PersistBatch, Recovered};

/// Limits of the store.
pub mod limits {
    /// Maximum memory for the store's page cache, in bytes. The redb library enforces it. A controller
    /// has its log in memory, and reads the store only when it starts.
    pub const CACHE_BYTES: usize = 2 << 20;
    /// Maximum size of a store whose owner `config check` verifies, in bytes. It reads the store
    /// into memory.
    pub const CHECKED_STORE_BYTES: u64 = 256 << 20;
    /// The store format that this version writes, and the newest that it reads.
    pub const FORMAT: u64 = 1;
}

/// The durable Raft state of one controller.
pub trait Store: Send {
    /// Durably increments the incarnation, then reads the whole state. Called once, at process
    /// start.
    fn recover(&mut self) -> Result<Recovered, StoreError>;

    /// Writes one batch atomically and durably. After an error the store must be reopened.
    fn persist(&mut self, batch: &PersistBatch) -> Result<(), StoreError>;
}
