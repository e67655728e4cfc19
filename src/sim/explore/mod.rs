//! Searches for violations by feedback, as a coverage-guided fuzzer does.
//!
//! Each moment of a run has an abstract state. The search keeps the moments whose state is new, and
//! goes on from them with another fault or request, so it reaches faults in several stages without a
//! theme that knows them. The same seed gives the same search.

mod branch;
mod corpus;
mod state;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use branch::{Branch, SLICE};
use corpus::{Corpus, Moment};
use state::{FactId, Topic};

use crate::action::{Action, Forecast};
use crate::cluster::{PLANES, group};
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::scenario::{Scenario, verb};
use crate::swarm::{Disturbance, Scene, draw_start};
use crate::trace::panic_words;
use crate::workload::GROUP;
use crate::world::Violation;

/// The first branches all begin with a new cluster, and then this many of a thousand.
const FIRST_CLUSTERS: u64 = 30;
const NEW_CLUSTERS: u32 = 150;
/// A branch ends when its state has not changed for this long, unless an oracle awaits something.
const AT_REST_AFTER: Micros = 3 * SECOND;

/// A run that violates a guarantee.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finding {
    /// The number of the branch, from 1.
    pub branch: u64,
    pub violation: Violation,
    /// The whole run, from the start of its cluster.
    pub scenario: Scenario,
}

/// The states that searches have reached. The numbers of several searches are summed.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Coverage {
    pub branches: u64,
    pub simulated_seconds: u64,
    /// The abstract states: steps of operations, roles, leases and holds.
    pub states: u64,
    /// The pairs of facts that have met, including faults, features and the next action.
    pub pairs: u64,
    /// For each feature and each step of an operation, the features that were in use with it.
    pub met: BTreeMap<String, BTreeSet<String>>,
}

impl Coverage {
    pub fn add(&mut self, other: Self) {
        self.branches += other.branches;
        self.simulated_seconds += other.simulated_seconds;
        self.states += other.states;
        self.pairs += other.pairs;
        for (step, features) in other.met {
            self.met.entry(step).or_default().extend(features);
        }
    }
}

/// One search, on one thread.
#[derive(Debug)]
pub struct Search {
    rng: Rng,
    corpus: Corpus,
    branches: u64,
    simulated: Micros,
}

impl Search {
    pub fn new(seed: u64) -> Self {
        Self {
            rng: Rng::stream(seed, Stream::Search),
            corpus: Corpus::default(),
            branches: 0,
            simulated: 0,
        }
    }

    pub const fn branches(&self) -> u64 {
        self.branches
    }

    pub fn coverage(&self) -> Coverage {
        Coverage {
            branches: self.branches,
            simulated_seconds: self.simulated / SECOND,
            ..self.corpus.coverage()
        }
    }

    /// Runs one more branch, and returns its violation if it has one.
    pub fn next_branch(&mut self) -> Option<Finding> {
        let (branch, violation) = self.run_branch();
        Some(Finding { branch: self.branches, violation: violation?, scenario: branch.scenario() })
    }

    fn run_branch(&mut self) -> (Branch, Option<Violation>) {
        self.branches += 1;
        let goes_on = self.branches > FIRST_CLUSTERS && !self.rng.chance(NEW_CLUSTERS);
        let moment = goes_on.then(|| self.corpus.select(&mut self.rng)).flatten();
        let mut branch = if let Some(Moment { checkpoint, script, .. }) = &moment {
            Branch::from_checkpoint(Rc::clone(checkpoint), Rc::clone(script))
        } else {
            let (params, setup) = draw_start(&mut self.rng);
            Branch::from_start(params, setup)
        };
        let began = branch.world.now();
        let result = catch_unwind(AssertUnwindSafe(|| {
            self.disturb(&mut branch, moment.as_ref());
            self.finish(&mut branch)
        }));
        let at = branch.world.now();
        let violation = result.unwrap_or_else(|panic| {
            let what = format!("the simulator itself: {}", panic_words(panic.as_ref()));
            Some(Violation { oracle: "panic", what, at })
        });
        self.simulated += at - began;
        // Branches from these moments would mostly find the same violation again.
        for moment in branch.moments.drain(..).filter(|_| violation.is_none()) {
            self.corpus.keep(moment, &mut self.rng);
        }
        (branch, violation)
    }

