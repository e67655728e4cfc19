//! The part of the status that metrics need, at a cost that suits thousands of groups.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{Moment, PlaneName};

use super::published::View;
use super::status::Status;
use crate::health::Verdict;
use crate::ledger::Evidence;

/// A summary of the groups that get no gauges of their own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FurtherGroups {
    /// The number of these groups.
    pub count: usize,
    /// The number of those that have had a successful drill recently enough.
    pub drilled: usize,
    /// The verdicts that occur among their services, by plane.
    pub verdicts: BTreeMap<PlaneName, BTreeSet<Verdict>>,
}

impl View {
    /// Returns the status of the controllers and of the first `labelled` groups, and a summary of
    /// the other groups. The status lacks gateways and most warnings.
    pub fn gauge_status(&self, now: Moment, labelled: usize) -> (Status, FurtherGroups) {
        let mut status = self.summary(now);
        let mut further = FurtherGroups::default();
        let Some(config) = &self.cluster else { return (status, further) };
        let inspector = self.inspector(now);
        let first = config.groups.keys().take(labelled);
        let shown = |group| self.group_status(config, group, inspector.as_ref(), now);
        status.groups = first.filter_map(shown).collect();
        for (name, group) in config.groups.iter().skip(labelled) {
            further.count += 1;
            further.drilled += usize::from(self.ledger.drilled_lately(name, self.wall));
            for (index, plane) in config.planes.iter().enumerate() {
                let verdict = |service| self.ledger.verdict(service, index, Evidence::Reports);
                let verdicts = further.verdicts.entry(plane.name.clone()).or_default();
                verdicts.extend(group.services.iter().map(verdict));
            }
        }
        (status, further)
    }
}
