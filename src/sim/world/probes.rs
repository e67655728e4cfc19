//! Simulates the probes of controllers and observers, from the kernel's request to the result.

use std::time::Duration;

use biplane_kernel::controller::{Input, ObserverInput};
use biplane_model::{ProbeFault, ProbeKind, ProbeOrder, ProbeResult, ProbeTimings, RoundTrip};

use super::World;
use super::drawing::draw_probe;
use super::env::Env;
use super::event::{Event, ProbeUnderWay};
use super::processes::Processes;
use super::sites::{distance_to, note_outside, reaches_site};
use crate::oracle::FinishedProbe;
use crate::plane::{Planes, ProbeEncounter, Target, timeout_of};
use crate::queue::Micros;

impl World {
    /// Completes a probe. If the service stopped responding while the response was in flight, the
    /// probe times out instead.
    pub(super) fn probed(&mut self, place: usize, mut probe: Box<ProbeUnderWay>) {
        let (began, began_true) = probe.began;
        let target = probe.target;
        if probe.outcome.is_none()
            && let Some(Target::Service { plane, service }) = target
        {
            match self.planes.meet(place, plane, service, &probe.order, 0) {
                ProbeEncounter::Answer(_, outcome) => probe.outcome = Some(outcome),
                ProbeEncounter::Silence => {
                    probe.outcome = Some(Err(ProbeFault::TimedOut));
                    let at = (began_true + timeout_of(&probe.order)).max(self.env.now);
                    let life = self.processes.life_at(place);
                    return self.env.queue.put(at, Event::Probed { node: place, life, probe });
                }
            }
        }
        let outcome = probe.outcome.unwrap_or(Err(ProbeFault::TimedOut));
        if let Some(Target::Service { plane, service }) = target {
            let who =
                (self.processes.id_of(place), self.processes.incarnation_at(place), service, plane);
            let passed = outcome.is_ok();
            self.env
                .book
                .probed(who, FinishedProbe { began: began_true, ended: self.env.now, passed });
        }
        if let Some(target) = target.filter(|_| outcome.is_ok()) {
            note_outside(&mut self.env, &self.processes, place, target, began_true);
        }
        draw_probe(&mut self.env, &self.planes, place, began_true, &probe.order, &outcome);
        let total = Duration::from_micros(self.env.now - began_true);
        let timings = ProbeTimings { connect: total, total, ..ProbeTimings::default() };
        let result = ProbeResult { id: probe.order.id, began, outcome, timings };
        match self.processes.observer_number(place) {
            Some(nth) => self.processes.turn_observer(
                &mut self.env,
                &self.planes,
                &mut self.idle,
                nth,
                ObserverInput::Probed(result),
            ),
            None => self.feed(place, Input::Probed(result)),
        }
    }
}

/// Starts a probe of a controller or an observer.
pub(super) fn begin_probe(
    env: &mut Env,
    processes: &Processes,
    planes: &Planes,
    place: usize,
    order: ProbeOrder,
) {
    let began = (processes.clock_at(env, place), env.now);
    let target = planes.target(&order.target);
    let (after, outcome) = predict_probe(env, processes, planes, place, &order, target);
    let life = processes.life_at(place);
    let probe = Box::new(ProbeUnderWay { order, target, began, outcome });
    env.queue.put(env.now + after, Event::Probed { node: place, life, probe });
}

/// Returns the duration of a probe, and its result if that is already certain.
fn predict_probe(
    env: &mut Env,
    processes: &Processes,
    planes: &Planes,
    place: usize,
    order: &ProbeOrder,
    target: Option<Target>,
) -> (Micros, Option<Result<(), ProbeFault>>) {
    let timeout = timeout_of(order);
    let distance = target.map_or(0, |target| distance_to(env, place, target));
    let round_trip = distance + 300 + env.streams.planes.small(env.params.probe_spread);
    let silence = (timeout, Some(Err(ProbeFault::TimedOut)));
    if distance >= timeout {
        return silence;
    }
    match target {
        Some(Target::Service { plane, service }) => {
            if env.streams.planes.chance(env.params.probe_loss) {
                note_lost_probe(env);
                return silence;
            }
            let (lost, late) = planes.roughness(place, plane);
            if lost > 0 && env.streams.planes.chance(lost) {
                note_lost_probe(env);
                return silence;
            }
            let late = if late > 0 { env.streams.planes.below(late) } else { 0 };
            let kind = &order.target.kind;
            let further = distance * Micros::from(kind.round_trips() - 1);
            let timeout = timeout + allowance(kind, distance);
            match planes.meet(place, plane, service, order, round_trip + late + further) {
                ProbeEncounter::Answer(_, Err(ProbeFault::Refused))
                    if round_trip + late < silence.0 =>
                {
                    (round_trip + late, Some(Err(ProbeFault::Refused)))
                }
                // A success is evaluated again when the response would arrive.
                ProbeEncounter::Answer(after, Ok(())) if after < timeout => (after, None),
                ProbeEncounter::Answer(after, Err(fault)) if after < timeout => {
                    (after, Some(Err(fault)))
                }
                ProbeEncounter::Silence if planes.is_cut(place, plane) => silence,
                ProbeEncounter::Answer(..) | ProbeEncounter::Silence => (timeout, silence.1),
            }
        }
        Some(Target::Member(other)) => {
            if env.network.is_cut(place, other) || env.network.is_cut(other, place) {
                silence
            } else if processes.nodes[other].lives() {
                (round_trip, Some(Ok(())))
            } else {
                (round_trip, Some(Err(ProbeFault::Refused)))
            }
        }
        Some(Target::Reference(site)) if reaches_site(env, place, site) => {
            (round_trip, Some(Ok(())))
        }
        Some(Target::Reference(_)) => silence,
        None => (round_trip, Some(Err(ProbeFault::Refused))),
    }
}

/// Returns what a probe adds to its timeout once its handshake has measured the distance, as in
/// `io::probe`.
fn allowance(kind: &ProbeKind, distance: Micros) -> Micros {
    let round_trips = if kind.connects() { kind.round_trips() } else { 0 };
    let allowance = RoundTrip::allowance(Duration::from_micros(distance)) * round_trips;
    Micros::try_from(allowance.as_micros()).unwrap_or(Micros::MAX)
}

/// Stops the oracles from assuming that both planes have been healthy, since a lost probe looks the
/// same as a dead plane.
const fn note_lost_probe(env: &mut Env) {
    env.book.well_since = None;
}
