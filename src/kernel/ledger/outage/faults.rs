//! Tracks the errors (faults) of failed checks, by observer. Records, events and alarms copy their
//! cause from here, but no decision reads it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{GroupName, HealthState, MemberId, ServiceName};

use super::state::{Fault, SharedFault};
use crate::health::Verdict;
use crate::ledger::outage::month::OutageStore;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, Command, Evidence, limits};
use crate::switchover::FailedCheck;

fn fault_of<'a>(
    outages: &'a OutageStore,
    observer: MemberId,
    service: &ServiceName,
    plane: usize,
) -> Option<&'a Fault> {
    outages.faults.get(&observer)?.get(plane)?.get(service).map(Arc::as_ref)
}

const fn is_unhealthy(state: HealthState) -> bool {
    matches!(state, HealthState::Down | HealthState::Degraded)
}

/// Filters the commands that the leader is about to log. Drops the faults that the ledger already
/// has.
pub fn keep_new_faults(ledger: &Ledger, commands: &mut Vec<Command>) {
    commands.retain_mut(|command| {
        let Command::Faults { observer, faults } = command else { return true };
        faults.retain_mut(|SharedFault { plane, fault, services }| {
            services.retain(|service| {
                fault_of(&ledger.outages, *observer, service, *plane) != Some(fault)
            });
            !services.is_empty()
        });
        !faults.is_empty()
    });
}

/// Stores an observer's faults, and returns the affected groups.
pub(super) fn store_faults(
    ledger: &mut Ledger,
    observer: MemberId,
    faults: Vec<SharedFault>,
) -> BTreeSet<GroupName> {
    let Some(config) = ledger.config().filter(|it| it.is_observer(observer)).cloned() else {
        return BTreeSet::new();
    };
    let mut groups: BTreeSet<GroupName> = BTreeSet::new();
    for SharedFault { plane, fault, services } in faults.into_iter().filter(|it| it.plane < 2) {
        let fault = Arc::new(Fault::new(fault.check, &fault.saw));
        for service in services.into_iter().filter(|it| config.services.contains_key(it)) {
            groups.extend(ledger.group_of(&service).cloned());
            let planes = Arc::make_mut(&mut ledger.outages.faults).entry(observer).or_default();
            Arc::make_mut(&mut planes[plane]).insert(service, Arc::clone(&fault));
        }
    }
    groups
}

/// Drops the faults that this entry has made obsolete.
pub(crate) fn forget_faults(ledger: &mut Ledger, entry: &Entry) {
    if ledger.outages.faults.is_empty() {
        return;
    }
    for applied in &entry.applied {
        match applied {
            Applied::Reported(observer, services) => forget_recovered(ledger, *observer, services),
            Applied::Configured | Applied::Members => forget_removed(ledger),
            _ => {}
        }
    }
}

fn forget_recovered(ledger: &mut Ledger, observer: MemberId, services: &[ServiceName]) {
    let Some(states) = ledger.observers().get(&observer).map(|it| Arc::clone(&it.states)) else {
        return;
    };
    for (service, plane) in services.iter().flat_map(|service| [(service, 0), (service, 1)]) {
        let unhealthy = states.get(service).is_some_and(|pair| is_unhealthy(pair.0[plane]));
        if unhealthy || fault_of(&ledger.outages, observer, service, plane).is_none() {
            continue;
        }
        let faults = Arc::make_mut(&mut ledger.outages.faults);
        let Some(planes) = faults.get_mut(&observer) else { return };
        Arc::make_mut(&mut planes[plane]).remove(service);
        if planes.iter().all(|services| services.is_empty()) {
            faults.remove(&observer);
        }
    }
}

/// Drops the faults of observers and services that the configuration lacks.
pub(crate) fn forget_removed(ledger: &mut Ledger) {
    let Some(config) = ledger.config().cloned() else { return };
    Arc::make_mut(&mut ledger.outages.faults).retain(|observer, planes| {
        for services in planes.iter_mut() {
            Arc::make_mut(services).retain(|service, _| config.services.contains_key(service));
        }
        config.is_observer(*observer) && planes.iter().any(|services| !services.is_empty())
    });
}

impl Ledger {
    /// Returns the errors of a service's checks on a plane, the most common first. Only observers
    /// that see the service as unhealthy in `evidence` count.
    pub fn failed_checks_of(
        &self,
        service: &ServiceName,
        plane: usize,
        evidence: Evidence,
    ) -> Vec<FailedCheck> {
        let Some(config) = self.config() else { return Vec::new() };
        let mut seen: BTreeMap<&Fault, BTreeSet<_>> = BTreeMap::new();
        for (id, name, _) in config.all_observers() {
            if let Some(fault) = fault_of(&self.outages, id, service, plane)
                && is_unhealthy(self.voice(id, service, plane, evidence))
            {
                seen.entry(fault).or_default().insert(name.clone());
            }
        }
        let failed = |(fault, observers): (&Fault, _)| FailedCheck {
            service: service.clone(),
            plane: config.planes[plane].name.clone(),
            check: fault.check.clone(),
            saw: fault.saw.clone(),
            observers,
        };
        let mut all: Vec<FailedCheck> = seen.into_iter().map(failed).collect();
        all.sort_by_key(|it| Reverse(it.observers.len()));
        all.truncate(limits::FAILED_CHECKS_KEPT);
        all
    }

    /// Like `failed_checks_of`, for the first critical services of a group that are not up. Each
    /// service's most common error comes before any service's second.
    pub fn failed_checks(
        &self,
        group: &GroupName,
        plane: usize,
        evidence: Evidence,
    ) -> Vec<FailedCheck> {
        let mut faults = self.outages.faults.values().filter_map(|planes| planes.get(plane));
        let config = self.config().filter(|_| faults.any(|services| !services.is_empty()));
        let (Some(config), Some(settings)) = (config, self.settings.group(group)) else {
            return Vec::new();
        };
        let critical =
            |name: &&ServiceName| config.services.get(*name).is_some_and(|it| it.critical);
        let mut by_service: Vec<Vec<FailedCheck>> = (settings.services.iter().filter(critical))
            .filter(|service| self.verdict(service, plane, evidence) != Verdict::Up)
            .map(|service| self.failed_checks_of(service, plane, evidence))
            .filter(|results| !results.is_empty())
            .take(limits::FAILED_CHECKS_KEPT)
            .collect();
        let mut all: Vec<FailedCheck> = by_service.iter_mut().map(|it| it.remove(0)).collect();
        all.extend(by_service.into_iter().flatten());
        all.truncate(limits::FAILED_CHECKS_KEPT);
        all
    }
}
