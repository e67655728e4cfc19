//! One gateway's record of what a group's users got.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{DrillId, Epoch, Moment, PlaneName, RouteEntry, whole_ms};

use super::limits;
use super::report::{PageResults, PagesToCheck, ServedReport};
use super::tally::Traffic;
use super::totals::{FailureKind, UserTotals};
use super::usual::{Judgement, Response, RouteName, Usual, UsualRoute};
use super::worst_client::{Fingerprints, WorstClient};
use crate::experiment::{self, Arm, Count, Experiment, Observation, Outcome, Plan, Results};

/// How a plane answered one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A status below 300, or 304. For a connection, any first response that is no HTTP 5xx.
    Success,
    Redirect,
    /// A 4xx status.
    Refusal,
    /// A 5xx status that is not in `retry_statuses`, such as that of a maintenance page. It fails
    /// users, but is no reason to leave a plane.
    Maintenance,
    Failed(FailureKind),
}

impl Answer {
    /// Classifies the status of a complete response.
    pub fn of_status(status: u16, retry_statuses: &[u16]) -> Self {
        match status {
            ..300 | 304 => Self::Success,
            _ if retry_statuses.contains(&status) => Self::Failed(FailureKind::ServerError),
            300..400 => Self::Redirect,
            400..500 => Self::Refusal,
            500.. => Self::Maintenance,
        }
    }

    const fn failure(self) -> Option<FailureKind> {
        match self {
            Self::Success | Self::Redirect | Self::Refusal => None,
            Self::Maintenance => Some(FailureKind::ServerError),
            Self::Failed(kind) => Some(kind),
        }
    }

    const fn outcome(self) -> Outcome {
        match self {
            Self::Success => Outcome::Passed,
            Self::Redirect | Self::Refusal | Self::Maintenance => Outcome::Rejected,
            Self::Failed(_) => Outcome::Failed,
        }
    }
}

/// One request to one plane.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    /// See [`plane_index`].
    pub plane: usize,
    pub answer: Answer,
    /// The time until the response began.
    pub wait: Duration,
}

/// A user's request or connection that has ended.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    pub epoch: Epoch,
    /// The plane that the user is sent to.
    pub plane: usize,
    /// A hash of the client's address.
    pub client: u64,
    /// A hash of the host, the pattern of the path, and `is_write`. All gateways compute the same.
    pub route: u32,
    /// A hash of the whole URL.
    pub url: u64,
    /// A hash of everything that a client could change to provoke an error.
    pub fingerprint: u64,
    pub is_write: bool,
    /// Whether it is a TCP connection. In some protocols, no server ever responds.
    pub is_connection: bool,
    /// Whether a drill has failed it. The answer to a delayed request is the plane's own.
    pub is_injected: bool,
    pub plan: Plan,
    /// In the order in which they ended.
    pub attempts: [Option<Attempt>; 3],
    /// The plane whose response the user got.
    pub served_by: Option<usize>,
    /// Whether the gateway failed it, for example for lack of a lease, or by cutting it.
    pub is_dropped: bool,
}

impl Request {
    pub fn add(&mut self, attempt: Attempt) {
        if let Some(free) = self.attempts.iter_mut().find(|it| it.is_none()) {
            *free = Some(attempt);
        }
    }

    /// Returns the attempt whose response the user got.
    pub fn delivered(&mut self) -> Option<&mut Attempt> {
        let plane = self.served_by?;
        self.attempts.iter_mut().flatten().rfind(|it| it.plane == plane)
    }

    fn answers(&self, plane: usize) -> impl Iterator<Item = Answer> {
        self.attempts.iter().flatten().filter(move |it| it.plane == plane).map(|it| it.answer)
    }

    fn fails_anywhere(&self) -> bool {
        self.attempts.iter().flatten().any(|it| it.answer.failure().is_some())
    }

    /// Returns how the request failed for its user.
    fn failure(&self) -> Option<FailureKind> {
        let answer = match self.served_by {
            _ if self.is_dropped => return Some(FailureKind::NoResponse),
            Some(plane) => self.answers(plane).last(),
            None => self.attempts.iter().flatten().last().map(|it| it.answer),
        };
        answer.and_then(Answer::failure)
    }
}

