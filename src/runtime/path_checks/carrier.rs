//! The loop in which a carrier of user traffic (a gateway or a driver's target) checks both planes
//! of its routes, periodically and whenever a route changes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use biplane_api::client::ApiClient;
use biplane_kernel::controller::{
    CarrierChecks, CarrierReport, GroupUsers, PathCheck, PathResult, PlaneChecked, RoutePaths,
    limits as kernel,
};
use biplane_model::{Endpoint, Epoch, PlaneName, ServiceName};
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::senders::Senders;
use crate::limits::{
    MIRROR_REPORT_EVERY, PATH_CHECK_EVERY, PATH_FAILURES, PATH_POLL_EVERY,
    PATH_POLL_SETTLING_EVERY, PATH_RECHECK, PATH_RETRY, PATH_SETTLES,
};

/// The epoch and upstreams that a carrier follows for one route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FollowedRoute {
    pub(super) epoch: Epoch,
    pub(super) upstream: BTreeMap<PlaneName, Endpoint>,
}

/// The result of one check, and the address that accepted its connection.
pub(super) type Checked = (PathResult, Option<IpAddr>);

/// A carrier of user traffic: a gateway or a driver's target.
pub(crate) trait Carrier: Send {
    /// Returns the configured routes. A route is `None` until a controller has sent it.
    fn routes(&self) -> BTreeMap<ServiceName, Option<FollowedRoute>>;

    /// Starts a check. Returns `None` if this carrier runs no checks.
    fn check(
        &self,
        route: &ServiceName,
        plane: &PlaneName,
        check: PathCheck,
    ) -> Option<BoxFuture<'static, Checked>>;

    /// Called when a plane's check passes again after failing.
    fn repaired(&mut self, _route: &ServiceName, _plane: &PlaneName) {}

    /// Called with each new response of the controllers.
    fn learn(&self, _checks: &CarrierChecks) {}

    /// Returns the carrier's report, without the routes, the controllers and the sequence number.
    fn describe(&mut self) -> CarrierReport;

    /// Completes when the routes or the report may have changed.
    fn changed(&mut self) -> BoxFuture<'_, ()>;
}

/// One plane of one route.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Path {
    route: ServiceName,
    plane: PlaneName,
}

/// The state of the checks of one path.
struct Slot {
    epoch: Epoch,
    upstream: Endpoint,
    check: PathCheck,
    /// When the epoch, the upstream or the check last changed.
    since: Instant,
    due: Instant,
    running: Option<AbortHandle>,
    failures: u32,
    has_passed: bool,
    reported: Option<PlaneChecked>,
}

impl Slot {
    fn new(epoch: Epoch, upstream: Endpoint, check: PathCheck, now: Instant) -> Self {
        Self {
            epoch,
            upstream,
            check,
            since: now,
            due: now,
            running: None,
            failures: 0,
            has_passed: false,
            reported: None,
        }
    }

    /// Restarts checking if the route or its check has changed. A new epoch alone keeps the results
    /// for the upstream.
    fn follow(&mut self, epoch: Epoch, upstream: &Endpoint, check: &PathCheck, now: Instant) {
        if self.epoch == epoch && self.upstream == *upstream && self.check == *check {
            return;
        }
        self.running.take().inspect(AbortHandle::abort);
        if self.upstream != *upstream || self.check != *check {
            *self = Self::new(epoch, upstream.clone(), check.clone(), now);
        }
        (self.epoch, self.since, self.due) = (epoch, now, now);
    }

    /// Records a result. A failure counts only when it repeats, so that one lost packet does not
    /// break a path.
    fn finish(&mut self, path: &Path, (result, peer): Checked, now: Instant) {
        self.running = None;
        self.has_passed |= result.passed();
        self.failures = if result.passed() { 0 } else { self.failures.saturating_add(1) };
        let unconfirmed = (1..PATH_FAILURES).contains(&self.failures);
        let pause = match self.failures {
            0 => PATH_CHECK_EVERY,
            _ if unconfirmed || now < self.since + PATH_SETTLES => PATH_RETRY,
            _ => PATH_RECHECK,
        };
        self.due = now + pause;
        if unconfirmed {
            return;
        }
        let route = &path.route;
        let plane = &path.plane;
        let upstream = &self.upstream;
        match (self.reported.as_ref().is_none_or(|it| it.result.passed()), result.passed()) {
            (true, false) => {
                tracing::info!(%route, %plane, %upstream, "the check of a plane fails: {result}")
            }
            (false, true) => {
                tracing::info!(%route, %plane, %upstream, "the check of a plane passes again")
            }
            _ => {}
        }
        self.reported =
            Some(PlaneChecked { epoch: self.epoch, upstream: self.upstream.clone(), peer, result });
    }
}

