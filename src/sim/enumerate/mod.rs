//! Runs every operation with every lasting fault at each of its steps, and judges by the users.
//!
//! Beside the usual oracles, two judge each run. Neither asks the kernel what was possible.
//!
//! - `served`: users are served again in time, although the fault is never healed, unless one of the
//!   [exceptions](Exception) applies.
//! - `twin`: the same fault without the optional operation does not serve users much better.

mod run;
mod tables;

use std::collections::BTreeMap;
use std::fmt;

use biplane_model::GroupName;

use self::run::{Run, Users, play};
use self::tables::{DECIDERS, Decider, FAULTS, Limit, OPERATIONS, Operation, Setup};
use crate::cluster::PLANES;
use crate::holders::{AGENTS, plane_of};
use crate::promise::Exception;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::scenario::Scenario;
use crate::world::Violation;

/// The longest failover by the simulated timers: 3 s for the checks and the votes, 4.2 s for the lease, and the rest for
/// the promotion and the route.
const FAILOVER: Micros = 9 * SECOND;

/// The time after which a move under way is given up: `within` or `verify_timeout`.
const MOVE_GIVEN_UP: Micros = 10 * SECOND;

/// The time by which an operation may prolong the interruptions that a fault causes.
const WORSE_BY: Micros = 30 * SECOND;

/// Steps that are closer together count as one, because no message travels between them.
const SAME_STEP: Micros = 5 * MS;

/// A wait of this length between two steps gets a fault in its middle too.
const LONG_WAIT: Micros = 2 * SECOND;

/// One operation in one cluster.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    setup: Setup,
    decider: Decider,
    operation: &'static Operation,
    seed: u64,
}

/// A fault at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Strike {
    /// Its position in `FAULTS`.
    fault: usize,
    plane: usize,
    at: Micros,
}

/// A run that broke a promise.
#[derive(Clone, Debug)]
pub struct Finding {
    pub violation: Violation,
    /// The text of a scenario that repeats the run.
    pub scenario: String,
}

/// The result of a case.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    pub runs: usize,
    /// The number of runs in which users stayed unserved, by the exception that allows it.
    pub excepted: BTreeMap<Exception, usize>,
    pub findings: Vec<Finding>,
}

/// Returns all cases. The seed decides their timing, and the runs of a sample.
pub fn cases(seed: u64) -> Vec<Case> {
    let mut cases = Vec::new();
    for operation in OPERATIONS {
        for (&setup, decider) in
            operation.setups.iter().flat_map(|it| DECIDERS.map(|decider| (it, decider)))
        {
            let seed = seed.wrapping_mul(1_000).wrapping_add(cases.len() as u64);
            cases.push(Case { setup, decider, operation, seed });
        }
    }
    cases
}

impl Case {
    /// Runs the operation without a fault, and then with at most this many of its faults and steps.
    pub fn run(&self, at_most: usize) -> Outcome {
        let mut outcome = Outcome::default();
        let calm = self.play(self.operation.optional, None);
        let mut strikes = self.strikes(&calm);
        let mut rng = Rng::stream(self.seed, Stream::Samples);
        while strikes.len() > at_most {
            strikes.swap_remove(rng.place(strikes.len()));
        }
        let mut twins = Twins { case: self, runs: BTreeMap::new() };
        self.record(None, &calm, None, &mut outcome);
        for strike in strikes {
            let run = self.play(self.operation.optional, Some(strike));
            self.record(Some(strike), &run, twins.judge(strike, &run, &calm), &mut outcome);
        }
        outcome
    }

    /// Returns each fault of each plane just after each step, and in each long wait.
    fn strikes(&self, calm: &Run) -> Vec<Strike> {
        let mut times = vec![self.operation.begins];
        let mut last = self.operation.begins;
        for step in calm.steps.range(last..).map(|at| at + 1) {
            times.extend((step >= last + LONG_WAIT).then(|| last + (step - last) * 3 / 4));
            if step >= last + SAME_STEP {
                times.push(step);
                last = step;
            }
        }
        times.push(last + 4 * LONG_WAIT);
        let faults = (0..FAULTS.len()).filter(|it| FAULTS[*it].setups.contains(&self.setup));
        let struck =
            faults.flat_map(|fault| FAULTS[fault].planes().map(move |plane| (fault, plane)));
        struck
            .flat_map(|(fault, plane)| times.iter().map(move |&at| Strike { fault, plane, at }))
            .collect()
    }

    const fn approval(&self) -> Micros {
        if let Decider::Person(after) = self.decider { after } else { SECOND }
    }

    fn served_within(&self, strike: Option<Strike>) -> Micros {
        // A move may have to be given up, and its own fence to end, before the failover.
        let has_move = !(self.operation.optional.is_empty() && self.operation.history.is_empty());
        let for_move = if has_move { MOVE_GIVEN_UP + FAILOVER } else { 0 };
        let asks = matches!(self.decider, Decider::Person(_));
        let slowed = strike.map(|it| &FAULTS[it.fault]).filter(|it| asks && it.slows_each_decision);
        FAILOVER
            + for_move
            + slowed.map_or(0, |it| it.slows_by)
            + self.approval()
            + strike.map_or(0, |it| FAULTS[it.fault].further_time())
    }

