//! Who wants addresses asks here.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_kernel::domain::{Address, Endpoint};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout_at};

use super::book::{Awaited, Book, Last, Next, Outcome};
use super::connect::{connect, own_fault};
use super::files::{Files, Setup};
use super::kept::Known;
use super::limits;
use super::lookup::{Answer, look_up};
use super::sources;

/// Why a name gives no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameFault {
    /// Name servers say that there is none; the text says of what.
    #[error("{0}")]
    None(String),
    /// No name server could say: that is no fault of the name.
    #[error("no name server of this node could resolve {name}: {why}")]
    Unknown {
        /// The name as it was asked for.
        name: String,
        /// What each name server did instead.
        why: String,
    },
}

/// Why there is no connection to an endpoint.
#[derive(Debug, thiserror::Error)]
pub enum Unconnected {
    /// Its name gives no address.
    #[error(transparent)]
    Name(#[from] NameFault),
    /// None of its addresses takes one; the error is the one that says most.
    #[error(transparent)]
    Socket(#[from] io::Error),
}

impl Unconnected {
    /// Whether it says something about this host alone, and nothing about the endpoint.
    pub fn is_own(&self) -> bool {
        match self {
            Self::Name(fault) => matches!(fault, NameFault::Unknown { .. }),
            Self::Socket(error) => own_fault(error),
        }
    }
}

/// Resolves names as this host does, and remembers the answers. Copies share what is remembered.
#[derive(Clone, Debug)]
pub struct Names(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    by: By,
    book: Mutex<Book>,
    places: Arc<Semaphore>,
}

#[derive(Debug)]
enum By {
    /// The system's, with its other sources.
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
    /// By this host's `/etc/hosts` and `/etc/resolv.conf`.
    pub fn of_system() -> Self {
        Self::by(By::System(Files::new("/etc/hosts".into(), "/etc/resolv.conf".into(), 53)))
    }

    /// By other files of the same kinds, whose name servers listen at `port`.
    pub fn of_files(hosts: PathBuf, resolv_conf: PathBuf, port: u16) -> Self {
        Self::by(By::Files(Files::new(hosts, resolv_conf, port)))
    }

    /// By these name servers alone.
    pub fn of_servers(servers: &[SocketAddr]) -> Self {
        Self::by(By::Servers(Arc::new(Setup::of_servers(servers.to_vec()))))
    }

    fn by(by: By) -> Self {
        let places = Arc::new(Semaphore::new(limits::QUESTIONS));
        Self(Arc::new(Shared { by, book: Mutex::default(), places }))
    }

    /// The addresses of an endpoint, IPv4 first and then both families in turn; never empty. Answers by `deadline`. Where older
    /// addresses are known it waits a quarter of that time at most.
    ///
    /// # Errors
    /// When there is no address, or none is known.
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
            return Ok(in_turn(&found, endpoint.port));
        }
        let found = self.ask(&setup, &name, deadline).await?;
        Ok(in_turn(&with_port(found), endpoint.port))
    }

    /// Asks for a name that will be needed: the first connection has little time, and name servers may be gone by then.
    pub fn prepare(&self, endpoint: &Endpoint) {
        let (names, endpoint) = (self.clone(), endpoint.clone());
        tokio::spawn(async move { names.addresses(&endpoint, Instant::now()).await });
    }

    /// Every name with its last known addresses.
    pub(super) fn known(&self) -> Known {
        self.0.book().known()
    }

    /// Takes what a former process knew.
    pub(super) fn restore(&self, known: Known) {
        let setup = self.setup().number;
        self.0.book().restore(setup, known);
    }

    fn setup(&self) -> Arc<Setup> {
        match &self.0.by {
            By::System(files) | By::Files(files) => files.setup(),
            By::Servers(setup) => Arc::clone(setup),
        }
    }

    /// The last addresses that were known of an endpoint's name, even if there is no such name any more.
    pub fn last_addresses(&self, endpoint: &Endpoint) -> Option<Vec<SocketAddr>> {
        let name = endpoint.host.to_ascii_lowercase();
        let last = self.0.book().last(&name, Instant::now())?;
        Some(in_turn(&with_port(last.addresses), endpoint.port))
    }

