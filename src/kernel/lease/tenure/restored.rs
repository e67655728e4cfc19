//! A lease after a restore. The log has lost its end, so anybody may hold a lease, on either plane, and the old controllers
//! may still renew it. Only people can know that they do not.

use serde::{Deserialize, Serialize};

use super::{Fence, GroupLease};
use crate::domain::{Epoch, PlaneName};
use crate::mutants::{self, Mutant};

/// What the fence of a restore waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestoredFence {
    /// Two people, who certify that the old controllers are off. No time ends this wait.
    Uncertified,
    /// The end of the last leases that the old controllers granted.
    Certified,
}

impl GroupLease {
    /// From entry `index` on nobody may act, up to `epoch`. The fence stands on `standby`, so that holders on the other plane
    /// can take their seats. It waits for no seat: those of the backup prove nothing.
    pub fn restore(
        &mut self,
        standby: PlaneName,
        epoch: Epoch,
        index: u64,
        restored: Option<RestoredFence>,
    ) {
        let trusted = mutants::active(Mutant::M98AccountedFromBackup);
        self.seats.retain(|seat, _| seat.plane != standby || trusted);
        let anybody = self.wait_set(&standby).next().is_some();
        self.fence = Some(Fence { index, plane: standby, epoch, anybody, done: None, restored });
        (self.active, self.last, self.resigned) = (None, epoch, false);
        self.asked.clear();
    }

    /// Whether it stays closed until two people certify that the controllers from before a restore are off.
    pub fn awaits_certificate(&self) -> bool {
        self.fence.as_ref().is_some_and(|fence| fence.restored == Some(RestoredFence::Uncertified))
    }

    /// Two people have certified it, in entry `index`. The old controllers may have granted leases until just before, so the
    /// fence and its wait begin again there. Holders that still run register again.
    pub fn certify_restore(&mut self, index: u64) {
        if let Some(fence) = &mut self.fence {
            (fence.index, fence.restored) = (index, Some(RestoredFence::Certified));
            self.seats.clear();
        }
    }
}
