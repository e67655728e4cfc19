//! The routes of a group, and the rule for redirects and 4xx statuses. A *route* here is a host and a
//! pattern of paths, for reads or for writes.
//!
//! Such an answer is a failure only if the route's answers have changed, and the other plane does
//! better: it serves copies of the requests, or it served the route until this plane got the users.
//! Where nothing can tell, the change is only reported, unless the plane refuses all clients.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Moment, whole_ms};
use serde::{Deserialize, Serialize};

use super::changes::{Class, CopyResult, Drift, Mix};
use super::clients::Clients;
use super::limits::{self, MANY_CLIENTS, SEVERAL};
use super::report::{ChangedPath, Page};
use super::request::{Attempt, Request};
use super::worse::{Fading, PathOutcomes};

/// A plane is no longer held to the other one's answers after this many of its own were alike.
const ALIKE_ANSWERS: u16 = 16;
/// Another gateway's knowledge replaces this one's if it is newer by this much.
const NEWER: Duration = Duration::from_secs(10);
/// Shortest time between two copies for a group.
const COPY_PAUSE: Duration = Duration::from_millis(50);

/// A route's name for people, and a request with which another gateway could check it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteName {
    /// Such as `POST /api/orders/*`.
    pub text: String,
    /// Absent for writes, and for paths with a part that is not named.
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
    /// The redirects among them.
    #[serde(default)]
    pub redirects: u16,
    /// The longest recent wait for an answer, in milliseconds.
    #[serde(default)]
    pub longest_ms: u64,
    /// For each plane, in the order of their names, whether it has been giving these answers.
    pub planes: [bool; 2],
    /// The milliseconds since the last of them.
    pub age_ms: u64,
}

/// A change that no copy has explained.
#[derive(Clone, Copy, Debug)]
struct Unexplained {
    plane: usize,
    status: u16,
    seen: Moment,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Route {
    usual: Mix,
    /// The age of `usual` was `older` at this moment. It can be older than this process.
    learned: Moment,
    older: Duration,
    /// For each plane, how many of its answers were as usual since the other one last had the users.
    alike: [u16; 2],
    drifts: [Drift; 2],
    unexplained: Option<Unexplained>,
    /// Whether a plane has ever answered it with a success or a redirect.
    pub(super) has_worked: bool,
    /// A client that leaves sooner than this would not have been served anyway, as in a long poll.
    pub(super) longest_wait: Duration,
    /// Decides which routes make room.
    uses: u32,
    is_write: bool,
    /// The clients whose requests have failed.
    pub(super) failed_clients: Clients,
    /// A bit for each of the last requests, set if the user's plane failed it.
    failures: u32,
    watched_until: Moment,
    pub(super) outcomes: [Fading; 2],
    pub(super) name: Option<Box<RouteName>>,
}

impl Route {
    fn age(&self, now: Moment) -> Duration {
        self.older.saturating_add(now.since(self.learned))
    }

    /// Returns whether the usual answers are those of the other plane only.
    pub(super) fn is_new_on(&self, plane: usize) -> bool {
        self.usual.all() > 0 && self.alike[plane] < ALIKE_ANSWERS
    }

    /// Makes a plane's changed answers the usual ones.
    fn accept_change(&mut self, plane: usize) {
        let held = self.drifts[plane].held;
        if held.all() > 0 {
            self.usual = held;
        }
        (self.drifts, self.unexplained) = Default::default();
        self.alike[plane] = ALIKE_ANSWERS;
    }

    /// Records whether a user's plane has failed a request. Returns whether the route has recently
    /// failed four requests of five.
    pub(super) fn watch(&mut self, now: Moment, has_failed: bool) -> bool {
        self.failures = self.failures << 1 | u32::from(has_failed);
        if has_failed && self.failures_in_last(5) >= 4 {
            self.watched_until = now + limits::ROUTE_WATCHED;
        }
        now < self.watched_until
    }

    /// Marks the route as one with a recent failure, without counting it toward a broken route.
    pub(super) fn note_injected(&mut self) {
        self.failures = self.failures.max(1);
    }

    const fn failures_in_last(&self, requests: u32) -> u32 {
        (self.failures << (u32::BITS - requests)).count_ones()
    }

