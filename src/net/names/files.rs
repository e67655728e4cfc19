//! Loads `/etc/hosts` and `/etc/resolv.conf`, and reloads them when they are edited in place,
//! replaced or mounted over.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Instant, SystemTime};

use super::hosts::{self, Hosts};
use super::limits;
use super::resolv::ResolvConf;
use super::servers::Servers;

/// A snapshot of the resolver configuration.
#[derive(Debug)]
pub(super) struct Setup {
    hosts: Hosts,
    pub(super) conf: ResolvConf,
    pub(super) servers: Arc<Servers>,
    /// A version that increases with each change of `conf`.
    pub(super) number: u64,
}

impl Setup {
    fn new(hosts: Hosts, conf: ResolvConf, last: Option<&Self>) -> Self {
        let number = last.map_or(0, |last| last.number);
        match last.filter(|last| last.conf == conf) {
            Some(last) => Self { hosts, conf, servers: Arc::clone(&last.servers), number },
            None => {
                let servers = Arc::new(Servers::new(&conf));
                Self { hosts, conf, servers, number: number + 1 }
            }
        }
    }

    /// Creates a configuration with these name servers and no hosts file.
    pub(super) fn of_servers(servers: Vec<SocketAddr>) -> Self {
        Self::new(Hosts::default(), ResolvConf::of_servers(servers), None)
    }

    /// Returns the addresses of a lower-case name, with port 0, if it resolves without a name
    /// server. `localhost` is this machine (RFC 6761, section 6.3).
    pub(super) fn known_here(&self, name: &str) -> Option<Vec<SocketAddr>> {
        if let Some(found) = self.hosts.get(name) {
            return Some(found.to_vec());
        }
        let name = hosts::bare(name);
        let local = name == "localhost" || name.ends_with(".localhost");
        local.then(|| vec![(Ipv4Addr::LOCALHOST, 0).into(), (Ipv6Addr::LOCALHOST, 0).into()])
    }
}

/// The paths of the two files, and their last loaded content.
#[derive(Debug)]
pub(super) struct Files {
    state: Mutex<State>,
    /// The port on which the name servers listen.
    port: u16,
}

#[derive(Debug)]
struct State {
    hosts: Watched,
    resolv: Watched,
    looked: Option<Instant>,
    setup: Option<Arc<Setup>>,
}

impl Files {
    /// Creates the loader without reading any file yet.
    pub(super) fn new(hosts: PathBuf, resolv: PathBuf, port: u16) -> Self {
        let hosts = Watched::new(hosts);
        let resolv = Watched::new(resolv);
        Self { state: Mutex::new(State { hosts, resolv, looked: None, setup: None }), port }
    }

    /// Returns the current configuration, reloading the files if they have changed.
    pub(super) fn setup(&self) -> Arc<Setup> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let state = &mut *state;
        let lately =
            state.looked.is_some_and(|looked| looked.elapsed() < limits::FILE_CHECK_INTERVAL);
        if let Some(setup) = state.setup.as_ref().filter(|_| lately) {
            return Arc::clone(setup);
        }
        state.looked = Some(Instant::now());
        let last = state.setup.as_deref();
        let hosts = state.hosts.changed().map(|text| Hosts::read(&text));
        let conf = state.resolv.changed();
        let conf = conf.map(|text| ResolvConf::read(&text, self.port, &own_name()));
        if let Some(last) = &state.setup
            && hosts.as_ref().is_none_or(|hosts| *hosts == last.hosts)
            && conf.as_ref().is_none_or(|conf| *conf == last.conf)
        {
            return Arc::clone(last);
        }
        if last.is_some() {
            tracing::info!(
                hosts = hosts.is_some(),
                resolv_conf = conf.is_some(),
                "reloaded the resolver configuration"
            );
        }
        let hosts = hosts.or_else(|| last.map(|last| last.hosts.clone())).unwrap_or_default();
        let conf = conf.or_else(|| last.map(|last| last.conf.clone()));
        let conf = conf.unwrap_or_else(|| ResolvConf::read("", self.port, &own_name()));
        let setup = Arc::new(Setup::new(hosts, conf, last));
        state.setup = Some(Arc::clone(&setup));
        setup
    }
}

/// Returns this machine's host name.
fn own_name() -> String {
    let name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    name.trim().to_owned()
}

/// A file, and the version of it that was last read.
#[derive(Debug)]
struct Watched {
    path: PathBuf,
    read: Read,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Read {
    /// The file was not read yet, or was read while it was being written.
    Never,
    /// The file was missing at the last check only. It may be in the middle of being replaced.
    Lost,
    /// The file does not exist.
    Missing,
    State(Stamp),
}

/// File metadata that changes whenever the file does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    file: (u64, u64),
    length: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Watched {
    const fn new(path: PathBuf) -> Self {
        Self { path, read: Read::Never }
    }

    /// Returns the file's text, if it may have changed since the last read.
    fn changed(&mut self) -> Option<String> {
        let Ok(found) = fs::metadata(&self.path) else {
            let (read, text) = match self.read {
                Read::State(_) => (Read::Lost, None),
                Read::Lost | Read::Never => (Read::Missing, Some(String::new())),
                Read::Missing => (Read::Missing, None),
            };
            self.read = read;
            return text;
        };
        let stamp = Stamp {
            file: (found.dev(), found.ino()),
            length: found.len(),
            modified: (found.mtime(), found.mtime_nsec()),
            changed: (found.ctime(), found.ctime_nsec()),
        };
        if self.read == Read::State(stamp) {
            return None;
        }
        let age = found.modified().ok().and_then(|at| SystemTime::now().duration_since(at).ok());
        let is_written = age.is_some_and(|age| age < limits::FILE_SETTLE_TIME);
        if is_written && self.read != Read::Never {
            return None;
        }
        match text(&self.path) {
            Ok(text) => {
                self.read = if is_written { Read::Never } else { Read::State(stamp) };
                Some(text)
            }
            Err(error) => {
                let path = self.path.display();
                tracing::warn!(%path, %error, "cannot read the resolver configuration; the previous one stays in use");
                self.read = Read::State(stamp);
                None
            }
        }
    }
}

/// Reads the first [`limits::FILE_BYTES`] of a file, and drops a line that the limit cuts.
fn text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(limits::FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if u64::try_from(bytes.len()).is_ok_and(|length| length > limits::FILE_BYTES) {
        bytes.pop();
        let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        bytes.truncate(whole);
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
