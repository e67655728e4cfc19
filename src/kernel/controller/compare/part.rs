//! Collects the plane comparison's measurements for one period (a window), and hands them to the
//! groups when it ends.
//!
//! The runtime runs each Prometheus query, and reports the outcome in a *receipt*.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    Collect as _, DrillId, GatewayName, GroupName, HealthState, Moment, ProbeFault, ProbeResult,
    ServiceName,
};
use serde::{Deserialize, Serialize};

use super::gateways::GatewayFeeds;
use super::group::{GroupComparisonState, GroupWindow, Traffic, compared_services};
use super::learned::Learned;
use super::load::Unit;
use super::mirror::MirrorSummary;
use super::queries::{Queries, Results};
use crate::controller::paths::received::PathReports;
use crate::controller::{CarrierReport, Context, Receipt, Sink, limits};
use crate::health::{Prober, Verdict};
use crate::insight::{Calls, Reading, Window};
use crate::ledger::{Cluster, Group};
use crate::shift;

/// A finished window, whose groups are evaluated a few in each call of `Comparing::turn`.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct ClosedWindow {
    checks: BTreeMap<ServiceName, [Reading; 2]>,
    queries: Results,
    gateways: BTreeMap<GroupName, Traffic>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    mirrored: BTreeMap<GroupName, Traffic>,
    /// The index of the next group to evaluate.
    next: usize,
}

/// A group's comparison from before a drill began to inject its fault.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct BeforeFault {
    drill: DrillId,
    state: Arc<GroupComparisonState>,
}

/// This controller's comparison of the planes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Comparing {
    learned: Arc<Learned>,
    /// The state loaded from an earlier process. It is retained until the first window ends,
    /// because old configurations are replayed at start-up.
    inherited: Option<Arc<Learned>>,
    /// The health check results of the open window, by service index and plane.
    checks: Vec<[Window; 2]>,
    queries: Queries,
    gateways: GatewayFeeds,
    #[serde(default, skip_serializing_if = "GatewayFeeds::is_empty")]
    mirrored: GatewayFeeds,
    /// When the open window ends.
    ends: Moment,
    closed: Option<ClosedWindow>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    before_faults: BTreeMap<GroupName, BeforeFault>,
}

impl Comparing {
    pub(crate) fn new(inherited: Arc<Learned>) -> Self {
        Self { learned: Arc::clone(&inherited), inherited: Some(inherited), ..Self::default() }
    }

    pub(crate) const fn learned(&self) -> &Arc<Learned> {
        &self.learned
    }

    /// Adopts a changed configuration and starts a new window.
    pub(crate) fn configure(&mut self, cx: &Context) {
        let Some(config) = cx.ledger.config() else { return };
        let inherited = self.inherited.take();
        *self = Self {
            learned: Arc::new(self.learned.for_config(config, inherited.as_deref())),
            inherited,
            before_faults: std::mem::take(&mut self.before_faults),
            checks: vec![Default::default(); config.services.len()],
            ends: cx.now + config.comparison.window,
            ..Self::default()
        };
    }

    /// Records a check result. Must be called before the prober processes it.
    pub(crate) fn on_probed(&mut self, prober: &Prober, result: &ProbeResult) {
        let micros = u64::try_from(result.timings.total.as_micros()).unwrap_or(u64::MAX);
        for (service, plane) in prober.timed_by(result.id) {
            let Some(planes) = self.checks.get_mut(service) else { continue };
            match result.outcome {
                Ok(()) => planes[plane].answer(micros),
                Err(ProbeFault::NotProbed(_)) => {}
                Err(_) => planes[plane].fail(),
            }
        }
    }

    pub(crate) fn on_traffic(
        &mut self,
        cx: &Context,
        gateway: &GatewayName,
        traffic: &BTreeMap<GroupName, shift::Traffic>,
    ) {
        self.gateways.on_traffic(cx, gateway, traffic);
    }

    /// Records a gateway's counts of mirrored requests.
    pub(crate) fn on_mirrored(&mut self, cx: &Context, report: &CarrierReport) {
        let totals = report.mirrored.iter().map(|(group, it)| (group.clone(), it.totals.clone()));
        self.mirrored.on_traffic(cx, &report.gateway, &totals.collect_map());
    }

    /// Handles the receipt of a query. Returns false for any other receipt.
    pub(crate) fn on_receipt(&mut self, cx: &Context, receipt: &Receipt) -> bool {
        cx.ledger.config().is_some_and(|config| self.queries.on_receipt(config, receipt))
    }

