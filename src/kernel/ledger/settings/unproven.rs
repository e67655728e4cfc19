//! Tracks health checks that a configuration has changed and that have not passed since. A failure
//! of such a check may be a typo, so it does not count as a failure of the plane.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{Collect as _, GroupName, PlaneName, ServiceName};

use super::removed::Anchor;
use super::succession::Succession;
use crate::health::{Check, Service, Verdict};
use crate::ledger::Ruleset;
use crate::ledger::state::Ledger;

/// For each service, the indexes of the planes on which its checks have yet to pass.
pub(crate) type Unproven = BTreeMap<ServiceName, BTreeSet<usize>>;

impl Ledger {
    /// Returns whether the service's checks on a plane have changed and not passed since.
    pub(crate) fn is_unproven(&self, service: &ServiceName, plane: usize) -> bool {
        self.settings.unproven().get(service).is_some_and(|planes| planes.contains(&plane))
    }

    /// Returns the first critical service of a group whose failure on a plane would not count yet.
    pub(crate) fn first_unproven(&self, group: &GroupName, plane: usize) -> Option<&ServiceName> {
        let config = self.config()?;
        config.groups.get(group)?.services.iter().find(|name| {
            self.is_unproven(name, plane)
                && config.services.get(*name).is_some_and(|it| it.critical)
        })
    }
}

/// Returns the checks that could move users under the new configuration, and that have not passed
/// in that form. The old configuration must still be in force.
pub(super) fn newly_unproven(ledger: &Ledger, change: &Succession<'_>) -> Unproven {
    let mut found = Unproven::new();
    if !ledger.has(Ruleset::V12) {
        return found;
    }
    let Succession { old, new, .. } = change;
    let inheriting = groups_with_inherited_users(change);
    for (name, group) in &new.groups {
        let earlier = change.earlier(name);
        if earlier.is_none() && !inheriting.contains(name) {
            continue;
        }
        for service in &group.services {
            let Some(is) = new.services.get(service).filter(|it| it.critical) else { continue };
            let was = old.services.get(service);
            let counted = was.is_some_and(|was| was.critical)
                && earlier.is_some()
                && ledger.group_of(service) == earlier;
            if counted && was == Some(is) {
                continue;
            }
            for (index, verdict) in ledger.verdicts(service).into_iter().enumerate() {
                let same = was.is_some_and(|was| checks_alike(was, is, &new.planes[index].name));
                // An outage that began before the change was not caused by it.
                let exempt = if counted {
                    same || verdict == Verdict::Down
                } else {
                    same && verdict == Verdict::Up
                };
                if !exempt {
                    found.entry(service.clone()).or_default().insert(index);
                }
            }
        }
    }
    found
}

/// Returns the added groups that take over a route or a DNS name of the old configuration.
fn groups_with_inherited_users<'a>(change: &Succession<'a>) -> BTreeSet<&'a GroupName> {
    if change.added().next().is_none() {
        return BTreeSet::new();
    }
    let had: BTreeSet<Anchor> = Anchor::by_group(change.old).into_values().flatten().collect_set();
    let has = Anchor::by_group(change.new).into_iter();
    has.filter(|(_, anchors)| !anchors.is_disjoint(&had)).map(|(group, _)| group).collect()
}

/// Returns whether two versions of a service demand the same of a plane. Intervals and the numbers
/// of results in a row only change how soon a failure is seen.
fn checks_alike(was: &Service, is: &Service, plane: &PlaneName) -> bool {
    let alike =
        |a: &Check, b: &Check| a.targets.get(plane) == b.targets.get(plane) && a.slow == b.slow;
    let within = |one: &Service, other: &Service| {
        one.checks.values().all(|a| other.checks.values().any(|b| alike(a, b)))
    };
    was.require == is.require && within(is, was) && within(was, is)
}

/// Adds the checks that the new configuration changes, and drops the services that it removes.
pub(super) fn mark_unproven(ledger: &mut Ledger, change: &Succession<'_>) {
    let changed = newly_unproven(ledger, change);
    if changed.is_empty() && ledger.settings.unproven().is_empty() {
        return;
    }
    let unproven = Arc::make_mut(&mut ledger.settings.unproven);
    unproven.retain(|service, _| change.new.services.contains_key(service));
    for (service, planes) in changed {
        unproven.entry(service).or_default().extend(planes);
    }
}

/// Lets the checks of a service count on each plane where a quorum sees them pass.
pub(crate) fn note_passed(ledger: &mut Ledger, service: &ServiceName) {
    let Some(planes) = ledger.settings.unproven().get(service) else { return };
    let group = ledger.group_of(service).and_then(|group| ledger.settings.group(group));
    let strict = group.is_some_and(|group| group.policy.degraded_is_out);
    let passes = ledger
        .verdicts(service)
        .map(|verdict| verdict == Verdict::Up || (verdict == Verdict::Degraded && !strict));
    let left: BTreeSet<usize> =
        planes.iter().copied().filter(|plane| !passes[*plane]).collect_set();
    if left == *planes {
        return;
    }
    let unproven = Arc::make_mut(&mut ledger.settings.unproven);
    if left.is_empty() {
        unproven.remove(service);
    } else {
        unproven.insert(service.clone(), left);
    }
}
