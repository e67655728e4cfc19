//! When a controller's own process applied what is waited for, on its own clock: rule 4 of the wait.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::tenure::{GroupLease, Proof};
use crate::domain::{GroupName, Moment, pairs};
use crate::mutants::{self, Mutant};

/// Under M41 alone: where the append of a fence is noted, whose index is not known yet.
const APPENDED: u64 = u64::MAX;

/// Notes of one process. A process that is started again notes anew when it applies again, which is later and never too early.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceTimes(#[serde(with = "pairs")] BTreeMap<(GroupName, u64), Moment>);

impl FenceTimes {
    /// This process has just applied the entry at an index, which fences the group or ends a registration.
    pub fn applied(&mut self, group: &GroupName, index: u64, now: Moment) {
        let mut since = now;
        if mutants::active(Mutant::M41WaitFromAppend) {
            since = self.0.remove(&(group.clone(), APPENDED)).unwrap_or(now);
        }
        self.0.entry((group.clone(), index)).or_insert(since);
    }

    /// The wait for the entry at an index begins again.
    pub fn begin_again(&mut self, group: &GroupName, index: u64, now: Moment) {
        self.0.insert((group.clone(), index), now);
    }

    /// This process, as the leader, has just appended an entry that fences the group. That is nothing to count from: until it
    /// is committed, leases are granted.
    pub fn appended(&mut self, group: &GroupName, now: Moment) {
        if mutants::active(Mutant::M41WaitFromAppend) {
            self.0.insert((group.clone(), APPENDED), now);
        }
    }

    /// The fence of this group that stands, and why nobody acts any more on the plane that it fenced.
    ///
    /// # Errors
    /// When that is not sure: the moment at which this process will have waited for long enough, if no holder's word comes before.
    pub fn proof(
        &self,
        group: &GroupName,
        tenure: &GroupLease,
        now: Moment,
    ) -> Result<(u64, Proof), Moment> {
        let fence = tenure.fence_standing().ok_or(Moment::NEVER)?.index;
        if tenure.accounted().is_ok() {
            return Ok((fence, Proof::Accounted));
        }
        if tenure.keeps() {
            return Err(Moment::NEVER);
        }
        let wait = tenure.wait();
        if mutants::PLANTABLE
            && let Some(earlier) = self.waited_for(group, now, wait)
            && mutants::active(Mutant::M51EarlierProofTaken)
        {
            return Ok((earlier, Proof::Waited));
        }
        let sure = mutants::active(Mutant::M19NobodyWaitedFor);
        if sure || self.waited(group, fence, now, wait) {
            Ok((fence, Proof::Waited))
        } else {
            Err(self.due(group, fence, wait))
        }
    }

    /// Whether so long has passed since then, on this clock. Never of what this process has not applied.
    pub fn waited(&self, group: &GroupName, index: u64, now: Moment, wait: Duration) -> bool {
        self.0.get(&(group.clone(), index)).is_some_and(|at| now.since(*at) >= wait)
    }

    /// Under M51 alone: any entry of the group for which so long was waited.
    fn waited_for(&self, group: &GroupName, now: Moment, wait: Duration) -> Option<u64> {
        let mut of = self.0.iter().filter(|((of, _), at)| of == group && now.since(**at) >= wait);
        of.next().map(|((_, index), _)| *index)
    }

    /// When it will have.
    pub fn due(&self, group: &GroupName, index: u64, wait: Duration) -> Moment {
        self.0.get(&(group.clone(), index)).map_or(Moment::NEVER, |at| *at + wait)
    }

    /// Nobody waits any more for what a group's entries up to this index began, but for these.
    pub fn forget(&mut self, group: &GroupName, up_to: u64, but: impl Fn(u64) -> bool) {
        self.0.retain(|(of, index), _| of != group || *index > up_to || but(*index));
    }

    /// Only these are waited for: the state was taken over as a whole.
    pub fn keep_only(&mut self, waited_for: impl Fn(&GroupName, u64) -> bool) {
        self.0.retain(|(group, index), _| waited_for(group, *index));
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        if mutants::PLANTABLE {
            // With M41, the simulator has to find the short wait, not the extra note.
            return self.0.keys().filter(|(_, index)| *index != APPENDED).count();
        }
        self.0.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_counts_from_this_process_own_note_and_from_nothing_else() {
        let shop = GroupName::new("shop").expect("a name");
        let wait = Duration::from_secs(5);
        let at = |seconds: u64| Moment::from_micros(seconds * 1_000_000);
        let mut notes = FenceTimes::default();
        assert!(!notes.waited(&shop, 7, Moment::NEVER, wait), "it has not applied it");
        assert_eq!(notes.due(&shop, 7, wait), Moment::NEVER);
        // What is appended may be committed much later, and until then leases are granted.
        notes.appended(&shop, at(1));
        assert!(notes.is_empty());
        notes.applied(&shop, 7, at(10));
        // Told again it is the same entry.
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
