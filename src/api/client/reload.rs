//! Replaces the authorities or the token of a running client.

use std::sync::{Arc, PoisonError};

use biplane_kernel::rotation::PartyKind;
use biplane_net::identity::Trust;
use serde_json::Value;

use super::{Access, ApiClient, ApiError};

impl Access {
    fn is_like(&self, other: &Self) -> bool {
        self.trust == other.trust && self.token == other.token
    }
}

impl ApiClient {
    /// Records `trust`, the fingerprints of the authorities in the client's TLS settings. The
    /// client lists them in every request.
    #[must_use]
    pub fn trusting(self, trust: Trust) -> Self {
        self.access.store(Arc::new(Access { trust, ..Access::clone(&self.access.load()) }));
        self
    }

    /// Makes the client identify itself to the controllers as this gateway or agent.
    #[must_use]
    pub fn acting_as(self, kind: PartyKind, name: &str) -> Self {
        let party = Some(format!("{kind} {name}"));
        self.access.store(Arc::new(Access { party, ..Access::clone(&self.access.load()) }));
        self
    }

    /// Returns whether both clients have the same authorities and the same token.
    pub fn has_access_of(&self, other: &Self) -> bool {
        self.access.load().is_like(&other.access.load())
    }

    /// Checks that this client would still reach a controller after [`Self::adopt`]. Sends no
    /// request if authorities were only added.
    ///
    /// # Errors
    /// Fails if no controller responds to `other`, or its token is rejected.
    pub async fn may_adopt(&self, other: &Self) -> Result<(), ApiError> {
        let old = self.access.load_full();
        let new = other.access.load_full();
        if new.token == old.token && new.trust.includes(&old.trust) {
            return Ok(());
        }
        let known = self.known.clone().filter(|_| new.controllers == old.controllers);
        let trial =
            Self { names: self.names.clone(), known, ..Self::with_access(Access::clone(&new)) };
        trial.with_times(self.times).get_json::<Value>("/v1/routes?stale=true").await.map(drop)
    }

    /// Uses the controllers, authorities and token of `other` from the next connection on. If the
    /// authorities or the token differ, route watches reconnect.
    pub fn adopt(&self, other: &Self) {
        let new = other.access.load_full();
        let old = self.access.swap(Arc::clone(&new));
        if let Some(known) = &self.known {
            known.configure(&new.controllers);
        }
        // Idle connections were opened with the former certificates.
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).clear();
        if !new.trust.includes(&old.trust) {
            self.newest.forget();
        }
        if !old.is_like(&new) {
            self.adopted.set(());
        }
    }
}