    /// Lets the longest wait follow the answers. It is unchanged while requests fail: if it grew, a
    /// slow plane would excuse itself, and if it faded, those who leave a long poll would count as
    /// further failures, for ever.
    fn note_wait(&mut self, wait: Duration) {
        if self.failures == 0 || self.usual.is_young() {
            self.longest_wait = wait.max(self.longest_wait - self.longest_wait / 64);
        }
    }
}

/// The rare answers that a plane has given since it last served a request.
#[derive(Clone, Copy, Debug, Default)]
struct Streak {
    clients: Clients,
    first_route: Option<u32>,
    has_second_route: bool,
}

impl Streak {
    /// Adds a request, and returns whether the plane refuses all clients.
    fn add(&mut self, request: &Request) -> bool {
        self.clients.insert(request.client);
        self.has_second_route |= *self.first_route.get_or_insert(request.route) != request.route;
        self.has_second_route && self.clients.len() >= MANY_CLIENTS
    }
}

/// One plane's streaks. Writes have their own, because served reads would end that of all requests.
#[derive(Clone, Copy, Debug, Default)]
struct Streaks {
    of_all: Streak,
    of_writes: Streak,
}

/// The meaning of a redirect, a 4xx status or a success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Served,
    /// It counts as served so far, and people may have to be told the route's name.
    Doubtful,
    /// This many earlier answers to users have now turned out to be failures too.
    Failed {
        earlier: u32,
    },
}

#[derive(Clone, Debug, Default)]
pub(super) struct Routes {
    table: BTreeMap<u32, Route>,
    /// Whether each plane has users of its own, and is not being tested by a shift.
    pub(super) homes: [bool; 2],
    streaks: [Streaks; 2],
    /// For each plane, the number of routes whose copies the other one serves.
    served_elsewhere: [u32; 2],
    next_copy: Moment,
}

impl Routes {
    /// Returns a request's route, which may be new.
    pub(super) fn route_of(&mut self, request: &Request) -> &mut Route {
        let route = find_or_add(&mut self.table, request.route);
        route.is_write = request.is_write;
        route
    }

    /// Forgets a plane's latest answers, because it gets users again.
    pub(super) fn begin_again(&mut self, plane: usize) {
        self.streaks[plane] = Streaks::default();
        for route in self.table.values_mut() {
            (route.drifts[plane], route.outcomes[plane]) = Default::default();
        }
    }

    pub(super) fn judge(&mut self, now: Moment, request: &Request, attempt: &Attempt) -> Verdict {
        let Some(class) = attempt.answer.class() else { return Verdict::Served };
        let (plane, homes) = (attempt.plane, self.homes);
        let route = find_or_add(&mut self.table, request.route);
        route.uses = route.uses.saturating_add(1);
        route.has_worked |= class != Class::Refusal;
        if route.usual.all() == 0 || route.age(now) > limits::USUAL_KEPT {
            // Nothing is usual yet. A plane that a shift is testing must not set the standard.
            if !homes[plane] {
                return Verdict::Served;
            }
            route.alike[plane] = ALIKE_ANSWERS;
        }
        let (is_rare, is_new) = (route.usual.is_rare(class), route.is_new_on(plane));
        let Streaks { of_all, of_writes } = &mut self.streaks[plane];
        // A form usually answers a success with a redirect.
        if class == Class::Success || (request.is_write && class == Class::Redirect && !is_rare) {
            *of_all = Streak::default();
            if request.is_write {
                *of_writes = Streak::default();
            }
        }
        let as_usual = route.drifts[plane].add(now, route.usual, class);
        if class != Class::Success {
            route.drifts[plane].clients.insert(request.client);
        }
        if let Some(answers) = as_usual {
            route.unexplained.take_if(|it| it.plane == plane);
            if homes[plane] && is_new {
                route.alike[plane] += 1;
            } else if homes[plane] {
                route.usual.add(answers);
                route.note_wait(attempt.wait);
                (route.learned, route.older) = (now, Duration::ZERO);
                // A plane without users has had no part in what is usual from now on.
                if !homes[1 - plane] {
                    route.alike[1 - plane] = 0;
                }
            }
            return Verdict::Served;
        }
        let drift = &mut route.drifts[plane];
        let has_changed = drift.has_changed_to(class);
        if !has_changed && !is_rare {
            return Verdict::Served;
        }
        // All sessions of a quiet site may expire together, so 401 does not count. Both streaks must
        // get the request, hence `|`.
        let refuses_everybody = attempt.status != Some(401)
            && (of_all.add(request) | (request.is_write && of_writes.add(request)));
        let has_failed = match drift.copied() {
            Some(CopyResult::Alike | CopyResult::BothWantLogin) => false,
            _ if refuses_everybody || (has_changed && is_new) => true,
            // A release that moves a page or two reaches one plane first.
            Some(CopyResult::Served) => {
                has_changed && (class == Class::Refusal || self.served_elsewhere[plane] >= SEVERAL)
            }
            Some(CopyResult::Different) | None => false,
        };
        if has_failed {
            route.unexplained = None;
            return Verdict::Failed { earlier: std::mem::take(&mut drift.uncounted) };
        }
        // If this turns out to be a fault, the users who got these answers are counted then.
        let may_count_later = request.served_by == Some(plane) && route.usual.is_exceptional(class);
        drift.uncounted = drift.uncounted.saturating_add(may_count_later.into());
        if drift.is_old(now) {
            route.accept_change(plane);
        } else if has_changed && homes[plane] {
            route.unexplained =
                attempt.status.map(|status| Unexplained { plane, status, seen: now });
        }
        Verdict::Doubtful
    }

