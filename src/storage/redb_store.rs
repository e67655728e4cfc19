//! The redb-backed store: one file, with one transaction per batch.

pub(super) mod survivor;

use std::fs::File;
use std::io::{self, Read as _};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use biplane_kernel::consensus::{HardState, LogEntry, PersistBatch, Recovered};
use biplane_model::{Incarnation, Lineage, MemberId};
use redb::backends::InMemoryBackend;
use redb::{
    Database, DatabaseError, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition,
    WriteTransaction,
};

use super::error::StoreError;
use super::{Store, limits, record};

const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");

const FORMAT: &str = "format";
const IDENTITY: &str = "identity";
const BIRTH: &str = "birth";
const INCARNATION: &str = "incarnation";
const HARD_STATE: &str = "hard-state";
const SNAPSHOT: &str = "snapshot";

/// The cluster and controller that a store belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster: String,
    pub member: MemberId,
    /// The ids of all controllers, in order.
    pub members: Vec<MemberId>,
}

impl Identity {
    /// Fails unless `members` equals the founding controllers `born`.
    pub fn check_members(&self, born: &[MemberId]) -> Result<(), StoreError> {
        if self.members == born {
            return Ok(());
        }
        let list = |controllers: &[MemberId]| {
            controllers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        };
        Err(StoreError::OtherMembers { born: list(born), file: list(&self.members) })
    }

    /// Fails unless `members` can result from replacing founders. A replacement keeps the number of
    /// controllers and adds a higher id.
    fn check_replacements(&self, founders: &[MemberId]) -> Result<(), StoreError> {
        let fits = |id: &MemberId| founders.contains(id) || Some(id) > founders.iter().max();
        let heirs = self.members.len() == founders.len() && self.members.iter().all(fits);
        if heirs || founders.is_empty() { Ok(()) } else { self.check_members(founders) }
    }

    fn is_of(&self, other: &Self) -> bool {
        self.cluster == other.cluster && self.member == other.member
    }

    fn words(&self) -> String {
        format!("controller {} of cluster {}", self.member, self.cluster)
    }
}

/// A store backed by redb.
///
/// Each batch is one two-phase commit, with a sync after each phase. A power loss can therefore
/// tear only a transaction that was not acknowledged, and the previous one stays valid. Opening the
/// file verifies every page, so bit rot is refused even in the newest transaction. For the one bit
/// whose flip goes undetected, see `docs/development/design-decisions.md#14-two-phase-commits`.
#[derive(Debug)]
pub struct RedbStore {
    database: Database,
    /// The first write error. After it the file's state is unknown, so all writes fail until the
    /// store is reopened.
    broken: Option<String>,
}

/// The treatment of a database that contains no store.
#[derive(Clone, Copy, Debug)]
enum IfEmpty<'a> {
    /// Initialise it for this controller, with this birth token.
    Initialize(&'a str),
    /// Refuse it, because it has lost its content.
    Refuse,
}

/// Maps a redb error to `Corrupt` for damaged data, and an I/O error by its cause.
fn failed(error: impl Into<redb::Error>) -> StoreError {
    match error.into() {
        redb::Error::Corrupted(why) => StoreError::Corrupt(why),
        redb::Error::Io(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            StoreError::Corrupt("the file is cut short".to_owned())
        }
        redb::Error::Io(error) => StoreError::of_io(&error),
        other => StoreError::Failed(other.to_string()),
    }
}

/// Runs `work` and turns a panic into `Corrupt`, because a damaged file can make redb panic.
fn guarded<T>(work: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(StoreError::Corrupt("its structure cannot be followed".to_owned())))
}

fn opened(result: Result<Database, DatabaseError>) -> Result<Database, StoreError> {
    result.map_err(|error| match error {
        DatabaseError::DatabaseAlreadyOpen => StoreError::InUse,
        DatabaseError::Storage(redb::StorageError::Io(error))
            if error.kind() == io::ErrorKind::InvalidData =>
        {
            StoreError::Corrupt(format!("not a store: {error}"))
        }
        DatabaseError::UpgradeRequired(format) => StoreError::Newer(u64::from(format)),
        other => failed(other),
    })
}

/// Returns a builder that verifies every page on open. A file that was damaged while closed must
/// not be trusted with votes.
fn builder(cache: usize) -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(cache).set_check_integrity_on_open(true);
    builder
}

/// Begins a write transaction with two-phase commit.
///
/// A damaged one-phase commit looks like a torn one, so redb would roll it back and forget a vote.
/// The second phase is written only once the first is durable, so damage can be told from a torn
/// write.
fn writing(database: &Database) -> Result<WriteTransaction, StoreError> {
    let mut write = database.begin_write().map_err(failed)?;
    write.set_two_phase_commit(true);
    Ok(write)
}