    /// Adds a disturbance at the moment, or once a new cluster has settled, and often further ones:
    /// each after some time, or some changes of the state.
    fn disturb(&mut self, branch: &mut Branch, moment: Option<&Moment>) {
        if let Some(moment) = moment {
            // A request must be sent before a short step, to reach the log during it.
            let at = match self.rng.below(10) {
                0..3 => moment.at - self.rng.small(40 * MS),
                3..8 => moment.at,
                _ => moment.at + self.rng.small(2 * SECOND),
            };
            branch.run_until(at, &mut self.corpus);
            branch.add(self.choose(&moment.scene, &moment.state));
        } else {
            // The plane comparison must first learn what is usual.
            let seconds =
                if branch.world.params().shape.users.when_slow.is_some() { 26 } else { 4 };
            branch.run_until(seconds * SECOND + self.rng.below(SECOND), &mut self.corpus);
            branch.add(self.choose(&Scene::of(&branch.world), &branch.state));
        }
        while self.rng.chance(750) && !branch.world.is_over() {
            let longest = *self.rng.pick(&[300 * MS, 2 * SECOND, 4 * SECOND, 8 * SECOND]);
            let (mut now, steps) = (branch.world.now(), self.rng.between(1, 12));
            let (until, last) = (now + self.rng.between(1, longest), branch.changes + steps);
            while now < until && branch.changes < last {
                now += 2 * MS;
                branch.run_until(now, &mut self.corpus);
            }
            branch.add(self.choose(&Scene::of(&branch.world), &branch.state));
        }
    }

    /// Draws two disturbances, and returns the one that has been tried less in such a state.
    fn choose(&mut self, scene: &Scene, state: &[FactId]) -> Disturbance {
        let [one, other] = [(); 2].map(|()| {
            let disturbance = scene.disturbance(&mut self.rng);
            let kind =
                self.corpus.facts.id(Topic::Action, &kind_of(&disturbance[0].1, scene.active));
            (self.corpus.novelty(state, kind), kind, disturbance)
        });
        let (_, kind, disturbance) = if other.0 > one.0 { other } else { one };
        self.corpus.note_action(state, kind);
        disturbance
    }

    /// Lets the consequences unfold. Then some branches test a claim, and some heal their faults.
    fn finish(&mut self, branch: &mut Branch) -> Option<Violation> {
        let patience = *self.rng.pick(&[5, 8, 14, 14, 18, 18, 25, 25, 40, 85]) * SECOND;
        self.settle(branch, patience);
        branch.is_ending = true;
        if self.rng.chance(40) {
            let (healing, core) = Scene::of(&branch.world).healing(&mut self.rng);
            branch.drop_pending_actions();
            branch.add(healing);
            while let Some(at) = branch.next_action().filter(|_| !branch.world.is_over()) {
                branch.run_until(at, &mut self.corpus);
            }
            return branch.end(Some(core));
        }
        if let Some(from) = branch.world.claims_hold_from().filter(|_| self.rng.chance(600)) {
            branch.drop_pending_actions();
            branch.run_until(from, &mut self.corpus);
            let forecast = *self.rng.pick(&Forecast::ALL);
            branch.add(vec![(0, Action::Test { forecast, group: group(GROUP) })]);
            loop {
                branch.run_until(branch.world.now() + SLICE, &mut self.corpus);
                if branch.world.tested_claim().is_none() || branch.world.is_over() {
                    break;
                }
            }
        }
        branch.end(None)
    }

    /// Runs on while the state changes, an action is near, or an oracle's deadline is within `patience`.
    fn settle(&mut self, branch: &mut Branch, patience: Micros) {
        let limit = branch.world.now() + patience;
        while branch.world.now() < limit && !branch.world.is_over() {
            let now = branch.world.now();
            let goes_on = now < branch.changed_at + AT_REST_AFTER.max(patience / 5)
                || branch.next_action().is_some_and(|at| at < now + AT_REST_AFTER)
                || branch.world.next_verdict().is_some_and(|at| at < limit);
            if !goes_on {
                return;
            }
            branch.run_until(now + SLICE, &mut self.corpus);
        }
    }
}

/// Returns an action's line in a scenario, without its numbers and with the roles of its planes.
fn kind_of(action: &Action, active: usize) -> String {
    let line = verb::write(action);
    let words = line.split(' ').skip(if matches!(action, Action::Ask { .. }) { 2 } else { 0 });
    let words = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit()) && *word != "for");
    let role = |word| match PLANES.iter().position(|it| *it == word) {
        Some(plane) if plane == active => "active",
        Some(_) => "standby",
        None => word,
    };
    words.take(4).map(role).collect::<Vec<_>>().join(" ")
}