    /// Returns whether a copy of a request that got this answer should go to the other plane now.
    ///
    /// A route that was always refused is asked about once, since a release may have left out a file.
    /// One that always redirects never is, because a link that logs in or out does so.
    pub(super) fn wants_copy(&mut self, now: Moment, key: u32, plane: usize, class: Class) -> bool {
        let Some(route) = self.table.get_mut(&key) else { return false };
        let drift = &mut route.drifts[plane];
        let is_missing = class == Class::Refusal
            && (!route.has_worked || route.usual.is_young())
            && drift.clients.len() >= SEVERAL
            && drift.copied().is_none();
        let is_wanted = (drift.has_changed_to(class) || is_missing)
            && now >= self.next_copy
            && drift.take_copy(now);
        if is_wanted {
            self.next_copy = now + COPY_PAUSE;
        }
        is_wanted
    }

    /// Records what the other plane has answered to the copy of a request to `plane`.
    pub(super) fn add_copy(&mut self, now: Moment, key: u32, plane: usize, result: CopyResult) {
        let Some(route) = self.table.get_mut(&key) else { return };
        let drift = &mut route.drifts[plane];
        drift.add_copy(result);
        match drift.copied() {
            Some(CopyResult::Alike) if drift.changed_at.is_some() => route.accept_change(plane),
            Some(CopyResult::Served) if drift.changed_at.is_none() => {
                drift.confirm(now);
                (route.usual, route.has_worked) = (Mix([ALIKE_ANSWERS, 0, 0]), true);
            }
            _ => {}
        }
        let is_served = |it: &&Route| it.drifts[plane].copied() == Some(CopyResult::Served);
        let served = self.table.values().filter(is_served).count();
        self.served_elsewhere[plane] = u32::try_from(served).unwrap_or(u32::MAX);
    }

    /// Returns the names of the routes with recent failures, the worst first.
    fn failing(&self) -> impl Iterator<Item = (&Route, &RouteName)> {
        let failing = self.table.values().filter(|route| route.failures != 0);
        let mut failing: Vec<_> =
            failing.filter_map(|it| Some((it, it.name.as_deref()?))).collect();
        failing.sort_by_key(|(route, _)| Reverse(route.failures.count_ones()));
        failing.into_iter()
    }

    /// Returns the routes that fail most of their requests, if others work meanwhile.
    pub(super) fn broken(&self, now: Moment) -> Vec<String> {
        let works = |it: &Route| it.has_worked && it.uses >= 5 && it.failures == 0;
        if !self.table.values().any(works) {
            return Vec::new();
        }
        let broken = self
            .failing()
            .filter(|(route, _)| now < route.watched_until && route.failures_in_last(5) >= 4);
        broken.take(limits::ROUTES_NAMED).map(|(_, name)| name.text.clone()).collect()
    }

    pub(super) fn failing_pages(&self) -> Vec<Page> {
        let pages = self.failing().filter_map(|(_, name)| name.page.clone());
        pages.take(limits::ROUTES_NAMED).collect()
    }

