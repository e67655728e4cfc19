//! The routes as they were followed last, on the disk: a gateway that starts while no controller answers begins with them. Of shared
//! groups alone: to a plane of an exclusive one it carries under a lease, which no disk can give.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use biplane_edge::identity::{Fingerprint, Trust};
use biplane_kernel::controller::RouteTable;
use biplane_kernel::domain::bits::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::limits::STORED_BYTES;

/// Its name in the gateway's directory.
const NAME: &str = "routes.json";
/// Of this number are the files that are read.
const FORMAT: u32 = 1;

/// What the file holds.
#[derive(Serialize, Deserialize)]
struct Held {
    format: u32,
    /// Whose routes they are: the SHA-256 of the authority's certificate.
    cluster: String,
    /// The authorities in that file. A bundle that has one of them belongs to the same cluster.
    #[serde(default)]
    authorities: Vec<Fingerprint>,
    table: RouteTable,
}

/// The format alone: what another one holds beside it is not known.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// The file of one gateway.
#[derive(Clone, Debug)]
pub struct StoredRoutes {
    dir: PathBuf,
    cluster: String,
    authorities: Vec<Fingerprint>,
}

/// Why the file is not used.
#[derive(Debug, thiserror::Error)]
pub enum StoredFault {
    /// The disk.
    #[error("{0}")]
    Disk(#[from] io::Error),
    /// What it holds.
    #[error("{0}")]
    Text(#[from] serde_json::Error),
    /// Another version of this program wrote it.
    #[error("it has format {0}, and this program reads format {FORMAT}")]
    Format(u32),
    /// The certificate of the authority is another one.
    #[error("its routes belong to another cluster: it was written with another `ca`")]
    Cluster,
    /// No gateway wrote this.
    #[error("it has more than {STORED_BYTES} bytes")]
    Long,
}

impl StoredRoutes {
    /// The file in this directory, for the cluster whose authority has this certificate.
    pub fn new(dir: &Path, authority: &[u8]) -> Self {
        let cluster = hex(&Sha256::digest(authority));
        let authorities = Trust::parse(dir, authority).unwrap_or_default().fingerprints();
        Self { dir: dir.to_owned(), cluster, authorities }
    }

    /// Where it is.
    pub fn file(&self) -> PathBuf {
        self.dir.join(NAME)
    }

    /// The routes, and when a controller confirmed them last; nothing where there is no file yet.
    ///
    /// # Errors
    /// When it cannot be read, or is not of this cluster.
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
        let held: Held = serde_json::from_slice(&text)?;
        let related = held.authorities.iter().any(|one| self.authorities.contains(one));
        if held.cluster != self.cluster && !related {
            return Err(StoredFault::Cluster);
        }
        Ok(Some((shared(held.table), confirmed)))
    }

    /// Puts these routes in the place of the former ones. When it returns, the disk has them.
    ///
    /// # Errors
    /// When it does not: then the file holds what it held, or these.
    pub fn write(&self, table: RouteTable) -> io::Result<()> {
        std::fs::create_dir_all(&self.dir)?;
        let (cluster, authorities) = (self.cluster.clone(), self.authorities.clone());
        let held = Held { format: FORMAT, cluster, authorities, table: shared(table) };
        let new = self.dir.join(format!("{NAME}.new"));
        let mut options = OpenOptions::new();
        let mut to = options.write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        to.write_all(&serde_json::to_vec(&held)?)?;
        to.sync_all()?;
        std::fs::rename(&new, self.file())?;
        File::open(&self.dir)?.sync_all()
    }

    /// A controller has confirmed them just now.
    ///
    /// # Errors
    /// When the file does not take the time.
    pub fn confirm(&self) -> io::Result<()> {
        OpenOptions::new().write(true).open(self.file())?.set_modified(SystemTime::now())
    }
}

/// Without what needs a lease, and with the revision of no controller.
fn shared(mut table: RouteTable) -> RouteTable {
    table.routes.retain(|_, entry| !entry.exclusive);
    RouteTable { routes: table.routes, ..RouteTable::default() }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use biplane_kernel::controller::RouteEntry;
    use biplane_kernel::domain::{Epoch, GroupName, PlaneName, ServiceName};
    use biplane_kernel::ledger::OnSwitch;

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
            proxy_protocol: None,
        };
        let route = |name: &&str| (ServiceName::new(name).expect("a good name"), entry(name));
        RouteTable {
            revision: 9,
            routes: names.iter().map(route).collect(),
            ..RouteTable::default()
        }
    }

    #[test]
    fn shared_routes_come_back_with_the_time_at_which_they_were_confirmed() {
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
    fn a_file_that_cannot_be_used_says_why() {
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
    fn routes_outlast_each_step_of_a_change_of_the_authority() {
        let dir = tempfile::tempdir().expect("a directory");
        let create = || biplane_edge::identity::Authority::create("shop").expect("a key").issued;
        let (old, new) = (create().certificate, create().certificate);
        let under = |bundle: &str| StoredRoutes::new(dir.path(), bundle.as_bytes());
        let both = under(&format!("{old}{new}"));
        under(&old).write(table(&["web"])).expect("a disk");
        assert!(both.read().expect("the same cluster").is_some());
        assert!(matches!(under(&new).read(), Err(StoredFault::Cluster)));
        both.write(table(&["web"])).expect("a disk");
        assert!(under(&new).read().expect("the same cluster").is_some());
    }

    #[test]
    fn a_file_of_the_limit_is_read_and_a_longer_one_is_not() {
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
