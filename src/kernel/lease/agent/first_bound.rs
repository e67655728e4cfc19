//! Keeps the bound that a new lease carries, until the server is the primary and its guarantor takes over. The
//! log relies on it without a report, so a host that is lost with a new lease can be left.

use biplane_model::{DatabaseRole, DatabaseState, Duty, Epoch, Moment};
use serde::{Deserialize, Serialize};

use super::database::{RESTART_DELAY, Server};
use super::held::AgentGroup;
use crate::lease::database::Guarantor;
use crate::lease::held_lease::Phase;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FirstBound {
    pub(super) guarantor: Guarantor,
    /// The server's state before its first start, until it is seen as a primary.
    before: Option<DatabaseState>,
    /// Whether this is the first attempt to promote a running standby. Any other start may be silent for long,
    /// as in a recovery.
    is_first_promotion: bool,
}

impl Server {
    /// Returns whether the log relies on the server to acknowledge no commit alone from its start on.
    pub(super) fn begins_synchronous(&self) -> bool {
        self.first_bound.as_ref().is_some_and(|it| it.guarantor.awaits_first_standby())
    }

    /// Lets the bound begin no earlier than the last reading, if that shows that nothing was written yet. So a
    /// long promotion is not cut short.
    pub(super) fn note_unwritten(&mut self, read_at: Moment) {
        let has_primary = self.has_primary();
        let Some(bound) = &mut self.first_bound else { return };
        bound.before.take_if(|_| has_primary);
        let Some(before) = &bound.before else { return };
        // A promotion begins a new history, and a restart does not.
        if matches!(self.state.role, DatabaseRole::Standby | DatabaseRole::Stopped)
            && self.state.history == before.history
            && (before.role == DatabaseRole::Standby || self.state.position == before.position)
        {
            bound.guarantor.unwritten_at(read_at);
        }
    }
}

impl AgentGroup {
    /// Called before each start of the server.
    pub(super) fn begin_first_bound(&mut self, epoch: Epoch, now: Moment) {
        let (Some(server), Some(entry)) = (&mut self.server, &self.entry) else { return };
        if server.started_in.replace(epoch) == Some(epoch) {
            server.first_bound.iter_mut().for_each(|it| it.is_first_promotion = false);
            return;
        }
        let database = entry
            .database
            .as_ref()
            .filter(|it| it.has_first_bound && server.local.duty == Duty::Sole);
        server.first_bound = database.map(|database| FirstBound {
            guarantor: Guarantor::beginning(epoch, database, now),
            before: Some(server.state.clone()),
            is_first_promotion: server.state.role == DatabaseRole::Standby,
        });
        self.set_deadline();
    }

    /// Hands the bound to the server's guarantor when the start has ended, or when it must be withdrawn.
    pub(super) fn review_first_bound(&mut self, now: Moment) {
        let (Some(server), Some(entry)) = (&mut self.server, &self.entry) else { return };
        let Some(FirstBound { guarantor, is_first_promotion, .. }) = &server.first_bound else {
            return;
        };
        let is_in_time =
            guarantor.binding().is_some_and(|it| guarantor.keeps_up(it, entry.length, now));
        // Commits that wait keep the bound however long the start takes. A further store has only its time.
        let keeps_up = if guarantor.awaits_first_standby() {
            server.local.can_begin_synchronous
                && (is_in_time || guarantor.deadline() == Moment::NEVER)
        } else {
            is_in_time
        };
        let had_successor = server.successor_seen_at.is_some_and(|at| now.since(at) < entry.length);
        let withdraws = match self.hold.phase() {
            Phase::Stopping { .. } => return,
            // The withdrawal of that other guarantee precedes any start, and ends this bound in the log too.
            Phase::Stopped {}
                if self.hold.is_fenced(guarantor.epoch()) || server.guarantor.is_some() =>
            {
                server.first_bound = None;
                return;
            }
            Phase::Starting { .. }
                if *is_first_promotion && server.is_silent(now) && server.has_successor(now) =>
            {
                return;
            }
            Phase::Stopped {} | Phase::Starting { .. } if keeps_up => return,
            // A promotion that hung was stopped in time. As after a crash, a failover comes before the next attempt.
            Phase::Stopped {} if *is_first_promotion && had_successor => {
                server.restart_at = Some(now + RESTART_DELAY);
                false
            }
            Phase::Stopped {} | Phase::Starting { .. } => true,
            Phase::Acting { .. } => false,
        };
        server.guarantor = server.first_bound.take().map(|it| it.guarantor);
        if withdraws {
            server.guarantor.iter_mut().for_each(|it| it.withdraw(server.reporter.seq()));
        }
    }
}