impl RedbStore {
    /// Opens a store file. Refuses a missing or empty file, and the store of another controller.
    pub fn open_file(path: &Path, identity: &Identity) -> Result<Self, StoreError> {
        guarded(|| {
            let database = opened(builder(limits::CACHE_BYTES).open(path))?;
            Self::claim(database, identity, IfEmpty::Refuse)
        })
    }

    /// Like `open_file`, on a copy in memory. redb's read-only mode would lock the file, and
    /// refuses the store of a process that was killed.
    pub(super) fn open_copy(path: &Path, identity: &Identity) -> Result<Self, StoreError> {
        let file = File::open(path).map_err(|error| StoreError::of_io(&error))?;
        let size = file.metadata().map_err(|error| StoreError::of_io(&error))?.len();
        if size > limits::CHECKED_STORE_BYTES {
            return Err(StoreError::Exhausted("the store is too large to copy".to_owned()));
        }
        let mut bytes = Vec::new();
        file.take(size).read_to_end(&mut bytes).map_err(|error| StoreError::of_io(&error))?;
        let copy = InMemoryBackend::new();
        let copied = copy.set_len(size).and_then(|()| copy.write(0, &bytes));
        copied.map_err(|error| StoreError::Failed(error.to_string()))?;
        drop(bytes);
        guarded(|| {
            let database = opened(builder(limits::CACHE_BYTES).create_with_backend(copy))?;
            Self::claim(database, identity, IfEmpty::Refuse)
        })
    }

    /// Creates a store file from a birth token.
    pub(super) fn make_file(
        path: &Path,
        identity: &Identity,
        token: &str,
    ) -> Result<Self, StoreError> {
        guarded(|| {
            let database = opened(builder(limits::CACHE_BYTES).create(path))?;
            Self::claim(database, identity, IfEmpty::Initialize(token))
        })
    }

    /// Opens or creates a store on any backend. Unlike a data directory, a backend cannot tell a
    /// new disk from a wiped one.
    pub fn open_backend(
        backend: impl StorageBackend,
        identity: &Identity,
    ) -> Result<Self, StoreError> {
        guarded(|| {
            let database = opened(builder(1 << 20).create_with_backend(backend))?;
            Self::claim(database, identity, IfEmpty::Initialize(""))
        })
    }

    /// Checks that the database is an unsealed, readable store of `identity`. An empty one is
    /// treated as `empty` specifies.
    fn claim(
        database: Database,
        identity: &Identity,
        empty: IfEmpty<'_>,
    ) -> Result<Self, StoreError> {
        let found = {
            let read = database.begin_read().map_err(failed)?;
            match read.open_table(META) {
                Ok(meta) => {
                    if let Some(by) = get::<Lineage>(&meta, survivor::SEALED)? {
                        return Err(StoreError::Sealed(by.generation()));
                    }
                    let format: u64 = must(get(&meta, FORMAT)?, FORMAT)?;
                    if format > limits::FORMAT {
                        return Err(StoreError::Newer(format));
                    }
                    let (cluster, member, members) = must(get(&meta, IDENTITY)?, IDENTITY)?;
                    Some(Identity { cluster, member, members })
                }
                Err(redb::TableError::TableDoesNotExist(_)) => None,
                Err(error) => return Err(StoreError::Corrupt(error.to_string())),
            }
        };
        match (found, empty) {
            (Some(owner), _) if owner.is_of(identity) => {
                identity.check_replacements(&owner.members)?
            }
            (Some(owner), _) => {
                let found = owner.words();
                let wanted = identity.words();
                return Err(StoreError::Foreign { found, wanted });
            }
            (None, IfEmpty::Initialize(token)) => {
                Self::initialize_store(&database, identity, token)?
            }
            (None, IfEmpty::Refuse) => {
                return Err(StoreError::Corrupt(
                    "it does not name its cluster and controller".to_owned(),
                ));
            }
        }
        Ok(Self { database, broken: None })
    }

    fn initialize_store(
        database: &Database,
        identity: &Identity,
        token: &str,
    ) -> Result<(), StoreError> {
        let write = writing(database)?;
        {
            let mut meta = write.open_table(META).map_err(failed)?;
            put(&mut meta, FORMAT, &limits::FORMAT)?;
            put(&mut meta, IDENTITY, &(&identity.cluster, identity.member, &identity.members))?;
            put(&mut meta, BIRTH, &token)?;
            put(&mut meta, INCARNATION, &Incarnation(0))?;
            put(&mut meta, HARD_STATE, &HardState::default())?;
            write.open_table(LOG).map_err(failed)?;
        }
        write.commit().map_err(failed)
    }

