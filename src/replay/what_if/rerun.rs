//! Runs one stretch of the recording (a part without a long gap) in the simulator, under a given
//! policy.
//!
//! A what-if replay feeds the health checks of a controller's journal (the recording) to a
//! simulated cluster with another configuration (the policy).

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{AskState, Cluster, Evidence, Ledger};
use biplane_model::{AskId, Endpoint, GroupName, PlaneName, ProbeTarget, WallTime, whole_ms};
use biplane_sim::adopt::adopt;
use biplane_sim::holders::{AGENTS, host_name};
use biplane_sim::queue::{MS, Micros, SECOND};
use biplane_sim::world::{ProbeReply, Scripted, Violation};

use super::history::{History, ObservationTime};
use super::limits;
use super::operators::{ApprovalResponse, REASON, switch};
use super::probes::{Series, at_once};
use super::recording::{Settings, Stretch};
use super::report::Error;
use super::sight::{Dissent, Sight, time_to_report};
use super::spans::Spans;

/// Maximum number of manual switchovers per second while a what-if replay warms up, that is, brings
/// the simulated cluster to the recorded state.
const SWITCHES_AT_ONCE: usize = 100;
/// Time for agents and gateways to register after the warm-up.
const SETTLE: Micros = 3 * SECOND;
/// Milliseconds that a what-if replay simulates before the first event, and at least after the
/// last.
const MARGIN: u64 = 10_000;
/// Delay before an operator retries when there is no leader.
const RETRY: Micros = 100 * MS;

/// Adapts a policy to the simulator.
fn simulated(policy: &Cluster, recorded: &Settings) -> Arc<Cluster> {
    let mut cluster = Arc::unwrap_or_clone(adopt(policy).cluster);
    cluster.freezes.clone_from(&policy.freezes);
    for device in cluster.devices.values_mut() {
        device.hosts = (0..AGENTS).map(host_name).collect();
    }
    for (name, group) in &mut cluster.groups {
        // The moves of recorded drills and manual switchovers are repeated at their recorded times.
        // So the simulation must neither schedule drills of its own nor wait for a second
        // operator's approval.
        (group.drill, group.two_persons) = (None, false);
        let age = recorded.drilled.get(name).map(|drilled| recorded.at.saturating_sub(drilled.0));
        group
            .policy
            .license
            .take_if(|requirement| age.is_some_and(|age| age <= whole_ms(*requirement)));
    }
    Arc::new(cluster)
}

/// The recorded data that supplies the results of a simulated check.
struct Source<'a> {
    series: Option<&'a Series>,
    /// For each observer, by index, the times at which it saw another result than `series` has.
    dissent: Vec<Option<&'a Dissent>>,
}

fn sources<'a>(
    cluster: &Cluster,
    stretch: &'a Stretch,
    sight: &'a Sight,
) -> BTreeMap<Endpoint, Source<'a>> {
    let mut sources = BTreeMap::new();
    for (service, settings) in &cluster.services {
        for (name, check) in &settings.checks {
            for (plane, target) in &check.targets {
                let series = stretch.probes.get(&(service.clone(), name.clone(), plane.clone()));
                let observers = cluster.all_observers();
                let dissent = observers.map(|(_, name, _)| sight.dissent(service, plane, name));
                sources
                    .insert(target.endpoint.clone(), Source { series, dissent: dissent.collect() });
            }
        }
    }
    sources
}

fn failed(violation: Violation) -> Error {
    Error::Simulation(violation.what)
}

/// Runs the simulation with all probes passing.
fn run_healthy(world: &mut Scripted, until: Micros) -> Result<(), Error> {
    while world.step(until, &|_, _, _| at_once(true)).map_err(failed)? {}
    Ok(())
}

/// Returns the longest time until a check reports a change, in milliseconds.
fn slowest_check(cluster: &Cluster) -> u64 {
    let checks = cluster.services.values().flat_map(|service| service.checks.values());
    checks.map(|check| time_to_report(check, check.fall.max(check.rise))).max().unwrap_or(0)
}

