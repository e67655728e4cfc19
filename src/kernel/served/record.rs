//! One gateway's record of what a group's users got.

use std::collections::{BTreeMap, VecDeque};

use biplane_model::mutants::{self, Mutant};
use biplane_model::{DrillId, Epoch, Moment, PlaneName, RouteEntry, whole_ms};

use super::changes::CopyResult;
use super::clients::{Fingerprints, Limiter, RecentClients, WorstClient};
use super::limits;
use super::report::{PageResults, PagesToCheck, ServedReport};
use super::request::{Answer, Attempt, Request, plane_index};
use super::routes::{RouteName, Routes, UsualRoute, Verdict};
use super::tally::Traffic;
use super::totals::{FailureKind, UserTotals};
use super::worse::{Fading, Outcomes};
use crate::experiment::{Count, Experiment, Observation, Outcome, Plan, Results};

/// The weight of a request as evidence about its plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Weight {
    Evidence,
    /// Only one or two clients are known to have such failures.
    OfFewClients,
    /// The plane has turned the client away on purpose, or the client is one of the worst two.
    Nothing,
}

/// The settings under which experiments run. Any change restarts them, so that the errors of a
/// drill are never counted with real ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Terms {
    epoch: Epoch,
    drill: Option<DrillId>,
    max_errors: u8,
}

/// The results of a plane and of the other one, for one page that this gateway has checked.
type PageCheck = [Outcome; 2];

#[derive(Clone, Debug)]
struct PageChecks {
    /// The accused plane.
    plane: usize,
    /// The newest first.
    results: VecDeque<PageCheck>,
}

/// Judges and counts the requests of one group.
#[derive(Clone, Debug)]
pub struct Record {
    planes: [Option<PlaneName>; 2],
    has_users: [bool; 2],
    /// The plane that a shift is leaving because it serves users badly.
    relieved: Option<usize>,
    traffic: Traffic,
    terms: Option<Terms>,
    experiments: [Option<Box<Experiment>>; 2],
    /// Whether each experiment was running at its last request.
    was_sampling: [bool; 2],
    seed: u64,
    totals: UserTotals,
    first_request: Option<Moment>,
    routes: Routes,
    writes: [Fading; 2],
    worst: Box<WorstClient>,
    limiter: Box<Limiter>,
    /// The clients whose requests have failed, even with retries.
    failing: RecentClients<60>,
    /// The clients that have failed on routes that have never worked.
    on_new_paths: RecentClients<90>,
    served: Fingerprints,
    checks: Option<PageChecks>,
    /// A gateway that stopped reporting after its checks would count as silent.
    has_checked: bool,
}

impl Record {
    /// `seed` draws the samples of experiments.
    pub fn new(entry: &RouteEntry, seed: u64) -> Self {
        let mut record = Self {
            planes: [None, None],
            has_users: [false; 2],
            relieved: None,
            traffic: Traffic { epoch: entry.epoch, planes: BTreeMap::new() },
            terms: None,
            experiments: [None, None],
            was_sampling: [false; 2],
            seed,
            totals: UserTotals::default(),
            first_request: None,
            routes: Routes::default(),
            writes: Default::default(),
            worst: Box::default(),
            limiter: Box::default(),
            failing: RecentClients::default(),
            on_new_paths: RecentClients::default(),
            served: Fingerprints::default(),
            checks: None,
            has_checked: false,
        };
        record.follow(entry);
        record
    }

    /// Follows a route entry. Returns the final traffic of the epoch that it ends, if it ends one.
    pub fn follow(&mut self, entry: &RouteEntry) -> Option<Traffic> {
        let epoch = entry.epoch;
        if epoch < self.traffic.epoch {
            return None;
        }
        let mut names = entry.upstream.keys().cloned();
        self.planes = [names.next(), names.next()];
        let active = plane_index(entry, &entry.plane);
        let has_users = [0, 1].map(|plane| plane == active || entry.share > 0);
        // A plane's answers from before it lost its users are out of date.
        for plane in [0, 1].into_iter().filter(|it| has_users[*it] && !self.has_users[*it]) {
            self.routes.begin_again(plane);
            self.writes[plane] = Fading::default();
        }
        self.has_users = has_users;
        let is_split = entry.share > 0 && !entry.counts();
        self.routes.homes = [0, 1].map(|plane| plane == active || is_split);
        self.relieved = entry.relief.then_some(active);
        let drill = entry.fault.as_ref().filter(|it| it.delay_ms.is_none()).map(|it| it.drill);
        let terms = entry.max_errors.map(|max_errors| Terms { epoch, drill, max_errors });
        if std::mem::replace(&mut self.terms, terms) != terms {
            (self.experiments, self.checks) = ([None, None], None);
        }
        let fresh = Traffic { epoch, planes: BTreeMap::new() };
        (self.traffic.epoch < epoch).then(|| std::mem::replace(&mut self.traffic, fresh))
    }