    /// Returns the routes whose answers have changed for several clients, without a known cause.
    pub(super) fn changed(&self, now: Moment) -> Vec<ChangedPath> {
        let changed = self.table.values().filter_map(|route| {
            let Unexplained { plane, status, seen } = route.unexplained?;
            let drift = &route.drifts[plane];
            let is_news = self.homes[plane]
                && drift.clients.len() >= SEVERAL
                && seen.since(drift.changed_at?) >= limits::LASTING
                && now.since(seen) < limits::HISTORY;
            Some(ChangedPath {
                name: route.name.as_ref().filter(|_| is_news)?.text.clone(),
                status,
            })
        });
        changed.take(limits::ROUTES_NAMED).collect()
    }

    /// Returns the routes with the most failures on the planes that have users.
    pub(super) fn outcomes(&self, has_users: [bool; 2]) -> Vec<PathOutcomes> {
        let failed = |route: &Route| {
            let planes = route.outcomes.iter().zip(has_users).filter(|(_, has_users)| *has_users);
            planes.map(|(it, _)| it.latest.share.failed).sum::<u64>()
        };
        let mut failing: Vec<_> = self.table.iter().filter(|(_, it)| failed(it) > 0).collect();
        failing.sort_by_key(|(_, route)| Reverse(failed(route)));
        let outcomes = failing.into_iter().filter_map(|(key, route)| {
            Some(PathOutcomes {
                key: *key,
                name: route.name.as_ref()?.text.clone(),
                is_write: route.is_write,
                planes: route.outcomes.map(|it| it.latest),
            })
        });
        outcomes.take(limits::ROUTES_COMPARED).collect()
    }

    /// Returns up to `most` routes, the most used first.
    pub(super) fn shared(&self, now: Moment, most: usize) -> Vec<UsualRoute> {
        let known = self.table.iter().filter(|(_, it)| it.has_worked && it.usual.all() > 2);
        let shared = known.map(|(key, route)| UsualRoute {
            key: *key,
            answers: route.usual.all(),
            successes: route.usual.0[Class::Success as usize],
            redirects: route.usual.0[Class::Redirect as usize],
            longest_ms: whole_ms(route.longest_wait),
            planes: [0, 1].map(|plane| !route.is_new_on(plane)),
            age_ms: whole_ms(route.age(now)),
        });
        let mut shared: Vec<_> = shared.collect();
        shared.sort_by_key(|it| (Reverse(it.successes + it.redirects), it.age_ms));
        shared.truncate(most);
        shared
    }

    /// Takes over what other gateways have learned more recently, or from more answers.
    pub(super) fn adopt(&mut self, now: Moment, shared: &[UsualRoute]) {
        for theirs in shared.iter().take(limits::ROUTES) {
            let UsualRoute { key, answers, successes, redirects, .. } = *theirs;
            let older = Duration::from_millis(theirs.age_ms);
            let is_better = self.table.get(&key).is_none_or(|own| {
                older.saturating_add(NEWER) < own.age(now) || (own.usual.all() < 3 && answers >= 3)
            });
            let refusals = answers.saturating_sub(successes).saturating_sub(redirects);
            let usual = Mix([successes, redirects, refusals]);
            // Making room for it could displace a route that is in use here.
            let has_room = self.table.len() < limits::ROUTES || self.table.contains_key(&key);
            if is_better && has_room && usual.is_valid() {
                let route = self.table.entry(key).or_default();
                (route.usual, route.learned, route.older) = (usual, now, older);
                route.alike = theirs.planes.map(|it| if it { ALIKE_ANSWERS } else { 0 });
                route.longest_wait = Duration::from_millis(theirs.longest_ms);
                (route.has_worked, route.uses) = (true, route.uses.max(answers.into()));
            }
        }
    }
}

fn find_or_add(table: &mut BTreeMap<u32, Route>, key: u32) -> &mut Route {
    // Many leave together, so that a new route has time to be used again beside a crawler's.
    if table.len() >= limits::ROUTES && !table.contains_key(&key) {
        let weight = |it: &Route| it.uses.saturating_add(it.failed_clients.len());
        let mut by_use: Vec<_> = table.iter().map(|(key, it)| (weight(it), *key)).collect();
        by_use.sort_unstable();
        for (_, key) in &by_use[..limits::ROUTES / 4] {
            table.remove(key);
        }
        table.values_mut().for_each(|route| route.uses -= route.uses / 8);
    }
    table.entry(key).or_default()
}