    /// Returns the voters at the time the store was created. Empty if the controller joined a
    /// running cluster.
    pub fn founders(&self) -> Result<Vec<MemberId>, StoreError> {
        guarded(|| {
            let read = self.database.begin_read().map_err(failed)?;
            let meta = read.open_table(META).map_err(failed)?;
            let (_, _, controllers): (String, MemberId, _) = must(get(&meta, IDENTITY)?, IDENTITY)?;
            Ok(controllers)
        })
    }

    /// Returns the birth token from which the store was created.
    pub(super) fn birth(&self) -> Result<String, StoreError> {
        guarded(|| {
            let read = self.database.begin_read().map_err(failed)?;
            let meta = read.open_table(META).map_err(failed)?;
            must(get(&meta, BIRTH)?, BIRTH)
        })
    }

    fn raise_incarnation(&self) -> Result<Incarnation, StoreError> {
        let write = writing(&self.database)?;
        let raised = {
            let mut meta = write.open_table(META).map_err(failed)?;
            let last: Incarnation = must(get(&meta, INCARNATION)?, INCARNATION)?;
            let raised = Incarnation(last.0 + 1);
            put(&mut meta, INCARNATION, &raised)?;
            raised
        };
        write.commit().map_err(failed)?;
        Ok(raised)
    }

    fn read(&self, incarnation: Incarnation) -> Result<Recovered, StoreError> {
        let read = self.database.begin_read().map_err(failed)?;
        let corrupt = |error: redb::TableError| StoreError::Corrupt(error.to_string());
        let meta = read.open_table(META).map_err(corrupt)?;
        let log = read.open_table(LOG).map_err(corrupt)?;
        let mut recovered = Recovered {
            incarnation,
            hard_state: must(get(&meta, HARD_STATE)?, HARD_STATE)?,
            snapshot: get(&meta, SNAPSHOT)?,
            entries: Vec::new(),
        };
        for row in log.iter().map_err(failed)? {
            let (index, bytes) = row.map_err(failed)?;
            let index = index.value();
            let entry: LogEntry = record::decode(&format!("entry {index}"), bytes.value())?;
            if entry.index != index {
                let why = format!("it has entry {} at index {index}", entry.index);
                return Err(StoreError::Corrupt(why));
            }
            recovered.entries.push(entry);
        }
        recovered.check().map_err(|error| StoreError::Corrupt(error.to_string()))?;
        Ok(recovered)
    }

    fn write(&self, batch: &PersistBatch) -> Result<(), StoreError> {
        let write = writing(&self.database)?;
        {
            let mut meta = write.open_table(META).map_err(failed)?;
            let mut log = write.open_table(LOG).map_err(failed)?;
            if let Some(snapshot) = &batch.snapshot {
                put(&mut meta, SNAPSHOT, snapshot)?;
            }
            if batch.reset_log {
                log.retain(|_, _| false).map_err(failed)?;
            }
            if let Some(first) = batch.first_index {
                log.retain_in(..first, |_, _| false).map_err(failed)?;
            }
            if let Some(first) = batch.entries.first() {
                log.retain_in(first.index.., |_, _| false).map_err(failed)?;
            }
            for entry in &batch.entries {
                let bytes = record::encode(entry)?;
                log.insert(entry.index, bytes.as_slice()).map_err(failed)?;
            }
            if let Some(state) = &batch.hard_state {
                put::<HardState>(&mut meta, HARD_STATE, state)?;
            }
        }
        write.commit().map_err(failed)
    }
}

impl Store for RedbStore {
    fn recover(&mut self) -> Result<Recovered, StoreError> {
        guarded(|| {
            let incarnation = self.raise_incarnation()?;
            self.read(incarnation)
        })
    }

    fn persist(&mut self, batch: &PersistBatch) -> Result<(), StoreError> {
        if let Some(why) = &self.broken {
            return Err(StoreError::Failed(format!("{why} (an earlier write)")));
        }
        let written = guarded(|| self.write(batch));
        if let Err(error) = &written {
            self.broken = Some(error.to_string());
        }
        written
    }
}

fn must<T>(found: Option<T>, what: &str) -> Result<T, StoreError> {
    found.ok_or_else(|| StoreError::Corrupt(format!("its record `{what}` is missing")))
}

fn get<T: serde::de::DeserializeOwned>(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
    key: &str,
) -> Result<Option<T>, StoreError> {
    let found = meta.get(key).map_err(failed)?;
    found.map(|bytes| record::decode(key, bytes.value())).transpose()
}

fn put<T: serde::Serialize>(
    meta: &mut redb::Table<'_, &'static str, &'static [u8]>,
    key: &'static str,
    value: &T,
) -> Result<(), StoreError> {
    let bytes = record::encode(value)?;
    meta.insert(key, bytes.as_slice()).map_err(failed)?;
    Ok(())
}
