//! Cuts and restores links. Each cut has an id, and ends after its duration, by an action that
//! opens its link, or by the scenario action `heal`.

use super::drawing::draw_truth;
use super::env::Env;
use super::event::Event;
use super::gateways::Gateways;
use super::processes::Processes;
use super::truth::note_truth;
use crate::action::{Action, Outsider, ProcessSelector, Ways};
use crate::counts::Class;
use crate::plane::Planes;
use crate::queue::Micros;

/// Cuts links, and assigns the ids of cuts.
#[derive(Clone, Debug, Default)]
pub(super) struct Cutter {
    next_cut: u64,
}

impl Cutter {
    pub(super) fn act(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &mut Planes,
        action: Action,
    ) {
        match action {
            Action::CutOff { who, ways, span } => self.cut_off(env, processes, who, ways, span),
            Action::Cut { from, to, one_way, span } => self.cut_link(env, from, to, one_way, span),
            Action::Heal => {
                env.network.heal();
                planes.open_all();
                env.ways.open_all();
            }
            Action::Blind { who, plane, on, span } => {
                self.blind(env, planes, processes.who(who), plane, on, span)
            }
            Action::CutApi { who, from, on, span } => {
                self.shut(env, processes.members(who), from, on, span)
            }
            _ => {}
        }
        note_truth(env, planes);
    }

    /// Returns the id of a new cut, and schedules its end if it has a duration.
    fn new_cut(&mut self, env: &mut Env, span: Option<Micros>) -> u64 {
        self.next_cut += 1;
        if let Some(span) = span {
            env.queue.put(env.now + span, Event::Lift(self.next_cut));
        }
        self.next_cut
    }

    fn cut_link(
        &mut self,
        env: &mut Env,
        from: usize,
        to: usize,
        one_way: bool,
        span: Option<Micros>,
    ) {
        let cut = self.new_cut(env, span);
        let mut overlaps = env.network.cut(from, to, cut);
        if !one_way {
            overlaps |= env.network.cut(to, from, cut);
        }
        env.see(if one_way { Class::OneWayCut } else { Class::Partition });
        see_overlap(env, overlaps);
    }

    fn cut_off(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        who: ProcessSelector,
        ways: Ways,
        span: Option<Micros>,
    ) {
        let cut = self.new_cut(env, span);
        let places = processes.nodes.len() + processes.standalone.len();
        for node in processes.who(who) {
            let mut overlaps = false;
            for other in 0..places {
                if ways != Ways::In {
                    overlaps |= env.network.cut(node, other, cut);
                }
                if ways != Ways::Out {
                    overlaps |= env.network.cut(other, node, cut);
                }
            }
            env.see(if ways == Ways::Both { Class::Partition } else { Class::OneWayCut });
            see_overlap(env, overlaps);
        }
    }

    fn blind(
        &mut self,
        env: &mut Env,
        planes: &mut Planes,
        places: Vec<usize>,
        plane: usize,
        on: bool,
        span: Option<Micros>,
    ) {
        if !on {
            return places.into_iter().for_each(|place| planes.open(place, plane));
        }
        let cut = self.new_cut(env, span);
        env.see(Class::BlindObserver);
        for place in places {
            let overlaps = planes.cut(place, plane, cut);
            see_overlap(env, overlaps);
        }
    }

    fn shut(
        &mut self,
        env: &mut Env,
        nodes: Vec<usize>,
        from: Outsider,
        on: bool,
        span: Option<Micros>,
    ) {
        if !on {
            return nodes.into_iter().for_each(|node| env.ways.open(node, from));
        }
        let cut = self.new_cut(env, span);
        env.see(Class::OutsiderShutOut);
        for node in nodes {
            let overlaps = env.ways.shut(node, from, cut);
            see_overlap(env, overlaps);
        }
    }
}

/// Ends one cut. A link stays cut while another cut covers it.
pub(super) fn lift(env: &mut Env, planes: &mut Planes, gateways: &Gateways, cut: u64) {
    env.network.lift(cut);
    planes.lift(cut);
    env.ways.lift(cut);
    // While another cut of the same kind lasts, the kinds in force do not show this change.
    env.book.troubles.changed = env.now;
    note_truth(env, planes);
    draw_truth(env, planes, gateways, false);
}

fn see_overlap(env: &mut Env, overlaps: bool) {
    if overlaps {
        env.see(Class::CutsOverlap);
    }
}
