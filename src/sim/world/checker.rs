//! Runs the oracles, and collects their findings: the violations of guarantees.

use std::sync::Arc;

use biplane_kernel::ledger::Cluster;

use super::params::Params;
use crate::oracle::{self, Finding, Oracle};
use crate::queue::Micros;

/// A broken guarantee that an oracle found, or a panic of the kernel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The oracle's name, or `panic`.
    pub oracle: &'static str,
    /// A description of the violation.
    pub what: String,
    /// The true time at which it was found.
    pub at: Micros,
}

/// Returns the interval, in log entries, at which whole states are compared: 1 for one seed in 16,
/// and 16 for the others.
const fn compared(seed: u64) -> u64 {
    if seed.is_multiple_of(16) { 1 } else { 16 }
}

/// Calls the oracles, and stores the first finding of each.
#[derive(Debug)]
pub(super) struct Checker {
    /// An oracle becomes `None` after its first finding, and is not called again.
    oracles: Vec<Option<Box<dyn Oracle>>>,
    /// The indexes of the oracles that check every turn, that is, every input of a controller.
    hear_turns: Vec<usize>,
    findings: Vec<Violation>,
    /// Whether the first finding ends the run.
    first_only: bool,
    over: bool,
}

impl Checker {
    pub(super) fn new(cluster: &Arc<Cluster>, params: &Params) -> Self {
        let oracles = oracle::all(cluster, compared(params.seed));
        Self {
            hear_turns: (0..oracles.len()).filter(|place| oracles[*place].hears_turns()).collect(),
            oracles: oracles.into_iter().map(Some).collect(),
            findings: Vec::new(),
            first_only: params.first_only,
            over: false,
        }
    }

    /// Disables all oracles. A panic still ends the run.
    pub(super) fn dismiss(&mut self) {
        self.oracles.clear();
        self.hear_turns.clear();
    }

    /// Resets the oracles for the new log after a restore.
    pub(super) fn begin_again(&mut self, cluster: &Arc<Cluster>, params: &Params) {
        let fresh = oracle::all(cluster, compared(params.seed));
        for (oracle, fresh) in self.oracles.iter_mut().zip(fresh) {
            *oracle = oracle.take().and_then(|old| oracle::after_restore(old, fresh));
        }
    }

    pub(super) fn findings(&self) -> &[Violation] {
        &self.findings
    }

    /// Returns whether a finding has ended the run.
    pub(super) const fn is_over(&self) -> bool {
        self.over
    }

    /// Records a finding that ends the run.
    pub(super) fn abort(&mut self, violation: Violation) {
        self.findings.push(violation);
        self.over = true;
    }

    /// Calls every oracle, and returns the new findings.
    pub(super) fn ask_all(
        &mut self,
        at: Micros,
        ask: impl Fn(&mut dyn Oracle) -> Finding,
    ) -> &[Violation] {
        let known = self.findings.len();
        for place in 0..self.oracles.len() {
            self.ask_one(at, place, &ask);
        }
        &self.findings[known..]
    }

    /// Calls the oracles that check every turn, and returns the new findings.
    pub(super) fn ask_of_turn(
        &mut self,
        at: Micros,
        ask: impl Fn(&mut dyn Oracle) -> Finding,
    ) -> &[Violation] {
        let known = self.findings.len();
        for nth in 0..self.hear_turns.len() {
            self.ask_one(at, self.hear_turns[nth], &ask);
        }
        &self.findings[known..]
    }

    fn ask_one(&mut self, at: Micros, place: usize, ask: &impl Fn(&mut dyn Oracle) -> Finding) {
        let Some(oracle) = &mut self.oracles[place] else { return };
        if let Err(what) = ask(oracle.as_mut()) {
            self.findings.push(Violation { oracle: oracle.name(), what, at });
            self.oracles[place] = None;
            self.over |= self.first_only;
        }
    }
}
