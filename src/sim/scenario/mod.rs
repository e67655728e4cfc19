//! Scenarios: text files that describe one simulated run. Those in `simulations/*.txt` must always
//! pass. A run generated from a seed is a scenario too, and can be written out as text. The grammar
//! is in `docs/development/scenarios.md`.

mod expect;
mod matrix;
mod parse;
mod reaction;
pub mod sense;
mod settings;
mod users;
pub(crate) mod verb;
mod words;
mod write;

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

pub use expect::{Claim, Expectation, Fact};
pub use matrix::sample;
pub use parse::ScenarioError;
pub use reaction::{Reaction, Trigger};

use std::collections::BTreeMap;

use super::action::Action;
use super::client::ClientOperation;
use super::counts::Counts;
use super::picture::Picture;
use super::queue::{Micros, SECOND};
use super::rest;
use super::trace::panic_words;
use super::world::{Mark, Params, Violation, World, watching};

/// Time between two looks at a run that is played.
pub(crate) const LOOK_EVERY: Micros = SECOND / 4;

/// One simulated run: its settings, its actions and the expected result.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The settings of the cluster and the simulated world.
    pub params: Params,
    /// The length of the run.
    pub length: Micros,
    /// The actions, each with its time.
    pub actions: Vec<(Micros, Action)>,
    /// The actions that run the first time their trigger occurs.
    pub triggers: Vec<(Trigger, Action)>,
    /// The actions whose trigger has a plane, a time or a delay.
    pub reactions: Vec<Reaction>,
    /// The expectations, each with its line number.
    pub expectations: Vec<(usize, Expectation)>,
    /// Whether the file says `must keep every promise`. The oracles always run, so this only allows
    /// a file without other expectations.
    pub promises: bool,
    /// The controllers that must come to rest after the run: converge, and finish all work in
    /// progress (a liveness check).
    pub rest: Option<Vec<usize>>,
}

impl Default for Scenario {
    fn default() -> Self {
        Self {
            params: Params::fair(1),
            length: 30 * SECOND,
            actions: Vec::new(),
            triggers: Vec::new(),
            reactions: Vec::new(),
            expectations: Vec::new(),
            promises: false,
            rest: None,
        }
    }
}

/// The result of running a scenario.
#[derive(Clone, Debug)]
pub struct Report {
    /// A digest of everything that happened.
    pub digest: u64,
    /// The first violation found.
    pub violation: Option<Violation>,
    /// The violations that other oracles found in the same run, one per oracle.
    pub also: Vec<Violation>,
    /// Expectations that were not met.
    pub unmet: Vec<Unmet>,
    /// The `on` lines whose trigger never occurred.
    pub waited: Vec<String>,
    /// The actions that had no effect, each with the reason.
    pub in_vain: Vec<String>,
    /// The last events of a failed run, or all events if tracing is on.
    pub events: Vec<String>,
    /// A short chronological account of the run.
    pub story: Vec<String>,
    /// Counters of the situations that occurred.
    pub counts: Counts,
    /// Simulated time.
    pub simulated: Micros,
    /// The timeline, if it was requested.
    pub picture: Option<Picture>,
}

/// An expectation that was not met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unmet {
    /// The line number in the file.
    pub line: usize,
    /// The text of the expectation.
    pub demand: String,
    /// A description of what happened instead.
    pub instead: String,
}

impl fmt::Display for Unmet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}: {}", self.line, self.demand, self.instead)
    }
}

impl Report {
    /// Returns whether the run had no violation and met all expectations.
    pub const fn passed(&self) -> bool {
        self.violation.is_none() && self.unmet.is_empty()
    }
}

impl Scenario {
    /// Parses a scenario.
    ///
    /// # Errors
    /// Returns all errors at once, each with its line.
    pub fn parse(text: &str) -> Result<Self, Vec<ScenarioError>> {
        parse::parse(text)
    }

    /// Parses a file that may hold a matrix: each `each NAME A | B` line lists the values that
    /// replace `$NAME`. Returns one scenario per combination, labelled with its values. A file
    /// without such lines gives one scenario.
    ///
    /// # Errors
    /// Returns all errors at once, each with its line.
    pub fn parse_all(text: &str) -> Result<Vec<(String, Self)>, Vec<ScenarioError>> {
        matrix::parse_all(text)
    }

    /// Returns the scenario as text, with `remarks` as leading comments. Parsing that text gives
    /// the same run, event for event.
    pub fn text(&self, remarks: &[String]) -> String {
        write::write(self, remarks)
    }

    /// Runs the scenario. `trace` keeps every event, and `params.picture` records a timeline. A
    /// panic of the simulator is reported as a violation, so that a campaign over many seeds does
    /// not lose the seed.
    pub fn run(&self, trace: bool) -> Report {
        let run = |first_only| catch_unwind(AssertUnwindSafe(|| self.run_world(trace, first_only)));
        // After a violation, the run may reach a state in which the simulator panics. In that case
        // run it again, and stop at the first violation.
        run(self.params.first_only).or_else(|_| run(true)).unwrap_or_else(|panic| {
            let what = format!("the simulator itself: {}", panic_words(panic.as_ref()));
            Report {
                digest: 0,
                violation: Some(Violation { oracle: "panic", what, at: self.length }),
                also: Vec::new(),
                unmet: Vec::new(),
                waited: Vec::new(),
                in_vain: Vec::new(),
                events: Vec::new(),
                story: Vec::new(),
                counts: Counts::default(),
                simulated: 0,
                picture: None,
            }
        })
    }