    /// Runs the queries, closes the window when due and evaluates some groups. Needs no timer,
    /// because it is called after each input, and Raft ticks often enough.
    pub(crate) fn turn(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        prober: &Prober,
        paths: &PathReports,
    ) {
        let Some(config) = cx.ledger.config() else { return };
        self.follow_faults(cx, out);
        let window = config.comparison.window;
        if cx.now + window / 2 >= self.ends {
            self.queries.ask(config, out, window / 2);
        }
        if cx.now >= self.ends && self.closed.is_none() {
            self.closed = Some(self.close(cx, config, prober));
            (self.ends, self.inherited) = (cx.now + window, None);
        }
        let Some(mut closed) = self.closed.take() else { return };
        let learned = Arc::make_mut(&mut self.learned);
        let mut services = 0;
        while services < limits::COMPARED_AT_ONCE
            && let Some(group) = learned.groups.get_mut(closed.next)
        {
            if let Some(seen) = closed.observed(cx, config, &group.name, &self.queries, paths) {
                Arc::make_mut(group).observe(&seen, config);
                services += seen.checks.len();
            }
            closed.next += 1;
        }
        if closed.next < learned.groups.len() {
            self.closed = Some(closed);
        } else {
            (learned.problems, learned.at) = (closed.queries.problems, cx.wall_now());
            learned.revision = learned.revision.wrapping_add(1);
            out.view_changed();
        }
    }

    /// Undoes what the fault of a drill has taught the comparison, as soon as that fault ends.
    /// Otherwise its finding would outlast the drill, and look like a real one.
    fn follow_faults(&mut self, cx: &Context, out: &mut Sink) {
        for (group, before) in std::mem::take(&mut self.before_faults) {
            if cx.ledger.injecting(&group) == Some(before.drill) {
                self.before_faults.insert(group, before);
                continue;
            }
            Arc::make_mut(&mut self.learned).restore(before.state);
            self.gateways.restart(&group);
            self.mirrored.restart(&group);
            if let Some(closed) = &mut self.closed {
                closed.gateways.remove(&group);
                closed.mirrored.remove(&group);
            }
            out.view_changed();
        }
        for drill in cx.ledger.drills().running().filter(|it| it.live_fault().is_some()) {
            if let Some(state) = self.learned.entry(&drill.group) {
                let before = || BeforeFault { drill: drill.id, state: Arc::clone(state) };
                self.before_faults.entry(drill.group.clone()).or_insert_with(before);
            }
        }
    }

    fn close(&mut self, cx: &Context, config: &Cluster, prober: &Prober) -> ClosedWindow {
        let read = |(name, planes): (&ServiceName, &mut [Window; 2])| {
            let readings = planes.each_mut().map(Window::take);
            // Outages are judged by the quorum and have their own alarms.
            let down =
                prober.reports().get(name).is_some_and(|it| it.0.contains(&HealthState::Down));
            (name.clone(), if down { Default::default() } else { readings })
        };
        ClosedWindow {
            checks: config.services.keys().zip(&mut self.checks).map(read).collect(),
            queries: self.queries.close(config),
            gateways: self.gateways.close(cx.now, config.comparison.window),
            mirrored: self.mirrored.close(cx.now, config.comparison.window),
            next: 0,
        }
    }
}

impl ClosedWindow {
    fn observed(
        &self,
        cx: &Context,
        config: &Cluster,
        name: &GroupName,
        queries: &Queries,
        paths: &PathReports,
    ) -> Option<GroupWindow> {
        let group = config.groups.get(name)?;
        let route = cx.ledger.routes().get(name)?;
        let services = compared_services(group);
        let queried = |service| self.queries.traffic(service, config.comparison.window);
        let gateways = self.gateways.get(name).copied();
        let front = group.services.first().filter(|it| self.queries.knows_load(it));
        let requests = front.and_then(queried).map(|it| (Unit::Requests, it));
        let critical = group
            .services
            .iter()
            .filter(|it| config.services.get(*it).is_some_and(|it| it.critical));
        let up =
            |plane: usize| critical.clone().all(|it| cx.ledger.verdicts(it)[plane] == Verdict::Up);
        let known = services.clone().any(|service| queried(service).is_some());
        Some(GroupWindow {
            wall: cx.wall_now(),
            route: (config.plane_index(&route.plane)?, route.share),
            healthy: [0, 1].map(up),
            checks: services
                .clone()
                .map(|it| self.checks.get(it).copied().unwrap_or_default())
                .collect(),
            queries: services.filter(|_| known).map(|it| queried(it).unwrap_or_default()).collect(),
            gateways,
            // Copies stop while both planes have users. Counts without any are no measurement.
            mirrored: self.mirrored.get(name).copied().filter(|it| it.rates != [0, 0]),
            mirror: MirrorSummary::of(
                paths,
                cx.now,
                (name, route),
                config.other_plane(&route.plane)?,
            )
            .filter(|_| route.share == 0),
            load: requests.or_else(|| Some((Unit::Connections, gateways?))),
            calls: calls(config, group, queries),
        })
    }
}

/// Returns the call graph within a group, from the configuration and the `calls` query.
fn calls(config: &Cluster, group: &Group, queries: &Queries) -> Calls {
    let places: BTreeMap<&ServiceName, usize> = compared_services(group).zip(0..).collect_map();
    let mut calls = Calls::default();
    for (name, caller) in &places {
        let configured = config.services.get(*name).into_iter().flat_map(|it| &it.calls);
        let callees = configured.chain(queries.callees(name)).filter_map(|it| places.get(it));
        callees.for_each(|callee| calls.add(*caller, *callee));
    }
    calls
}
