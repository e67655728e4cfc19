//! One branch of a search: a copy of an earlier world that runs on with further actions.
//!
//! A branch applies each action before the other events of its time, as a scenario does. So its
//! script gives the same run from the start, event for event.

use std::rc::Rc;

use super::corpus::{Corpus, Moment, Script};
use super::state::FactId;
use crate::queue::{MS, Micros, SECOND};
use crate::rest;
use crate::scenario::Scenario;
use crate::swarm::{Disturbance, Scene};
use crate::world::{Params, Violation, World};

/// The time between two copies of the world. A branch repeats half of it on average.
const CHECKPOINT_EVERY: Micros = 2 * SECOND;
/// A branch runs for this long at a time, and then tries to take a checkpoint that is due.
pub(super) const SLICE: Micros = 230 * MS;
/// No moment after this time is kept, so that a finding stays short enough to shrink.
const LATEST_MOMENT: Micros = 150 * SECOND;

#[derive(Debug)]
pub(super) struct Branch {
    pub(super) world: World,
    script: Script,
    checkpoint: Rc<World>,
    pub(super) state: Vec<FactId>,
    /// When the state last changed.
    pub(super) changed_at: Micros,
    pub(super) changes: u64,
    /// The moments with a new state.
    pub(super) moments: Vec<Moment>,
    /// Whether the branch is ending, so that no other may go on from it.
    pub(super) is_ending: bool,
    /// When the branch began to wait for these controllers to come to rest.
    rest: Option<(Micros, Vec<usize>)>,
}

impl Branch {
    pub(super) fn from_start(params: Params, setup: Disturbance) -> Self {
        let mut world = World::new(params);
        world.run_until(0, |_| {});
        while !world.can_branch() && !world.is_over() && world.now() < SLICE {
            world.run_until(world.now() + MS, |_| {});
        }
        Self::from_checkpoint(Rc::new(world), Rc::new(setup))
    }

    pub(super) fn from_checkpoint(checkpoint: Rc<World>, script: Script) -> Self {
        let world = World::clone(&checkpoint);
        let (state, moments) = (Vec::new(), Vec::new());
        Self {
            changed_at: world.now(),
            changes: 0,
            world,
            script,
            checkpoint,
            state,
            moments,
            is_ending: false,
            rest: None,
        }
    }

    /// Adds actions whose delays count from the next instant.
    pub(super) fn add(&mut self, actions: Disturbance) {
        let script = Rc::make_mut(&mut self.script);
        self.changed_at = self.world.now();
        for (delay, action) in actions {
            let at = self.world.now() + 1 + delay;
            script.insert(script.partition_point(|(other, _)| *other <= at), (at, action));
        }
    }

    /// Returns the time of the next action.
    pub(super) fn next_action(&self) -> Option<Micros> {
        self.script.get(self.actions_done()).map(|(at, _)| *at)
    }

    pub(super) fn drop_pending_actions(&mut self) {
        let done = self.actions_done();
        Rc::make_mut(&mut self.script).truncate(done);
    }

    fn actions_done(&self) -> usize {
        self.script.partition_point(|(at, _)| *at <= self.world.now())
    }

    pub(super) fn run_until(&mut self, until: Micros, corpus: &mut Corpus) {
        while self.world.now() < until && !self.world.is_over() {
            let (end, script) = (until.min(self.world.now() + SLICE), Rc::clone(&self.script));
            for (at, action) in
                script[self.actions_done()..].iter().take_while(|(at, _)| *at <= end)
            {
                self.run_events(at - 1, corpus);
                if self.world.is_over() {
                    return;
                }
                self.world.act_first_at(*at, action.clone());
            }
            self.run_events(end, corpus);
            let is_due = end >= self.checkpoint.now() + CHECKPOINT_EVERY;
            if is_due && !self.is_ending && !self.world.is_over() && self.world.can_branch() {
                self.checkpoint = Rc::new(self.world.clone());
            }
        }
    }

    fn run_events(&mut self, until: Micros, corpus: &mut Corpus) {
        let mut version = self.world.version();
        let mut is_stale =
            self.state.is_empty() || self.world.troubles().changed == self.world.now();
        self.world.run_until(until, |world| {
            is_stale |= std::mem::replace(&mut version, world.version()) != version;
            if !std::mem::take(&mut is_stale) {
                return;
            }
            let state = corpus.facts.state_of(world);
            if state == self.state {
                return;
            }
            let at = world.now();
            if corpus.visit(&self.state, &state)
                && !self.is_ending
                && (2 * SECOND..LATEST_MOMENT).contains(&at)
            {
                let (checkpoint, script) = (Rc::clone(&self.checkpoint), Rc::clone(&self.script));
                self.moments.push(Moment {
                    checkpoint,
                    script,
                    at,
                    scene: Scene::of(world),
                    state: state.clone(),
                    branches: 0,
                });
            }
            let lasts = |it: &&FactId| !corpus.facts.is_transient(**it);
            if !state.iter().filter(lasts).eq(self.state.iter().filter(lasts)) {
                self.changed_at = at;
            }
            self.state = state;
            self.changes += 1;
        });
    }

    /// Ends the run as a scenario ends. The controllers of `core` must first come to rest.
    pub(super) fn end(&mut self, core: Option<Vec<usize>>) -> Option<Violation> {
        self.rest = core.filter(|_| !self.world.is_over()).map(|core| (self.world.now(), core));
        let core = self.rest.as_ref().map(|(_, core)| core.as_slice());
        rest::end_run(&mut self.world, core, |_| {}).into_iter().next()
    }

    /// Returns the run so far as a scenario.
    pub(super) fn scenario(&self) -> Scenario {
        let length =
            self.rest.as_ref().map_or_else(|| self.world.now(), |(from, _)| *from).max(SECOND);
        Scenario {
            params: Params { first_only: false, ..self.world.params().clone() },
            length,
            actions: self.script.iter().filter(|(at, _)| *at <= length).cloned().collect(),
            promises: true,
            rest: self.rest.as_ref().map(|(_, core)| core.clone()),
            ..Scenario::default()
        }
    }
}
