//! The moments from which a search goes on, and the feedback that selects them.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::Coverage;
use super::state::{FactId, Facts, Topic};
use crate::action::Action;
use crate::queue::{Micros, SECOND};
use crate::rng::Rng;
use crate::swarm::Scene;
use crate::trace::Digest;
use crate::troubles::Trouble;
use crate::world::World;

/// Maximum number of moments that a search keeps. Each may hold a copy of its world.
const MOMENTS_KEPT: usize = 1_500;
/// Maximum number of states that a search tells apart. After that, only new pairs of facts count.
const STATES_KEPT: usize = 2_000_000;
/// The number of candidates among which a moment is selected or dropped.
const CANDIDATES: usize = 4;

/// A run's actions, in order of time.
pub(super) type Script = Rc<Vec<(Micros, Action)>>;

/// A moment of a run that had a new state.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    /// The world a little earlier. The script leads from there to the moment.
    pub(super) checkpoint: Rc<World>,
    pub(super) script: Script,
    pub(super) at: Micros,
    pub(super) scene: Scene,
    pub(super) state: Vec<FactId>,
    /// How often the search has considered going on from here.
    pub(super) branches: u64,
}

impl Moment {
    /// Returns how much is going on. Each fault and hold excuses some of Biplane's duties.
    pub(super) fn complexity(&self) -> u64 {
        let weight = |it: &Trouble| if it.hinders_decisions() || it.hides_health() { 8 } else { 2 };
        self.scene.troubles.iter().map(weight).sum::<u64>() + self.state.len() as u64 + 1
    }

    /// Returns how little the search can expect from this moment. A late one makes a long scenario.
    fn staleness(&self) -> u64 {
        self.branches / 4 + self.complexity() + self.at / (10 * SECOND)
    }
}

#[derive(Debug, Default)]
pub(super) struct Corpus {
    pub(super) facts: Facts,
    moments: Vec<Moment>,
    /// The digests of all states so far, without their faults, alarms and features.
    states: BTreeSet<u64>,
    /// How often two facts have met, by the higher id and then the lower one.
    pairs: Vec<Vec<u32>>,
    /// For each fact, the number of kept moments that have it.
    kept_with: Vec<usize>,
}

impl Corpus {
    fn pair(&mut self, one: FactId, other: FactId) -> &mut u32 {
        while self.pairs.len() <= one.max(other) {
            self.pairs.push(vec![0; self.pairs.len() + 1]);
        }
        &mut self.pairs[one.max(other)][one.min(other)]
    }

    /// Counts a meeting of two facts. Returns whether it is their first.
    fn meet(&mut self, one: FactId, other: FactId) -> bool {
        let count = self.pair(one, other);
        *count = count.saturating_add(1);
        *count == 1
    }

    /// Records a change of state. Returns whether the new state, or any pair of its facts, is new.
    pub(super) fn visit(&mut self, before: &[FactId], state: &[FactId]) -> bool {
        let mut digest = Digest::default();
        for fact in state.iter().filter(|it| self.facts.topic(**it).is_inner()) {
            digest.word(*fact as u64);
        }
        let mut is_new = self.states.len() < STATES_KEPT && self.states.insert(digest.value());
        for fact in state.iter().filter(|it| !before.contains(it)) {
            state.iter().for_each(|other| is_new |= self.meet(*fact, *other));
        }
        is_new
    }

    /// Returns a number that grows with the facts of `state` with which an action has seldom met.
    pub(super) fn novelty(&mut self, state: &[FactId], action: FactId) -> u64 {
        let rarity = |fact: &FactId| {
            let weight = match self.facts.topic(*fact) {
                Topic::Outcome | Topic::Alarm => 0,
                topic if topic.is_situation() || topic == Topic::Feature => 1_000_000,
                _ => 200_000,
            };
            weight / (u64::from(*self.pair(*fact, action)) + 2)
        };
        state.iter().map(rarity).sum()
    }

