//! Tells the failures of a plane from those of a few clients, so that one or two clients cannot page
//! an operator, cause a move or prevent one. Clients are hashed into 64 buckets.

use std::time::Duration;

use biplane_model::Moment;
use biplane_model::mutants::{self, Mutant};
use serde::{Deserialize, Serialize};

use super::limits::{MANY_CLIENTS, SEVERAL};
use super::request::Request;
use crate::experiment::limits::{CLIENT_BUCKETS, FINGERPRINTS};

const BUCKETS: usize = CLIENT_BUCKETS as usize;
/// The number of served requests at which all counts are halved.
const SERVED_MAX: u32 = 1_024;
/// The time after which the counts of failures are halved, however few requests are served.
const FAILURES_HALVED: Duration = Duration::from_secs(60);
/// The time after which the counts of a rate limiter's refusals are halved.
const REFUSALS_HALVED: Duration = Duration::from_secs(10);

const fn bucket(client: u64) -> usize {
    (client % CLIENT_BUCKETS) as usize
}

/// A set of clients, with a bit for each of 64 buckets of addresses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Clients(u64);

impl Clients {
    /// Returns whether the client is new.
    pub(super) const fn insert(&mut self, client: u64) -> bool {
        let before = self.0;
        self.0 |= 1 << bucket(client);
        self.0 != before
    }

    pub(super) const fn contains(self, client: u64) -> bool {
        self.0 >> bucket(client) & 1 == 1
    }

    /// Returns a lower bound on the number of clients.
    pub(crate) const fn len(self) -> u32 {
        self.0.count_ones()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0 == 0
    }

    pub(crate) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// The clients of the last `SECONDS`, or of up to twice that time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RecentClients<const SECONDS: u64> {
    began: Moment,
    current: Clients,
    previous: Clients,
}

impl<const SECONDS: u64> RecentClients<SECONDS> {
    fn advanced(self, now: Moment) -> Self {
        match now.since(self.began).as_secs() / SECONDS {
            0 => self,
            1 => Self { began: now, current: Clients::default(), previous: self.current },
            _ => Self { began: now, ..Self::default() },
        }
    }

    pub(super) fn insert(&mut self, now: Moment, client: u64) {
        *self = self.advanced(now);
        self.current.insert(client);
    }

    pub(super) fn at(self, now: Moment) -> Clients {
        let Self { current, previous, .. } = self.advanced(now);
        current.union(previous)
    }
}

/// A count for each bucket.
#[derive(Clone, Debug)]
struct Counts {
    buckets: [u32; BUCKETS],
    halved: Moment,
}

impl Default for Counts {
    fn default() -> Self {
        Self { buckets: [0; BUCKETS], halved: Moment::ZERO }
    }
}

impl Counts {
    /// Halves all counts once for each `period` that has passed. Then counts the client, and returns
    /// its count.
    fn add(&mut self, now: Moment, client: u64, period: Duration) -> u32 {
        let halvings = now.since(self.halved).as_secs() / period.as_secs();
        if halvings > 0 {
            self.buckets.iter_mut().for_each(|count| *count >>= halvings.min(31));
            self.halved = now;
        }
        let count = &mut self.buckets[bucket(client)];
        *count = count.saturating_add(1);
        *count
    }

    fn with_at_least(&self, count: u32) -> Clients {
        let buckets = self.buckets.iter().enumerate().filter(|(_, it)| **it >= count);
        Clients(buckets.fold(0, |bits, (at, _)| bits | 1 << at))
    }
}

/// Leaves the two clients with the most failures out of the evidence.
#[derive(Clone, Debug, Default)]
pub struct WorstClient {
    failures: Counts,
    /// The buckets with the most failures, the latest first.
    worst: [usize; 2],
    /// The clients of the served requests, before and since `all_served` was last halved.
    served: [Clients; 2],
    all_served: u32,
    served_for_proxies: u32,
}

impl WorstClient {
    /// Records a request that was served, and returns whether it counts as evidence.
    pub(super) fn admits_served(&mut self, request: &Request) -> bool {
        self.served[1].insert(request.client);
        self.all_served += 1;
        self.served_for_proxies += u32::from(request.is_from_proxy);
        if self.all_served >= SERVED_MAX {
            self.failures.buckets.iter_mut().for_each(|count| *count /= 2);
            self.served = [self.served[1], Clients::default()];
            self.all_served /= 2;
            self.served_for_proxies /= 2;
        }
        let own = bucket(request.client);
        !self.worst.contains(&own) || self.failures.buckets[own] == 0 || self.is_proxy(request)
    }

    /// Records a request that failed, and returns whether it counts as evidence. `has_worked` says
    /// whether such a request is known to have been served before, and so was not made to fail.
    ///
    /// The failures left out always equal those of the two worst clients, so no count that was
    /// reported has to be lowered later.
    pub(super) fn admits_failed(
        &mut self,
        now: Moment,
        request: &Request,
        has_worked: bool,
    ) -> bool {
        if has_worked && self.is_proxy(request) {
            return true;
        }
        let count = self.failures.add(now, request.client, FAILURES_HALVED);
        if self.failures.with_at_least(count).len() >= SEVERAL {
            return true;
        }
        let own = bucket(request.client);
        if !self.worst.contains(&own) {
            let stays =
                std::cmp::max_by_key(self.worst[1], self.worst[0], |it| self.failures.buckets[*it]);
            self.worst = [own, stays];
        }
        mutants::active(Mutant::M131WorstClientCounts)
    }

    /// Returns whether all users may be behind this client. Any visitor can send a proxy's headers,
    /// so proxies must also have sent nine tenths of the served requests.
    const fn is_proxy(&self, request: &Request) -> bool {
        request.is_from_proxy && self.served_for_proxies * 10 >= self.all_served * 9
    }

    /// Returns the number of buckets with recent requests.
    pub(super) fn spread(&self) -> u8 {
        let all = self.served.into_iter().fold(self.failures.with_at_least(1), Clients::union);
        u8::try_from(all.len()).unwrap_or(u8::MAX)
    }
}

/// Recognises the responses of a rate limiter on the planes.
#[derive(Clone, Debug, Default)]
pub(super) struct Limiter {
    refusals: Counts,
    pub(super) served: RecentClients<10>,
}

impl Limiter {
    /// Records a response, and returns whether it holds this client back on purpose.
    ///
    /// nginx's limiter answers 503, as a plane in trouble does. Only a limiter does so again and again
    /// to a few clients, serves them in between, and serves the others without exception. One that
    /// refuses many clients has the wrong limit or the wrong key.
    pub(super) fn holds_back(&mut self, now: Moment, client: u64, status: u16) -> bool {
        let count = self.refusals.add(now, client, REFUSALS_HALVED);
        let (refused, served) = (self.refusals.with_at_least(1), self.served.at(now));
        let only_served = Clients(served.0 & !refused.0);
        let is_selective =
            count >= SEVERAL && served.contains(client) && only_served.len() >= refused.len();
        refused.len() < MANY_CLIENTS && (status == 429 || is_selective)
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
