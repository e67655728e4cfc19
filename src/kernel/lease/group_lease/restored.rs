//! The lease state after a restore from a backup. The log entries after the backup are lost, so a
//! holder on either plane may have a lease, and the old controllers may still be renewing it. Only
//! operators can confirm that those controllers are off.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, PlaneName};
use serde::{Deserialize, Serialize};

use super::{Fence, GroupLease};

/// The stage of a fence that a restore has set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestoredFence {
    /// Two operators must certify that the old controllers are off. Waiting does not end this
    /// stage.
    Uncertified,
    /// Operators have certified that the old controllers are off. The fence waits for the last
    /// leases that those controllers granted to expire.
    Certified,
}

impl GroupLease {
    /// Fences the group up to `epoch`, from entry `index` on. The fence is placed on `standby`, so
    /// that holders on the other plane can register. It waits for no holder, because registrations
    /// from the backup prove nothing.
    pub fn restore(
        &mut self,
        standby: PlaneName,
        epoch: Epoch,
        index: u64,
        restored: Option<RestoredFence>,
    ) {
        let trusted = mutants::active(Mutant::M98AccountedFromBackup);
        self.seats.retain(|holder, _| holder.plane != standby || trusted);
        let anybody = self.wait_set(&standby).next().is_some();
        self.fence = Some(Fence {
            index,
            plane: standby,
            epoch,
            anybody,
            done: None,
            restored,
            may_run_alone: false,
        });
        (self.active, self.last, self.resigned) = (None, epoch, false);
        self.asked.clear();
    }

    /// Returns whether the group stays fenced until two operators certify that the controllers from
    /// before a restore are off.
    pub fn awaits_certificate(&self) -> bool {
        self.fence.as_ref().is_some_and(|fence| fence.restored == Some(RestoredFence::Uncertified))
    }

    /// Records that log entry `index` certifies that the old controllers are off. They may have
    /// granted leases until just before, so the fence and its wait restart at that entry. Holders
    /// that are still running must register again.
    pub fn certify_restore(&mut self, index: u64) {
        if let Some(fence) = &mut self.fence {
            (fence.index, fence.restored) = (index, Some(RestoredFence::Certified));
            self.seats.clear();
        }
    }
}
