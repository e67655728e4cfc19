//! The transport: carries frames between members (controllers) over mutual TLS.
//!
//! Links between controllers are one-way: a controller sends on the connections that it opened and
//! receives on those that it accepted. Each peer has one long-lived connection for
//! [`Traffic::Normal`], and a second one, opened on demand, for [`Traffic::Bulk`], so that a
//! snapshot never delays a heartbeat.
//!
//! A connection starts with a hello in both directions (see `hello`), and a peer is identified by
//! its certificate. Frames are length-delimited (see `frame`). Delivery is not guaranteed, because
//! Raft retransmits. The outcome of every bulk frame is reported with [`Incoming::BulkSent`].

mod accept;
mod backoff;
mod bulk;
mod clones;
mod connected_peers;
mod dial;
mod door;
#[cfg(test)]
pub(crate) mod fixture;
mod frame;
mod hello;
pub mod limits;
mod lineage;
mod link;
mod outlet;
mod queue;
mod refusal;
mod renewal;
mod roster;

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use biplane_kernel::controller::Traffic;
use biplane_model::{Address, Lineage, MemberId};
use bytes::Bytes;
use rustls::pki_types::CertificateDer;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use clones::Clones;
pub use connected_peers::{ConnectedPeers, PeerCredentials};
pub use lineage::Lineages;
pub use link::PeerState;
pub use roster::{Gone, Roster, Rosters};

use std::collections::BTreeMap;

use hello::{Lane, Run};
use outlet::Outlets;
use refusal::RefusalLog;
use roster::Links;

#[cfg(test)]
use biplane_net::identity::Trust;
use biplane_net::identity::{Current, MemberTls};
use biplane_net::names::Names;

/// Maps a certificate chain (leaf first, already verified against the cluster's CA) to the id of
/// its owner.
pub type Identify = Arc<dyn Fn(&[CertificateDer<'static>]) -> Option<MemberId> + Send + Sync>;

/// The address and certificate name of another controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The address on which the peer listens for controllers.
    pub address: Address,
    /// The DNS name in the peer's certificate.
    pub server_name: String,
}

/// The settings of a transport.
#[derive(Clone)]
pub struct TransportSettings {
    /// This controller's id.
    pub me: MemberId,
    /// The cluster's name; controllers of another cluster are refused.
    pub cluster: String,
    /// The address on which to listen for controllers.
    pub listen: SocketAddr,
    /// The initial controllers, with or without this one. [`Rosters`] updates them.
    pub peers: BTreeMap<MemberId, Peer>,
    /// This controller's certificate and trusted authorities. When they change, every link
    /// reconnects.
    pub tls: Current<MemberTls>,
    /// Maps a certificate to one of the initial controllers. Used to name a peer that is refused.
    pub identify: Identify,
    /// Maps a certificate to a standalone observer in the current configuration.
    pub observers: Identify,
    /// This controller's lineage, which changes with each restore. Controllers of another lineage
    /// are refused. An observer has none.
    pub lineage: Lineage,
}

impl fmt::Debug for TransportSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TransportSettings")
            .field("me", &self.me)
            .field("cluster", &self.cluster)
            .field("listen", &self.listen)
            .field("peers", &self.peers)
            .finish_non_exhaustive()
    }
}

/// An event that the transport reports to its owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Incoming {
    /// A peer sent a frame.
    Frame {
        /// The sender, as identified by its certificate.
        from: MemberId,
        frame: Bytes,
    },
    /// A frame to this controller was dropped because there is no connection. Reported at most once
    /// per [`limits::UNREACHABLE_EVERY`] and controller, and not at all if the channel is full.
    Unreachable(MemberId),
    /// The outcome of a bulk frame. Reported once for every bulk frame sent.
    BulkSent {
        /// The receiver.
        to: MemberId,
        /// Whether the receiver acknowledged the whole frame.
        delivered: bool,
    },
}

/// State shared by all tasks of a transport.
struct TransportState {
    settings: TransportSettings,
    incoming: mpsc::Sender<Incoming>,
    refusals: RefusalLog,
    stop: CancellationToken,
    tasks: TaskTracker,
    links: Links,
    /// Cancelled when a peer reports that this controller was replaced, individually or by a
    /// restore.
    replaced: CancellationToken,
    /// Resolves the host names of controllers.
    names: Names,
    /// The purpose that this transport's long-lived connections announce: a controller's normal
    /// traffic, or an observer's.
    lane: Lane,
    outlets: Outlets,
    guests: ConnectedPeers,
    lineages: Lineages,
    clones: Clones,
    run: Run,
}

