//! The comparison state of one group, for each source of measurements. They are summed up in
//! periods (windows). A source's baseline is what it has learned to be usual.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use biplane_model::{GroupName, ServiceName, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use super::load::{Load, Unit, WindowLoad};
use super::mirror::MirrorSummary;
use super::shown::{MeasuredBy, Measurement};
use crate::insight::{Assessment, Calls, Comparison, Finding, Range, Reading, Unusual};
use crate::ledger::{Cluster, Group};

/// A plane counts as serving a load well if at most one in this many requests fails.
const FAILS_ONE_IN: u64 = 100;
/// Number of consecutive windows without a reading after which a source's findings are ignored.
const SILENT_WINDOWS: u8 = 3;

/// Returns the services compared for a group: its own, then those that both planes share. Service
/// indexes refer to this order.
pub(super) fn compared_services(group: &Group) -> impl Iterator<Item = &ServiceName> + Clone {
    group.services.iter().chain(&group.shared)
}

/// User traffic to both planes in one window.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Traffic {
    /// Rates by plane, in thousandths of a request or connection per second.
    pub(super) rates: [u64; 2],
    pub(super) readings: [Reading; 2],
}

/// All measurements of a group in one window.
pub(super) struct GroupWindow {
    pub(super) wall: WallTime,
    /// The index of the active plane, and the other plane's share of the users.
    pub(super) route: (usize, u8),
    /// Whether every critical service is up, by plane.
    pub(super) healthy: [bool; 2],
    /// Health check readings, by service.
    pub(super) checks: Vec<[Reading; 2]>,
    /// Traffic from the Prometheus queries, by service. Empty if they cover none of the services.
    pub(super) queries: Vec<Traffic>,
    pub(super) gateways: Option<Traffic>,
    /// The mirrored requests, which both planes have answered.
    pub(super) mirrored: Option<Traffic>,
    pub(super) mirror: Option<MirrorSummary>,
    /// The traffic that counts as the group's load.
    pub(super) load: Option<(Unit, Traffic)>,
    pub(super) calls: Calls,
}

/// A reading packed into twelve bytes: latency in microseconds (0 if unknown), requests and
/// failures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct PackedReading([u32; 3]);

impl PackedReading {
    fn of(reading: Reading) -> Self {
        let latency = reading.median_us.map_or(0, |us| us.max(1));
        Self(
            [latency, reading.requests(), reading.failures]
                .map(|it| u32::try_from(it).unwrap_or(u32::MAX)),
        )
    }

    fn shown(self) -> Option<Measurement> {
        let [latency, requests, failures] = self.0.map(u64::from);
        let latency_us = Some(latency).filter(|us| *us > 0);
        (self != Self::default()).then_some(Measurement { latency_us, requests, failures })
    }
}

/// The comparison based on one source, and its latest readings.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Source {
    by: MeasuredBy,
    comparison: Comparison,
    last: Box<[[PackedReading; 2]]>,
    /// The number of consecutive windows without a reading.
    silent: u8,
}

impl Source {
    fn findings(&self) -> Vec<SourcedFinding<'_>> {
        let by = self.by;
        let assessment = self.comparison.assessment();
        match self.comparison.separate() {
            _ if self.silent >= SILENT_WINDOWS => Vec::new(),
            Some(both) => {
                [0, 1].map(|it| SourcedFinding { plane: Some(it), by, finding: &both[it] }).into()
            }
            None => {
                let plane = assessment.worse_plane();
                Vec::from_iter(assessment.finding().map(|finding| SourcedFinding {
                    plane,
                    by,
                    finding,
                }))
            }
        }
    }
}

/// A large difference between the planes in the last window, whether or not the comparison finds it
/// unusual.
#[derive(Clone, Copy, Debug)]
pub(super) struct Gap {
    /// The index of the worse plane.
    pub(super) plane: usize,
    pub(super) by: MeasuredBy,
    pub(super) service: usize,
    pub(super) what: GapKind,
}

/// The measurement behind a [`Gap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum GapKind {
    /// Latency in microseconds on the worse plane and on the other.
    Latency(u64, u64),
    /// The number of failures and of requests on the worse plane.
    Failures(u64, u64),
}

impl GapKind {
    /// Returns a gap if at least a tenth of the requests (and at least five) fail on `one` but not
    /// on `other`, or if `one` is at least twice as slow and 5 ms slower.
    fn between(one: Measurement, other: Option<Measurement>) -> Option<Self> {
        let fails = |it: Measurement| it.failures >= 5 && it.failures * 10 >= it.requests;
        if fails(one) && !other.is_some_and(fails) {
            return Some(Self::Failures(one.failures, one.requests));
        }
        let own = one.latency_us?;
        let others = other?.latency_us?;
        (own >= (2 * others).max(others + 5_000)).then_some(Self::Latency(own, others))
    }
}

/// A finding about a group, with its plane and source.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourcedFinding<'a> {
    /// The index of the worse plane, or `None` if both are affected.
    pub(super) plane: Option<usize>,
    pub(super) by: MeasuredBy,
    pub(super) finding: &'a Finding,
}