    /// Returns how often an action has been tried with the fact of `state` that it has met least.
    pub(super) fn fewest_tries(&mut self, state: &[FactId], action: FactId) -> u32 {
        let topics = &self.facts;
        let facts = state.iter().filter(|it| {
            !matches!(topics.topic(**it), Topic::Outcome | Topic::Alarm | Topic::Kind)
        });
        let facts: Vec<FactId> = facts.copied().collect();
        facts.into_iter().map(|fact| *self.pair(fact, action)).min().unwrap_or(0)
    }

    pub(super) fn note_action(&mut self, state: &[FactId], action: FactId) {
        for fact in state.iter().chain([&action]) {
            self.meet(*fact, action);
        }
    }

    /// Keeps a moment. If there are too many, one with common facts makes room.
    pub(super) fn keep(&mut self, moment: Moment, rng: &mut Rng) {
        self.kept_with.resize(self.facts.all.len(), 0);
        moment.state.iter().for_each(|fact| self.kept_with[*fact] += 1);
        self.moments.push(moment);
        if self.moments.len() > MOMENTS_KEPT {
            let dispensable = |place: &usize| {
                let moment = &self.moments[*place];
                let rarest = moment.state.iter().map(|fact| self.kept_with[*fact]).min();
                rarest.unwrap_or(0).min(30) as u64 * (moment.staleness() + 1)
            };
            let candidates = (0..CANDIDATES).map(|_| rng.place(self.moments.len()));
            let place = candidates.max_by_key(dispensable).unwrap_or(0);
            self.moments
                .swap_remove(place)
                .state
                .iter()
                .for_each(|fact| self.kept_with[*fact] -= 1);
        }
    }

    /// Selects a fact, and then a moment that has it. So a step of milliseconds gets as many branches
    /// as the state in which a cluster spends its life.
    pub(super) fn select(&mut self, rng: &mut Rng) -> Option<Moment> {
        let wants_own = rng.chance(800);
        let is_wanted = |fact: &FactId| {
            self.kept_with[*fact] > 0 && (!wants_own || self.facts.topic(*fact).is_situation())
        };
        let facts: Vec<FactId> = (0..self.kept_with.len()).filter(is_wanted).collect();
        let fact = facts.get(rng.place(facts.len()))?;
        let mut places: Vec<usize> = (0..self.moments.len())
            .filter(|it| self.moments[*it].state.binary_search(fact).is_ok())
            .collect();
        // A second fact gives the step's rare companions as many branches as its usual ones.
        let others = places.iter().flat_map(|it| &self.moments[*it].state);
        let others = others.filter(|it| {
            matches!(self.facts.topic(**it), Topic::Feature | Topic::Hold | Topic::Kind)
        });
        let others: Vec<&FactId> = others.collect::<BTreeSet<_>>().into_iter().collect();
        if let Some(other) = others.get(rng.place(2 * others.len())) {
            places.retain(|it| self.moments[*it].state.contains(other));
        }
        let candidates = (0..2 * CANDIDATES).map(|_| *rng.pick(&places));
        let place = candidates.min_by_key(|it| self.moments[*it].staleness())?;
        self.moments[place].branches += 1;
        Some(self.moments[place].clone())
    }

    pub(super) fn coverage(&self) -> Coverage {
        let mut coverage = Coverage { states: self.states.len() as u64, ..Coverage::default() };
        for (one, counts) in self.pairs.iter().enumerate() {
            for (other, _) in counts[..one].iter().enumerate().filter(|(_, count)| **count > 0) {
                coverage.pairs += 1;
                let (one, other) = (&self.facts.all[one], &self.facts.all[other]);
                for ((topic, value), feature) in [(one, other), (other, one)] {
                    if feature.0 == Topic::Feature && (topic.is_step() || *topic == Topic::Feature)
                    {
                        coverage
                            .met
                            .entry(format!("{topic} {value}"))
                            .or_default()
                            .insert(feature.1.clone());
                    }
                }
            }
        }
        coverage
    }
}