impl TransportState {
    fn new(settings: TransportSettings, incoming: mpsc::Sender<Incoming>, lane: Lane) -> Self {
        let links = Links::new(Roster::of(settings.peers.clone()));
        Self {
            names: Names::of_system(),
            settings,
            incoming,
            refusals: RefusalLog::default(),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            links,
            replaced: CancellationToken::new(),
            lane,
            outlets: Outlets::default(),
            guests: ConnectedPeers::default(),
            lineages: Lineages::default(),
            clones: Clones::default(),
            run: Run(RandomState::new().hash_one(())),
        }
    }
}

/// The transport of a standalone observer. It opens one connection to each controller and uses it
/// in both directions. Its tasks end when it is stopped or dropped.
pub struct ObserverTransport {
    shared: Arc<TransportState>,
}

impl fmt::Debug for ObserverTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Visits").field("me", &self.shared.settings.me).finish_non_exhaustive()
    }
}

impl ObserverTransport {
    /// Connects to every controller. An observer accepts no connections, so `listen` is unused.
    pub fn start(settings: TransportSettings, incoming: mpsc::Sender<Incoming>) -> Self {
        let shared = Arc::new(TransportState::new(settings, incoming, Lane::Observer));
        roster::adjust(&shared, None);
        shared.tasks.close();
        Self { shared }
    }

    /// Queues a frame for a controller without blocking. The frame is dropped if there is no
    /// connection.
    pub fn send(&self, to: MemberId, frame: Bytes) {
        if let Some(link) = self.shared.links.get(to) {
            link.send_normal(frame);
        }
    }

    /// Returns a handle for updating the list of controllers.
    pub fn rosters(&self) -> Rosters {
        Rosters(Arc::clone(&self.shared))
    }

    /// Closes every connection and waits until all tasks have ended.
    pub async fn stop(&self) {
        self.shared.stop.cancel();
        self.shared.tasks.wait().await;
    }
}

impl Drop for ObserverTransport {
    fn drop(&mut self) {
        self.shared.stop.cancel();
    }
}

/// A controller's connections to and from its peers. Its tasks end when it is stopped or dropped.
pub struct Transport {
    shared: Arc<TransportState>,
    address: SocketAddr,
}

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transport").field("address", &self.address).finish_non_exhaustive()
    }
}

impl Transport {
    /// Starts listening and connects to every peer. Fails if the address cannot be bound.
    pub async fn start(
        settings: TransportSettings,
        incoming: mpsc::Sender<Incoming>,
    ) -> io::Result<Self> {
        let listener = TcpListener::bind(settings.listen).await?;
        Self::start_on(listener, settings, incoming)
    }

    /// Like [`Self::start`], but on a socket that is already listening.
    pub fn start_on(
        listener: TcpListener,
        settings: TransportSettings,
        incoming: mpsc::Sender<Incoming>,
    ) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let shared = Arc::new(TransportState::new(settings, incoming, Lane::Normal));
        roster::adjust(&shared, None);
        shared.tasks.spawn(accept::run(listener, Arc::clone(&shared)));
        shared.tasks.close();
        Ok(Self { shared, address })
    }

    /// Returns the listening address.
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Queues a frame for `to`, a controller or a connected observer, without blocking. A frame for
    /// this controller or an unknown id, or one that exceeds its size limit, is dropped without
    /// marking a peer as unreachable.
    pub fn send(&self, to: MemberId, frame: Bytes, traffic: Traffic) {
        let Some(link) = self.shared.links.get(to) else {
            return self.shared.outlets.send(to, frame);
        };
        match traffic {
            Traffic::Normal => {
                if link.send_normal(frame) {
                    // If the channel is full, the kernel has enough other input to notice the
                    // problem.
                    let _ = self.shared.incoming.try_send(Incoming::Unreachable(to));
                }
            }
            Traffic::Bulk => link.send_bulk(frame),
        }
    }

    /// Returns a handle to the certificates and trusted authorities of the connected controllers
    /// and observers.
    pub fn guests(&self) -> ConnectedPeers {
        self.shared.guests.clone()
    }

    /// Returns this controller's lineage.
    pub fn lineage(&self) -> Lineage {
        self.shared.settings.lineage
    }

    /// Returns a handle to the record of peers from other lineages that have tried to connect.
    pub fn lineages(&self) -> Lineages {
        self.shared.lineages.clone()
    }

    /// Returns a handle to the record of peers that run twice.
    pub fn clones(&self) -> Clones {
        self.shared.clones.clone()
    }

    /// Returns the state of the link to each peer, for metrics and status.
    pub fn peers(&self) -> BTreeMap<MemberId, PeerState> {
        self.shared.links.all().iter().map(|(id, link)| (*id, link.state())).collect()
    }

    /// Returns a handle for updating the list of controllers.
    pub fn rosters(&self) -> Rosters {
        Rosters(Arc::clone(&self.shared))
    }

    /// Closes every connection and waits until all tasks have ended.
    pub async fn stop(&self) {
        self.shared.stop.cancel();
        self.shared.tasks.wait().await;
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        self.shared.stop.cancel();
    }
}

#[cfg(test)]
mod tests;
