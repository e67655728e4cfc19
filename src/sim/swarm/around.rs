//! Generates further faults: planes that mislead their health checks, faulty links to outside
//! parties, faults of selected frames and of standalone observers, partitioned sites, and
//! configuration changes.
//!
//! A generated run injects faults, and then heals a quorum, which must recover.

use std::sync::Arc;

use super::{Fault, Plan};
use crate::action::{Action, Frames, LinkQuality, Outsider, ProcessSelector, Ways};
use crate::client::ClientOperation;
use crate::cluster::OTHERS;
use crate::frame::Kind;
use crate::plane::ServiceState;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;
use crate::scenario::Trigger;

/// A duration longer than any run.
const FOREVER: Micros = 3_600 * SECOND;

/// Maximum permanent delay of frames. A slower leader would still keep its leadership, but would
/// receive responses too late to decide anything.
const MAX_PERMANENT_DELAY: Micros = 400 * MS;

/// Draws a fault for `frames`, and returns it with the action that ends it. `least` is the minimum
/// rate per thousand, and `latest` the maximum delay of held frames.
fn draw_frame_fault(rng: &mut Rng, frames: Frames, least: u64, latest: Micros) -> (Action, Action) {
    let some = |rng: &mut Rng| u32::try_from(rng.between(least, 1000)).unwrap_or(1000);
    match rng.below(5) {
        0 | 1 => (Action::Lose { frames, lost: some(rng) }, Action::Lose { frames, lost: 0 }),
        2 => {
            let twice = some(rng);
            let within = rng.between(MS, 2 * SECOND);
            let strike = Action::Double { frames, twice, within };
            (strike, Action::Double { frames, twice: 0, within: 0 })
        }
        _ => {
            let by = rng.between(20 * MS, latest);
            (Action::Hold { frames, by }, Action::Hold { frames, by: 0 })
        }
    }
}

impl Plan {
    /// Makes a plane mislead its health checks, or injects a fault between the nodes and outside
    /// parties such as gateways and clients.
    pub(super) fn strike_outside(
        &mut self,
        rng: &mut Rng,
        kind: Fault,
        (at, end): (Micros, Micros),
        who: ProcessSelector,
    ) {
        match kind {
            Fault::Lie => {
                let plane = rng.place(2);
                let state = ServiceState::Lies;
                self.put(at, Action::Plane { plane, service: None, state });
                self.put(end, Action::Plane { plane, service: None, state: ServiceState::Up });
            }
            Fault::Overload => {
                let plane = rng.place(2);
                self.put(at, Action::Room { plane, groups: Some(rng.place(2)) });
                self.put(end, Action::Room { plane, groups: None });
            }
            Fault::ShutOut => {
                let from = *rng.pick(&Outsider::ALL);
                if from == Outsider::Clients {
                    self.ask_before_silence(rng, at, who);
                }
                let span = self.cut_duration(rng, (at, end));
                self.put(at, Action::CutApi { who, from, on: true, span });
            }
            Fault::Rough => {
                let from = *rng.pick(&Outsider::ALL);
                let some = |rng: &mut Rng| u32::try_from(rng.between(0, 700)).unwrap_or(0);
                let lost = some(rng);
                let twice = if rng.chance(500) { some(rng) } else { 0 };
                let late = rng.small(3 * SECOND);
                let who = if rng.chance(400) { ProcessSelector::All } else { who };
                self.put(
                    at,
                    Action::RoughApi { who, from, rough: LinkQuality { lost, twice, late } },
                );
                let who = ProcessSelector::All;
                let rough = LinkQuality::default();
                self.put(end, Action::RoughApi { who, from, rough });
            }
            Fault::Gateway => {
                let which = rng.place(self.params.gateways);
                self.put(at, Action::Gateway { which, up: false });
                self.put(end, Action::Gateway { which, up: true });
            }
            _ => {}
        }
    }

    /// Partitions a plane's site: observers outside it reach neither the plane nor its controllers,
    /// and those inside cannot reach the other plane.
    pub(super) fn strike_site(&mut self, rng: &mut Rng, (at, end): (Micros, Micros)) {
        let cluster = Arc::clone(&self.cluster);
        let plane = rng.place(2);
        let site = &cluster.planes[plane].site;
        let sites = cluster.members.values().map(|controller| &controller.site);
        let places = sites.chain(cluster.observers.values().map(|observer| &observer.site));
        let inside: Vec<bool> = places.map(|at| at == site).collect();
        let span = self.cut_duration(rng, (at, end));
        for (place, within) in inside.iter().enumerate() {
            let who = place
                .checked_sub(self.nodes())
                .map_or(ProcessSelector::Node(place), ProcessSelector::Observer);
            let blind = if *within { 1 - plane } else { plane };
            self.put(at, Action::Blind { who, plane: blind, on: true, span });
            for (other, _) in inside.iter().enumerate().filter(|(_, other)| *other != within) {
                self.put(at, Action::Cut { from: place, to: other, one_way: true, span });
            }
        }
    }

