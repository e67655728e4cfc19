//! Remembers which servers may have been promoted. A lost server's history can still be in the archive, and a
//! restore follows the one with the highest number. Since ruleset 14.

use biplane_model::{DatabaseRole, DatabaseState, GroupName, PlaneName, Promotions};
use serde::{Deserialize, Serialize};

use super::first_bound::place;
use super::loss::was_never_promoted;
use super::state::DatabaseStatus;
use crate::lease::Fence;
use crate::ledger::{Ledger, Ruleset};

/// Number of moves in a row without a reported primary that are counted as possible promotions.
const UNREPORTED_MAX: usize = 32;

/// One plane's leases in a row, under which no primary was reported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnreportedLease {
    plane: PlaneName,
    /// The log index at which the last of them began.
    began: u64,
}

/// A server before its first start under a lease. While it stays so, the other plane can resume as if it had kept the lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnstartedServer {
    plane: PlaneName,
    state: DatabaseState,
    /// The history of the other plane's server.
    other_history: String,
}

impl Ledger {
    /// Returns the stopped server of a plane that takes the lease over. A former primary may be on a history of its own,
    /// so only its position can show later that it has not run.
    pub(super) fn before_start(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        fence: &Fence,
    ) -> Option<Box<UnstartedServer>> {
        let (_, status) = self.database(group).filter(|_| self.has(Ruleset::V15))?;
        let (own, other) = status.servers.get(plane).zip(status.server(&fence.plane))?;
        let state = &own.report.state;
        let is_known = own.report.fence == Some(fence.index)
            && state.role == DatabaseRole::Stopped
            && state.position.is_some();
        // An operator may be taking back the loss that an earlier move had accepted.
        let may_resume = status.last_primary.as_ref().is_some_and(|(last, _)| *last == fence.plane)
            || self.last_switchover(group).is_some_and(|it| it.kind.by_ballots());
        if !is_known
            || !may_resume
            || fence.plane == *plane
            || fence.restored.is_some()
            || other.history.is_empty()
        {
            return None;
        }
        Some(Box::new(UnstartedServer {
            plane: plane.clone(),
            state: place(state),
            other_history: other.history.clone(),
        }))
    }
}

impl DatabaseStatus {
    /// Returns whether both servers were last reported as they were before `plane` got the lease from `other`.
    pub(super) fn is_unstarted(&self, plane: &PlaneName, other: &PlaneName) -> bool {
        let (Some(before), Some(own), Some(other)) =
            (&self.unstarted, self.server(plane), self.server(other))
        else {
            return false;
        };
        before.plane == *plane
            && before.state == place(own)
            && other.role == DatabaseRole::Stopped
            && other.history == before.other_history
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
