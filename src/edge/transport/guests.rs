//! What the connected members and observers present and trust.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use biplane_kernel::domain::MemberId;
use rustls::pki_types::CertificateDer;

use crate::identity::Fingerprint;

/// What a peer showed when it connected.
#[derive(Debug)]
pub struct Shown {
    /// Its certificates, leaf first.
    pub chain: Vec<CertificateDer<'static>>,
    /// The authorities that it trusts. An older version does not say.
    pub trusts: Option<Vec<Fingerprint>>,
}

/// The peers that are connected. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Guests(Arc<Mutex<BTreeMap<MemberId, Weak<Shown>>>>);

impl Guests {
    /// What this peer showed, if it is connected.
    pub fn shown_by(&self, peer: MemberId) -> Option<Arc<Shown>> {
        self.lock().get(&peer)?.upgrade()
    }

    /// The peer counts as connected until `shown` is dropped.
    pub(super) fn enter(&self, peer: MemberId, shown: &Arc<Shown>) {
        let mut all = self.lock();
        all.retain(|_, shown| shown.strong_count() > 0);
        all.insert(peer, Arc::downgrade(shown));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<MemberId, Weak<Shown>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
