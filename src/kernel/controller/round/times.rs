//! A queue of groups by the time of their next confirmation round, indexed by both name and time.
//! The leader polls it after every input, and ten thousand groups may be waiting.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{GroupName, Moment};
use serde::{Deserialize, Serialize};

/// The queue. Each group is in both collections, with the same time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct AskTimes {
    of: BTreeMap<GroupName, Moment>,
    order: BTreeSet<(Moment, GroupName)>,
}

impl AskTimes {
    pub(crate) fn len(&self) -> usize {
        self.of.len()
    }

    /// Returns the earliest time, or [`Moment::NEVER`] if the queue is empty.
    pub(crate) fn next(&self) -> Moment {
        self.order.first().map_or(Moment::NEVER, |(at, _)| *at)
    }

    /// Schedules `group` for `at`, unless it is already scheduled earlier.
    pub(crate) fn add(&mut self, group: &GroupName, at: Moment) {
        match self.of.get(group) {
            Some(known) if *known <= at => return,
            Some(known) => self.order.remove(&(*known, group.clone())),
            None => false,
        };
        self.of.insert(group.clone(), at);
        self.order.insert((at, group.clone()));
    }

    pub(crate) fn remove(&mut self, group: &GroupName) {
        if let Some(at) = self.of.remove(group) {
            self.order.remove(&(at, group.clone()));
        }
    }

    pub(crate) fn retain(&mut self, stays: impl Fn(&GroupName) -> bool) {
        self.of.retain(|group, _| stays(group));
        self.order.retain(|(_, group)| stays(group));
    }

    /// Removes and returns the first group that is due.
    pub(crate) fn take_due(&mut self, now: Moment) -> Option<GroupName> {
        if self.next() > now {
            return None;
        }
        let (_, group) = self.order.pop_first()?;
        self.of.remove(&group);
        Some(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(name: &str) -> GroupName {
        GroupName::new(name).expect("a good name")
    }

    fn at(millis: u64) -> Moment {
        Moment::from_micros(millis * 1000)
    }

    #[test]
    fn groups_are_due_in_time_order_and_earlier_time_wins() {
        let mut times = AskTimes::default();
        times.add(&group("a"), at(30));
        times.add(&group("b"), at(20));
        times.add(&group("a"), at(10));
        times.add(&group("b"), at(40));
        assert_eq!((times.len(), times.next()), (2, at(10)));
        assert_eq!(times.take_due(at(9)), None);
        assert_eq!(times.take_due(at(20)), Some(group("a")));
        assert_eq!(times.take_due(at(20)), Some(group("b")));
        assert_eq!((times.take_due(Moment::NEVER), times.len()), (None, 0));
    }

    #[test]
    fn removed_group_is_never_due() {
        let mut times = AskTimes::default();
        ["a", "b", "c"].iter().for_each(|name| times.add(&group(name), at(1)));
        times.remove(&group("a"));
        times.retain(|name| *name != group("b"));
        assert_eq!(times.take_due(at(1)), Some(group("c")));
        assert_eq!(times.next(), Moment::NEVER);
    }
}