/// The checks of all paths of one carrier.
#[derive(Default)]
struct Checker {
    slots: BTreeMap<Path, Slot>,
    running: JoinSet<(Path, Checked)>,
}

impl Checker {
    /// Starts the checks that are due, and returns the current results of each route.
    fn turn(
        &mut self,
        carrier: &dyn Carrier,
        senders: &Senders,
    ) -> BTreeMap<ServiceName, RoutePaths> {
        let now = Instant::now();
        let checks = senders.checks();
        let mut before = std::mem::take(&mut self.slots);
        let mut routes = BTreeMap::new();
        for (route, followed) in carrier.routes().into_iter().take(kernel::ROUTES_CHECKED) {
            let mut paths = RoutePaths::default();
            let wanted = checks.as_ref().and_then(|checks| checks.routes.get(&route));
            for (plane, check) in wanted.into_iter().flatten() {
                let Some(FollowedRoute { epoch, upstream }) = &followed else { continue };
                let Some(upstream) = upstream.get(plane) else { continue };
                let path = Path { route: route.clone(), plane: plane.clone() };
                let mut slot = before
                    .remove(&path)
                    .unwrap_or_else(|| Slot::new(*epoch, upstream.clone(), check.clone(), now));
                slot.follow(*epoch, upstream, check, now);
                if slot.running.is_none() && slot.due <= now {
                    slot.running = carrier.check(&route, plane, check.clone()).map(|checked| {
                        let path = path.clone();
                        self.running.spawn(async move { (path, checked.await) })
                    });
                }
                paths.has_passed |= slot.has_passed;
                paths.planes.extend(slot.reported.clone().map(|checked| (plane.clone(), checked)));
                self.slots.insert(path, slot);
            }
            routes.insert(route, paths);
        }
        before.values().filter_map(|slot| slot.running.as_ref()).for_each(AbortHandle::abort);
        routes
    }

    /// Waits for one check to end, and records the results of all that have ended.
    async fn collect(&mut self) {
        let Some(mut ended) = self.running.join_next_with_id().await else {
            return std::future::pending().await;
        };
        loop {
            if let Ok((id, (path, checked))) = ended
                && let Some(slot) = self.slots.get_mut(&path)
                && slot.running.as_ref().is_some_and(|running| running.id() == id)
            {
                slot.finish(&path, checked, Instant::now());
            }
            let Some(next) = self.running.try_join_next_with_id() else { return };
            ended = next;
        }
    }

    /// Returns whether a route has just changed, in which case a verification is waiting for the
    /// first users.
    fn is_settling(&self) -> bool {
        self.slots.values().any(|slot| slot.since.elapsed() < 2 * kernel::USERS_AWAITED)
    }
}

/// Runs checks and sends reports until the future is dropped.
pub(crate) async fn run(mut carrier: impl Carrier, client: Arc<ApiClient>) {
    let reports = watch::Sender::<Option<Arc<CarrierReport>>>::new(None);
    let mut checker = Checker::default();
    let mut senders = Senders::new(client, reports.subscribe());
    let mut repeat_at = Instant::now();
    let mut learned: Option<Arc<CarrierChecks>> = None;
    loop {
        senders.follow_client();
        let is_new = |new: &Arc<_>| learned.as_ref().is_none_or(|old| !Arc::ptr_eq(old, new));
        if let Some(checks) = senders.latest().filter(is_new) {
            carrier.learn(&checks);
            learned = Some(checks);
        }
        let routes = checker.turn(&carrier, &senders);
        let last = reports.borrow().clone();
        for (route, plane) in last.iter().flat_map(|last| repaired(&last.routes, &routes)) {
            carrier.repaired(route, plane);
        }
        let sequence = last.as_ref().map_or(0, |last| last.sequence + 1);
        let report = CarrierReport {
            routes,
            sequence,
            controllers: senders.reached(),
            ..carrier.describe()
        };
        if Instant::now() >= repeat_at
            || last.is_none_or(|last| is_significant_change(&last, &report))
        {
            let mirrors = !report.mirrored.is_empty();
            repeat_at =
                Instant::now() + if mirrors { MIRROR_REPORT_EVERY } else { PATH_CHECK_EVERY };
            reports.send_replace(Some(Arc::new(report)));
        }
        let pause = if checker.is_settling() { PATH_POLL_SETTLING_EVERY } else { PATH_POLL_EVERY };
        tokio::select! {
            () = checker.collect() => {}
            () = carrier.changed() => {}
            () = senders.answered() => {}
            () = sleep(pause) => {}
        }
    }
}