/// The comparison state of one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupComparisonState {
    pub(super) name: GroupName,
    /// A hash of the settings that the measurements depend on.
    basis: u64,
    /// [`GroupWindow::route`] of the last window, which may predate a restart.
    route: (u8, u8),
    /// The last known load in requests or connections per second. Used while no source reports the
    /// load.
    rate: Option<u64>,
    /// Whether this process has completed a window. Until then, findings may be stale.
    pub(super) current: bool,
    /// The sources that have delivered readings, in the order of [`MeasuredBy`].
    sources: Vec<Source>,
    /// The usual range of each service's health check latency on the active plane.
    ranges: Vec<Range>,
    /// The services whose response time is outside its range.
    pub(super) unusual: Box<[(usize, Unusual)]>,
    pub(super) load: Option<Box<Load>>,
    /// The results of mirroring at the end of the last window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mirror: Option<Box<MirrorSummary>>,
    /// When the current finding began.
    pub(super) since: Option<WallTime>,
}

impl GroupComparisonState {
    pub(super) fn new(name: GroupName, basis: u64) -> Self {
        Self {
            name,
            basis,
            route: (0, 0),
            rate: None,
            current: false,
            sources: Vec::new(),
            ranges: Vec::new(),
            unusual: Box::default(),
            load: None,
            mirror: None,
            since: None,
        }
    }

    /// Hashes the settings that must stay the same for old and new measurements to be comparable.
    pub(super) fn basis_of(config: &Cluster, group: &Group) -> u64 {
        // `DefaultHasher::new` uses fixed keys, so the hash is deterministic.
        let mut hasher = DefaultHasher::new();
        (config.comparison.window, config.comparison.learn, &config.planes[0].name)
            .hash(&mut hasher);
        for name in compared_services(group) {
            let check = config.services.get(name).and_then(|service| service.timed_check());
            name.hash(&mut hasher);
            for target in check.iter().flat_map(|(_, check)| check.targets.values()) {
                (&target.endpoint, &target.kind).hash(&mut hasher);
            }
        }
        hasher.finish()
    }

    pub(super) const fn has_basis(&self, basis: u64) -> bool {
        self.basis == basis
    }

    pub(super) const fn has_basis_of(&self, other: &Self) -> bool {
        self.basis == other.basis
    }

    /// Returns whether the usual response times of users' requests are known for both planes, at
    /// the present load.
    pub(super) fn knows_users(&self) -> bool {
        let mut of_users = self.sources.iter().filter(|it| it.by.is_of_group());
        of_users.any(|it| it.comparison.knows_latency())
    }

    /// Discards what was learned from the queries. Called when they change.
    pub(super) fn forget_queries(&mut self) {
        self.sources.retain(|source| source.by != MeasuredBy::Queries);
        self.load.take_if(|load| load.unit() == Unit::Requests);
    }

    /// Processes the measurements of one window.
    pub(super) fn observe(&mut self, seen: &GroupWindow, config: &Cluster) {
        self.follow_route(seen.route);
        let before = self.found().map(|found| found.plane);
        let rate = seen.load.map(|(_, it)| it.rates[0].saturating_add(it.rates[1]) / 1_000);
        self.rate = rate.or(self.rate);
        let rate = self.rate;
        let learn = config.comparison.learn;
        self.feed(MeasuredBy::Checks, &seen.checks, rate, &seen.calls, learn);
        let readings: Vec<[Reading; 2]> = seen.queries.iter().map(|it| it.readings).collect();
        let mut weighted = seen.calls.clone();
        for (service, traffic) in seen.queries.iter().enumerate() {
            if let rate @ 1.. = traffic.rates[0].saturating_add(traffic.rates[1]) {
                weighted.set_rate(service, rate);
            }
        }
        self.feed(MeasuredBy::Queries, &readings, rate, &weighted, learn);
        let carried = seen.gateways.map(|it| it.readings);
        self.feed(MeasuredBy::Gateways, carried.as_slice(), rate, &Calls::default(), learn);
        let mirrored = seen.mirrored.map(|it| it.readings);
        self.feed(MeasuredBy::Mirror, mirrored.as_slice(), rate, &Calls::default(), learn);
        self.mirror = seen.mirror.clone().map(Box::new);
        self.current = true;
        let found = self.found().map(|found| (found.plane, found.finding.windows));
        if found.map(|(plane, _)| plane) != before {
            let window_ms = whole_ms(config.comparison.window);
            let began = |(_, windows)| {
                seen.wall.0.saturating_sub(window_ms.saturating_mul(u64::from(windows)))
            };
            self.since = found.map(began).map(WallTime);
        }
        self.observe_ranges(seen);
        self.observe_load(seen);
    }

    /// Resets the baselines when the route changes, because the usual difference depends on where
    /// the load is. The gateways' baseline survives a change of share, because their measurements
    /// are compared only while both planes have users, whatever the share. So does that of mirrored
    /// requests, which exist only without a share.
    fn follow_route(&mut self, (plane, share): (usize, u8)) {
        let route = (u8::from(plane == 1), share);
        let was = std::mem::replace(&mut self.route, route);
        for source in &mut self.sources {
            if was.0 != route.0 || (was.1 != route.1 && !source.by.is_of_group()) {
                source.comparison.forget();
            }
        }
    }

