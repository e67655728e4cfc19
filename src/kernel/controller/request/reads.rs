//! Linearizable reads. A request waits for a Raft ReadIndex round that began after it arrived, and
//! is served from the state once `applied >= index`. It joins the *next* round, never one in
//! flight. Rounds may overlap: between distant sites a round takes two round trips, and a lost one
//! cannot be told from a slow one.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Incarnation, Moment};
use serde::{Deserialize, Serialize};

use crate::consensus::ReadContext;
use crate::controller::{Context, RequestId, limits};

/// Time after which an unconfirmed round of reads is followed by another, with a new context. The
/// earlier round stays valid.
const ROUND_EVERY: Duration = Duration::from_millis(100);
/// Maximum number of read rounds in flight. Beyond it, the oldest round's requests move to the next
/// one.
const ROUNDS_MAX: usize = 32;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Round {
    context: ReadContext,
    began: Moment,
    requests: Vec<RequestId>,
}

/// The linearizable reads in progress.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Reads {
    counter: u64,
    /// Requests waiting for the next round.
    waiting: Vec<RequestId>,
    /// The rounds in flight, oldest first. Confirming one also confirms the requests of all earlier
    /// rounds.
    #[serde(default)]
    rounds: VecDeque<Round>,
    /// Confirmed requests, with the log index that the state must reach.
    confirmed: Vec<(u64, Vec<RequestId>)>,
}

impl Reads {
    pub(crate) fn next_due(&self) -> Moment {
        self.rounds.back().map_or(Moment::NEVER, |round| round.began + ROUND_EVERY)
    }

    /// Returns the number of pending reads.
    pub(crate) fn size(&self) -> usize {
        let round: usize = self.rounds.iter().map(|round| round.requests.len()).sum();
        let confirmed: usize = self.confirmed.iter().map(|(_, requests)| requests.len()).sum();
        self.waiting.len() + round + confirmed
    }

    pub(crate) fn forget(&mut self, id: RequestId) {
        let round = self.rounds.iter_mut().map(|round| &mut round.requests);
        let confirmed = self.confirmed.iter_mut().map(|(_, requests)| requests);
        for requests in confirmed.chain(round).chain([&mut self.waiting]) {
            requests.retain(|request| *request != id);
        }
        self.confirmed.retain(|(_, requests)| !requests.is_empty());
        self.drop_unneeded_rounds();
    }

    fn drop_unneeded_rounds(&mut self) {
        if self.rounds.iter().all(|round| round.requests.is_empty()) {
            self.rounds.clear();
        }
    }

    pub(crate) fn add(&mut self, id: RequestId) {
        if let Some(round) = self.rounds.back_mut()
            && mutants::active(Mutant::M52JoinsRoundUnderWay)
        {
            return round.requests.push(id);
        }
        if self.waiting.len() < limits::REQUESTS {
            self.waiting.push(id);
        }
    }

    /// Handles Raft's confirmation of a round. One for an unknown context, such as an earlier
    /// process's, is ignored.
    pub(crate) fn on_readable(&mut self, context: ReadContext, index: u64) {
        let Some(at) = self.rounds.iter().rposition(|round| round.context == context) else {
            return;
        };
        let requests = self.rounds.drain(..=at).flat_map(|round| round.requests).collect();
        self.confirmed.push((index, requests));
        self.drop_unneeded_rounds();
    }

    /// Starts a round if one is needed. Returns the context that Raft must confirm.
    pub(crate) fn next_round(
        &mut self,
        cx: &Context,
        leads: bool,
        apart: bool,
    ) -> Option<ReadContext> {
        let sure = leads && mutants::active(Mutant::M33LeaderAnswersAlone);
        if sure || mutants::active(Mutant::M12ReadWithoutIndex) {
            let waiting = std::mem::take(&mut self.waiting);
            self.confirmed.push((0, waiting));
        }
        let timed_out = cx.now >= self.next_due();
        if timed_out && apart {
            let requests = self.rounds.drain(..).flat_map(|round| round.requests);
            self.waiting.splice(..0, requests);
        }
        if !apart && (timed_out || (self.rounds.is_empty() && !self.waiting.is_empty())) {
            self.counter += 1;
            let mut context =
                ReadContext { member: cx.me, incarnation: cx.incarnation, counter: self.counter };
            if mutants::active(Mutant::M14ReadContextReused) {
                self.counter -= u64::from(timed_out);
                context.counter = self.counter;
                context.incarnation = Incarnation::default();
            }
            if mutants::active(Mutant::M40ReadContextOfBefore) {
                context.incarnation = Incarnation::default();
            }
            let requests = std::mem::take(&mut self.waiting);
            self.rounds.push_back(Round { context, began: cx.now, requests });
            if self.rounds.len() > ROUNDS_MAX
                && let Some(oldest) = self.rounds.pop_front()
            {
                self.rounds[0].requests.splice(..0, oldest.requests);
            }
            return Some(context);
        }
        None
    }

    /// Removes and returns the confirmed requests that the state at index `applied` can serve.
    pub(crate) fn take_ready(&mut self, applied: u64) -> Vec<RequestId> {
        if self.confirmed.is_empty() {
            return Vec::new();
        }
        let (ready, later) =
            std::mem::take(&mut self.confirmed).into_iter().partition::<Vec<_>, _>(|(index, _)| {
                *index <= applied || mutants::active(Mutant::M13ReadBeforeApplied)
            });
        self.confirmed = later;
        ready.into_iter().flat_map(|(_, ids)| ids).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn late_confirmation_covers_only_requests_before_its_round() {
        let mut f = Fixture::new(shared());
        let mut reads = Reads::default();
        let mut contexts = Vec::new();
        for id in 1..=6 {
            reads.add(RequestId(id));
            contexts.push(reads.next_round(&f.cx, false, false).unwrap());
            assert_eq!(reads.next_round(&f.cx, false, false), None);
            f.pass(ROUND_EVERY);
        }
        reads.on_readable(contexts[1], 0);
        assert_eq!(reads.take_ready(0), [RequestId(1), RequestId(2)]);
        reads.on_readable(contexts[0], 0);
        assert_eq!((reads.take_ready(0), reads.size()), (vec![], 4));
    }

    #[test]
    fn request_survives_any_number_of_lost_rounds() {
        let mut f = Fixture::new(shared());
        let mut reads = Reads::default();
        reads.add(RequestId(1));
        let mut last = None;
        for _ in 0..2 * ROUNDS_MAX {
            last = reads.next_round(&f.cx, false, false);
            f.pass(ROUND_EVERY);
        }
        assert_eq!(reads.rounds.len(), ROUNDS_MAX);
        reads.on_readable(last.unwrap(), 0);
        assert_eq!((reads.take_ready(0), reads.next_due()), (vec![RequestId(1)], Moment::NEVER));
    }
}
