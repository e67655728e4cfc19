//! Records when this process applied each fence. It waits for leases to expire from that moment, on
//! its own clock. As the leader, it counts from the last grant instead, if the holders have fallen silent.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, GroupName, Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::last_renewal::LastRenewal;
use crate::controller::{Context, limits};
use crate::lease::{FenceTimes, Proof};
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
        let waits: BTreeSet<(GroupName, u64)> = waits.collect_set();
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
        let standing = lease.fence_standing().ok_or(Moment::NEVER)?;
        let fenced_at = self.0.due(group, standing.index, Duration::ZERO);
        // An agent that answered at the fence gets the whole wait, to report a stop that fails.
        let last = LastRenewal::of(cx, group, &standing.plane);
        let renewals = last.filter(|it| it.silent_from <= fenced_at).map(|_| &cx.renewals);
        let proof = self.0.proof(group, lease, renewals, cx.now);
        // One that is back gets the time for a stop.
        let earliest = renewals.map_or(Moment::ZERO, |_| fenced_at + lease.terms().stop);
        match proof {
            Ok((_, Proof::Waited)) if cx.now < earliest => Err(earliest),
            Ok((fence, proof)) => Ok(FenceProof { fence, proof }),
            Err(due) => Err(due.max(earliest)),
        }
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

#[cfg(test)]
mod tests {
    use biplane_model::{HolderName, Lineage, MemberId};

    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::{ConfigCommand, Member, Restore, first_member_id};

    /// Returns the fence of a group that was made shared while its agent had a lease without an end.
    fn made_shared(is_restored: bool) -> (Fixture, LeaseWaits) {
        let mut cluster = exclusive();
        cluster.groups.get_mut(&shop()).unwrap().exclusive.as_mut().unwrap().terms.keep = true;
        let mut f = Fixture::new(cluster);
        f.register();
        let (request, cluster) = (f.key(), Box::new(shared()));
        let [by, reason, text] = ["ann", "test", "shared"].map(String::from);
        f.log(Command::Reconfigure(ConfigCommand { request, by, reason, base: 1, text, cluster }));
        if is_restored {
            let ids = (first_member_id(&f.cx.ledger, 2).0..).map(MemberId);
            let members = ids.zip(shared().members.into_values());
            let restore = Restore {
                lineage: Lineage::new(2, [7; 12]),
                name: shared().name,
                members: members.map(|(id, it)| (id, Member { id, ..it })).collect(),
                text: "restored".into(),
                routes: [].into(),
                keep_ruleset: false,
                at: f.cx.wall_now(),
                by: "ann".into(),
                reason: "fire".into(),
            };
            f.cx.ledger = restore.apply(&f.cx.ledger).unwrap().0;
        }
        let mut waits = LeaseWaits::default();
        waits.on_restored(&f.cx);
        (f, waits)
    }

    #[test]
    fn old_controller_restarts_only_the_wait_for_the_fence_of_a_restore() {
        for is_restored in [false, true] {
            let (mut f, mut waits) = made_shared(is_restored);
            f.pass(MS);
            waits.on_old_controller(&f.cx);
            let fence = f.cx.ledger.last_tenure(&shop()).unwrap().fence_standing().unwrap();
            assert_eq!(waits.waited(&shop(), fence.index, f.cx.now, MS), !is_restored);
        }
    }

    #[test]
    fn alarm_about_an_endless_fence_says_whether_a_restore_set_it() {
        for (is_restored, kind) in [(false, "group_name_not_free"), (true, "closed_by_restore")] {
            let (mut f, waits) = made_shared(is_restored);
            f.pass(limits::NO_ACTIVE_AGENT_AFTER);
            assert_eq!(waits.names_not_free(&f.cx).next().unwrap().1.kind(), Some(kind));
        }
    }

    #[test]
    fn removed_holder_keeps_only_its_own_wait() {
        let mut f = Fixture::new(exclusive());
        let mut waits = LeaseWaits::default();
        f.register();
        waits.on_waits(&f.cx, &shop(), f.cx.ledger.index());
        let (request, name) = (f.key(), HolderName::new("db").unwrap());
        f.log(Command::RemoveHolder { request, by: "ann".into(), name, reason: "gone".into() });
        waits.on_waits(&f.cx, &shop(), f.cx.ledger.index());
        waits.on_lease(&f.cx.ledger, &shop());
        assert_eq!(waits.size(), 1);
    }
}
