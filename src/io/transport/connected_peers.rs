//! Tracks the certificates and trusted authorities of the connected controllers and observers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use biplane_model::{Fingerprint, MemberId};
use rustls::pki_types::CertificateDer;

/// The credentials that a peer presented when it connected.
#[derive(Debug)]
pub struct PeerCredentials {
    /// The peer's certificates, leaf first.
    pub chain: Vec<CertificateDer<'static>>,
    /// The authorities that the peer trusts. `None` for an older version that does not send them.
    pub trusts: Option<Vec<Fingerprint>>,
}

/// The connected peers. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct ConnectedPeers(Arc<Mutex<BTreeMap<MemberId, Weak<PeerCredentials>>>>);

impl ConnectedPeers {
    /// Returns a peer's credentials, if it is connected.
    pub fn shown_by(&self, peer: MemberId) -> Option<Arc<PeerCredentials>> {
        self.lock().get(&peer)?.upgrade()
    }

    /// Registers a peer. It counts as connected until `shown` is dropped.
    pub(super) fn enter(&self, peer: MemberId, shown: &Arc<PeerCredentials>) {
        let mut all = self.lock();
        all.retain(|_, shown| shown.strong_count() > 0);
        all.insert(peer, Arc::downgrade(shown));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<MemberId, Weak<PeerCredentials>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
