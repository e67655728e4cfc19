//! Shrinks a failing run by delta debugging (Zeller, Hildebrandt: "Simplifying and isolating
//! failure-inducing input", 2002). It reduces the faults and requests, then the parameters, then
//! the times. Each attempt runs the scenario itself, not the generator, and counts only if the same
//! oracle fails.

use super::action::Action;
use super::queue::{MS, Micros, SECOND};
use super::scenario::{Scenario, sense};
use super::world::Params;

/// A smaller run that fails in the same way.
#[derive(Clone, Debug)]
pub struct Shrunk {
    pub scenario: Scenario,
    /// The name of the oracle that fails.
    pub oracle: &'static str,
    /// The oracle's message.
    pub what: String,
    /// The time of the violation.
    pub at: Micros,
    /// Number of runs that were tried.
    pub tried: u64,
}

/// The reason why a run cannot be shrunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShrinkError {
    /// The run has no violation.
    #[error("the run passes: there is nothing to shrink")]
    Passes,
}

/// The smallest failing scenario so far, and its violation.
struct Failing<'a> {
    best: Scenario,
    oracle: &'static str,
    what: String,
    at: Micros,
    tried: u64,
    /// Called before each attempt with the number of remaining actions and of attempts. `false`
    /// ends the search.
    go_on: &'a mut dyn FnMut(usize, u64) -> bool,
    over: bool,
}

/// Shrinks a failing run. `go_on` is called before each attempt with the number of remaining
/// actions and of attempts so far. If it returns `false`, the best result so far is returned.
///
/// # Errors
///
/// Fails if the run passes.
pub fn shrink(
    scenario: &Scenario,
    go_on: &mut dyn FnMut(usize, u64) -> bool,
) -> Result<Shrunk, ShrinkError> {
    // Use the settings that the scenario would have when read from a file.
    let mut best = Scenario { promises: true, ..scenario.clone() };
    best.params.replay = true;
    // Only the first violation is reproduced.
    best.params.first_only = true;
    let violation = best.run(false).violation.ok_or(ShrinkError::Passes)?;
    let mut failing = Failing {
        best,
        oracle: violation.oracle,
        what: violation.what,
        at: violation.at,
        tried: 1,
        go_on,
        over: false,
    };
    failing.cut_the_end();
    let mut size = usize::MAX;
    while failing.best.actions.len() < size && !failing.over {
        size = failing.best.actions.len();
        failing.fewer_events();
        failing.fewer_triggers();
        failing.plainer_world();
        failing.rounder_times();
        failing.cut_the_end();
    }
    let Failing { mut best, oracle, what, at, tried, .. } = failing;
    best.params.first_only = false;
    Ok(Shrunk { scenario: best, oracle, what, at, tried })
}

