//! Tests of the record on modelled requests, and of the search for failures in its counts.

mod clients;
mod experiments;
mod statuses;
mod worse;

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::bits::{mix, next_splitmix};
use biplane_model::{
    Affinity, Endpoint, Epoch, GroupName, Moment, OnSwitch, PlaneName, RouteEntry, WallTime,
};

use super::Answer::{Redirect, Refusal, Success};
use super::*;
use crate::experiment::Plan;

const EAST: usize = 0;
const WEST: usize = 1;
const ERROR: Answer = Answer::Failed(FailureKind::ServerError);

/// Returns the route of a group with `max_errors = 5`.
fn route_to(plane: usize, counter: u64) -> RouteEntry {
    let planes = ["east", "west"].map(|name| PlaneName::new(name).unwrap());
    let endpoint = Endpoint { host: "192.0.2.1".to_owned(), port: 80 };
    RouteEntry {
        group: GroupName::new("shop").unwrap(),
        plane: planes[plane].clone(),
        epoch: Epoch { generation: 1, counter },
        on_switch: OnSwitch::Drain,
        upstream: planes.into_iter().map(|plane| (plane, endpoint.clone())).collect(),
        more_servers: BTreeMap::new(),
        down: Vec::new(),
        excluded: Vec::new(),
        max_errors: Some(5),
        fault: None,
        isolation: None,
        share: 0,
        home: None,
        affinity: Affinity::default(),
        counted: false,
        relief: false,
        exclusive: false,
        proxy_protocol: None,
        former_groups: Vec::new(),
        hold: None,
        gateways: Vec::new(),
        no_fallback: false,
        both_planes_write: false,
        confirmers: BTreeMap::new(),
    }
}

/// Returns a read of a route's only page, before any attempt.
fn read(entry: &RouteEntry, client: u64, route: u32) -> Request {
    Request {
        epoch: entry.epoch,
        plane: plane_index(entry, &entry.plane),
        client,
        route,
        is_from_proxy: false,
        fingerprint: mix(route.into()),
        is_write: false,
        is_connection: false,
        is_injected: false,
        plan: Plan::default(),
        attempts: [None; 3],
        served_by: None,
        dropped: None,
    }
}

const fn status_of(answer: Answer) -> Option<u16> {
    match answer {
        Success => Some(200),
        Redirect => Some(302),
        Refusal => Some(403),
        _ => None,
    }
}

fn attempt(request: &mut Request, plane: usize, answer: Answer) -> Answer {
    let (status, wait) = (status_of(answer), Duration::from_millis(5));
    request.add(Attempt { plane, answer, status, wait });
    request.served_by = Some(plane);
    answer
}

fn name_of(route: u32) -> RouteName {
    RouteName { text: format!("GET /{route}"), page: None }
}

/// A request, as the model of a site sees it.
#[derive(Clone, Copy)]
struct Visit {
    client: u64,
    /// One of ten. The last two are writes.
    route: u32,
    /// A random number below 100.
    luck: u64,
}

/// A gateway without retries, and the controller that it reports to once a second.
struct Site {
    entry: RouteEntry,
    record: Record,
    history: History,
    reported: UserTotals,
    ms: u64,
    gap_ms: u64,
    /// A single one is a proxy.
    clients: u64,
    /// The status that copies get on the other plane, if they can be sent.
    copies_get: Option<u16>,
    copies: u64,
    draws: u64,
}

impl Site {
    fn new(seed: u64) -> Self {
        let entry = route_to(EAST, 1);
        Self {
            record: Record::new(&entry, seed),
            entry,
            history: History::default(),
            reported: UserTotals::default(),
            ms: 0,
            gap_ms: 25,
            clients: 250,
            copies_get: None,
            copies: 0,
            draws: seed,
        }
    }

    /// Returns a site whose users have been served for a minute.
    fn healthy(seed: u64) -> Self {
        let mut site = Self::new(seed);
        assert_eq!(site.serve(60, |_| Success), None);
        site
    }

    fn now(&self) -> Moment {
        Moment::from_micros(self.ms * 1_000)
    }

    fn move_to(&mut self, plane: usize) {
        self.entry = route_to(plane, self.entry.epoch.counter + 1);
        self.record.follow(&self.entry);
    }

