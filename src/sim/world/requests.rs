//! Sends the users' HTTP requests through the gateways to the planes, and records what they
//! received.

use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Mode, WhenSlow};
use biplane_model::{GroupName, Moment};

use super::env::Env;
use super::event::Event;
use super::gateways::Gateways;
use super::processes::Processes;
use crate::cluster::group;
use crate::gateway::Served;
use crate::gateway::http::Attempt;
use crate::outages::{Cure, Fate, Outage, Received, Symptom};
use crate::paths::Via;
use crate::plane::{Planes, ServiceState};
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::service::{Cause, Quality, ServiceLevel};
use crate::workload::{ALL, GROUP, Sender, Workload};

/// Interval between two batches of requests.
const BATCH: Micros = 100 * MS;
/// The percentage of errors that counts as an outage in a group without `max_errors`.
const NOTICEABLE_ERRORS: u8 = 5;

/// The users of one run.
#[derive(Clone, Debug)]
pub(super) struct Requests {
    workload: Workload,
    group: GroupName,
    rng: Rng,
    /// The index of the plane in the newest published route.
    active: usize,
    outage: Option<Outage>,
    cure: Option<Cure>,
}

impl Requests {
    /// Starts the users, if the run has any.
    pub(super) fn start(env: &mut Env, gateways: &mut Gateways) -> Option<Box<Self>> {
        let workload = env.params.workload?;
        gateways.all.iter_mut().for_each(|gateway| gateway.proxies_http = true);
        env.queue.put(0, Event::RequestsTick);
        env.counts.users.runs = 1;
        let rng = Rng::stream(env.params.seed, Stream::UserRequests);
        Some(Box::new(Self {
            workload,
            group: group(GROUP),
            rng,
            active: 0,
            outage: None,
            cure: None,
        }))
    }

    pub(super) fn tick(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &mut Planes,
        gateways: &mut Gateways,
    ) {
        env.queue.put(env.now + BATCH, Event::RequestsTick);
        let views = processes.nodes.iter().filter_map(|node| node.view.as_deref());
        let view = views.max_by_key(|view| view.applied);
        if let Some(view) = view {
            self.follow_route(env, view);
        }
        let received = self.send_batch(env.now, planes, gateways);
        env.trace.digest.word((received.failed << 32) | received.answered);
        let level = self.service_level(env.now, planes, gateways);
        let mut routes = gateways.all.iter().filter(|it| it.up).filter_map(|it| it.http.as_ref());
        if let Some(cure) = &mut self.cure
            && routes.all(|route| route.active() == self.active)
        {
            cure.received += received;
            cure.checked += BATCH;
        }
        if self.cure.as_ref().is_some_and(Cure::is_checked) {
            self.end_cure(env);
        }
        self.follow_outage(env, planes, view, &level, received);
        env.book.service.push(level);
    }

    /// Counts the outage and the cure that are still open.
    pub(super) fn end(&mut self, env: &mut Env) {
        self.end_cure(env);
        if let Some(outage) = self.outage.take() {
            env.counts.users.count(outage.symptom, outage.excuse());
        }
    }

    fn end_cure(&mut self, env: &mut Env) {
        if let Some(cure) = self.cure.take() {
            env.counts.users.count(cure.outage.symptom, cure.fate());
        }
    }

