//! Schedules the probes of one observer and evaluates their results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    CheckName, Collect as _, Endpoint, HealthState, Moment, PlaneName, ProbeFault, ProbeId,
    ProbeOrder, ProbeResult, ServiceName, StatePair,
};
use serde::{Deserialize, Serialize};

use super::distance::PlaneDistances;
use super::layout::{Layout, ProbeCriteria};
use super::seen::CheckSeen;
use super::target::Target;
use super::{CheckState, Service, evaluate};

/// The changes that a probe result caused. Lists are sorted by service name and have no duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Services whose report changed.
    pub reports: Vec<ServiceName>,
    /// The (service, plane) pairs that became suspect.
    pub suspects: Vec<(ServiceName, usize)>,
    /// The (service, plane) pairs that stopped being suspect.
    pub cleared: Vec<(ServiceName, usize)>,
    /// Services that use the probed target, and whose health votes may therefore have changed.
    pub results: Vec<ServiceName>,
    /// If the result only repeats the previous one, the start time of that previous probe. Votes in
    /// confirmation rounds that were seen by that time are unchanged.
    pub no_news_since: Option<Moment>,
    /// Whether a reference target was probed, in which case `isolated` may have changed.
    pub reference: bool,
}

/// The last reported state of a service on one plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ReportedHealth {
    state: HealthState,
    suspect: bool,
}

/// Schedules probes, and derives reports, suspects, health votes (ballots) and isolation from their
/// results.
///
/// Equal checks of one endpoint share a probe. A target normally has one probe in flight. A second
/// one may start if a confirmation round (question) needs a probe that began after it. A probe
/// without a result after its timeout, [`super::limits::TRAVEL`] and
/// [`super::limits::RESULT_GRACE`] is abandoned and counts as neither success nor failure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Prober {
    seed: u64,
    last_id: u64,
    layout: Arc<Layout>,
    /// The state of each target, in the order of `layout.specs`.
    targets: Vec<Target>,
    /// One entry per target, ordered by its `due` time.
    queue: BTreeSet<(Moment, usize)>,
    in_flight: BTreeMap<ProbeId, usize>,
    /// Indexed by service, then by plane.
    known: Vec<[ReportedHealth; 2]>,
    reports: BTreeMap<ServiceName, StatePair>,
    suspects: BTreeMap<ServiceName, [bool; 2]>,
    /// Targets whose checks are unknown because their probes cannot run.
    unmade: BTreeSet<usize>,
    #[serde(default)]
    distances: PlaneDistances,
    /// Targets that an abandoned probe has changed since the last call of `given_up`, each with its
    /// earlier check state and `failing` flag.
    #[serde(skip)]
    given_up: Vec<(usize, (CheckState, bool))>,
}

