//! Keeps the bound on a database's loss while its server tries to start. Since ruleset 14.
//!
//! A server that starts may accept writes before the log hears of it, so the guarantee is suspended first.
//! If the start fails, the agent *vouches* that nothing was written, which puts it in force again.

use biplane_model::{DatabaseRole, DatabaseState, Epoch, MaxLoss, PlaneName};
use serde::{Deserialize, Serialize};

use super::state::{DatabaseStatus, Logged};
use crate::lease::{DatabaseReport, Holder, KeptBound, ReplicationReport};

/// A guarantee that holds as long as the server on `plane` has accepted no further write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptGuarantee {
    plane: PlaneName,
    /// Its holder is the only process that has seen every start since.
    given: Logged<ReplicationReport>,
    proof: Proof,
}

/// Whether the agent can vouch after a fence has interrupted a start. It needs positions for that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Proof {
    Unknown,
    Expected,
    /// A fence has ended without it.
    Missed,
}

impl KeptGuarantee {
    pub(super) fn bound(&self) -> Option<KeptBound> {
        Some(KeptBound { plane: self.plane.clone(), bound: self.given.report.guarantee? })
    }

    /// Returns the bound that a fence would put in force again.
    pub(super) fn expected_bound(&self) -> Option<MaxLoss> {
        self.given.report.guarantee.filter(|_| self.proof == Proof::Expected)
    }

    /// Returns whether the server on `plane` has acknowledged no write alone, provided that it has had no lease since.
    pub(super) fn is_lossless_for(&self, plane: &PlaneName) -> bool {
        self.plane == *plane
            && self.given.report.guarantee == Some(MaxLoss::None)
            && self.proof != Proof::Missed
    }

    fn see(&mut self, server: &DatabaseState) {
        if self.proof == Proof::Unknown
            && server.role == DatabaseRole::Stopped
            && server.position.is_some()
        {
            self.proof = Proof::Expected;
        }
    }
}

/// Returns whether a report only vouches for a kept guarantee, or ends doing so. It has no measurements.
pub(super) fn is_about_kept(report: &DatabaseReport) -> bool {
    report.state.role != DatabaseRole::Primary
        && report
            .replication
            .as_ref()
            .is_some_and(|it| it.age_ms.is_none() && it.history.is_empty())
}

impl DatabaseStatus {
    pub(super) fn has_guarantee(&self) -> bool {
        self.replication.as_ref().is_some_and(|it| it.report.guarantee.is_some())
    }

    /// Returns the generation of the log in which the last measurements were made.
    pub(super) fn measured_in(&self) -> Option<u32> {
        let last = self.replication.as_ref().or_else(|| Some(&self.kept.as_ref()?.given))?;
        Some(last.report.epoch.generation)
    }

    /// Keeps the guarantee in force, if there is one. The caller ends it.
    fn keep(&mut self) {
        let given = self.replication.as_ref().filter(|_| self.has_guarantee());
        if let Some((given, plane)) = given.zip(self.guaranteeing_plane()) {
            let mut kept =
                KeptGuarantee { plane: plane.clone(), given: given.clone(), proof: Proof::Unknown };
            self.server(plane).into_iter().for_each(|it| kept.see(it));
            self.kept = Some(kept);
        }
    }

    /// A process cannot vouch for the starts of another one.
    pub(super) fn drop_kept_unless_given_by(&mut self, plane: &PlaneName, holder: &Holder) {
        self.kept.take_if(|it| it.plane == *plane && it.given.holder != *holder);
    }

    /// Suspends the guarantee for a process that has registered under the lease of `epoch`, and may now start
    /// the server.
    pub(super) fn keep_for_process(&mut self, plane: &PlaneName, holder: &Holder, epoch: Epoch) {
        self.drop_kept_unless_given_by(plane, holder);
        let is_bound = self
            .replication
            .as_ref()
            .is_some_and(|it| it.holder == *holder && it.report.epoch == epoch);
        if self.has_guarantee() && !is_bound {
            self.keep();
            self.kept.iter_mut().for_each(|it| it.given.holder = holder.clone());
            self.replication.iter_mut().for_each(|it| it.report.guarantee = None);
        }
    }

    /// Keeps the guarantee when `plane` gets a new lease. A primary that resumes gets back the measurements
    /// that the other plane's lease has ended.
    pub(super) fn keep_for_lease(&mut self, plane: &PlaneName) {
        if self.has_guarantee() {
            self.keep();
        } else if let Some(kept) = &mut self.kept {
            match self.replication {
                Some(_) => kept.proof = Proof::Missed,
                None if kept.plane == *plane && kept.proof != Proof::Missed => {
                    self.replication = Some(kept.given.clone())
                }
                None => {}
            }
        }
    }

    /// Suspends, restores or drops the guarantee, as an agent's report requires.
    pub(super) fn review_kept(&mut self, holder: &Holder, report: &DatabaseReport) {
        let role = report.state.role;
        let guarantee = report.replication.as_ref().map(|it| it.guarantee);
        if role == DatabaseRole::Primary {
            (self.kept, self.has_crashed) = (None, false);
        } else if role == DatabaseRole::Stopped && guarantee.is_some() && report.fence.is_none() {
            self.has_crashed = true;
            if guarantee == Some(None) {
                self.keep();
            }
        }
        let kept = self.kept.as_mut().filter(|it| it.given.holder == *holder);
        let given = kept.map(|kept| {
            kept.see(&report.state);
            kept.given.clone()
        });
        match given.filter(|it| Some(it.report.guarantee) == guarantee) {
            _ if !is_about_kept(report) => {}
            Some(given) => self.replication = Some(given),
            // After a fence, no start can follow.
            None if report.fence.is_some() && guarantee != Some(None) => {}
            None => self.replication.iter_mut().for_each(|it| it.report.guarantee = None),
        }
    }
}
