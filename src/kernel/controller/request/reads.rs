//! Linearizable reads: a ReadIndex round that began after the request arrived, answered at `applied >= index`,
//! from the state read then. A request joins the *next* round, never the one in flight.

use std::time::Duration;

use biplane_wire::{Decode, Encode};

use crate::kernel::consensus::ReadContext;
use crate::kernel::controller::{Context, RequestId, limits};
use crate::kernel::domain::{Incarnation, Moment};
use crate::kernel::mutants::{self, Mutant};

/// A round without an answer may have been dropped: it is tried anew, under a new context.
const ROUND_TIMEOUT: Duration = Duration::from_millis(300);

#[derive(Clone, Debug, Encode, Decode)]
struct Round {
    context: ReadContext,
    began: Moment,
    requests: Vec<RequestId>,
}

/// Rounds of reads.
#[derive(Clone, Debug, Default, Encode, Decode)]
pub(crate) struct Reads {
    counter: u64,
    /// For the next round.
    waiting: Vec<RequestId>,
    /// In the round under way.
    round: Option<Round>,
    /// Confirmed, waiting for the state to reach an index.
    confirmed: Vec<(u64, Vec<RequestId>)>,
}

impl Reads {
    pub(crate) fn next_due(&self) -> Moment {
        self.round.as_ref().map_or(Moment::NEVER, |round| round.began + ROUND_TIMEOUT)
    }

    /// How many wait.
    pub(crate) fn size(&self) -> usize {
        let round = self.round.as_ref().map_or(0, |round| round.requests.len());
        let confirmed: usize = self.confirmed.iter().map(|(_, requests)| requests.len()).sum();
        self.waiting.len() + round + confirmed
    }

    pub(crate) fn forget(&mut self, id: RequestId) {
        let round = self.round.as_mut().map(|round| &mut round.requests);
        let confirmed = self.confirmed.iter_mut().map(|(_, requests)| requests);
        for requests in confirmed.chain(round).chain([&mut self.waiting]) {
            requests.retain(|request| *request != id);
        }
        self.confirmed.retain(|(_, requests)| !requests.is_empty());
    }

    pub(crate) fn add(&mut self, id: RequestId) {
        if let Some(round) = &mut self.round
            && mutants::active(Mutant::M52JoinsRoundUnderWay)
        {
            return round.requests.push(id);
        }
        if self.waiting.len() < limits::REQUESTS {
            self.waiting.push(id);
        }
    }

    /// Consensus confirmed a round. An answer to another context, or to another process, is dropped.
    pub(crate) fn on_readable(&mut self, context: ReadContext, index: u64) {
        let ours = self.round.as_ref().is_some_and(|round| round.context == context);
        if !ours {
            return;
        }
        if let Some(round) = self.round.take() {
            self.confirmed.push((index, round.requests));
        }
    }

    /// Begins a round if one is wanted. Returns the context that consensus has to confirm.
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
        let timed_out = self.round.as_ref().is_some_and(|r| cx.now.since(r.began) >= ROUND_TIMEOUT);
        if timed_out && let Some(mut round) = self.round.take() {
            round.requests.append(&mut self.waiting);
            self.waiting = round.requests;
        }
        if self.round.is_none() && !self.waiting.is_empty() && !apart {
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
            self.round = Some(Round { context, began: cx.now, requests });
            return Some(context);
        }
        None
    }

    /// Takes the confirmed requests that the state at `applied` can answer.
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
