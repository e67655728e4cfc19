//! The listeners of the pull interfaces, and the state from which they respond.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_net::accept::{Slot, accept_loop};
use biplane_net::names::Names;
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::limits::{
    BACKLOG, CONFIRM_WAIT, CONNECTION_LIFE, LARGE_MESSAGES, MAX_CONNECTIONS, MAX_PER_ADDRESS,
    SUSPENSION_GAP,
};
use super::standing::Standing;
use super::table::Table;
use super::{agent, http};

/// A predicate that decides whether a client address may connect.
pub type Allows = Box<dyn Fn(IpAddr) -> bool + Send + Sync>;

/// A controller's routes and their freshness. The runtime replaces the snapshot several times a
/// second.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The routes, or `None` before the first configuration.
    pub table: Option<Arc<Table>>,
    /// The freshness of the routes.
    pub standing: Standing,
    /// When `standing` was computed. An old value shows that the process was suspended.
    pub taken: Instant,
}

/// The routes from which one request is served.
#[derive(Debug)]
pub(super) struct ServedRoutes {
    pub(super) table: Arc<Table>,
    /// The time since the table was last confirmed, or `None` if it is current.
    pub(super) stale: Option<Duration>,
}

/// The refusal message of a controller without a table.
pub(super) const NO_ROUTES: &str = "this controller has no routes yet: ask another one";
/// The refusal message of a controller with a stale table.
pub(super) const STALE: &str =
    "this controller reaches no quorum, so its routes may be old: ask another one";

/// The pull interfaces of one controller.
pub struct Interfaces {
    snapshots: watch::Receiver<Snapshot>,
    allows: Allows,
    pub(super) overlap: Duration,
    pub(super) names: Names,
    /// Limits the number of large requests and responses in memory.
    pub(super) large: Arc<Semaphore>,
}

impl fmt::Debug for Interfaces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Interfaces").field("overlap", &self.overlap).finish_non_exhaustive()
    }
}

impl Interfaces {
    /// Creates the interfaces. `overlap` is the time for which HAProxy keeps the old plane of a
    /// shared group after a switchover. `names` resolves upstreams for Envoy.
    pub fn new(
        snapshots: watch::Receiver<Snapshot>,
        allows: Allows,
        overlap: Duration,
        names: Names,
    ) -> Arc<Self> {
        let large = Arc::new(Semaphore::new(LARGE_MESSAGES));
        Arc::new(Self { snapshots, allows, overlap, names, large })
    }

    /// Serves health URLs, Envoy and Traefik until the future is dropped.
    pub async fn serve_http(self: Arc<Self>, listener: TcpListener) {
        self.accept(listener, http::converse).await;
    }

    /// Serves HAProxy's `agent-check` until the future is dropped.
    pub async fn serve_agent_check(self: Arc<Self>, listener: TcpListener) {
        self.accept(listener, agent::converse).await;
    }

    async fn accept<F>(
        self: Arc<Self>,
        listener: TcpListener,
        converse: fn(Arc<Self>, TcpStream) -> F,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        // Each connection holds a clone of its address's `Arc`, so the strong count tracks the
        // connections.
        let mut clients: BTreeMap<IpAddr, Arc<()>> = BTreeMap::new();
        let mut connections = JoinSet::new();
        let mut refusals = Refusals::new();
        let serve = |(stream, peer): (TcpStream, SocketAddr), slot: Option<Slot>| {
            while connections.try_join_next().is_some() {}
            let client = peer.ip().to_canonical();
            if !(self.allows)(client) {
                refusals.note(client, NOT_ALLOWED, "add its network to `allow` under [pull]");
                return;
            }
            if clients.len() >= 2 * MAX_CONNECTIONS {
                clients.retain(|_, open| Arc::strong_count(open) > 1);
            }
            let open = Arc::clone(clients.entry(client).or_default());
            if slot.is_none() || Arc::strong_count(&open) > MAX_PER_ADDRESS + 1 {
                refusals.note(client, TOO_MANY, "let it poll less often");
                return;
            }
            let conversation = timeout(CONNECTION_LIFE, converse(Arc::clone(&self), stream));
            connections.spawn(async move {
                // On timeout the connection is closed.
                let _ = conversation.await;
                drop((open, slot));
            });
        };
        accept_loop(|| listener.accept(), MAX_CONNECTIONS, serve).await;
    }

    /// Returns the routes, or `None` if there are none yet. After a start or a suspension, first
    /// waits for their confirmation.
    pub(super) async fn known(&self) -> Option<ServedRoutes> {
        let is_settled = |snapshot: &Snapshot| {
            snapshot.standing != Standing::Checking && snapshot.taken.elapsed() < SUSPENSION_GAP
        };
        let mut snapshots = self.snapshots.clone();
        let settled = async { snapshots.wait_for(is_settled).await.map(|it| it.clone()).ok() };
        let snapshot = match timeout(CONFIRM_WAIT + SUSPENSION_GAP, settled).await {
            Ok(Some(snapshot)) => snapshot,
            _ => Snapshot { standing: Standing::Checking, ..self.snapshots.borrow().clone() },
        };
        let stale = match snapshot.standing {
            Standing::Current => None,
            Standing::Checking => Some(Duration::MAX),
            Standing::Stale(age) => Some(age),
        };
        Some(ServedRoutes { table: snapshot.table?, stale })
    }
}

/// Binds a listener on the current runtime. `[::]` also accepts IPv4, as the DNS listener does.
///
/// # Errors
/// Fails if the address is in use, is not local, or needs a privilege.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

const NOT_ALLOWED: &str = "not-allowed";
const TOO_MANY: &str = "too-many";

/// Counts refused connections, and logs one whenever the count reaches a power of two.
struct Refusals(u64);

impl Refusals {
    const METRIC: &str = "biplane_pull_connections_refused_total";

    fn new() -> Self {
        for why in [NOT_ALLOWED, TOO_MANY] {
            metrics::counter!(Self::METRIC, "why" => why).increment(0);
        }
        Self(0)
    }

    fn note(&mut self, client: IpAddr, why: &'static str, advice: &str) {
        metrics::counter!(Self::METRIC, "why" => why).increment(1);
        self.0 += 1;
        if self.0.is_power_of_two() {
            tracing::warn!(%client, why, so_far = self.0, "a pull interface refused a client: {advice}");
        }
    }
}

/// The outcome of a request, for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The client got current routes.
    Answered,
    /// The client got routes that may be outdated.
    Stale,
    /// The client got no routes, so that it keeps its own.
    Withheld,
    /// The request was malformed, or named something that does not exist.
    Invalid,
}

impl Outcome {
    pub(super) const fn of(known: &ServedRoutes) -> Self {
        if known.stale.is_some() { Self::Stale } else { Self::Answered }
    }

    pub(super) fn count(self, interface: &'static str) {
        let result = match self {
            Self::Answered => "answered",
            Self::Stale => "stale",
            Self::Withheld => "withheld",
            Self::Invalid => "invalid",
        };
        metrics::counter!("biplane_pull_requests_total", "interface" => interface, "result" => result)
            .increment(1);
    }
}