/// Starts a cluster, and runs it until both planes are known to be healthy and each group is on the
/// plane where it was when the stretch began.
fn warm_up(cluster: &Arc<Cluster>, stretch: &Stretch, wall: u64) -> Result<Scripted, Error> {
    let limit = (whole_ms(limits::WARM_UP) + slowest_check(cluster)) * MS;
    let mut world = Scripted::new(Arc::clone(cluster), WallTime(wall));
    while world.now() < limit {
        let next = world.now() + SECOND;
        run_healthy(&mut world, next)?;
        let ledger = Arc::clone(world.ledger());
        let healthy =
            |group| [0, 1].iter().all(|at| ledger.sum(group, *at, Evidence::Reports).good());
        if !cluster.groups.keys().all(healthy) {
            continue;
        }
        let is_elsewhere = |group: &GroupName, plane: &PlaneName| {
            ledger.routes().get(group).is_some_and(|route| route.plane != *plane)
        };
        let groups = stretch.history.groups.iter();
        let elsewhere: Vec<_> =
            groups.filter(|(group, track)| is_elsewhere(group, &track.start)).collect();
        if elsewhere.is_empty() {
            run_healthy(&mut world, next + SETTLE)?;
            return Ok(world);
        }
        let idle = elsewhere.into_iter().filter(|(group, _)| !ledger.in_flight(group));
        for (group, track) in idle.take(SWITCHES_AT_ONCE) {
            world.request(switch(group, &track.start, true, Some(cluster)));
        }
    }
    Err(Error::Simulation("it did not reach the state with which the journal begins".to_owned()))
}

/// The actions that the simulated operators have yet to send, in order of time.
#[derive(Default)]
struct Agenda {
    due: BTreeMap<(Micros, usize), Action>,
    added: usize,
    /// The newest approval request that operators have seen.
    asked: Option<AskId>,
}

impl Agenda {
    fn add(&mut self, at: Micros, action: Action) {
        self.added += 1;
        self.due.insert((at, self.added), action);
    }

    /// Sends the actions that are due. Returns when to call again.
    fn send(&mut self, world: &mut Scripted) -> Micros {
        while let Some((&(at, _), _)) = self.due.first_key_value() {
            if at > world.now() {
                return at;
            }
            if !world.has_leader() {
                return world.now() + RETRY;
            }
            let Some((_, mut action)) = self.due.pop_first() else { break };
            if let (Action::Switch(switch), Some(config)) = (&mut action, world.ledger().config()) {
                Arc::make_mut(&mut switch.overrides).retain(|rule| config.rules.contains_key(rule));
            }
            if let Action::Freeze { groups, .. } = &mut action {
                // An empty list would mean all groups.
                groups.retain(|group| world.ledger().groups().contains_key(group));
                if groups.is_empty() {
                    continue;
                }
            }
            world.request(action);
        }
        Micros::MAX
    }

    /// Schedules the responses to new approval requests.
    fn see_requests(
        &mut self,
        world: &Scripted,
        answer: impl Fn(&GroupName) -> Option<ApprovalResponse>,
    ) {
        let seen = self.asked;
        for ask in world.ledger().asks().values().rev().take_while(|ask| Some(ask.id) > seen) {
            self.asked = self.asked.max(Some(ask.id));
            if let (AskState::Open {}, Some(ApprovalResponse { after, approve })) =
                (&ask.state, answer(&ask.group))
            {
                let at = world.now().saturating_add(after.saturating_mul(MS));
                self.add(at, Action::Answer { ask: ask.id, approve, reason: REASON.to_owned() });
            }
        }
    }
}

/// Maps between the times of a stretch and those of the simulator.
#[derive(Clone, Copy)]
struct Clock {
    /// The recorded time at `start`.
    from: u64,
    to: u64,
    start: Micros,
}

impl Clock {
    fn simulated(self, at: u64) -> Micros {
        self.start + (at.clamp(self.from, self.to) - self.from) * MS
    }

    const fn recorded(self, now: Micros) -> u64 {
        self.from + now.saturating_sub(self.start) / MS
    }
}

