//! Remembers which servers may have been promoted. A lost server's history can still be in the archive, and a
//! restore follows the one with the highest number. Since ruleset 14.

use biplane_model::{DatabaseRole, DatabaseState, PlaneName, Promotions};
use serde::{Deserialize, Serialize};

use super::first_bound::place;
use super::loss::was_never_promoted;
use super::state::DatabaseStatus;
use crate::lease::Fence;

/// Number of moves in a row without a reported primary that are counted as possible promotions.
const UNREPORTED_MAX: usize = 32;

/// One plane's leases in a row, under which no primary was reported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnreportedLease {
    plane: PlaneName,
    /// The log index at which the last of them began.
    began: u64,
}

/// A server before its first start under a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnstartedServer {
    plane: PlaneName,
    state: DatabaseState,
}

impl DatabaseStatus {
    /// Returns the stopped server of a plane that takes the lease over from the last primary. A former primary may be
    /// on a history of its own, so only its position can show later that it has not run.
    pub(super) fn before_start(
        &self,
        plane: &PlaneName,
        fence: &Fence,
    ) -> Option<Box<UnstartedServer>> {
        let ((last, _), own) = self.last_primary.as_ref().zip(self.servers.get(plane))?;
        let state = &own.report.state;
        let is_known = own.report.fence == Some(fence.index)
            && state.role == DatabaseRole::Stopped
            && state.position.is_some();
        let is_next = *last == fence.plane
            && last != plane
            && self.unreported.is_empty()
            && fence.restored.is_none();
        (is_known && is_next)
            .then(|| Box::new(UnstartedServer { plane: plane.clone(), state: place(state) }))
    }

    /// Returns whether the server on `plane` was last reported as it was before its lease.
    pub(super) fn is_unstarted(&self, plane: &PlaneName) -> bool {
        let before = self.unstarted.as_ref().filter(|it| it.plane == *plane);
        before.zip(self.server(plane)).is_some_and(|(before, now)| before.state == place(now))
    }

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
