//! Leaves the client with the most failures out of the evidence, so that no single client can page
//! an operator, cause a move or prevent one.

use std::time::Duration;

use biplane_model::Moment;
use biplane_model::mutants::{self, Mutant};

use crate::experiment::limits::{CLIENT_BUCKETS, FINGERPRINTS};

const BUCKETS: usize = CLIENT_BUCKETS as usize;
/// The number of served requests at which all counts are halved.
const SERVED_MAX: u32 = 1_024;
/// The time after which the counts of failures are halved, however few requests are served.
const FAILURES_HALVED: Duration = Duration::from_secs(60);

/// The recent requests of a group's clients, which are hashed into buckets.
#[derive(Clone, Debug)]
pub struct WorstClient {
    failures: [u32; BUCKETS],
    served: [u32; BUCKETS],
    all_served: u32,
    /// The bucket with the most failures.
    worst: usize,
    halved: Moment,
}

impl Default for WorstClient {
    fn default() -> Self {
        let (failures, served) = ([0; BUCKETS], [0; BUCKETS]);
        Self { failures, served, all_served: 0, worst: 0, halved: Moment::ZERO }
    }
}

const fn bucket(client: u64) -> usize {
    (client % CLIENT_BUCKETS) as usize
}

impl WorstClient {
    /// Records a request that was served, and returns whether it counts as evidence.
    pub(super) fn admits_served(&mut self, client: u64) -> bool {
        self.served[bucket(client)] += 1;
        self.all_served += 1;
        if self.all_served >= SERVED_MAX {
            self.served.iter_mut().chain(&mut self.failures).for_each(|count| *count /= 2);
            self.all_served = self.served.iter().sum();
        }
        bucket(client) != self.worst || self.failures[self.worst] == 0 || self.is_proxy(client)
    }

    /// Records a request that failed, and returns whether it counts as evidence. `has_worked` says
    /// whether such a request is known to have been served before, and so was not made to fail.
    ///
    /// The failures left out always equal those of the worst client, so no count that was reported
    /// has to be lowered later.
    pub(super) fn admits_failed(&mut self, now: Moment, client: u64, has_worked: bool) -> bool {
        if has_worked && self.is_proxy(client) {
            return true;
        }
        let halvings = now.since(self.halved).as_secs() / FAILURES_HALVED.as_secs();
        if halvings > 0 {
            self.failures.iter_mut().for_each(|count| *count >>= halvings.min(31));
            self.halved = now;
        }
        let most = self.failures[self.worst];
        let failures = &mut self.failures[bucket(client)];
        *failures = failures.saturating_add(1);
        if *failures <= most {
            return true;
        }
        self.worst = bucket(client);
        mutants::active(Mutant::M131WorstClientCounts)
    }

    /// Returns whether a client has sent nine tenths of the served requests. It may then be a proxy
    /// with all users behind it.
    fn is_proxy(&self, client: u64) -> bool {
        self.served[bucket(client)] * 10 >= self.all_served * 9
    }

    /// Returns the number of buckets with recent requests.
    pub(super) fn spread(&self) -> u8 {
        let used = (0..BUCKETS).filter(|at| self.served[*at] > 0 || self.failures[*at] > 0);
        u8::try_from(used.count()).unwrap_or(u8::MAX)
    }
}

/// Hashes of requests that have been served. A new one may replace another.
#[derive(Clone, Debug, Default)]
pub(super) struct Fingerprints(Vec<u32>);

impl Fingerprints {
    pub(super) fn insert(&mut self, hash: u64) {
        self.0.resize(FINGERPRINTS, 0);
        self.0[slot(hash)] = tag(hash);
    }

    pub(super) fn contains(&self, hash: u64) -> bool {
        self.0.get(slot(hash)) == Some(&tag(hash))
    }
}

const fn slot(hash: u64) -> usize {
    (hash % FINGERPRINTS as u64) as usize
}

/// Never 0, which marks an empty slot.
const fn tag(hash: u64) -> u32 {
    (hash >> 32) as u32 | 1
}