    /// Returns the number of controllers and standalone observers.
    pub(super) fn places(&self) -> usize {
        self.nodes() + self.cluster.observers.len()
    }

    /// Drops, delays or duplicates either one kind of frame, on all or some links, or all frames to
    /// or from one process.
    pub(super) fn strike_kinds(&mut self, rng: &mut Rng, (at, end): (Micros, Micros)) {
        let kind = *rng.pick(&Kind::ALL);
        let places = self.places();
        let one = |rng: &mut Rng| rng.chance(400).then(|| rng.place(places));
        let frames = if rng.chance(700) {
            Frames { kind: Some(kind), from: one(rng), to: one(rng) }
        } else {
            Frames::of(rng.place(places), rng.chance(500))
        };
        let (strike, spare) = draw_frame_fault(rng, frames, 200, 2 * SECOND);
        self.put(at, strike);
        self.put(end, spare);
    }

    /// Leaves a node outside the healed quorum running, but permanently stalled, slow or lossy.
    pub(super) fn leave_slow(&mut self, rng: &mut Rng, at: Micros, node: usize) {
        let who = ProcessSelector::Node(node);
        match rng.below(4) {
            0 => self.put(at, Action::DiskStall { who, span: FOREVER }),
            1 => {
                let after_read = rng.chance(500);
                self.put(at, Action::Pause { who, span: FOREVER, after_read });
            }
            both => {
                let directions: &[bool] = if both == 2 { &[true, false] } else { &[true] };
                let first = rng.chance(500);
                for sent in directions {
                    let frames = Frames::of(node, *sent == first);
                    let (strike, _) = draw_frame_fault(rng, frames, 50, MAX_PERMANENT_DELAY);
                    self.put(at, strike);
                }
            }
        }
    }

    /// Injects a fault into a standalone observer, if there is one.
    pub(super) fn strike_observers(&mut self, rng: &mut Rng, (at, end): (Micros, Micros)) {
        if self.cluster.observers.is_empty() {
            return;
        }
        let who = ProcessSelector::Observer(rng.place(self.cluster.observers.len()));
        match rng.below(4) {
            0 => {
                let ways = *rng.pick(&[Ways::Both, Ways::In, Ways::Out]);
                let span = self.cut_duration(rng, (at, end));
                self.put(at, Action::CutOff { who, ways, span });
            }
            1 => {
                let plane = rng.place(2);
                self.strike_sight(rng, (at, end), (who, plane));
            }
            2 => {
                let ppm = i64::try_from(rng.between(0, 8_000)).unwrap_or(0) - 4_000;
                self.put(at, Action::ClockRate { who, ppm });
            }
            _ => self.put(at, Action::Crash { who, down: Some((end - at).max(MS)) }),
        }
    }

    /// Fails a plane, and changes the configuration during the confirmation round, the decision or
    /// the switchover. Sometimes also adds a group, and renames, removes and restores it.
    pub(super) fn strike_settings(&mut self, rng: &mut Rng, (at, end): (Micros, Micros)) {
        self.strike_planes(rng, Fault::Plane, at, end, ProcessSelector::Leader);
        let ask = |rng: &mut Rng, nodes| {
            let who = ProcessSelector::Node(rng.place(nodes));
            Action::Ask { who, wish: ClientOperation::Configure(rng.below(OTHERS)) }
        };
        let nodes = self.nodes();
        if self.triggers.len() < 2 {
            let seen = *rng.pick(&[
                Trigger::Question,
                Trigger::Decided,
                Trigger::Decided,
                Trigger::Routed,
                Trigger::Crash,
            ]);
            let action = ask(rng, nodes);
            self.triggers.push((seen, action));
        }
        for _ in 0..2 {
            let action = ask(rng, nodes);
            self.put(at + rng.small(3 * SECOND), action);
        }
        if rng.chance(400) {
            self.strike_renamed(rng, at);
        }
    }
}
