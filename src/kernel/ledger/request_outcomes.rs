//! Stores the outcomes of requests, so that a repeated request is not applied twice. The store is
//! bounded in size and age.
//!
//! A request key is the unique id that a controller gives each request. An idempotency key comes
//! from the client.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, Incarnation, LedgerTime, MemberId, Pairs, SwitchoverId};
use serde::{Deserialize, Serialize};

use super::{ClientKey, Outcome, RefusalReason, RequestKey, limits};

/// A principal and its idempotency key.
type GivenKey = (String, String);

/// The outcomes of requests, by request key and by idempotency key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Written")]
pub(super) struct RequestOutcomes {
    #[serde(with = "Pairs")]
    requests: BTreeMap<RequestKey, (LedgerTime, Outcome)>,
    /// For each idempotency key of a switchover request: the time, the hash of the body, and the
    /// resulting switchover.
    #[serde(with = "Pairs")]
    keys: BTreeMap<GivenKey, (LedgerTime, String, SwitchoverId)>,
    /// An index by age, oldest first. Every log entry checks for expired outcomes, and there are
    /// too many to scan.
    #[serde(skip)]
    requests_by_age: BTreeSet<(LedgerTime, RequestKey)>,
    #[serde(skip)]
    keys_by_age: BTreeSet<(LedgerTime, GivenKey)>,
}

/// The form in which the outcomes are stored in a snapshot, without the indexes.
#[derive(Deserialize)]
struct Written {
    #[serde(with = "Pairs")]
    requests: BTreeMap<RequestKey, (LedgerTime, Outcome)>,
    #[serde(with = "Pairs")]
    keys: BTreeMap<GivenKey, (LedgerTime, String, SwitchoverId)>,
}

impl From<Written> for RequestOutcomes {
    fn from(Written { requests, keys }: Written) -> Self {
        let requests_by_age = requests.iter().map(|(key, (at, _))| (*at, *key)).collect_set();
        let keys_by_age = keys.iter().map(|(key, (at, _, _))| (*at, key.clone())).collect_set();
        Self { requests, keys, requests_by_age, keys_by_age }
    }
}

impl RequestOutcomes {
    /// Returns the outcome of an earlier request with this idempotency key, or a refusal if that
    /// request had a different body. A refused request had no effect, so it does not use up its
    /// key.
    pub(super) fn outcome_of_key(&self, client: ClientKey) -> Option<Outcome> {
        let lowest = RequestKey::new(MemberId(0), Incarnation(0), 0);
        let lowest = RequestKey { client: Some(ClientKey { body: 0, ..client }), ..lowest };
        let (earlier, (_, outcome)) = (self.requests.range(lowest..))
            .take_while(|(request, _)| request.client.is_some_and(|it| it.key == client.key))
            .find(|(_, (_, outcome))| !matches!(outcome, Outcome::Refused(_)))?;
        Some(if earlier.client == Some(client) {
            outcome.clone()
        } else {
            Outcome::Refused(RefusalReason::KeyReused(String::new()))
        })
    }

    pub(super) fn outcome(&self, request: &RequestKey) -> Option<&Outcome> {
        if mutants::active(Mutant::M31RepeatedNotKnown) {
            return None;
        }
        self.requests.get(request).map(|(_, outcome)| outcome)
    }

    /// Returns the body hash and the switchover that were recorded for a principal's idempotency
    /// key.
    pub(super) fn switchover_of_key(&self, by: &str, key: &str) -> Option<(&str, SwitchoverId)> {
        let (_, hash, id) = self.keys.get(&(by.to_owned(), key.to_owned()))?;
        Some((hash, *id))
    }

    pub(super) fn len(&self) -> usize {
        self.requests.len()
    }

    pub(super) fn settle(&mut self, request: RequestKey, at: LedgerTime, outcome: Outcome) {
        if let Some((before, _)) = self.requests.insert(request, (at, outcome)) {
            self.requests_by_age.remove(&(before, request));
        }
        self.requests_by_age.insert((at, request));
    }

    pub(super) fn remember(
        &mut self,
        by: &str,
        key: &str,
        at: LedgerTime,
        body: &str,
        id: SwitchoverId,
    ) {
        let given = (by.to_owned(), key.to_owned());
        if let Some((before, _, _)) = self.keys.insert(given.clone(), (at, body.to_owned(), id)) {
            self.keys_by_age.remove(&(before, given.clone()));
        }
        self.keys_by_age.insert((at, given));
    }

    /// Drops all outcomes that are stored by request key. The idempotency keys of switchovers
    /// remain.
    pub(super) fn forget_requests(&mut self) {
        self.requests.clear();
        self.requests_by_age.clear();
    }

    /// Returns whether [`Self::forget`] has anything to drop.
    pub(super) fn is_due(&self, oldest: LedgerTime) -> bool {
        self.requests.len() > limits::OUTCOMES_KEPT
            || self.keys.len() > limits::OUTCOMES_KEPT
            || self.requests_by_age.first().is_some_and(|(at, _)| *at < oldest)
    }

    /// Drops the entries older than `oldest`, and the oldest ones beyond the limit.
    pub(super) fn forget(&mut self, oldest: LedgerTime) {
        while let Some((at, request)) = self.requests_by_age.first().copied() {
            if at >= oldest && self.requests.len() <= limits::OUTCOMES_KEPT {
                break;
            }
            self.requests_by_age.pop_first();
            self.requests.remove(&request);
        }
        while let Some((at, _)) = self.keys_by_age.first() {
            if *at >= oldest && self.keys.len() <= limits::OUTCOMES_KEPT {
                break;
            }
            if let Some((_, given)) = self.keys_by_age.pop_first() {
                self.keys.remove(&given);
            }
        }
    }
}