    /// Returns all `on` lines: the triggers, then the reactions.
    fn on_lines(&self) -> Vec<Reaction> {
        let plain = self.triggers.iter().map(|(on, action)| Reaction::new(*on, action.clone()));
        plain.chain(self.reactions.iter().cloned()).collect()
    }

    /// Returns the world at the start of the run, with all timed actions scheduled.
    fn world(&self, params: Params) -> World {
        let on_lines = self.on_lines();
        let timed = self.actions.iter().map(|(_, action)| action);
        let mut all = timed.chain(on_lines.iter().map(|reaction| &reaction.action));
        let spare = all.any(|action| matches!(action, Action::Member(_)));
        let mut world = World::new(Params { spare, ..params });
        for (at, action) in &self.actions {
            world.act_at(*at, action.clone());
        }
        world
    }

    /// Returns the function that fires the `on` lines after each event, and notes when.
    fn reacting(&self, fired: &mut BTreeMap<usize, Micros>) -> impl FnMut(&mut World) {
        let (on_lines, mut read) = (self.on_lines(), 0);
        move |world| {
            while let Some((_, mark)) = world.watch().marks.get(read).cloned() {
                read += 1;
                Self::fire(&on_lines, world, &mark, fired);
            }
        }
    }

    /// Runs the actions, and calls `goes_on` at each `LOOK_EVERY`, until that returns `false`.
    pub(crate) fn play(&self, mut goes_on: impl FnMut(&mut World) -> bool) -> World {
        let mut world = self.world(Params { replay: false, ..self.params.clone() });
        let mut fired = BTreeMap::new();
        let mut after = self.reacting(&mut fired);
        while world.now() < self.length && !world.is_over() && goes_on(&mut world) {
            world.run_until(world.now() + LOOK_EVERY, &mut after);
        }
        world
    }

    fn run_world(&self, trace: bool, first_only: bool) -> Report {
        let mut world = self.world(Params { trace, first_only, ..self.params.clone() });
        let mut fired = BTreeMap::new();
        let mut after = self.reacting(&mut fired);
        world.run_until(self.length, &mut after);
        let findings = rest::end_run(&mut world, self.rest.as_deref(), after);
        self.report(&mut world, findings, &fired, trace)
    }

    fn report(
        &self,
        world: &mut World,
        mut findings: Vec<Violation>,
        fired: &BTreeMap<usize, Micros>,
        trace: bool,
    ) -> Report {
        let unmet: Vec<Unmet> = self
            .expectations
            .iter()
            .filter(|(_, expectation)| !expectation.met(world))
            .map(|(line, expectation)| Unmet {
                line: *line,
                demand: expectation.to_string(),
                instead: expectation.instead(world),
            })
            .collect();
        let on_lines = self.on_lines();
        let triggers = || on_lines.iter().enumerate();
        let waited = triggers()
            .filter(|(number, _)| !fired.contains_key(number))
            .map(|(_, reaction)| reaction.to_string())
            .collect();
        world.abandon_claim("no verdict: the run ended first");
        let vain = world.in_vain().iter();
        let in_vain =
            vain.map(|(action, why)| format!("`{}`: {why}", verb::write(action))).collect();
        let on = triggers().filter_map(|(n, reaction)| Some((*fired.get(&n)?, &reaction.action)));
        let also = findings.split_off(findings.len().min(1));
        let violation = findings.pop();
        let is_detailed = trace || violation.is_some() || !unmet.is_empty();
        Report {
            digest: world.trace().digest.value(),
            violation,
            also,
            unmet,
            events: if is_detailed { world.trace().lines() } else { Vec::new() },
            story: self.story(world, on),
            waited,
            in_vain,
            counts: *world.counts(),
            simulated: world.now(),
            picture: world.take_picture(),
        }
    }

    /// Returns the actions and their consequences, in order of time.
    fn story<'a>(
        &'a self,
        world: &World,
        on: impl Iterator<Item = (Micros, &'a Action)>,
    ) -> Vec<String> {
        let read =
            |action: &Action| matches!(action, Action::Ask { wish: ClientOperation::Read, .. });
        let at = self.actions.iter().map(|(at, action)| (*at, action));
        let done = at.chain(on).filter(|(at, action)| *at <= world.now() && !read(action));
        let done = done.map(|(at, action)| (at, 0, format!("> {}", verb::write(action))));
        let seen = world.watch().told(world.cluster()).map(|(at, sentence)| (at, 1, sentence));
        let mut lines: Vec<(Micros, u8, String)> = done.chain(seen).collect();
        lines.sort_by_key(|(at, rank, _)| (*at, *rank));
        lines.into_iter().map(|(at, _, sentence)| watching::line(at, &sentence)).collect()
    }

    fn fire(
        on_lines: &[Reaction],
        world: &mut World,
        mark: &Mark,
        fired: &mut BTreeMap<usize, Micros>,
    ) {
        for (number, reaction) in on_lines.iter().enumerate() {
            if reaction.awaits(world.now(), mark, world.cluster()) && !fired.contains_key(&number) {
                fired.insert(number, world.now() + reaction.delay);
                world.react(reaction.delay, reaction.action.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests;
