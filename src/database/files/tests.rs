//! Two stores on this host, with real rsync between them.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;

use biplane_model::Promotions;
use tokio::task::JoinHandle;

use super::*;

const SECRET: &str = "0123456789abcdef0123456789abcdef\n";

struct Host {
    dir: tempfile::TempDir,
    entry: StoreEntry,
    files: Arc<Files>,
    running: JoinHandle<()>,
}

impl Drop for Host {
    fn drop(&mut self) {
        self.running.abort();
    }
}

fn open(dir: &Path) -> Arc<Files> {
    let paths = vec![CopiedPath { name: "data".to_owned(), path: dir.join("data") }];
    Files::open(
        FilesSettings { paths, exclude: vec!["/cache".to_owned()], key: dir.join("key") },
        dir.join("agent"),
    )
}

impl Host {
    fn new(own: Address, other: Address) -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("data")).unwrap();
        fs::write(dir.path().join("key"), SECRET).unwrap();
        let max_loss = MaxLoss::AtMost(Duration::from_secs(60));
        let entry = StoreEntry {
            own,
            other,
            max_loss,
            is_active: false,
            is_moving: false,
            is_adopted: true,
            catch_up: None,
            rejoins: true,
        };
        let files = open(dir.path());
        let running = tokio::spawn(Arc::clone(&files).run());
        Self { dir, entry, files, running }
    }

    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.dir.path().join("data").join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    fn read(&self, name: impl AsRef<Path>) -> Option<String> {
        fs::read_to_string(self.path(name)).ok()
    }

    fn topology(&self) -> Topology {
        let StoreEntry { own, other, max_loss, .. } = self.entry.clone();
        Topology { own, other, max_loss, promotions: Promotions::default() }
    }

    async fn activate(&self) {
        self.files.set_entry(Some(StoreEntry { is_active: true, ..self.entry.clone() }));
        self.files.activate(&self.topology()).await.unwrap();
    }

    async fn follow(&self) {
        self.files.set_entry(Some(self.entry.clone()));
        self.files.follow(&self.topology(), None).await.unwrap();
    }

    /// Ends the agent's process without a last copy, and begins the next one.
    async fn crash(&mut self) {
        self.running.abort();
        let _ = (&mut self.running).await;
        self.files = open(self.dir.path());
    }

    fn start(&mut self) {
        self.running = tokio::spawn(Arc::clone(&self.files).run());
    }

    /// Returns the names and contents of all that is set aside.
    fn set_aside(&self) -> Vec<(String, String)> {
        let mut all = Vec::new();
        for set in set_aside(&self.files.settings).unwrap() {
            let read = |file: PathBuf| {
                (file.display().to_string(), fs::read_to_string(set.directory.join(file)).unwrap())
            };
            all.extend(set.files().unwrap().into_iter().map(read));
        }
        all
    }

    async fn until(&self, what: &str, holds: impl Fn(&DatabaseState) -> bool) -> DatabaseState {
        let began = Instant::now();
        loop {
            let state = self.files.state().await;
            if holds(&state) {
                return state;
            }
            assert!(began.elapsed() < Duration::from_secs(60), "waited for {what}: {state:?}");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Waits until `standby` has every write so far.
    async fn reach(&self, standby: &Self) -> DatabaseState {
        let source = self.files.state().await;
        self.files.hurry.notify_one();
        standby
            .until("a copy", |it| {
                it.role == DatabaseRole::Standby
                    && it.covers(&source.history, source.position.unwrap())
            })
            .await
    }
}

async fn pair() -> (Host, Host) {
    let listeners = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [one, other] = listeners.map(|it| Address::from(it.local_addr().unwrap()));
    let (east, west) = (Host::new(one.clone(), other.clone()), Host::new(other, one));
    west.follow().await;
    east.activate().await;
    (east, west)
}

fn named(files: &[(&str, &str)]) -> Vec<(String, String)> {
    files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

#[tokio::test]
async fn modes_links_and_odd_names_survive_and_ordinary_changes_set_nothing_aside() {
    let (east, west) = pair().await;
    let odd = [b"new\nline".as_slice(), b"bad\xff", b"-e \\#012 >x", "gr\u{fc}n".as_bytes()]
        .map(OsStr::from_bytes);
    east.write("dir/secret", "one");
    east.write("cache/page", "local");
    fs::set_permissions(east.path("dir/secret"), fs::Permissions::from_mode(0o2640)).unwrap();
    fs::hard_link(east.path("dir/secret"), east.path("hard")).unwrap();
    symlink("/etc/passwd", east.path("soft")).unwrap();
    east.reach(&west).await;
    for text in ["one", "two"] {
        odd.iter().for_each(|name| fs::write(east.path(name), text).unwrap());
        east.reach(&west).await;
        odd.iter().for_each(|name| assert_eq!(west.read(name).as_deref(), Some(text), "{name:?}"));
    }
    let [secret, hard] = ["dir/secret", "hard"].map(|it| fs::metadata(west.path(it)).unwrap());
    assert_eq!((secret.mode() & 0o7777, secret.ino()), (0o2640, hard.ino()));
    assert_eq!(fs::read_link(west.path("soft")).unwrap(), Path::new("/etc/passwd"));
    fs::remove_dir_all(east.path("dir")).unwrap();
    east.reach(&west).await;
    assert!(!west.path("dir").exists() && !west.path("cache").exists());
    assert_eq!(west.set_aside(), []);
}

#[tokio::test]
async fn planned_move_copies_the_last_write_and_leaves_no_fork() {
    let (east, west) = pair().await;
    east.write("early", "1");
    east.reach(&west).await;
    east.write("last", "2");
    east.files.deactivate().await.unwrap();
    assert_eq!(east.files.state().await.role, DatabaseRole::Stopped);
    east.reach(&west).await;
    west.activate().await;
    assert_eq!(west.read("last").as_deref(), Some("2"));
    west.write("early", "changed");
    east.follow().await;
    let state = west.reach(&east).await;
    assert_eq!(
        (state.fork.unwrap().transactions, east.read("early").as_deref()),
        (Some(0), Some("changed"))
    );
    assert_eq!(east.set_aside(), []);
}

#[tokio::test]
async fn returning_source_sets_its_own_files_aside_and_they_can_come_back() {
    let (mut east, west) = pair().await;
    ["deleted", "both"].iter().for_each(|name| east.write(name, "old"));
    sleep(Duration::from_millis(50)).await;
    east.reach(&west).await;
    east.until("its record", |_| {
        east.files.record().unwrap().complete(&["data".to_owned()])
            >= west.files.record().unwrap().paths["data"].copy
    })
    .await;
    east.crash().await;
    east.write("repo/upload", "only east");
    east.write("both", "east");
    fs::create_dir(east.path("repo/refs")).unwrap();
    west.activate().await;
    // Both hosts share one clock here. With the same size and stamp, rsync would take the two for one.
    west.write("both", "the west");
    fs::remove_file(west.path("deleted")).unwrap();

    east.entry.rejoins = false;
    east.start();
    east.follow().await;
    let fork = east.until("the fork", |it| it.role == DatabaseRole::Forked).await.fork.unwrap();
    assert_eq!(east.read("both").as_deref(), Some("east"));
    east.files.follow(&east.topology(), Some(&fork.id)).await.unwrap();
    assert_eq!(west.reach(&east).await.fork.unwrap().transactions, Some(2));
    assert_eq!(east.set_aside(), named(&[("both", "east"), ("repo/upload", "only east")]));

    let set = set_aside(&east.files.settings).unwrap().remove(0);
    assert!(
        restore(&east.files.settings, &set, &east.entry.own).await.is_err(),
        "a standby takes nothing back"
    );
    assert_eq!(restore(&east.files.settings, &set, &east.entry.other).await, Ok(1));
    assert_eq!(
        [west.read("repo/upload").unwrap(), west.read("both").unwrap()],
        ["only east", "the west"]
    );
    assert!(west.path("repo/refs").is_dir());
    assert_eq!(east.set_aside(), named(&[("both", "east")]));
}

#[tokio::test]
async fn what_was_written_on_the_standby_is_set_aside() {
    let (east, west) = pair().await;
    east.write("page", "east");
    east.reach(&west).await;
    east.reach(&west).await;
    let slot = west.files.slots[0].shared.lock().await;
    west.write("page", "by hand");
    west.write("stray", "by hand");
    drop(slot);
    east.reach(&west).await;
    assert_eq!(west.set_aside(), named(&[("page", "by hand"), ("stray", "by hand")]));
    assert_eq!(west.read("page").as_deref(), Some("east"));
}

#[tokio::test]
async fn empty_or_unmounted_source_does_not_empty_the_standby() {
    let (east, west) = pair().await;
    east.write("picture", "kept");
    east.reach(&west).await;
    fs::remove_file(east.path("picture")).unwrap();
    let state = east.reach(&west).await;
    assert_eq!(west.read("picture").as_deref(), Some("kept"));
    assert!(state.concern(ConcernKind::Warning).is_some());
    east.write("log", "new");
    east.reach(&west).await;
    assert_eq!(west.set_aside(), named(&[("picture", "kept")]));

    fs::rename(east.path(""), east.dir.path().join("elsewhere")).unwrap();
    east.write("other", "on the mount point");
    east.until("a failed copy", |it| {
        it.concern(ConcernKind::Loss).is_some()
            && it.note.as_ref().is_some_and(|it| it.contains("not mounted"))
    })
    .await;
    assert_eq!((west.read("log").as_deref(), west.read("other")), (Some("new"), None));
    assert!(east.files.activate(&east.topology()).await.is_err());

    fs::create_dir(east.path(OWN)).unwrap();
    east.activate().await;
    east.reach(&west).await;
    assert_eq!(west.set_aside(), named(&[("picture", "kept"), ("log", "new")]));
}

#[tokio::test]
async fn standby_directory_that_is_replaced_during_a_copy_is_not_accepted() {
    let (east, west) = pair().await;
    east.write("picture", "kept");
    east.reach(&west).await;
    {
        // The lock keeps real copies out, while this does what one does.
        let _copying = west.files.slots[0].shared.lock().await;
        let tree = &west.files.trees[0];
        fs::rename(west.path(""), west.dir.path().join("elsewhere")).unwrap();
        fs::create_dir_all(tree.own("displaced")).unwrap();
        tree.settle(&mut Shared::default()).unwrap();
    }
    assert!(west.files.check_directories().await.is_err());

    fs::remove_file(west.path(OWN).join("id")).unwrap();
    east.reach(&west).await;
    assert_eq!(west.read("picture").as_deref(), Some("kept"));
}

#[tokio::test]
async fn deletion_of_most_files_is_set_aside() {
    let (east, west) = pair().await;
    east.write("index", "");
    (0..20).for_each(|it| east.write(&format!("uploads/{it}"), "x"));
    east.reach(&west).await;
    fs::rename(east.path("uploads"), east.dir.path().join("gone")).unwrap();
    east.reach(&west).await;
    assert_eq!((west.set_aside().len(), west.path("uploads").exists()), (20, false));
}

#[tokio::test]
async fn another_key_or_a_former_source_writes_nothing() {
    let (east, west) = pair().await;
    east.reach(&west).await;
    let has_failed = |text: &'static str| {
        move |state: &DatabaseState| state.note.as_ref().is_some_and(|it| it.contains(text))
    };
    fs::write(east.dir.path().join("key"), SECRET.replace('0', "1")).unwrap();
    east.until("the refusal of the key", has_failed("another `key`")).await;
    east.write("late", "x");
    west.activate().await;
    fs::write(east.dir.path().join("key"), format!("\u{feff}{}\r\n", SECRET.trim())).unwrap();
    east.until("the refusal of the copy", has_failed("not the standby")).await;
    assert_eq!(west.read("late"), None);
}

#[tokio::test]
async fn missing_key_is_named_until_it_is_installed() {
    let address = Address::from(std::net::SocketAddr::from(([127, 0, 0, 1], 1)));
    let west = Host::new(address.clone(), address);
    let key = west.dir.path().join("key");
    let names_key = |state: &DatabaseState| {
        state.concerns.iter().any(|it| it.text.contains("cannot use the key"))
    };
    fs::remove_file(&key).unwrap();
    west.until("the warning", names_key).await;
    fs::write(&key, SECRET).unwrap();
    west.until("the end of the warning", |state| !names_key(state)).await;
}
