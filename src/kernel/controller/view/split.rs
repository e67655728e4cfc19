//! Shows the standing split of a group.

use biplane_model::{Collect as _, GroupName, LedgerTime, WallTime, spoken_span};

use crate::controller::View;
use crate::ledger::{SplitStatus, SplitWait, percentages};
use crate::policy::Decision;

impl View {
    pub(crate) fn split_status(&self, group: &GroupName) -> Option<SplitStatus> {
        let (config, route) = (self.ledger.config()?, self.ledger.routes().get(group)?);
        let configured = &config.groups.get(group)?.split;
        if configured.is_empty() && route.home.is_none() {
            return None;
        }
        let planes = config.planes.iter().map(|plane| &plane.name);
        let wait = self.ledger.split_wait(group);
        Some(SplitStatus {
            current: planes.map(|plane| (plane.clone(), route.percent_on(plane))).collect_map(),
            configured: configured.clone(),
            returns: wait.is_some(),
            returns_at: match wait {
                Some(SplitWait::Until(due)) => Some(self.date_of(due)),
                _ => None,
            },
        })
    }

    /// Returns the date of a future ledger time. Whole seconds keep it the same from entry to entry.
    fn date_of(&self, time: LedgerTime) -> WallTime {
        let left = time.0.saturating_sub(self.ledger.time().0);
        WallTime(self.ledger.wall().0.saturating_add(left).next_multiple_of(1_000))
    }

    /// Describes a healthy group with a split, and what happens next if the split is not in force.
    pub(super) fn split_words(&self, group: &GroupName) -> Option<String> {
        let SplitStatus { current, configured, .. } = self.split_status(group)?;
        let ledger = &self.ledger;
        let health = if ledger.is_split(group) && !ledger.in_flight(group) {
            "both planes are healthy".to_owned()
        } else {
            Decision::Stay.to_string()
        };
        let split = percentages(&configured);
        let next = match (ledger.shifts().running_for(group), ledger.split_wait(group)) {
            (Some(shift), _) if shift.to_split => {
                format!("shift {} to the split is {}", shift.id, shift.state)
            }
            (Some(shift), _) => format!("shift {} to {} is {}", shift.id, shift.to, shift.state),
            (None, Some(SplitWait::Health(span))) => format!(
                "the split returns once both planes have been healthy for {}",
                spoken_span(span)
            ),
            (None, Some(SplitWait::Until(due))) => {
                format!("the split starts to return at {}", self.date_of(due))
            }
            (None, Some(SplitWait::Blocked(why))) => format!("the split cannot return yet: {why}"),
            (None, None) if current == configured => return Some(health),
            (None, None) if configured.is_empty() => format!(
                "the cluster file has no split: `biplane switch {group} --to PLANE` ends this one"
            ),
            (None, None) => {
                format!("`biplane shift start {group} --to-split` moves users to {split}")
            }
        };
        Some(format!("{health}; {next}"))
    }

    /// Names the plane of a split that a decision speaks of, as the start of a sentence.
    pub(super) fn troubled_share(&self, group: &GroupName) -> Option<String> {
        let route = self.ledger.routes().get(group).filter(|_| self.ledger.is_split(group))?;
        let [source, _] = self.ledger.failover_planes(group, self.evidence(group))?;
        Some(format!("on {source}, which has {} % of the users, ", route.percent_on(source)))
    }
}
