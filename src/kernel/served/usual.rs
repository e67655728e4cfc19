//! Learns how often each route gets a success, and finds the redirects and 4xx statuses that differ
//! clearly from that. A *route* here is a host and a pattern of paths, for reads or for writes.
//!
//! A difference has two possible causes, a release and a fault. These rules decide which:
//!
//! - On a plane that has been giving the route its usual answers, a change of some routes is a
//!   release, and is learned. A change of nearly all routes is a fault, and is never learned.
//! - On any other plane, such as a standby that has just got the users, every difference is a fault.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Moment, whole_ms};
use serde::{Deserialize, Serialize};

use super::limits;
use super::report::Page;

/// The number of answers that are learned together, once they have proven to be as usual.
const BATCH: u16 = 16;
/// The number of learned answers at which they are halved, so that old ones fade.
const LEARNED_MAX: u16 = 256;
/// Fewest successes with which a route counts as one that works.
const KNOWN_SUCCESSES: u16 = 3;
/// The χ² from which two shares of successes differ: four standard deviations.
const DIFFERS: u64 = 16;
/// Another gateway's knowledge replaces this one's if it is newer by this much.
const NEWER: Duration = Duration::from_secs(10);

/// A route's name for people, and a request with which another gateway could check it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteName {
    /// Such as `POST /api/orders/*`.
    pub text: String,
    /// Absent for writes, and for paths with ids.
    pub page: Option<Page>,
}

/// The usual answers of a route, as gateways share them through the controllers. An idle gateway
/// needs them when a failover sends it the users.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UsualRoute {
    /// A hash of the route.
    pub key: u32,
    /// The number of answers that were learned.
    pub answers: u16,
    /// The successes among them.
    pub successes: u16,
    /// For each plane, in the order of their names, whether it has been giving these answers.
    pub planes: [bool; 2],
    /// The milliseconds since the last of them.
    pub age_ms: u64,
}

/// The last 32 events of a stream, each true or false.
#[derive(Clone, Copy, Debug, Default)]
struct Recent {
    bits: u32,
    len: u32,
}

impl Recent {
    fn push(&mut self, bit: bool) {
        self.bits = self.bits << 1 | u32::from(bit);
        self.len = (self.len + 1).min(u32::BITS);
    }

    const fn count(self) -> u32 {
        self.bits.count_ones()
    }