    fn feed(
        &mut self,
        by: MeasuredBy,
        readings: &[[Reading; 2]],
        rate: Option<u64>,
        calls: &Calls,
        learn: u32,
    ) {
        let place = match self.sources.binary_search_by_key(&by, |source| source.by) {
            Ok(place) => place,
            Err(_) if readings.is_empty() => return,
            Err(place) => {
                let comparison = Comparison::new(readings.len(), learn);
                self.sources.reserve_exact(1);
                self.sources
                    .insert(place, Source { by, comparison, last: Box::default(), silent: 0 });
                place
            }
        };
        let source = &mut self.sources[place];
        if source.comparison.services() < readings.len() {
            source.comparison = Comparison::new(readings.len(), learn);
        }
        let silent = readings.iter().flatten().all(|it| *it == Reading::default());
        source.silent = if silent { source.silent.saturating_add(1) } else { 0 };
        source.comparison.observe(readings, rate, calls);
        source.last = readings.iter().map(|planes| planes.map(PackedReading::of)).collect();
    }

    fn observe_ranges(&mut self, seen: &GroupWindow) {
        self.ranges.reserve_exact(seen.checks.len().saturating_sub(self.ranges.len()));
        self.ranges.resize_with(seen.checks.len(), Range::default);
        let judge = |(service, (range, planes)): (usize, (&mut Range, &[Reading; 2]))| {
            let latency = i64::try_from(planes[seen.route.0].median_us?).ok()?;
            Some((service, range.observe(seen.wall.0 / 1_000, latency)?))
        };
        self.unusual =
            self.ranges.iter_mut().zip(&seen.checks).enumerate().filter_map(judge).collect();
    }

    fn observe_load(&mut self, seen: &GroupWindow) {
        let worse = self.found().map(|found| found.plane);
        // Requests are the preferred unit. If their query fails, keep their history instead of
        // starting a new one in connections.
        if let Some((unit, _)) = seen.load
            && self.load.as_ref().is_none_or(|load| load.unit() != unit && unit == Unit::Requests)
        {
            self.load = Some(Box::new(Load::new(unit)));
        }
        let Some(load) = &mut self.load else { return };
        let carried = seen.load.filter(|(unit, _)| *unit == load.unit()).map(|(_, traffic)| {
            let well = |plane: usize| {
                let reading = traffic.readings[plane];
                seen.healthy[plane]
                    && worse.is_none_or(|worse| worse == Some(1 - plane))
                    && reading.failures.saturating_mul(FAILS_ONE_IN) <= reading.requests()
            };
            WindowLoad { rates: traffic.rates, well: [0, 1].map(well) }
        });
        load.observe(seen.wall.0 / 1_000, carried);
    }

    /// Returns a finding that affects both planes if there is one, or else the first finding for
    /// each plane.
    pub(super) fn findings(&self) -> Vec<SourcedFinding<'_>> {
        let sources = self.sources.iter().filter(|_| self.current);
        let all: Vec<SourcedFinding<'_>> = sources.flat_map(Source::findings).collect();
        let first = |plane| all.iter().find(|it| it.plane == plane).copied();
        // Health checks may miss a problem that users have on both planes.
        first(None).map_or_else(
            || [0, 1].into_iter().filter_map(|it| first(Some(it))).collect(),
            |it| vec![it],
        )
    }

    /// Returns the first finding. Its `plane` is `None` unless exactly one plane is worse.
    pub(super) fn found(&self) -> Option<SourcedFinding<'_>> {
        match self.findings()[..] {
            [] => None,
            [only] => Some(only),
            [first, ..] => Some(SourcedFinding { plane: None, ..first }),
        }
    }

    /// Returns the largest gap in which `plane` is the worse one. Failures outrank latency.
    pub(super) fn gap(&self, plane: usize) -> Option<Gap> {
        let gaps = self.measurements().filter_map(|(by, service, planes)| {
            Some(Gap {
                plane,
                by,
                service,
                what: GapKind::between(planes[plane]?, planes[1 - plane])?,
            })
        });
        gaps.max_by_key(|gap| gap.what)
    }

    /// Returns the results of mirroring, if a gateway mirrors the group.
    pub(super) fn mirror(&self) -> Option<&MirrorSummary> {
        self.mirror.as_deref().filter(|_| self.current)
    }

    /// Returns whether no source has a baseline yet.
    pub(super) fn is_learning(&self) -> bool {
        let learning =
            |it: &Source| matches!(it.comparison.assessment(), Assessment::Learning { .. });
        !self.current || self.sources.iter().all(learning)
    }

    /// Returns the last window's measurements as (source, service index, measurement by plane).
    pub(super) fn measurements(
        &self,
    ) -> impl Iterator<Item = (MeasuredBy, usize, [Option<Measurement>; 2])> {
        self.sources.iter().filter(|_| self.current).flat_map(|source| {
            let rows = source.last.iter().enumerate();
            rows.map(|(service, planes)| (source.by, service, planes.map(PackedReading::shown)))
        })
    }
}
