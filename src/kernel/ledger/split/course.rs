//! Determines the direction and the steps of a shift, which may begin at a split or end at one.

use biplane_model::{GroupName, PlaneName, Reason, reasons};

use crate::ledger::{Ledger, Ruleset};
use crate::shift::SPLIT_STEP;

/// The way that a shift would take from the group's current route.
pub(crate) struct Course {
    /// The plane that gives up users.
    pub(crate) home: PlaneName,
    pub(crate) to: PlaneName,
    /// Whether the last step is the configured split.
    pub(crate) to_split: bool,
    /// The percentage of users that `to` has now, if the group is split.
    pub(crate) from_share: Option<u8>,
    /// The percentage of users on `to` at each step.
    pub(crate) steps: Vec<u8>,
    /// The reasons why the shift cannot start.
    pub(crate) obstacles: Vec<Reason>,
}

impl Ledger {
    /// Returns the course of a shift with those of `steps` that lie on its way, or `None` for an
    /// unknown group.
    pub(crate) fn shift_course(&self, group: &GroupName, mut steps: Vec<u8>) -> Option<Course> {
        let to_split = self.has(Ruleset::V12) && steps.pop_if(|last| *last == SPLIT_STEP).is_some();
        let route = self.routes().get(group)?;
        let split = &self.settings.group(group)?.split;
        let (mut home, mut to) = (&route.plane, self.settings.other_plane(&route.plane)?);
        let is_split = self.is_split(group);
        if to_split && is_split && split.get(to).is_some_and(|goal| *goal < route.share) {
            std::mem::swap(&mut home, &mut to);
        }
        let from_share = is_split.then(|| route.percent_on(to));
        let mut obstacles = self.against_shift(group, &steps);
        match (to_split, split.get(to), from_share) {
            (true, None, _) => obstacles.push(reasons::split_not_configured(group)),
            (true, Some(goal), now) => {
                steps.retain(|step| now < Some(*step) && step < goal);
                steps.push(*goal);
                obstacles.extend((now == Some(*goal)).then(|| reasons::split_unchanged(group)));
            }
            (false, _, Some(now)) => {
                // Without a higher step, the planes are compared at the split before all users move.
                steps.retain(|step| *step > now);
                if steps.is_empty() {
                    steps.push(now);
                }
            }
            (false, _, None) => {}
        }
        Some(Course { home: home.clone(), to: to.clone(), to_split, from_share, steps, obstacles })
    }
}
