//! Parses the text of a scenario, one statement per line.

use std::collections::BTreeSet;
use std::fmt;

use super::expect::Expectation;
use super::words::{member, micros, number, time};
use super::{Reaction, Scenario, sense, settings, verb};
use crate::queue::Micros;

/// An error in one line of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The line number, starting at 1.
    pub line: usize,
    /// The problem, and what to write instead.
    pub what: String,
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

/// Maximum number of lines in a scenario.
pub(super) const LINES: usize = 10_000;

pub(super) fn parse(text: &str) -> Result<Scenario, Vec<ScenarioError>> {
    let mut scenario = Scenario::default();
    let mut errors = Vec::new();
    let mut keys_seen: BTreeSet<&str> = BTreeSet::new();
    let mut times: Vec<(usize, Micros)> = Vec::new();
    let mut lines = Vec::new();
    let mut on = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let number = number + 1;
        if number > LINES {
            let what = format!("a scenario has no more than {LINES} lines");
            errors.push(ScenarioError { line: number, what });
            break;
        }
        let line = line.split('#').next().unwrap_or_default();
        let words: Vec<&str> = line.split_whitespace().collect();
        if words.is_empty() {
            continue;
        }
        if let [once @ ("seed" | "run"), ..] = words[..]
            && !keys_seen.insert(once)
        {
            let what = format!("`{once}` appears twice");
            errors.push(ScenarioError { line: number, what });
        }
        let before = (scenario.actions.len(), scenario.triggers.len(), scenario.reactions.len());
        match read_line(&mut scenario, number, &words) {
            Ok(at) => times.extend(at.map(|at| (number, at))),
            Err(what) => errors.push(ScenarioError { line: number, what }),
        }
        lines.extend((scenario.actions.len() > before.0).then_some(number));
        // These line numbers are in the order of `Scenario::on_lines`.
        if scenario.triggers.len() > before.1 {
            on.insert(before.1, number);
        }
        on.extend((scenario.reactions.len() > before.2).then_some(number));
    }
    errors.extend(sense::missing(&scenario, &lines, &on));
    errors.sort_by_key(|error| error.line);
    let end = scenario.length;
    errors.extend(times.into_iter().filter(|(_, at)| *at > end).map(|(line, _)| {
        let what = format!("the run is over after {}: it needs a longer `run TIME`", time(end));
        ScenarioError { line, what }
    }));
    let demands = scenario.promises || scenario.rest.is_some() || !scenario.expectations.is_empty();
    if !demands && errors.is_empty() {
        let what = "a scenario without `must see`, `must hold`, `must rest`, `must keep every promise` or `never` \
                    proves nothing"
            .to_owned();
        errors.push(ScenarioError { line: text.lines().count(), what });
    }
    if errors.is_empty() { Ok(scenario) } else { Err(errors) }
}

/// Parses one line into `scenario`. Returns the time that the run must reach for this line, if
/// there is one.
fn read_line(
    scenario: &mut Scenario,
    line: usize,
    words: &[&str],
) -> Result<Option<Micros>, String> {
    if let Some(word) = words.iter().find(|word| word.starts_with('$')) {
        let name = word.trim_start_matches('$');
        return Err(format!("`{word}` is not defined: write `each {name} A | B` above"));
    }
    match words {
        ["cluster", rest @ ..] => settings::cluster(&mut scenario.params.shape, rest)?,
        ["world", rest @ ..] => settings::world(&mut scenario.params, rest)?,
        ["seed", seed] => scenario.params.seed = number(seed)?,
        ["run", span] => match micros(span)? {
            0 => return Err("a run must last longer than 0 s".to_owned()),
            length => scenario.length = length,
        },
        ["at", time, action @ ..] => {
            let at = micros(time)?;
            scenario.actions.push((at, verb::read(action)?));
            return Ok(Some(at));
        }
        ["on", rest @ ..] => {
            let reaction = Reaction::parse(rest)?;
            let earliest = reaction.after + reaction.delay;
            if reaction.is_plain() {
                scenario.triggers.push((reaction.trigger, reaction.action));
            } else {
                scenario.reactions.push(reaction);
            }
            return Ok(Some(earliest));
        }
        ["must", "keep", "every", "promise"] => scenario.promises = true,
        ["must", "rest", controllers @ ..] => {
            let named: Result<Vec<usize>, String> =
                controllers.iter().map(|name| member(name)).collect();
            let named = named?;
            if scenario.rest.is_some() {
                return Err("`must rest` appears twice: name all members in one line".to_owned());
            }
            scenario.rest = Some(if named.is_empty() { vec![0, 1, 2] } else { named });
        }
        ["must" | "never", ..] => {
            let expectation = Expectation::parse(words)?;
            let after = expectation.after;
            scenario.expectations.push((line, expectation));
            // Nothing begins at the last instant of a run, so the run must last longer than
            // `after`.
            return Ok(Some(if after > 0 { after + 1 } else { 0 }));
        }
        [verb, ..] => {
            return Err(format!(
                "`{verb}` is not a verb: write cluster, world, seed, at, on, run, must see, must hold, must rest, \
                 must keep every promise or never"
            ));
        }
        [] => {}
    }
    Ok(None)
}
