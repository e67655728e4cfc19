//! Stores the last routes on disk, so that a gateway can start while no controller is reachable.
//! Only shared groups are stored: an exclusive group needs a lease, which a file cannot grant.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use biplane_files::write_through;
use biplane_kernel::controller::RouteTable;
use biplane_model::Fingerprint;
use biplane_net::identity::Trust;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::limits::STORED_BYTES;

/// The file's name in the gateway's data directory.
const NAME: &str = "routes.json";
/// The format version of the file of stored routes. No other version is read.
const FORMAT: u32 = 1;

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct RoutesFile {
    format: u32,
    /// Identifies the cluster: the SHA-256 of its CA file.
    cluster: String,
    /// The authorities in the CA file. A bundle that contains one of them belongs to the same
    /// cluster.
    #[serde(default)]
    authorities: Vec<Fingerprint>,
    table: RouteTable,
}

/// Only the `format` field, because the other fields of another format are unknown.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// The stored routes of one gateway.
#[derive(Clone, Debug)]
pub struct StoredRoutes {
    dir: PathBuf,
    cluster: String,
    authorities: Vec<Fingerprint>,
}

/// The reason why the stored routes cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoredFault {
    /// The file cannot be read.
    #[error("{0}")]
    Disk(#[from] io::Error),
    /// The content cannot be parsed.
    #[error("{0}")]
    Text(#[from] serde_json::Error),
    /// Another version of Biplane wrote the file.
    #[error("it has format {0}, and this program reads format {FORMAT}")]
    Format(u32),
    /// The file was written under another certificate authority.
    #[error("its routes belong to another cluster: it was written with another `ca`")]
    Cluster,
    /// The file exceeds the size limit, so no gateway wrote it.
    #[error("it has more than {STORED_BYTES} bytes")]
    Long,
}

impl StoredRoutes {
    /// Creates a handle to the file in `dir`, for the cluster with the CA file `authority`.
    pub fn new(dir: &Path, authority: &[u8]) -> Self {
        let cluster = hex::encode(Sha256::digest(authority));
        let authorities = Trust::parse(dir, authority).unwrap_or_default().fingerprints();
        Self { dir: dir.to_owned(), cluster, authorities }
    }

    /// Returns the file's path.
    pub fn file(&self) -> PathBuf {
        self.dir.join(NAME)
    }

    /// Returns the routes and the time at which a controller last confirmed them, or `None` if
    /// there is no file yet.
    ///
    /// # Errors
    /// Fails if the file cannot be read or belongs to another cluster.
    pub fn read(&self) -> Result<Option<(RouteTable, SystemTime)>, StoredFault> {
        let file = match File::open(self.file()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let confirmed = file.metadata()?.modified()?;
        let mut text = Vec::new();
        file.take(STORED_BYTES + 1).read_to_end(&mut text)?;
        if u64::try_from(text.len()).is_ok_and(|length| length > STORED_BYTES) {
            return Err(StoredFault::Long);
        }
        let Format { format } = serde_json::from_slice(&text)?;
        if format != FORMAT {
            return Err(StoredFault::Format(format));
        }
        let held: RoutesFile = serde_json::from_slice(&text)?;
        let related = held.authorities.iter().any(|one| self.authorities.contains(one));
        if held.cluster != self.cluster && !related {
            return Err(StoredFault::Cluster);
        }
        Ok(Some((shared(held.table), confirmed)))
    }

    /// Atomically and durably replaces the stored routes.
    ///
    /// # Errors
    /// Fails on an I/O error. The file then holds either the old or the new routes.
    pub fn write(&self, table: RouteTable) -> io::Result<()> {
        std::fs::create_dir_all(&self.dir)?;
        let cluster = self.cluster.clone();
        let authorities = self.authorities.clone();
        let held = RoutesFile { format: FORMAT, cluster, authorities, table: shared(table) };
        let new = self.dir.join(format!("{NAME}.new"));
        write_through(&self.file(), &new, &serde_json::to_vec(&held)?)
    }

    /// Records that a controller has just confirmed the routes, as the file's modification time.
    ///
    /// # Errors
    /// Fails if the time cannot be set.
    pub fn confirm(&self) -> io::Result<()> {
        OpenOptions::new().write(true).open(self.file())?.set_modified(SystemTime::now())
    }
}

/// Removes the holds and the routes for which a gateway needs a lease, and resets the revision.
fn shared(mut table: RouteTable) -> RouteTable {
    table.leases.retain(|_, entry| !entry.binds_gateways());
    table.routes.retain(|_, entry| !entry.exclusive || table.leases.contains_key(&entry.group));
    table.routes.values_mut().for_each(|entry| entry.hold = None);
    RouteTable { revision: 0, ..table }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use biplane_model::{Epoch, GroupName, OnSwitch, PlaneName, RouteEntry, ServiceName};

    use super::*;

    fn table(names: &[&str]) -> RouteTable {
        let entry = |name: &str| RouteEntry {
            group: GroupName::new(name).expect("a good name"),
            plane: PlaneName::new("west").expect("a good name"),
            epoch: Epoch { generation: 1, counter: 7 },
            on_switch: OnSwitch::Cut,
            upstream: BTreeMap::new(),
            exclusive: name == "db",
            share: 0,
            counted: false,
            relief: false,
            more_servers: BTreeMap::new(),
            down: Vec::new(),
            excluded: Vec::new(),
            max_errors: None,
            fault: None,
            isolation: None,
            home: None,
            affinity: biplane_model::Affinity::default(),
            proxy_protocol: None,
            former_groups: Vec::new(),
            hold: None,
            gateways: Vec::new(),
            no_fallback: false,
            both_planes_write: false,
            confirmers: BTreeMap::new(),
        };
        let route = |name: &&str| (ServiceName::new(name).expect("a good name"), entry(name));
        RouteTable {
            revision: 9,
            routes: names.iter().map(route).collect(),
            ..RouteTable::default()
        }
    }

    #[test]
    fn shared_routes_round_trip_with_confirmation_time() {
        let dir = tempfile::tempdir().expect("a directory");
        let stored = StoredRoutes::new(&dir.path().join("new"), b"ours");
        assert!(stored.read().expect("no file is no fault").is_none());
        stored.write(table(&["web", "db"])).expect("a disk");
        let old = SystemTime::now() - Duration::from_secs(3600);
        let file = OpenOptions::new().write(true).open(stored.file()).expect("the file");
        file.set_modified(old).expect("a time");
        let (read, confirmed) = stored.read().expect("it is whole").expect("it is there");
        assert_eq!(read, RouteTable { revision: 0, ..table(&["web"]) });
        assert!(confirmed <= old);
        stored.confirm().expect("a disk");
        assert!(stored.read().expect("it is whole").expect("it is there").1 > old);
    }

    #[test]
    fn unusable_routes_file_is_refused_with_reason() {
        let dir = tempfile::tempdir().expect("a directory");
        let stored = StoredRoutes::new(dir.path(), b"ours");
        stored.write(table(&["web"])).expect("a disk");
        let why = |stored: &StoredRoutes| stored.read().expect_err("a fault").to_string();
        assert!(why(&StoredRoutes::new(dir.path(), b"theirs")).contains("another cluster"));
        let whole = std::fs::read(stored.file()).expect("the file");
        std::fs::write(stored.file(), &whole[..whole.len() / 2]).expect("a disk");
        assert!(why(&stored).contains("EOF"));
        std::fs::write(stored.file(), r#"{"format":2,"routes":[]}"#).expect("a disk");
        assert!(why(&stored).contains("format 2"));
        std::fs::write(stored.file(), "").expect("a disk");
        assert!(why(&stored).contains("EOF"));
    }

    #[test]
    fn stored_routes_survive_each_step_of_ca_rotation() {
        let dir = tempfile::tempdir().expect("a directory");
        let create = || biplane_net::identity::Authority::create("shop").expect("a key").issued;
        let old = create().certificate;
        let new = create().certificate;
        let under = |bundle: &str| StoredRoutes::new(dir.path(), bundle.as_bytes());
        let both = under(&format!("{old}{new}"));
        under(&old).write(table(&["web"])).expect("a disk");
        assert!(both.read().expect("the same cluster").is_some());
        assert!(matches!(under(&new).read(), Err(StoredFault::Cluster)));
        both.write(table(&["web"])).expect("a disk");
        assert!(under(&new).read().expect("the same cluster").is_some());
    }

    #[test]
    fn routes_file_over_size_limit_is_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        let stored = StoredRoutes::new(dir.path(), b"ours");
        stored.write(table(&["web"])).expect("a disk");
        let mut text = std::fs::read(stored.file()).expect("the file");
        text.resize(usize::try_from(STORED_BYTES).expect("it fits"), b' ');
        std::fs::write(stored.file(), &text).expect("a disk");
        assert!(stored.read().expect("it is whole").is_some());
        text.push(b' ');
        std::fs::write(stored.file(), &text).expect("a disk");
        assert!(matches!(stored.read(), Err(StoredFault::Long)));
    }
}
