//! The list of controllers (roster) and the links to them. Both change while the process runs.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwap;
use biplane_model::{Address, MemberId, MemberName};
use biplane_net::identity::member_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::sync::watch;

use super::hello::{Greeting, Lane};
use super::limits::UNKNOWN_MEMBERS;
use super::link::Link;
use super::{Peer, TransportState, bulk};

/// The controllers that this process knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Roster {
    /// The controllers to connect to. May include this one.
    pub peers: BTreeMap<MemberId, Peer>,
    /// The controllers that have left the cluster.
    pub gone: BTreeMap<MemberId, Gone>,
    /// The highest known id. A higher one belongs to a controller that joined while this one was
    /// away.
    pub highest_id: MemberId,
}

/// A controller that has left the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gone {
    /// The DNS name in the controller's certificate.
    pub server_name: String,
    /// Whether the controller gets the order to stop when it connects. Until then it is admitted,
    /// because another controller may still need its vote.
    pub released: bool,
}

/// The status of a connecting peer according to the roster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RosterStatus {
    /// The peer is admitted.
    Known,
    /// The peer joined after this roster. It is admitted, and replies go to this address.
    Newer(Peer),
    /// The peer has left the cluster and must stop.
    Released,
    /// The peer's id and certificate match no controller.
    Unknown,
}

fn is_for(chain: &[CertificateDer<'static>], name: &str) -> bool {
    let leaf = chain.first().and_then(|leaf| webpki::EndEntityCert::try_from(leaf).ok());
    let both = leaf.zip(ServerName::try_from(name).ok());
    both.is_some_and(|(leaf, name)| leaf.verify_is_valid_for_subject_name(&name).is_ok())
}

impl Roster {
    /// Creates a roster of these controllers, with none departed.
    pub fn of(peers: BTreeMap<MemberId, Peer>) -> Self {
        let highest_id = peers.keys().next_back().copied().unwrap_or(MemberId(0));
        Self { peers, gone: BTreeMap::new(), highest_id }
    }

    /// Returns whether the certificate carries the name of a current controller.
    pub(super) fn names(&self, chain: &[CertificateDer<'static>]) -> bool {
        self.peers.values().any(|peer| is_for(chain, &peer.server_name))
    }

    pub(super) fn is_released(&self, id: MemberId) -> bool {
        self.gone.get(&id).is_some_and(|gone| gone.released)
    }

    /// Classifies a peer that claims the id `said`. The id must match the name in its certificate;
    /// the name alone is not enough, because a replacement may reuse it.
    pub(super) fn standing(
        &self,
        claimed: MemberId,
        chain: &[CertificateDer<'static>],
        greeting: Option<&Greeting>,
        cluster: &str,
    ) -> RosterStatus {
        let shows = |name: &str| is_for(chain, name);
        match (self.peers.get(&claimed), self.gone.get(&claimed)) {
            (Some(peer), _) if shows(&peer.server_name) => RosterStatus::Known,
            (None, Some(gone)) if shows(&gone.server_name) => {
                if gone.released {
                    RosterStatus::Released
                } else {
                    RosterStatus::Known
                }
            }
            (None, None) if claimed > self.highest_id => {
                let newer = greeting.and_then(|greeting| self.newer(greeting, cluster));
                newer
                    .filter(|peer| shows(&peer.server_name))
                    .map_or(RosterStatus::Unknown, RosterStatus::Newer)
            }
            _ => RosterStatus::Unknown,
        }
    }

    /// Returns the peer that a `Greeting`, which it sent on connecting, describes. Its name must be
    /// a controller's name and must not belong only to a member that has left, because that
    /// member's key may be in other hands.
    fn newer(&self, greeting: &Greeting, cluster: &str) -> Option<Peer> {
        let name = MemberName::new(greeting.server_name.split('.').next()?).ok()?;
        let server_name = member_server_name(name.as_str(), cluster);
        let given_up = self.gone.values().any(|gone| gone.server_name == server_name)
            && !self.peers.values().any(|peer| peer.server_name == server_name);
        let address = Address::try_from(greeting.address.clone()).ok()?;
        (!given_up).then_some(Peer { address, server_name })
    }
}

/// The links of a transport.
pub(super) struct Links {
    all: ArcSwap<BTreeMap<MemberId, Arc<Link>>>,
    roster: watch::Sender<Roster>,
    /// Controllers that have connected but are not in the roster yet. This lock is also held while
    /// `all` is updated.
    newer: Mutex<BTreeMap<MemberId, Peer>>,
}

impl Links {
    /// Creates an empty set. The first [`adjust`] opens the links.
    pub(super) fn new(roster: Roster) -> Self {
        Self {
            all: ArcSwap::default(),
            roster: watch::Sender::new(roster),
            newer: Mutex::default(),
        }
    }

    pub(super) fn get(&self, id: MemberId) -> Option<Arc<Link>> {
        self.all.load().get(&id).cloned()
    }

    pub(super) fn all(&self) -> Arc<BTreeMap<MemberId, Arc<Link>>> {
        self.all.load_full()
    }

    pub(super) fn roster(&self) -> watch::Receiver<Roster> {
        self.roster.subscribe()
    }
}

/// Opens and closes links to match the roster, plus `newcomer`.
pub(super) fn adjust(shared: &Arc<TransportState>, newcomer: Option<(MemberId, Peer)>) {
    let links = &shared.links;
    let mut newer = links.newer.lock().unwrap_or_else(PoisonError::into_inner);
    let roster = links.roster.borrow().clone();
    newer.extend(newcomer);
    newer.retain(|id, _| *id > roster.highest_id);
    while newer.len() > UNKNOWN_MEMBERS {
        newer.pop_first();
    }
    let mut wanted = newer.clone();
    wanted.extend(roster.peers);
    wanted.remove(&shared.settings.me);
    let mut all = links.all().as_ref().clone();
    for (_, link) in all.extract_if(.., |id, link| wanted.get(id) != Some(&link.peer)) {
        link.dropped.cancel();
    }
    for (id, peer) in wanted {
        all.entry(id).or_insert_with(|| open(shared, id, peer));
    }
    links.all.store(Arc::new(all));
}

fn open(shared: &Arc<TransportState>, id: MemberId, peer: Peer) -> Arc<Link> {
    let link = Arc::new(Link::new(id, peer, shared.lane));
    shared.tasks.spawn(Arc::clone(&link).run_normal(Arc::clone(shared)));
    if shared.lane != Lane::Observer {
        shared.tasks.spawn(bulk::run(Arc::clone(&link), Arc::clone(shared)));
    }
    link
}

/// A handle for updating the controllers of a running transport.
#[derive(Clone)]
pub struct Rosters(pub(super) Arc<TransportState>);

impl fmt::Debug for Rosters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Rosters").field(&*self.0.links.roster.borrow()).finish()
    }
}

impl Rosters {
    /// Replaces the roster. Unchanged links keep their connections. Must be called within a tokio
    /// runtime.
    pub fn set(&self, roster: Roster) {
        if *self.0.links.roster.borrow() != roster {
            self.0.links.roster.send_replace(roster);
            adjust(&self.0, None);
        }
    }

    /// Waits until a peer reports that this controller was replaced, individually or by a restore.
    pub async fn replaced(&self) {
        self.0.replaced.cancelled().await;
    }
}
