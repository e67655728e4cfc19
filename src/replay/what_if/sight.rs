//! Infers what each observer saw, and when a plane was down.
//!
//! A journal has the individual probe results of the controller that wrote it (the recording
//! controller). Of the other observers it has only the health reports in the replicated log. So
//! every simulated observer gets the recorded probe results, except at times when that observer's
//! recorded reports contradict them.

use std::collections::BTreeMap;

use biplane_kernel::health::{Check, Require, Service};
use biplane_kernel::ledger::Cluster;
use biplane_model::{GroupName, MemberName, PlaneName, ServiceName, whole_ms};
use biplane_sim::world::ProbeReply;

use super::probes::{Series, at_once};
use super::recording::{Recording, Stretch};
use super::reports::Reported;
use super::spans::Spans;

/// Milliseconds that a what-if replay allows for an observer's report to reach the replicated log.
const COMMIT: u64 = 1_000;

/// The times at which another observer disagreed with the recording controller about a service.
#[derive(Clone, Debug, Default)]
pub(super) struct Dissent {
    /// The times at which the other observer saw the service up although the recording controller
    /// reported it down. Where they overlap with `down`, `down` applies.
    up: Spans,
    down: Spans,
}

impl Dissent {
    /// Finds the disagreements with one observer. `other` holds the times at which that observer
    /// reported the service down, and those at which it was silent. `own` holds the times at which
    /// the recording controller reported the service down, and `failing` those at which its probes
    /// failed.
    fn of(service: &Service, own: &Spans, failing: &Spans, other: (&Spans, &Spans)) -> Self {
        let (reported, silent) = other;
        let checks = || service.checks.values();
        let slowest = checks().map(|check| time_to_report(check, check.fall.max(check.rise)));
        let margin = slowest.max().unwrap_or(0) + COMMIT;
        let confirmed = reported.or(silent).widened(margin);
        let up: Spans = own.iter().filter(|(from, to)| !confirmed.covers(*from, *to)).collect();
        let up = up.widened(margin);
        let agreed = failing.widened(margin).without(&up);
        // An observer changes its report only after `fall` failed or `rise` passed probes in a row.
        // Move the reported times back by that delay, to estimate when its probe results changed.
        let lag = |count: fn(&Check) -> u32| {
            let lags = checks().map(|check| check.fast_interval * count(check).saturating_sub(1));
            lags.min().map_or(0, whole_ms)
        };
        let fall = lag(|check| check.fall);
        let rise = lag(|check| check.rise);
        let down = reported.iter().filter(|(from, to)| !agreed.covers(*from, *to));
        let down = down.map(|(from, to)| (from.saturating_sub(fall), to.saturating_sub(rise)));
        Self { up, down: down.collect() }
    }

    /// Returns the reply for this observer's probe at `at`, or `None` if it agrees with the
    /// recording controller then.
    pub(super) fn reply(&self, at: u64) -> Option<ProbeReply> {
        let down = self.down.contains(at);
        (down || self.up.contains(at)).then(|| at_once(!down))
    }
}

/// Returns the longest time from a change in a service's health until `count` probes have seen the
/// change, in milliseconds.
pub(super) fn time_to_report(check: &Check, count: u32) -> u64 {
    let timeout = check.targets.values().map(|target| target.timeout).max().unwrap_or_default();
    whole_ms(check.interval + check.fast_interval.max(timeout) * count)
}

/// The health of the services during one stretch of the journal (a part without a long gap),
/// inferred from all observers.
#[derive(Debug, Default)]
pub(super) struct Sight {
    /// The observers that disagreed with the recording controller, by service and plane.
    dissent: BTreeMap<(ServiceName, PlaneName), BTreeMap<MemberName, Dissent>>,
    /// The times at which a majority of the observers saw a service fail.
    down: BTreeMap<(ServiceName, PlaneName), Spans>,
    /// The outages of each plane during which its agents did not respond.
    pub(super) lost_agents: BTreeMap<PlaneName, Spans>,
}

