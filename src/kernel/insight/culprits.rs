//! Finds likely culprits: services that got worse by more than the services they call can explain.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// Maximum number of likely culprits that are reported.
pub const MAX_CULPRITS: usize = 3;

/// The call graph of the services, and the rate at which each is called. The default is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    /// (caller, callee) pairs.
    edges: BTreeSet<(usize, usize)>,
    rates: BTreeMap<usize, u64>,
    exempt: BTreeSet<usize>,
}

impl Calls {
    /// Records that `caller` calls `callee`. Cycles are allowed. Duplicates and self-calls are
    /// ignored.
    pub fn add(&mut self, caller: usize, callee: usize) {
        if caller != callee {
            self.edges.insert((caller, callee));
        }
    }

    /// Sets the rate at which all callers together call `service`, in any unit that all services
    /// share. A service without a rate gets the mean of the known rates.
    pub fn set_rate(&mut self, service: usize, rate: u64) {
        self.rates.insert(service, rate);
    }

    /// Excludes `service` from the culprits. Its rise still explains the rise of its callers.
    pub fn exempt(&mut self, service: usize) {
        self.exempt.insert(service);
    }

    fn callees(&self, caller: usize) -> impl Iterator<Item = usize> {
        self.edges.range((caller, 0)..=(caller, usize::MAX)).map(|(_, callee)| *callee)
    }

    fn mean_rate(&self) -> i128 {
        let sum: i128 = self.rates.values().map(|rate| i128::from(*rate)).sum();
        sum.checked_div(self.rates.len() as i128).unwrap_or(1)
    }
}

impl FromIterator<(usize, usize)> for Calls {
    /// Builds the graph from (caller, callee) pairs.
    fn from_iter<T: IntoIterator<Item = (usize, usize)>>(pairs: T) -> Self {
        let mut calls = Self::default();
        pairs.into_iter().for_each(|(caller, callee)| calls.add(caller, callee));
        calls
    }
}

/// A likely culprit. A rise is the amount by which latency or the failure rate is worse than usual,
/// in the unit of that metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Culprit {
    /// The index of the service.
    pub service: usize,
    /// The amount by which the service is worse than usual.
    pub rise: i64,
    /// The part of the rise that its callees do not explain.
    pub own_rise: i64,
}

/// Returns up to three services whose own rise is positive. They are ranked by that rise, weighted
/// by their call rates.
///
/// `rises` holds the amount by which each service is worse than usual, or `None` if that is
/// unknown. Without a call graph, the ranking follows `rises`. Runs in O((services + calls) · log
/// calls).
pub fn culprits(rises: &[Option<i64>], calls: &Calls) -> Vec<Culprit> {
    let mean = calls.mean_rate();
    let rate = |service: usize| calls.rates.get(&service).map_or(mean, |rate| i128::from(*rate));
    let weighted = |service: usize| {
        let rise = rises.get(service).copied().flatten().unwrap_or(0).max(0);
        i128::from(rise).saturating_mul(rate(service))
    };
    let cycle = cycles(rises.len(), calls, |service| weighted(service) > 0);
    let mut ranked: Vec<(Reverse<i128>, usize)> = (0..rises.len())
        .map(|service| {
            // Ignore callees on the same cycle, whose rises would cancel each other out.
            let outside = calls.callees(service).filter(|c| cycle.get(*c) != Some(&cycle[service]));
            let own = outside.map(weighted).fold(weighted(service), i128::saturating_sub);
            (Reverse(own), service)
        })
        .filter(|(Reverse(own), service)| *own > 0 && !calls.exempt.contains(service))
        .collect();
    ranked.sort();
    ranked
        .into_iter()
        .take(MAX_CULPRITS)
        .map(|(Reverse(own), service)| Culprit {
            service,
            rise: rises[service].unwrap_or(0),
            own_rise: i64::try_from(own / rate(service).max(1)).unwrap_or(i64::MAX),
        })
        .collect()
}

/// Returns the id of each service's strongly connected component in the graph of `risen` services
/// (Kosaraju's algorithm).
fn cycles(services: usize, calls: &Calls, risen: impl Fn(usize) -> bool) -> Vec<usize> {
    let mut callers = vec![Vec::new(); services];
    let mut seen = vec![false; services];
    let mut finished = Vec::new();
    for root in (0..services).filter(|root| risen(*root)) {
        let mut path = Vec::new();
        if !std::mem::replace(&mut seen[root], true) {
            path.push((root, calls.callees(root)));
        }
        while let Some((caller, callees)) = path.last_mut() {
            let Some(callee) = callees.find(|callee| *callee < services && risen(*callee)) else {
                finished.push(*caller);
                path.pop();
                continue;
            };
            callers[callee].push(*caller);
            if !std::mem::replace(&mut seen[callee], true) {
                path.push((callee, calls.callees(callee)));
            }
        }
    }
    let mut cycle: Vec<usize> = (0..services).collect();
    for root in finished.into_iter().rev() {
        let mut open = vec![root];
        while let Some(service) = open.pop() {
            if std::mem::take(&mut seen[service]) {
                cycle[service] = root;
                open.append(&mut callers[service]);
            }
        }
    }
    cycle
}