impl Failing<'_> {
    /// Adopts the candidate if the same oracle fails on it.
    fn try_it(&mut self, candidate: Scenario) -> bool {
        self.over |= !(self.go_on)(self.best.actions.len(), self.tried);
        if self.over {
            return false;
        }
        self.tried += 1;
        let Some(violation) = candidate.run(false).violation else { return false };
        if violation.oracle != self.oracle {
            return false;
        }
        self.what = violation.what;
        self.at = violation.at;
        self.best = candidate;
        true
    }

    /// Removes the actions after the violation. A liveness violation is found only after the run,
    /// and needs the healing phase, in which the faults of a quorum are ended.
    fn cut_the_end(&mut self) {
        if self.at >= self.best.length {
            // If the violation also occurs without the liveness check, the healing phase is
            // irrelevant.
            if self.best.rest.is_some() {
                let candidate = Scenario { rest: None, ..self.best.clone() };
                self.try_it(candidate);
            }
            return;
        }
        let at = self.at;
        let mut candidate = self.best.clone();
        candidate.actions.retain(|(when, _)| *when <= at);
        candidate.reactions.retain(|reaction| reaction.after <= at);
        candidate.length = (at / SECOND + 1) * SECOND;
        candidate.rest = None;
        self.try_it(candidate);
    }

    /// Removes halves, quarters, … and single actions, as long as the run still fails.
    fn fewer_events(&mut self) {
        let mut chunk = self.best.actions.len().div_ceil(2).max(1);
        loop {
            let mut from = 0;
            let mut shorter = false;
            while from < self.best.actions.len() {
                let to = (from + chunk).min(self.best.actions.len());
                let mut candidate = self.best.clone();
                candidate.actions.drain(from..to);
                if self.try_it(candidate) {
                    shorter = true;
                } else {
                    from = to;
                }
                if self.over {
                    return;
                }
            }
            if chunk == 1 && !shorter {
                return;
            }
            if !shorter || chunk > 1 {
                chunk = (chunk / 2).max(1);
            }
        }
    }

    /// Tries to remove each trigger: an action that runs when an event first occurs.
    fn fewer_triggers(&mut self) {
        for place in (0..self.best.triggers.len()).rev() {
            let mut candidate = self.best.clone();
            candidate.triggers.remove(place);
            self.try_it(candidate);
        }
        for place in (0..self.best.reactions.len()).rev() {
            let mut candidate = self.best.clone();
            candidate.reactions.remove(place);
            self.try_it(candidate);
        }
    }

    /// Tries the default in place of each generated parameter.
    fn plainer_world(&mut self) {
        let usual = Params::fair(self.best.params.seed);
        let plainer: [fn(&mut Params, &Params); 30] = [
            |p, usual| p.distance = usual.distance.clone(),
            |p, usual| p.weather = usual.weather,
            |p, usual| p.pace = usual.pace,
            |p, usual| p.shape = usual.shape.clone(),
            |p, usual| p.probe_loss = usual.probe_loss,
            |p, usual| p.drift_ppm = usual.drift_ppm,
            |p, usual| p.log_entries = usual.log_entries,
            |p, _| p.redb = false,
            |p, _| p.weather.loss = 0,
            |p, _| p.weather.duplicates = 0,
            |p, _| p.weather.held = 0,
            |p, _| p.pace.stalls = 0,
            |p, usual| p.shape.budget = usual.shape.budget,
            |p, usual| p.shape.flap_limit = usual.shape.flap_limit,
            |p, usual| p.shape.two_groups = usual.shape.two_groups,
            |p, usual| p.shape.observers = usual.shape.observers,
            |p, usual| p.gateways = usual.gateways,
            |p, usual| p.shape.receivers = usual.shape.receivers,
            |p, usual| p.shape.arranged = usual.shape.arranged.clone(),
            |p, usual| {
                (p.shape.interval, p.shape.fall_rise) =
                    (usual.shape.interval, usual.shape.fall_rise)
            },
            |p, usual| p.shape.election_max = usual.shape.election_max,
            |p, usual| {
                (p.shape.dwell, p.shape.when_both_down) =
                    (usual.shape.dwell, usual.shape.when_both_down)
            },
            |p, usual| p.shape.mode = usual.shape.mode,
            |p, _| (p.shape.references, p.ahead) = (false, 0),
            |p, _| p.shape.failback = None,
            |p, _| p.shape.rule = None,
            |p, _| p.shape.hooks = false,
            |p, _| p.shape.carriers = false,
            |p, _| p.shape.devices = false,
            |p, _| (p.shape.users, p.workload) = Default::default(),
        ];
        for make in plainer {
            let mut candidate = self.best.clone();
            make(&mut candidate.params, &usual);
            sense::keep_what_makes_sense(&mut candidate);
            let changed = candidate.text(&[]) != self.best.text(&[]);
            if changed {
                self.try_it(candidate);
            }
        }
    }

    /// Rounds times, because whole seconds are easier to read than microseconds.
    fn rounder_times(&mut self) {
        for place in 0..self.best.actions.len() {
            for unit in [SECOND, 100 * MS, MS] {
                let (at, _) = self.best.actions[place];
                if at.is_multiple_of(unit) {
                    break;
                }
                let mut candidate = self.best.clone();
                candidate.actions[place].0 = at / unit * unit;
                if self.try_it(candidate) {
                    break;
                }
            }
            self.rounder_span(place);
        }
    }

    fn rounder_span(&mut self, place: usize) {
        for unit in [SECOND, 100 * MS, MS] {
            let mut candidate = self.best.clone();
            let Some(span) = span_of(&mut candidate.actions[place].1) else { return };
            if span.is_multiple_of(unit) {
                return;
            }
            *span = (*span / unit).max(1) * unit;
            if self.try_it(candidate) {
                return;
            }
        }
    }
}