impl Sight {
    pub(super) fn of(recording: &Recording, stretch: &Stretch) -> Self {
        let config = recording.cluster();
        let mut sight = Self::default();
        let nothing = Reported::default();
        let reports = |name: Option<&MemberName>| {
            name.and_then(|name| stretch.reports.get(name)).unwrap_or(&nothing)
        };
        let me = recording.controller.as_ref();
        for (name, service) in &config.services {
            for plane in &config.planes {
                let key = (name.clone(), plane.name.clone());
                let failing = failing(stretch, service, &key);
                let down = |observer| reports(observer).down.get(&key).cloned().unwrap_or_default();
                let own = down(me);
                let mut views = Vec::new();
                for (_, observer, _) in config.all_observers() {
                    let other = (&down(Some(observer)), &reports(Some(observer)).silent);
                    let dissent = if Some(observer) == me {
                        Dissent::default()
                    } else {
                        Dissent::of(service, &own, &failing, other)
                    };
                    views.push(failing.without(&dissent.up).or(&dissent.down));
                    if !dissent.up.is_empty() || !dissent.down.is_empty() {
                        let all = sight.dissent.entry(key.clone()).or_default();
                        all.insert(observer.clone(), dissent);
                    }
                }
                sight.down.insert(key, Spans::in_at_least(config.observing().majority(), &views));
            }
        }
        for (group, track) in &stretch.history.groups {
            for (plane, at) in &track.lost_agents {
                let failure = sight.down(config, group, plane).around(*at);
                let lost = sight.lost_agents.entry(plane.clone()).or_default();
                *lost = lost.iter().chain(failure).collect();
            }
        }
        sight
    }

    pub(super) fn dissent(
        &self,
        service: &ServiceName,
        plane: &PlaneName,
        observer: &MemberName,
    ) -> Option<&Dissent> {
        self.dissent.get(&(service.clone(), plane.clone()))?.get(observer)
    }

    /// Returns the span from the first to the last time at which an observer saw a service fail, or
    /// respond too slowly for `policy`.
    pub(super) fn trouble(&self, stretch: &Stretch, policy: &Cluster) -> Option<(u64, u64)> {
        let own = stretch.probes.iter().filter_map(|((service, check, plane), series)| {
            let check = policy.services.get(service)?.checks.get(check)?;
            let timeout = check.targets.get(plane)?.timeout;
            series.trouble(check.slow.map_or(timeout, |slow| slow.min(timeout)))
        });
        let others = self.dissent.values().flat_map(BTreeMap::values).flat_map(|it| it.down.iter());
        own.chain(others).reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
    }

    /// Returns the times at which a critical service of a group was down on a plane.
    pub(super) fn down(&self, config: &Cluster, group: &GroupName, plane: &PlaneName) -> Spans {
        let services = config.groups.get(group).into_iter().flat_map(|group| &group.services);
        let critical =
            services.filter(|name| config.services.get(*name).is_some_and(|it| it.critical));
        Spans::in_at_least(
            1,
            critical.filter_map(|name| self.down.get(&(name.clone(), plane.clone()))),
        )
    }
}

/// Returns the times at which too few checks of a service passed, according to the recording
/// controller's probes.
fn failing(
    stretch: &Stretch,
    service: &Service,
    (name, plane): &(ServiceName, PlaneName),
) -> Spans {
    let checks = service.checks.iter().filter_map(|(check, settings)| {
        let series: &Series = stretch.probes.get(&(name.clone(), check.clone(), plane.clone()))?;
        Some(series.failing(settings.fall == 1))
    });
    let needed = match service.require {
        Require::All => service.checks.len(),
        Require::Any => 1,
        Require::AtLeast(count) | Require::Sufficient(count) => count,
    };
    Spans::in_at_least(service.checks.len().saturating_sub(needed) + 1, &checks.collect::<Vec<_>>())
}