    fn send_batch(
        &mut self,
        now: Micros,
        planes: &mut Planes,
        gateways: &mut Gateways,
    ) -> Received {
        let Self { workload, group, rng, .. } = self;
        let served = [0, 1].map(|plane| planes.served(group, plane));
        let mut received = Received::default();
        let mut attempts = [0; 2];
        for (which, gateway) in gateways.all.iter_mut().enumerate().filter(|(_, it)| it.up) {
            let Some(route) = &mut gateway.http else { continue };
            let mut in_batch = |rate: u64| (rate * BATCH + rng.below(SECOND)) / SECOND;
            let users = in_batch(workload.rate * planes.partial.load / 100);
            for nth in 0..users + in_batch(planes.partial.provocations) {
                let request =
                    if nth < users { workload.request(rng) } else { workload.provocation(rng) };
                let send = |plane: usize, rng: &mut Rng| {
                    let Some(plane) = planes.paths.user_arrives(Via::Gateway(which), plane) else {
                        return Attempt::Refused;
                    };
                    attempts[plane] += 1;
                    match served[plane] {
                        Served::After(_)
                            if planes.partial.fails(plane, workload, &request, rng) =>
                        {
                            Attempt::ServerError
                        }
                        Served::After(_) if planes.partial.lacks(plane, &request) => {
                            Attempt::NotFound
                        }
                        Served::After(usual) => {
                            let more = planes.partial.delay(plane) + planes.partial.queue(plane);
                            let mean = micros(usual) + more;
                            let wait = rng.between(mean / 2, mean * 3 / 2);
                            Attempt::Answered(Duration::from_micros(wait))
                        }
                        Served::Failed if planes.states(plane).contains(&ServiceState::Dead) => {
                            Attempt::Refused
                        }
                        Served::Failed => Attempt::ServerError,
                    }
                };
                match route.forward(Moment::from_micros(now), &request, rng, send) {
                    _ if request.sender == Sender::Provoker => {}
                    Attempt::Answered(wait) => {
                        received += Received { answered: 1, failed: 0, waited: micros(wait) };
                    }
                    Attempt::ServerError | Attempt::NotFound | Attempt::Refused => {
                        received.failed += 1
                    }
                }
            }
        }
        (0..2).for_each(|plane| planes.partial.carry(plane, attempts[plane] * SECOND / BATCH));
        received
    }

    fn service_level(&self, at: Micros, planes: &Planes, gateways: &Gateways) -> ServiceLevel {
        let Self { workload, group, .. } = self;
        let partial = &planes.partial;
        let running = gateways.all.iter().filter(|it| it.up).count() as u64;
        let load = running * workload.rate * partial.load / 100;
        let of_writes = |share: u64| share * u64::from(workload.writes) / 100;
        let unreachable =
            Quality { failing: ALL, failing_safe: ALL, failing_writes: of_writes(ALL), wait: 0 };
        let qualities = [0, 1].map(|plane| match planes.served(group, plane) {
            Served::Failed => unreachable,
            Served::After(_)
                if partial.collapses_at(plane, load + running * partial.provocations) =>
            {
                unreachable
            }
            Served::After(usual) => Quality {
                failing: partial.failing(plane, workload, workload.writes),
                failing_safe: partial.failing(plane, workload, 0),
                failing_writes: of_writes(partial.failing(plane, workload, 100)),
                wait: micros(usual) + partial.delay(plane) + partial.queue_at(plane, load),
            },
        });
        let through = |which: usize| {
            let arrives = |plane| planes.paths.user_arrives(Via::Gateway(which), plane);
            [0, 1].map(|plane| arrives(plane).map_or(unreachable, |plane| qualities[plane]))
        };
        let gateways = gateways.all.iter().enumerate();
        ServiceLevel { at, gateways: gateways.map(|(n, it)| it.up.then(|| through(n))).collect() }
    }

    /// Counts a change of the active plane, and begins to check whether it cured an outage.
    fn follow_route(&mut self, env: &mut Env, view: &View) {
        let Some(route) = view.routes.get(&self.group) else { return };
        let Some(to) = env.cluster.plane_index(&route.plane) else { return };
        if std::mem::replace(&mut self.active, to) == to {
            return;
        }
        self.end_cure(env);
        let mut switchovers = view.ledger.switchovers().values().rev();
        let made = switchovers.find(|it| it.group == self.group && it.epoch == Some(route.epoch));
        let is_for_users = made.and_then(|it| Cause::of(view, it)).is_some();
        if is_for_users {
            let was_worse = env.book.service.last().is_some_and(|level| level.is_worse(to));
            env.counts.users.moves += 1;
            env.counts.users.moves_to_worse += u64::from(was_worse);
        }
        match self.outage.take() {
            Some(outage) if is_for_users => {
                self.cure = Some(Cure { outage, received: Received::default(), checked: 0 });
            }
            Some(outage) => env.counts.users.count(outage.symptom, Fate::MovedOtherwise),
            None => {}
        }
    }