/// Returns the paths that failed before, and that now pass or have another upstream.
fn repaired<'a>(
    before: &'a BTreeMap<ServiceName, RoutePaths>,
    now: &'a BTreeMap<ServiceName, RoutePaths>,
) -> impl Iterator<Item = (&'a ServiceName, &'a PlaneName)> {
    let paths = before
        .iter()
        .flat_map(|(route, it)| it.planes.iter().map(move |(plane, it)| (route, plane, it)));
    paths.filter_map(|(route, plane, checked)| {
        let next = now.get(route)?.planes.get(plane);
        (!checked.result.passed() && next.is_none_or(|it| it.result.passed()))
            .then_some((route, plane))
    })
}

/// Returns whether `next` could change a controller's evaluation. Counts that merely grow wait for
/// the next regular report.
fn is_significant_change(last: &CarrierReport, next: &CarrierReport) -> bool {
    let gist = |users: &GroupUsers| {
        let planes = users.planes.iter().map(|(plane, it)| {
            let mostly_fails = it.failed >= kernel::USERS_FAILED && it.failed > it.answered;
            // The controllers' own checks of a public endpoint cannot cause this many connections,
            // so some came from users.
            let has_users = it.answered > 2 * kernel::OWN_REQUESTS;
            (plane.clone(), [it.answered > 0, has_users, it.failed > 0, mostly_fails])
        });
        (users.epoch, planes.collect::<Vec<_>>())
    };
    last.routes != next.routes
        || last.controllers != next.controllers
        || last.fault != next.fault
        || last.on_all_servers != next.on_all_servers
        || !last.mirrored.keys().eq(next.mirrored.keys())
        || last.http_routes != next.http_routes
        || last.listeners != next.listeners
        || last.site != next.site
        || !last.users.values().map(gist).eq(next.users.values().map(gist))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epoch(counter: u64) -> Epoch {
        Epoch { generation: 1, counter }
    }

    fn upstream(port: u16) -> Endpoint {
        Endpoint { host: "127.0.0.1".to_owned(), port }
    }

    fn finish(slot: &mut Slot, result: PathResult) -> Option<(u64, PathResult)> {
        let path = Path {
            route: ServiceName::new("web").unwrap(),
            plane: PlaneName::new("west").unwrap(),
        };
        slot.finish(&path, (result, None), Instant::now());
        slot.reported.clone().map(|it| (it.epoch.counter, it.result))
    }

    #[test]
    fn failure_is_reported_only_when_it_repeats() {
        let mut slot = Slot::new(epoch(1), upstream(80), PathCheck::default(), Instant::now());
        finish(&mut slot, PathResult::Passed);
        for _ in 1..PATH_FAILURES {
            assert_eq!(finish(&mut slot, PathResult::Refused), Some((1, PathResult::Passed)));
        }
        assert_eq!(finish(&mut slot, PathResult::Refused), Some((1, PathResult::Refused)));
        assert_eq!(finish(&mut slot, PathResult::Passed), Some((1, PathResult::Passed)));
    }

    #[test]
    fn new_epoch_keeps_result_and_new_upstream_drops_it() {
        let check = PathCheck::default();
        let now = Instant::now();
        let mut slot = Slot::new(epoch(1), upstream(80), check.clone(), now);
        finish(&mut slot, PathResult::Passed);
        slot.follow(epoch(2), &upstream(80), &check, now);
        assert_eq!((slot.due, slot.reported.as_ref().map(|it| it.epoch)), (now, Some(epoch(1))));
        assert_eq!(finish(&mut slot, PathResult::Passed), Some((2, PathResult::Passed)));
        slot.follow(epoch(2), &upstream(81), &check, now);
        assert!(slot.reported.is_none() && !slot.has_passed);
    }
}