impl Prober {
    /// Creates a prober that is idle until configured. The seed determines the timing of probes.
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            last_id: 0,
            layout: Arc::default(),
            targets: Vec::new(),
            queue: BTreeSet::new(),
            in_flight: BTreeMap::new(),
            known: Vec::new(),
            reports: BTreeMap::new(),
            suspects: BTreeMap::new(),
            unmade: BTreeSet::new(),
            distances: PlaneDistances::default(),
            given_up: Vec::new(),
        }
    }

    /// Replaces the set of targets. A target that remains with the same thresholds keeps its state,
    /// and a new one starts as unknown. `references` are probed over TCP every
    /// `reference_interval`, which is also their timeout.
    pub fn configure(
        &mut self,
        now: Moment,
        planes: &[PlaneName; 2],
        services: &BTreeMap<ServiceName, Service>,
        references: &[Endpoint],
        reference_interval: Duration,
    ) {
        let layout = Layout::new(planes, services, references, reference_interval);
        let mut kept: BTreeMap<ProbeCriteria, VecDeque<Target>> = BTreeMap::new();
        for (spec, target) in self.layout.specs.iter().zip(std::mem::take(&mut self.targets)) {
            kept.entry(spec.judged.clone()).or_default().push_back(target);
        }
        self.targets = layout
            .specs
            .iter()
            .map(|spec| {
                let target = kept.get_mut(&spec.judged).and_then(VecDeque::pop_front);
                let Some(mut target) = target else { return Target::new(self.seed, now, spec) };
                if target.in_flight.is_none() {
                    target.due = target.due.min(now + spec.interval);
                }
                target
            })
            .collect();
        self.queue = self.targets.iter().enumerate().map(|(n, t)| (t.due, n)).collect_set();
        let flying = self.targets.iter().enumerate();
        let ids = |t: &Target| t.in_flight.map(|flight| flight.id).into_iter().chain(t.older);
        self.in_flight = flying.flat_map(|(n, t)| ids(t).map(move |id| (id, n))).collect_map();
        let unmade = self.targets.iter().enumerate().filter(|(_, t)| t.cannot_run);
        self.unmade = unmade.map(|(number, _)| number).collect_set();
        self.given_up.clear();
        self.layout = Arc::new(layout);
        self.recompute_reports();
    }

    /// Sets, for each plane, the reference targets whose round-trip time is used as the distance to
    /// that plane.
    pub fn locate_planes(&mut self, landmarks: [Vec<Endpoint>; 2]) {
        self.distances.set_landmarks(landmarks);
    }

    fn recompute_reports(&mut self) {
        self.reports.clear();
        self.suspects.clear();
        self.known.clear();
        for (place, service) in self.layout.services.iter().enumerate() {
            let known = [0, 1].map(|plane| self.judge(place, plane));
            self.known.push(known);
            self.reports.insert(service.name.clone(), StatePair(known.map(|k| k.state)));
            let suspect = known.map(|k| k.suspect);
            if suspect != [false; 2] {
                self.suspects.insert(service.name.clone(), suspect);
            }
        }
    }

    /// Returns the time at which `poll` next has work, or [`Moment::NEVER`] if there are no
    /// targets.
    pub fn next_due(&self) -> Moment {
        self.queue.first().map_or(Moment::NEVER, |(due, _)| *due)
    }

    /// Returns the next probe that is due. Call it until it returns `None`.
    pub fn poll(&mut self, now: Moment) -> Option<ProbeOrder> {
        while let Some((due, number)) = self.queue.first().copied() {
            if due > now {
                return None;
            }
            let spec = &self.layout.specs[number];
            let target = &mut self.targets[number];
            if target.is_overdue(now) {
                let before = (target.check_state(), target.failing());
                let lost = target.in_flight.take().map(|flight| flight.id);
                for id in lost.into_iter().chain(target.older.take()) {
                    self.in_flight.remove(&id);
                }
                let why = "its result did not arrive in time".to_owned();
                target.record_not_run(now, ProbeFault::NotProbed(why));
                if target.cannot_run {
                    self.unmade.insert(number);
                }
                if before != (target.check_state(), target.failing()) {
                    self.given_up.push((number, before));
                }
                let next = target.next_start(now, &self.layout, spec, Some(Duration::ZERO));
                self.schedule(number, next);
                continue;
            }
            self.last_id += 1;
            let id = ProbeId(self.last_id);
            let connection = target.choose_connection(now, spec);
            let give_up = target.start(now, id, spec);
            let target = match self.layout.users[number].first() {
                Some((_, plane)) => self.distances.adjusted(&spec.judged.target, *plane),
                None => Arc::clone(&spec.judged.target),
            };
            let order = ProbeOrder { id, target, connection };
            self.in_flight.insert(id, number);
            self.schedule(number, give_up);
            return Some(order);
        }
        None
    }

    /// Takes the changes that abandoned probes caused. Call it after `poll`.
    pub fn given_up(&mut self) -> Changes {
        let mut changes = Changes::default();
        if self.given_up.is_empty() {
            return changes;
        }
        let layout = Arc::clone(&self.layout);
        for (number, before) in std::mem::take(&mut self.given_up) {
            self.propagate_to_services(&layout, number, before, &mut changes);
        }
        changes
    }

    fn schedule(&mut self, number: usize, due: Moment) {
        let target = &mut self.targets[number];
        self.queue.remove(&(target.due, number));
        target.due = due;
        self.queue.insert((due, number));
    }

    /// Returns the (service, plane) indexes whose response time the in-flight probe `id` measures.
    /// Services are indexed in name order.
    pub fn timed_by(&self, id: ProbeId) -> impl Iterator<Item = (usize, usize)> {
        let layout = &self.layout;
        self.in_flight.get(&id).into_iter().flat_map(move |number| {
            layout.users[*number].iter().copied().filter(move |(place, plane)| {
                let service = &layout.services[*place];
                service.timed.is_some_and(|check| service.checks[check].1[*plane] == Some(*number))
            })
        })
    }

    /// Processes a probe result, unless the probe was abandoned or superseded. The cost is
    /// proportional to the number of services that use the target.
    pub fn on_result(&mut self, now: Moment, result: ProbeResult) -> Changes {
        let mut changes = Changes::default();
        let Some(number) = self.in_flight.remove(&result.id) else { return changes };
        let layout = Arc::clone(&self.layout);
        let spec = &layout.specs[number];
        let target = &mut self.targets[number];
        let judged = !matches!(result.outcome, Err(ProbeFault::NotProbed(_)));
        let took = judged.then_some(result.timings.total);
        let is_reference = layout.references.binary_search(&number).is_ok();
        if is_reference {
            self.distances.on_reference(&spec.judged.target.endpoint, &result);
        }
        let newest = target.in_flight.is_some_and(|flight| flight.id == result.id);
        let before = (target.check_state(), target.failing());
        let began = target.newest();
        target.finish(now, spec, result);
        let after = (target.check_state(), target.failing());
        if target.cannot_run {
            self.unmade.insert(number);
        } else {
            self.unmade.remove(&number);
        }
        if newest {
            // The newer result supersedes an older probe that is still in flight.
            if let Some(older) = target.older.take() {
                self.in_flight.remove(&older);
            }
            let next = target.next_start(now, &layout, spec, took);
            self.schedule(number, next);
        }
        if !judged && before == after {
            return changes;
        }
        changes.reference = judged && is_reference;
        changes.no_news_since = began.filter(|_| before == after);
        self.propagate_to_services(&layout, number, before, &mut changes);
        changes
    }

    /// Re-evaluates the services that use a target, after one of its probes ended or was abandoned.
    fn propagate_to_services(
        &mut self,
        layout: &Layout,
        number: usize,
        before: (CheckState, bool),
        changes: &mut Changes,
    ) {
        let target = &self.targets[number];
        let changed = before != (target.check_state(), target.failing());
        for (place, plane) in &layout.users[number] {
            let name = &layout.services[*place].name;
            if changes.results.last() != Some(name) {
                changes.results.push(name.clone());
            }
            if changed {
                self.update(layout, *place, *plane, changes);
            }
        }
    }

    fn update(&mut self, layout: &Layout, place: usize, plane: usize, changes: &mut Changes) {
        let name = &layout.services[place].name;
        let is = self.judge(place, plane);
        let was = std::mem::replace(&mut self.known[place][plane], is);
        let [first, second] = self.known[place];
        if was.state != is.state {
            self.reports.insert(name.clone(), StatePair([first.state, second.state]));
            if changes.reports.last() != Some(name) {
                changes.reports.push(name.clone());
            }
        }
        if was.suspect == is.suspect {
            return;
        }
        let list = if is.suspect { &mut changes.suspects } else { &mut changes.cleared };
        list.push((name.clone(), plane));
        if first.suspect || second.suspect {
            self.suspects.insert(name.clone(), [first.suspect, second.suspect]);
        } else {
            self.suspects.remove(name);
        }
    }

    fn judge(&self, place: usize, plane: usize) -> ReportedHealth {
        let service = &self.layout.services[place];
        let targets =
            || service.checks.iter().map(|(_, numbers)| numbers[plane].map(|n| &self.targets[n]));
        let checks = targets().map(|t| t.map_or(CheckState::Unknown, Target::check_state));
        let state = evaluate(service.require, checks);
        let failing = targets().flatten().any(Target::failing);
        let against = matches!(state, HealthState::Degraded | HealthState::Down);
        ReportedHealth { state, suspect: failing || against }
    }

    /// Probes the targets of `services` as soon as their `fast_interval` allows, because there is a
    /// sign that they may have failed. A target with a probe in flight is probed again after that
    /// probe ends.
    pub fn hasten(&mut self, now: Moment, services: &BTreeSet<ServiceName>) {
        self.hasten_services(now, services, false);
    }

    /// Like `hasten`, but for a confirmation round that was just seen, and including the reference
    /// targets. A probe in flight began too early to count for the round, so a new one starts in
    /// parallel.
    pub fn question(&mut self, now: Moment, services: &BTreeSet<ServiceName>) {
        self.hasten_services(now, services, true);
        let layout = Arc::clone(&self.layout);
        for number in &layout.references {
            self.hasten_target(now, *number, true);
        }
    }

    fn hasten_services(&mut self, now: Moment, services: &BTreeSet<ServiceName>, beside: bool) {
        let layout = Arc::clone(&self.layout);
        for place in services.iter().filter_map(|name| layout.service(name)) {
            for number in layout.targets_of(place) {
                self.hasten_target(now, number, beside);
            }
        }
    }

    fn hasten_target(&mut self, now: Moment, number: usize, beside: bool) {
        let target = &mut self.targets[number];
        let flies = target.in_flight.is_some();
        target.hastened |= flies;
        // Others may have found that the listener refuses, which an old connection would not show.
        target.reconnect_at = now;
        let soonest = target.earliest_start(now, &self.layout.specs[number]);
        if soonest < target.due && (!flies || (beside && target.needs_parallel_probe(now))) {
            self.schedule(number, soonest);
        }
    }

    /// Returns up to `most` checks that cannot run, as (service, plane, check, details).
    pub fn unmade(
        &self,
        now: Moment,
        most: usize,
    ) -> Vec<(&ServiceName, usize, &CheckName, CheckSeen)> {
        let layout = &self.layout;
        let of = |number: &usize| {
            let (number, seen) = (*number, self.targets[*number].seen(&layout.specs[*number], now));
            layout.users[number].iter().flat_map(move |(place, plane)| {
                let service = &layout.services[*place];
                let plane = *plane;
                let seen = seen.clone();
                let checks = service.checks.iter().filter(move |(_, at)| at[plane] == Some(number));
                checks.map(move |(check, _)| (&service.name, plane, check, seen.clone()))
            })
        };
        self.unmade.iter().flat_map(of).take(most).collect()
    }

    /// Returns the debounced state of every configured service.
    pub fn reports(&self) -> &BTreeMap<ServiceName, StatePair> {
        &self.reports
    }

    /// Returns the suspect services, with a flag for each plane. A service is suspect if the latest
    /// probe of one of its checks failed, or if it is reported as down or degraded.
    pub fn suspects(&self) -> &BTreeMap<ServiceName, [bool; 2]> {
        &self.suspects
    }

    /// Returns this observer's health vote in a confirmation round that it saw at `seen`, or `None`
    /// if the service is not probed. A check counts as up or down only if its latest finished probe
    /// began at or after `seen` and agrees with the debounced state. Otherwise it is unknown.
    pub fn ballot(&self, service: &ServiceName, seen: Moment) -> Option<StatePair> {
        let service = &self.layout.services[self.layout.service(service)?];
        let state = |plane: usize| {
            let checks = service.checks.iter().map(|(_, numbers)| {
                let target = numbers[plane].map(|number| &self.targets[number]);
                target.map_or(CheckState::Unknown, |target| target.check_state_since(seen))
            });
            evaluate(service.require, checks)
        };
        Some(StatePair([state(0), state(1)]))
    }

    /// Returns whether this observer is cut off from the network, judging by the latest finished
    /// probe of each reference target. Probes that began before `seen` do not count. The result is
    /// `true` if all failed, `false` if one passed or there are no reference targets, and otherwise
    /// `None`.
    pub fn isolated(&self, seen: Option<Moment>) -> Option<bool> {
        let mut all_known = true;
        for number in &self.layout.references {
            match self.targets[*number].passed_since(seen) {
                Some(true) => return Some(false),
                Some(false) => {}
                None => all_known = false,
            }
        }
        all_known.then_some(!self.layout.references.is_empty())
    }

    /// Returns the details of each check of a service, by plane, or `None` for an unknown service.
    pub fn seen(
        &self,
        service: &ServiceName,
        now: Moment,
    ) -> Option<[BTreeMap<CheckName, CheckSeen>; 2]> {
        let service = &self.layout.services[self.layout.service(service)?];
        Some([0, 1].map(|plane| {
            let seen = service.checks.iter().filter_map(|(name, numbers)| {
                let number = numbers[plane]?;
                let seen = self.targets[number].seen(&self.layout.specs[number], now);
                Some((name.clone(), seen))
            });
            seen.collect_map()
        }))
    }

    /// Returns a description of each check of a service, by plane, or `None` for an unknown
    /// service.
    pub fn describe(&self, service: &ServiceName) -> Option<[BTreeMap<CheckName, String>; 2]> {
        let service = &self.layout.services[self.layout.service(service)?];
        Some([0, 1].map(|plane| {
            let words = service.checks.iter().map(|(name, numbers)| {
                let known = numbers[plane].map_or_else(
                    || "unknown: no target on this plane".to_owned(),
                    |number| self.targets[number].describe(&self.layout.specs[number]),
                );
                (name.clone(), known)
            });
            words.collect_map()
        }))
    }
}

#[cfg(test)]
mod tests;