/// Returns a plane's position in the order of the planes' names, on which all gateways agree.
pub fn plane_index(entry: &RouteEntry, plane: &PlaneName) -> usize {
    usize::from(entry.upstream.keys().next() != Some(plane))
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
    seed: u64,
    totals: UserTotals,
    first_request: Option<Moment>,
    usual: Usual,
    worst: Box<WorstClient>,
    served: Fingerprints,
    checks: Option<(usize, VecDeque<PageCheck>)>,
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
            seed,
            totals: UserTotals::default(),
            first_request: None,
            usual: Usual::default(),
            worst: Box::default(),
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
        for plane in [0, 1].into_iter().filter(|it| has_users[*it] != self.has_users[*it]) {
            self.usual.begin_again(plane);
        }
        self.has_users = has_users;
        let is_split = entry.share > 0 && !entry.counts();
        self.usual.set_homes([0, 1].map(|plane| plane == active || is_split));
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

    /// Judges and counts a request. `name` is called at most once, and only if the request failed.
    pub fn add(&mut self, now: Moment, mut request: Request, name: impl FnOnce() -> RouteName) {
        if request.attempts[0].is_none() && !request.is_dropped {
            return;
        }
        self.mark_unusual(now, &mut request);
        let is_evidence = self.is_evidence(now, &request);
        if request.epoch == self.traffic.epoch {
            self.add_traffic(&request, is_evidence);
            if is_evidence
                && !request.is_connection
                && let Some(experiment) = self.experiment(now, request.plane)
            {
                experiment.record(now, &in_experiment(&request));
            }
        }
        if !request.is_injected {
            self.add_totals(now, &request, is_evidence, name);
        } else if is_evidence {
            // The drill needs a second point of view on these pages too.
            self.usual.name_failure(request.route, name);
        }
    }

    /// Turns the answers that differ clearly from the route's usual ones into failures.
    fn mark_unusual(&mut self, now: Moment, request: &mut Request) {
        let Request { route, url, fingerprint, .. } = *request;
        for attempt in request.attempts.iter_mut().flatten() {
            if attempt.answer.failure().is_some() {
                continue;
            }
            let is_success = attempt.answer == Answer::Success;
            if is_success && attempt.plane == request.plane {
                self.served.insert(url);
                self.served.insert(fingerprint);
            }
            let url_has_worked = is_success || self.served.contains(url);
            let response = Response { route, plane: attempt.plane, is_success, url_has_worked };
            let Judgement { is_unusual, earlier } = self.usual.judge(now, response);
            if is_unusual && !mutants::active(Mutant::M146AnyStatusServes) {
                attempt.answer = Answer::Failed(FailureKind::Unusual);
            }
            self.totals.users.failed += u64::from(earlier);
        }
    }

    fn is_evidence(&mut self, now: Moment, request: &Request) -> bool {
        if !request.fails_anywhere() && !request.is_dropped {
            return self.worst.admits_served(request.client);
        }
        if request.is_connection && !self.usual.works(request.route) {
            return false;
        }
        let has_worked = self.served.contains(request.fingerprint)
            || self.usual.works_only_elsewhere(request.route, request.plane);
        self.worst.admits_failed(now, request.client, has_worked)
    }

    fn add_traffic(&mut self, request: &Request, is_evidence: bool) {
        for attempt in request.attempts.iter().flatten() {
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

    fn add_totals(
        &mut self,
        now: Moment,
        request: &Request,
        is_evidence: bool,
        name: impl FnOnce() -> RouteName,
    ) {
        self.first_request.get_or_insert(now);
        let for_user = request.failure();
        let on_plane = request.answers(request.plane).next();
        let failure = on_plane.and_then(Answer::failure).or(for_user);
        let totals = &mut self.totals;
        totals.users.count(for_user.is_some());
        if let Some(first) = request.attempts[0].filter(|_| !request.is_connection) {
            let waited_us = u64::try_from(first.wait.as_micros()).unwrap_or(u64::MAX);
            totals.waited_us = totals.waited_us.saturating_add(waited_us);
        }
        totals.saved += u64::from(failure.is_some() && for_user.is_none());
        // A sample that the other plane has served says nothing about the user's own.
        if !is_evidence || (on_plane.is_none() && failure.is_none()) {
            return;
        }
        let has_failed = failure.is_some();
        totals.plane.count(has_failed);
        totals.unsaved += u64::from(for_user.is_some());
        if request.is_write {
            totals.writes.count(has_failed);
        }
        if self.usual.watch(now, request.route, has_failed, name) {
            totals.paths.count(has_failed);
        }
        if let Some(kind) = failure {
            totals.kinds[kind as usize] += 1;
        }
    }

    /// Records whether a page that this gateway has checked passed on the accused plane, and on the
    /// other one.
    pub fn add_check(&mut self, asked: &PagesToCheck, passed: [bool; 2]) {
        let plane = self.planes.iter().position(|it| it.as_ref() == Some(&asked.plane));
        let Some(plane) = plane.filter(|_| asked.epoch == self.traffic.epoch) else { return };
        self.has_checked = true;
        self.checks.take_if(|(checked, _)| *checked != plane);
        let (_, checks) = self.checks.get_or_insert_with(|| (plane, VecDeque::new()));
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
            pages: self.usual.failing_pages(),
        });
        (self.first_request.is_some() || self.has_checked).then(|| ServedReport {
            totals: self.totals,
            counted_ms: self.first_request.map_or(0, |at| whole_ms(now.since(at))),
            spread: self.worst.spread(),
            broken_routes: self.usual.broken_routes(now),
            failing_pages: failing_pages.filter(|it| !it.pages.is_empty()),
            checked,
        })
    }

    fn page_results(&self) -> Option<PageResults> {
        let (plane, checks) = self.checks.as_ref()?;
        let mut results = Results::default();
        for [here, there] in checks {
            results.here += Count::from(*here);
            results.there += Count::from(*there);
        }
        Some(PageResults {
            plane: self.planes[*plane].clone()?,
            epoch: self.traffic.epoch,
            results,
        })
    }

    /// Returns the usual answers of up to `most` routes, for other gateways.
    pub fn usual_routes(&self, now: Moment, most: usize) -> Vec<UsualRoute> {
        self.usual.shared(now, most)
    }

    /// Takes over the usual answers that other gateways have learned more recently.
    pub fn adopt(&mut self, now: Moment, routes: &[UsualRoute]) {
        self.usual.adopt(now, routes);
    }
}

fn in_experiment(request: &Request) -> experiment::Request {
    let mut here = request.answers(request.plane).map(Answer::outcome);
    let there = request.answers(1 - request.plane).next().map(Answer::outcome);
    let (first, control) = (here.next(), here.next());
    let is_diverted = request.plan.arm == Some(Arm::There);
    experiment::Request { plan: request.plan, here: first.filter(|_| !is_diverted), control, there }
}
