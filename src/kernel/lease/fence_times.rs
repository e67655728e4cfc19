//! Records when a controller process applied each fence or removal of a holder, on its own clock.
//! The wait for leases to expire counts from that time.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, Moment, Pairs};
use serde::{Deserialize, Serialize};

use super::group_lease::{GroupLease, Proof};
use super::renewal_times::RenewalTimes;

/// Placeholder index for a fence that is appended but not yet applied. Only the deliberate bug
/// `Mutant::M41WaitFromAppend` uses it (see `docs/mutants.md`).
const APPENDED: u64 = u64::MAX;

/// The times at which this process applied fences and removals of holders, by group and log index.
/// A restarted process records new times when it applies the entries again, which can only lengthen
/// the wait.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceTimes(#[serde(with = "Pairs")] BTreeMap<(GroupName, u64), Moment>);

impl FenceTimes {
    /// Records that this process has just applied the entry at `index`, which fences the group or
    /// ends a registration.
    pub fn applied(&mut self, group: &GroupName, index: u64, now: Moment) {
        let mut since = now;
        if mutants::active(Mutant::M41WaitFromAppend) {
            since = self.0.remove(&(group.clone(), APPENDED)).unwrap_or(now);
        }
        self.0.entry((group.clone(), index)).or_insert(since);
    }

    /// Restarts the wait for the entry at `index`.
    pub fn begin_again(&mut self, group: &GroupName, index: u64, now: Moment) {
        self.0.insert((group.clone(), index), now);
    }

    /// Called when this process, as leader, has appended a fence. Normally does nothing: leases are
    /// granted until the fence is committed, so the wait must not start yet. The deliberate bug
    /// `Mutant::M41WaitFromAppend` starts it here.
    pub fn appended(&mut self, group: &GroupName, now: Moment) {
        if mutants::active(Mutant::M41WaitFromAppend) {
            self.0.insert((group.clone(), APPENDED), now);
        }
    }

    /// Returns the index of the group's current fence, and the proof that the service has stopped
    /// on the fenced plane. With `renewals`, the wait counts from the last of them, if that is before the fence.
    ///
    /// # Errors
    /// If there is no proof yet, returns the time at which this process will have waited long
    /// enough. Confirmations from the holders can end the wait sooner.
    pub fn proof(
        &self,
        group: &GroupName,
        lease: &GroupLease,
        renewals: Option<&RenewalTimes>,
        now: Moment,
    ) -> Result<(u64, Proof), Moment> {
        let standing = lease.fence_standing().ok_or(Moment::NEVER)?;
        let fence = standing.index;
        if lease.accounted().is_ok() {
            return Ok((fence, Proof::Accounted));
        }
        if lease.keeps() {
            return Err(Moment::NEVER);
        }
        let wait = lease.wait();
        if mutants::PLANTABLE
            && let Some(earlier) = self.waited_for(group, now, wait)
            && mutants::active(Mutant::M51EarlierProofTaken)
        {
            return Ok((earlier, Proof::Waited));
        }
        // Controllers from before a restore may have granted leases that no leader of this log has seen.
        let renewals = renewals.filter(|_| standing.anybody && standing.restored.is_none());
        let last =
            renewals.and_then(|it| it.last_of(lease.wait_set(&standing.plane).map(|it| &it.name)));
        let due = self.due(group, fence, wait).min(last.map_or(Moment::NEVER, |it| it + wait));
        let sure = mutants::active(Mutant::M19NobodyWaitedFor);
        if sure || due <= now { Ok((fence, Proof::Waited)) } else { Err(due) }
    }

    /// Returns whether `wait` has passed since this process applied the entry at `index`. Returns
    /// `false` if it has not applied that entry.
    pub fn waited(&self, group: &GroupName, index: u64, now: Moment, wait: Duration) -> bool {
        self.0.get(&(group.clone(), index)).is_some_and(|at| now.since(*at) >= wait)
    }

    /// Returns the index of any entry of the group that was applied at least `wait` ago. Only the
    /// deliberate bug `Mutant::M51EarlierProofTaken` uses the result.
    fn waited_for(&self, group: &GroupName, now: Moment, wait: Duration) -> Option<u64> {
        let mut of = self.0.iter().filter(|((of, _), at)| of == group && now.since(**at) >= wait);
        of.next().map(|((_, index), _)| *index)
    }

    /// Returns the time at which `waited` becomes true.
    pub fn due(&self, group: &GroupName, index: u64, wait: Duration) -> Moment {
        self.0.get(&(group.clone(), index)).map_or(Moment::NEVER, |at| *at + wait)
    }

    /// Drops the group's times up to index `up_to`, except those for which `but` returns true.
    pub fn forget(&mut self, group: &GroupName, up_to: u64, but: impl Fn(u64) -> bool) {
        self.0.retain(|(of, index), _| of != group || *index > up_to || but(*index));
    }

    /// Retains only the times for which `waited_for` returns true. Used after a snapshot has
    /// replaced the replicated state.
    pub fn keep_only(&mut self, waited_for: impl Fn(&GroupName, u64) -> bool) {
        self.0.retain(|(group, index), _| waited_for(group, *index));
    }

    pub fn len(&self) -> usize {
        if mutants::PLANTABLE {
            // Do not count the `APPENDED` placeholder. The simulator should detect
            // `Mutant::M41WaitFromAppend` by its short wait, not by an extra map entry.
            return self.0.keys().filter(|(_, index)| *index != APPENDED).count();
        }
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_starts_when_this_process_first_applies_the_entry() {
        let shop = GroupName::new("shop").expect("a name");
        let wait = Duration::from_secs(5);
        let at = |seconds: u64| Moment::from_micros(seconds * 1_000_000);
        let mut notes = FenceTimes::default();
        assert!(!notes.waited(&shop, 7, Moment::NEVER, wait), "it has not applied it");
        assert_eq!(notes.due(&shop, 7, wait), Moment::NEVER);
        // An appended fence may be committed much later, and leases are granted until then.
        notes.appended(&shop, at(1));
        assert!(notes.is_empty());
        notes.applied(&shop, 7, at(10));
        // Applying the same entry again does not restart the wait.
        notes.applied(&shop, 7, at(12));
        assert!(!notes.waited(&shop, 7, Moment::from_micros(14_999_999), wait));
        assert!(notes.waited(&shop, 7, at(15), wait) && !notes.waited(&shop, 8, at(15), wait));
        assert_eq!(notes.due(&shop, 7, wait), at(15));
        notes.applied(&shop, 9, at(20));
        notes.forget(&shop, 9, |index| index == 9);
        assert!(!notes.waited(&shop, 7, at(99), wait) && notes.waited(&shop, 9, at(99), wait));
        assert_eq!(notes.len(), 1);
        notes.keep_only(|group, index| *group == shop && index == 9);
        assert_eq!(notes.len(), 1);
        notes.keep_only(|_, index| index == 10);
        assert!(notes.is_empty());
    }
}
