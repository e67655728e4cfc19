//! The resolver's public interface: resolves endpoints and connects to them.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_model::{Address, Endpoint};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout_at};

use super::book::{AddressCache, Awaited, LastKnown, Next, Outcome};
use super::connect::{connect, own_fault};
use super::files::{Files, Setup};
use super::kept::KnownAddresses;
use super::limits;
use super::lookup::{Families, Resolution, look_up};
use super::sources;

/// The reason why a name has no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameFault {
    /// Name servers report that the name, or an address for it, does not exist.
    #[error("{0}")]
    None(String),
    /// No name server gave a usable answer, which says nothing about the name.
    #[error("no name server of this host could resolve {name}: {why}")]
    Unknown {
        /// The name that was looked up.
        name: String,
        /// The failure of each name server.
        why: String,
    },
}

/// The reason why a connection to an endpoint failed.
#[derive(Debug, thiserror::Error)]
pub enum Unconnected {
    /// The name did not resolve.
    #[error(transparent)]
    Name(#[from] NameFault),
    /// No address accepted a connection. This is the error that says most about the endpoint.
    #[error(transparent)]
    Socket(#[from] io::Error),
}

impl Unconnected {
    /// Returns whether the error concerns only this host, and says nothing about the endpoint.
    pub fn is_own(&self) -> bool {
        match self {
            Self::Name(fault) => matches!(fault, NameFault::Unknown { .. }),
            Self::Socket(error) => own_fault(error),
        }
    }
}

/// A caching resolver that resolves names as this host does. Clones share the cache.
#[derive(Clone, Debug)]
pub struct Names(Arc<ResolverState>);

#[derive(Debug)]
struct ResolverState {
    by: ConfigSource,
    book: Mutex<AddressCache>,
    places: Arc<Semaphore>,
}

#[derive(Debug)]
enum ConfigSource {
    /// The system's files, plus the other sources in `nsswitch.conf`.
    System(Files),
    Files(Files),
    Servers(Arc<Setup>),
}

impl Default for Names {
    fn default() -> Self {
        Self::of_system()
    }
}

impl Names {
    /// Creates a resolver that uses this host's `/etc/hosts` and `/etc/resolv.conf`.
    pub fn of_system() -> Self {
        Self::by(ConfigSource::System(Files::new(
            "/etc/hosts".into(),
            "/etc/resolv.conf".into(),
            53,
        )))
    }

    /// Creates a resolver that uses these files, with name servers that listen at `port`.
    pub fn of_files(hosts: PathBuf, resolv_conf: PathBuf, port: u16) -> Self {
        Self::by(ConfigSource::Files(Files::new(hosts, resolv_conf, port)))
    }

    /// Creates a resolver that uses only these name servers.
    pub fn of_servers(servers: &[SocketAddr]) -> Self {
        Self::by(ConfigSource::Servers(Arc::new(Setup::of_servers(servers.to_vec()))))
    }

    /// Returns the name servers that it asks.
    pub fn servers(&self) -> Vec<SocketAddr> {
        self.setup().conf.servers.clone()
    }

    fn by(by: ConfigSource) -> Self {
        let places = Arc::new(Semaphore::new(limits::CONCURRENT_LOOKUPS));
        Self(Arc::new(ResolverState { by, book: Mutex::default(), places }))
    }

    /// Returns the addresses of an endpoint, alternating between the families with IPv4 first. The
    /// result is never empty. Returns by `deadline`, or within a quarter of that time if older
    /// addresses are known.
    ///
    /// # Errors
    /// Fails if the name has no address, or none is known.
    pub async fn addresses(
        &self,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Result<Vec<SocketAddr>, NameFault> {
        if let Some(ip) = endpoint.ip() {
            return Ok(vec![SocketAddr::new(ip, endpoint.port)]);
        }
        let setup = self.setup();
        let name = endpoint.host.to_ascii_lowercase();
        if let Some(found) = setup.known_here(&name) {
            return Ok(interleave_families(&found, endpoint.port));
        }
        // Boxed, because most callers never get here, and their futures would be as large as this.
        let found = Box::pin(self.ask(&setup, &name, deadline)).await?;
        Ok(interleave_families(&with_port(found), endpoint.port))
    }

    /// Prefetches a name, because the first connection has little time and the name servers may be
    /// down by then.
    pub fn prepare(&self, endpoint: &Endpoint) {
        let names = self.clone();
        let endpoint = endpoint.clone();
        tokio::spawn(async move { names.addresses(&endpoint, Instant::now()).await });
    }

    /// Sets the hosts that are expected to have no address. Only for them is a negative answer
    /// cached, so a host that is left out is looked up again at once.
    pub fn set_sleeping<'a>(&self, hosts: impl IntoIterator<Item = &'a str>) {
        let hosts = hosts.into_iter().take(limits::NAMES).map(str::to_ascii_lowercase).collect();
        self.0.book().sleeping = hosts;
    }

    /// Returns every name with its last known addresses.
    pub(super) fn known(&self) -> KnownAddresses {
        self.0.book().known()
    }

    /// Loads the addresses that an earlier process stored.
    pub(super) fn restore(&self, known: KnownAddresses) {
        let setup = self.setup().number;
        self.0.book().restore(setup, known);
    }

    fn setup(&self) -> Arc<Setup> {
        match &self.0.by {
            ConfigSource::System(files) | ConfigSource::Files(files) => files.setup(),
            ConfigSource::Servers(setup) => Arc::clone(setup),
        }
    }

    /// Returns the last known addresses of an endpoint, even if its name no longer exists.
    pub fn last_addresses(&self, endpoint: &Endpoint) -> Option<Vec<SocketAddr>> {
        let name = endpoint.host.to_ascii_lowercase();
        let last = self.0.book().last(&name, Instant::now())?;
        Some(interleave_families(&with_port(last.addresses), endpoint.port))
    }

    /// Connects to an endpoint before `deadline`. See [`connect`].
    ///
    /// # Errors
    /// Fails if the name does not resolve, or no address accepts the connection.
    pub async fn connect(
        &self,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Result<TcpStream, Unconnected> {
        let addresses = self.addresses(endpoint, deadline).await?;
        Ok(connect(&addresses, deadline).await?)
    }

    /// Returns the first socket address of a process of the cluster.
    ///
    /// # Errors
    /// As [`Names::addresses`].
    pub async fn socket(
        &self,
        address: &Address,
        deadline: Instant,
    ) -> Result<SocketAddr, NameFault> {
        if let Some(socket) = address.socket() {
            return Ok(socket);
        }
        let found = self.addresses(&address.endpoint(), deadline).await?;
        found.first().copied().ok_or_else(|| NameFault::None(format!("{address} has no address")))
    }

    /// Connects to a process of the cluster, see [`connect`].
    ///
    /// # Errors
    /// As [`Names::connect`].
    pub async fn reach(
        &self,
        address: &Address,
        deadline: Instant,
    ) -> Result<TcpStream, Unconnected> {
        match address {
            Address::Socket(socket) => Ok(connect(&[*socket], deadline).await?),
            Address::Named(endpoint) => self.connect(endpoint, deadline).await,
        }
    }

    async fn ask(
        &self,
        setup: &Arc<Setup>,
        name: &str,
        deadline: Instant,
    ) -> Result<Vec<IpAddr>, NameFault> {
        let called = Instant::now();
        let unknown = |why: String| NameFault::Unknown { name: name.to_owned(), why };
        let or_last = |last: Option<LastKnown>, why: String| {
            last.map(|last| last.addresses).ok_or_else(|| unknown(why))
        };
        loop {
            let start = |families| self.start(Arc::clone(setup), name.to_owned(), families);
            let next = self.0.book().look(name, setup.number, Instant::now(), start);
            let (mut awaited, last) = match next {
                Next::Take(last) => return Ok(last.addresses),
                Next::Absent(why) => return Err(NameFault::None(why)),
                Next::Wait(awaited, last) => (awaited, last),
            };
            let time_limit = deadline.saturating_duration_since(called);
            let until = if last.is_some() { called + time_limit / 4 } else { deadline };
            let outcome = match timeout_at(until, awaited.wait_for(Option::is_some)).await {
                Ok(Ok(outcome)) => outcome.clone(),
                Ok(Err(_)) => return or_last(last, "this process is stopping".to_owned()),
                Err(_) => return or_last(last, "none answered in time".to_owned()),
            };
            let Some(Outcome { asked, answer }) = outcome else { continue };
            return match answer {
                Ok(found) => Ok(found),
                // A negative answer to a lookup that began before this call may be outdated, so
                // look up again.
                Err(Resolution::No { .. }) if asked < called => continue,
                Err(Resolution::No { why, sure: true, .. }) => Err(NameFault::None(why)),
                Err(Resolution::No { why, sure: false, .. }) => {
                    last.map(|last| last.addresses).ok_or(NameFault::None(why))
                }
                Err(Resolution::Unknown(why)) => or_last(last, why),
                Err(Resolution::Found(_)) => or_last(last, "no addresses".to_owned()),
            };
        }
    }

    /// Starts a lookup, which continues even if no caller waits for it.
    fn start(&self, setup: Arc<Setup>, name: String, families: Families) -> Awaited {
        let (sender, awaited) = watch::channel(None);
        let shared = Arc::clone(&self.0);
        tokio::spawn(async move {
            // The semaphore is never closed.
            let Ok(place) = Arc::clone(&shared.places).acquire_owned().await else { return };
            let asked = Instant::now();
            let publish = |answer| sender.send_replace(Some(Outcome { asked, answer }));
            let early = |found| {
                let found = shared.book().learn(&name, setup.number, found);
                publish(Ok(found));
            };
            let mut answer = look_up(&setup, &name, families, &Arc::new(place), &early).await;
            if matches!(
                (&shared.by, &answer),
                (ConfigSource::System(_), Resolution::No { sure: true, .. })
            ) {
                answer = sources::ask(&name).await.map_or(answer, Resolution::Found);
            }
            let answer = shared.book().settle(&name, setup.number, answer);
            publish(answer);
        });
        awaited
    }
}

impl ResolverState {
    fn book(&self) -> MutexGuard<'_, AddressCache> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn with_port(found: Vec<IpAddr>) -> Vec<SocketAddr> {
    found.into_iter().map(|ip| SocketAddr::new(ip, 0)).collect()
}

/// Returns the first [`limits::ADDRESSES`], alternating between the families (RFC 8305, section 4).
/// IPv4 comes first: broken IPv6 then delays nothing, and a host without IPv4 fails at once.
fn interleave_families(found: &[SocketAddr], port: u16) -> Vec<SocketAddr> {
    let mut v4 = found.iter().filter(|address| address.is_ipv4());
    let mut v6 = found.iter().filter(|address| address.is_ipv6());
    let mut all = Vec::new();
    while all.len() < limits::ADDRESSES {
        let four = v4.next();
        let six = v6.next();
        if four.is_none() && six.is_none() {
            break;
        }
        all.extend(four.into_iter().chain(six).copied());
    }
    all.truncate(limits::ADDRESSES);
    all.iter_mut().for_each(|address| address.set_port(port));
    all
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn lookup_beyond_concurrency_limit_waits() {
        let names = Names::of_servers(&[]);
        let others = limits::CONCURRENT_LOOKUPS - 1;
        let places = Arc::clone(&names.0.places);
        let taken = places.try_acquire_many(u32::try_from(others).unwrap()).unwrap();
        let ask = async || {
            let endpoint = Endpoint { host: "web.test".to_owned(), port: 80 };
            let deadline = Instant::now() + Duration::from_millis(200);
            names.addresses(&endpoint, deadline).await.unwrap_err().to_string()
        };
        assert!(ask().await.ends_with("there is none"), "there is a place left");
        let last = places.try_acquire().unwrap();
        assert!(ask().await.ends_with("none answered in time"), "there is none left");
        drop((taken, last));
        assert!(ask().await.ends_with("there is none"));
    }
}
