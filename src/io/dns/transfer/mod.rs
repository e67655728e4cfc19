//! Zone transfers to secondaries: NOTIFY (RFC 1996), AXFR (RFC 5936) and IXFR (RFC 1995), signed
//! with TSIG (RFC 8945).
//!
//! The SOA serial of a zone is part of the replicated state, so it identifies the same records on
//! every controller, and a secondary may query any of them. While resolvers get SERVFAIL for a zone
//! because it may be stale, so do secondaries.

mod history;
mod listing;
mod notify;
mod reply;
mod request;
mod send;
#[cfg(test)]
mod tests;

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use arc_swap::ArcSwap;
use biplane_kernel::zone::{Zone, is_newer};
use tokio::sync::{Notify, Semaphore};

pub use biplane_net::identity::TsigKey;
pub(super) use notify::announce;
pub(super) use request::is_for_secondaries;
pub(super) use send::{answer_tcp, answer_udp};

use std::collections::{BTreeMap, BTreeSet};

use history::History;

use super::Published;
use super::limits::MAX_TRANSFERS;
use super::tally::Count;

type Zones = Arc<BTreeMap<String, Arc<Zone>>>;

/// A set of servers that may transfer zones. A request must pass both `allows` and `key`.
pub struct Secondary {
    /// The name in logs and metrics.
    pub name: String,
    /// The destinations of NOTIFY messages.
    pub notify: Vec<SocketAddr>,
    /// Whether a request may come from this address.
    pub allows: Box<dyn Fn(IpAddr) -> bool + Send + Sync>,
    /// The key that must sign requests, and that signs responses and NOTIFY messages. This is the
    /// initial key: `Transfers::adopt_keys` can replace it.
    pub key: Option<TsigKey>,
    /// The origins of the zones that it may transfer. Empty means all zones.
    pub zones: BTreeSet<String>,
}

impl Secondary {
    fn has_zone(&self, origin: &str) -> bool {
        self.zones.is_empty() || self.zones.contains(origin)
    }
}

impl fmt::Debug for Secondary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secondary").field("name", &self.name).finish_non_exhaustive()
    }
}

/// One address of a secondary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondaryAddress {
    /// The secondary's name.
    pub name: String,
    /// The destination of NOTIFY messages. `None` for a secondary that only polls.
    pub address: Option<SocketAddr>,
    zones: BTreeSet<String>,
}

impl SecondaryAddress {
    /// Returns whether the secondary serves this zone.
    pub fn has_zone(&self, origin: &str) -> bool {
        self.zones.is_empty() || self.zones.contains(origin)
    }
}

/// The zone transfers of one controller.
#[derive(Debug)]
pub struct Transfers {
    secondaries: Vec<Secondary>,
    /// The current key of each secondary that has one, by the secondary's name.
    keys: ArcSwap<BTreeMap<String, TsigKey>>,
    /// The zones rendered from this controller's copy of the replicated log.
    committed: ArcSwap<BTreeMap<String, Arc<Zone>>>,
    /// Wakes the task that sends NOTIFY messages.
    changed: Notify,
    /// The change history of each zone, by origin. Comparing two zones is slow, so only threads
    /// that may block take this lock.
    histories: Mutex<BTreeMap<String, History>>,
    running: Semaphore,
    rejected: Count,
    /// The reason why the last NOTIFY failed, by secondary and address.
    notify_faults: Mutex<BTreeMap<(String, SocketAddr), String>>,
}

/// Two secondaries have different TSIG keys with the same name, so a request cannot tell them
/// apart.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the secondaries `{first}` and `{second}` have different keys with the name {key}: rename one key"
)]
pub struct KeyConflict {
    pub first: String,
    pub second: String,
    pub key: String,
}

impl Transfers {
    /// Creates the transfer state for these secondaries.
    ///
    /// # Errors
    /// Fails if two different keys have the same name.
    pub fn new(secondaries: Vec<Secondary>) -> Result<Self, KeyConflict> {
        let mut keys = BTreeMap::new();
        for secondary in &secondaries {
            let Some(key) = &secondary.key else { continue };
            let (first, known) = *keys.entry(key.name()).or_insert((&secondary.name, key));
            if known != key {
                return Err(KeyConflict {
                    first: first.clone(),
                    second: secondary.name.clone(),
                    key: key.name(),
                });
            }
        }
        let keys = secondaries.iter().filter_map(|it| Some((it.name.clone(), it.key.clone()?)));
        Ok(Self {
            keys: ArcSwap::from_pointee(keys.collect()),
            secondaries,
            committed: ArcSwap::default(),
            changed: Notify::new(),
            histories: Mutex::default(),
            running: Semaphore::new(MAX_TRANSFERS),
            rejected: Count::default(),
            notify_faults: Mutex::default(),
        })
    }

    /// Takes over the keys of `reread`, the same secondaries with their key files read again.
    /// Returns whether a key has changed.
    pub fn adopt_keys(&self, reread: &Self) -> bool {
        let keys = reread.keys.load_full();
        self.keys.swap(Arc::clone(&keys)) != keys
    }

    fn key_of(&self, secondary: &Secondary) -> Option<TsigKey> {
        self.keys.load().get(&secondary.name).cloned()
    }

    /// Returns every address of every secondary.
    pub fn addresses(&self) -> Vec<SecondaryAddress> {
        let mut all = Vec::new();
        for Secondary { name, notify, zones, .. } in &self.secondaries {
            let addresses =
                notify.iter().copied().map(Some).chain(notify.is_empty().then_some(None));
            all.extend(addresses.map(|address| SecondaryAddress {
                name: name.clone(),
                address,
                zones: zones.clone(),
            }));
        }
        all
    }

    /// Returns the reason why the last NOTIFY to this address failed, if it did.
    pub fn notify_fault(&self, secondary: &SecondaryAddress) -> Option<String> {
        self.notify_faults().get(&(secondary.name.clone(), secondary.address?)).cloned()
    }

    fn notify_faults(&self) -> MutexGuard<'_, BTreeMap<(String, SocketAddr), String>> {
        self.notify_faults.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the zones rendered from this controller's copy of the replicated log, runs `publish`
    /// to update [`Published`] with them, and then notifies the secondaries. Never blocks.
    pub fn commit(&self, zones: &Zones, publish: impl FnOnce()) {
        let is_new = !Arc::ptr_eq(&self.committed.swap(Arc::clone(zones)), zones);
        publish();
        if is_new {
            self.changed.notify_one();
        }
    }

    /// Returns the version of a zone that secondaries get, or `None` while it is withheld.
    ///
    /// A controller outside the quorum may learn newer routes from another controller, and serve
    /// them to resolvers under its own old serial. Secondaries must not get that version: their
    /// records would not match their serial, so a later IXFR from that serial would corrupt their
    /// zone.
    fn version(&self, published: &Published, origin: &str, now: Instant) -> Option<Arc<Zone>> {
        let served = published.zones.get(origin).filter(|zone| published.serves(zone, now))?;
        let own = Arc::clone(self.committed.load().get(origin)?);
        Some(if is_newer(served.serial, own.serial) { Arc::clone(served) } else { own })
    }

    fn histories(&self) -> MutexGuard<'_, BTreeMap<String, History>> {
        self.histories.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
