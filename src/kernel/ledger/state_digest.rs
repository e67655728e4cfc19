//! Visits the state in parts, for callers that process one state after another. A part that an
//! entry did not change is the same `Arc` in both states.

use std::any::Any;
use std::sync::Arc;

use serde::Serialize;

use super::Ledger;

/// A visitor of the parts of a state.
pub trait StateVisitor {
    /// Visits a part that successive states share until it changes. `place` is a fixed number that
    /// identifies the part.
    fn shared<T: Serialize + Any + Send + Sync>(&mut self, place: usize, part: &Arc<T>);

    /// Visits a part that is small, or that changes with every entry.
    fn own(&mut self, part: &impl Serialize);
}

impl Ledger {
    /// Visits everything that a snapshot contains, always in the same order.
    pub fn look(&self, at: &mut impl StateVisitor) {
        let Self { index, term, time, wall, ruleset, settled, audit, .. } = self;
        // Adding a field to a store causes a compile error here.
        let (config, config_version, configs, removed, unproven, _group_of, _sends_home, _, _, _) =
            self.settings.parts();
        let (generation, revision, routes, serials, restores) = self.routing.parts();
        let (controllers,) = self.members.parts();
        let (tokens, logins, logouts) = self.access.parts();
        let (events,) = self.events.parts();
        let (asks,) = self.approvals.parts();
        let (drills,) = self.drills.parts();
        let (shifts,) = self.shifts.parts();
        let (evacuations,) = self.evacuations.parts();
        let (standby, peaks) = self.standby.parts();
        let (months, outages, faults) = self.outages.parts();
        let (alarms,) = self.alarms.parts();
        let (freeze_windows, drains, excluded, work) = self.freezes.parts();
        let (observers, flaps, verdicts, rounds, _open) = self.votes.parts();
        let (switchovers,) = self.switchovers.parts();
        let (tenures, unreturned) = self.leases.parts();
        let (groups,) = self.groups.parts();

        at.own(&(index, term, time, wall, generation, ruleset, config_version, revision));
        at.own(&(freeze_windows, drains, logins, observers, excluded, serials, audit));
        // The digest of a state without it must stay that of earlier releases.
        if !work.is_empty() {
            at.own(work);
        }
        if !logouts.is_empty() {
            at.own(logouts);
        }
        restores.iter().for_each(|restored| at.own(restored));
        self.rewind.iter().for_each(|rewind| at.own(rewind));
        at.own(&config.is_some());
        if !controllers.is_empty() {
            at.own(controllers);
        }
        if let Some(config) = config {
            at.shared(0, config);
        }
        at.shared(1, configs);
        at.shared(2, tokens);
        at.shared(3, events);
        at.shared(4, asks);
        at.shared(5, drills);
        at.shared(6, evacuations);
        at.shared(7, shifts);
        at.shared(8, alarms);
        at.shared(9, routes);
        at.shared(10, groups);
        at.shared(11, rounds);
        at.shared(12, switchovers);
        at.shared(13, tenures);
        at.shared(14, unreturned);
        at.shared(15, flaps);
        at.shared(16, settled);
        at.shared(17, months);
        if !verdicts.is_empty() {
            at.shared(18, verdicts);
        }
        if !outages.is_empty() {
            at.shared(19, outages);
        }
        if !faults.is_empty() {
            at.shared(20, faults);
        }
        if !removed.is_empty() {
            at.shared(24, removed);
        }
        if !unproven.is_empty() {
            at.shared(25, unproven);
        }
        if !standby.is_empty() {
            at.shared(26, standby);
        }
        if !peaks.is_empty() {
            at.shared(27, peaks);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A visitor that counts the parts that are unchanged since its first visit, and the bytes of
    /// JSON in all parts.
    #[derive(Default)]
    struct SharingCounter {
        parts: Vec<Arc<dyn Any + Send + Sync>>,
        same: usize,
        bytes: usize,
    }

    impl StateVisitor for SharingCounter {
        fn shared<T: Serialize + Any + Send + Sync>(&mut self, place: usize, part: &Arc<T>) {
            let known = self.parts.get(place - 1);
            let same = known.is_some_and(|known| std::ptr::addr_eq(&**known, &**part));
            self.same += usize::from(same);
            if known.is_none() {
                self.parts.push(Arc::<T>::clone(part));
            }
            self.own(part);
        }

        fn own(&mut self, part: &impl Serialize) {
            self.bytes += serde_json::to_vec(part).expect("all of a state is JSON").len();
        }
    }

    #[test]
    fn unchanged_parts_are_shared_with_later_states() {
        let mut ledger = Ledger::default();
        let mut seen = SharingCounter::default();
        ledger.look(&mut seen);
        assert_eq!((seen.parts.len(), seen.same), (17, 0));
        let _ = ledger.apply(1, 1, b"");
        ledger.look(&mut seen);
        assert_eq!(seen.same, 17);
        ledger.groups.ensure(&biplane_model::GroupName::new("shop").expect("a good name"));
        seen.same = 0;
        ledger.look(&mut seen);
        assert_eq!(seen.same, 16, "it was changed, and is no longer the one that is held");
        assert!(seen.bytes > 0);
    }
}