    fn send(&mut self, mut request: Request, answer: Answer) {
        let (Request { plane, route, .. }, now) = (request, self.now());
        request.is_from_proxy |= self.clients == 1;
        attempt(&mut request, plane, answer);
        if let Some(status) =
            status_of(answer).filter(|_| self.copies_get.is_some() && !request.is_write)
            && self.record.wants_copy(now, route, plane, status)
        {
            self.record.add_copy(now, route, plane, CopyResult::of(status, self.copies_get));
            self.copies += 1;
        }
        self.record.add(now, request, || name_of(route));
    }

    fn report(&self) -> ServedReport {
        self.record.report(self.now()).unwrap_or_default()
    }

    fn totals(&self) -> UserTotals {
        self.report().totals
    }

    fn failing(&self) -> Option<Stretch> {
        let (percent, lasting) = (limits::FAILING_PERCENT, limits::LASTING);
        self.history.failing(percent, lasting, WallTime(0), WallTime(self.ms))
    }

    /// Serves users for `seconds`. Returns the second in which they first count as failing.
    fn serve(&mut self, seconds: u64, plane: impl Fn(Visit) -> Answer) -> Option<u64> {
        self.serve_beside(seconds, plane, |_| {})
    }

    /// Like `serve`, and calls `beside` after each request.
    fn serve_beside(
        &mut self,
        seconds: u64,
        plane: impl Fn(Visit) -> Answer,
        beside: impl Fn(&mut Self),
    ) -> Option<u64> {
        let mut found = None;
        for second in 1..=seconds {
            for _ in 0..1_000 / 5 {
                self.ms += 5;
                if self.ms.is_multiple_of(self.gap_ms) {
                    let [client, route, luck] =
                        [self.clients, 10, 100].map(|bound| next_splitmix(&mut self.draws) % bound);
                    let visit = Visit { client, route: route as u32, luck };
                    let request = read(&self.entry, visit.client, visit.route);
                    self.send(Request { is_write: route >= 8, ..request }, plane(visit));
                    beside(self);
                }
            }
            let totals = self.totals();
            self.history.add(WallTime(self.ms - 1), &totals.since(&self.reported));
            self.reported = totals;
            found = found.or_else(|| self.failing().map(|_| second));
        }
        found
    }
}

const fn error_if(fails: bool) -> Answer {
    if fails { ERROR } else { Success }
}

#[track_caller]
fn assert_found_within(seconds: u64, found: Option<u64>) {
    assert!(found.is_some_and(|it| it <= seconds), "{found:?}");
}

#[test]
fn statuses_are_classified() {
    let classes = [200, 304, 302, 404, 429, 500, 503].map(|it| Answer::of_status(it, &[429, 500]));
    assert_eq!(classes, [Success, Success, Redirect, Refusal, ERROR, ERROR, Answer::Maintenance]);
}

#[test]
fn failures_of_all_requests_of_writes_or_of_one_path_are_found() {
    type Fails = fn(Visit) -> bool;
    let kinds: [(Fails, u64); 5] = [
        (|_| true, 11),
        (|it| it.luck < 12, 20),
        (|it| it.route >= 8, 13),
        (|it| it.route == 3, 15),
        (|it| it.client % 64 < 16, 13),
    ];
    for (fails, within) in kinds {
        for seed in 0..5 {
            assert_found_within(within, Site::healthy(seed).serve(30, |it| error_if(fails(it))));
        }
    }
}

#[test]
fn rare_path_that_always_fails_is_found_and_named() {
    let rare = |answer| {
        move |site: &mut Site| {
            if site.ms.is_multiple_of(1_000) {
                site.send(read(&site.entry, site.ms / 1_000, 77), answer);
            }
        }
    };
    for has_worked in [true, false] {
        let mut site = Site::healthy(1);
        if has_worked {
            site.serve_beside(30, |_| Success, rare(Success));
        }
        assert_found_within(20, site.serve_beside(30, |_| Success, rare(ERROR)));
        assert_eq!(site.failing().unwrap().scope, FailureScope::Paths);
        assert_eq!(site.report().broken_routes, ["GET /77"]);
    }
}