    fn experiment(&mut self, now: Moment, plane: usize) -> Option<&mut Experiment> {
        let Terms { max_errors, epoch, .. } = self.terms?;
        let seed = self.seed ^ (epoch.counter << 1 | plane as u64);
        let new = || Box::new(Experiment::new(now, max_errors, seed));
        Some(self.experiments[plane].get_or_insert_with(new))
    }

    /// Draws the part that a safe request plays in the experiment on its user's plane. A shift away
    /// from that plane needs the true load on both, so nothing is sampled then.
    pub fn plan(&mut self, now: Moment, plane: usize) -> Plan {
        if self.relieved.is_some() {
            return Plan::default();
        }
        self.experiment(now, plane).map(|it| it.plan(now)).unwrap_or_default()
    }

    /// Records a response with status 429 or 503. Returns whether a rate limiter has sent it, so that
    /// the request must not be retried.
    pub fn is_rate_limited(&mut self, now: Moment, client: u64, status: u16) -> bool {
        self.limiter.holds_back(now, client, status)
    }

    /// Returns whether the other plane should get a copy of a safe request that `plane` has redirected
    /// or refused.
    pub fn wants_copy(&mut self, now: Moment, route: u32, plane: usize, status: u16) -> bool {
        // The other plane's limiter has not seen the client yet.
        let class = Answer::of_status(status, &[]).class().filter(|_| status != 429);
        class.is_some_and(|class| self.routes.wants_copy(now, route, plane, class))
    }

    /// Records the result of such a copy.
    pub fn add_copy(&mut self, now: Moment, route: u32, plane: usize, result: CopyResult) {
        self.routes.add_copy(now, route, plane, result);
    }

    /// Judges and counts a request. `name` is called at most once, and only if the request may have
    /// failed.
    pub fn add(&mut self, now: Moment, mut request: Request, name: impl FnOnce() -> RouteName) {
        self.judge_patience(&mut request);
        if request.attempts().next().is_none() && request.dropped.is_none() {
            return;
        }
        let is_doubtful = self.judge_statuses(now, &mut request);
        let weight = self.weigh(now, &request);
        let is_evidence = weight == Weight::Evidence;
        if is_doubtful || (weight != Weight::Nothing && request.failures().next().is_some()) {
            self.routes.route_of(&request).name = Some(Box::new(name()));
        }
        // A request that began before a move must not count in the comparison after it.
        if request.epoch == self.traffic.epoch {
            self.add_traffic(&request, is_evidence);
            if is_evidence && !request.is_connection {
                self.add_to_experiment(now, &request);
            }
        }
        if !request.is_injected {
            self.add_totals(now, &request, weight);
        } else if is_evidence {
            // The drill needs a second point of view on these pages too.
            self.routes.route_of(&request).note_injected();
        }
    }

    /// Removes the attempts that a client has left, unless it had waited longer than the route takes.
    fn judge_patience(&mut self, request: &mut Request) {
        if request.attempts().any(|it| it.answer == Answer::GaveUp) {
            let route = self.routes.route_of(request);
            for attempt in &mut request.attempts {
                attempt.take_if(|it| {
                    it.answer == Answer::GaveUp
                        && (!route.has_worked || it.wait <= route.longest_wait)
                });
            }
        }
    }

    /// Turns the redirects and 4xx statuses that are faults into failures. Returns whether one may yet
    /// turn out to be.
    fn judge_statuses(&mut self, now: Moment, request: &mut Request) -> bool {
        let (seen, mut is_doubtful) = (*request, false);
        for attempt in request.attempts.iter_mut().flatten() {
            match self.routes.judge(now, &seen, attempt) {
                Verdict::Failed { earlier } if !mutants::active(Mutant::M146AnyStatusServes) => {
                    attempt.answer = Answer::Failed(FailureKind::Unusual);
                    self.totals.users.failed += u64::from(earlier);
                }
                Verdict::Served | Verdict::Failed { .. } => {}
                Verdict::Doubtful => is_doubtful = true,
            }
        }
        is_doubtful
    }

