//! Maps health checks to probe targets, so that equal checks of one endpoint share a probe.
//!
//! A *reference target* is an address that an observer connects to in order to check its own
//! network. The observer is *isolated* if it reaches none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{CheckName, Endpoint, PlaneName, ProbeKind, ProbeTarget, ServiceName};
use serde::{Deserialize, Serialize};

use super::{Require, Service, limits};

/// A probe target with its thresholds and intervals.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ProbeSpec {
    pub(super) judged: ProbeCriteria,
    pub(super) interval: Duration,
    pub(super) fast_interval: Duration,
    /// Whether a timeout counts as [`limits::TIMEOUT_WEIGHT`] failures.
    #[serde(default)]
    pub(super) weighs_timeouts: bool,
    #[serde(default)]
    pub(super) keep_alive: bool,
}

/// The part of a `ProbeSpec` that gives past results their meaning. Results survive a
/// reconfiguration if this part is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct ProbeCriteria {
    pub(super) target: Arc<ProbeTarget>,
    pub(super) fall: u32,
    pub(super) rise: u32,
    pub(super) slow: Option<Duration>,
}

/// The checks of a service, each with the index of its target on each plane.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ServiceLayout {
    pub(super) name: ServiceName,
    pub(super) require: Require,
    pub(super) checks: Vec<(CheckName, [Option<usize>; 2])>,
    /// The index in `checks` of [`Service::timed_check`].
    pub(super) timed: Option<usize>,
}

/// The mapping between services and probe targets. It is immutable, so that a prober is cheap to
/// clone.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Layout {
    /// The sorted specs. A target is identified by its index here.
    pub(super) specs: Vec<ProbeSpec>,
    /// For each target, the sorted (service, plane) indexes that use it.
    pub(super) users: Vec<Vec<(usize, usize)>>,
    /// The services, sorted by name.
    pub(super) services: Vec<ServiceLayout>,
    /// The reference targets, whose probes show whether this observer is isolated.
    pub(super) references: Vec<usize>,
}

impl Layout {
    pub(super) fn new(
        planes: &[PlaneName; 2],
        services: &BTreeMap<ServiceName, Service>,
        references: &[Endpoint],
        reference_interval: Duration,
    ) -> Self {
        let mut numbers: BTreeMap<ProbeSpec, usize> = BTreeMap::new();
        for service in services.values() {
            for (name, check) in &service.checks {
                for target in planes.iter().filter_map(|plane| check.targets.get(plane)) {
                    numbers.insert(spec_of(check, target, service.is_lasting_check(name)), 0);
                }
            }
        }
        let references: Vec<ProbeSpec> =
            references.iter().map(|endpoint| reference(endpoint, reference_interval)).collect();
        numbers.extend(references.iter().map(|spec| (spec.clone(), 0)));
        for (place, number) in numbers.values_mut().enumerate() {
            *number = place;
        }
        let mut users = vec![Vec::new(); numbers.len()];
        let services = services
            .iter()
            .enumerate()
            .map(|(place, (name, service))| {
                let checks = service.checks.iter().map(|(check_name, check)| {
                    let of = |plane: &PlaneName| {
                        let target = check.targets.get(plane)?;
                        numbers
                            .get(&spec_of(check, target, service.is_lasting_check(check_name)))
                            .copied()
                    };
                    (check_name.clone(), [of(&planes[0]), of(&planes[1])])
                });
                let checks: Vec<_> = checks.collect();
                for plane in 0..2 {
                    for target in checks.iter().filter_map(|(_, targets)| targets[plane]) {
                        users[target].push((place, plane));
                    }
                }
                let timed = service.timed_check().map(|(place, _)| place);
                ServiceLayout { name: name.clone(), require: service.require, checks, timed }
            })
            .collect();
        for list in &mut users {
            list.sort();
            list.dedup();
        }
        let mut references: Vec<usize> =
            references.iter().filter_map(|spec| numbers.get(spec).copied()).collect();
        references.sort();
        references.dedup();
        Self { specs: numbers.into_keys().collect(), users, services, references }
    }

    /// Returns the probes per second if every target is probed at its fast interval. Each target
    /// counts at least once, because all start within the first second.
    fn probes_per_second(&self) -> u64 {
        let micros = |span: Duration| u64::try_from(span.as_micros()).unwrap_or(u64::MAX).max(1);
        self.specs.iter().map(|spec| 1_000_000_u64.div_ceil(micros(spec.fast_interval))).sum()
    }

    /// Returns whether probes start in batches, which depends on the number of targets.
    pub(super) const fn is_batched(&self) -> bool {
        self.specs.len() >= limits::BATCHED_FROM
    }

    /// Returns the index of a service.
    pub(super) fn service(&self, name: &ServiceName) -> Option<usize> {
        self.services.binary_search_by(|service| service.name.cmp(name)).ok()
    }

    /// Returns the indexes of a service's targets on both planes.
    pub(super) fn targets_of(&self, service: usize) -> impl Iterator<Item = usize> + '_ {
        self.services[service]
            .checks
            .iter()
            .flat_map(|(_, targets)| targets.iter().flatten())
            .copied()
    }
}

/// Returns the number of probes per second that an observer starts at the fast intervals. Equal
/// checks of one endpoint count once, unless their thresholds differ. Jitter can briefly raise the
/// rate by up to a ninth.
pub fn probe_rate(
    planes: &[PlaneName; 2],
    services: &BTreeMap<ServiceName, Service>,
    references: &[Endpoint],
    reference_interval: Duration,
) -> u64 {
    Layout::new(planes, services, references, reference_interval).probes_per_second()
}

fn spec_of(check: &super::Check, target: &Arc<ProbeTarget>, weighs_timeouts: bool) -> ProbeSpec {
    ProbeSpec {
        weighs_timeouts,
        keep_alive: check.keep_alive,
        judged: ProbeCriteria {
            target: Arc::clone(target),
            fall: check.fall,
            rise: check.rise,
            slow: check.slow,
        },
        interval: check.interval.max(limits::SHORTEST_INTERVAL),
        fast_interval: check
            .fast_interval
            .clamp(limits::SHORTEST_INTERVAL, check.interval.max(limits::SHORTEST_INTERVAL)),
    }
}

/// Returns the spec for a reference target. A TCP connection proves that the network works, and one
/// result is enough to change the state.
fn reference(endpoint: &Endpoint, interval: Duration) -> ProbeSpec {
    let interval = interval.max(limits::SHORTEST_INTERVAL);
    ProbeSpec {
        judged: ProbeCriteria {
            target: Arc::new(ProbeTarget {
                endpoint: endpoint.clone(),
                kind: ProbeKind::Tcp,
                timeout: interval,
            }),
            fall: 1,
            rise: 1,
            slow: None,
        },
        interval,
        fast_interval: interval.min(limits::REFERENCE_FAST_INTERVAL),
        weighs_timeouts: false,
        keep_alive: false,
    }
}