    /// Connects to an endpoint before `deadline`, see [`connect`].
    ///
    /// # Errors
    /// When its name gives no address, or no address takes the connection.
    pub async fn connect(
        &self,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Result<TcpStream, Unconnected> {
        let addresses = self.addresses(endpoint, deadline).await?;
        Ok(connect(&addresses, deadline).await?)
    }

    /// The first address of a process of the cluster.
    ///
    /// # Errors
    /// As [`Names::addresses`], for people.
    pub async fn socket(&self, address: &Address, deadline: Instant) -> Result<SocketAddr, String> {
        if let Some(socket) = address.socket() {
            return Ok(socket);
        }
        let found = self.addresses(&address.endpoint(), deadline).await;
        let found = found.map_err(|error| error.to_string())?;
        found.first().copied().ok_or_else(|| format!("{address} has no address"))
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
        let or_last = |last: Option<Last>, why: String| {
            last.map(|last| last.addresses).ok_or_else(|| unknown(why))
        };
        loop {
            let start = || self.start(Arc::clone(setup), name.to_owned());
            let next = self.0.book().look(name, setup.number, Instant::now(), start);
            let (mut awaited, last) = match next {
                Next::Take(last) => return Ok(last.addresses),
                Next::Wait(awaited, last) => (awaited, last),
            };
            let patience = deadline.saturating_duration_since(called);
            let until = if last.is_some() { called + patience / 4 } else { deadline };
            let outcome = match timeout_at(until, awaited.wait_for(Option::is_some)).await {
                Ok(Ok(outcome)) => outcome.clone(),
                Ok(Err(_)) => return or_last(last, "this node is stopping".to_owned()),
                Err(_) => return or_last(last, "none answered in time".to_owned()),
            };
            let Some(Outcome { asked, answer }) = outcome else { continue };
            return match answer {
                Ok(found) => Ok(found),
                // An answer from before the call says nothing about the time after it.
                Err(Answer::No { .. }) if asked < called => continue,
                Err(Answer::No { why, sure: true }) => Err(NameFault::None(why)),
                Err(Answer::No { why, sure: false }) => {
                    last.map(|last| last.addresses).ok_or(NameFault::None(why))
                }
                Err(Answer::Unknown(why)) => or_last(last, why),
                Err(Answer::Found(_)) => or_last(last, "no addresses".to_owned()),
            };
        }
    }

    /// Starts a question, which goes on when nobody waits for it any more.
    fn start(&self, setup: Arc<Setup>, name: String) -> Awaited {
        let (told, awaited) = watch::channel(None);
        let shared = Arc::clone(&self.0);
        tokio::spawn(async move {
            // Never closed.
            let Ok(place) = Arc::clone(&shared.places).acquire_owned().await else { return };
            let asked = Instant::now();
            let tell = |answer| told.send_replace(Some(Outcome { asked, answer }));
            let early = |found| {
                let found = shared.book().learn(&name, setup.number, found);
                tell(Ok(found));
            };
            let mut answer = look_up(&setup, &name, &Arc::new(place), &early).await;
            if matches!((&shared.by, &answer), (By::System(_), Answer::No { sure: true, .. })) {
                answer = sources::ask(&name).await.map_or(answer, Answer::Found);
            }
            let answer = shared.book().settle(&name, setup.number, answer);
            tell(answer);
        });
        awaited
    }
}

impl Shared {
    fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn with_port(found: Vec<IpAddr>) -> Vec<SocketAddr> {
    found.into_iter().map(|ip| SocketAddr::new(ip, 0)).collect()
}

/// The first [`limits::ADDRESSES`], IPv4 first, then the families in turn (RFC 8305, section 4): where IPv6 is broken nobody
/// waits for it, and a host without IPv4 knows that at once.
fn in_turn(found: &[SocketAddr], port: u16) -> Vec<SocketAddr> {
    let mut v4 = found.iter().filter(|address| address.is_ipv4());
    let mut v6 = found.iter().filter(|address| address.is_ipv6());
    let mut all = Vec::new();
    while all.len() < limits::ADDRESSES {
        let (four, six) = (v4.next(), v6.next());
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
    async fn so_many_names_are_asked_for_at_once_and_one_more_waits() {
        let names = Names::of_servers(&[]);
        let others = limits::QUESTIONS - 1;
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