    fn weigh(&mut self, now: Moment, request: &Request) -> Weight {
        if request.attempts().any(|it| it.answer == Answer::Limited) {
            return Weight::Nothing;
        }
        if request.failures().next().is_none() {
            // Remember who was served: a rate limiter turns a client away while it serves others.
            if request.answers(request.plane).any(|it| it != Answer::Refusal) {
                self.limiter.served.insert(now, request.client);
                if request.is_from_proxy {
                    self.served.insert(request.fingerprint);
                }
            }
            return if self.worst.admits_served(request) {
                Weight::Evidence
            } else {
                Weight::Nothing
            };
        }
        let route = self.routes.route_of(request);
        let is_repeated = !route.failed_clients.insert(request.client);
        let mut is_of_few = false;
        if !route.has_worked {
            let serves_others = !self.limiter.served.at(now).is_empty();
            // Operators configure web servers to close the connections of scanners.
            let is_closed = request.failures().all(|it| it == FailureKind::NoResponse);
            if request.is_connection || (serves_others && is_closed) {
                return Weight::Nothing;
            }
            self.on_new_paths.insert(now, request.client);
            is_of_few = serves_others && self.on_new_paths.at(now).len() < limits::NEW_PATH_CLIENTS;
        }
        let has_worked =
            self.served.contains(request.fingerprint) || route.is_new_on(request.plane);
        if !is_of_few && self.worst.admits_failed(now, request, has_worked) {
            return Weight::Evidence;
        }
        // A rare path has so few failures that many have been left out by now.
        if !is_repeated && !request.is_injected {
            route.watch(now, true);
        }
        Weight::OfFewClients
    }

    fn add_to_experiment(&mut self, now: Moment, request: &Request) {
        let is_alone = !self.has_users[1 - request.plane];
        let Some(experiment) = self.experiment(now, request.plane) else { return };
        experiment.record(now, &request.in_experiment());
        let is_running = experiment.is_running();
        // A trial is compared with the outage that caused it, and not with the time before that.
        if !std::mem::replace(&mut self.was_sampling[request.plane], is_running)
            && is_running
            && is_alone
        {
            self.writes[request.plane] = Fading::default();
        }
    }

    fn add_traffic(&mut self, request: &Request, is_evidence: bool) {
        for attempt in request.attempts() {
            let has_failed = attempt.answer.failure().is_some();
            // A client whose requests fail only on the plane that is being left would make the
            // other plane look better.
            let is_left_out = has_failed
                && !is_evidence
                && self.relieved == Some(attempt.plane)
                && !mutants::active(Mutant::M145OneClientRelieves);
            if let Some(plane) = self.planes[attempt.plane].as_ref().filter(|_| !is_left_out) {
                let tally = match self.traffic.planes.get_mut(plane) {
                    Some(tally) => tally,
                    None => self.traffic.planes.entry(plane.clone()).or_default(),
                };
                tally.count((!has_failed).then_some(attempt.wait));
            }
        }
    }

    fn add_totals(&mut self, now: Moment, request: &Request, weight: Weight) {
        self.first_request.get_or_insert(now);
        let for_user = request.failure();
        let on_plane = request.answers(request.plane).next();
        let failure = on_plane.and_then(Answer::failure).or(for_user);
        let (has_failed, is_unsaved) = (failure.is_some(), for_user.is_some());
        let is_saved = u64::from(has_failed && !is_unsaved);
        let totals = &mut self.totals;
        totals.users.count(is_unsaved);
        if let Some(first) = request.attempts().next().filter(|_| !request.is_connection) {
            let waited_us = u64::try_from(first.wait.as_micros()).unwrap_or(u64::MAX);
            totals.waited_us = totals.waited_us.saturating_add(waited_us);
        }
        totals.saved += is_saved;
        totals.of_few_clients += u64::from(is_unsaved && weight == Weight::OfFewClients);
        if is_unsaved && weight != Weight::Nothing {
            self.failing.insert(now, request.client);
        }
        // A sample that the other plane has served says nothing about the user's own.
        if weight != Weight::Evidence || (on_plane.is_none() && !has_failed) {
            return;
        }
        totals.plane.count(has_failed);
        totals.unsaved += u64::from(is_unsaved);
        if request.is_write {
            totals.writes.count(has_failed);
            totals.writes_saved += is_saved;
            self.writes[request.plane].count(now, is_unsaved);
        }
        let route = self.routes.route_of(request);
        route.outcomes[request.plane].count(now, is_unsaved);
        if route.watch(now, has_failed) {
            totals.paths.count(has_failed);
            totals.paths_saved += is_saved;
        }
        let is_page = |it: &Attempt| it.answer == Answer::Maintenance && it.status == Some(503);
        totals.maintenance += u64::from(request.attempts().any(is_page));
        if let Some(kind) = failure {
            totals.count_kind(kind);
        }
    }

