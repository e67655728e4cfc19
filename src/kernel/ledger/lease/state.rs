//! The store of leases.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{GroupName, HolderName, HostName};

use super::proof::AllUnreturned;
use crate::lease::GroupLease;
use crate::ledger::store::store;

store! {
    /// The leases of exclusive groups.
    LeaseStore {
        /// The lease of each exclusive group, including removed groups whose service may still be
        /// running.
        pub(super) tenures: Arc<BTreeMap<GroupName, Arc<GroupLease>>>,
        /// The agents that never confirmed that they had stopped.
        pub(super) unreturned: Arc<AllUnreturned>,
    }
}

impl LeaseStore {
    pub(crate) fn tenure_mut(&mut self, group: &GroupName) -> Option<&mut GroupLease> {
        Arc::make_mut(&mut self.tenures).get_mut(group).map(Arc::make_mut)
    }

    /// Drops the unconfirmed stops that `over` selects, because those services are considered
    /// stopped. Returns whether there were any.
    pub(super) fn clear_unconfirmed_stops(
        &mut self,
        over: impl Fn(&HostName, &HolderName, &GroupName) -> bool,
    ) -> bool {
        let any = self.unreturned.iter().any(|(host, here)| {
            here.iter().any(|(name, left)| left.groups.iter().any(|group| over(host, name, group)))
        });
        if any {
            let all = Arc::make_mut(&mut self.unreturned);
            for (host, here) in all.iter_mut() {
                for (name, left) in here.iter_mut() {
                    left.groups.retain(|group| !over(host, name, group));
                }
                here.retain(|_, left| !left.groups.is_empty());
            }
            all.retain(|_, here| !here.is_empty());
        }
        any
    }
}
