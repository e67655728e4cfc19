//! Records leaders, routes, confirmation rounds and decisions in the timeline of a simulated run,
//! from the controllers' published views and events.
//!
//! A lane is one row of the timeline, such as a group or a controller.

use std::sync::Arc;

use biplane_kernel::controller::{Event as Said, Level, View};
use biplane_kernel::ledger::{Ballot, Question};
use biplane_kernel::switchover::Switchover;
use biplane_model::{GroupName, MemberId, PlaneName, Reason};

use super::model::Class;
use super::recorder::{ROUTE, Recorder, SWITCHOVER};
use crate::queue::Micros;

impl Recorder {
    /// Records an event that a controller emitted.
    pub(super) fn record_event(&mut self, at: Micros, node: usize, event: &Said) {
        let Said { level, kind, text, group } = event;
        match *kind {
            // A leader's decisions go into the lane of their group.
            "decision" => {
                let lane = group.as_ref().map_or(node, |group| self.group(group));
                let kind = if text.starts_with("hold") { "hold" } else { "decision" };
                self.event(at, lane, Class::Decision, kind, text.clone());
            }
            "leader" => self.event(at, node, Class::Decision, "leader", text.clone()),
            _ if *level < Level::Info => {}
            // Confirmation rounds and switchovers reach the group's lane through the ledger, so a
            // controller's own events about them are only details.
            "question" => self.event(at, node, Class::Detail, kind, text.clone()),
            other if other.starts_with("switchover") => {
                self.event(at, node, Class::Detail, kind, text.clone());
            }
            _ => self.event(at, node, Class::Word, kind, text.clone()),
        }
    }

    /// Records whether a controller is the leader after its kernel has handled an input.
    pub fn led(&mut self, at: Micros, node: usize, leads: bool) {
        let word = self.roles[node].word;
        let now = match (leads, word) {
            (true, _) => "leads",
            (false, "leads") => "no leader",
            (false, word) => word,
        };
        if now != word {
            self.roles[node].word = now;
            self.show_role(at, node);
        }
    }

    /// Records a view that a controller published.
    pub(super) fn see(&mut self, at: Micros, node: usize, view: &View) {
        let role = &mut self.roles[node];
        role.word = match view.leader {
            None => "no leader",
            Some(_) if !view.in_quorum => "out of touch",
            Some(leader) if leader == view.member => "leads",
            Some(_) => "follows",
        };
        let same = role.routes.as_ref().is_some_and(|before| Arc::ptr_eq(before, &view.routes));
        role.routes = Some(Arc::clone(&view.routes));
        self.show_role(at, node);
        if !same {
            self.show_routes(at, node);
        }
        if view.applied > self.applied {
            self.applied = view.applied;
            self.ledger(at, view);
        }
    }

    /// Updates a controller's routes in its own lane and in the lanes of the planes.
    pub(super) fn show_routes(&mut self, at: Micros, node: usize) {
        let routes = self.roles[node].routes.clone().unwrap_or_default();
        for group in routes.keys() {
            self.group(group);
        }
        for group in self.groups.keys().cloned().collect::<Vec<_>>() {
            let plane = routes.get(&group).map_or("", |route| route.plane.as_str());
            if let Some(strip) = self.strip_of(node, &group) {
                self.state(at, node, strip, plane);
            }
            self.show_planes(at, &group);
        }
    }

    /// Records how many controllers route a group to each plane.
    fn show_planes(&mut self, at: Micros, group: &GroupName) {
        for (number, plane) in self.planes.clone().iter().enumerate() {
            let shown = self.roles.iter().filter_map(|role| role.routes.as_ref()?.get(group));
            let count = shown.filter(|route| route.plane == *plane).count();
            let lane = self.plane(number);
            let state =
                if count == 0 { String::new() } else { format!("{count} of {}", self.members) };
            if let Some(strip) = self.strip_of(lane, group) {
                self.state(at, lane, strip, &state);
            }
        }
    }

    /// Records that a gateway sends a group to a plane.
    pub fn followed(&mut self, at: Micros, which: usize, group: &GroupName, plane: &PlaneName) {
        self.group(group);
        let lane = self.gateway(which);
        if let Some(strip) = self.strip_of(lane, group) {
            self.state(at, lane, strip, plane.as_str());
        }
    }