    /// Records whether a page that this gateway has checked passed on the accused plane, and on the
    /// other one.
    pub fn add_check(&mut self, asked: &PagesToCheck, passed: [bool; 2]) {
        let plane = self.planes.iter().position(|it| it.as_ref() == Some(&asked.plane));
        let Some(plane) = plane.filter(|_| asked.epoch == self.traffic.epoch) else { return };
        self.has_checked = true;
        self.checks.take_if(|checks| checks.plane != plane);
        let checks =
            &mut self.checks.get_or_insert(PageChecks { plane, results: VecDeque::new() }).results;
        checks.truncate(limits::PAGE_CHECKS - 1);
        checks.push_front(passed.map(|it| if it { Outcome::Passed } else { Outcome::Failed }));
    }

    /// Forgets the checks of pages, because no controller asks for them any more.
    pub fn end_checks(&mut self) {
        self.checks = None;
    }

    /// Returns the counts of each plane in the current epoch.
    pub const fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// Returns an observation for each plane with recent users, if the group has `max_errors`.
    pub fn observe(&mut self, now: Moment) -> Vec<Observation> {
        let epoch = self.traffic.epoch;
        let experiments = self.experiments.iter_mut().zip(&self.planes);
        experiments
            .filter_map(|(it, plane)| it.as_mut()?.observe(now, plane.as_ref()?, epoch))
            .collect()
    }

    /// Returns the plane on which more than `max_errors` of the requests fail, if there is one.
    pub fn sampled_plane(&self) -> Option<&PlaneName> {
        let is_running =
            |it: &Option<Box<Experiment>>| it.as_ref().is_some_and(|it| it.is_running());
        self.planes[self.experiments.iter().position(is_running)?].as_ref()
    }

    /// Returns the report for the controllers, or `None` if there is nothing to tell.
    pub fn report(&self, now: Moment) -> Option<ServedReport> {
        let checked = self.page_results();
        let failing_pages = self.sampled_plane().map(|plane| PagesToCheck {
            plane: plane.clone(),
            epoch: self.traffic.epoch,
            pages: self.routes.failing_pages(),
        });
        (self.first_request.is_some() || self.has_checked).then(|| ServedReport {
            totals: self.totals,
            counted_ms: self.first_request.map_or(0, |at| whole_ms(now.since(at))),
            spread: self.worst.spread(),
            broken_routes: self.routes.broken(now),
            changed: self.routes.changed(now),
            failing_clients: self.failing.at(now),
            outcomes: Outcomes {
                writes: self.writes.map(|it| it.latest),
                paths: self.routes.outcomes(self.has_users),
            },
            failing_pages: failing_pages.filter(|it| !it.pages.is_empty()),
            checked,
        })
    }

    fn page_results(&self) -> Option<PageResults> {
        let checks = self.checks.as_ref()?;
        let mut results = Results::default();
        for [here, there] in &checks.results {
            results.here += Count::from(*here);
            results.there += Count::from(*there);
        }
        Some(PageResults {
            plane: self.planes[checks.plane].clone()?,
            epoch: self.traffic.epoch,
            results,
        })
    }

    /// Returns the usual answers of up to `most` routes, for other gateways.
    pub fn usual_routes(&self, now: Moment, most: usize) -> Vec<UsualRoute> {
        self.routes.shared(now, most)
    }

    /// Takes over the usual answers that other gateways have learned more recently.
    pub fn adopt(&mut self, now: Moment, routes: &[UsualRoute]) {
        self.routes.adopt(now, routes);
    }
}
