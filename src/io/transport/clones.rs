//! Records the controllers and observers that run twice, such as on a cloned host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use biplane_model::MemberId;

use super::limits::CLONE_HEARD;

/// The last time that two processes of one controller replaced each other's connection.
#[derive(Debug)]
struct Contest {
    at: Instant,
    addresses: [IpAddr; 2],
}

/// The authenticated peers for which two processes keep connecting. Copies of this handle share the
/// same state.
#[derive(Clone, Debug, Default)]
pub struct Clones(Arc<Mutex<BTreeMap<MemberId, Contest>>>);

impl Clones {
    pub(super) fn note(&self, controller: MemberId, addresses: [IpAddr; 2]) {
        self.contests().insert(controller, Contest { at: Instant::now(), addresses });
    }

    /// Returns each peer that runs twice, with the addresses from which its processes connect.
    pub fn running(&self) -> BTreeMap<MemberId, BTreeSet<IpAddr>> {
        self.contests().iter().map(|(id, contest)| (*id, contest.addresses.into())).collect()
    }

    fn contests(&self) -> MutexGuard<'_, BTreeMap<MemberId, Contest>> {
        let mut contests = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        contests.retain(|_, contest| contest.at.elapsed() <= CLONE_HEARD);
        contests
    }
}