#[test]
fn failures_are_found_at_night_and_behind_one_address() {
    let mut night = Site { gap_ms: 2_000, ..Site::healthy(1) };
    assert_found_within(30, night.serve(120, |_| ERROR));
    let mut behind_cdn = Site { clients: 1, ..Site::new(1) };
    behind_cdn.serve(10, |_| Success);
    assert_found_within(13, behind_cdn.serve(30, |it| error_if(it.luck < 30)));
}

#[test]
fn few_errors_and_a_restart_are_not_found() {
    for seed in 0..3 {
        assert_eq!(Site::new(seed).serve(1_200, |it| error_if(it.luck < 2)), None);
    }
    let mut site = Site::healthy(1);
    assert_eq!((site.serve(6, |_| ERROR), site.serve(60, |_| Success)), (None, None));
}

#[test]
fn failures_are_over_soon_after_users_are_served() {
    let mut site = Site::healthy(1);
    assert!(site.serve(20, |it| error_if(it.luck < 40)).is_some());
    site.serve(10, |_| Success);
    assert_eq!(site.failing(), None);
    assert_eq!(
        site.history.failures(WallTime(0), WallTime(site.ms)),
        Some([61_000, 80_000].map(WallTime))
    );
}

/// Returns a history with the attempts and the failures of these seconds.
fn history_of(seconds: impl IntoIterator<Item = (u64, [u64; 2])>, waited_us: u64) -> History {
    let mut history = History::default();
    for (second, [requests, failed]) in seconds {
        let share = Share { requests, failed };
        let totals = UserTotals { users: share, plane: share, waited_us, ..UserTotals::default() };
        history.add(WallTime(second * 1_000 - 1), &totals);
    }
    history
}

#[test]
fn failures_of_a_pool_are_over_when_it_keeps_its_connections() {
    let failing = |history: &History, second: u64| {
        history.failing(5, Duration::ZERO, WallTime(0), WallTime(second * 1_000))
    };
    let refused = |from: u64| (from..from + 5).map(|second| (second, [4, 4]));
    let recovered = || refused(20).chain([(25, [3, 0])]);

    let pool = history_of(recovered(), 0);
    assert!(failing(&pool, 38).is_some());
    assert_eq!(failing(&pool, 39), None);

    let twice = history_of(recovered().chain(refused(100)), 0);
    let second = failing(&twice, 105).unwrap();
    assert_eq!((second.after, second.share.failed), (WallTime(99_000), 20));

    // These clients may have given up.
    assert!(failing(&history_of(refused(20), 0), 60).is_some(), "none has connected");
    assert!(failing(&history_of(recovered(), 1), 60).is_some(), "users of HTTP");
}

#[test]
fn retries_and_injected_faults_are_counted_apart() {
    let mut site = Site::new(1);
    site.clients = 1;
    let mut saved = read(&site.entry, 1, 3);
    attempt(&mut saved, EAST, ERROR);
    attempt(&mut saved, WEST, Success);
    site.record.add(site.now(), saved, || name_of(3));
    site.send(Request { is_injected: true, ..read(&site.entry, 2, 3) }, ERROR);
    site.send(read(&site.entry, 3, 3), Success);
    site.send(read(&site.entry, 3, 3), Answer::Failed(FailureKind::Cut));
    let totals = site.totals();
    assert_eq!((totals.users, totals.saved), (Share { requests: 3, failed: 1 }, 1));
    assert_eq!(totals.commonest(), FailureKind::Cut);
}

#[test]
fn known_routes_have_a_limit() {
    let mut site = Site::healthy(1);
    for route in 100..1_000 {
        (0..3).for_each(|_| site.send(read(&site.entry, 1, route), Success));
    }
    let routes = site.record.usual_routes(site.now(), usize::MAX);
    assert!((limits::ROUTES * 3 / 4..=limits::ROUTES).contains(&routes.len()));
    assert!(routes[..10].iter().all(|it| it.key < 10), "the most used ones stay");
}

#[test]
fn silent_gateway_makes_the_impact_unknown() {
    let unknown = vec![biplane_model::GatewayName::new("edge-east").unwrap()];
    let text = UserImpact { unknown, ..UserImpact::default() }.reason().to_string();
    assert!(text.contains("unknown") && text.contains("edge-east"), "{text}");
}
