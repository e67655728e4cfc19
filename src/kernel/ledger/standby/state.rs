//! The store of the drills of whole planes, of what they have shown, and of the groups' peaks.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{DrillId, GroupName, PlaneName};
use serde::{Deserialize, Serialize};

use super::proof::Proofs;
use crate::drill::{Peaks, SiteDrill};
use crate::ledger::Ledger;
use crate::ledger::store::store;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StandbyRecords {
    /// Oldest first, including those that were refused.
    pub(super) drills: BTreeMap<DrillId, Arc<SiteDrill>>,
    pub(super) running: Option<DrillId>,
    pub(super) proofs: BTreeMap<PlaneName, Proofs>,
}

impl StandbyRecords {
    pub(crate) fn is_empty(&self) -> bool {
        self.drills.is_empty()
    }
}

store! {
    /// The evidence that a plane can take over.
    StandbyStore {
        pub(super) records: Arc<StandbyRecords>,
        pub(super) peaks: Arc<BTreeMap<GroupName, Peaks>>,
    }
}

impl StandbyStore {
    pub(super) fn change(&mut self, id: DrillId, how: impl FnOnce(&mut SiteDrill)) {
        if let Some(drill) = Arc::make_mut(&mut self.records).drills.get_mut(&id) {
            how(Arc::make_mut(drill));
        }
    }
}

impl Ledger {
    /// Returns the running and recent drills of whole planes.
    pub fn site_drills(&self) -> &BTreeMap<DrillId, Arc<SiteDrill>> {
        &self.standby.records.drills
    }

    /// Returns the running drill of a whole plane.
    pub fn site_drill(&self) -> Option<&Arc<SiteDrill>> {
        self.site_drills().get(&self.standby.records.running?)
    }

    /// Returns the peaks of each group's load.
    pub fn peaks(&self) -> &BTreeMap<GroupName, Peaks> {
        &self.standby.peaks
    }
}