    fn lines(&self, optional: &str, strike: Option<Strike>) -> Vec<String> {
        let mode = match self.decider {
            Decider::Quorum => "cluster mode auto",
            Decider::Person(_) => "cluster mode ask",
            Decider::Nobody => "cluster mode observe",
        };
        let parts = [mode, self.setup.lines(), self.operation.history, optional];
        let lines = parts.into_iter().flat_map(|it| it.split_terminator(';'));
        let mut lines: Vec<String> = lines.map(|it| it.trim().to_owned()).collect();
        lines.insert(0, format!("seed {}", self.seed));
        if let Some(Strike { fault, plane, at }) = strike {
            let agents = if self.setup == Setup::Exclusive { AGENTS } else { PLANES.len() };
            for (delay, action) in FAULTS[fault].stages() {
                let line = format!("at {}us {}", at + delay, action.trim())
                    .replace("$plane", PLANES[plane])
                    .replace("$other", PLANES[1 - plane]);
                let here = (0..agents).filter(|it| plane_of(*it) == plane);
                lines.extend(here.map(|it| line.replace("$agent", &(it + 1).to_string())));
            }
        }
        lines.dedup();
        lines
    }

    fn play(&self, optional: &str, strike: Option<Strike>) -> Run {
        let struck = strike.map_or(self.operation.begins, |it| it.at + FAULTS[it.fault].then.after);
        let length = struck + self.served_within(strike) + 20 * SECOND;
        let text = format!(
            "{}\nrun {length}us\nmust keep every promise\n",
            self.lines(optional, strike).join("\n")
        );
        let scenario =
            Scenario::parse(&text).unwrap_or_else(|errors| panic!("{errors:?} in\n{text}"));
        play(self, &scenario, struck)
    }

    fn record(
        &self,
        strike: Option<Strike>,
        run: &Run,
        of_twin: Option<String>,
        outcome: &mut Outcome,
    ) {
        outcome.runs += 1;
        // A proposed move needs an approval of its own, and so does the fault of an operation's history.
        let Operation { history, optional, .. } = self.operation;
        let asks_twice =
            (!history.is_empty() || optional.contains("propose")) && run.approvals.len() > 1;
        let limit = self.served_within(strike) + if asks_twice { self.approval() } else { 0 };
        let late = || {
            run.users
                .iter()
                .filter(|(_, it)| it.longest > limit || it.waiting > self.served_within(strike))
        };
        if let Some(exception) = late().find_map(|(_, it)| it.exception) {
            *outcome.excepted.entry(exception).or_default() += 1;
        }
        let unserved = late().find(|(_, it)| it.exception.is_none()).map(|(group, it)| {
            format!("users of {group} are not served for {} s, although a plane is healthy and has the data", it.longest / SECOND)
        });
        let own = [("served", unserved), ("twin", of_twin)];
        let own = own
            .into_iter()
            .filter_map(|(oracle, what)| Some(Violation { oracle, what: what?, at: run.ended }));
        let Some(violation) = own.chain(run.violations.iter().cloned()).next() else { return };
        let mut lines =
            vec![format!("# {}: {}", violation.oracle, violation.what), format!("# {self}")];
        lines.extend(self.lines(self.operation.optional, strike));
        lines.extend(run.approvals.iter().map(|at| format!("at {at}us ask leader approve")));
        let scenario =
            format!("{}\nrun {}us\nmust keep every promise\n", lines.join("\n"), run.ended + MS);
        outcome.findings.push(Finding { violation, scenario });
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}; ", self.operation.name, format!("{:?}", self.setup).to_lowercase())?;
        match self.decider {
            Decider::Quorum => f.write_str("mode auto"),
            Decider::Person(after) => write!(f, "approved after {} s", after / SECOND),
            Decider::Nobody => f.write_str("mode observe"),
        }
    }
}

/// The runs of a case without its optional operation. Most runs are too good to need theirs.
struct Twins<'a> {
    case: &'a Case,
    runs: BTreeMap<Strike, Run>,
}

impl Twins<'_> {
    fn users(&mut self, strike: Strike, group: &GroupName) -> Users {
        // Without a history, nothing happens in a twin before its fault, so one serves for all steps.
        let operation = self.case.operation;
        let strike = if operation.history.is_empty() {
            Strike { at: operation.begins, ..strike }
        } else {
            strike
        };
        let run = self.runs.entry(strike).or_insert_with(|| self.case.play("", Some(strike)));
        run.users.get(group).copied().unwrap_or_default()
    }

    /// Describes users who are much worse off than without the operation.
    fn judge(&mut self, strike: Strike, run: &Run, calm: &Run) -> Option<String> {
        let case = self.case;
        for (group, users) in run.users.iter().filter(|_| !case.operation.optional.is_empty()) {
            // A limit of the policy is no excuse for an operation that has led into it.
            let is_led_into_limit = users.exception == Some(Exception::Policy)
                && case.operation.limit == Limit::Budget
                && case.decider == Decider::Quorum;
            let is_excepted = users.waiting > 0 && users.exception.is_some() && !is_led_into_limit;
            let own = calm.users.get(group).copied().unwrap_or_default();
            let is_worse_than = |twin: Users| {
                let allowed =
                    WORSE_BY.max(case.approval() + FAILOVER) + FAULTS[strike.fault].slows_by;
                let is_longer = users.unserved > twin.unserved + own.unserved + allowed;
                (is_longer && !is_excepted)
                    || users.interruptions > twin.interruptions + own.interruptions + 2
            };
            if !is_worse_than(Users::default()) {
                continue;
            }
            let twin = self.users(strike, group);
            // Users who were moved to the struck plane need a failover, like those of a twin whose own plane is struck.
            let mirror = self.users(Strike { plane: 1 - strike.plane, ..strike }, group);
            if twin.waiting == 0
                && is_worse_than(twin)
                && (mirror.waiting > 0 || is_worse_than(mirror))
            {
                return Some(format!(
                    "users of {group} are interrupted {} times for {} s in all, and without the operation {} times for {} s",
                    users.interruptions,
                    users.unserved / SECOND,
                    twin.interruptions,
                    twin.unserved / SECOND
                ));
            }
        }
        None
    }
}
