//! Summarises an observer's recent check results for other controllers.

use biplane_model::{Collect as _, GroupName, HealthState, Moment, ServiceName};
use bytes::Bytes;

use crate::controller::limits;
use crate::controller::peer::PeerMessage;
use crate::health::{CheckSeen, ObservedChecks, Prober};
use crate::ledger::Cluster;

/// Returns the checks that this observer cannot run, at most `UNRUNNABLE_CHECKS_REPORTED`.
pub(crate) fn unmade_of(prober: &Prober, config: &Cluster, now: Moment) -> ObservedChecks {
    let mut seen = ObservedChecks::new();
    for (service, plane, check, what) in prober.unmade(now, limits::UNRUNNABLE_CHECKS_REPORTED) {
        let samples = what.samples.into_iter().take(1).collect();
        let planes = seen.entry(service.clone()).or_default();
        let checks = planes.entry(config.planes[plane].name.clone()).or_default();
        checks.insert(check.clone(), CheckSeen { samples, ..what });
    }
    seen
}

/// Returns the recent results for up to `EXPLAINED_SERVICES` of a group's services, unhealthy ones
/// first.
pub(crate) fn seen_of(
    prober: &Prober,
    config: &Cluster,
    group: &GroupName,
    now: Moment,
) -> ObservedChecks {
    let Some(settings) = config.groups.get(group) else { return ObservedChecks::new() };
    let planes = config.planes.each_ref().map(|plane| &plane.name);
    let is_well = |service: &&ServiceName| {
        let states = prober.reports().get(*service);
        states.is_some_and(|states| states.0 == [HealthState::Up; 2])
    };
    let (well, unwell): (Vec<_>, Vec<_>) = settings.services.iter().partition(is_well);
    let services = unwell.into_iter().chain(well).take(limits::EXPLAINED_SERVICES);
    services
        .filter_map(|service| {
            let seen = prober.seen(service, now)?;
            let by_plane = planes.into_iter().cloned().zip(seen).collect_map();
            Some((service.clone(), by_plane))
        })
        .collect_map()
}

/// Encodes the response to another controller's request for these results (`WantSeen`).
pub(crate) fn seen_frame(ask: u64, seen: &ObservedChecks) -> Bytes {
    let seen = serde_json::to_string(seen).expect("names, numbers and words are all JSON");
    PeerMessage::Seen { ask, seen }.encode()
}