    /// Records changes of the ledger, from the first controller that publishes this applied index.
    fn ledger(&mut self, at: Micros, view: &View) {
        for (group, route) in view.routes.iter() {
            let lane = self.group(group);
            self.state(at, lane, ROUTE, route.plane.as_str());
        }
        for (id, round) in view.ledger.questions() {
            let before = self.questions.insert(*id, (round.open, round.ballots.len()));
            for group in round.groups.iter() {
                let lane = self.group(group);
                if before.is_none() {
                    let text = format!("{id}: {}", round.why);
                    self.event(at, lane, Class::Decision, "question", text);
                }
                let (was_open, drawn) = before.unwrap_or((true, 0));
                if round.ballots.len() > drawn {
                    let text = format!("{id}: {}", ballots(view, round));
                    self.event(at, lane, Class::Detail, "ballots", text);
                }
                if was_open && !round.open {
                    let text = format!("{id} is closed; {}", ballots(view, round));
                    self.event(at, lane, Class::Decision, "question-closed", text);
                }
            }
        }
        for s in view.ledger.switchovers().values() {
            let seen = (s.state, s.steps.len());
            if self.switchovers.insert(s.id, seen) == Some(seen) {
                continue;
            }
            let lane = self.group(&s.group);
            self.event(at, lane, Class::Decision, "switchover", story(view, s));
            // A newer switchover of the group comes later in this loop, and overwrites the state.
            let state = if s.state.ended() && s.state != biplane_kernel::switchover::State::Stuck {
                String::new()
            } else {
                s.state.to_string()
            };
            self.state(at, lane, SWITCHOVER, &state);
        }
    }
}

fn name(view: &View, id: MemberId) -> String {
    let controller = view.cluster.as_ref().and_then(|cluster| cluster.members.get(&id));
    controller.map_or_else(|| format!("member {}", id.0), |controller| controller.name.to_string())
}

/// Formats each observer's health vote (ballot) for both planes:
/// `east: web down/up, pay up/up; west: …`.
fn ballots(view: &View, round: &Question) -> String {
    let words = |(id, vote): (&MemberId, &Arc<Ballot>)| {
        let states = vote.states.iter().map(|(service, pair)| format!("{service} {}", both(*pair)));
        let states = states.collect::<Vec<_>>().join(", ");
        let alone = if vote.isolated { " (sees no other site)" } else { "" };
        format!("{}{alone}: {states}", name(view, *id))
    };
    let all: Vec<String> = round.ballots.iter().map(words).collect();
    if all.is_empty() { "no ballots".to_owned() } else { all.join("; ") }
}

fn both(pair: biplane_model::StatePair) -> String {
    let word = |state| match state {
        biplane_model::HealthState::Unknown => "unknown",
        biplane_model::HealthState::Up => "up",
        biplane_model::HealthState::Degraded => "degraded",
        biplane_model::HealthState::Down => "down",
    };
    pair.0.map(word).join("/")
}

/// Summarises the record of a switchover in one line.
fn story(view: &View, s: &Switchover) -> String {
    let mut text = format!("{} {}: {} → {}, {}", s.id, s.kind, s.from, s.to, s.state);
    let mut add = |what: String| {
        text.push_str("; ");
        text.push_str(&what);
    };
    if !s.outcome.is_empty() {
        add(s.outcome.to_string());
    }
    add(format!("by {}: {}", s.by, s.cause));
    if let Some(round) = s.question {
        let votes = s.ballots.iter().map(|(id, states)| {
            let states = states.iter().map(|(service, pair)| format!("{service} {}", both(*pair)));
            format!("{} says {}", name(view, *id), states.collect::<Vec<_>>().join(", "))
        });
        add(format!("{round}: {}", votes.collect::<Vec<_>>().join("; ")));
    }
    if !s.skipped.is_empty() {
        add(format!("skipped: {}", Reason::join(&s.skipped, ", ")));
    }
    if !s.converging.is_empty() {
        add(format!("not yet there: {}", Reason::join(&s.converging, ", ")));
    }
    text
}