    fn follow_outage(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        view: Option<&View>,
        level: &ServiceLevel,
        received: Received,
    ) {
        let max_errors = env.params.shape.users.max_errors.unwrap_or(NOTICEABLE_ERRORS);
        let checks_pass = !planes.bad(&self.group, self.active).any(|(_, bad)| bad);
        let symptom = Symptom::of(level, self.active, max_errors).filter(|_| checks_pass);
        if let Some(over) = self.outage.take_if(|it| Some(it.symptom) != symptom) {
            env.counts.users.count(over.symptom, over.excuse());
        }
        let Some(symptom) = symptom else { return };
        let obstacle = self.obstacle(env, planes, view, level, symptom);
        self.outage.get_or_insert_with(|| Outage::new(symptom)).last(BATCH, received, obstacle);
    }

    /// Returns what keeps Biplane from curing an outage now, if anything is known to.
    fn obstacle(
        &self,
        env: &Env,
        planes: &Planes,
        view: Option<&View>,
        level: &ServiceLevel,
        symptom: Symptom,
    ) -> Option<Fate> {
        let (keys, partial) = (env.params.shape.users, &planes.partial);
        let (here, there) = (level.of(self.active), level.of(1 - self.active));
        let is_errors = symptom == Symptom::Errors;
        let is_set = if is_errors { keys.max_errors.is_some() } else { keys.when_slow.is_some() };
        let checks_wait = |it: Quality, plane| it.wait.saturating_sub(partial.delay(plane));
        let checks_show = checks_wait(here, self.active) > checks_wait(there, 1 - self.active);
        let obstacles = [
            (!is_set, Fate::KeyOff),
            (is_errors && here.failing_safe <= there.failing_safe, Fate::UnsafeOnly),
            (!is_errors && !checks_show, Fate::HiddenFromChecks),
            (view.is_some_and(|view| self.is_held(view, symptom)), Fate::Guard),
            (is_errors && level.running().count() < 2, Fate::OneGateway),
            (self.workload.proxied, Fate::Proxy),
            (view.is_none_or(|view| view.leader.is_none() || !view.in_quorum), Fate::Controllers),
        ];
        obstacles.into_iter().find_map(|(applies, fate)| applies.then_some(fate))
    }

    fn is_held(&self, view: &View, symptom: Symptom) -> bool {
        let ledger = &view.ledger;
        let settings = ledger.config().and_then(|config| config.groups.get(&self.group));
        let Some((settings, state)) = settings.zip(ledger.groups().get(&self.group)) else {
            return false;
        };
        let (policy, now) = (&settings.policy, ledger.time());
        let is_spent = policy.budget.is_some_and(|budget| {
            let used = state.automatic.iter().filter(|at| **at + budget.window > now).count();
            used as u64 >= u64::from(budget.switches)
        });
        let is_relief_held = symptom == Symptom::Slowness
            && !ledger.shifts().live.contains_key(&self.group)
            && (policy.when_slow != Some(WhenSlow::Auto) || state.next_relief > Some(now));
        policy.mode != Mode::Auto
            || policy.license.is_some()
            || state.frozen.is_some()
            || !ledger.drained().is_empty()
            || state.changed_at.is_some_and(|at| at + policy.dwell > now)
            || is_spent
            || is_relief_held
    }
}

fn micros(span: Duration) -> Micros {
    Micros::try_from(span.as_micros()).unwrap_or(Micros::MAX)
}
