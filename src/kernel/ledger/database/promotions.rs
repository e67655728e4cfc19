//! Remembers which servers may have been promoted. A lost server's history can still be in the archive, and a
//! restore follows the one with the highest number. Since ruleset 14.

use biplane_model::{PlaneName, Promotions};
use serde::{Deserialize, Serialize};

use super::loss::was_never_promoted;
use super::state::DatabaseStatus;

/// Number of moves in a row without a reported primary that are counted as possible promotions.
const UNREPORTED_MAX: usize = 32;

/// One plane's leases in a row, under which no primary was reported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnreportedLease {
    plane: PlaneName,
    /// The log index at which the last of them began.
    began: u64,
}

impl DatabaseStatus {
    /// Works out the promotions before the lease that `plane` gets at the log index `began`.
    pub(super) fn count_promotions(&mut self, plane: &PlaneName, began: u64) {
        let Some((last, history)) = self.last_primary.clone() else { return };
        let is_disproved = |lease: &UnreportedLease| {
            self.servers.get(&lease.plane).is_some_and(|it| it.report.fence > Some(lease.began))
                && was_never_promoted(self, &lease.plane, plane)
        };
        if self.unreported.last().is_some_and(|it| it.plane == *plane || is_disproved(it)) {
            self.unreported.pop();
        }
        let unreported = u32::try_from(self.unreported.len()).unwrap_or(u32::MAX);
        self.promotions = Some(Promotions { history, unreported });
        // The last primary merely resumes, unless another server came between.
        if last != *plane || unreported > 0 {
            self.unreported.truncate(UNREPORTED_MAX - 1);
            self.unreported.push(UnreportedLease { plane: plane.clone(), began });
        }
    }
}