/// Schedules the recorded outages of observers and agents.
fn plan_losses(
    world: &mut Scripted,
    cluster: &Cluster,
    stretch: &Stretch,
    sight: &Sight,
    clock: Clock,
) {
    let noticed = whole_ms(cluster.timing.observer_silence);
    for (place, (_, name, _)) in cluster.all_observers().enumerate() {
        let silent = stretch.reports.get(name).into_iter().flat_map(|it| it.silent.iter());
        for (from, to) in silent.filter(|(from, to)| to - from >= noticed && *to > clock.from) {
            world.silence(place, clock.simulated(from), clock.simulated(to));
        }
    }
    for (place, plane) in cluster.planes.iter().enumerate() {
        for (from, to) in sight.lost_agents.get(&plane.name).into_iter().flat_map(Spans::iter) {
            world.cut_off_agents(place, clock.simulated(from), clock.simulated(to));
        }
    }
}

/// Returns whether no group has a suspected failure, a pending failback or split, or a switchover in
/// progress, so that nothing will move as long as all checks pass.
fn is_at_rest(ledger: &Ledger) -> bool {
    ledger.groups().iter().all(|(group, state)| {
        let returns =
            state.home_well.is_some() || state.split.as_ref().is_some_and(|it| it.pending);
        state.ill_since.is_none() && !returns && !ledger.in_flight(group)
    })
}

/// Simulates `policy` with the health checks and the operators' actions of a stretch. With
/// `approve_after`, operators approve every request after that many milliseconds. The quiet times
/// before the first event and after the last are skipped.
pub(super) fn rerun(
    policy: &Cluster,
    settings: &Settings,
    (stretch, sight): (&Stretch, &Sight),
    approve_after: Option<u64>,
) -> Result<History, Error> {
    let actions = stretch.operators.actions.iter();
    let switches =
        actions.filter(|(_, it)| matches!(it, Action::Switch(_))).map(|(at, _)| (*at, *at));
    let events = switches.chain(sight.trouble(stretch, policy));
    let (first, last) =
        events.fold((stretch.to, stretch.from), |all, one| (all.0.min(one.0), all.1.max(one.1)));
    let from = first.saturating_sub(MARGIN).max(stretch.from);
    let cluster = simulated(policy, settings);
    let mut world = warm_up(&cluster, stretch, from)?;
    if !cluster.freezes.is_empty() {
        // Freeze windows depend on the time of day, so the simulated wall clock must read `from`
        // when the warm-up ends. Warm up again, starting earlier by the time that the first warm-up
        // took.
        world = warm_up(&cluster, stretch, from.saturating_sub(world.now() / MS))?;
    }
    let clock = Clock { from, to: stretch.to, start: world.now() };
    let sources = sources(&cluster, stretch, sight);
    let script = |place: usize, target: &ProbeTarget, began: Micros| -> ProbeReply {
        let (Some(source), at) = (sources.get(&target.endpoint), clock.recorded(began)) else {
            return at_once(true);
        };
        let dissent = source.dissent.get(place).copied().flatten().and_then(|it| it.reply(at));
        dissent.unwrap_or_else(|| source.series.map_or(at_once(true), |series| series.reply(at)))
    };
    plan_losses(&mut world, &cluster, stretch, sight, clock);
    let mut agenda = Agenda::default();
    for (at, action) in &stretch.operators.actions {
        agenda.add(clock.simulated(*at), action.clone());
    }
    let quiet = clock.simulated(last.saturating_add(MARGIN + slowest_check(&cluster)));
    let (mut history, end) = (History::default(), clock.simulated(stretch.to));
    let always = approve_after.map(|after| ApprovalResponse { after, approve: true });
    history.see(ObservationTime::now(from), world.ledger());
    while world.now() < end && (world.now() < quiet || !is_at_rest(world.ledger())) {
        let next = agenda.send(&mut world).min(world.now() + SECOND).min(end);
        if world.step(next, &script).map_err(failed)? {
            let at = clock.recorded(world.now());
            history.see(ObservationTime::now(at), world.ledger());
            agenda.see_requests(&world, |group| {
                always.or_else(|| stretch.operators.answer(group, at))
            });
        }
    }
    history.end(stretch.to);
    Ok(history)
}
