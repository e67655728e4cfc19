//! Records when this process applied each fence. It waits for leases to expire from that moment, on
//! its own clock.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::{Context, limits};
use crate::lease::FenceTimes;
use crate::ledger::{Command, FenceProof, Ledger};
use crate::switchover::Event;

/// The times at which this process applied fences. Every controller records them, so that a new
/// leader need not restart the wait.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LeaseWaits(FenceTimes);

impl LeaseWaits {
    pub(crate) fn size(&self) -> usize {
        self.0.len()
    }

    /// Starts the wait for the entry at `index`, which this process has just applied.
    pub(crate) fn on_waits(&mut self, cx: &Context, group: &GroupName, index: u64) {
        self.0.applied(group, index, cx.now);
    }

    /// Notes the fences among the commands that this leader has just appended.
    pub(crate) fn on_appended(&mut self, cx: &Context, commands: &[Command]) {
        for command in commands {
            if let Command::Advance { switchover, event: Event::Fence, .. } = command
                && let Some(switchover) = cx.ledger.switchovers().get(switchover)
            {
                self.0.appended(&switchover.group, cx.now);
            }
        }
    }

    /// Called when the ledger is replaced as a whole. Its pending waits start at this moment, as if
    /// their entries had just been applied.
    pub(crate) fn on_restored(&mut self, cx: &Context) {
        let waits = cx.ledger.tenures().iter().flat_map(|(group, lease)| {
            let fence = lease.fence_standing().map(|fence| fence.index);
            let buried = lease.buried().map(|(_, since)| since);
            buried.chain(fence).map(|index| (group.clone(), index)).collect::<Vec<_>>()
        });
        let waits: BTreeSet<(GroupName, u64)> = waits.collect();
        self.0.keep_only(|group, index| waits.contains(&(group.clone(), index)));
        for (group, index) in waits {
            if mutants::active(Mutant::M61SnapshotCountsAsWaited) {
                self.0.applied(&group, index, Moment::ZERO);
            }
            self.on_waits(cx, &group, index);
        }
    }

    /// Restarts the wait for the fences of a restore, because a controller from before the restore
    /// is running and may grant leases.
    pub(crate) fn on_old_controller(&mut self, cx: &Context) {
        for (group, lease) in cx.ledger.tenures() {
            if let Some(fence) = lease.fence_standing().filter(|fence| fence.restored.is_some()) {
                self.0.begin_again(group, fence.index, cx.now);
            }
        }
    }

    /// Treats the wait for every current fence as over. This is a deliberate bug for mutation
    /// testing (M99 in `docs/mutants.md`).
    pub(crate) fn count_as_waited(&mut self, ledger: &Ledger) {
        for (group, lease) in ledger.tenures().iter() {
            if let Some(fence) = lease.fence_standing() {
                self.0.applied(group, fence.index, Moment::ZERO);
            }
        }
    }

    /// Called when a group's lease changes. Drops the waits that are over.
    pub(crate) fn on_lease(&mut self, ledger: &Ledger, group: &GroupName) {
        let waited_for = |index: u64| {
            ledger.last_tenure(group).is_some_and(|lease| {
                lease.fence_standing().is_some_and(|fence| fence.index == index)
                    || lease.buried().any(|(_, since)| since == index)
            })
        };
        self.0.forget(group, ledger.index(), waited_for);
    }

    /// Returns proof that the fenced plane has stopped running the group, or else the time at which
    /// this process will have waited long enough.
    pub(crate) fn fence_proof(
        &self,
        cx: &Context,
        group: &GroupName,
    ) -> Result<FenceProof, Moment> {
        let lease = cx.ledger.last_tenure(group).ok_or(Moment::NEVER)?;
        let (fence, proof) = self.0.proof(group, lease, cx.now)?;
        Ok(FenceProof { fence, proof })
    }

    /// Returns the time at which `wait` will have passed since this process applied the entry
    /// `fence`.
    pub(crate) fn lease_due(&self, group: &GroupName, fence: u64, wait: Duration) -> Moment {
        self.0.due(group, fence, wait)
    }

    /// Returns whether `wait` has passed since this process applied the entry `since`.
    pub(crate) fn waited(
        &self,
        group: &GroupName,
        since: u64,
        now: Moment,
        wait: Duration,
    ) -> bool {
        self.0.waited(group, since, now, wait)
    }

    /// Returns an alarm text for each removed group that an agent or gateway may still be running
    /// indefinitely, so that its name cannot be reused.
    pub(crate) fn names_not_free<'a>(
        &self,
        cx: &'a Context,
    ) -> impl Iterator<Item = (&'a GroupName, Reason)> {
        cx.ledger.tenures().iter().filter_map(|(group, lease)| {
            let fence = lease.fence_standing()?;
            let is_overdue =
                self.0.waited(group, fence.index, cx.now, limits::NO_ACTIVE_AGENT_AFTER);
            if cx.ledger.is_exclusive(group) || !lease.keeps() || !is_overdue {
                return None;
            }

            let plane = &fence.plane;
            let hosts = lease.hosts_waited_for();
            let text = if lease.awaits_certificate() {
                reasons::closed_by_restore(&group, &plane)
            } else {
                reasons::group_name_not_free(&group, &hosts, &plane)
            };
            Some((group, text))
        })
    }
}
