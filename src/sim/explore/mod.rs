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

use biplane_kernel::ledger::GroupState;
use branch::{Branch, SLICE};
use corpus::{Corpus, Moment};
use state::{FactId, Topic, kind_of};

use crate::action::{Action, Forecast};
use crate::cluster::group;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::scenario::Scenario;
use crate::swarm::{Disturbance, Scene, draw_start};
use crate::trace::panic_words;
use crate::troubles::Trouble;
use crate::workload::GROUP;
use crate::world::{Violation, World};

/// The first branches all begin with a new cluster, and then this many of a thousand.
const FIRST_CLUSTERS: u64 = 60;
const NEW_CLUSTERS: u32 = 300;
/// This many of a thousand branches may break the controllers and their network. The others leave
/// them able to decide, because most duties hold only then.
const ROUGH_BRANCHES: u32 = 220;
/// The consequences of an action are over when the state has not changed for this long.
const AT_REST_AFTER: Micros = 600 * MS;
/// A branch awaits the end of a timer with a probability that makes this the mean cost.
const MEAN_WAIT: Micros = 700 * MS;
/// The longest time from one action to the next.
const LONGEST_WAIT: Micros = 100 * SECOND;
/// The number of disturbances that are drawn, of which the least tried one is taken.
const CHOICES: usize = 5;
/// The number of moments that are drawn, of which the one with the least tried disturbance is taken.
const STARTS: usize = 2;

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
    /// Whether the present branch may leave the controllers unable to decide.
    is_rough: bool,
    /// Whether the next disturbance is one that makes Biplane decide.
    is_challenge: bool,
    /// How often a documented wait of this many seconds has been sat out.
    waits: BTreeMap<u64, u64>,
}

/// A disturbance for some state.
#[derive(Debug)]
struct Choice {
    disturbance: Disturbance,
    kind: FactId,
    novelty: u64,
}