    const fn count_in_last(self, events: u32) -> u32 {
        (self.bits << (u32::BITS - events)).count_ones()
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Mix {
    answers: u16,
    successes: u16,
}

impl Mix {
    const fn is_known(self) -> bool {
        self.successes >= KNOWN_SUCCESSES
    }

    fn nearly_always_succeeds(self) -> bool {
        u32::from(self.successes) * 10 >= u32::from(self.answers) * 9
    }

    /// Returns whether the recent answers, with a bit for each that was no success, have a fifth
    /// fewer successes, and chance does not explain that.
    fn differs(self, recent: Recent) -> bool {
        let (n1, bad1) = (u64::from(recent.len), u64::from(recent.count()));
        let (n2, bad2) = (u64::from(self.answers), u64::from(self.answers - self.successes));
        let more = (bad1 * n2).saturating_sub(bad2 * n1);
        let (all, bad) = (n1 + n2, bad1 + bad2);
        self.is_known()
            && more > 0
            && more * 5 >= n1 * n2
            && more * more * all >= DIFFERS * n1 * n2 * bad * (all - bad)
    }

    const fn add(&mut self, more: Self) {
        self.answers += more.answers;
        self.successes += more.successes;
        if self.answers >= LEARNED_MAX {
            self.answers /= 2;
            self.successes /= 2;
        }
    }
}

#[derive(Clone, Debug, Default)]
struct Route {
    usual: Mix,
    /// The answers that are not learned yet.
    batch: Mix,
    /// The age of `usual` was `older` at this moment. It can be older than this process.
    learned: Moment,
    older: Duration,
    /// Whether each plane has been giving the usual answers.
    trusted: [bool; 2],
    /// By plane, with a bit for each answer that was no success.
    recent: [Recent; 2],
    /// The number of answers in a row during which a trusted plane has differed.
    changed_for: u32,
    /// With a bit for each request that the user's plane failed.
    failures: Recent,
    watched_until: Moment,
    name: Option<Box<RouteName>>,
}

impl Route {
    fn age(&self, now: Moment) -> Duration {
        self.older.saturating_add(now.since(self.learned))
    }

    fn learn(&mut self, now: Moment, is_success: bool) {
        self.batch.add(Mix { answers: 1, successes: is_success.into() });
        if self.usual.answers < BATCH || self.batch.answers >= BATCH {
            self.usual.add(std::mem::take(&mut self.batch));
        }
        (self.learned, self.older, self.changed_for) = (now, Duration::ZERO, 0);
    }

    /// Makes a plane's recent answers the usual ones.
    fn accept_release(&mut self, plane: usize) {
        let recent = self.recent[plane];
        let [answers, others] = [recent.len, recent.count()].map(|it| it as u16);
        self.usual = Mix { answers, successes: answers - others };
        self.changed_for = 0;
    }
}

/// Whether nearly all routes have changed on one plane.
#[derive(Clone, Copy, Debug, Default)]
struct Upheaval {
    /// With a bit for each request on a route that has changed.
    changed: Recent,
    /// With a bit for each answer that was no success, and was not counted as unusual.
    uncounted: Recent,
    is_on: bool,
}

impl Upheaval {
    /// Returns the number of earlier answers that have now turned out to be unusual.
    fn push(&mut self, has_changed: bool, is_success: bool) -> u32 {
        self.changed.push(has_changed);
        let was_on = self.is_on;
        self.is_on = self.changed.count_in_last(16) == 16
            || self.changed.count() >= if was_on { 20 } else { 29 };
        if self.is_on {
            return std::mem::take(&mut self.uncounted).count();
        }
        self.uncounted.push(has_changed && !is_success);
        0
    }
}

/// A response below status 500.
#[derive(Clone, Copy, Debug)]
pub(super) struct Response {
    pub(super) route: u32,
    pub(super) plane: usize,
    pub(super) is_success: bool,
    /// Whether this very URL has had a success. A crawler's missing pages have not.
    pub(super) url_has_worked: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Judgement {
    pub(super) is_unusual: bool,
    /// The number of earlier responses of the plane that have now turned out to be unusual.
    pub(super) earlier: u32,
}

/// The usual answers of a group's routes.
#[derive(Clone, Debug, Default)]
pub(super) struct Usual {
    routes: BTreeMap<u32, Route>,
    /// Whether each plane has users of its own, and is not being tested by a shift or a drill.
    homes: [bool; 2],
    upheavals: [Upheaval; 2],
}

impl Usual {
    pub(super) const fn set_homes(&mut self, homes: [bool; 2]) {
        self.homes = homes;
    }

    /// Forgets a plane's recent answers, because it has got users or has lost them.
    pub(super) fn begin_again(&mut self, plane: usize) {
        self.upheavals[plane] = Upheaval::default();
        self.routes.values_mut().for_each(|route| route.recent[plane] = Recent::default());
    }

    pub(super) fn judge(&mut self, now: Moment, response: Response) -> Judgement {
        let Response { plane, is_success, .. } = response;
        let (homes, is_home) = (self.homes, self.homes[plane]);
        // Only a success adds a route, so that a crawler of missing pages displaces none.
        let route = if is_success && is_home {
            Some(find_or_add(&mut self.routes, response.route))
        } else {
            self.routes.get_mut(&response.route)
        };
        let Some(route) = route else { return Judgement::default() };
        let is_stale = !route.usual.is_known() || route.age(now) > limits::USUAL_KEPT;
        route.trusted[plane] |= is_stale && is_home;
        if !route.trusted[plane] {
            route.recent[plane].push(!is_success);
            let differs = !is_stale && route.usual.differs(route.recent[plane]);
            if is_home && !differs && route.recent[plane].len >= BATCH.into() {
                route.trusted[plane] = true;
            }
            let is_release = route.changed_for > 0 && !self.upheavals[1 - plane].is_on;
            return Judgement { is_unusual: differs && !is_success && !is_release, earlier: 0 };
        }
        if is_success || response.url_has_worked {
            route.recent[plane].push(!is_success);
        }
        let differs = route.usual.differs(route.recent[plane]);
        let is_known = route.usual.is_known();
        let has_changed = differs || (!is_success && route.usual.nearly_always_succeeds());
        let upheaval = &mut self.upheavals[plane];
        let counts = is_known && (is_success || response.url_has_worked);
        let earlier = if counts { upheaval.push(has_changed, is_success) } else { 0 };
        if upheaval.is_on {
            return Judgement { is_unusual: is_known && has_changed && !is_success, earlier };
        }
        if !is_home {
            return Judgement::default();
        }
        route.trusted[1 - plane] &= homes[1 - plane];
        if !differs {
            route.learn(now, is_success);
        } else if route.changed_for < u32::BITS {
            (route.changed_for, route.batch) = (route.changed_for + 1, Mix::default());
        } else {
            route.accept_release(plane);
        }
        Judgement::default()
    }

    pub(super) fn works(&self, key: u32) -> bool {
        self.routes.get(&key).is_some_and(|route| route.usual.is_known())
    }

    /// Returns whether a route is known to work, but not on this plane.
    pub(super) fn works_only_elsewhere(&self, key: u32, plane: usize) -> bool {
        self.routes.get(&key).is_some_and(|route| route.usual.is_known() && !route.trusted[plane])
    }

    /// Records whether a user's plane has failed a request. Returns whether its route has recently
    /// failed four requests of five.
    pub(super) fn watch(
        &mut self,
        now: Moment,
        key: u32,
        has_failed: bool,
        name: impl FnOnce() -> RouteName,
    ) -> bool {
        let known = self.routes.get_mut(&key).filter(|route| route.usual.is_known());
        let Some(route) = known else { return false };
        route.failures.push(has_failed);
        if has_failed {
            route.name.get_or_insert_with(|| Box::new(name()));
            if route.failures.count_in_last(5) >= 4 {
                route.watched_until = now + limits::ROUTE_WATCHED;
            }
        }
        now < route.watched_until
    }

    /// Marks a route as one with a recent failure, without counting it toward a broken route.
    pub(super) fn name_failure(&mut self, key: u32, name: impl FnOnce() -> RouteName) {
        if let Some(route) = self.routes.get_mut(&key).filter(|it| it.failures.count() == 0) {
            route.failures.push(true);
            route.name.get_or_insert_with(|| Box::new(name()));
        }
    }

    /// Returns the names of the routes with recent failures, the worst first.
    fn failing(&self) -> impl Iterator<Item = (&Route, &RouteName)> {
        let failing = self.routes.values().filter(|route| route.failures.count() > 0);
        let mut failing: Vec<_> =
            failing.filter_map(|it| Some((it, it.name.as_deref()?))).collect();
        failing.sort_by_key(|(route, _)| Reverse(route.failures.count()));
        failing.into_iter()
    }

    /// Returns the routes that fail most of their requests, if others work meanwhile.
    pub(super) fn broken_routes(&self, now: Moment) -> Vec<String> {
        let works = |it: &Route| it.failures.len >= 5 && it.failures.count() == 0;
        if !self.routes.values().any(works) {
            return Vec::new();
        }
        let broken = self
            .failing()
            .filter(|(route, _)| now < route.watched_until && route.failures.count_in_last(8) >= 7);
        broken.take(limits::ROUTES_NAMED).map(|(_, name)| name.text.clone()).collect()
    }

    pub(super) fn failing_pages(&self) -> Vec<Page> {
        let pages = self.failing().filter_map(|(_, name)| name.page.clone());
        pages.take(limits::ROUTES_NAMED).collect()
    }

    /// Returns up to `most` routes, the most used first.
    pub(super) fn shared(&self, now: Moment, most: usize) -> Vec<UsualRoute> {
        let known = self.routes.iter().filter(|(_, route)| route.usual.is_known());
        let shared = known.map(|(key, route)| UsualRoute {
            key: *key,
            answers: route.usual.answers,
            successes: route.usual.successes,
            planes: route.trusted,
            age_ms: whole_ms(route.age(now)),
        });
        let mut shared: Vec<_> = shared.collect();
        shared.sort_by_key(|it| (Reverse(it.successes), it.age_ms));
        shared.truncate(most);
        shared
    }

    /// Takes over what other gateways have learned more recently, or from more answers.
    pub(super) fn adopt(&mut self, now: Moment, shared: &[UsualRoute]) {
        for theirs in shared.iter().take(limits::ROUTES) {
            let older = Duration::from_millis(theirs.age_ms);
            let is_better = self.routes.get(&theirs.key).is_none_or(|own| {
                older.saturating_add(NEWER) < own.age(now)
                    || own.usual.answers < theirs.answers.min(BATCH)
            });
            if is_better && theirs.successes <= theirs.answers && theirs.answers < LEARNED_MAX {
                let route = find_or_add(&mut self.routes, theirs.key);
                route.usual = Mix { answers: theirs.answers, successes: theirs.successes };
                (route.trusted, route.learned, route.older) = (theirs.planes, now, older);
            }
        }
    }
}

fn find_or_add(routes: &mut BTreeMap<u32, Route>, key: u32) -> &mut Route {
    if routes.len() >= limits::ROUTES && !routes.contains_key(&key) {
        let least = routes.iter().min_by_key(|(_, it)| (it.usual.successes, it.learned));
        if let Some(least) = least.map(|(key, _)| *key) {
            routes.remove(&least);
        }
    }
    routes.entry(key).or_default()
}
