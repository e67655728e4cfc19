//! Oracle for the records of evacuations: a group listed as moved is off the plane unless it was
//! brought back, a group that was moved is not listed as staying, and no group drops out of the
//! record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Evacuation;
use biplane_kernel::switchover::{State, Step, Switchover};
use biplane_model::{EvacuationId, GroupName};

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The groups that each evacuation has listed so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Evacuations {
    listed: BTreeMap<EvacuationId, BTreeSet<GroupName>>,
    /// The groups listed as moved. Each is checked once, when it first appears.
    left: BTreeSet<(EvacuationId, GroupName)>,
    /// The groups listed as staying, also checked once.
    stayed: BTreeSet<(EvacuationId, GroupName)>,
    shown: u64,
}

/// Returns whether a switchover may have brought the group back since the evacuation began.
fn came_back(view: &View, it: &Evacuation, group: &GroupName) -> bool {
    let back = |s: &&Arc<Switchover>| s.group == *group && s.to == it.plane;
    view.ledger.switchovers().values().filter(back).any(|s| s.id.index >= it.id.index)
}

/// Returns whether the evacuation's own switchover of the group finished without getting stuck.
fn was_moved(view: &View, it: &Evacuation, group: &GroupName) -> bool {
    view.ledger.switchovers().values().any(|s| {
        (s.evacuation, &s.group, s.state) == (Some(it.id), group, State::Done)
            && s.steps.iter().all(|step| step.step != Step::Stuck)
    })
}

impl Evacuations {
    fn judge(&mut self, view: &View, it: &Evacuation) -> Finding {
        let claims = |group: &GroupName| {
            it.waiting.contains(group)
                || it.moving.contains_key(group)
                || it.shifting.contains_key(group)
                || it.returning.contains_key(group)
                || it.returned.contains(group)
                || it.not_returned.contains_key(group)
                || it.moved.contains(group)
                || it.left.contains_key(group)
        };
        let listed = self.listed.entry(it.id).or_default();
        // A new evacuation takes over the moving groups of a site drill.
        let is_superseded =
            it.drill.is_some() && view.ledger.evacuations().keys().any(|id| *id > it.id);
        if let Some(group) = listed.iter().find(|group| !claims(group) && !is_superseded) {
            return Err(format!("{} has forgotten {group}", it.id));
        }
        let all = it.waiting.iter().chain(it.moving.keys()).chain(&it.moved).chain(it.left.keys());
        listed.extend(all.cloned());
        for group in &it.moved {
            if !self.left.insert((it.id, group.clone())) {
                continue;
            }
            let there = view.routes.get(group).is_some_and(|route| route.plane == it.plane)
                || view.ledger.is_split(group);
            if there && !came_back(view, it, group) {
                return Err(format!(
                    "{} says that {group} has left {}, and it is there",
                    it.id, it.plane
                ));
            }
        }
        for group in it.left.keys() {
            if self.stayed.insert((it.id, group.clone()))
                && was_moved(view, it, group)
                && !came_back(view, it, group)
            {
                return Err(format!("{} says that {group} stayed, but it has moved it", it.id));
            }
        }
        Ok(())
    }
}

impl Oracle for Evacuations {
    fn name(&self) -> &'static str {
        "evacuations"
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        self.shown = view.applied;
        view.ledger.evacuations().values().try_for_each(|it| self.judge(view, it))
    }
}