impl Search {
    pub fn new(seed: u64) -> Self {
        Self {
            rng: Rng::stream(seed, Stream::Search),
            corpus: Corpus::default(),
            branches: 0,
            simulated: 0,
            is_rough: false,
            is_challenge: false,
            waits: BTreeMap::new(),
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
        self.is_rough = self.rng.chance(ROUGH_BRANCHES);
        self.is_challenge = self.rng.chance(300);
        let start = goes_on.then(|| self.select()).flatten();
        let mut branch = if let Some((Moment { checkpoint, script, .. }, _)) = &start {
            Branch::from_checkpoint(Rc::clone(checkpoint), Rc::clone(script))
        } else {
            let (params, setup) = draw_start(&mut self.rng);
            Branch::from_start(params, setup)
        };
        let began = branch.world.now();
        let result = catch_unwind(AssertUnwindSafe(|| self.walk(&mut branch, start)));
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

    /// Selects a moment, and the disturbance with which to go on from it.
    fn select(&mut self) -> Option<(Moment, Choice)> {
        let starts = (0..STARTS).filter_map(|_| {
            let moment = self.corpus.select(&mut self.rng)?;
            let choice = self.choose(&moment.scene, &moment.state);
            Some((moment, choice))
        });
        starts.max_by_key(|(moment, choice)| choice.novelty / moment.complexity().pow(2))
    }

    /// Adds one disturbance after the other, and ends with the test of a claim or with healing.
    fn walk(&mut self, branch: &mut Branch, start: Option<(Moment, Choice)>) -> Option<Violation> {
        self.approach(branch, start.as_ref().map(|(moment, _)| moment));
        let mut next = start.map(|(moment, choice)| (moment.state, choice));
        while !branch.world.is_over() {
            let (state, choice) = next.take().unwrap_or_else(|| {
                (branch.state.clone(), self.choose(&Scene::of(&branch.world), &branch.state))
            });
            self.corpus.note_action(&state, choice.kind);
            let is_of_plane = matches!(choice.disturbance[0].1, Action::Plane { .. });
            branch.add(choice.disturbance);
            self.is_challenge = self.rng.chance(if self.is_challenge { 400 } else { 650 });
            if self.rng.chance(if self.is_rough { 600 } else { 200 }) {
                self.run_some_steps(branch);
                continue;
            }
            if is_of_plane {
                // The state changes only after the next health check.
                branch.run_until(branch.world.now() + SECOND, &mut self.corpus);
                branch.changed_at = branch.world.now();
            }
            self.settle(branch);
            if self.tests_claim(branch) {
                return branch.end(None);
            }
            // Each fault in force excuses some duties, so a branch with many is worth less.
            if !self.is_challenge && self.rng.place(4) <= branch.world.troubles().in_force().count()
            {
                break;
            }
        }
        let core = self.rng.chance(if self.is_rough { 100 } else { 20 }).then(|| self.heal(branch));
        branch.end(core)
    }

    /// Runs until the moment, or until a new cluster has settled.
    fn approach(&mut self, branch: &mut Branch, moment: Option<&Moment>) {
        let at = match (moment, self.rng.below(10)) {
            // A request must be sent before a short step, to reach the log during it.
            (Some(moment), 0..2) => moment.at - self.rng.small(40 * MS),
            (Some(moment), 2..9) => moment.at,
            (Some(moment), _) => moment.at + self.rng.small(2 * SECOND),
            // The plane comparison must first learn what is usual.
            (None, _) if branch.world.params().shape.users.when_slow.is_some() => 26 * SECOND,
            (None, _) => 3 * SECOND + self.rng.below(SECOND),
        };
        branch.run_until(at, &mut self.corpus);
    }

    /// Runs for some changes of the state, so that the next action meets an operation.
    fn run_some_steps(&mut self, branch: &mut Branch) {
        let longest = *self.rng.pick(&[300 * MS, SECOND, 3 * SECOND]);
        let (mut now, steps) = (branch.world.now(), self.rng.between(1, 12));
        let (until, last) = (now + self.rng.between(1, longest), branch.changes + steps);
        while now < until && branch.changes < last {
            now += 2 * MS;
            branch.run_until(now, &mut self.corpus);
        }
    }

    /// Runs on while the state changes, an action is near or Biplane owes a step. Correct code takes
    /// that step at once, so only a fault makes the branch wait for an oracle's deadline.
    fn settle(&mut self, branch: &mut Branch) {
        let began = branch.world.now();
        // Gateways need some seconds to prove anything about their users.
        let fails_users = branch.world.troubles().any(|it| matches!(it, Trouble::Users(_)));
        let mean = if fails_users { 5 * MEAN_WAIT } else { MEAN_WAIT };
        let watched = (mean * 1_000 / self.rng.between(1, 1_000)).min(25 * SECOND);
        let mut awaited = began + 2 * SECOND;
        while branch.world.now() < began + LONGEST_WAIT && !branch.world.is_over() {
            let (now, duty) = (branch.world.now(), branch.world.next_duty());
            let is_changing = now < branch.changed_at + AT_REST_AFTER
                || branch.next_action().is_some_and(|at| at < now + 2 * SECOND);
            let goes_on = (is_changing && now < began + 10 * SECOND)
                || (now < began + watched && has_timers(&branch.world))
                || duty.is_some_and(|at| at <= now.max(awaited));
            if !goes_on {
                let Some(at) = duty.filter(|at| self.sits_out(at - began)) else { return };
                awaited = at;
            }
            branch.run_until(now + SLICE, &mut self.corpus);
        }
    }

    /// Decides whether to sit out a documented wait: less likely if it is long, or has often been.
    fn sits_out(&mut self, wait: Micros) -> bool {
        let seconds = wait / SECOND;
        let times = self.waits.entry(seconds / 3 * 3).or_default();
        let does = self.rng.below(100 + *times * seconds * seconds.isqrt()) < 100;
        *times += u64::from(does);
        does
    }

    /// Draws some disturbances, and returns the one that has been tried least in such a state.
    fn choose(&mut self, scene: &Scene, state: &[FactId]) -> Choice {
        let choices = (0..if self.is_challenge { 1 } else { CHOICES }).map(|_| {
            let disturbance = if self.is_challenge {
                scene.challenge(&mut self.rng)
            } else {
                scene.disturbance(&mut self.rng, self.is_rough)
            };
            let name = kind_of(&disturbance, scene.active);
            (self.corpus.facts.id(Topic::Action, &name), disturbance)
        });
        let drawn: Vec<_> = choices.collect();
        let kinds: Vec<FactId> = drawn.iter().map(|(kind, _)| *kind).collect();
        let rated = drawn.into_iter().map(|(kind, disturbance)| {
            // A kind that is drawn often matters more, and is tried in more states.
            let times = kinds.iter().filter(|it| **it == kind).count() as u64;
            Choice { disturbance, kind, novelty: times * self.corpus.novelty(state, kind) }
        });
        rated.max_by_key(|it| it.novelty).expect("some disturbances are drawn")
    }

    /// Tests a claim, more likely if it has seldom been tested under a fault or hold of this state.
    /// Returns whether the branch has ended with that.
    fn tests_claim(&mut self, branch: &mut Branch) -> bool {
        let group = group(GROUP);
        let forecasts = Forecast::ALL.map(|forecast| {
            let kind = self.corpus.facts.id(Topic::Action, forecast.as_str());
            let tries = u64::from(self.corpus.fewest_tries(&branch.state, kind));
            // The loss of the site tests the most.
            (if forecast == Forecast::ReadyForSite { tries } else { 3 * tries + 1 }, forecast, kind)
        });
        let lot = 4_000 / self.rng.between(1, 1_000) - 4;
        let made = forecasts
            .into_iter()
            .filter(|it| it.0 <= lot && branch.world.makes_claim(it.1, &group));
        let Some((_, forecast, kind)) = made.min_by_key(|(tries, ..)| *tries) else { return false };
        self.corpus.note_action(&branch.state, kind);
        branch.drop_pending_actions();
        while branch.world.claims_hold_from().is_some_and(|from| branch.world.now() < from) {
            branch.run_until(branch.world.now() + SECOND, &mut self.corpus);
            if branch.world.is_over() || !branch.world.makes_claim(forecast, &group) {
                return false;
            }
        }
        branch.is_ending = true;
        branch.add(vec![(0, Action::Test { forecast, group })]);
        loop {
            branch.run_until(branch.world.now() + SLICE, &mut self.corpus);
            if branch.world.tested_claim().is_none() || branch.world.is_over() {
                return true;
            }
        }
    }

    /// Ends the faults of a quorum, and returns its controllers, which must then come to rest.
    fn heal(&mut self, branch: &mut Branch) -> Vec<usize> {
        let (healing, core) = Scene::of(&branch.world).healing(&mut self.rng);
        branch.is_ending = true;
        branch.drop_pending_actions();
        branch.add(healing);
        while let Some(at) = branch.next_action().filter(|_| !branch.world.is_over()) {
            branch.run_until(at, &mut self.corpus);
        }
        core
    }
}

/// Returns whether an operation, a wait or the users' errors may change the state by themselves.
fn has_timers(world: &World) -> bool {
    let ledger = world.ledger();
    let waits = |(name, it): (_, &GroupState)| {
        ledger.in_flight(name)
            || ledger.waking(name).is_some()
            || it.home_well.is_some()
            || it.split.as_ref().is_some_and(|it| it.due.is_some())
    };
    ledger.groups().iter().any(waits)
        || !ledger.drills().live.is_empty()
        || !ledger.shifts().live.is_empty()
        || ledger.site_drill().is_some()
        || world.troubles().any(|it| matches!(it, Trouble::Users(_) | Trouble::Database(..)))
}