/// Returns the duration of an action, if it has one.
const fn span_of(action: &mut Action) -> Option<&mut Micros> {
    match action {
        Action::Crash { down: Some(span), .. }
        | Action::Doom { down: span, .. }
        | Action::Pause { span, .. }
        | Action::Suspend { span, .. }
        | Action::Agent { span, .. }
        | Action::Device { span, .. }
        | Action::Database { span, .. }
        | Action::Retire { down: span, .. }
        | Action::DiskStall { span, .. }
        | Action::DiskFail { mended: span, .. }
        | Action::DiskFull { mended: span, .. }
        | Action::Hold { by: span, .. }
        | Action::CutOff { span: Some(span), .. }
        | Action::Cut { span: Some(span), .. }
        | Action::Blind { span: Some(span), .. }
        | Action::CutApi { span: Some(span), .. } => Some(span),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::{Frames, ProcessSelector};
    use crate::frame::Kind;

    fn crash(node: usize) -> Action {
        Action::Crash { who: ProcessSelector::Node(node), down: None }
    }

    fn pause(node: usize, span: Micros) -> Action {
        Action::Pause { who: ProcessSelector::Node(node), span, after_read: false }
    }

    /// Returns a scenario that fails liveness: two of three nodes die permanently, among irrelevant
    /// faults.
    fn failing() -> Scenario {
        let actions = vec![
            (SECOND, pause(0, 300 * MS)),
            (2 * SECOND + 3_456, crash(1)),
            (2 * SECOND + 9_001, pause(2, 50 * MS)),
            (3 * SECOND, Action::Hold { frames: Frames::all(Kind::Votes), by: 20 * MS }),
            (3 * SECOND + 77, crash(2)),
        ];
        Scenario { actions, length: 4 * SECOND, rest: Some(vec![0, 1]), ..Scenario::default() }
    }

    #[test]
    fn shrinking_drops_irrelevant_actions_and_rounds_times() {
        let mut reported = Vec::new();
        let shrunk = shrink(&failing(), &mut |left, _| {
            reported.push(left);
            true
        })
        .expect("it fails");
        assert_eq!(shrunk.oracle, "liveness");
        // One dead controller of the quorum that must recover is enough.
        let left: Vec<_> = shrunk.scenario.actions.clone();
        assert_eq!(left, [(2 * SECOND, crash(1))], "{}", shrunk.what);
        assert_eq!(reported.first(), Some(&5));
        let text = shrunk.scenario.text(&[]);
        let again = Scenario::parse(&text).expect("it was written by us");
        assert_eq!(again.run(false).violation.map(|v| v.oracle), Some("liveness"));
    }

    #[test]
    fn run_that_passes_is_not_shrunk() {
        let calm = Scenario { length: SECOND, promises: true, ..Scenario::default() };
        let why = shrink(&calm, &mut |_, _| true).expect_err("it passes");
        assert_eq!(why, ShrinkError::Passes);
    }

    #[test]
    fn stopped_search_returns_best_result_so_far() {
        let shrunk = shrink(&failing(), &mut |_, tried| tried < 3).expect("it fails");
        assert!(shrunk.tried <= 3, "{}", shrunk.tried);
        assert!(shrunk.scenario.run(false).violation.is_some());
    }
}
