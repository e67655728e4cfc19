//! A gateway's running counts of a group's requests, and the test for too many failures.

use biplane_model::named;
use serde::{Deserialize, Serialize};

use crate::experiment::beyond_chance;

/// The share of all requests, in parts per million.
const ALL: u64 = 1_000_000;

/// A number of requests, and how many of them failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "FailedShare"))]
pub struct Share {
    /// All requests.
    pub requests: u64,
    /// The requests that failed.
    pub failed: u64,
}

impl Share {
    /// Returns the share of failures in parts per million, or 0 without requests.
    pub fn ppm(self) -> u64 {
        let ppm = u128::from(self.failed) * u128::from(ALL) / u128::from(self.requests.max(1));
        u64::try_from(ppm).map_or(ALL, |ppm| ppm.min(ALL))
    }

    /// Returns whether chance cannot explain the failures, if `ppm` were their true share.
    pub fn is_clearly_above(self, ppm: u64) -> bool {
        self.failed >= beyond_chance(self.requests, ppm)
    }

    /// Returns whether at least `percent` fail, and clearly more than half of that.
    pub fn exceeds(self, percent: u8) -> bool {
        let limit = u64::from(percent) * 10_000;
        self.ppm() >= limit && self.is_clearly_above(limit / 2)
    }

    /// Returns whether clearly more requests fail than `before`, by at least a quarter.
    pub fn is_worse_than(self, before: Self) -> bool {
        self.ppm() * 4 >= before.ppm() * 5 && self.is_clearly_above(before.ppm())
    }

    pub(super) const fn count(&mut self, has_failed: bool) {
        self.requests += 1;
        self.failed += has_failed as u64;
    }

    pub(super) fn zip(self, other: Self, join: fn(u64, u64) -> u64) -> Self {
        Self {
            requests: join(self.requests, other.requests),
            failed: join(self.failed, other.failed),
        }
    }
}

named! {
    /// The way in which a request failed.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum FailureKind {
        /// A status of 500 or above, or one in `retry_statuses`.
        ServerError = "server-error",
        /// The connection was refused, or broke before a response.
        NoResponse = "no-response",
        /// No response came in time.
        Timeout = "timeout",
        /// The response broke off.
        Cut = "cut",
        /// A redirect or a 4xx status where the other plane does better, or for everybody.
        Unusual = "unusual",
        /// A gateway refused it, because the plane was at its limit `in_flight`.
        Limit = "limit",
    }
}

named! {
    /// The requests among which too many fail, from the widest to the narrowest.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum FailureScope {
        /// All requests.
        All = "all",
        /// The requests that are not safe to repeat, such as POST.
        Writes = "writes",
        /// The requests for a few paths.
        Paths = "paths",
    }
}

/// Counts of a group's requests, without probes, copies and the errors of drills.
///
/// `users` and `saved` have every request. The other fields are evidence against the plane that a
/// user is sent to, so they leave out the two clients with the most failures, and count a request as
/// failed even if a retry has saved it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UserTotals {
    /// The requests, and those that failed for their users.
    pub users: Share,
    /// The requests that their plane failed, and a retry saved.
    pub saved: u64,
    /// The requests, and those that their plane failed.
    pub plane: Share,
    /// How many of those failures no retry saved.
    pub unsaved: u64,
    /// The part of `plane` that is not safe to repeat.
    pub writes: Share,
    /// The part of `plane` on routes that have recently failed most of their requests.
    pub paths: Share,
    /// The failures of `plane`: server errors, no response, timeouts, cut and unusual responses.
    pub kinds: [u64; 5],
    /// Its further failures, at the limit `in_flight`.
    #[serde(skip_serializing_if = "is_zero")]
    pub shed: u64,
    /// How many of the failures of `writes` a retry saved.
    #[serde(skip_serializing_if = "is_zero")]
    pub writes_saved: u64,
    /// How many of the failures of `paths` a retry saved.
    #[serde(skip_serializing_if = "is_zero")]
    pub paths_saved: u64,
    /// How many of the failures of `plane` were a 503 that is not in `retry_statuses`.
    #[serde(skip_serializing_if = "is_zero")]
    pub maintenance: u64,
    /// The failures of `users` that are left out of `plane`, because too few clients have them.
    #[serde(skip_serializing_if = "is_zero")]
    pub of_few_clients: u64,
    /// The time that planes took to begin their HTTP responses, summed, in microseconds.
    #[serde(skip_serializing_if = "is_zero")]
    pub waited_us: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl UserTotals {
    /// Returns the counts that were added since `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        self.zip(earlier, u64::saturating_sub)
    }

    pub fn add(&mut self, more: &Self) {
        *self = self.zip(more, u64::saturating_add);
    }

    /// Returns whether none of the requests was one of HTTP. Only those have a response time.
    pub(crate) const fn has_only_connections(&self) -> bool {
        self.waited_us == 0
    }

    pub const fn of(&self, scope: FailureScope) -> Share {
        match scope {
            FailureScope::All => self.plane,
            FailureScope::Writes => self.writes,
            FailureScope::Paths => self.paths,
        }
    }

    /// Returns the failures that users saw, without those of the worst clients.
    pub const fn harm(&self) -> Share {
        Share { requests: self.plane.requests, failed: self.unsaved }
    }

    pub fn reads(&self) -> Share {
        self.plane.zip(self.writes, u64::saturating_sub)
    }

    /// Returns the counts in which a request that a retry has saved has not failed.
    pub(super) const fn after_retries(mut self) -> Self {
        self.plane = self.harm();
        self.writes.failed = self.writes.failed.saturating_sub(self.writes_saved);
        self.paths.failed = self.paths.failed.saturating_sub(self.paths_saved);
        self
    }

    pub(super) fn count_kind(&mut self, kind: FailureKind) {
        *self.kinds.get_mut(kind as usize).unwrap_or(&mut self.shed) += 1;
    }

    /// Returns the most frequent kind of failure.
    pub fn commonest(&self) -> FailureKind {
        let count = |kind: &FailureKind| *self.kinds.get(*kind as usize).unwrap_or(&self.shed);
        FailureKind::ALL.into_iter().rev().max_by_key(count).unwrap_or(FailureKind::ServerError)
    }

    fn zip(&self, other: &Self, join: fn(u64, u64) -> u64) -> Self {
        Self {
            users: self.users.zip(other.users, join),
            saved: join(self.saved, other.saved),
            plane: self.plane.zip(other.plane, join),
            unsaved: join(self.unsaved, other.unsaved),
            writes: self.writes.zip(other.writes, join),
            paths: self.paths.zip(other.paths, join),
            kinds: std::array::from_fn(|kind| join(self.kinds[kind], other.kinds[kind])),
            shed: join(self.shed, other.shed),
            writes_saved: join(self.writes_saved, other.writes_saved),
            paths_saved: join(self.paths_saved, other.paths_saved),
            maintenance: join(self.maintenance, other.maintenance),
            of_few_clients: join(self.of_few_clients, other.of_few_clients),
            waited_us: join(self.waited_us, other.waited_us),
        }
    }
}
