//! The leases that the ledger keeps.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::proof::AllUnreturned;
use crate::domain::{GroupName, HolderName, HostName};
use crate::lease::GroupLease;
use crate::ledger::store::store;

store! {
    /// Who may act for exclusive groups.
    LeaseStore {
        /// Includes removed groups for which a holder may still act.
        pub(super) tenures: Arc<BTreeMap<GroupName, Arc<GroupLease>>>,
        /// Agents that never reported that they had stopped.
        pub(super) unreturned: Arc<AllUnreturned>,
    }
}

impl LeaseStore {
    /// Nothing of these runs on any more, as far as anybody can say. Whether there were any.
    pub(super) fn forget_silent(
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
